//! The runner: its program in the store, a launch template, and an Auto Scaling group of one machine over all zones.

use serde_json::{Value, json};

use super::scaling::template::content_digest;
use super::scaling::{call, leaving, members};
use super::{images, machines, roles};
use crate::change::{Asg, GroupRequest, Ref, TemplateRequest};
use crate::cluster::runner::{GROUP, PROGRAM_VARIABLE};
use crate::cluster::{Bucket, InstanceGroup, Role, Scaling};
use crate::desired::ResourceId;
use crate::desired::machines::digest;
use crate::desired::network::choose_audience;
use crate::desired::runner::{Template, name};
use crate::desired::scaling::LAUNCH;
use crate::observed::ScalingGroup;
use crate::plan::action::{Action, Call, Capacity, Plan};
use crate::plan::builder::{Builder, create, create_id, update};
use crate::plan::drift::{BY_HAND, BY_SPEC, BY_VERSION, Drift};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::RunnerProgram;

const RUNNER: ResourceId = ResourceId::Runner;

/// What the planner cannot compute or read itself.
#[derive(Clone, Debug)]
pub struct RunnerFindings {
    pub bucket: Bucket,
    pub policy: Value,
    pub user_data: String,
    /// The store has the key that the state names.
    pub has_key: bool,
    /// The program in the store.
    pub stored: Option<RunnerProgram>,
    /// The program that this command has for it, or why it has none. `None`: the stored one stays.
    pub offered: Option<Result<RunnerProgram, String>>,
}

/// Whether the update has to store the offered program. It does so itself, because that must precede its write of the state.
pub fn stores_program(plan: &Plan) -> bool {
    plan.actions.iter().any(|action| action.id == ActionKind::Publish.of(&RUNNER))
}

/// After these, the group uses no earlier launch template and no subnet that has left the spec.
pub(in crate::plan) fn list_changes() -> [ActionId; 3] {
    [ActionKind::Create, ActionKind::Replace, ActionKind::Update].map(|kind| kind.of(&RUNNER))
}

/// A template also stays while the wanted one is not known.
pub(in crate::plan) fn wants_template(builder: &Builder<'_>, resource: &ResourceId) -> bool {
    let group = builder.input.cluster.runner.as_deref();
    group.is_some_and(|group| build_template(builder, group).is_none_or(|(template, _)| template.id() == *resource))
}

pub(in crate::plan) fn follow(builder: &mut Builder<'_>) {
    let Some(group) = builder.input.cluster.runner.as_deref() else { return };
    crate::plan::refusals::runner::check(builder);
    let Some((template, request)) = build_template(builder, group) else { return };
    let machine_type = request.machine_type.clone();
    ensure_template(builder, &template, request);
    let (mut after, mut subnets) =
        (vec![create_id(&template.id()), ActionKind::Permissions.of(&ResourceId::IamRole(Role::Runner))], vec![]);
    for zone in group.zones() {
        let subnet = ResourceId::Subnet(choose_audience(builder.input.cluster, group), zone.clone());
        subnets.push(builder.id_of(&subnet));
        after.extend(machines::before(builder, &subnet, Role::Runner));
    }
    let is_new = builder.has(&create_id(&template.id()));
    let data = GroupRequest {
        template: if is_new { Ref::Id(template.id()) } else { builder.id_of(&template.id()) },
        subnets,
        scaling: Scaling { min: 1, max: 1, machine_types: vec![machine_type], ..Scaling::default() },
        is_without_hooks: true,
    };
    ensure_group(builder, &template, data, after);
    ensure_program(builder, group);
}

fn build_template(builder: &Builder<'_>, group: &InstanceGroup) -> Option<(Template, TemplateRequest)> {
    let (cluster, launch, findings) = (builder.input.cluster, group.launch()?, builder.input.findings.runner.as_ref()?);
    let image = builder.plan.images.get(&images::key(launch))?;
    let request = TemplateRequest {
        image: image.id.clone(),
        machine_type: launch.machine_type.clone(),
        security_groups: machines::security_groups(builder, GROUP, Role::Runner),
        public_address: cluster.is_public(group),
        ipv6_address: cluster.network.is_dual_stack(),
        key_name: machines::key_name(&cluster.name, builder.input.uid),
        user_data: findings.user_data.clone(),
        ca: Ref::Known(String::new()),
        root_device: image.root_device.clone(),
        volume_gib: launch.volume.size_gib,
        volume_kind: launch.volume.kind.clone(),
        volume_tuning: launch.volume.tuning.clone(),
        instance_profile: roles::name(builder, Role::Runner),
        metadata_hop_limit: launch.metadata_hop_limit,
        tags: members::list_tags(builder, GROUP),
    };
    let (ssh, Bucket { name, prefix, .. }) = (&cluster.ssh, &findings.bucket);
    let proxy = cluster.proxy.as_ref().map(|proxy| (&proxy.host, proxy.port, &proxy.no_proxy, &proxy.ca));
    let login = (ssh.key().public, &ssh.authorized_keys, ssh.port);
    let lasting = json!([image.id, launch.machine_type, name, prefix, login, proxy, cluster.tags]);
    Some((Template { lasting: digest(&lasting.to_string()), content: content_digest(&request) }, request))
}

fn ensure_template(builder: &mut Builder<'_>, template: &Template, request: TemplateRequest) {
    let (resource, own_group) = (template.id(), ResourceId::SecurityGroup(Role::Runner));
    let stale = builder.found.id(&resource).map(|id| Asg::DeleteTemplate(Ref::Known(id.to_owned())));
    // A template that exists without the security group names one that was deleted.
    if stale.is_some() && builder.exists(&own_group) {
        return;
    }
    let edits = stale.into_iter().chain([Asg::CreateTemplate { data: Box::new(request), tags: builder.tags(&resource, &[]) }]);
    let calls = edits.map(|edit| call(&template.name(&builder.input.cluster.name), edit)).collect();
    builder.add(create(resource, calls, vec![create_id(&own_group)]));
}

/// An outdated machine goes with its whole group, so a killed run leaves no instance that neither the group nor the state knows.
fn ensure_group(builder: &mut Builder<'_>, template: &Template, data: GroupRequest, after: Vec<ActionId>) {
    let (name, have) = (name(&builder.input.cluster.name), builder.found.runners.get(&RUNNER).and_then(|twins| twins.first()));
    let zones = builder.input.cluster.zones();
    let is_outdated = |have: &ScalingGroup| {
        have.members.iter().filter(|member| member.serves() || member.is_pending()).any(|member| {
            let made = member.template.as_deref().and_then(Template::read);
            made.is_none_or(|made| made.lasting != template.lasting) || !zones.contains(&member.zone)
        })
    };
    let details = vec![format!("one {} in any zone; it runs `repair` every minute", data.scaling.machine_types.join(""))];
    let wait = |until| Call::AwaitGroup { name: name.clone(), until };
    let launch = |data| {
        let tags = builder.tags(&RUNNER, &[]);
        vec![call(&name, Asg::Create { data, desired: 1, tags }), wait(Capacity::Serving { missing: 0 })]
    };
    let action = match have {
        None => {
            let is_ending = builder.input.observed.runners.iter().any(|one| one.is_deleting);
            let calls = is_ending.then(|| wait(Capacity::Gone)).into_iter().chain(launch(data)).collect();
            Action { details, ..create(RUNNER, calls, vec![]) }
        }
        Some(have) if is_outdated(have) => {
            let calls = leaving::deletion(&name).into_iter().chain(launch(data)).collect();
            Action {
                details,
                ..update(ActionKind::Replace, RUNNER, calls, "its machine needs another image, zone or settings".into())
            }
        }
        Some(have) => {
            let Some(action) = plan_edits(builder, have, data) else { return };
            action
        }
    };
    builder.add(Action { after, ..action });
}

/// The running machine stays.
fn plan_edits(builder: &mut Builder<'_>, have: &ScalingGroup, data: GroupRequest) -> Option<Action> {
    let mut subnets = Vec::from_iter(data.subnets.iter().map(ToString::to_string));
    subnets.sort();
    let mut drift = Vec::from_iter((have.scaling != data.scaling).then(|| {
        let sizes = |Scaling { min, max, machine_types, .. }: &Scaling| format!("{min} to {max} of {}", machine_types.join(", "));
        Drift::new(&RUNNER, &have.name, "machines", sizes(&have.scaling), sizes(&data.scaling))
    }));
    let is_placed = have.subnets == subnets && have.template.is_some() && have.template.as_deref() == data.template.known();
    let mut edits = Vec::from_iter((!is_placed || !drift.is_empty()).then_some(Asg::Update(data)));
    if have.suspended.iter().any(|process| process == LAUNCH) {
        drift.push(Drift::new(&RUNNER, &have.name, LAUNCH, "suspended", "running"));
        edits.push(Asg::Resume(LAUNCH.into()));
    }
    let is_applied = builder.input.previous == Some(builder.input.cluster);
    let reason = match (is_applied, drift.is_empty()) {
        _ if edits.is_empty() => return None,
        (false, _) => BY_SPEC,
        (true, true) => BY_VERSION,
        (true, false) => BY_HAND,
    };
    let mut action =
        update(ActionKind::Update, RUNNER, edits.into_iter().map(|edit| call(&have.name, edit)).collect(), reason.into());
    builder.drifted(&mut action, if is_applied { drift } else { vec![] });
    Some(action)
}

fn ensure_program(builder: &mut Builder<'_>, group: &InstanceGroup) {
    let Some(RunnerFindings { stored, offered: Some(offered), .. }) = &builder.input.findings.runner else { return };
    let Some(image) = group.launch().and_then(|launch| builder.plan.images.get(&images::key(launch))) else { return };
    let architecture = image.architecture.clone();
    let stored = stored.as_ref().filter(|stored| stored.architecture == architecture);
    let why = match offered {
        Ok(offered) if stored == Some(offered) => return,
        Ok(offered) if offered.architecture == architecture => {
            let was = stored.map_or("none", |stored| &stored.release);
            let details = vec![format!("~ program: {was} -> kubewright {}", offered.release)];
            let action =
                update(ActionKind::Publish, RUNNER, vec![], "it runs the release that has last updated the cluster".into());
            return builder.add(Action { details, ..action });
        }
        Ok(offered) => format!("this one is for {}", offered.architecture),
        Err(why) => why.clone(),
    };
    let (release, system) = (env!("CARGO_PKG_VERSION"), if architecture == "arm64" { "arm64" } else { "amd64" });
    let what = format!("the runner needs kubewright {release} for Linux on {architecture}, and {why}");
    let next = format!("set {PROGRAM_VARIABLE} to the file `kubewright` of kubewright-{release}-linux-{system}.tar.gz");
    let format = builder.input.recorded.compute_format_with(builder.input.cluster);
    let was_running =
        builder.input.previous.is_some_and(|previous| previous.runner.as_ref().map(|was| was.launch()) == Some(group.launch()));
    match stored {
        Some(stored) if stored.format >= format => {
            builder.plan.warnings.push(format!("{what}, so it keeps {}; {next}", stored.release));
        }
        // The program was lost with the store, which must not hold up the recovery of the cluster.
        None if was_running => builder.plan.warnings.push(format!("{what}, so it repairs nothing; {next}")),
        _ => builder.error(what, next),
    }
}
