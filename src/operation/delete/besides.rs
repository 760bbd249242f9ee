//! What a delete finds besides kubewright's own objects.

use std::collections::BTreeSet;

use super::Also;
use crate::cloud::optional::{if_allowed, if_there};
use crate::cloud::{Cloud, CloudError, around, calls};
use crate::desired::Leftover;
use crate::desired::addons::{CLOUD_CONTROLLER, VOLUMES, load_balancer_controller};
use crate::diagnostic::Diagnostic;
use crate::observe::{domains, scaling};
use crate::observed::Observed;
use crate::plan::aws::scaling::strays;
use crate::plan::{InUse, Plan, foreign_rules, going};
use crate::plan::{blockers, external_records, leftovers};
use crate::recorded::State;
use crate::shell::word;

/// Adds what kubewright has not made to a plan: what Kubernetes made, and what of others is in the way.
/// Returns the proofs of the first, and what the others use.
pub(super) async fn besides(
    cloud: &dyn Cloud,
    plan: &mut Plan,
    state: &State,
    observed: &Observed,
    also: Also,
) -> Result<(BTreeSet<String>, InUse), CloudError> {
    let (own_vpc, mut own) = going(&state.uid, state, observed);
    let (mut launched, templates) = futures::try_join!(scaling::instances(cloud, state), scaling::their_templates(cloud, state))?;
    // Interfaces may outlive these for a moment.
    let ending = launched.iter().map(|one| &one.id).chain(observed.nat_gateways.iter().map(|one| &one.id));
    let ending: Vec<String> = ending.chain(state.resources.values().map(|record| &record.id)).cloned().collect();
    launched.retain(|instance| strays::is_of_karpenter(instance) && own.insert(instance.id.clone()));
    strays::add(plan, &launched, &templates);
    let has = |feature: bool, addon: &str| feature || state.addons.contains_key(addon);
    let has_controller = has(state.model.features.cloud_controller, CLOUD_CONTROLLER)
        || has(state.model.features.load_balancer_controller, load_balancer_controller::ADDON.name);
    let is_unknown = state.model.is_unknown();
    let of_groups = observed.security_groups.iter().find(|group| own.contains(&group.id)).map(|group| &group.vpc);
    let shared = of_groups.or(observed.borrowed.vpc().map(|vpc| &vpc.id));
    let (mut proven, mut in_use) = (BTreeSet::new(), InUse::default());
    let mut deleted = BTreeSet::from_iter(observed.load_balancers.iter().map(|one| one.id.clone()).filter(|id| own.contains(id)));
    if let Some(vpc) = own_vpc.as_ref().or(shared) {
        let (mut around, unknown) = around(cloud, vpc, &state.cluster).await?;
        // People run controllers of their own, with policies that may not know of balancers: these are in the way then.
        let may_have =
            is_unknown || !state.leftovers.is_empty() || around.interfaces.iter().any(|one| one.description.starts_with("ELB "));
        if let Some(balancers) = asked(has_controller, may_have, cloud.balancers(vpc, &state.cluster)).await? {
            let site = leftovers::Premises { state, vpc, is_own: own_vpc.is_some(), own: &own, balancers: &balancers };
            proven = leftovers::balancers(plan, &site, &mut around);
            deleted.extend(
                balancers.into_iter().filter(|one| one.kind == Leftover::Balancer && proven.contains(&one.id)).map(|one| one.id),
            );
        }
        in_use = InUse::find(state, observed, &around, &own.iter().cloned().chain(ending).collect());
        if own_vpc.is_some() {
            plan.blockers = blockers(state, &own, &around, vpc);
            plan.warnings.extend(unknown);
        } else {
            plan.blockers = foreign_rules(&own, &around);
        }
    }
    refuse_protected(cloud, plan, &deleted).await?;
    let claimed =
        asked(also.volumes || has(state.model.features.volumes, VOLUMES), is_unknown, cloud.claimed(&state.uid)).await?;
    leftovers::volumes(plan, &claimed.unwrap_or_default(), also.volumes);
    Ok((proven, in_use))
}

/// Load balancers are deleted after the machines, so one that refuses would be left behind, and billed.
async fn refuse_protected(cloud: &dyn Cloud, plan: &mut Plan, balancers: &BTreeSet<String>) -> Result<(), CloudError> {
    for arn in balancers {
        match if_allowed(if_there(cloud.is_protected(arn).await))? {
            Some(Some(true)) => {
                let command = format!(
                    "aws elbv2 modify-load-balancer-attributes --region {} --load-balancer-arn {} \
                     --attributes Key=deletion_protection.enabled,Value=false",
                    cloud.region(),
                    word(arn)
                );
                let refusal = Diagnostic::new(format!("load balancer {arn} has deletion protection"));
                plan.errors.push(refusal.next(format!("turn it off:  {command}")));
            }
            Some(_) => {}
            None => {
                let action = calls::DESCRIBE_LOAD_BALANCER_ATTRIBUTES.name();
                plan.warnings.push(format!("deletion protection is not checked: these credentials may not call {action}"));
                break;
            }
        }
    }
    Ok(())
}

/// Adds the records that external-dns made in these domains.
pub(super) async fn add_records(cloud: &dyn Cloud, plan: &mut Plan, domains: &BTreeSet<String>) -> Result<(), CloudError> {
    for (zone, names) in domains::find_zones(cloud, domains).await? {
        let mut records = vec![];
        for name in names {
            match if_allowed(cloud.records(&zone, &name).await)? {
                Some(listed) => records.extend(listed),
                None => {
                    external_records::keep(plan, &zone, &name, "if external-dns made any: these credentials may not list them")
                }
            }
        }
        external_records::delete(plan, &zone, &records);
    }
    Ok(())
}

/// A listing that has to be made, or is made where the credentials allow it, or is not made.
async fn asked<T>(must: bool, may: bool, listing: impl Future<Output = Result<T, CloudError>>) -> Result<Option<T>, CloudError> {
    match (must, may) {
        (true, _) => listing.await.map(Some),
        (false, true) => if_allowed(listing.await),
        (false, false) => Ok(None),
    }
}
