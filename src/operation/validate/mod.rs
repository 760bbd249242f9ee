//! Validate: does the cluster work, and if not, what is the one thing to look at first.

pub(in crate::operation) mod certificates;
mod findings;
mod hosts;
mod machines;
mod network;
mod new_service;
mod reach;
mod results;
mod sandboxes;
mod scaling;
mod state;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OnceCell;

use crate::apply::{NodeInputs, with_scaled};
use crate::bootstrap::Connection;
use crate::cloud::{Cloud, Scope};
use crate::cluster::{Cni, Role};
use crate::desired::machines::node_name;
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::inspect::{self, Look, Query, SeenNode, Vitals};
use crate::observe::account::observe;
use crate::observe::unreachable::refuse_blind;
use crate::observed::InstanceState;
use crate::observed::{Instance, Observed};
use crate::recorded::State;
use crate::remedy::Fact;
use crate::run::keys::require_pki;
use crate::run::{Env, OperationError};
use crate::suggestion::Suggest;
pub use certificates::CertificateEnd;
use certificates::ends;
use findings::Seen;

/// The state of a cluster, as AWS, Kubernetes and its machines tell it.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct Validation {
    pub cluster: String,
    /// What is wrong, the most fundamental first: the first one blocks the others. Empty: the cluster works.
    pub problems: Vec<Diagnostic>,
    /// No control-plane node could be asked, although their machines run: the problems say nothing of Kubernetes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unknown: bool,
    /// Whether an API server is ready. `None`: none said so, and one that may run could not be asked.
    #[serde(skip)]
    pub is_api_up: Option<bool>,
    /// What does not keep the cluster from working.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    pub nodes: Vec<NodeRow>,
    /// Nodes have registered and wait for the pod network that the user installs.
    pub waits_for_network: bool,
    /// What could not be asked is null.
    #[serde(flatten)]
    pub vitals: Vitals,
    /// In bytes, by the spec; `None`: etcd has none.
    #[serde(skip)]
    pub etcd_quota: Option<u64>,
    /// The first certificate to end on each control plane that tells it, the earliest first.
    pub certificates: Vec<CertificateEnd>,
    /// How many ways between pods were tried, where that was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ways: Option<usize>,
}

#[derive(Clone, Debug, serde::Serialize)]
pub struct NodeRow {
    pub slot: String,
    pub instance: String,
    pub role: Role,
    pub address: String,
    pub ready: bool,
    pub version: String,
    /// What Kubernetes says of a node that is not Ready.
    pub message: String,
    /// Conditions such as DiskPressure, under which the kubelet evicts pods.
    #[serde(skip)]
    pub pressure: Vec<String>,
    /// Why it does not work, as its machine tells it.
    pub cause: Option<String>,
    /// What its machine said, where it was asked.
    pub look: Option<Look>,
    /// `ssh ...`, without a command.
    #[serde(skip)]
    pub ssh: String,
}

impl NodeRow {
    /// The message of a Node that nobody has listed.
    pub const UNKNOWN: &str = "is not known";
    const UNREGISTERED: &str = "has not registered";

    fn node(&self) -> &str {
        node_name(&self.instance)
    }
    /// A command as root on the machine.
    fn on(&self, command: &str) -> String {
        format!("{} sudo {command}", self.ssh)
    }
}

impl Validation {
    pub fn is_valid(&self) -> bool {
        self.problems.is_empty()
    }
}

const NO_WORKLOADS: &str = "your pods cannot be scheduled, since every node has the control-plane taint; add workers, or write run_workloads = \
    true in the control-plane group";

const BETWEEN_LOOKS: Duration = Duration::from_secs(10);

/// Looks once, or until the cluster is valid or `wait` is over; `looked` is told of every look. With `network` pods try to reach each other.
pub async fn validate(
    env: &Env,
    name: Option<&str>,
    wait: Option<Duration>,
    network: bool,
    looked: &(dyn Fn(&Validation) + Sync),
) -> Result<Validation, OperationError> {
    let (limit, mut exposed) = (wait.unwrap_or_default(), None);
    let poll = env.clock.poll(limit);
    loop {
        let result = async {
            if exposed.is_none() {
                exposed = Some(state::check(env, &env.name(name).await?).await?);
            }
            let mut validation = look(env, name, network).await?;
            validation.problems.splice(0..0, exposed.clone().flatten());
            Ok(validation)
        };
        let result = Box::pin(result).await.inspect(looked);
        // No wait closes a bucket.
        let is_final = |validation: &Validation| validation.is_valid() || matches!(exposed, Some(Some(_)));
        let may_pass = result.as_ref().map_or_else(OperationError::is_transient, |validation| !is_final(validation));
        if !may_pass || !poll.await_next_look(BETWEEN_LOOKS.min(limit.saturating_sub(poll.waited()))).await {
            return result;
        }
    }
}

async fn look(env: &Env, name: Option<&str>, network: bool) -> Result<Validation, OperationError> {
    let name = env.name(name).await?;
    let (store, held) = env.reached(&name).await?;
    let state = held.state;
    let cloud = env.cloud_of(&state).await?;
    let scope = Scope::Uid(state.uid.clone());
    let mut observed = observe(cloud.as_ref(), &scope, &state.model.api.dns_zone, &name, Some(&state)).await?;
    // Those that join or leave just now are not expected to be Ready.
    let members = observed.scaling_groups.iter().flat_map(|group| &group.members);
    let serving: BTreeSet<&String> = members.filter(|member| member.serves()).map(|member| &member.id).collect();
    let mut scaled = crate::observe::scaling::instances(cloud.as_ref(), &state).await?;
    scaled.retain(|instance| serving.contains(&instance.id));
    let inputs = NodeInputs {
        cluster: state.model.clone(),
        pki: require_pki(&store, &state).await?,
        // In the middle of an upgrade one is drained and serves.
        in_place: true,
    };
    let mut live = env.reach(Arc::clone(&cloud), &state, &inputs, &observed.instances);
    with_scaled(Arc::make_mut(&mut live.fleet), &scaled);
    observed.instances.extend(scaled);
    let site = Examination { env, state: &state, observed: &observed, live, cloud, impaired: OnceCell::new() };
    let mut validation = site.validation().await?;
    if validation.is_unknown {
        return Ok(validation);
    }
    super::etcd::events_etcd::validate(&mut validation, &state, &site.live).await;
    site.scaling(&mut validation).await?;
    validation.problems.extend(Box::pin(crate::run::control_plane::compare_keys(env, &state)).await);
    let before = validation.problems.len();
    site.try_new_service(&mut validation).await;
    if network {
        site.network(&mut validation).await;
    }
    let network_fails = validation.problems.len() > before || validation.vitals.dns.as_ref().is_some_and(|dns| !dns.answered);
    site.hosts(&mut validation, network_fails).await;
    Ok(validation)
}

/// A cluster that is looked at.
struct Examination<'a> {
    env: &'a Env,
    state: &'a State,
    observed: &'a Observed,
    live: Connection,
    cloud: Arc<dyn Cloud>,
    /// Instances that fail AWS's status check; asked for once, and only if a machine does not answer.
    impaired: OnceCell<Fact<BTreeMap<String, String>>>,
}

impl Examination<'_> {
    async fn validation(&self) -> Result<Validation, OperationError> {
        let ends = ends(&self.live, self.env.clock.as_ref());
        let (apis, certificates) = futures::join!(self.apis(), ends);
        let (answering, silent, unasked) = apis?;
        let certificates = certificates.unwrap_or_default();
        if let Some(unknown) = self.unknown(&unasked).await {
            return Ok(unknown);
        }
        let mut warnings = vec![];
        if self.state.applied_revision().is_some_and(|applied| applied != self.state.revision) {
            let (revision, status) = (self.state.revision, Suggest::Status.of(&self.state.cluster));
            warnings.push(format!("revision {revision} of the spec is not fully applied; `{status}` shows what is left"));
        }
        let mut problems = self.ended(&certificates);
        self.cas(&mut problems, &mut warnings);
        problems.extend(machines(self.state, self.observed));
        problems.extend(self.members().await);
        let mut rows = self.rows(None);
        let (mut pods, mut vitals) = (vec![], Vitals::default());
        if let Some(slot) = answering.first() {
            // They share one connection.
            let (nodes, all_pods, rest) = futures::join!(
                self.live.query(Query::Nodes, slot),
                self.live.query(Query::Pods, slot),
                self.live.query(Query::Vitals, slot)
            );
            match nodes.and_then(|json| inspect::nodes(&json)) {
                Ok(seen) => {
                    rows = self.rows(Some(&seen));
                    let are_reserved = seen.len() >= rows.len().max(1) && seen.iter().all(|node| node.is_reserved);
                    warnings.extend((are_reserved && !self.state.model.scales()).then(|| NO_WORKLOADS.to_owned()));
                    warnings.extend(findings::warn_of_nodes(&seen, &rows));
                }
                Err(error) => problems.push(Diagnostic::new(error)),
            }
            match all_pods.and_then(|json| inspect::pods(&json)) {
                Ok(seen) => pods = seen,
                Err(error) => problems.push(Diagnostic::new(error)),
            }
            self.correct_mirror_pods(&mut pods, &answering).await;
            vitals = rest.map(|text| Vitals::parse(&text)).unwrap_or_default();
        }
        let waiting = rows.iter().filter(|row| self.waits_for_network(row)).count();
        let fixes = self.look_at(&mut rows, &silent, &vitals).await;
        problems.splice(0..0, self.find_lost_zones(&rows).await);
        for (slot, error) in &silent {
            let row = rows.iter().find(|row| row.slot == *slot);
            let why = row.and_then(|row| row.cause.clone()).unwrap_or_else(|| error.clone());
            let next = fixes.get(slot).cloned().flatten();
            let is = if unasked.contains_key(slot) { "could not be queried" } else { "does not answer" };
            problems.push(Diagnostic::new(format!("the API server of {slot} {is}: {why}")).maybe_next(next));
        }
        if answering.is_empty() {
            problems.push(Diagnostic::new("no API server answers: the state of nodes and pods is not known"));
        }
        // One that could not be asked may serve.
        let serving: Vec<String> = answering.iter().chain(unasked.keys().filter(|slot| self.runs(slot))).cloned().collect();
        problems.extend(self.ways(&serving).await);
        let first_node = problems.len();
        let asked = answering.first().cloned().unwrap_or_default();
        if !asked.is_empty() {
            problems.extend(rows.iter().filter_map(|row| self.of_node(row, &silent, &fixes)));
            // Without a network nothing but kubeadm's own pods runs.
            if waiting == 0 {
                let seen = Seen {
                    rows: &rows,
                    pods: &pods,
                    vitals: &vitals,
                    cni: self.state.model.network.cni,
                    has_kube_proxy: self.state.model.network.kube_proxy,
                    asked: &asked,
                    has_etcd_apart: self.state.model.has_etcd_apart(),
                };
                problems.extend(seen.problems());
            }
        }
        let cluster = self.state.cluster.clone();
        let waits_for_network = waiting > 0;
        let mut validation = Validation {
            cluster,
            problems,
            is_unknown: false,
            is_api_up: if answering.is_empty() { self.is_api_down(&unasked).await.then_some(false) } else { Some(true) },
            warnings,
            nodes: rows,
            waits_for_network,
            vitals,
            certificates,
            etcd_quota: inspect::quota_of(&self.state.model),
            ways: None,
        };
        self.check_results(&mut validation, &answering, &pods, first_node).await;
        Ok(validation)
    }

    /// Control planes whose own API server is ready, what the others say, and why some of those could not be asked.
    async fn apis(&self) -> Result<(Vec<String>, Vec<(String, String)>, BTreeMap<String, String>), OperationError> {
        let planes = &self.live.fleet.ready_control_planes;
        let answers = self.live.ask_all(Query::Readyz, planes).await;
        refuse_blind(&self.state.cluster, &answers)?;
        let (mut answering, mut silent, mut unasked) = (vec![], vec![], BTreeMap::new());
        for (slot, said) in planes.iter().zip(answers) {
            match said {
                Ok(text) if text.trim() == "ok" => answering.push(slot.clone()),
                Ok(_) => silent.push((slot.clone(), "it is not ready".to_owned())),
                Err(error) => {
                    unasked.extend((!error.is_answer()).then(|| (slot.clone(), error.cause.clone())));
                    silent.push((slot.clone(), error.cause));
                }
            }
        }
        Ok((answering, silent, unasked))
    }

    /// A node that has nothing against it but the network that its owner is to install.
    fn waits_for_network(&self, row: &NodeRow) -> bool {
        let words = row.message.to_lowercase();
        self.state.model.network.cni == Cni::None && !row.ready && (words.contains("network") || words.contains("cni"))
    }

    fn of_node(
        &self,
        row: &NodeRow,
        silent: &[(String, String)],
        fixes: &BTreeMap<String, Option<String>>,
    ) -> Option<Diagnostic> {
        // Its API server is told already, for the same reason.
        if self.waits_for_network(row) || silent.iter().any(|(slot, _)| *slot == row.slot) {
            return None;
        }
        if let Some(deleted) = self.diagnose_deleted_node(row) {
            return Some(deleted);
        }
        let next = fixes.get(&row.slot).cloned().flatten();
        let why = row.cause.as_ref().unwrap_or(&row.message);
        let what = match (row.ready, &row.cause) {
            (true, None) => return findings::diagnose_pressure(row),
            (true, Some(_)) => format!("node {} ({}) is about to be NotReady: {why}", row.slot, row.instance),
            (false, _) => format!("node {} ({}) is not Ready: {why}", row.slot, row.instance),
        };
        Some(Diagnostic::new(what).maybe_next(next))
    }

    /// `None`: no API server has listed the Nodes.
    fn rows(&self, seen: Option<&[SeenNode]>) -> Vec<NodeRow> {
        let mut rows = vec![];
        for (slot, machine) in &self.live.fleet.machines {
            let Some(group) = self.live.fleet.group_of(machine).filter(|group| group.role.joins()) else { continue };
            let node = seen.into_iter().flatten().find(|node| node.name == machine.node);
            let message = |node: &SeenNode| match node.pressure.as_slice() {
                [] => node.message.clone(),
                pressure => format!("{}: {}", pressure.join(", "), node.message),
            };
            rows.push(NodeRow {
                slot: slot.clone(),
                instance: machine.instance.clone(),
                role: group.role,
                address: machine.private_address.clone(),
                ready: node.is_some_and(|node| node.ready),
                version: node.map(|node| node.version.clone()).unwrap_or_default(),
                message: node
                    .map_or_else(|| if seen.is_some() { NodeRow::UNREGISTERED } else { NodeRow::UNKNOWN }.into(), message),
                pressure: node.map(|node| node.pressure.clone()).unwrap_or_default(),
                cause: None,
                look: None,
                ssh: self.live.nodes.way_to(&self.live.fleet, machine),
            });
        }
        rows
    }
}

/// Instances that are missing or do not run.
fn machines(state: &State, observed: &Observed) -> Vec<Diagnostic> {
    let mut problems = vec![];
    for group in &state.model.groups {
        let live: Vec<&Instance> = observed
            .instances
            .iter()
            .filter(|instance| instance.is_live() && instance.tags.get(tags::GROUP) == Some(&group.name))
            .collect();
        if live.len() < group.slot_count() as usize {
            let what = format!("instance group {}: {} of {} instances exist", group.name, live.len(), group.slot_count());
            // Replacing a control plane may start an empty etcd, so its plan is read first.
            let next = Suggest::Update.of(&state.cluster).flag_if(!group.role.serves_api(), "--yes");
            problems.push(Diagnostic::new(what).next(next));
        }
        let still = live.iter().filter(|instance| !instance.runs());
        problems.extend(still.map(|instance| {
            let what = format!("instance {} of group {} is {}", instance.id, group.name, instance.state);
            let start = format!("aws ec2 start-instances --instance-ids {}", instance.id);
            Diagnostic::new(what).maybe_next((instance.state == InstanceState::Stopped).then_some(start))
        }));
    }
    problems
}
