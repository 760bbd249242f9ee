//! Instance groups whose pods use GPUs.

use serde::{Deserialize, Serialize};

use super::{InstanceGroup, Marks, Role, Taint, TaintEffect};

/// Its value is the maker. The device plugin and the RuntimeClass select Nodes by it.
pub const LABEL: &str = "kubewright.io/gpu";
/// With this label, cluster-autoscaler waits for a new Node's GPUs instead of launching another machine.
const AUTOSCALER_LABEL: &str = "k8s.amazonaws.com/accelerator";

/// The maker of a group's GPUs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Gpu {
    Nvidia,
}

impl Gpu {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Nvidia => "nvidia",
        }
    }

    /// The resource that pods request, and the key of the taint.
    pub fn resource(self) -> &'static str {
        match self {
            Self::Nvidia => "nvidia.com/gpu",
        }
    }

    /// The program behind the runtime handler.
    pub fn runtime_path(self) -> &'static str {
        match self {
            Self::Nvidia => "/usr/bin/nvidia-container-runtime",
        }
    }
}

impl InstanceGroup {
    /// Adds the labels and the taint that `gpu` stands for. The group's own win if they have the same key.
    pub fn add_gpu_marks(&mut self) {
        let Some(gpu) = self.settings.gpu else { return };
        self.labels.insert(LABEL.into(), gpu.as_str().into());
        if self.launch().is_some() {
            self.labels.entry(AUTOSCALER_LABEL.into()).or_insert_with(|| gpu.as_str().into());
        }
        // On control-plane nodes, the taint could leave CoreDNS without a node.
        if self.role == Role::Node && self.taints.iter().all(|taint| taint.key != gpu.resource()) {
            self.taints.push(Taint { key: gpu.resource().into(), value: String::new(), effect: TaintEffect::NoSchedule });
        }
    }
}

impl Marks {
    /// A Node gets the label only after its machine was checked and has the runtime handler.
    pub fn has_gpu(&self) -> bool {
        self.labels.contains_key(LABEL)
    }
}
