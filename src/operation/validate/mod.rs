//! Validate: does the cluster work, and if not, what is the one thing to look at first.
//!
//! `gather` collects the evidence, and `rules` makes the diagnosis of it. The probes that create something in the cluster follow.

pub(in crate::operation) mod certificates;
mod evidence;
mod findings;
mod gather;
mod hosts;
mod installed;
mod machines;
mod network;
mod new_service;
mod reach;
mod results;
mod rules;
mod sandboxes;
mod scaling;
mod state;
#[cfg(test)]
mod tests;
mod warnings;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::apply::{NodeInputs, with_scaled};
use crate::bootstrap::Connection;
use crate::cloud::{Cloud, Scope};
use crate::cluster::Role;
use crate::desired::machines::node_name;
use crate::diagnostic::Diagnostic;
use crate::inspect::{Look, Vitals};
use crate::observe::account::observe;
use crate::observed::Observed;
use crate::recorded::State;
use crate::run::keys::require_pki;
use crate::run::{Env, OperationError};
pub use certificates::CertificateEnd;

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
    /// What to type for that cause.
    #[serde(skip)]
    pub cure: Option<String>,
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
            let mut validation = result?;
            if !is_final(&validation) {
                Box::pin(installed::add_drift(env, &mut validation)).await;
            }
            return Ok(validation);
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
    let site = Examination { env, state: &state, observed: &observed, live, cloud };
    let mut validation = rules::diagnose(&Box::pin(site.gather()).await?);
    let runner = super::runner::check_runner(env, &state, Some(&observed.runners)).await.filter(|one| one.needs_attention());
    validation.warnings.extend(runner.map(|runner| format!("the runner {}", runner.detail)));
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
}
