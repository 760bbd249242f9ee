//! Aliases resolved to AMIs once, and machine types checked against what the region sells.

mod fit;
pub mod newer;

use std::collections::BTreeSet;

use crate::cluster::{Cluster, Image, ImageAlias, InstanceGroup, Launch};
use crate::desired::{Audience, ResourceId};
use crate::observed;
use crate::plan::builder::Builder;
use crate::recorded::{PinnedImage, State};
use crate::suggestion::Suggest;

/// Key of [`State::images`]. The machine type is part of it because it decides the architecture; a new type, or a new image,
/// is looked up, and an old pair never again.
pub fn key(launch: &Launch) -> String {
    let image = match &launch.image {
        Image::Alias(alias) => alias.as_str(),
        Image::Ami(id) => id,
    };
    format!("{image}/{}", launch.machine_type)
}

/// What to ask the region before planning; nothing, once everything is recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CatalogueQuery {
    pub machine_types: BTreeSet<String>,
    /// `(owner, name patterns)`
    pub image_names: Vec<(String, Vec<String>)>,
    pub image_ids: BTreeSet<String>,
    pub account_plan: bool,
}

pub fn needs_catalogue(cluster: &Cluster, recorded: &State) -> Option<CatalogueQuery> {
    let known_zone = |zone: &String| recorded.resources.contains_key(&ResourceId::Subnet(Audience::Machines, zone.clone()));
    let zones_are_new = !cluster.zones().iter().all(known_zone);
    let is_known = |group: &InstanceGroup, launch: &Launch| {
        recorded.images.get(&key(launch)).is_some_and(|pinned| group.settings.gpu.is_none() || pinned.gpus.is_some())
    };
    let launches = cluster.launches_by_type().filter(|(group, launch)| zones_are_new || !is_known(group, launch));
    let unknown: Vec<Launch> = launches.map(|(_, launch)| launch).collect();
    if unknown.is_empty() {
        return None;
    }
    let mut query = CatalogueQuery { account_plan: !recorded.has_run(), ..CatalogueQuery::default() };
    for launch in unknown {
        query.machine_types.insert(launch.machine_type.clone());
        match &launch.image {
            Image::Ami(id) => {
                query.image_ids.insert(id.clone());
            }
            Image::Alias(alias) => {
                let patterns = ["amd64", "arm64"].map(|arch| alias.name_pattern(arch));
                match query.image_names.iter_mut().find(|(owner, _)| owner == alias.owner()) {
                    Some((_, all)) => {
                        all.extend(patterns.into_iter().filter(|pattern| !all.contains(pattern)).collect::<Vec<_>>())
                    }
                    None => query.image_names.push((alias.owner().into(), patterns.to_vec())),
                }
            }
        }
    }
    Some(query)
}

/// Pins what is new; everything wrong with zones, types and images is an error of the plan.
pub fn resolve(builder: &mut Builder<'_>) {
    builder.plan.images = builder.input.recorded.images.clone();
    let Some(catalogue) = builder.input.catalogue else {
        for (group, launch) in builder.input.cluster.launches_by_type() {
            if !builder.plan.images.contains_key(&key(&launch)) {
                builder.error(
                    format!("the image of instance group {} is not known", group.name),
                    format!("run `{}` again", Suggest::Update.of_this_cluster()),
                );
            }
        }
        return;
    };
    for zone in builder.input.cluster.zones() {
        if !catalogue.zones.contains(zone) {
            let available = catalogue.zones.join(", ");
            builder.error(format!("zone {zone} is not available to this account"), format!("use one of {available}"));
        }
    }
    for (group, ref launch) in builder.input.cluster.launches_by_type() {
        let Some(machine_type) = catalogue.machine_types.iter().find(|known| known.name == launch.machine_type) else {
            if !builder.plan.images.contains_key(&key(launch)) {
                builder.error(
                    format!(
                        "instance group {}: machine type {} does not exist in {}",
                        group.name,
                        launch.machine_type,
                        builder.input.cluster.region()
                    ),
                    "choose another machine_type",
                );
            }
            continue;
        };
        for zone in group.zones().iter().filter(|zone| catalogue.zones.contains(zone)) {
            if !machine_type.zones.contains(zone) {
                builder.error(
                    format!("instance group {}: machine type {} is not offered in {zone}", group.name, launch.machine_type),
                    format!("choose another machine_type, or zones of {}", machine_type.zones.join(", ")),
                );
            }
        }
        if builder.plan.images.contains_key(&key(launch)) {
            continue;
        }
        fit::machine_type(builder, group, machine_type);
        match find(launch, machine_type, &catalogue.images) {
            Ok(image) => {
                fit::image(builder, group, launch, image);
                let pinned = PinnedImage {
                    id: image.id.clone(),
                    name: image.name.clone(),
                    architecture: image.architecture.clone(),
                    root_device: image.root_device.clone(),
                    gpus: None,
                };
                builder.plan.images.insert(key(launch), pinned);
            }
            Err((what, next)) => builder.error(format!("instance group {}: {what}", group.name), next),
        }
    }
    crate::plan::nodes::gpu::pin_counts(builder, catalogue);
    fit::new_account(builder, catalogue);
}

/// Whether an image is one of those that an alias stands for.
fn is_of(alias: ImageAlias, image: &observed::Image) -> bool {
    let named = |arch: &&str| {
        alias
            .name_pattern(arch)
            .split_once('*')
            .is_some_and(|(start, end)| image.name.starts_with(start) && image.name.ends_with(end))
    };
    image.owner == alias.owner() && ["amd64", "arm64"].iter().any(named)
}

fn find<'a>(
    launch: &Launch,
    machine_type: &observed::MachineType,
    images: &'a [observed::Image],
) -> Result<&'a observed::Image, (String, String)> {
    let runs = |image: &&observed::Image| machine_type.architectures.contains(&image.architecture);
    match &launch.image {
        Image::Ami(id) => {
            let Some(image) = images.iter().find(|image| image.id == *id) else {
                return Err((
                    format!("image {id} does not exist, or is not shared with this account"),
                    "check the id and the region".into(),
                ));
            };
            if !runs(&image) {
                let what = format!(
                    "image {id} is for {}, machine type {} is {}",
                    image.architecture,
                    machine_type.name,
                    machine_type.architectures.join(" or ")
                );
                return Err((what, "choose an image or a machine_type of the same architecture".into()));
            }
            Ok(image)
        }
        Image::Alias(alias) => images
            .iter()
            .filter(|image| is_of(*alias, image))
            .filter(runs)
            .max_by_key(|image| (&image.created, &image.id))
            .ok_or_else(|| {
                (
                    format!("no image of {} for {} in this region", alias.as_str(), machine_type.architectures.join(" or ")),
                    "name an AMI id of your own: image = \"ami-...\"".to_owned(),
                )
            }),
    }
}
