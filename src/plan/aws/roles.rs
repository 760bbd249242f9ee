//! IAM roles and instance profiles. Permissions come before the add-ons that need them, and go after these.

use serde_json::Value;

use crate::change::{Change, Iam, Ref};
use crate::cluster::{Cluster, Role};
use crate::desired::roles::{self, POLICY, Permissions, ROLES};
use crate::desired::scaling::FIRST_SLOT;
use crate::desired::{Machine, ResourceId, Slot, boundary, pod_roles, tags};
use crate::observed::{IamRole, Instance};
use crate::plan::action::{Action, Call};
use crate::plan::builder::{Builder, await_id, create, create_id, update};
use crate::plan::drift::{BY_HAND, BY_SPEC, Drift};
use crate::plan::found::Found;
use crate::plan::nodes::addons;
use crate::plan::{ActionId, ActionKind};

pub fn name(builder: &Builder<'_>, role: Role) -> String {
    roles::name(&builder.input.cluster.name, builder.input.cluster.region(), role)
}

/// The name in IAM of a role or of an instance profile.
pub fn name_of(builder: &Builder<'_>, resource: &ResourceId) -> String {
    match resource {
        ResourceId::IamRole(role) | ResourceId::InstanceProfile(role) => name(builder, *role),
        other => {
            pod_roles::name(&builder.input.cluster.name, builder.input.cluster.region(), other.parts().1.unwrap_or_default())
        }
    }
}

fn permissions(builder: &Builder<'_>, cluster: &Cluster, resource: &ResourceId) -> Permissions {
    let (partition, account) = (&builder.input.recorded.partition, &builder.input.recorded.account);
    match resource {
        ResourceId::IamRole(Role::Runner) => Permissions {
            trust: roles::trust(partition),
            policy: builder.input.findings.runner.as_ref().map(|runner| runner.policy.clone()),
            managed: vec![],
        },
        ResourceId::IamRole(role) => Permissions {
            trust: roles::trust(partition),
            policy: roles::policy(cluster, *role, builder.input.uid, partition),
            managed: roles::managed(cluster, *role, partition),
        },
        ResourceId::PodRole(of) => {
            pod_roles::permissions(cluster, of, builder.input.uid, partition, &pod_roles::arns(partition, account))
                .unwrap_or_default()
        }
        _ => Permissions::default(),
    }
}

fn calls(name: &str, edits: impl IntoIterator<Item = Iam>) -> Vec<Call> {
    edits.into_iter().map(|edit| Call::Change(Change::Iam { name: name.to_owned(), edit })).collect()
}

/// What a machine of this role waits for.
pub fn ready(role: Role) -> [ActionId; 2] {
    let profile = ResourceId::InstanceProfile(role);
    [create_id(&profile), ActionKind::Fill.of(&profile)]
}

/// A profile stays as long as a machine has it, or that machine could never get one again.
pub fn stays(builder: &Builder<'_>, role: Role) -> bool {
    let profile = builder.found.id(&ResourceId::InstanceProfile(role));
    // One that was taken out of an Auto Scaling group is terminated by this plan.
    let is_leaving = |resource: &ResourceId| {
        resource
            .parts()
            .1
            .and_then(|slot| Slot::read(slot, builder.input.cluster.region()))
            .is_some_and(|slot| slot.n >= FIRST_SLOT)
    };
    let staying = || builder.found.instances.iter().filter(|(resource, _)| !is_leaving(resource)).flat_map(|(_, twins)| twins);
    let is_used = || staying().any(|instance| instance.profile.as_deref() == profile);
    let is_used_by_group = || role == Role::Node && super::scaling::may_have_former_profile(builder);
    roles::is_wanted(builder.input.cluster, role) || profile.is_some() && (is_used() || is_used_by_group())
}

pub fn grant(builder: &mut Builder<'_>) {
    warn_of_boundary(builder);
    let cluster = builder.input.cluster;
    for role in ROLES.into_iter().filter(|role| roles::is_wanted(cluster, *role)) {
        if !builder.exists(&ResourceId::IamRole(role)) {
            warn_of_pods(builder, role);
            new_role(builder, ResourceId::IamRole(role), vec![]);
        } else if !addons::only_leave(builder) {
            follow(builder, ResourceId::IamRole(role), vec![]);
        }
        fill_profile(builder, role);
    }
}

/// The roles that [`grant`] has left for afterwards.
pub fn withdraw(builder: &mut Builder<'_>) {
    for role in ROLES {
        let is_dropped = builder.input.previous.is_some_and(|previous| roles::is_wanted(previous, role))
            && !roles::is_wanted(builder.input.cluster, role);
        if is_dropped && stays(builder, role) {
            let how = if roles::asks(builder.input.cluster, role) { "" } else { ", without permissions," };
            builder
                .plan
                .warnings
                .push(format!("the IAM role {} stays{how} until the last machine that has it is replaced", name(builder, role)));
        }
        if stays(builder, role) && (addons::only_leave(builder) || !roles::is_wanted(builder.input.cluster, role)) {
            follow(builder, ResourceId::IamRole(role), addons::ids(&builder.plan));
        }
    }
}

/// IAM accepts permissions beyond a boundary, and then ignores them.
fn warn_of_boundary(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    if !boundary::is_named_by(cluster) {
        return;
    }
    for policy in boundary::uncovered_policies(cluster) {
        builder
            .plan
            .warnings
            .push(format!("the generated boundary does not cover {policy}; set iam.permissions_boundary to a policy that does"));
    }
    let Some(before) = builder.input.previous.map(boundary::spec_statements) else { return };
    if boundary::spec_statements(cluster).iter().any(|statement| !before.contains(statement)) {
        let warning = "new IAM statements take effect once the boundary has them too; `export iam-policy` prints it";
        builder.plan.warnings.push(warning.into());
    }
}

fn warn_of_pods(builder: &mut Builder<'_>, role: Role) {
    let cluster = builder.input.cluster;
    let open_to_pods = cluster.launches().filter(|(group, launch)| group.role == role && launch.metadata_hop_limit > 1);
    for (group, _) in open_to_pods.filter(|(group, _)| roles::is_for(cluster, group)) {
        builder
            .plan
            .warnings
            .push(format!("every pod of instance group {} can use its role: metadata_hop_limit is not 1", group.name));
    }
}

pub(crate) fn new_role(builder: &mut Builder<'_>, resource: ResourceId, after: Vec<ActionId>) {
    let (cluster, name) = (builder.input.cluster, name_of(builder, &resource));
    if builder.input.observed.roles.iter().any(|other| other.name == name) {
        let next = format!("check who owns it, and delete it:  aws iam get-role --role-name {name}");
        builder.error(format!("IAM role {name} exists and is not this cluster's"), next);
    }
    let (trust, boundary) = (permissions(builder, cluster, &resource).trust, boundary::choose(cluster, &resource));
    let empty = IamRole { trust: trust.clone(), boundary: boundary.clone(), ..IamRole::default() };
    let path = builder.input.cluster.iam.role_path.clone();
    let mut all = vec![Iam::CreateRole { trust, boundary, path, tags: tags::for_iam(&builder.tags(&resource, &[])) }];
    all.extend(edits(builder, cluster, &resource, &empty));
    let details = [name.clone()].into_iter().chain(all.iter().filter_map(line)).collect();
    builder.add(Action { details, ..create(resource, calls(&name, all), after) });
}

/// What makes a role that of a spec. A boundary is never taken away, nor a policy that no spec has named.
fn edits(builder: &Builder<'_>, cluster: &Cluster, role: &ResourceId, have: &IamRole) -> Vec<Iam> {
    let Permissions { trust, policy, managed } = permissions(builder, cluster, role);
    let mut all = vec![];
    all.extend(boundary::choose(cluster, role).filter(|arn| have.boundary.as_ref() != Some(arn)).map(Iam::SetBoundary));
    all.extend((have.trust != trust).then_some(Iam::SetTrust(trust)));
    if have.policy != policy {
        all.push(policy.map_or_else(|| Iam::DeletePolicy(POLICY.into()), Iam::PutPolicy));
    }
    all.extend(managed.iter().filter(|arn| !have.managed.contains(arn)).cloned().map(Iam::Attach));
    all.extend(
        have.managed.iter().filter(|arn| !managed.contains(arn) && was_named(builder, role, arn)).cloned().map(Iam::Detach),
    );
    all
}

fn was_named(builder: &Builder<'_>, role: &ResourceId, arn: &String) -> bool {
    let specs = [builder.input.cluster, builder.applied_or_begun(), &builder.input.recorded.model];
    specs.into_iter().any(|spec| permissions(builder, spec, role).managed.contains(arn))
}

fn line(edit: &Iam) -> Option<String> {
    let short = |arn: &str| arn.rsplit('/').next().unwrap_or_default().to_owned();
    Some(match edit {
        Iam::SetBoundary(arn) | Iam::CreateRole { boundary: Some(arn), .. } => format!("+ boundary {}", short(arn)),
        Iam::SetTrust(trust) if trust.pointer("/Statement/0/Principal/Federated").is_some() => {
            "~ trust policy: its service account alone".into()
        }
        Iam::SetTrust(_) => "~ trust policy: EC2 alone".into(),
        Iam::PutPolicy(policy) => {
            let statements = policy.get("Statement").and_then(Value::as_array).into_iter().flatten();
            let names: Vec<&str> = statements.filter_map(|statement| statement.get("Sid")?.as_str()).collect();
            if names.is_empty() { "+ inline policy".into() } else { format!("+ inline policy: {}", names.join(", ")) }
        }
        Iam::DeletePolicy(_) => "- inline policy".into(),
        Iam::Attach(arn) => format!("+ policy {}", short(arn)),
        Iam::Detach(arn) => format!("- policy {}", short(arn)),
        _ => return None,
    })
}

pub(crate) fn follow(builder: &mut Builder<'_>, resource: ResourceId, after: Vec<ActionId>) {
    let role = &resource;
    let Some(have) = builder.found.roles.get(&resource).and_then(|twins| twins.first()) else { return };
    let theirs =
        have.managed.iter().filter(|arn| !was_named(builder, role, arn)).map(|arn| ("detach-role-policy --policy-arn", arn));
    let inline = have.inline.iter().filter(|name| *name != POLICY).map(|name| ("delete-role-policy --policy-name", name));
    for (command, policy) in theirs.chain(inline).collect::<Vec<_>>() {
        let drift = Drift::new(&resource, &have.name, format!("policy {policy}"), "there", "not there");
        builder.left_alone(drift, format!("aws iam {command} {policy} --role-name {}", have.name));
    }
    let all = edits(builder, builder.input.cluster, role, have);
    if all.is_empty() {
        return;
    }
    let is_older = matches!(all.as_slice(), [Iam::PutPolicy(wanted)] if roles::is_as_released(have.policy.as_ref(), wanted));
    let gains_denial = all.iter().any(|edit| matches!(edit, Iam::PutPolicy(wanted) if roles::has_volume_denial(Some(wanted))));
    if gains_denial
        && !roles::has_volume_denial(have.policy.as_ref())
        && builder.input.previous.is_some_and(|before| before.features.volumes)
    {
        builder.plan.warnings.push(format!(
            "the EBS driver loses its access to volumes and snapshots without the tag {}=owned; tag those that you have imported",
            crate::desired::tags::of_kubernetes(&builder.input.cluster.name)
        ));
    }
    // The runner's policy also follows the release and the state's location, so a difference may be nobody's edit.
    let by_hand = !is_older
        && !resource.is_of_runner()
        && builder.was_finished(&resource)
        && builder.applied().into_iter().all(|spec| edits(builder, spec, role, have) == all);
    let why = match (is_older, resource.is_of_runner()) {
        (true, _) => "an earlier version wrote its policy",
        (false, true) => "`repair` needs other permissions",
        (false, false) => BY_SPEC,
    };
    let (details, reason) = (all.iter().filter_map(line).collect(), if by_hand { BY_HAND } else { why });
    let mut action =
        Action { details, after, ..update(ActionKind::Permissions, resource.clone(), calls(&have.name, all), reason.into()) };
    if by_hand {
        builder.drifted(
            &mut action,
            vec![Drift::new(&resource, &have.name, "what it allows", "something else", "as the spec says")],
        );
    }
    builder.add(action);
}

fn fill_profile(builder: &mut Builder<'_>, role: Role) {
    let (resource, name) = (ResourceId::InstanceProfile(role), name(builder, role));
    let after = vec![create_id(&ResourceId::IamRole(role))];
    let Some(have) = builder.found.profiles.get(&resource).and_then(|twins| twins.first()) else {
        let path = builder.input.cluster.iam.role_path.clone();
        let edits = [Iam::CreateProfile { path, tags: tags::for_iam(&builder.tags(&resource, &[])) }, Iam::AddRole];
        return builder.add(create(resource, calls(&name, edits), after));
    };
    if have.role.as_ref() != Some(&name) {
        let edits = have.role.clone().map(Iam::RemoveRole).into_iter().chain([Iam::AddRole]);
        let mut action = Action {
            after,
            ..update(ActionKind::Fill, resource.clone(), calls(&name, edits), "it does not contain its IAM role".into())
        };
        if builder.was_finished(&resource) {
            builder
                .drifted(&mut action, vec![Drift::new(&resource, &name, "role", have.role.as_deref().unwrap_or("none"), &name)]);
        }
        builder.add(action);
    }
}

/// The name of the cluster's own profile, where a machine is to have it.
pub fn profile(builder: &Builder<'_>, machine: &Machine) -> Option<String> {
    roles::is_for(builder.input.cluster, builder.group(machine)?).then(|| name(builder, machine.role))
}

/// A machine without a profile gets one where it stands.
pub fn associate(builder: &mut Builder<'_>, machine: &Machine, instance: &Instance) {
    if instance.profile.is_none()
        && !builder.is_dead(&machine.name)
        && let Some(profile) = profile(builder, machine)
    {
        let calls = vec![Call::Change(Change::AssociateProfile { instance: Ref::Known(instance.id.clone()), profile })];
        let after = ready(machine.role).into_iter().chain([await_id(&machine.id)]).collect();
        builder
            .add(Action { after, ..update(ActionKind::Profile, machine.id.clone(), calls, "gets its instance profile".into()) });
    }
}

/// One that has another profile does not.
pub fn behind(builder: &Builder<'_>, machine: &Machine, instance: &Instance) -> Option<String> {
    let is_other = Some(instance.profile.as_deref()?) != builder.found.id(&ResourceId::InstanceProfile(machine.role));
    (is_other && profile(builder, machine).is_some()).then(|| "has another instance profile".into())
}

/// IAM deletes neither a role nor a profile while something is in it, whoever put it there.
pub fn deletion(resource: &ResourceId, found: &Found<'_>) -> Vec<Call> {
    let profiles = found.profiles.get(resource).into_iter().flatten();
    let profiles =
        profiles.flat_map(|one| calls(&one.name, one.role.clone().map(Iam::RemoveRole).into_iter().chain([Iam::DeleteProfile])));
    let roles = found.roles.get(resource).into_iter().flatten().flat_map(|role| {
        let policies = role.inline.iter().cloned().map(Iam::DeletePolicy).chain(role.managed.iter().cloned().map(Iam::Detach));
        calls(&role.name, policies.chain([Iam::DeleteRole]))
    });
    profiles.chain(roles).collect()
}

/// IAM cannot move a role, and tokens name a role with its path.
pub(crate) fn refuse_other_path(builder: &mut Builder<'_>) {
    let state = builder.input.recorded;
    let [was, is] = [&state.model, builder.input.cluster].map(crate::desired::roles::path);
    if was != is && state.resources.keys().any(|id| matches!(id, ResourceId::IamRole(_) | ResourceId::PodRole(_))) {
        let what = format!("iam.role_path cannot be changed once the cluster has roles: {was} -> {is}");
        builder.error_at("iam.role_path", what, "revert it, or create another cluster");
    }
}
