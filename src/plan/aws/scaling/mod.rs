//! Auto Scaling groups: bootstrap data, then a launch template, then the group, then its machines in service.
//!
//! The state records a group and not its machines. Its desired capacity belongs to whoever scales it.

pub mod baking;
pub mod leaving;
pub mod members;
pub(crate) mod profiles;
mod refusals;
mod renewal;
pub mod strays;
pub(super) mod template;

use crate::change::{Asg, Change, GroupRequest, Ref, Tags};
use crate::cluster::{Cluster, Federation, InstanceGroup, Launch, Role, Scaling};
use crate::desired::network::choose_audience;
use crate::desired::scaling::{LAUNCH, REBALANCE, autoscaler_tags, bootstrap_digest, build_drift_tag, name, role_arn};
use crate::desired::{ResourceId, tags};
use crate::observed::ScalingGroup;
use crate::plan::action::{Action, Call, Capacity};
use crate::plan::aws::machines;
use crate::plan::builder::{Builder, create, create_id, update};
use crate::plan::drift::{BY_HAND, BY_SPEC, Drift};
use crate::plan::nodes::{task, task_id};
use crate::plan::{ActionId, ActionKind};
use crate::task::NodeTask;

pub(in crate::plan) use template::{is_wanted as wants_template, may_have_former_profile};

pub fn call(name: &str, edit: Asg) -> Call {
    Call::Change(Change::Asg { name: name.to_owned(), edit })
}

/// After the control planes, and before add-ons, which need nodes to run on.
pub(crate) fn follow(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    if cluster.scales() {
        refusals::check(builder);
        let issuer = builder.input.findings.token_issuer.as_ref().or(state.federation.as_ref().map(|known| &known.issuer));
        let (role, vpc) = (role_arn(cluster, &state.partition, &state.account), builder.borrowed.get(&ResourceId::Vpc).cloned());
        let own_roles = profiles::resolve_roles(builder);
        builder.plan.federation = issuer.cloned().map(|issuer| Federation { issuer, role, vpc, own_roles });
        profiles::warn_of_permissions(builder);
    }
    let is_before = |action: &&Action| match &action.resource {
        ResourceId::Instance(slot) => crate::desired::Slot::role(slot, cluster) == Some(Role::ControlPlane),
        resource => matches!(resource, ResourceId::Records | ResourceId::IamRole(_) | ResourceId::ZoneAssociation),
    };
    let mut before: Vec<ActionId> = builder.plan.actions.iter().filter(is_before).map(|action| action.id.clone()).collect();
    before.extend(bootstrap_data(builder, before.clone()));
    for (group, launch, scaling) in cluster.scaled() {
        plan_group(builder, group, launch, scaling, &before);
    }
}

fn bootstrap_data(builder: &mut Builder<'_>, after: Vec<ActionId>) -> Option<ActionId> {
    let planes = builder.control_planes();
    let plane = planes.iter().find(|plane| builder.phase(plane).serves()).or(planes.first())?;
    let is_new = builder.has(&task_id(NodeTask::Init, &plane.name));
    let have = builder.input.recorded.bootstrap_data.clone().filter(|_| !is_new).map(String::from);
    let mut action = task(NodeTask::BootstrapData, &plane.name, after);
    let of_spec = have.as_deref().and_then(|revision| revision.split('-').next());
    if of_spec == bootstrap_digest(builder.input.cluster).as_deref() {
        let findings = builder.input.findings;
        if findings.bootstrap_data.is_none() || findings.bootstrap_data == have {
            return None;
        }
        // An unchanged spec asks for no secrets.
        if let Some((_, unset)) = findings.unset_variables.iter().find(|(needs, _)| NodeTask::BootstrapData.needs(*needs)) {
            builder.plan.warnings.push(format!("Auto Scaling groups keep the steps of another version of kubewright: {unset}"));
            return None;
        }
        action.details = vec!["the steps of new machines have changed; running machines stay as they are".into()];
    } else if let Some(applied) = builder.input.previous {
        action.details = warn_of_karpenter_drift(applied, builder.input.cluster);
    }
    let id = action.id.clone();
    builder.add(action);
    Some(id)
}

/// A sentence for each group whose exported EC2NodeClass gets another tag. Only the cluster knows whether it has such a class.
pub fn warn_of_karpenter_drift(applied: &Cluster, cluster: &Cluster) -> Vec<String> {
    let drifts = |group: &&InstanceGroup| {
        let before = applied.group(&group.name).filter(|before| before.scaling().is_some());
        before.is_some_and(|before| build_drift_tag(applied, before) != build_drift_tag(cluster, group))
    };
    let describe = |InstanceGroup { name, .. }: &InstanceGroup| {
        format!("if Karpenter uses the EC2NodeClass of {name}, it drains and replaces all of its machines, at its own pace")
    };
    cluster.scaled().map(|(group, ..)| group).filter(drifts).map(describe).collect()
}

fn plan_group(builder: &mut Builder<'_>, group: &InstanceGroup, launch: &Launch, scaling: &Scaling, before: &[ActionId]) {
    let Some(template) = template::ensure(builder, group, launch) else { return };
    let (resource, name) = (ResourceId::ScalingGroup(group.name.clone()), name(&builder.input.cluster.name, &group.name));
    let (mut after, mut subnets) = (before.to_vec(), vec![]);
    for zone in &launch.zones {
        let subnet = ResourceId::Subnet(choose_audience(builder.input.cluster, group), zone.clone());
        let theirs = builder.group_subnets.get(&(group.name.clone(), zone.clone()));
        subnets.push(theirs.map_or_else(|| builder.id_of(&subnet), |id| Ref::Known(id.clone())));
        after.extend(machines::before(builder, &subnet, Role::Node));
    }
    builder.plan.launches.entry(group.name.clone()).and_modify(|(_, into)| into.clone_from(&subnets));
    let limits = Scaling { initial: None, ..scaling.clone() };
    let mut data = GroupRequest { template: builder.id_of(&template.id()), subnets, scaling: limits, is_without_hooks: false };
    let interim_deletion = renewal::renew(builder, &template, &data, &after);
    if builder.has(&create_id(&template.id())) {
        after.push(create_id(&template.id()));
        data.template = Ref::Id(template.id());
    }
    let have = builder.found.scaling_group(&group.name);
    let asked = builder.input.options.capacity.filter(|(of, _)| *of == group.name).map(|(_, count)| count);
    // A group that had a count begins with at least as many machines.
    let had = builder.slots.taken.iter().filter(|slot| slot.group == group.name).count();
    let initial = u32::try_from(had).unwrap_or(u32::MAX).max(scaling.initial.unwrap_or_default());
    if have.is_none() && scaling.initial.is_some_and(|initial| !(scaling.min..=scaling.max).contains(&initial)) {
        builder.error(
            format!("instance group {}: scale.initial is not between `min` and `max`", group.name),
            "correct it, or remove it",
        );
    }
    let desired = asked.or(have.map(|have| have.desired)).unwrap_or(initial);
    let desired = desired.min(scaling.max).max(scaling.min);
    match have {
        Some(have) => change(builder, group, have, data, asked, after),
        None => {
            let is_ending = builder.input.observed.scaling_groups.iter().any(|one| one.name == name && one.is_deleting);
            let mut calls = Vec::from_iter(is_ending.then(|| Call::AwaitGroup { name: name.clone(), until: Capacity::Gone }));
            let mut tags = group_tags(builder, group);
            tags.extend(builder.own_tags(&resource).map(|(key, value)| (key.to_owned(), value)));
            calls.extend([call(&name, Asg::Create { data, desired, tags }), call(&name, Asg::Suspend(REBALANCE.into()))]);
            let public = launch.public.then(|| machines::PUBLIC.into());
            let start = scaling.initial.map(|_| format!("desired capacity {desired}"));
            builder.add(Action {
                details: [described(scaling)].into_iter().chain(start).chain(public).collect(),
                ..create(resource.clone(), calls, after)
            });
        }
    }
    if let Some(deletion) = interim_deletion {
        builder.add(deletion);
    }
    let behind = have.map_or(0, |have| template::behind(builder, group, &template, have));
    let there = have.map_or(0, |have| have.members.iter().filter(|member| member.serves() || member.is_pending()).count());
    let had_other_tags = builder.input.previous.is_some_and(|previous| {
        let was = previous.group(&group.name).and_then(InstanceGroup::launch);
        previous.tags != builder.input.cluster.tags || was.is_some_and(|was| was.tags != launch.tags)
    });
    if had_other_tags && there > 0 {
        builder
            .plan
            .warnings
            .push(format!("instance group {}: running machines keep their tags; new ones get the spec's", group.name));
    }
    if have.is_some_and(|have| desired < have.desired.min(have.serving())) {
        builder.plan.warnings.push(format!(
            "instance group {} scales in: AWS chooses the machines, and only a PodDisruptionBudget makes them wait until their pods are Ready elsewhere",
            group.name
        ));
    }
    if let Some(summary) = builder.plan.groups.iter_mut().find(|summary| summary.name == group.name) {
        let [there, behind] = [there, behind].map(|number| u32::try_from(number).unwrap_or(u32::MAX));
        (summary.have, summary.want, summary.behind) = (summary.have.max(there), desired, behind);
    }
    await_capacity(builder, group, have, desired);
}

/// `0 to 50 Spot Instances of m6i.large, m6a.large`
fn described(Scaling { min, max, machine_types, spot, on_demand_base, initial: _ }: &Scaling) -> String {
    let base = if *on_demand_base > 0 { format!(", the first {on_demand_base} On-Demand") } else { String::new() };
    format!("{min} to {max} {} of {}{base}", if *spot { "Spot Instances" } else { "machines" }, machine_types.join(", "))
}

fn change(
    builder: &mut Builder<'_>,
    group: &InstanceGroup,
    have: &ScalingGroup,
    data: GroupRequest,
    asked: Option<u32>,
    after: Vec<ActionId>,
) {
    let resource = ResourceId::ScalingGroup(group.name.clone());
    let mut subnets: Vec<String> = data.subnets.iter().map(ToString::to_string).collect();
    subnets.sort();
    let launched = have.template.as_deref().unwrap_or("another");
    let compared = [
        ("machines", described(&have.scaling), described(&data.scaling)),
        ("subnets", have.subnets.join(", "), subnets.join(", ")),
        ("launch template", launched.to_owned(), data.template.known().unwrap_or("the new one").to_owned()),
    ];
    let mut differences: Vec<_> = compared.into_iter().filter(|(_, was, is)| was != is).collect();
    let is_new_template = data.template.known().is_none();
    let mut edits = Vec::from_iter((!differences.is_empty()).then_some(Asg::Update(data)));
    for (process, is_suspended) in [(REBALANCE, true), (LAUNCH, false)] {
        if have.suspended.iter().any(|other| other == process) != is_suspended {
            let word = |is_suspended| if is_suspended { "suspended" } else { "running" }.to_owned();
            differences.push((process, word(!is_suspended), word(is_suspended)));
            edits.push(if is_suspended { Asg::Suspend(process.into()) } else { Asg::Resume(process.into()) });
        }
    }
    report_suspended(builder, &resource, have);
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let is_applied = builder.applied().into_iter().all(|spec| spec == cluster) && state.last_run.iter().all(|run| run.finished);
    let by_hand = is_applied && !is_new_template && builder.was_finished(&resource) && !differences.is_empty();
    let mut details = vec![];
    if let Some(count) = asked.filter(|count| *count != have.desired) {
        details.push(format!("~ desired capacity: {} -> {count}", have.desired));
        edits.push(Asg::SetDesired(count));
    }
    if edits.is_empty() {
        return;
    }
    let calls = edits.into_iter().map(|edit| call(&have.name, edit)).collect();
    let reason = if by_hand {
        BY_HAND
    } else if differences.is_empty() {
        "requested with scale"
    } else if is_applied && builder.has(&ActionKind::Switch.of(&resource)) {
        renewal::REASON
    } else {
        BY_SPEC
    };
    let mut action = Action { details, after, ..update(ActionKind::Update, resource.clone(), calls, reason.into()) };
    if by_hand {
        let drift = differences.into_iter().map(|(what, is, was)| Drift::new(&resource, &have.name, what, is, was));
        builder.drifted(&mut action, drift.collect());
    } else {
        action.details.extend(differences.into_iter().map(|(what, was, is)| format!("~ {what}: {was} -> {is}")));
    }
    builder.add(action);
}

/// kubewright sets two processes. It resumes no other one, since that may terminate a machine that somebody wants to keep.
fn report_suspended(builder: &mut Builder<'_>, resource: &ResourceId, have: &ScalingGroup) {
    for process in have.suspended.iter().filter(|process| ![REBALANCE, LAUNCH].contains(&process.as_str())) {
        let next = format!(
            "aws autoscaling resume-processes --auto-scaling-group-name {} --scaling-processes {} --region {}",
            have.name,
            process.replace(|letter: char| !letter.is_ascii_alphabetic(), ""),
            builder.input.cluster.region()
        );
        builder.left_alone(Drift::new(resource, &have.name, format!("process {process}"), "suspended", "running"), next);
    }
}

/// A group that lacks machines holds a plan up only if the plan asks it for some, or takes other workers away.
fn await_capacity(builder: &mut Builder<'_>, group: &InstanceGroup, have: Option<&ScalingGroup>, desired: u32) {
    let resource = ResourceId::ScalingGroup(group.name.clone());
    let mut after = vec![create_id(&resource), ActionKind::Update.of(&resource)];
    let detached = have.map(|have| leaving::finish_detaching(builder, have)).unwrap_or_default();
    let applied = builder.input.previous.and_then(|previous| previous.group(&group.name)?.scaling());
    let is_asked = have.is_none_or(|have| have.desired < desired) || applied != group.scaling();
    let lacks = have.map_or(0, ScalingGroup::serving) < desired;
    if !detached.is_empty() || lacks && (is_asked || leaving::any_worker_leaves(builder)) {
        after.extend(detached);
        let action = Action { after, ..await_serving(&builder.input.cluster.name, &group.name, 0) };
        builder.capacity.push(action.id.clone());
        builder.add(action);
    }
}

/// Waits until a group lacks at most so many machines.
pub fn await_serving(cluster: &str, group: &str, missing: u32) -> Action {
    let calls = vec![Call::AwaitGroup { name: name(cluster, group), until: Capacity::Serving { missing } }];
    update(ActionKind::Await, ResourceId::ScalingGroup(group.to_owned()), calls, "its machines have to join".into())
}

/// The tags of a group, but for its name.
pub(crate) fn group_tags(builder: &Builder<'_>, group: &InstanceGroup) -> Tags {
    let mut all = builder.shared_tags(&[(tags::GROUP, &group.name)]);
    all.extend(fitting_autoscaler_tags(builder, group).0);
    // They come last, so that the user's hints for cluster-autoscaler win.
    all.extend(group.launch().into_iter().flat_map(|launch| launch.tags.clone()));
    all
}

/// Those that AWS takes beside the others, and whether these are all.
fn fitting_autoscaler_tags(builder: &Builder<'_>, group: &InstanceGroup) -> (Tags, bool) {
    let (cluster, gpus) = (builder.input.cluster, crate::plan::nodes::gpu::count_gpus(builder, group));
    // AWS takes 50 tags. Six are kubewright's.
    let taken = cluster.tags.len() + group.launch().map_or(0, |launch| launch.tags.len());
    let (all, room) = (autoscaler_tags(cluster, group, gpus), 44_usize.saturating_sub(taken));
    let mut fitting: Vec<_> = all.clone().into_iter().filter(|(key, _)| key.chars().count() <= 128).collect();
    fitting.sort_by_key(|(key, _)| key.contains("/node-template/"));
    fitting.truncate(room);
    let are_all = fitting.len() == all.len();
    (fitting.into_iter().collect(), are_all)
}
