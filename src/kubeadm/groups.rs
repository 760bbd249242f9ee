//! Instance groups: hosts of one role with the same settings form one.

use std::collections::BTreeMap;

use indexmap::IndexMap;
use serde_json::{Value, json};

use super::labels::{list_topology_keys, read_labels, read_taints, take_group_labels};
use super::notes::Notes;
use super::settings::Settings;
use super::{KubeadmCluster, KubeadmMachine};
use crate::cluster::{Host, Runtime, SshServer};
use crate::import::Kind;
use crate::spec::Draft;

const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";

/// A host, with what the spec has to say about it.
pub(super) struct Member<'a> {
    pub machine: &'a KubeadmMachine,
    pub address: String,
    pub kubelet: Settings,
    pub kubelet_args: Settings,
    pub containerd: Settings,
    pub patches: Vec<Value>,
}

impl<'a> Member<'a> {
    pub fn read(cluster: &KubeadmCluster, machine: &'a KubeadmMachine, notes: &mut Notes) -> Self {
        let mut member = Self {
            machine,
            address: cluster.private_address(machine).unwrap_or_else(|| machine.host.ssh.address.clone()),
            kubelet: Settings::default(),
            kubelet_args: Settings::default(),
            containerd: super::containerd::read_settings(machine, notes),
            patches: vec![],
        };
        super::kubelet::carry_over(cluster, &mut member, notes);
        member
    }

    /// The keys of its group, without the name, the hosts and the labels.
    fn describe_group(&self, cluster: &KubeadmCluster, notes: &mut Notes) -> Value {
        let read = &self.machine.read;
        let mut taints = read_taints(cluster, self.machine, notes);
        let is_reserved = match cluster.nodes {
            Some(_) => taints.iter().any(|taint| taint == CONTROL_PLANE_TAINT),
            // Without workers the taint must have been removed.
            None => cluster.control_planes().count() < cluster.machines.len() || !cluster.list_unread().is_empty(),
        };
        taints.retain(|taint| taint != CONTROL_PLANE_TAINT || !read.is_control_plane());
        json!({
            "role": if read.is_control_plane() { "control-plane" } else { "node" },
            "run_workloads": (read.is_control_plane() && !is_reserved).then_some(true),
            "runtime": read.runtime().filter(|runtime| *runtime != Runtime::default()),
            "taints": taints, "patches": self.patches,
            "kubelet": self.kubelet.tree(), "kubelet_args": self.kubelet_args.tree(), "containerd": self.containerd.tree(),
        })
    }
}

pub(super) fn carry_over(cluster: &KubeadmCluster, mut members: Vec<Member<'_>>, draft: &mut Draft, notes: &mut Notes) {
    draft.set("kubelet", Settings::take_common(members.iter_mut().map(|member| &mut member.kubelet)).tree());
    draft.set("containerd", Settings::take_common(members.iter_mut().map(|member| &mut member.containerd)).tree());
    note_differences(&members, notes);
    let users = Vec::from_iter(members.iter().map(|member| member.machine.host.ssh.given_user()));
    let user = users.first().copied().flatten().filter(|first| users.iter().all(|user| *user == Some(first)));
    draft.set("ssh.user", user);

    let mut alike = IndexMap::<Value, Vec<&Member<'_>>>::new();
    for member in &members {
        alike.entry(member.describe_group(cluster, notes)).or_default().push(member);
    }
    let of_drivers = list_topology_keys(cluster);
    let (mut groups, mut counts) = (vec![], BTreeMap::new());
    for (mut group, members) in alike {
        let stem = if group["role"] == "node" { "nodes" } else { "control-plane" };
        let number = *counts.entry(stem).and_modify(|count| *count += 1).or_insert(1);
        let mut labels =
            Vec::from_iter(members.iter().map(|member| read_labels(cluster, member.machine, &group, &of_drivers, notes)));
        group["name"] = if number == 1 { stem.into() } else { format!("{stem}-{number}").into() };
        group["labels"] = match (&members[..], &mut labels[..]) {
            ([only], [own]) => take_group_labels(cluster, only, own, notes).tree(),
            _ => Settings::take_common(&mut labels).tree(),
        };
        group["hosts"] =
            members.iter().zip(&labels).map(|(member, labels)| describe_host(cluster, member, labels, user)).collect();
        groups.push(group);
    }
    draft.set("instance_group", groups);
}

fn note_differences(members: &[Member<'_>], notes: &mut Notes) {
    let mut flags = Vec::from_iter(members.iter().map(|member| member.kubelet_args.clone()));
    Settings::take_common(&mut flags);
    for (member, flags) in members.iter().zip(&flags) {
        for (table, own) in [("kubelet", &member.kubelet), ("kubelet_args", flags), ("containerd", &member.containerd)] {
            if !own.0.is_empty() {
                let text = format!(
                    "other hosts differ in {}, so the instance group sets that",
                    super::join_names(&Vec::from_iter(own.names()))
                );
                notes.add(Kind::Differs, &member.machine.name, table, &text);
            }
        }
    }
}

fn describe_host(cluster: &KubeadmCluster, member: &Member<'_>, labels: &Settings, common_user: Option<&str>) -> Value {
    let KubeadmMachine { name, host: Host { ssh, bastion, .. }, .. } = member.machine;
    json!({
        "name": name, "address": ssh.address, "private_address": member.address,
        "user": ssh.given_user().filter(|_| common_user.is_none()), "port": ssh.given_port(),
        "bastion": bastion.as_ref().map(describe_bastion),
        "zone": cluster.node(name)["metadata"]["labels"][Host::ZONE],
        "labels": (!labels.0.is_empty()).then(|| labels.tree()),
    })
}

fn describe_bastion(server: &SshServer) -> String {
    let user = server.given_user().map(|user| format!("{user}@")).unwrap_or_default();
    let port = server.given_port().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{user}{}{port}", server.address)
}
