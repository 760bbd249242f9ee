//! Pinned images that their owners have deregistered or disabled, or no longer share.

use std::collections::{BTreeMap, BTreeSet};

use crate::cloud::CloudReader;
use crate::cluster::{Cluster, InstanceGroup};
use crate::plan::aws::images::key;
use crate::recorded::State;
use crate::suggestion::Suggest;

/// By instance group, a warning about its image. `is_asked` takes a group and its image's id. It makes at most one call.
pub async fn missing(
    cloud: &dyn CloudReader,
    cluster: &Cluster,
    state: &State,
    is_asked: impl Fn(&InstanceGroup, &str) -> bool,
) -> BTreeMap<String, String> {
    let mut pinned = vec![];
    for (group, launch) in cluster.launches() {
        pinned.extend(state.images.get(&key(launch)).filter(|image| is_asked(group, &image.id)).map(|image| (group, &image.id)));
    }
    let ids: BTreeSet<String> = pinned.iter().map(|(_, id)| (*id).clone()).collect();
    if ids.is_empty() {
        return BTreeMap::new();
    }
    let listed = cloud.images_by_id(&Vec::from_iter(ids)).await;
    let mut warnings = BTreeMap::new();
    for (group, id) in pinned {
        let warning = match &listed {
            Ok(images) if images.iter().any(|image| image.id == *id && image.state == "available") => continue,
            Ok(_) => describe_missing(&cluster.name, group, id),
            Err(error) => format!(
                "whether instance group {} still has its image is not known: {} ({})",
                group.name, error.action, error.code
            ),
        };
        warnings.insert(group.name.clone(), warning);
    }
    warnings
}

fn describe_missing(cluster: &str, group: &InstanceGroup, id: &str) -> String {
    let next = match group.image_alias() {
        Some(_) => format!("`{}` selects the newest one", Suggest::Update.of(cluster).flag("--new-images").yes()),
        None => "set another `image` in the spec".to_owned(),
    };
    format!(
        "instance group {} cannot launch machines: its image {id} is deregistered, disabled or no longer shared; {next}",
        group.name
    )
}
