//! `containerd.nvidiaGPU`, which kops applies to the groups whose machine type has a GPU.

use serde_json::{Value, json};

use super::machines::Named;
use super::yaml::Node;
use super::{Import, Kind, Object, merge_tables};

const ENABLED: &str = "containerd.nvidiaGPU.enabled";

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, group: &Named<'_>, keys: &mut Value) {
    let Some(keys) = keys.as_object_mut() else { return };
    let has_gpu = keys.get("machine_type").and_then(Value::as_str).is_some_and(has_nvidia_gpu);
    if !has_gpu || group.role != "node" || keys.contains_key("runtime") {
        return;
    }
    let enabled = [cluster.spec, group.object.spec].map(|spec| spec.take(ENABLED, Node::flag));
    if !enabled.contains(&Some(true)) {
        return;
    }
    // Workloads may select their nodes by kops's label.
    if let Value::Object(added) = json!({"gpu": "nvidia", "labels": {"kops.k8s.io/gpu": "1"}}) {
        merge_tables(keys, added);
    }
    let text = "kubewright installs neither NVIDIA's driver nor its toolkit; name an AMI that has both, or add [[scripts]]";
    import.note(Kind::Missing, group.object, "image", text);
}

/// The families G and P, but for AMD's. The import asks nothing of AWS; the plan does.
fn has_nvidia_gpu(machine_type: &str) -> bool {
    machine_type.starts_with(['g', 'p']) && !machine_type.starts_with("g4ad.")
}
