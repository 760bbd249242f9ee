//! Add-ons as one script for a control plane. The cluster keeps the ledger of what was applied, so a restore of etcd cannot make it wrong.

use serde_json::{Value, json};

use super::cni::release::{HELM_BUNDLED, helm_archives};
use super::secrets::Secrets;
use super::steps::{List, MINUTE, Step, Work, body};
use super::template::render;
use super::{Bundle, Fleet, helm};
use crate::cluster::{ChartSource, Cluster, Cni, Manifest, Packages};
use crate::desired::addons::{BUILT_IN, Wanted, wanted};
use crate::task::OwnedPart;

/// The add-ons of `parts` are applied although they have not changed.
pub(crate) fn steps(fleet: &Fleet, all: bool, parts: &[OwnedPart]) -> Result<Vec<Step>, String> {
    let (cluster, addons) = (&fleet.cluster, wanted(&fleet.cluster, &fleet.uid));
    let limit = (12 * MINUTE).saturating_mul(u32::try_from(addons.len() + 1).unwrap_or(u32::MAX));
    let in_use: Vec<_> = BUILT_IN.iter().filter_map(|addon| Some((addon.name, addon.users.as_ref()?))).collect();
    let script = |secrets| {
        // A secret that is not set matters only if its add-on has changed, which the cluster's ledger decides.
        let unusable = |addon: &Wanted, why| json!({"name": addon.name, "digest": addon.digest, "unusable": why});
        let addons: Vec<Value> =
            addons.iter().map(|addon| described(fleet, addon, secrets).unwrap_or_else(|why| unusable(addon, why))).collect();
        let values = json!({
            "addons": addons, "all": all, "in_use": in_use,
            "restored": Vec::from_iter(parts.iter().map(|part| &part.owner)), "edited": super::installed::list_edited(parts.iter()),
            // Without a pod network no pod starts until some add-on, or somebody, brings one.
            "waits": cluster.network.cni != Cni::None,
            "helm": helm::program(cluster, &helm_archives(cluster)),
        });
        body("addons", values)
    };
    let mut list = List(vec![]);
    list.named("add-ons", limit, "kubectl apply --server-side", Work::Unit(script(Secrets::Read)?));
    list.known_by(&script(Secrets::Redacted)?);
    Ok(list.0)
}

/// What the ledger has after that step.
#[cfg(any(test, feature = "stand-ins"))]
pub(crate) fn list_digests(fleet: &Fleet) -> std::collections::BTreeMap<String, String> {
    crate::desired::addons::digests(&fleet.cluster, &fleet.uid).into_iter().map(|(name, digest)| (name, digest.into())).collect()
}

fn described(fleet: &Fleet, addon: &Wanted, secrets: Secrets) -> Result<Value, String> {
    let Wanted { name, digest, take_over, .. } = addon;
    Ok(match addon.manifests.as_slice() {
        [Manifest::Chart(chart)] => {
            let pull = chart.source.pull();
            let texts = helm::values(&chart.values, secrets, &format!("add-on {name}"))?;
            json!({"name": name, "digest": digest, "take_over": take_over, "chart": chart, "pull": pull, "texts": texts})
        }
        _ => {
            let manifests = manifests(&fleet.cluster, &fleet.iam_arns, addon, secrets)?;
            let value = |key: &str| addon.template.as_ref().and_then(|(_, values)| values.get(key));
            json!({
                "name": name, "digest": digest, "take_over": take_over, "manifests": manifests,
                "namespaces": value("needed_namespaces"), "webhook": value("webhook"),
            })
        }
    })
}

fn manifests(cluster: &Cluster, iam_arns: &str, addon: &Wanted, secrets: Secrets) -> Result<Vec<Manifest>, String> {
    let mut all = addon.manifests.clone();
    if let Some((name, values)) = &addon.template {
        let proxy = cluster.proxy.as_deref().filter(|_| values.get("proxy").is_some());
        let url = proxy.map(|proxy| secrets.proxy_url(proxy)).transpose()?;
        // A JSON object of strings is a map of CEL, too.
        let paths = values.get("roles").and_then(Value::as_object).into_iter().flatten();
        let complete = |path: &str| if path.starts_with("arn:") { path.to_owned() } else { format!("{iam_arns}{path}") };
        let roles: Value = paths.map(|(of, path)| (of, complete(path.as_str().unwrap_or_default()))).collect();
        let url = url.as_ref().map(|url| url.expose());
        let values =
            json!({"of": values, "images": addon.images, "proxy_url": url, "roles": roles.to_string(), "arns": iam_arns});
        all.push(Manifest::Text(render(&format!("addons/{name}.yaml.j2"), values)?));
    }
    Ok(all)
}

/// For `render`: manifests and the values of charts by file name, without secrets.
pub(super) fn rendered(cluster: &Cluster) -> Result<Vec<(String, String)>, String> {
    let mut files = vec![];
    let numbered = |name: &str, texts: Vec<String>| -> Vec<(String, String)> {
        (1..).zip(texts).map(|(number, text)| (format!("{name}.values-{number}.yaml"), text)).collect()
    };
    files.extend(numbered("cilium", super::cni::cilium_values(cluster, Secrets::Redacted)?));
    for addon in wanted(cluster, "<uid>") {
        match manifests(cluster, "arn:<partition>:iam::<account>:", &addon, Secrets::Redacted)?.pop() {
            Some(Manifest::Text(text)) => files.push((format!("{}.yaml", addon.name), text)),
            Some(Manifest::Chart(chart)) => {
                files.extend(numbered(&addon.name, helm::values(&chart.values, Secrets::Redacted, "")?))
            }
            Some(Manifest::Url { .. }) | None => {}
        }
    }
    Ok(files)
}

/// What add-ons need and the cluster's bundle lacks, as one sentence: machines have to fetch it themselves.
pub(crate) fn unbundled(cluster: &Cluster) -> Option<String> {
    let Packages::Bundle(folder) = &cluster.packages else { return None };
    let (images, sums) = (Bundle::images(folder)?, Bundle::manifests(folder)?);
    let mut lacking = Vec::from_iter((cluster.has_charts() && !Bundle::has(folder, HELM_BUNDLED)?).then(|| "Helm".to_owned()));
    for addon in wanted(cluster, "") {
        lacking.extend(addon.images.into_values().filter(|image| !images.contains(image)));
        lacking.extend(addon.manifests.into_iter().filter_map(|manifest| match manifest {
            Manifest::Url { url, sha256 } if !sums.contains(&sha256) => Some(url),
            Manifest::Chart(chart) if !sums.contains(&chart.sha256) => match chart.source {
                ChartSource::Url(name) | ChartSource::Pulled { reference: name, .. } => Some(name),
                ChartSource::Archive(_) => None,
            },
            _ => None,
        }));
    }
    (!lacking.is_empty())
        .then(|| format!("the bundle lacks what add-ons need, so machines have to fetch it: {}", lacking.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Addon, Bucket, Chart, Features, Gpu, Proxy, Schedule, Values};

    #[test]
    fn every_feature_of_every_minor_is_objects_that_run_its_images_and_hold_any_value_as_it_is() {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.groups[1].settings.gpu = Some(Gpu::Nvidia);
        let odd = "a\": {b}\n---\n";
        let bucket = Some(Bucket { name: odd.into(), prefix: String::new(), kms_key: None });
        cluster.schedule = Some(Schedule { every: 300, bucket, to: None });
        let proxy = Proxy { host: odd.into(), port: 3128, no_proxy: vec![odd.into()], credentials_env: None, ca: None };
        for (minor, volume_snapshots) in
            crate::cluster::KubernetesVersion::SUPPORTED_MINORS.flat_map(|minor| [(minor, false), (minor, true)])
        {
            cluster.kubernetes.minor = minor;
            cluster.proxy = volume_snapshots.then(|| Box::new(proxy.clone()));
            cluster.features = Features {
                local_volumes: Some(odd.into()),
                cloud_controller: true,
                volumes: true,
                volume_snapshots,
                ecr: true,
                take_over: false,
                metrics_server: true,
                cluster_autoscaler: true,
                load_balancer_controller: true,
                external_dns: vec![odd.into()],
                ..Features::default()
            };
            for addon in wanted(&cluster, "0123456789") {
                let Some(Manifest::Text(text)) = manifests(&cluster, "", &addon, Secrets::Read).unwrap().pop() else {
                    panic!("{}", addon.name)
                };
                let objects: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
                assert!(objects.iter().all(|one| one["kind"].is_string() && one["metadata"]["name"].is_string()), "{text}");
                let containers =
                    objects.iter().filter_map(|one| one["spec"]["template"]["spec"]["containers"].as_array()).flatten();
                let run: std::collections::BTreeSet<&str> = containers.map(|one| one["image"].as_str().unwrap()).collect();
                let own = addon.images.iter().filter(|(name, _)| **name != "helper").map(|(_, image)| image.as_str());
                assert_eq!(run, own.collect());
                let calls_aws = BUILT_IN.iter().any(|one| one.name == addon.name && one.controller.is_some());
                let secret = objects.iter().find_map(|one| one.pointer("/stringData/url").cloned());
                assert_eq!(secret, (calls_aws && volume_snapshots).then(|| format!("http://{odd}:3128").into()), "{text}");
                assert_eq!(text.contains("HTTPS_PROXY"), secret.is_some(), "{text}");
                assert!(!addon.images.is_empty() || objects[0]["data"]["bucket"] == odd, "{text}");
            }
        }
    }

    #[test]
    fn every_source_of_a_chart_gives_a_script_and_a_secret_that_is_not_set_fails_only_its_add_on() {
        let odd = "'; $(false) \"\n".to_owned();
        let pulled = ChartSource::Pulled { reference: odd.clone(), repository: Some(odd.clone()), version: odd.clone() };
        let sources = [ChartSource::Archive(odd.clone()), ChartSource::Url(odd.clone()), pulled];
        let addons = sources.into_iter().zip(["PATH", "PATH", "NOT_SET_ANYWHERE"]).map(|(source, variable)| {
            let values = Values { file: Some(odd.clone()), env: [("a.b".into(), variable.into())].into(), ..Values::default() };
            Addon {
                name: odd.clone(),
                take_over: Default::default(),
                manifest: Manifest::Chart(Box::new(Chart { source, sha256: odd.clone(), namespace: odd.clone(), values })),
            }
        });
        let cluster = Cluster { addons: addons.collect(), ..crate::desired::fixture::cluster() };
        let pki = crate::pki::Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap();
        let fleet = Fleet {
            uid: "0".into(),
            iam_arns: String::new(),
            cluster,
            pki,
            machines: Default::default(),
            ready_control_planes: vec![],
            etcd_machines: vec![],
        };
        let Work::Unit(script) = steps(&fleet, false, &[]).unwrap().remove(0).work else { panic!("no unit") };
        assert_eq!(script.matches("NOT_SET_ANYWHERE is not set").count(), 1);
        assert!(std::process::Command::new("sh").args(["-nc", &script]).status().unwrap().success());
    }

    #[test]
    fn the_autoscaler_is_a_patched_one_of_the_minor_and_ignores_our_labels_when_it_balances() {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.features.cluster_autoscaler = true;
        let quoted = include_str!("../../templates/scaling/admit.py").split('"');
        let labels: Vec<_> =
            quoted.filter(|text| text.starts_with("node-restriction.") || text.ends_with("/instance-group")).collect();
        assert!(labels.len() >= 3, "{labels:?}");
        for minor in 29..=36 {
            cluster.kubernetes.minor = minor;
            let (_, text) = rendered(&cluster).unwrap().pop().unwrap();
            assert!(text.contains(&format!("autoscaler:v1.{minor}.")) && !text.contains(&format!("v1.{minor}.0")), "{text}");
            assert!(text.contains("\"--startup-taint=node.cilium.io/agent-not-ready\""), "{text}");
            assert!(text.contains(&format!("\"--status-taint={}\"", crate::rolling::workloads::Mark::Failed.key())), "{text}");
            for label in &labels {
                assert!(text.contains(&format!("\"--balancing-ignore-label={label}\"")), "{label}: {text}");
            }
        }
    }

    #[test]
    fn every_container_takes_flags_and_resources_and_every_controller_a_token() {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.groups[1].settings.gpu = Some(Gpu::Nvidia);
        cluster.iam.issuer = Some(crate::cluster::pod_roles::Issuer("issuer.example".into()));
        let features = json!({
            "cloud_controller": true, "volumes": true, "volume_snapshots": true, "metrics_server": true, "local_volumes": "/srv",
            "cluster_autoscaler": true, "load_balancer_controller": true, "external_dns": ["example.com"], "pod_roles": true,
        });
        cluster.features = serde_json::from_value(features).unwrap();
        for image in crate::desired::addons::list_containers() {
            let (key, features) = (image.key(), &mut cluster.features);
            features.args = serde_json::from_value(json!({key: {"v": ["7", "\"\n"], "events": ["false"]}})).unwrap();
            features.resources = serde_json::from_value(json!({key: {"requests": {}, "limits": {"memory": "9Mi"}}})).unwrap();
            let text = rendered(&cluster).unwrap().into_iter().map(|(_, text)| text).collect::<Vec<_>>().join("\n---\n");
            assert_eq!((text.matches("AWS_ROLE_ARN").count(), text.matches("serviceAccountToken").count()), (5, 5));
            let objects: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
            let containers = objects.iter().filter_map(|one| one["spec"]["template"]["spec"]["containers"].as_array()).flatten();
            let changed: Vec<_> = containers.filter(|one| one["resources"]["limits"]["memory"] == "9Mi").collect();
            let [container] = changed[..] else { panic!("{key}: {changed:?}") };
            assert_eq!(container["image"], image.pin.image(cluster.kubernetes.minor));
            assert_eq!(container["resources"]["requests"], json!({"cpu": "10m", "memory": "9Mi"}));
            let args = container["args"].as_array().unwrap().iter().filter_map(Value::as_str);
            let set: Vec<_> = args.filter(|arg| arg.starts_with("--v=") || arg.contains("-events")).collect();
            assert_eq!(set, [if key == "external-dns" { "--no-events" } else { "--events=false" }, "--v=7", "--v=\"\n"]);
        }
    }

    #[test]
    fn the_spec_can_replace_every_image_and_that_changes_one_add_on() {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.groups[1].settings.gpu = Some(Gpu::Nvidia);
        let features = &mut cluster.features;
        (features.cloud_controller, features.volumes, features.volume_snapshots, features.metrics_server) =
            (true, true, true, true);
        features.local_volumes = Some("/srv".into());
        features.load_balancer_controller = true;
        features.external_dns = vec!["example.com".into()];
        features.cluster_autoscaler = true;
        let pinned = wanted(&cluster, "0123456789");
        let mut replaced = std::collections::BTreeSet::new();
        for name in crate::desired::addons::list_image_keys() {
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
