//! Gives the stand-in's API the objects of `tests/recorded`, some of which are kept there as tables with one object on each line.

use std::collections::BTreeMap;

use kubewright::bootstrap::FakeNodes;
use serde_json::{Value, json};

/// Shows the items of one list, which may be of several kinds. The API then has no other volumes.
pub fn show_volumes(nodes: &FakeNodes, list: &str) {
    let list: Value = list.parse().unwrap();
    let of_kind = |kind: &'static str| list["items"].as_array().unwrap().iter().filter(move |item| item["kind"] == kind).cloned();
    nodes.show("persistentvolumes", of_kind("PersistentVolume"));
    nodes.show("persistentvolumeclaims", of_kind("PersistentVolumeClaim"));
    nodes.show("storageclasses", of_kind("StorageClass"));
    for node in of_kind("Node") {
        let labels = json!({"disk": node["metadata"]["labels"]["disk"]});
        nodes.patch_node(node["metadata"]["name"].as_str().unwrap(), json!({"metadata": {"labels": labels}}));
    }
}

pub fn show_list(nodes: &FakeNodes, plural: &str, list: &str) {
    nodes.show(plural, list.parse::<Value>().unwrap()["items"].as_array().unwrap().clone());
}

/// Each kind that the table has replaces the API's objects of that kind. Lines of other things are passed over.
pub fn show_table(nodes: &FakeNodes, table: &str) {
    let mut objects = BTreeMap::<String, Vec<Value>>::new();
    for line in table.lines() {
        let words = Vec::from_iter(line.split(' '));
        let rest = |after: usize| words[after..].join(" ");
        let (plural, object) = match words[..] {
            ["now", time] => {
                nodes.set_api_time(time.parse().unwrap());
                continue;
            }
            // The recorded machines are not those of the stand-in.
            ["pod", pod, ..] if pod.starts_with("kube-system|i-") => continue,
            ["pod", ..] => ("pods".into(), build_pod(&rest(1))),
            ["daemonset", name, ready] => {
                let namespace = if name.contains("flannel") { "kube-flannel" } else { "kube-system" };
                let status = json!({"numberReady": ready.parse::<u32>().unwrap_or_default()});
                ("daemonsets".into(), json!({"metadata": {"namespace": namespace, "name": name}, "status": status}))
            }
            ["unavailable", name, ..] => {
                let conditions = json!([{"type": "Available", "status": "False", "message": rest(2)}]);
                ("apiservices".into(), json!({"metadata": {"name": name}, "status": {"conditions": conditions}}))
            }
            ["terminating", since, kind, namespace, name, ..] => {
                let because = table.lines().filter_map(|line| line.strip_prefix(&format!("because {name} ")));
                let conditions = Vec::from_iter(because.map(|message| json!({"status": "True", "message": message})));
                let metadata = json!({
                    "name": name, "namespace": namespace.trim_matches('-'), "deletionTimestamp": since, "finalizers": words[5..],
                });
                if kind == "Node" {
                    nodes.patch_node(name, json!({"metadata": metadata}));
                    continue;
                }
                (format!("{}s", kind.to_lowercase()), json!({"metadata": metadata, "status": {"conditions": conditions}}))
            }
            [reason @ ("FailedCreatePodSandBox" | "Pulling"), time, node, namespace, pod, ..] => {
                let (message, subject) = (rest(5).parse::<Value>().unwrap(), json!({"namespace": namespace, "name": pod}));
                let event = json!({
                    "reason": reason, "lastTimestamp": time, "source": {"host": node}, "involvedObject": subject, "message": message,
                });
                ("events".into(), event)
            }
            [reason, node, count, first, created, last] if count.parse::<u64>().is_ok() => {
                let event = json!({
                    "metadata": {"namespace": "default", "creationTimestamp": created}, "reason": reason,
                    "involvedObject": {"kind": "Node", "name": node}, "source": {"component": "kubelet"},
                    "count": count.parse::<u64>().unwrap(), "firstTimestamp": first, "lastTimestamp": last,
                });
                ("events".into(), event)
            }
            _ => continue,
        };
        objects.entry(plural).or_default().push(object);
    }
    objects.into_iter().for_each(|(plural, objects)| nodes.show(&plural, objects));
}

/// `NAMESPACE|OWNER|NODE|READY SINCE|[Terminating] PHASE REASON...`
fn build_pod(line: &str) -> Value {
    let [namespace, owner, node, since, states] = Vec::from_iter(line.split('|'))[..] else { panic!("{line}") };
    let mut words = states.split_whitespace().peekable();
    let deleted = words.next_if_eq(&"Terminating").map(|_| "2020-01-01T00:00:00Z");
    let (phase, statuses) = (words.next(), Vec::from_iter(words.map(|reason| json!({"state": {"waiting": {"reason": reason}}}))));
    let ready = (!since.is_empty()).then(|| json!([{"type": "Ready", "status": "True", "lastTransitionTime": since}]));
    json!({
        "metadata": {
            "namespace": namespace, "name": format!("{owner}-x"), "ownerReferences": [{"name": owner}], "deletionTimestamp": deleted,
        },
        "spec": {"nodeName": node},
        "status": {"phase": phase, "conditions": ready, "containerStatuses": statuses},
    })
}
