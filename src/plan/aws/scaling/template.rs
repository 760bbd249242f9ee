//! The launch template of a group, and the machines that were launched from another.

use super::call;
use crate::change::{Asg, Ref, TemplateRequest};
use crate::cluster::{InstanceGroup, Launch, Role};
use crate::desired::machines::digest;
use crate::desired::scaling::Template;
use crate::desired::{ResourceId, roles, tags};
use crate::observed::{Member, ScalingGroup};
use crate::plan::action::{Action, Behind};
use crate::plan::aws::{images, machines};
use crate::plan::builder::{Builder, create, create_id};

fn wanted(builder: &Builder<'_>, group: &InstanceGroup, launch: &Launch) -> Option<Template> {
    let theirs = builder.their_groups.get(group.name.as_str()).map(Vec::as_slice).unwrap_or_default();
    let template = Template::of(builder.input.cluster, group, launch, &builder.plan.images.get(&images::key(launch))?.id, theirs);
    Some(template.trusting(builder.input.recorded.trust.as_deref()))
}

/// Whether a template stays. It also does while the image of its group is not known.
pub(in crate::plan) fn is_wanted(builder: &Builder<'_>, name: &str) -> bool {
    let group = name.split('/').next().and_then(|group| builder.input.cluster.group(group));
    let launch = group.and_then(|group| Some((group, group.launch().filter(|_| group.scaling().is_some())?)));
    launch.is_some_and(|(group, launch)| wanted(builder, group, launch).is_none_or(|template| template.to_string() == name))
}

/// Whether a group that names an instance profile has machines of an earlier template, which may have the cluster's profile.
pub(in crate::plan) fn may_have_former_profile(builder: &Builder<'_>) -> bool {
    let mut groups = builder.input.cluster.scaled().filter(|(_, launch, _)| launch.instance_profile.is_some());
    groups.any(|(group, launch, _)| {
        let wanted = wanted(builder, group, launch).map(|template| template.lasting);
        let mut members = builder.found.scaling_group(&group.name).into_iter().flat_map(|have| &have.members);
        members.any(|member| member.template.as_deref().and_then(Template::read).map(|template| template.lasting) != wanted)
    })
}

/// `None`: the plan has an error about the group's image.
pub(super) fn ensure(builder: &mut Builder<'_>, group: &InstanceGroup, launch: &Launch) -> Option<Template> {
    let (cluster, template) = (builder.input.cluster, wanted(builder, group, launch)?);
    let (resource, own_group) = (template.id(), ResourceId::SecurityGroup(Role::Node));
    let have = builder.found.id(&resource);
    let image = builder.plan.images.get(&images::key(launch))?.clone();
    let of_machines = super::members::list_tags(builder, &group.name);
    let data = TemplateRequest {
        image: image.id.clone(),
        machine_type: launch.machine_type.clone(),
        security_groups: machines::security_groups(builder, &group.name, Role::Node),
        public_address: cluster.is_public(group),
        ipv6_address: cluster.network.is_dual_stack(),
        key_name: machines::key_name(&cluster.name, builder.input.uid),
        user_data: builder.input.user_data.get(&group.name).cloned().unwrap_or_default(),
        ca: Ref::Ca,
        root_device: image.root_device,
        volume_gib: launch.volume.size_gib,
        volume_kind: launch.volume.kind.clone(),
        volume_tuning: launch.volume.tuning.clone(),
        instance_profile: launch
            .instance_profile
            .clone()
            .unwrap_or_else(|| roles::name(&cluster.name, cluster.region(), Role::Node)),
        metadata_hop_limit: launch.metadata_hop_limit,
        tags: of_machines,
    };
    builder.plan.launches.insert(group.name.clone(), (data.clone(), vec![]));
    if have.is_some() && builder.exists(&own_group) {
        return Some(template);
    }
    // One that exists names a security group that was deleted.
    let action = write(builder, &template, &data);
    let details = vec![format!("{} ({}), {} GiB {}", image.name, image.id, launch.volume.size_gib, launch.volume.kind)];
    builder.add(Action { details, after: vec![create_id(&own_group)], ..action });
    super::refusals::key(builder, &group.name, launch);
    Some(template)
}

/// Creates a template, in the place of one that has its name.
pub(super) fn write(builder: &Builder<'_>, template: &Template, request: &TemplateRequest) -> Action {
    let (resource, name) = (template.id(), template.name(&builder.input.cluster.name));
    let stale = builder.found.id(&resource).map(|id| Asg::DeleteTemplate(Ref::Known(id.to_owned())));
    let tags = builder.tags(&resource, &[(tags::CONTENT, &content_digest(request))]);
    let edits = stale.into_iter().chain([Asg::CreateTemplate { data: Box::new(request.clone()), tags }]);
    create(resource, edits.map(|edit| call(&name, edit)).collect(), vec![])
}

/// All that a template holds, but for the ids that a first plan does not know.
pub(in crate::plan) fn content_digest(request: &TemplateRequest) -> String {
    let known = TemplateRequest { security_groups: vec![], ..request.clone() };
    digest(&serde_json::json!([TemplateRequest::REVISION, known]).to_string())
}

/// Notes the machines that a rolling update has to replace, and tells how many.
pub(super) fn behind(builder: &mut Builder<'_>, group: &InstanceGroup, wanted: &Template, have: &ScalingGroup) -> usize {
    let types = group.scaling().map(|scaling| scaling.machine_types.as_slice()).unwrap_or_default();
    let reasons = |member: &Member| {
        let made = match member.template.as_deref().and_then(Template::read) {
            Some(was) if was.kubernetes != wanted.kubernetes => {
                Some(format!("Kubernetes {} -> {}", was.kubernetes, wanted.kubernetes))
            }
            Some(was) if was.lasting == wanted.lasting => None,
            _ => Some("its image, volume, CAs or settings differ".to_owned()),
        };
        let kind = (!types.contains(&member.machine_type))
            .then(|| format!("machine type {} -> {}", member.machine_type, types.join(", ")));
        made.into_iter().chain(kind).collect::<Vec<_>>()
    };
    let staying = have.members.iter().filter(|one| one.is_pending() || one.serves() && group.zones().contains(&one.zone));
    let all = staying.map(|member| Behind { group: group.name.clone(), slot: member.id.clone(), reasons: reasons(member) });
    let before = builder.plan.behind.len();
    builder.plan.behind.extend(all.filter(|behind| !behind.reasons.is_empty()));
    builder.plan.behind.len() - before
}
