//! Looks at a cluster: its instances and records, its nodes, its etcd, its disruption budgets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;

use crate::apply::{NodeInputs, addresses, fleet_of};
use crate::bootstrap::{Api, Connection, NodeError, Nodes};
use crate::cloud::Cloud;
use crate::cluster::{InstanceGroup, KubernetesVersion, Role};
use crate::desired::ResourceId;
use crate::desired::machines::node_name;
use crate::inspect::{self, Etcd, Kept, Query, SeenNode};
use crate::observe::account;
use crate::observe::unreachable::refuse_blind;
use crate::observed::{Instance, RecordSet};
use crate::recipe::Fleet;
use crate::recorded::State;
use crate::rolling::{Step, Time, Work};
use crate::run::{Env, OperationError};

use super::Rollout;

/// What one look has seen.
pub(crate) struct Seen {
    pub instances: Vec<Instance>,
    pub records: Vec<RecordSet>,
    /// `None`: no API server could be asked.
    pub nodes: Option<Vec<SeenNode>>,
    /// Why there are no `nodes`, although an API server is ready.
    pub unlisted: Option<String>,
    /// By slot, why the API server of a control plane does not answer.
    pub silent: BTreeMap<String, String>,
    pub etcd: Option<Etcd>,
    pub kept: Vec<Kept>,
    /// By slot, of each API server that answers; asked only for upgrades.
    pub versions: BTreeMap<String, KubernetesVersion>,
    /// Slots whose API server answers, and which have not shown that they can forward its clients; asked only for upgrades.
    pub cannot_forward: BTreeSet<String>,
}

impl Seen {
    /// This look with the effect of a step that has just succeeded. `None`: the step may have changed health, versions or records.
    pub fn with_effect(mut self, step: &Step, state: &State) -> Option<Self> {
        let name = node_name(&state.nodes.get(&step.slot.to_string())?.instance);
        let node = self.nodes.as_mut()?.iter_mut().find(|node| node.name == name)?;
        match step.work {
            Work::Cordon => node.unschedulable = true,
            Work::Uncordon => node.unschedulable = false,
            _ => return None,
        }
        Some(self)
    }
}

/// What a run knows beside what it sees: its own doing, and since when things are as they are.
#[derive(Default)]
pub(crate) struct Memory {
    /// By slot, with the time of the start.
    pub works: BTreeMap<String, (crate::desired::Slot, Work, Time)>,
    pub failed: BTreeMap<String, (Work, String)>,
    /// By slot, why pods are left there although their time is over.
    pub overdue: BTreeMap<String, String>,
    /// Slots of hosts that are behind no more.
    pub refreshed: BTreeSet<String>,
    /// Slots that have shown that they can forward the clients of their API server.
    pub can_forward: BTreeSet<String>,
    /// By group.
    pub refused: BTreeMap<String, String>,
    /// Instances that were not well at the first look.
    pub unhealthy: Option<BTreeSet<String>>,
    /// By whatever it is about: how it was, and since when.
    pub since: BTreeMap<String, (String, Time)>,
    /// When etcd last told its members.
    pub members_listed: Option<Time>,
    pub kept: Vec<Kept>,
    /// When budgets were last asked for.
    pub asked: Option<Time>,
    /// With `--abort`, a drain has returned its machine to service.
    pub has_taken_back: bool,
}

/// Seconds for which what is known of budgets is good enough; it takes their pods to know it.
const BUDGETS: Time = 15;

pub(crate) struct Observer<'a> {
    pub env: &'a Env,
    pub cloud: Arc<dyn Cloud>,
    pub nodes: Arc<dyn Nodes>,
    pub inputs: Arc<NodeInputs>,
}

impl Observer<'_> {
    /// The recorded machines, at the addresses that these instances have now.
    pub fn reach(&self, state: &State, instances: &[Instance]) -> Connection {
        Connection {
            nodes: Arc::clone(&self.nodes),
            fleet: Arc::new(fleet_of(state, &self.inputs, &addresses(state, instances))),
            clock: Arc::clone(&self.env.clock),
        }
    }

    pub async fn look(&self, rollout: &Rollout, state: &State, memory: &mut Memory) -> Result<Seen, OperationError> {
        let zone = state.resources.get(&ResourceId::Records).map(|record| record.id.clone());
        let records = async {
            match &zone {
                Some(zone) => self.cloud.records(zone, &state.cluster).await,
                None => Ok(vec![]),
            }
        };
        let (instances, records) = futures::try_join!(account::machines(self.cloud.as_ref(), state), records)?;
        let live = self.reach(state, &instances);
        let (answering, silent) = self.apis(&state.cluster, &live_planes(&live.fleet, &instances), &live).await?;
        let now = now(self.env);
        // A drain names the PodDisruptionBudget that refuses it. Only one that keeps a drain from beginning is asked for again.
        let stale = memory.asked.is_none_or(|asked| now >= asked + BUDGETS);
        let going = memory.kept.iter().any(|kept| kept.never);
        let budgets = (rollout.to.is_some() || !rollout.behind.is_empty()) && (memory.asked.is_none() || (going && stale));
        let is_selected = rollout.cluster.groups_of(Role::ControlPlane).any(|group| is_selected(rollout, group));
        let control = (is_selected || rollout.is_in_place()) && !rollout.cluster.has_etcd_apart();
        let api = live.api_through(&answering);
        let members = if control { answering.as_slice() } else { &[] };
        let (listed, etcd, versions) = futures::join!(
            list_cluster(&api, budgets),
            ask_etcd(&live, members.iter().chain(&live.fleet.etcd_machines).collect()),
            self.ask_versions(rollout, state, &answering, &live)
        );
        let (nodes, unlisted) = match listed {
            Ok((nodes, kept)) => {
                if let Some(kept) = kept {
                    (memory.kept, memory.asked) = (kept, Some(now));
                }
                (Some(nodes), None)
            }
            Err(_) if answering.is_empty() => (None, None),
            Err(error) => (None, Some(format!("the Nodes or the PodDisruptionBudgets cannot be listed: {}", error.cause))),
        };
        if etcd.iter().flat_map(|etcd| etcd.members.iter().flatten()).any(inspect::Member::is_only_full) {
            return Err(OperationError::Refused(vec![inspect::full_etcd(&state.cluster)]));
        }
        if etcd.is_some() {
            memory.members_listed = Some(now);
        }
        let cannot_forward = self.check_forwarding(rollout, &answering, &live, memory).await;
        Ok(Seen { instances, records, nodes, unlisted, silent, etcd, kept: memory.kept.clone(), versions, cannot_forward })
    }

    async fn ask_versions(
        &self,
        rollout: &Rollout,
        state: &State,
        answering: &[String],
        live: &Connection,
    ) -> BTreeMap<String, KubernetesVersion> {
        if rollout.to.is_none() {
            return BTreeMap::new();
        }
        let applied = state.applied_model.as_ref().unwrap_or(&state.model).kubernetes;
        let asked = answering.iter().chain(&live.fleet.etcd_machines).map(|slot| async move {
            let json = live.query(Query::Version, slot).await.ok()?;
            Some((slot.clone(), inspect::served_version(&json, applied)?))
        });
        futures::future::join_all(asked).await.into_iter().flatten().collect()
    }

    /// Returns the slots that fail. Only they are asked again at the next look.
    async fn check_forwarding(
        &self,
        rollout: &Rollout,
        answering: &[String],
        live: &Connection,
        memory: &mut Memory,
    ) -> BTreeSet<String> {
        if rollout.to.is_none() || answering.len() < 2 || !rollout.cluster.forwards_clients() {
            return BTreeSet::new();
        }
        let unproven = answering.iter().filter(|slot| !memory.can_forward.contains(*slot));
        let asked = unproven.map(|slot| async move { (slot.clone(), live.query(Query::Forwarding, slot).await) });
        let mut failed = BTreeSet::new();
        for (slot, answer) in futures::future::join_all(asked).await {
            match answer {
                Ok(_) => memory.can_forward.insert(slot),
                Err(_) => failed.insert(slot),
            };
        }
        failed
    }

    /// Control planes whose own API server is ready, and why others are not.
    async fn apis(
        &self,
        cluster: &str,
        planes: &[String],
        live: &Connection,
    ) -> Result<(Vec<String>, BTreeMap<String, String>), OperationError> {
        let answers = live.ask_all(Query::Readyz, planes).await;
        refuse_blind(cluster, &answers)?;
        let (mut answering, mut silent) = (vec![], BTreeMap::new());
        for (slot, said) in planes.iter().zip(answers) {
            match said {
                Ok(text) if text.trim() == "ok" => answering.push(slot.clone()),
                Ok(_) => drop(silent.insert(slot.clone(), "its API server is not ready".to_owned())),
                Err(error) => drop(silent.insert(slot.clone(), format!("its API server does not answer: {}", error.cause))),
            }
        }
        Ok((answering, silent))
    }
}

async fn list_cluster(api: &Api, with_budgets: bool) -> Result<(Vec<SeenNode>, Option<Vec<Kept>>), NodeError> {
    if !with_budgets {
        return Ok((api.list(inspect::list_nodes()).await?, None));
    }
    let (mut nodes, mut budgets) = (inspect::list_nodes(), inspect::list_exhausted_budgets());
    api.read(vec![&mut nodes, &mut budgets]).await?;
    api.read(budgets.items.iter_mut().map(|pods| pods as _).collect()).await?;
    Ok((nodes.items, Some(Kept::merge(budgets.items.into_iter().flat_map(|pods| pods.items)))))
}

/// As the first of these machines sees it that lists the members.
async fn ask_etcd(live: &Connection, slots: Vec<&String>) -> Option<Etcd> {
    for slot in slots {
        let etcd = live.query(Query::Etcd, slot).await.ok().map(|text| Etcd::parse(&text));
        if etcd.as_ref().is_some_and(|etcd| etcd.members.is_some()) {
            return etcd;
        }
    }
    None
}

/// Slots of control planes that have an API server, and run.
pub(crate) fn live_planes(fleet: &Fleet, instances: &[Instance]) -> Vec<String> {
    let live: BTreeSet<&str> = instances.iter().filter(|one| one.is_live()).map(|one| one.id.as_str()).collect();
    let alive = |slot: &&String| fleet.machines.get(*slot).is_some_and(|machine| live.contains(machine.instance.as_str()));
    fleet.ready_control_planes.iter().filter(alive).cloned().collect()
}

pub(crate) fn now(env: &Env) -> Time {
    seconds(env.clock.now())
}

pub(crate) fn seconds(time: Timestamp) -> Time {
    Time::try_from(time.as_second()).unwrap_or_default()
}

/// Whether a group is asked for.
pub(crate) fn is_selected(rollout: &Rollout, group: &InstanceGroup) -> bool {
    let request = &rollout.request;
    let named = request.groups.is_empty() || request.groups.contains(&group.name);
    named && (request.roles.is_empty() || request.roles.iter().any(|role| role == group.role.as_str()))
}
