//! What the planner is given besides spec, state and account: the command's flags, and what was found on the operator's machine.

use std::collections::BTreeSet;

use crate::diagnostic::Diagnostic;
use crate::plan::action::{Action, Plan, Work};
use crate::plan::builder::Builder;
use crate::plan::nodes::addons;
use crate::task::{Needs, NodeTask};

/// The flags of `update` that change a plan. The default asks for nothing extra and refuses nothing extra.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// `--new-network`: move the pod network to its pinned release.
    pub new_network: bool,
    /// `--all-addons`: apply every add-on, changed or not.
    pub all_addons: bool,
    /// Without `--retry`: refuse to launch instances like those that AWS terminated before they ran.
    pub refuse_failed_launches: bool,
    /// Without `--abandon`: refuse to start another etcd while the hosts with its data do not answer. This is the command that allows it.
    pub abandon_command: Option<&'a str>,
    /// What a lost etcd is to start from, in place of its most recent data.
    pub etcd_source: Option<&'a crate::recorded::EtcdSource>,
    /// Machines and volumes that have just failed in a recovery of etcd, which continues without them.
    pub left_out: &'a [crate::desired::ResourceId],
    /// `scale`: the desired capacity that this Auto Scaling group is to get.
    pub capacity: Option<(&'a str, u32)>,
    /// `reconcile`: a roll follows, and an unfinished operation that blocks this plan is finished first.
    pub is_stage: bool,
    /// The control plane has the version of the unfinished upgrade, so workers can join with it.
    pub admits_workers: bool,
    /// The unfinished operation that limits this plan.
    pub limit: Option<&'a super::limited::Limit>,
    /// Returns `FILE:LINE` of a key of the spec.
    pub locate_key: Option<&'a Locate<'a>>,
}

pub type Locate<'a> = dyn Fn(&str) -> Option<String> + Sync + 'a;

/// Results of checks that need I/O. The planner decides which of them matter for this plan.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// They are asked about a first plan, and only inform.
    pub checks: Vec<super::checks::Check>,
    /// Problems of hosts. They come first, because they often cause the planner's own errors.
    pub host_errors: Vec<Diagnostic>,
    /// Why the bundle cannot be read. It matters if a machine joins.
    pub unreadable_bundle: Option<String>,
    /// Why the bundle cannot install containerd. It matters if a machine joins.
    pub unbundled_runtime: Option<Diagnostic>,
    /// The names of all variables that the spec reads.
    pub variables: Vec<(Needs, String)>,
    /// Secrets that are not in the environment. They matter if they would be sent.
    pub unset_variables: Vec<(Needs, String)>,
    /// What add-ons need and the bundle lacks. It matters if add-ons are applied.
    pub unbundled_addons: Option<String>,
    /// Why the bundle cannot install the named release of the pod network. It matters if that is installed.
    pub unbundled_network: Option<String>,
    /// Why the operator cannot log in to the machines.
    pub login_error: Option<Diagnostic>,
    /// The URL under which STS signs the account's tokens, if that was asked. An empty one: it signs none.
    pub token_issuer: Option<String>,
    /// The role in each instance profile that a group with `scale` names; `None`: there is no such profile, or it is empty.
    pub profile_roles: std::collections::BTreeMap<String, Option<String>>,
    /// Whether EC2 Auto Scaling may use each KMS key, if that was asked. It matters if a launch template is created.
    pub keys: std::collections::BTreeMap<String, crate::observed::KeyAccess>,
    /// The account's default key for EBS, if that was asked and it is a customer managed one.
    pub default_key: Option<String>,
    /// The revision of the bootstrap data that this version writes. Without it, only the spec's part is compared.
    pub bootstrap_data: Option<String>,
    /// The Nodes of the cluster, if a control-plane node has listed them.
    pub node_labels: Option<crate::cluster::NodeLabels>,
    /// What differs inside the machines and the cluster.
    pub installed: crate::observed::Installed,
    /// Machines of Auto Scaling groups that lack a tag by which they are found, with their instance groups.
    pub untagged_members: Vec<(String, crate::observed::Instance)>,
    /// The refusal to terminate machines that have the data of local PVs.
    pub lost_volumes: Option<Diagnostic>,
    /// The id of the newest snapshot. It is only looked up if etcd may be lost.
    pub newest_snapshot: Option<String>,
    /// The warnings about the snapshot that etcd would start from, or why it cannot. It is only read if etcd may be lost.
    pub snapshot_verdict: Option<Result<Vec<String>, Diagnostic>>,
    /// The members that are left have said so.
    pub has_lost_quorum: bool,
    /// The bucket that holds the state.
    pub state_bucket: Option<String>,
    /// The region has no bucket of the issuer's name. It is only looked up until the documents are published.
    pub lacks_issuer_bucket: bool,
    /// The plan is that of an update, and the state is in a directory.
    pub lacks_runner_bucket: bool,
    /// `None`: the spec has no runner, or the state is in no bucket.
    pub runner: Option<super::runner::RunnerFindings>,
    /// Groups whose user data EC2 would refuse.
    pub oversized_user_data: Vec<Diagnostic>,
    pub warnings: Vec<String>,
}

pub fn unset_variable(what: &str) -> Diagnostic {
    Diagnostic::new(what).next("export it, then run the same command again")
}

/// Adds the findings that matter. This is the planner's last step, because it looks at the actions.
pub(super) fn add_findings(builder: &mut Builder<'_>) {
    let (findings, plan) = (builder.input.findings, &mut builder.plan);
    let has = |wanted: &dyn Fn(NodeTask) -> bool| {
        plan.actions.iter().any(|action| matches!(action.work, Work::Node { task, .. } if wanted(task)))
    };
    let joins = has(&NodeTask::joins);
    let installs_network = has(&|task| matches!(task, NodeTask::Init | NodeTask::Network));
    let unset = findings.unset_variables.iter().filter(|(secrets, _)| has(&|task| task.needs(*secrets)));
    let unset: BTreeSet<&String> = unset.map(|(_, what)| what).collect();

    plan.errors.splice(0..0, findings.host_errors.iter().cloned());
    if let Some(why) = findings.unreadable_bundle.as_ref().filter(|_| joins) {
        plan.errors.push(Diagnostic::new(format!("no machine can be set up: {why}")).next("give its path: --bundle DIR"));
    }
    plan.errors.extend(findings.unbundled_runtime.clone().filter(|_| joins));
    if let Some(what) = findings.unbundled_network.as_ref().filter(|_| installs_network) {
        plan.errors.push(Diagnostic::new(what).next("make a new bundle of this spec, or remove `releases.pod_network`"));
    }
    plan.errors.extend(unset.into_iter().map(|what| unset_variable(what)));
    plan.errors.extend(findings.oversized_user_data.iter().cloned());
    plan.errors.extend(findings.lost_volumes.clone());
    plan.errors.extend(findings.login_error.clone());
    if !addons::ids(plan).is_empty() {
        plan.warnings.extend(findings.unbundled_addons.clone());
    }
    plan.warnings.extend(findings.warnings.iter().cloned());
    name_variables(plan, &findings.variables);
}

/// Whoever writes the spec or the state chooses which of the operator's variables go to machines, so the first action that sends one names it.
fn name_variables(plan: &mut Plan, variables: &[(Needs, String)]) {
    let mut named = BTreeSet::new();
    for (needs, name) in variables {
        let sends = |action: &&mut Action| matches!(action.work, Work::Node { task, .. } if task.needs(*needs));
        let Some(action) = plan.actions.iter_mut().find(sends).filter(|_| named.insert(name)) else { continue };
        action.details.push(format!("sends the value of your variable {name}"));
        if ["AWS_", "KUBEWRIGHT_"].iter().any(|prefix| name.starts_with(prefix)) {
            plan.warnings.push(format!(
                "the spec sends your variable {name} to machines; variables of such names hold your own credentials"
            ));
        }
    }
}
