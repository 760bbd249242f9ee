//! A trial on a control-plane node: the next minor's images, and the flags with which they emulate the present one.
//!
//! Its steps edit the manifests, which needs no API. Its patches make kubeadm render the same for a join or for new settings.

use serde_json::{Value, json};

use super::Bundle;
use super::kubeadm::{FOLDER, File, Place};
use super::members::with_manifests;
use super::steps::{List, MINUTE, Work, body};
use crate::cluster::{Cluster, KubernetesVersion, Role};
use crate::secret::Secret;

const COMPONENTS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

fn repository(cluster: &Cluster) -> &str {
    cluster.components.image_repository.as_deref().unwrap_or("registry.k8s.io")
}

fn name_image(cluster: &Cluster, component: &str, version: KubernetesVersion) -> String {
    format!("{}/{component}:v{version}", repository(cluster))
}

fn list_flags(cluster: &Cluster, component: &str) -> Vec<String> {
    let emulated = format!("--emulated-version={}", cluster.kubernetes.minor_line());
    // The new components watch the newest version of an API, also where the emulated minor has only its beta.
    let forward = (component == "kube-apiserver").then(|| "--emulation-forward-compatible=true".to_owned());
    [emulated].into_iter().chain(forward).collect()
}

/// Their names sort after the numbered ones, so the flags end up first in the command, where the step puts them.
pub(super) fn patch_files(Place { cluster, machine, .. }: Place<'_>) -> Vec<File> {
    let Some(trial) = &machine.trial else { return vec![] };
    let file = |component: &str| {
        let image = name_image(cluster, component, trial.kubernetes);
        let mut patch = vec![json!({"op": "replace", "path": "/spec/containers/0/image", "value": image})];
        for (position, flag) in (1..).zip(list_flags(cluster, component)) {
            patch.push(json!({"op": "add", "path": format!("/spec/containers/0/command/{position}"), "value": flag}));
        }
        let text = Secret::new(Value::from(patch).to_string());
        File { path: format!("{FOLDER}/patches/{component}_trial+json.yaml"), mode: "0600", text }
    };
    COMPONENTS.map(file).into()
}

/// Brings the images, and checks the node. `bundle` is the trial's.
pub(super) fn fetch(list: &mut List, place: Place<'_>, bundle: Option<&Bundle>) -> Result<(), String> {
    let version = place.machine.trial.as_ref().ok_or("the node is in no trial")?.kubernetes;
    if let Some(bundle) = bundle {
        let images = COMPONENTS.map(|component| name_image(place.cluster, component, version));
        let mut wanted = bundle.wanted(Role::ControlPlane);
        // An archive that does not name its images may hold them.
        wanted.retain(|line| {
            let names = bundle.image_names(std::slice::from_ref(line));
            line.contains("  images/") && (names.is_empty() || images.iter().any(|image| names.contains(image.as_str())))
        });
        let sums = String::from_iter(wanted.iter().map(|line| format!("{line}\n")));
        list.add("trial-bundle", 15 * MINUTE, Work::Upload { wanted, body: body("bundle", json!({"sums": sums, "held": []}))? });
        list.add("trial-images", 15 * MINUTE, Work::Unit(body("images", json!({"names": images, "needed": images}))?));
    }
    list.add("trial-check", 15 * MINUTE, Work::Unit(with_manifests(place, "trial-check", list_values(place, Some(version)))?));
    Ok(())
}

pub(super) fn start(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let version = place.machine.trial.as_ref().ok_or("the node is in no trial")?.kubernetes;
    // The timer of an earlier release would label its snapshots with the new minor, and an abort would make them useless.
    super::timers::timers(list, place.cluster, place.group.role)?;
    list.add("trial", 45 * MINUTE, Work::Unit(with_manifests(place, "trial", list_values(place, Some(version)))?));
    Ok(())
}

/// The components run the spec's version without emulation: the old one in an abort, the new one when the trial is finished.
pub(super) fn end(list: &mut List, place: Place<'_>) -> Result<(), String> {
    list.add("trial", 45 * MINUTE, Work::Unit(with_manifests(place, "trial", list_values(place, None))?));
    Ok(())
}

fn list_values(Place { cluster, .. }: Place<'_>, trial: Option<KubernetesVersion>) -> Value {
    let describe = |name: &str| {
        let flags = trial.map(|_| list_flags(cluster, name).join(" ")).unwrap_or_default();
        json!({"name": name, "flags": flags})
    };
    json!({
        "components": COMPONENTS.map(describe), "tag": format!("v{}", trial.unwrap_or(cluster.kubernetes)), "starts": trial.is_some(),
        "present": format!("v{}", cluster.kubernetes), "repository": repository(cluster), "pull": cluster.has_apt().to_string(),
    })
}
