//! Whether publishers have newer images than the cluster's machines, and whether those are still there.

use std::collections::{BTreeMap, BTreeSet};

use crate::cloud::Cloud;
use crate::cluster::{Cluster, InstanceGroup};
use crate::observe::images::missing;
use crate::plan::aws::images::newer::{Images, to_compare, told, unpin};
use crate::recorded::{PinnedImage, State};

/// In words, where the request wants to know it. Nothing depends on it: what cannot be asked is told as unknown.
pub(super) async fn warnings(wanted: Images, cloud: &dyn Cloud, cluster: &Cluster, state: &State) -> Vec<String> {
    let asked = if wanted == Images::Compared { to_compare(cluster, state) } else { vec![] };
    let mut images = vec![];
    for (owner, patterns) in asked {
        match cloud.images_by_name(&owner, &patterns).await {
            Ok(listed) => images.extend(listed),
            Err(error) => return vec![format!("whether there are newer images is not known: {} ({})", error.action, error.code)],
        }
    }
    // An image that its publisher has just listed needs no second call.
    let is_asked = |_: &InstanceGroup, id: &str| wanted != Images::Pinned && images.iter().all(|image| image.id != id);
    let missing = missing(cloud, cluster, state, is_asked).await;
    missing.into_values().chain(told(cluster, state, &images)).collect()
}

/// The state that a plan is made from.
pub(super) fn base(wanted: Images, cluster: &Cluster, mut state: State) -> State {
    if wanted == Images::Newest {
        unpin(cluster, &mut state);
    }
    state
}

type Pins = BTreeMap<String, PinnedImage>;

/// Names of the images that something else was pinned to before.
pub(super) fn moved(before: &Pins, now: &Pins) -> Vec<String> {
    let moved = now.iter().filter(|(key, image)| before.get(*key).is_some_and(|old| old.id != image.id));
    moved.map(|(_, image)| image.name.clone()).collect::<BTreeSet<_>>().into_iter().collect()
}
