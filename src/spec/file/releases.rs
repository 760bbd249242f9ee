//! The keys of releases that take the place of pinned ones.

use crate::spec::table::table;
use crate::spec::values::account::Sha256;
use crate::spec::values::charts::ChartVersion;
use crate::spec::values::net::MirrorUrl;

table! {
    /// Releases that take the place of pinned ones.
    ReleaseKeys {
        /// A release of the pod network that `network.cni` names. A live cluster gets it with the next update.
        pod_network: NetworkReleaseKeys = optional;
        /// The Helm that installs Cilium and charts.
        helm: HelmReleaseKeys = optional;
        /// The containerd of groups with `runtime = "containerd-upstream"`. Their machines get it by a rolling update.
        containerd: ContainerdReleaseKeys = optional;
        /// The runc of those groups.
        runc: RuncReleaseKeys = optional;
    }
}

table! {
    /// A release of the pod network.
    NetworkReleaseKeys {
        /// Its exact version.
        version: ChartVersion = required;
        /// The checksum of Cilium's packaged chart, of `calico-vxlan.yaml` or of `kube-flannel.yml`.
        sha256: Sha256 = required;
        /// The https URL of that file. Default: where its project publishes it.
        url: MirrorUrl = optional;
    }
}

table! {
    /// A release of Helm.
    HelmReleaseKeys {
        /// Its exact version, 3.8.0 or newer.
        version: ChartVersion = required;
        /// The checksum of `helm-vVERSION-linux-amd64.tar.gz`.
        sha256_amd64: Sha256 = required;
        /// The checksum of `helm-vVERSION-linux-arm64.tar.gz`.
        sha256_arm64: Sha256 = required;
        /// The https URL of a directory with these archives. Default: Helm's own server.
        mirror: MirrorUrl = optional;
    }
}

table! {
    /// A release of containerd.
    ContainerdReleaseKeys {
        /// Its exact version, 2.0.0 or newer.
        version: ChartVersion = required;
        /// The checksum of `containerd-static-VERSION-linux-amd64.tar.gz`.
        sha256_amd64: Sha256 = required;
        /// The checksum of `containerd-static-VERSION-linux-arm64.tar.gz`.
        sha256_arm64: Sha256 = required;
    }
}

table! {
    /// A release of runc.
    RuncReleaseKeys {
        /// Its exact version, 1.1.0 or newer.
        version: ChartVersion = required;
        /// The checksum of `runc.amd64`.
        sha256_amd64: Sha256 = required;
        /// The checksum of `runc.arm64`.
        sha256_arm64: Sha256 = required;
    }
}
