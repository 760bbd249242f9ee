//! What each Kubernetes minor asks for, as a table. A new minor is one more row, and a wider
//! [`KubernetesVersion::SUPPORTED_MINORS`].
//!
//! Sources: `cmd/kubeadm/app/constants/constants.go` of v1.29.15, v1.30.14, v1.31.14, v1.32.13, v1.33.13, v1.34.10, v1.35.7, v1.36.8,
//! v1.37.3 and v1.38.0-rc.0 (`PauseVersion`, `DefaultEtcdVersion`, `MinExternalEtcdVersion`, `CoreDNSVersion`); CHANGELOG-1.31 and CHANGELOG-1.37
//! (`v1beta4` added, `v1beta3` removed); CHANGELOG-1.35 (`failCgroupV1`, `--pod-infra-container-image` removed). The kubelet has
//! asked for CRI v1 since 1.26, which containerd has from 1.6.0 on; the fallback for runtimes without `RuntimeConfig`
//! (containerd 1.x) is still in v1.38.0-rc.0 (KEP-4033).

use super::{ImageAlias, KubernetesVersion, pins};

pub mod etcd;
pub mod fields;
pub mod names;
pub mod support;

/// `apiVersion` of kubeadm's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeadmApi {
    V1Beta3,
    V1Beta4,
}

impl KubeadmApi {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::V1Beta3 => "kubeadm.k8s.io/v1beta3",
            Self::V1Beta4 => "kubeadm.k8s.io/v1beta4",
        }
    }
}

/// What one minor asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    pub minor: u32,
    pub kubeadm_api: KubeadmApi,
    /// Tag of `registry.k8s.io/pause`, the sandbox image that kubeadm of this minor expects of the runtime.
    pub pause: &'static str,
    /// Tag of `registry.k8s.io/etcd` that kubeadm of the row's source installs.
    pub etcd: &'static str,
    /// Oldest etcd that kubeadm's preflight takes, (major, minor, patch).
    pub etcd_minimum: (u32, u32, u32),
    /// Tag of `registry.k8s.io/coredns/coredns` that kubeadm of the row's source installs.
    pub coredns: &'static str,
    /// Oldest containerd that the kubelet works with.
    pub containerd_minimum: (u32, u32, u32),
    /// The kubelet may need the CRI call `RuntimeConfig`, which containerd 1 lacks. That of 1.37 announces this for 1.38.
    pub needs_runtime_config: bool,
    /// The kubelet starts on cgroup v1; if false, only with `failCgroupV1: false`.
    pub cgroup_v1: bool,
    /// An upgrade to this minor may restart a control-plane node once, which is not kubeadm's documented order. That needs the phases
    /// of `kubeadm upgrade` from 1.32, and `./test minors` must have passed with it.
    pub restarts_once: bool,
}

const CONTAINERD: (u32, u32, u32) = (1, 6, 0);
const OLD_ETCD: (u32, u32, u32) = (3, 4, 13);
const ETCD: (u32, u32, u32) = (3, 5, 24);

const fn row(minor: u32, pause: &'static str, etcd: &'static str, coredns: &'static str) -> Policy {
    Policy {
        minor,
        kubeadm_api: if minor < 31 { KubeadmApi::V1Beta3 } else { KubeadmApi::V1Beta4 },
        pause,
        etcd,
        etcd_minimum: if minor < 31 { OLD_ETCD } else { ETCD },
        coredns,
        containerd_minimum: CONTAINERD,
        needs_runtime_config: minor >= 38,
        cgroup_v1: minor < 35,
        restarts_once: matches!(minor, 32..=37),
    }
}

/// Ascending, without gaps.
const TABLE: [Policy; 10] = [
    row(29, "3.9", "3.5.16-0", "v1.11.1"),
    row(30, "3.9", "3.5.15-0", "v1.11.3"),
    row(31, "3.10", "3.5.24-0", "v1.11.3"),
    row(32, "3.10", "3.5.24-0", "v1.11.3"),
    row(33, "3.10", "3.5.24-0", "v1.12.0"),
    row(34, "3.10.1", "3.6.5-0", "v1.12.1"),
    row(35, "3.10.1", "3.6.6-0", "v1.13.1"),
    row(36, "3.10.2", "3.6.8-0", "v1.14.2"),
    row(37, "3.10.2", "3.7.0-0", "v1.14.6"),
    row(38, "3.10.2", "3.7.3-0", "v1.15.0"),
];

impl Policy {
    /// `registry.k8s.io/pause:<tag>`
    pub fn sandbox_image(&self) -> String {
        format!("registry.k8s.io/pause:{}", self.pause)
    }
}

/// Minors that a kubelet may be older than the API server (kubernetes.io/releases/version-skew-policy, since 1.28).
pub const KUBELET_SKEW: u32 = 3;

/// Major, minor, patch.
pub type EtcdVersion = (u32, u32, u32);

/// Reads a version of etcd, or a tag of its image: `3.5.24-0`.
pub fn etcd_version(text: &str) -> Option<EtcdVersion> {
    let mut numbers = text.split('-').next()?.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

/// The newest patch of a minor: what an upgrade takes on its way.
pub fn newest(minor: u32) -> Option<KubernetesVersion> {
    pins::KUBERNETES.pins.iter().find(|pin| pin.from_minor == minor)?.version.parse().ok()
}

/// Fingerprint of the key that signs the community's per-minor repositories (the `isv:kubernetes` project).
pub const REPOSITORY_KEY: &str = pins::KUBERNETES_KEY.newest().version;

/// What its makers recommend at least for a minor (containerd's RELEASES.md), `(major, minor, patch)`.
pub fn containerd_recommended(minor: u32) -> Option<(u32, u32, u32)> {
    match minor {
        ..35 => None,
        35 => Some((1, 7, 28)),
        36 => Some((2, 2, 0)),
        37.. => Some((2, 3, 0)),
    }
}

/// What a distribution brings for as long as it lives; Ubuntu's moves on.
pub fn containerd_of(image: ImageAlias) -> Option<(u32, u32, u32)> {
    match image {
        ImageAlias::Debian12 => Some((1, 6, 20)),
        ImageAlias::Debian13 => Some((1, 7, 24)),
        ImageAlias::Ubuntu2204 | ImageAlias::Ubuntu2404 | ImageAlias::Ubuntu2604 => None,
        ImageAlias::AmazonLinux2023 | ImageAlias::Rocky9 | ImageAlias::AlmaLinux9 => None,
    }
}

/// Whether the apt of Debian 13 refuses the cluster's repository. The community's of old minors were last signed with OpenPGP signatures of
/// version 3, which Debian 13 does not take since 2026-02-01 (kubernetes/release#3869).
pub fn has_old_signatures(cluster: &super::Cluster) -> bool {
    let super::Packages::Apt { mirror, signing_key, key_text } = &cluster.packages else { return false };
    // A mirror with a key file may have been signed again.
    let has_community_key = match signing_key {
        Some(fingerprint) => fingerprint == REPOSITORY_KEY,
        None => mirror.is_none() || key_text.is_none(),
    };
    cluster.kubernetes.minor <= 30 && has_community_key
}

/// The row of a version. Versions outside the table, which the spec's checks refuse, get the nearest row.
pub fn policy(version: KubernetesVersion) -> Policy {
    let [oldest, ..] = TABLE;
    TABLE.into_iter().rev().find(|policy| policy.minor <= version.minor).unwrap_or(oldest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_mirror_with_another_key_has_newer_signatures() {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.kubernetes.minor = 30;
        for (keys, is_old) in [
            ([None, None, Some("file")], true),
            ([Some("mirror"), None, None], true),
            ([Some("mirror"), Some(REPOSITORY_KEY), Some("file")], true),
            ([Some("mirror"), Some("other"), None], false),
            ([Some("mirror"), None, Some("file")], false),
        ] {
            let [mirror, signing_key, key_text] = keys.map(|key| key.map(str::to_owned));
            cluster.packages = crate::cluster::Packages::Apt { mirror, signing_key, key_text };
            assert_eq!(has_old_signatures(&cluster), is_old, "{keys:?}");
        }
    }

    #[test]
    fn every_supported_minor_has_its_row() {
        let minors: Vec<u32> = TABLE.iter().map(|policy| policy.minor).collect();
        assert_eq!(minors, KubernetesVersion::SUPPORTED_MINORS.collect::<Vec<_>>());
        for minor in KubernetesVersion::SUPPORTED_MINORS {
            let policy = policy(KubernetesVersion { major: 1, minor, patch: 0 });
            assert_eq!(policy.minor, minor);
            assert_eq!(newest(minor).map(|version| version.minor), Some(minor));
            assert_eq!(policy.kubeadm_api == KubeadmApi::V1Beta3, minor < 31, "1.{minor}");
            assert_eq!(policy.cgroup_v1, minor < 35, "1.{minor}");
        }
    }

    #[test]
    fn what_a_minor_ships_is_never_older_than_what_it_or_an_earlier_one_asks_for() {
        let number = |tag: &str| -> Vec<u32> {
            tag.trim_start_matches('v').split(['.', '-']).filter_map(|part| part.parse().ok()).collect()
        };
        for rows in TABLE.windows(2) {
            let [earlier, later] = rows else { continue };
            // The last patch of an old minor may have a newer patch of etcd than that of the next one.
            assert!(number(earlier.etcd).get(..2) <= number(later.etcd).get(..2), "{later:?}");
            assert!(number(earlier.coredns) <= number(later.coredns), "{later:?}");
            let (major, minor, patch) = later.etcd_minimum;
            assert!(number(later.etcd) >= vec![major, minor, patch], "{later:?}");
        }
    }
}
