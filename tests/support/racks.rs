//! Specs of hosts and of etcd's own machines, and the order in which their machines have to be worked on.

use std::collections::{BTreeMap, BTreeSet};

use kubewright::bootstrap::fake::Asked;
use kubewright::task::NodeTask;

use super::world::{KEY, NAME, SMALL};

/// `keys` stand at the top. Host `n` is called `h<n>`, and has the address 10.1.0.n.
pub fn rack(keys: &str, etcd: &[u8], planes: &[u8], nodes: &[u8]) -> String {
    let mut text = format!("schema = 1\nname = '{NAME}'\nkubernetes = \"1.34.2\"\nssh.public_key = '{KEY}'\n{keys}\n");
    for (name, role, hosts) in [("etcd", "etcd", etcd), ("planes", "control-plane", planes), ("nodes", "node", nodes)] {
        let hosts: Vec<String> = hosts.iter().map(|n| format!("{{ name = 'h{n}', address = '10.1.0.{n}' }}")).collect();
        if !hosts.is_empty() {
            text += &format!("[[instance_group]]\nname = '{name}'\nrole = '{role}'\nhosts = [\n{}\n]\n", hosts.join(",\n"));
        }
    }
    text
}

/// On EC2.
pub fn apart(count: u32, machine_type: &str) -> String {
    format!("{SMALL}\n[[instance_group]]\nname = 'etcd'\nrole = 'etcd'\ncount = {count}\nmachine_type = '{machine_type}'\n")
}

/// Replays what machines did, and gives the slots of etcd's members. A cluster is begun on one machine; a live member goes only when no live
/// machine is pointed at it; a host is reset only without its member, and refreshed only while it is drained; in the end everybody is pointed at all that serve.
pub fn replay(asked: &[Asked], dead: &[&str]) -> Result<BTreeSet<String>, String> {
    let (mut members, mut planes, mut pointed) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    let (mut first, mut drained) = (BTreeMap::new(), BTreeSet::new());
    for done in asked.iter().filter(|asked| asked.succeeded == Some(true)) {
        let Asked { task, slot, address, peers, .. } = done;
        let is_used = pointed.iter().any(|(client, at): (&&String, &&kubewright::cluster::Peers)| {
            !dead.contains(&client.as_str()) && (at.etcd.contains(address) || at.planes.contains(address))
        });
        let wrong = match task {
            NodeTask::Init | NodeTask::InitEtcd => *first.entry(*task).or_insert(slot) != slot,
            NodeTask::RemoveMember | NodeTask::Drain => is_used && !dead.contains(&slot.as_str()),
            NodeTask::Reset => members.contains_key(slot),
            NodeTask::ChangeRuntime | NodeTask::Refresh => {
                !slot.starts_with("etcd") && (!drained.contains(slot) || (is_used && planes.len() > 1))
            }
            _ => false,
        };
        if wrong {
            return Err(format!("{task:?} of {slot} with members {members:?}, pointed at {pointed:?}"));
        }
        if task.joins() || matches!(task, NodeTask::Point | NodeTask::Divert) {
            pointed.insert(slot, peers);
        }
        match task {
            NodeTask::InitEtcd | NodeTask::JoinEtcd => drop(members.insert(slot, address)),
            NodeTask::Init | NodeTask::JoinControlPlane => {
                planes.insert(slot, address);
                members.extend(peers.etcd.is_empty().then_some((slot, address)));
            }
            NodeTask::RemoveMember => drop(members.remove(slot)),
            NodeTask::Drain | NodeTask::Forget => drop((planes.remove(slot), pointed.remove(slot))),
            NodeTask::Evict => drop(drained.insert(slot)),
            NodeTask::Uncordon => drop(drained.remove(slot)),
            _ => {}
        }
    }
    let fits = |has: &[String], all: &BTreeMap<&String, &String>| has.is_empty() || has.iter().eq(all.values().copied());
    match pointed.iter().find(|(_, peers)| !fits(&peers.etcd, &members) || !fits(&peers.planes, &planes)) {
        Some(stale) => Err(format!("{stale:?}, but there are {members:?} and {planes:?}")),
        None => Ok(members.into_keys().cloned().collect()),
    }
}
