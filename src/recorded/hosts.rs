//! What is remembered of hosts, which no account lists, and whom machines are to be pointed at.

use serde::{Deserialize, Serialize};

use super::{Node, NodePhase, Recorded, State};
use crate::cluster::{Cluster, Host, InstanceGroup, Peers, Role, VirtualIp};
use crate::desired::{ResourceId, Slot};

/// A host with its keys and its private address filled in. It is still reached after it has left the spec.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownHost {
    pub host: Host,
    pub role: Role,
}

impl State {
    /// Records a host, or another way to it.
    pub fn enlist(&mut self, slot: &str, known: KnownHost) {
        let host = &known.host;
        let new = || Recorded { id: host.name.clone(), ..Recorded::default() };
        let record = self.resources.entry(ResourceId::Instance(slot.to_owned())).or_insert_with(new);
        (record.private_address, record.public_address) = (host.private_address.clone(), Some(host.ssh.address.clone()));
        self.nodes.entry(slot.to_owned()).or_insert_with(|| Node::new(&host.name)).host_keys.clone_from(&host.ssh.host_keys);
        self.hosts.insert(slot.to_owned(), known);
    }

    /// Moves the records of a host to another slot.
    pub fn move_host(&mut self, from: &str, to: &str) {
        let id = |slot: &str| ResourceId::Instance(slot.to_owned());
        let (record, node, host) = (self.resources.remove(&id(from)), self.nodes.remove(from), self.hosts.remove(from));
        self.resources.extend(record.map(|record| (id(to), record)));
        self.nodes.extend(node.map(|node| (to.to_owned(), node)));
        self.hosts.extend(host.map(|host| (to.to_owned(), host)));
    }

    /// A host was reinstalled. What it was stays until its Node and its member of etcd are gone; its slot starts again.
    pub fn bury(&mut self, slot: &str, was: KnownHost) {
        let (is, former) = (self.hosts.get(slot).cloned(), Slot::former(slot));
        self.move_host(slot, &former);
        let id = Slot::former(&was.host.name);
        self.enlist(&former, was);
        self.resources.entry(ResourceId::Instance(former.clone())).and_modify(|record| record.id.clone_from(&id));
        self.nodes.entry(former).and_modify(|node| node.instance = id);
        is.into_iter().for_each(|is| self.enlist(slot, is));
    }

    /// Forgets the machine of a slot.
    pub fn release(&mut self, slot: &str) {
        self.resources.remove(&ResourceId::Instance(slot.to_owned()));
        self.nodes.remove(slot);
        self.hosts.remove(slot);
    }

    /// The cluster, and the groups that leave it: their machines are still to be worked on.
    pub fn with_leaving(&self, cluster: &Cluster) -> Cluster {
        let mut whole = cluster.clone();
        let before = self.applied_model.iter().chain([&self.model]).flat_map(|model| &model.groups).chain(&self.former_groups);
        // Without a bastion in the spec, the firewall lets none through any more.
        let before = before.filter(|group| group.role != Role::Bastion || cluster.has_bastion());
        let before = before.map(|group| (group.name.clone(), group.role, group));
        // Only name and role are known of a group that no applied spec had.
        let known = self
            .hosts
            .iter()
            .filter_map(|(slot, known)| Some((Slot::read(slot, "")?.group, known.role, cluster.groups.first()?)));
        for (name, role, like) in before.chain(known) {
            if whole.group(&name).is_none() && (role != Role::Etcd || cluster.has_etcd_apart()) {
                self.keep_drain_checks(&mut whole, &name);
                whole.groups.push(InstanceGroup { name, role, ..like.emptied() });
            }
        }
        whole
    }

    /// A spec cannot name a group that it lacks. So a script of `before-drain` that it still has keeps the groups that it had.
    fn keep_drain_checks(&self, whole: &mut Cluster, group: &str) {
        for (had, _) in self.applied_model.iter().flat_map(|applied| applied.list_drain_checks(group)) {
            let same = whole.hooks.iter_mut().filter(|hook| hook.when == had.when && hook.to_string() == had.to_string());
            same.filter(|hook| !hook.is_for(group)).for_each(|hook| hook.groups.push(group.to_owned()));
        }
    }

    /// Machines of a role that are there, and whose API server or member of etcd has served.
    pub fn served<'a>(&'a self, cluster: &'a Cluster, role: Role) -> impl Iterator<Item = (&'a String, &'a Node, &'a Recorded)> {
        self.nodes
            .iter()
            .filter(move |(slot, node)| node.phase >= NodePhase::Serving && Slot::role(slot, cluster) == Some(role))
            .filter_map(|(slot, node)| {
                Some((
                    slot,
                    node,
                    self.resources.get(&ResourceId::Instance(slot.clone())).filter(|record| record.id == node.instance)?,
                ))
            })
    }

    /// The virtual IP, among the control-plane nodes that have served and are not leaving.
    pub fn virtual_ip(&self, cluster: &Cluster) -> Option<VirtualIp> {
        let address = cluster.virtual_ip()?.to_owned();
        let staying = self.served(cluster, Role::ControlPlane).filter(|(_, node, _)| node.phase != NodePhase::Leaving);
        Some(VirtualIp {
            address,
            ignores_events: cluster.components.events_etcd.is_some(),
            holders: staying.filter_map(|(.., record)| record.private_address.clone()).collect(),
        })
    }

    /// Whom a machine of this role is to be pointed at now.
    pub fn peers(&self, cluster: &Cluster, role: Role) -> Peers {
        let staying = |is_needed: bool, role| {
            let served = is_needed.then(|| self.served(cluster, role)).into_iter().flatten();
            served
                .filter(|(_, node, _)| node.phase != NodePhase::Leaving)
                .filter_map(|(.., record)| record.private_address.clone())
                .collect()
        };
        let endpoint = cluster.api.endpoint.as_ref().filter(|endpoint| endpoint.on_loopback && role.serves_api());
        Peers {
            planes: staying(role == Role::Node && !cluster.has_zone(), Role::ControlPlane),
            etcd: staying(role.serves_api() && cluster.has_etcd_apart(), Role::Etcd),
            loopback: endpoint.map(|endpoint| endpoint.address.clone()),
        }
    }
}
