//! Newer images than those that aliases are pinned to. A pin lasts until somebody asks for the newest.

use std::collections::{BTreeMap, BTreeSet};

use super::{is_of, key};
use crate::cluster::{Cluster, ImageAlias, InstanceGroup};
use crate::observed;
use crate::recorded::{PinnedImage, State};
use crate::suggestion::Suggest;

/// What an update does about the images of aliases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Images {
    /// Takes those that are pinned.
    #[default]
    Pinned,
    /// Takes those, and tells which of them have a newer one.
    Compared,
    /// Looks them up again.
    Newest,
}

/// Groups whose image an alias names, and what it is pinned to.
fn pinned<'a>(
    cluster: &'a Cluster,
    recorded: &'a State,
) -> impl Iterator<Item = (&'a InstanceGroup, ImageAlias, &'a PinnedImage)> {
    cluster.launches().filter_map(move |(group, launch)| Some((group, group.image_alias()?, recorded.images.get(&key(launch))?)))
}

/// Owners and name patterns to ask for; nothing where no alias is pinned.
pub fn to_compare(cluster: &Cluster, recorded: &State) -> Vec<(String, Vec<String>)> {
    let mut all = BTreeMap::<&str, BTreeSet<String>>::new();
    for (_, alias, image) in pinned(cluster, recorded) {
        let arch = if image.architecture == "arm64" { "arm64" } else { "amd64" };
        all.entry(alias.owner()).or_default().insert(alias.name_pattern(arch));
    }
    all.into_iter().map(|(owner, patterns)| (owner.to_owned(), patterns.into_iter().collect())).collect()
}

/// A sentence for each newer image among these. Publishers end names with the date, so that the names of one alias sort by age.
pub fn told(cluster: &Cluster, recorded: &State, images: &[observed::Image]) -> Vec<String> {
    let mut newer = BTreeMap::<&str, (Vec<&str>, BTreeSet<&str>)>::new();
    for (group, alias, have) in pinned(cluster, recorded) {
        let fits = |image: &&observed::Image| is_of(alias, image) && image.architecture == have.architecture;
        let newest = images.iter().filter(fits).max_by_key(|image| (&image.created, &image.id));
        if let Some(newest) = newest.filter(|newest| newest.name > have.name) {
            let (groups, old) = newer.entry(&newest.name).or_default();
            groups.push(&group.name);
            old.insert(&have.name);
        }
    }
    let sentence = |(name, (groups, old)): (&str, (Vec<&str>, BTreeSet<&str>))| {
        format!(
            "{name} is newer than the image of {} ({}); `{}` selects it, and `rolling-update` then replaces their machines",
            groups.join(", "),
            old.into_iter().collect::<Vec<_>>().join(", "),
            Suggest::Update.of(&cluster.name).flag("--new-images")
        )
    };
    newer.into_iter().map(sentence).collect()
}

/// Has the aliases of the cluster's groups looked up again.
pub fn unpin(cluster: &Cluster, recorded: &mut State) {
    let of_alias = cluster.launches().filter(|(group, _)| group.image_alias().is_some());
    of_alias.for_each(|(_, launch)| drop(recorded.images.remove(&key(launch))));
}
