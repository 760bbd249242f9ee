//! Patches of etcd from which its next minor may be gone to.

use super::{EtcdVersion, etcd_version, policy};
use crate::cluster::KubernetesVersion;
use crate::cluster::pins::ETCD_BEFORE_UPGRADE;

/// A patch that all members need before the first of them gets the next minor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bridge {
    /// The oldest one that will do.
    pub least: EtcdVersion,
    /// Tag of the image in `registry.k8s.io` that older members get.
    pub tag: &'static str,
    /// What happens without it.
    pub or: &'static str,
    /// The next minor cannot replay what the previous one logged, so each member needs a raft snapshot from this one.
    pub needs_raft_snapshot: bool,
}

/// Sources: etcd.io/blog/2025/zombie_members_upgrade, and the guides at etcd.io/docs/v3.7/upgrades.
const BRIDGES: [Bridge; 2] = [
    Bridge {
        least: (3, 5, 32),
        tag: ETCD_BEFORE_UPGRADE.for_minor(34).version,
        or: "members that were removed may come back",
        needs_raft_snapshot: false,
    },
    Bridge {
        least: (3, 6, 11),
        tag: ETCD_BEFORE_UPGRADE.for_minor(37).version,
        or: "its members may be incompatible with newer ones",
        needs_raft_snapshot: true,
    },
];

/// What members need before a version of Kubernetes that brings the next minor of etcd; `None`: it brings none.
pub fn bridge(version: KubernetesVersion) -> Option<Bridge> {
    let minor = |minor| etcd_version(policy(KubernetesVersion { minor, ..version }).etcd).map(|(_, minor, _)| minor);
    let before = minor(version.minor.saturating_sub(1));
    let brings_one = before != minor(version.minor);
    BRIDGES.into_iter().find(|bridge| brings_one && Some(bridge.least.1) == before)
}

/// Whether a member is of the minor that has to have `least`, and older.
pub fn is_short(has: EtcdVersion, least: EtcdVersion) -> bool {
    (has.0, has.1) == (least.0, least.1) && has < least
}

/// The newest tag, among names of images, with which a member is not short of `least`.
pub fn fitting<'a>(images: impl IntoIterator<Item = &'a str>, least: EtcdVersion) -> Option<&'a str> {
    let tags = images.into_iter().filter_map(|image| image.strip_prefix("registry.k8s.io/etcd:"));
    let known = tags.filter_map(|tag| Some((etcd_version(tag)?, tag)));
    known.filter(|(version, _)| (version.0, version.1) == (least.0, least.1) && *version >= least).max().map(|(_, tag)| tag)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_minor_that_brings_another_etcd_asks_for_a_patch_of_the_one_before() {
        let mut asked = vec![];
        for minor in KubernetesVersion::SUPPORTED_MINORS.skip(1) {
            let [before, after] = [minor - 1, minor].map(|minor| KubernetesVersion { major: 1, minor, patch: 0 });
            let [old, new] = [before, after].map(|version| etcd_version(policy(version).etcd).unwrap());
            assert_eq!(bridge(after).is_some(), old.1 != new.1, "{after}");
            if let Some(bridge) = bridge(after) {
                // What kubeadm of the minor before installs is not enough, or nothing would be left to do.
                assert!(is_short(old, bridge.least) && !is_short(new, bridge.least), "{after}");
                assert_eq!(fitting([format!("registry.k8s.io/etcd:{}", bridge.tag).as_str()], bridge.least), Some(bridge.tag));
                asked.push(minor);
            }
        }
        assert_eq!(asked, [34, 37]);
    }

    #[test]
    fn of_the_images_of_a_bundle_the_newest_that_will_do_is_taken() {
        let images = |tags: &[&str]| tags.iter().map(|tag| format!("registry.k8s.io/etcd:{tag}")).collect::<Vec<_>>();
        for (tags, want) in [
            (&["3.6.5-0"][..], None),
            (&["3.5.25-0", "3.6.13-0"], None),
            (&["3.5.26-0", "3.6.5-0"], Some("3.5.26-0")),
            (&["3.5.30-0", "3.5.26-0", "3.5.9-0"], Some("3.5.30-0")),
            (&["new", ""], None),
        ] {
            assert_eq!(fitting(images(tags).iter().map(String::as_str), (3, 5, 26)), want, "{tags:?}");
        }
        assert_eq!(fitting(["example.com/etcd:3.5.30-0"], (3, 5, 26)), None);
    }
}
