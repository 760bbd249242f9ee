//! The releases of the pod network, Helm, containerd and runc that a cluster gets: those that its spec names, or else the pinned ones.

use serde::{Deserialize, Serialize};

use super::pins::{self, Pin, Project};
use super::{Cluster, Cni, InstanceGroup, Runtime};

pub const HELM_SERVER: &str = "https://get.helm.sh";

/// What the spec names in place of a pin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Releases {
    pub pod_network: Option<NetworkRelease>,
    pub helm: Option<HelmRelease>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub containerd: Option<RuntimeRelease>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runc: Option<RuntimeRelease>,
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

/// A release of containerd or of runc.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuntimeRelease {
    /// Without a leading `v`.
    pub version: String,
    pub sha256_amd64: String,
    pub sha256_arm64: String,
}

impl RuntimeRelease {
    pub(super) fn pinned(project: &Project) -> Self {
        let pin = project.newest();
        let [sha256_amd64, sha256_arm64] = pin.sha256.map(str::to_owned);
        Self { version: pin.version.into(), sha256_amd64, sha256_arm64 }
    }

    /// `arch` is `amd64` or `arm64`.
    pub fn sha256(&self, arch: &str) -> &str {
        if arch == "arm64" { &self.sha256_arm64 } else { &self.sha256_amd64 }
    }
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

    pub fn containerd_release(&self) -> RuntimeRelease {
        self.releases.containerd.clone().unwrap_or_else(|| RuntimeRelease::pinned(&pins::CONTAINERD))
    }

    pub fn runc_release(&self) -> RuntimeRelease {
        self.releases.runc.clone().unwrap_or_else(|| RuntimeRelease::pinned(&pins::RUNC))
    }

    /// What `[releases]` names for a group's runtime, such as `containerd 2.4.3, runc 1.5.4`. Pins are left out, because a newer
    /// kubewright alone replaces no machine.
    pub fn named_runtime_release(&self, group: &InstanceGroup) -> Option<String> {
        let both = [("containerd", &self.releases.containerd), ("runc", &self.releases.runc)];
        let named = both.into_iter().filter_map(|(name, release)| Some(format!("{name} {}", release.as_ref()?.version)));
        let text = Vec::from_iter(named).join(", ");
        (group.settings.runtime == Runtime::UpstreamContainerd && !text.is_empty()).then_some(text)
    }
}
