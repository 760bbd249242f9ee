//! Add-ons as one script for a control plane. The cluster keeps the ledger of what was applied, so a restore of etcd cannot make it wrong.

use serde_json::{Value, json};

use super::steps::{List, MINUTE, Step, Work, body};
use super::template::render;
use super::{Bundle, Fleet};
use crate::cluster::{Cluster, Cni, Manifest, Packages};
use crate::desired::addons::{CLOUD_CONTROLLER, VOLUMES, Wanted, wanted};

pub(crate) fn steps(fleet: &Fleet, all: bool) -> Result<Vec<Step>, String> {
    let one = |addon: &Wanted| Ok(json!({"name": addon.name, "digest": addon.digest, "manifests": manifests(addon)?}));
    let addons = wanted(&fleet.cluster, &fleet.uid).iter().map(one).collect::<Result<Vec<Value>, String>>()?;
    let limit = (12 * MINUTE).saturating_mul(u32::try_from(addons.len() + 1).unwrap_or(u32::MAX));
    // Without a pod network no pod starts until some add-on, or somebody, brings one.
    let waits = fleet.cluster.network.cni != Cni::None;
    let values = json!({"addons": addons, "all": all, "waits": waits, "controller": CLOUD_CONTROLLER, "driver": VOLUMES});
    let mut list = List(vec![]);
    list.named("add-ons", limit, "kubectl apply --server-side", Work::Unit(body("addons", values)?));
    Ok(list.0)
}

pub(super) fn manifests(addon: &Wanted) -> Result<Vec<Manifest>, String> {
    let mut all = addon.manifests.clone();
    if let Some((name, values)) = &addon.template {
        all.push(Manifest::Text(render(&format!("addons/{name}.yaml.j2"), json!({"of": values, "images": addon.images}))?));
    }
    Ok(all)
}

/// What add-ons need and the cluster's bundle lacks, as one sentence: machines have to fetch it themselves.
pub(crate) fn unbundled(cluster: &Cluster) -> Option<String> {
    let Packages::Bundle(folder) = &cluster.packages else { return None };
    let (images, sums) = (Bundle::images(folder)?, Bundle::manifests(folder)?);
    let mut lacking = vec![];
    for addon in wanted(cluster, "") {
        lacking.extend(addon.images.into_values().filter(|image| !images.contains(image)));
        lacking.extend(addon.manifests.into_iter().filter_map(|manifest| match manifest {
            Manifest::Url { url, sha256 } if !sums.contains(&sha256) => Some(url),
            _ => None,
        }));
    }
    (!lacking.is_empty())
        .then(|| format!("the bundle lacks what add-ons need, so machines have to fetch it: {}", lacking.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Bucket, Features, Schedule};

    #[test]
    fn every_feature_of_every_minor_is_objects_that_run_its_images_and_hold_any_value_as_it_is() {
        let mut cluster = crate::desired::fixture::cluster();
        let odd = "a\": {b}\n---\n";
        cluster.schedule =
            Some(Schedule { every: 300, bucket: Some(Bucket { name: odd.into(), prefix: String::new(), kms_key: None }) });
        for (minor, volume_snapshots) in (29..=37).flat_map(|minor| [(minor, false), (minor, true)]) {
            cluster.kubernetes.minor = minor;
            cluster.features = Features {
                cloud_controller: true,
                volumes: true,
                volume_snapshots,
                ecr: true,
                metrics_server: true,
                images: Default::default(),
            };
            for addon in wanted(&cluster, "0123456789") {
                let Some(Manifest::Text(text)) = manifests(&addon).unwrap().pop() else { panic!("{}", addon.name) };
                let objects: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
                assert!(objects.iter().all(|one| one["kind"].is_string() && one["metadata"]["name"].is_string()), "{text}");
                let containers =
                    objects.iter().filter_map(|one| one["spec"]["template"]["spec"]["containers"].as_array()).flatten();
                let run: std::collections::BTreeSet<&str> = containers.map(|one| one["image"].as_str().unwrap()).collect();
                assert_eq!(run, addon.images.values().map(String::as_str).collect());
                assert!(!addon.images.is_empty() || objects[0]["data"]["bucket"] == odd, "{text}");
            }
        }
    }

    #[test]
    fn the_spec_can_replace_every_image_and_that_changes_one_add_on() {
        let mut cluster = crate::desired::fixture::cluster();
        let features = &mut cluster.features;
        (features.cloud_controller, features.volumes, features.volume_snapshots, features.metrics_server) =
            (true, true, true, true);
        let pinned = wanted(&cluster, "0123456789");
        let mut replaced = std::collections::BTreeSet::new();
        for name in crate::desired::addons::IMAGES {
            cluster.features.images = [(name.into(), "example.com/own:1".into())].into();
            let now = wanted(&cluster, "0123456789");
            let changed: Vec<_> = pinned.iter().zip(&now).filter(|(old, new)| old.digest != new.digest).collect();
            let [(old, new)] = changed[..] else { panic!("{name} changes {} add-ons", changed.len()) };
            replaced
                .extend(new.images.iter().filter(|(_, image)| *image == "example.com/own:1").map(|(key, _)| &old.images[key]));
        }
        assert_eq!(replaced, pinned.iter().flat_map(|addon| addon.images.values()).collect());
    }
}
