//! The releases of the pod network and of Helm that a cluster gets: those that its spec names, or else the pinned ones.

use serde::{Deserialize, Serialize};

use super::pins::{self, Pin, Project};
use super::{Cluster, Cni};

pub const HELM_SERVER: &str = "https://get.helm.sh";

/// What the spec names in place of a pin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Releases {
    pub pod_network: Option<NetworkRelease>,
    pub helm: Option<HelmRelease>,
}

/// The manifest or the chart of a pod network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkRelease {
    /// Without a leading `v`.
    pub version: String,
    pub url: String,
    pub sha256: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelmRelease {
    /// Without a leading `v`.
    pub version: String,
    pub mirror: String,
    pub sha256_amd64: String,
    pub sha256_arm64: String,
}

impl NetworkRelease {
    /// A release at the place where its project publishes it.
    pub fn published(cni: Cni, version: &str, sha256: &str) -> Option<Self> {
        const FILES: &str = "https://raw.githubusercontent.com";
        let version = version.trim_start_matches('v').to_owned();
        let url = match cni {
            Cni::Calico => format!("{FILES}/projectcalico/calico/v{version}/manifests/calico-vxlan.yaml"),
            Cni::Cilium => format!("https://helm.cilium.io/cilium-{version}.tgz"),
            Cni::Flannel => format!("{FILES}/flannel-io/flannel/v{version}/Documentation/kube-flannel.yml"),
            Cni::None => return None,
        };
        Some(Self { version, url, sha256: sha256.to_owned() })
    }

    pub fn pinned(cni: Cni, pin: &Pin) -> Option<Self> {
        let [sha256, _] = pin.sha256;
        Self::published(cni, pin.version, sha256)
    }
}

impl Cni {
    /// `None`: the user installs the pod network.
    pub fn project(self) -> Option<&'static Project> {
        match self {
            Self::Calico => Some(&pins::CALICO),
            Self::Cilium => Some(&pins::CILIUM),
            Self::Flannel => Some(&pins::FLANNEL),
            Self::None => None,
        }
    }
}

impl Cluster {
    /// `None`: the spec names a release, or the user installs the pod network.
    pub fn network_pin(&self) -> Option<Pin> {
        let project = self.network.cni.project().filter(|_| self.releases.pod_network.is_none())?;
        Some(project.for_minor(self.kubernetes.minor))
    }

    /// What a new cluster installs.
    pub fn network_release(&self) -> Option<NetworkRelease> {
        match self.network_pin() {
            Some(pin) => NetworkRelease::pinned(self.network.cni, &pin),
            None => self.releases.pod_network.clone(),
        }
    }

    /// What a live cluster may install. Cilium takes the pin of the minor that it runs.
    pub fn network_updates(&self) -> Vec<NetworkRelease> {
        if self.network.cni == Cni::Cilium && self.releases.pod_network.is_none() {
            return pins::CILIUM.pins.iter().filter_map(|pin| NetworkRelease::pinned(Cni::Cilium, pin)).collect();
        }
        Vec::from_iter(self.network_release())
    }

    pub fn helm_release(&self) -> HelmRelease {
        let pin = pins::HELM.newest();
        let [sha256_amd64, sha256_arm64] = pin.sha256.map(str::to_owned);
        let pinned = HelmRelease { version: pin.version.into(), mirror: HELM_SERVER.into(), sha256_amd64, sha256_arm64 };
        self.releases.helm.clone().unwrap_or(pinned)
    }
}
