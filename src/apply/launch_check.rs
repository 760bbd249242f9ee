//! Holds back what AWS bills until EC2 has authorized each distinct launch by a dry run.
//!
//! A dry run needs the subnets, security groups and instance profiles, which are free. The check is no action of the plan, because
//! it changes nothing.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::apply::event::Failure;
use crate::apply::work::{Shared, resolve};
use crate::change::{Asg, Change, DryLaunch, Ref};
use crate::cloud::ErrorClass;
use crate::cloud::permissions::denial::overrides_allow;
use crate::desired::{ResourceId, tags};
use crate::plan::checks::FORCE;
use crate::plan::{Action, ActionId, ActionKind, Plan, Verb, Work};

/// EC2 learns of new instance profiles and of new tags within seconds.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_secs(2);

pub(super) fn id() -> ActionId {
    ActionKind::Check.of_slot("launches")
}

/// One launch of each instance group, with the action that makes it.
fn list_launches(plan: &Plan) -> Vec<(&Action, DryLaunch)> {
    let mut by_group = BTreeMap::new();
    for (action, change) in plan.actions.iter().flat_map(|action| action.changes().map(move |change| (action, change))) {
        match (change, &action.resource) {
            (Change::RunInstance { request, .. }, _) => {
                by_group.entry(request.tags.get(tags::GROUP)).or_insert_with(|| (action, DryLaunch::Instance(request.clone())));
            }
            (Change::Asg { edit: Asg::Create { data, .. }, .. }, ResourceId::ScalingGroup(group)) => {
                if let Some(((template, _), subnet)) = plan.launches.get(group).zip(data.subnets.first().cloned()) {
                    let launch = DryLaunch::Template { id: data.template.clone(), subnet, data: Box::new(template.clone()) };
                    by_group.insert(Some(group), (action, launch));
                }
            }
            _ => {}
        }
    }
    by_group.into_values().collect()
}

/// The plan's actions with the check among them. Instances of a live cluster never wait for it: one may replace a dead machine.
pub(super) fn insert(plan: &Plan, has_run: bool) -> Cow<'_, [Action]> {
    use ResourceId::{Instance, InstanceProfile, KeyPair, LaunchTemplate, OidcProvider, ScalingGroup, SecurityGroup, Subnet};
    let is_billed = |action: &Action| {
        let is_machine = matches!(action.resource, Instance(_) | ScalingGroup(_) | ResourceId::Runner);
        action.verb == Verb::Create && action.resource.name_billed_kind().is_some() && !(has_run && is_machine)
    };
    let first = match list_launches(plan).first() {
        Some((first, _)) if plan.actions.iter().any(is_billed) => *first,
        _ => return Cow::Borrowed(&plan.actions),
    };
    let (mut free, mut held, mut held_ids) = (vec![], vec![], BTreeSet::new());
    for action in &plan.actions {
        let mut copy = action.clone();
        if is_billed(action) {
            copy.after.push(id());
        }
        if is_billed(action) || action.after.iter().any(|id| held_ids.contains(id)) {
            held_ids.insert(&action.id);
            held.push(copy);
        } else {
            free.push(copy);
        }
    }
    // No launch needs the OIDC provider. It goes first because many accounts refuse its public bucket.
    let needed = free.iter().filter(|action| {
        (action.verb == Verb::Create || !has_run)
            && matches!(
                action.resource,
                Subnet(..) | SecurityGroup(_) | KeyPair | InstanceProfile(_) | LaunchTemplate(_) | OidcProvider(_)
            )
    });
    let after = needed.map(|action| action.id.clone()).collect();
    let check = Action { id: id(), after, work: Work::Calls(vec![]), ..first.clone() };
    free.into_iter().chain([check]).chain(held).collect()
}

/// A denial fails, and so does an invalid launch of a new cluster. The real launch reports every other error.
pub(super) async fn perform(shared: &Shared, plan: &Plan) -> Result<(), Failure> {
    let each = list_launches(plan).into_iter().map(|(_, launch)| authorize(shared, launch));
    futures::future::try_join_all(each).await.map(drop)
}

async fn authorize(shared: &Shared, mut launch: DryLaunch) -> Result<(), Failure> {
    for reference in launch.refs_mut() {
        // A launch template that names the address of an instance does not exist yet.
        let Ok(id) = resolve(shared, reference).await else { return Ok(()) };
        *reference = Ref::Known(id);
    }
    let is_strict = !shared.world.record.state().has_run() && !shared.world.drains.is_forced();
    for attempt in 1..=ATTEMPTS {
        let Err(mut error) = shared.world.cloud.try_launch(&launch).await else { break };
        match error.class {
            ErrorClass::Denied if attempt == ATTEMPTS || overrides_allow(&error.message) => return Err(Failure::Cloud(error)),
            ErrorClass::Denied | ErrorClass::NotFound => shared.world.pause(PAUSE).await?,
            ErrorClass::Fatal | ErrorClass::Quota if is_strict => {
                error.message = format!("{} (This was a dry run of the launch; {FORCE}.)", error.message);
                return Err(Failure::Cloud(error));
            }
            _ => break,
        }
    }
    Ok(())
}
