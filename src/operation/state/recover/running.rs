//! What the running cluster says of itself. It is believed before the spec and before tags.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::apply::NodeInputs;
use crate::bootstrap::Connection;
use crate::cloud::Cloud;
use crate::cluster::{KubernetesVersion, Role};
use crate::desired::authentication::digest_logins;
use crate::desired::customization::customized;
use crate::desired::machines::node_name;
use crate::desired::settings::registries;
use crate::inspect::{self, Applied, Etcd, News, Query, SeenNode};
use crate::pki::Pki;
use crate::recipe::{Fleet, Machine};
use crate::recorded::State;
use crate::run::Env;
use crate::task::{NodeTask, upkeep};

/// Machines that are asked at the same time.
const AT_ONCE: usize = 8;

#[derive(Default)]
pub(super) struct Running {
    /// `None`: no control-plane node answers.
    pub nodes: Option<Vec<SeenNode>>,
    /// The names of those members of a separate etcd that have a vote.
    pub members: BTreeSet<String>,
    /// If no API server answers, the slots of the machines whose journals say that they have joined.
    pub joined: BTreeSet<String>,
    /// The newest version of a control-plane node.
    pub version: Option<KubernetesVersion>,
    /// Its kubelets sign their own serving certificates, which no spec tells.
    pub is_self_signed: bool,
}

pub(super) fn reach(env: &Env, cloud: Arc<dyn Cloud>, state: &State, pki: Pki) -> Connection {
    env.reach(cloud, state, &NodeInputs { cluster: state.model.clone(), pki, in_place: false }, &[])
}

impl Running {
    pub async fn ask(live: &Connection) -> Self {
        let fleet = &live.fleet;
        let of_role =
            |role| fleet.machines.values().filter(move |one| fleet.group_of(one).is_some_and(|group| group.role == role));
        let ask = async |query, machine: &Machine| live.ask(query, &machine.slot).await.ok();
        let mut running = Self::default();
        for machine in of_role(Role::Etcd) {
            let members = ask(Query::Etcd, machine).await.and_then(|said| Etcd::parse(&said).members);
            running.members.extend(members.into_iter().flatten().filter(|member| !member.learner).map(|member| member.name));
        }
        for machine in of_role(Role::ControlPlane) {
            let Ok(seen) = live.api_through([&machine.slot]).list(inspect::list_nodes()).await else { continue };
            let planes = seen.iter().filter(|node| of_role(Role::ControlPlane).any(|one| one.node == node.name));
            running.version = planes.filter_map(|node| node.version.trim_start_matches('v').parse().ok()).max();
            running.is_self_signed = ask(Query::News, machine).await.is_some_and(|said| News::is_self_signed(&said));
            running.nodes = Some(seen);
            break;
        }
        if running.nodes.is_none() {
            let slots = of_role(Role::ControlPlane).chain(of_role(Role::Node)).map(|machine| machine.slot.clone());
            let answers = live.ask_many(Query::Applied, slots.collect(), AT_ONCE).await.into_iter();
            running.joined.extend(answers.filter_map(|(slot, said)| Applied::parse(&said.ok()?).has_joined.then_some(slot)));
        }
        running
    }

    pub fn find_node(&self, instance: &str) -> Option<&SeenNode> {
        self.nodes.iter().flatten().find(|node| node.name == node_name(instance))
    }

    /// Whether the instance has joined, so that it has its secrets already.
    pub fn knows(&self, instance: &str) -> bool {
        self.find_node(instance).is_some() || self.members.contains(node_name(instance))
    }
}

/// Records what each joined machine has of the spec, so that the next plan does not take it for missing.
pub(super) async fn record_applied(live: &Connection, state: &mut State) {
    let joined = live.fleet.machines.keys().filter(|slot| state.nodes.get(*slot).is_some_and(|node| node.phase.serves()));
    let slots = joined.cloned().collect();
    for (slot, answer) in live.ask_many(Query::Applied, slots, AT_ONCE).await {
        if let (Some(machine), Ok(text)) = (live.fleet.machines.get(&slot), answer) {
            record_machine(&live.fleet, machine, Applied::parse(&text), state);
        }
    }
}

fn record_machine(fleet: &Fleet, machine: &Machine, applied: Applied, state: &mut State) {
    let (Some(group), Some(node)) = (fleet.group_of(machine), state.nodes.get_mut(&machine.slot)) else { return };
    let cluster = &fleet.cluster;
    if applied.has_done(NodeTask::Maintain) {
        node.upkeep = upkeep(group.role);
    }
    node.customized = customized(cluster, group).filter(|_| applied.has_done(NodeTask::Customize)).map(Into::into);
    node.registries = registries(cluster).filter(|_| applied.has_done(NodeTask::Registries)).map(Into::into);
    node.authentication =
        digest_logins(cluster).filter(|_| group.role.serves_api() && applied.has_done(NodeTask::Login)).map(Into::into);
    if applied.peers == machine.peers.addresses().cloned().collect() {
        node.peers.clone_from(&machine.peers);
    } else {
        node.peers.planes = applied.peers.into_iter().collect();
    }
    if group.role.serves_api() {
        state.addons.extend(applied.addons.into_iter().map(|(name, digest)| (name, digest.into())));
    }
}
