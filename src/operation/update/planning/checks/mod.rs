//! Asks whether the account and the package repository can deliver what a plan adds.
//!
//! Only a quota that a new cluster cannot fit into refuses a plan, because the checks have not met real AWS.
//! A read that fails or is slow gives "not checked".

mod packages;
mod quotas;
mod rules;

use std::time::Duration;

use futures::future::{BoxFuture, join_all};

use crate::cloud::CloudReader;
use crate::cluster::{Cluster, KubernetesVersion, Packages};
use crate::desired::ResourceId;
use crate::observed::{Catalogue, MachineType};
use crate::plan::checks::{Check, CheckResult};
use crate::plan::{Plan, Verb};
use crate::recorded::State;
use crate::run::Env;
use crate::run::opened::Opened;

/// For each check. They all run at once.
const LIMIT: Duration = Duration::from_secs(8);

/// What is wrong, if anything. An error says why that is unknown.
type Finding<T = String> = Result<Option<T>, Box<dyn std::error::Error + Send + Sync>>;
type Pending<'a, T = String> = Vec<(&'static str, BoxFuture<'a, Finding<T>>)>;

#[derive(Clone, Copy)]
struct Subject<'a> {
    env: &'a Env,
    cloud: &'a dyn CloudReader,
    cluster: &'a Cluster,
    state: &'a State,
    plan: &'a Plan,
    /// Those that the plan has read.
    machine_types: &'a [MachineType],
    is_forced: bool,
}

impl Subject<'_> {
    fn count_created(self, is_meant: fn(&ResourceId) -> bool) -> u64 {
        self.plan.actions.iter().filter(|action| action.verb == Verb::Create && is_meant(&action.resource)).count() as u64
    }

    fn adds_machines(self) -> bool {
        !self.plan.is_empty() && self.plan.groups.iter().any(|group| group.want > group.have)
    }
}

pub(super) async fn run_all(
    env: &Env,
    opened: &Opened,
    plan: &Plan,
    catalogue: Option<&Catalogue>,
    is_forced: bool,
) -> Vec<Check> {
    // A recovery of etcd must not wait.
    if plan.on_hosts || !plan.errors.is_empty() || plan.etcd_source.is_some() {
        return vec![];
    }
    let machine_types = catalogue.map_or(&[][..], |catalogue| &catalogue.machine_types);
    let subject = Subject {
        env,
        cloud: opened.cloud.reader(),
        cluster: &opened.cluster,
        state: &opened.state,
        plan,
        machine_types,
        is_forced,
    };
    let others = rules::list_checks(subject).into_iter().chain(packages::list_checks(subject)).collect();
    let (quotas, others) = futures::join!(run_each(quotas::list_checks(subject)), run_each(others));
    [quotas, others].concat()
}

async fn run_each<T: Into<CheckResult>>(pending: Pending<'_, T>) -> Vec<Check> {
    let mut running = vec![];
    for (name, check) in pending {
        running.push(async move { Check { name: name.into(), result: run(check).await } });
    }
    join_all(running).await
}

/// Whether the cluster's repository has a version that an upgrade goes to.
pub(in crate::operation) async fn check_packages(env: &Env, cluster: &Cluster, version: KubernetesVersion) -> CheckResult {
    match &cluster.packages {
        Packages::Apt { mirror, .. } => run(Box::pin(packages::check_version(env, version, mirror.as_deref()))).await,
        // A bundle without that version is refused.
        Packages::Bundle(_) => CheckResult::Passed,
    }
}

async fn run<T: Into<CheckResult>>(check: BoxFuture<'_, Finding<T>>) -> CheckResult {
    match tokio::time::timeout(LIMIT, check).await {
        Ok(Ok(fault)) => fault.map_or(CheckResult::Passed, Into::into),
        Ok(Err(why)) => CheckResult::NotChecked(why.to_string()),
        Err(_) => CheckResult::NotChecked(format!("no answer within {} s", LIMIT.as_secs())),
    }
}
