//! kubeadm's patches folder of one machine: what the spec gives for the cluster, then for the group, in the order of the spec.
//!
//! The names are kubeadm's: `TARGET[SUFFIX][+KIND].yaml`, applied in the order of their suffixes
//! (kubernetes.io/docs/setup/production-environment/tools/kubeadm/control-plane-flags).

use super::build::Place;
use super::check::document;
use super::{FOLDER, File};
use crate::cluster::{InstanceGroup, Patch, PatchKind, PatchTarget, Runtime};
use crate::recipe::coredns;
use crate::secret::Secret;

/// Folder of a machine's patches; there only if it has any.
pub(crate) fn folder() -> String {
    format!("{FOLDER}/patches")
}

pub(crate) fn has_any(place: Place<'_>) -> bool {
    let of_spec = !place.cluster.components.patches.is_empty() || !place.group.settings.patches.is_empty();
    of_spec
        || has_fields(place.group)
        || of_rotation(place).is_some()
        || place.machine.trial.is_some()
        || of_events(place).is_some()
        || patches_follow_version(place)
}

/// Whether an upgrade has to write the patches again.
pub(crate) fn patches_follow_version(place: Place<'_>) -> bool {
    of_issuer(place).is_some() || of_docker(place).is_some() || coredns::build_patch(place).is_some()
}

/// cri-dockerd's streaming URLs have no scheme, so `exec` and `attach` fail with this gate, which is on from 1.36
/// (Mirantis/cri-dockerd#569). A spec that sets the gate keeps its value.
fn of_docker(place: Place<'_>) -> Option<Patch> {
    const GATE: &str = "ExtendWebSocketsToKubelet";
    let Place { cluster, group, .. } = place;
    let tables = [&cluster.components.kubelet, &group.settings.kubelet];
    let is_in_spec = tables.iter().any(|fields| fields.get("featureGates").is_some_and(|gates| gates.get(GATE).is_some()));
    let is_affected = group.settings.runtime == Runtime::Docker && group.role.joins() && cluster.kubernetes.minor >= 36;
    (is_affected && !is_in_spec).then(|| Patch {
        target: PatchTarget::Kubelet,
        kind: PatchKind::Merge,
        text: serde_json::json!({"featureGates": {GATE: false}}).to_string(),
    })
}

/// The controller manager refuses to sign with a file of two certificates. Of two flags the last one counts.
fn of_rotation(place: Place<'_>) -> Option<Patch> {
    let flag = |kind: &str, ending: &str| {
        let value = format!("--cluster-signing-{kind}-file=/etc/kubernetes/pki/signing-ca.{ending}");
        serde_json::json!({"op": "add", "path": "/spec/containers/0/command/-", "value": value})
    };
    (place.machine.trusts_two_cas && place.group.role.serves_api()).then(|| Patch {
        target: PatchTarget::ControllerManager,
        kind: PatchKind::Json,
        text: serde_json::json!([flag("cert", "crt"), flag("key", "key")]).to_string(),
    })
}

/// From 1.34 on `/livez` fails without the etcd for Events. The kubelet would then stop an API server that cannot start again.
fn of_events(place: Place<'_>) -> Option<Patch> {
    let path = "/spec/containers/0/livenessProbe/httpGet/path";
    (place.cluster.components.events_etcd.is_some() && place.group.role.serves_api()).then(|| Patch {
        target: PatchTarget::ApiServer,
        kind: PatchKind::Json,
        text: serde_json::json!([{"op": "replace", "path": path, "value": "/livez?exclude=etcd-override-0"}]).to_string(),
    })
}

fn of_issuer(place: Place<'_>) -> Option<Patch> {
    super::issuer::patch(place.cluster, true).filter(|_| place.group.role.serves_api())
}

fn has_fields(group: &InstanceGroup) -> bool {
    !group.settings.kubelet.is_empty()
}

/// The group's fields of the kubelet's configuration are a patch as well: kubeadm gives all machines of a cluster one configuration.
pub fn patch_files(place: Place<'_>) -> Result<Vec<File>, String> {
    let file = |index: usize, target: PatchTarget, kind: PatchKind, text: String| File {
        path: format!("{}/{}{index:03}+{}.yaml", folder(), target.as_str(), kind.as_str()),
        mode: "0600",
        text: Secret::new(text),
    };
    // A patch of the spec may replace the probe afterwards.
    let events = of_events(place);
    let cluster = events.iter().chain(&place.cluster.components.patches);
    let (issuer, rotation, docker) = (of_issuer(place), of_rotation(place), of_docker(place));
    let own = place.group.settings.patches.iter().chain(&issuer).chain(&rotation).chain(&docker);
    let mut files: Vec<File> = cluster
        .chain(own)
        .enumerate()
        .map(|(index, Patch { target, kind, text })| file(index + 1, *target, *kind, text.clone()))
        .collect();
    if has_fields(place.group) {
        let text = document("kubeadm/fields.yaml.j2", &place.group.settings.kubelet)?;
        files.insert(0, file(0, PatchTarget::Kubelet, PatchKind::Merge, text));
    }
    if let Some(text) = coredns::build_patch(place) {
        let path = format!("{}/corednsdeployment+strategic.yaml", folder());
        files.push(File { path, mode: "0600", text: Secret::new(text) });
    }
    files.extend(crate::recipe::trial::patch_files(place));
    Ok(files)
}
