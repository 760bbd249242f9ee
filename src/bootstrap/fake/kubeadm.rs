//! Hosts on which plain kubeadm has made a cluster. Their files are those of kubeadm 1.34.3.

use serde_json::{Value, json};

use super::api::{print_responses, respond_with_page};
use super::{FakeNodes, Inner};
use crate::inspect::kubeadm::KubeadmHost;
use crate::inspect::objects::Request;
use crate::recipe::Machine;

const NODE: &str = include_str!("kubeadm/node.txt");
const CONTROL_PLANE: &str = include_str!("kubeadm/control-plane.txt");

impl FakeNodes {
    /// Each host is the name of its Node and its address.
    pub fn install_kubeadm(&self, control_planes: &[(&str, &str)], workers: &[(&str, &str)]) {
        let all = || control_planes.iter().map(|host| (host, true)).chain(workers.iter().map(|host| (host, false)));
        let nodes: Vec<Value> = all().map(|((name, address), serves_api)| build_node(name, address, serves_api)).collect();
        let control_plane = format!("{NODE}{CONTROL_PLANE}== fact nodes\n|{}\n", json!({"items": nodes}));
        let first = control_planes.first().map_or("", |(_, address)| address);
        for ((name, address), serves_api) in all() {
            let answer = if serves_api { &control_plane } else { NODE };
            let answer = answer.replace("NODE_NAME", name).replace("NODE_ADDRESS", address).replace("API_ADDRESS", first);
            self.edit_kubeadm(address, |_| answer);
        }
    }

    /// Changes what the host at this address answers to `Query::Kubeadm`.
    pub fn edit_kubeadm(&self, address: &str, edit: impl FnOnce(String) -> String) {
        let mut inner = self.lock();
        let answer = inner.kubeadm.remove(address).unwrap_or_default();
        inner.kubeadm.insert(address.into(), edit(answer));
    }

    /// How many queries have been asked.
    pub fn count_queries(&self) -> usize {
        self.lock().queries
    }
}

fn build_node(name: &str, address: &str, serves_api: bool) -> Value {
    let taints =
        Vec::from_iter(serves_api.then(|| json!({"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"})));
    json!({
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "spec": {"taints": taints},
        "status": {"addresses": [{"type": "InternalIP", "address": address}]},
    })
}

pub(super) fn answer(inner: &Inner, machine: &Machine) -> String {
    let facts = super::hosts::facts(inner.hosts.get(&machine.instance), machine);
    let owner = facts.lines().rev().find_map(|line| line.strip_prefix("fact cluster ")).unwrap_or_default();
    let answer = machine.host.as_ref().and_then(|host| inner.kubeadm.get(&host.ssh.address));
    format!("== fact owner\n|{owner}\n{}", answer.map_or("", String::as_str))
}

/// The lists that its text has as the facts `nodes` and `csi-nodes`.
pub(super) fn answer_lists(inner: &Inner, machine: &Machine, requests: &[Request]) -> String {
    let host = KubeadmHost::parse(&answer(inner, machine));
    let respond = |request: &Request| {
        let list = host.object(if request.path.ends_with("/nodes") { "nodes" } else { "csi-nodes" });
        respond_with_page(request, list.get("items").and_then(Value::as_array).into_iter().flatten())
    };
    print_responses(jiff::Timestamp::UNIX_EPOCH, &requests.iter().map(respond).collect::<Vec<_>>())
}
