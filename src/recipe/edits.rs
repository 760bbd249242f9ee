//! The calls of the API for the edits of a drain.

use serde_json::{Value, json};

use super::Fleet;
use super::kubeadm::Place;
use crate::inspect::objects::encode;
use crate::inspect::workloads::RECEIPTS;
use crate::rolling::workloads::{Edit, Mark, Pod};

/// The script of [`crate::inspect::Write::Edit`]. `slot` is the machine that [`Edit::Cordon`] is about.
pub(crate) fn render_edits(fleet: &Fleet, slot: &str, edits: &[Edit]) -> Result<String, String> {
    let calls = edits.iter().map(describe_call).collect::<Result<Vec<_>, _>>()?;
    let values = json!({"calls": calls, "receipts": RECEIPTS});
    match fleet.machines.get(slot).and_then(|machine| Some((machine, fleet.group_of(machine)?))) {
        Some((machine, group)) => super::steps::drain::script("edit", Place { cluster: &fleet.cluster, group, machine }, values),
        None if edits.contains(&Edit::Cordon) => Err(format!("there is no machine in slot {slot}")),
        None => {
            super::steps::body("edit", json!({"calls": calls, "receipts": RECEIPTS, "node": "", "excluded": "", "detached": 0}))
        }
    }
}

/// The name of a function of `templates/queries/edit.sh.j2`, and its arguments.
fn describe_call(edit: &Edit) -> Result<Vec<String>, String> {
    let words = |words: &[&str]| Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
    let patch = |node: &str, receipt: Value| json!({"data": {node: receipt}}).to_string();
    // The UID keeps a later pod of the same name, as a StatefulSet has, from being removed in its place.
    let options = |uid: &str| json!({"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"uid": uid}});
    let path = |namespace: &str, pod: &str| format!("/api/v1/namespaces/{}/pods/{}", encode(namespace), encode(pod));
    Ok(match edit {
        Edit::Save { node, receipt } => {
            words(&["save", &patch(node, serde_json::to_string(receipt).map_err(|error| error.to_string())?.into())])
        }
        Edit::Close { node } => words(&["save", &patch(node, Value::Null)]),
        Edit::Cordon => words(&["cordon"]),
        Edit::Evict { namespace, pod, uid } => {
            let metadata = json!({"namespace": namespace, "name": pod});
            let body =
                json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata, "deleteOptions": options(uid)});
            words(&["remove", "create", &(path(namespace, pod) + "/eviction"), &body.to_string()])
        }
        Edit::Delete { namespace, pod, uid } => words(&["remove", "delete", &path(namespace, pod), &options(uid).to_string()]),
        Edit::Release(one) => words(&["label", &one.owner.namespace, &one.pod, &format!("{}-", Pod::TEMPLATE_HASH)]),
        Edit::Restore(one) => words(&["label", &one.owner.namespace, &one.pod, &format!("{}={}", Pod::TEMPLATE_HASH, one.hash)]),
        Edit::Mark(mark, nodes) => describe_marking(*mark, nodes, "=true", ""),
        Edit::Unmark(mark, nodes) => describe_marking(*mark, nodes, "", "-"),
    })
}

fn describe_marking(mark: Mark, nodes: &[String], value: &str, removal: &str) -> Vec<String> {
    let effect = mark.taint_effect().map(|effect| format!(":{effect}"));
    let verb = if effect.is_some() { "taint" } else { "annotate" };
    let keys = [mark.key()].into_iter().chain((mark == Mark::Kept).then_some(Mark::SCALE_DOWN_DISABLED));
    let marks = keys.map(|key| format!("{key}{value}{}{removal}", effect.as_deref().unwrap_or_default()));
    ["mark", verb, "nodes"].into_iter().map(Into::into).chain(nodes.iter().cloned()).chain(marks).collect()
}
