//! All of a static pod that is neither kubeadm's nor in the component's table, as a strategic merge patch.

use serde_json::{Value, json};

use super::KubeadmMachine;
use super::defaults::{self, StaticPod};
use super::notes::Notes;
use super::settings::{Settings, is_listed};
use crate::import::Kind;
use crate::inspect::kubeadm::{API_SERVER, items, text};

/// `table` is what the spec has for the component.
pub(super) fn build_pod_patch(
    machine: &KubeadmMachine,
    pod: &StaticPod,
    table: &Value,
    dropped_volumes: &[String],
    notes: &mut Notes,
) -> Option<Value> {
    let (manifest, container) = (machine.read.manifest(pod.name)?, machine.read.container(pod.name));
    let mut admit = |name: &str, value: &Value| notes.admit(&machine.name, pod.name, name, value);
    let is_own_volume =
        |name: &str| table["extra_volumes"][name].is_null() && !dropped_volumes.iter().any(|dropped| dropped == name);

    // Only the API server is probed at the node's address by default.
    let address = machine.read.flag(pod.name, "advertise-address").unwrap_or_default();
    let mut main = subtract_container_defaults(container, pod, &address);
    main.retain(&mut admit);
    main.set(&["env"], select(&container["env"], |name, item| table["extra_envs"][name].is_null() && admit(name, item)));
    main.set(&["volumeMounts"], select(&container["volumeMounts"], |name, _| is_own_volume(name)));
    main.set(&["ports"], select(&container["ports"], |name, _| name != "probe-port"));
    main.retain(|_, value| *value != json!([]));

    let mut containers = select(&manifest["spec"]["containers"], |name, item| name != pod.name && admit(name, item));
    if !main.0.is_empty() || !containers.is_empty() {
        main.set(&["name"], pod.name);
        containers.insert(0, main.tree());
    }
    let mut patch = Settings::of(manifest);
    patch.retain(|name, value| !is_listed(defaults::POD, name, value) && !is_listed("spec.containers spec.volumes", name, value));
    patch.retain(&mut admit);
    patch.set(&["spec", "containers"], containers);
    patch.set(&["spec", "volumes"], select(&manifest["spec"]["volumes"], |name, item| is_own_volume(name) && admit(name, item)));
    patch.retain(|_, value| *value != json!([]));
    if patch.0.is_empty() {
        return None;
    }
    notes.add(
        Kind::Differs,
        &machine.name,
        &format!("{}.yaml", pod.name),
        "a patch of this host's group has the edits of the pod",
    );
    Some(json!({"target": pod.name, "content": patch.tree().to_string()}))
}

/// `keep` gets each item of the list with its name.
fn select(list: &Value, mut keep: impl FnMut(&str, &Value) -> bool) -> Vec<Value> {
    items(list).iter().filter(|item| keep(text(&item["name"]), item)).cloned().collect()
}

fn subtract_container_defaults(container: &Value, pod: &StaticPod, address: &str) -> Settings {
    const READ_ELSEWHERE: &str = "name image command args env volumeMounts ports";
    let mut rest = Settings::of(container);
    rest.retain(|name, value| match name.split_once("Probe.httpGet.") {
        Some((_, field)) => !is_listed(&defaults::fill_in(defaults::HTTP_PROBE, address), field, value),
        None => ![READ_ELSEWHERE, defaults::CONTAINER, pod.resources].iter().any(|table| is_listed(table, name, value)),
    });
    // Null removes a field. Older versions have a readiness probe only for the API server.
    for probe in ["livenessProbe", "startupProbe", "readinessProbe"] {
        match container.get(probe) {
            Some(fields) if fields["httpGet"].is_null() => rest.set(&[probe, "httpGet"], Value::Null),
            None if probe != "readinessProbe" || pod.name == API_SERVER => rest.set(&[probe], Value::Null),
            _ => {}
        }
    }
    if container["resources"]["requests"].is_null() {
        rest.set(&["resources", "requests"], Value::Null);
    }
    rest
}
