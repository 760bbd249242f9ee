//! What was deleted or edited by hand: inside the cluster, and in the account.

use super::Validation;
use super::evidence::Evidence;
use crate::desired::ResourceId;
use crate::diagnostic::Diagnostic;
use crate::observed::{Alteration, Effect, Subject};
use crate::operation::update::planning::{Purpose, make_plan};
use crate::operation::update::request::UpdateRequest;
use crate::plan::Drift;
use crate::run::opened::{Target, open};
use crate::run::{CommandKind, Env};
use crate::suggestion::Suggest;

impl Evidence<'_> {
    pub(super) fn find_altered_files(&self) -> Vec<Diagnostic> {
        self.installed
            .alterations
            .iter()
            .filter(|one| one.find_slot().is_some())
            .filter_map(|one| self.diagnose_alteration(one))
            .collect()
    }

    pub(super) fn find_altered_objects(&self) -> Vec<Diagnostic> {
        self.installed
            .alterations
            .iter()
            .filter(|one| one.find_slot().is_none())
            .filter_map(|one| self.diagnose_alteration(one))
            .collect()
    }

    fn diagnose_alteration(&self, one: &Alteration) -> Option<Diagnostic> {
        let Effect::Breaks(symptom) = &one.effect else { return None };
        let what = if symptom.is_empty() { one.describe() } else { format!("{}, and {symptom}", one.describe()) };
        Some(Diagnostic::new(what).next(Suggest::Update.of(&self.state.cluster).yes()))
    }

    /// The comparison has judged whether these may be missing.
    pub(super) fn list_altered_workloads(&self) -> Vec<&str> {
        let names = self.installed.alterations.iter().filter_map(|one| match &one.subject {
            Subject::Object(object) if object.is_workload() => Some(object.name.as_str()),
            _ => None,
        });
        names.collect()
    }
}

/// Puts first what the account has lost. That takes a plan, so only a cluster that has a problem is compared, and only once.
pub(super) async fn add_drift(env: &Env, validation: &mut Validation) {
    let env = Env { kind: CommandKind::Update, ..env.clone() };
    let plan = async {
        let opened = open(&env, Target { name: Some(&validation.cluster), spec: None, create: false }).await?;
        make_plan(&env, &opened, &UpdateRequest::default(), opened.state.clone(), Purpose::Roll).await
    };
    // `status` tells why no plan can be made.
    let Ok(prepared) = Box::pin(plan).await else { return };
    let next = Suggest::Update.of(&validation.cluster).yes();
    let lost = prepared.plan.drift.iter().filter(|drift| can_break(drift));
    validation
        .problems
        .splice(0..0, lost.map(|drift| Diagnostic::new(format!("{} was {}", drift.resource, drift.words())).next(next.clone())));
}

/// Tags and additions break nothing. Instances, names and the load balancer have rules of their own.
fn can_break(drift: &Drift) -> bool {
    let is_checked = match drift.resource {
        ResourceId::Instance(_) => ["", "state"].contains(&drift.attribute.as_str()),
        ResourceId::Records
        | ResourceId::ZoneAssociation
        | ResourceId::ScalingGroup(_)
        | ResourceId::LaunchTemplate(_)
        | ResourceId::KeyPair => true,
        // The cluster works without its runner.
        ref other => other.is_of_runner(),
    };
    drift.action.is_some() && !is_checked && !drift.attribute.starts_with("tag ") && drift.is != "there"
}
