//! Key pair and instances: what to make, what is behind, what is missing.

mod room;

use crate::cluster::{Platform, without_comment};
use crate::plan::nodes::logins;

use std::collections::{BTreeMap, BTreeSet};

use crate::change::{Change, Ref, RunInstance};
use crate::cluster::Role;
use crate::cluster::scaling::name_capacity_type;
use crate::desired::machines::set_etcd_size;
use crate::desired::{Machine, ResourceId, Slot, tags};
use crate::observed::Instance;
use crate::observed::InstanceState;
use crate::plan::action::{Behind, Call, GroupSummary, Until};
use crate::plan::aws::{firewall, images, roles};
use crate::plan::builder::{Builder, await_id, create, create_id, update};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::found::Found;
use crate::plan::nodes::settings::{Follows, follows};
use crate::plan::nodes::task_id;
use crate::plan::{ActionId, ActionKind};
use crate::recorded::{NodePhase, State};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// Slots of machines that are about to end: their Nodes are gone, or may be, so that nothing but a new machine replaces them.
pub fn closed_slots(found: &Found<'_>, recorded: &State) -> BTreeSet<Slot> {
    let leaves = |resource: &ResourceId, instance: &Instance| {
        let ResourceId::Instance(slot) = resource else { return false };
        recorded.nodes.get(slot).is_some_and(|node| node.phase == NodePhase::Leaving && node.instance == instance.id)
    };
    let first = found.instances.iter().filter_map(|(resource, twins)| Some((resource, *twins.first()?)));
    first
        .filter(|(resource, instance)| leaves(resource, instance))
        .filter_map(|(resource, instance)| slot_of(resource, instance))
        .collect()
}

/// Slots of live instances.
pub fn taken_slots(found: &Found<'_>) -> BTreeSet<Slot> {
    let slots = found.instances.iter().filter_map(|(resource, twins)| slot_of(resource, twins.first()?));
    // Tags are enough for a detached worker's slot, so it never counts as a machine of the spec.
    slots.filter(|slot| slot.n < crate::desired::scaling::FIRST_SLOT).collect()
}

/// The slot that an instance lives in.
pub fn slot_of(resource: &ResourceId, instance: &Instance) -> Option<Slot> {
    let ResourceId::Instance(text) = resource else { return None };
    Slot::read(text, &instance.zone).filter(|slot| slot.zone == instance.zone || Slot::is_host(text))
}

/// Name of the cluster's key pair: a key pair is found by name, so the uid keeps two clusters of one name apart.
pub fn key_name(cluster: &str, uid: &str) -> String {
    format!("{cluster}-{}", uid.get(..8).unwrap_or(uid))
}

pub fn key_pair(builder: &mut Builder<'_>) {
    let resource = ResourceId::KeyPair;
    let name = key_name(&builder.input.cluster.name, builder.input.uid);
    let public_key = builder.input.cluster.ssh.public_key.clone();
    let import = |builder: &Builder<'_>| {
        let tags = builder.tags(&resource, &[]);
        Call::Change(Change::ImportKeyPair { name: name.clone(), public_key: public_key.clone(), tags })
    };
    match builder.found.key_pairs.get(&resource).and_then(|twins| twins.first()) {
        None => {
            let call = import(builder);
            builder.add(create(resource, vec![call], vec![]));
        }
        Some(have) if have.public_key.as_deref().is_some_and(|old| !same_key(old, &public_key)) => {
            let calls = vec![Call::Change(Change::DeleteKeyPair { name: have.name.clone() }), import(builder)];
            let asked = builder
                .applied()
                .iter()
                .any(|cluster| have.public_key.as_deref().is_some_and(|old| same_key(old, &cluster.ssh.public_key)));
            let by_hand = !asked && builder.was_finished(&resource);
            let reason = if by_hand { BY_HAND } else { "ssh.public_key changed" };
            let mut action = update(ActionKind::Replace, resource.clone(), calls, reason.into());
            action.details = vec!["~ public key of new machines".into()];
            if let (true, Some(before)) = (by_hand, builder.input.previous) {
                let is = logins::short(have.public_key.as_deref().unwrap_or_default());
                let drift = Drift::new(&resource, &have.id, "public key", is, logins::short(&before.ssh.public_key));
                builder.drifted(&mut action, vec![drift]);
            }
            builder.add(action);
        }
        Some(_) => {}
    }
}

fn same_key(one: &str, other: &str) -> bool {
    without_comment(one) == without_comment(other)
}

/// Tags of instances that live, by group; launch settings are not among them, they tell what was true at launch.
pub fn live_tags(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let owned = tags::of_kubernetes(&cluster.name);
    for (group, launch) in cluster.launches() {
        let mut extra = vec![(tags::GROUP, group.name.as_str()), ("kubewright.io/role", group.role.as_str())];
        if group.role.joins() {
            extra.push((&owned, "owned"));
        }
        // What the group says counts more than what the cluster says; of ours it can say nothing.
        let mut tags = builder.shared_tags(&extra);
        tags.extend(launch.tags.clone());
        builder.live_tags.insert(&group.name, tags);
    }
}

/// Refuses another port for machines that were told theirs when they were made: nobody would get in any more.
fn keep_port(builder: &mut Builder<'_>) {
    let recorded = builder.input.recorded;
    let (was, is) = (builder.input.previous.unwrap_or(&recorded.model).ssh.port, builder.input.cluster.ssh.port);
    let is_machine = |resource: &ResourceId| matches!(resource, ResourceId::Instance(_));
    if was == is || !recorded.resources.keys().any(is_machine) {
        return;
    }
    let mut next = format!("revert it to {was}");
    if recorded.nodes.values().all(|node| node.phase < NodePhase::Serving) {
        let name = &builder.input.cluster.name;
        next += &format!("; or, as no machine has joined yet:  {}", Suggest::DeleteCluster.of(name).yes());
    }
    builder.error(format!("ssh.port cannot be changed while there are machines: {was} -> {is}"), next);
}

/// `stranded` are the members of etcd without a quorum. Their slots are filled last, because they end only once the other successors run.
pub fn instances(builder: &mut Builder<'_>, stranded: &[(&String, &Instance)]) {
    keep_port(builder);
    let is_stranded = |machine: &&Machine| stranded.iter().any(|(slot, _)| **slot == machine.name);
    let (last, first): (Vec<_>, Vec<_>) = builder.desired.machines.iter().partition(is_stranded);
    compare_instances(builder, first.clone());
    crate::plan::nodes::etcd_recovery::terminate_stranded(builder, stranded, &first);
    compare_instances(builder, last);
    room::check(builder);
    room::spread(builder);
    summarise(builder);
}

fn compare_instances(builder: &mut Builder<'_>, machines: Vec<&Machine>) {
    let mut after = BTreeMap::new();
    for machine in machines {
        let slot = &machine.name;
        if let Some(instance) = builder.found.instances.get(&machine.id).and_then(|twins| twins.first()) {
            // What replaces a dead one is as the spec says.
            if !builder.is_dead(slot) {
                behind(builder, machine, instance);
            }
            mend(builder, machine, instance);
            starting(builder, machine, instance);
            roles::associate(builder, machine, instance);
            continue;
        }
        if machine.role.serves_api() && builder.waits_for_roll(&machine.slot) {
            if !builder.is_dead(slot) {
                builder.plan.warnings.push(format!("{slot} is launched after the dead control-plane nodes are replaced"));
            }
            continue;
        }
        let lost = builder.input.recorded.nodes.get(slot).filter(|node| node.phase.serves());
        let gone = lost
            .map(|node| &node.instance)
            .or_else(|| builder.input.recorded.resources.get(&machine.id).map(|record| &record.id));
        let reason = match (gone, builder.input.previous.and_then(|previous| previous.group(&machine.group))) {
            (Some(id), _) if builder.ends(&machine.id, id) => format!("instead of {id}"),
            (Some(id), _) => format!("{id} is gone"),
            (None, Some(before)) => {
                let count = builder.group(machine).map_or(0, |group| group.slot_count());
                let closed = builder.slots.closed.iter().filter(|closed| closed.group == machine.group);
                let closed: Vec<String> = closed.map(ToString::to_string).collect();
                match (before.slot_count() == count, closed.is_empty()) {
                    (false, _) => format!("count {} -> {count}", before.slot_count()),
                    (true, true) => "missing".into(),
                    (true, false) => format!("replaces {}", closed.join(", ")),
                }
            }
            (None, None) if builder.input.previous.is_some() => "new instance group".into(),
            (None, None) => String::new(),
        };
        let after =
            after.entry((&machine.subnet, machine.role)).or_insert_with(|| before(builder, &machine.subnet, machine.role));
        let mut after = after.clone();
        after.extend(builder.planned(vec![task_id(NodeTask::Forget, slot)]));
        let stranded = gone.filter(|id| machine.role.has_static_pods() && builder.ends(&machine.id, id));
        after.extend(stranded.map(|id| crate::plan::nodes::dead::end_id(&machine.id, id)));
        create_instance(builder, machine, after, reason);
    }
}

pub(crate) fn summarise(builder: &mut Builder<'_>) {
    let mut have_by_group = BTreeMap::<&str, u32>::new();
    let counts = |slot: &&Slot| match builder.input.cluster.platform {
        Platform::Ec2(_) => true,
        Platform::Hosts => builder.has_taken(&slot.to_string()),
    };
    for slot in builder.slots.taken.iter().filter(counts) {
        *have_by_group.entry(&slot.group).or_default() += 1;
    }
    let mut behind_by_group = BTreeMap::<&str, u32>::new();
    for behind in &builder.plan.behind {
        *behind_by_group.entry(&behind.group).or_default() += 1;
    }
    builder.plan.groups = builder
        .input
        .cluster
        .groups
        .iter()
        .map(|group| GroupSummary {
            name: group.name.clone(),
            role: group.role.as_str().into(),
            machine_type: group.launch().map(|launch| launch.machine_type.clone()).unwrap_or_default(),
            have: have_by_group.get(group.name.as_str()).copied().unwrap_or(0),
            want: group.slot_count(),
            behind: behind_by_group.get(group.name.as_str()).copied().unwrap_or(0),
        })
        .collect();
}

fn create_instance(builder: &mut Builder<'_>, machine: &Machine, after: Vec<ActionId>, reason: String) {
    let cluster = builder.input.cluster;
    let Some(group) = builder.group(machine) else { return };
    let Some((launch, made_from)) = group.launch().zip(machine.made_from.as_ref()) else { return };
    let Some(image) = builder.plan.images.get(&images::key(launch)).cloned() else { return };
    let mut tags = builder.live_tags.get(group.name.as_str()).cloned().unwrap_or_default();
    tags.extend(builder.own_tags(&machine.id).map(|(key, value)| (key.to_owned(), value)));
    tags.insert(tags::MADE_FROM.into(), made_from.as_str().to_owned());
    let request = RunInstance {
        image: image.id.clone(),
        machine_type: launch.machine_type.clone(),
        subnet: builder.their_subnet(machine).map_or_else(|| builder.id_of(&machine.subnet), |id| Ref::Known(id.clone())),
        security_groups: security_groups(builder, &machine.group, machine.role),
        public_address: machine.public_address,
        ipv6_address: cluster.network.is_dual_stack(),
        key_name: key_name(&cluster.name, builder.input.uid),
        user_data: builder.input.user_data.get(&group.name).cloned().unwrap_or_default(),
        runner_key: cluster.runner.as_ref().map(|_| Ref::RunnerKey),
        root_device: image.root_device,
        volume_gib: launch.volume.size_gib,
        volume_kind: launch.volume.kind.clone(),
        volume_tuning: launch.volume.tuning.clone(),
        etcd_volume: cluster.etcd_volume_of(machine.role).cloned(),
        instance_profile: launch.instance_profile.clone().or_else(|| roles::profile(builder, machine)),
        metadata_hop_limit: launch.metadata_hop_limit,
        source_dest_check: machine.source_dest_check,
        spot: launch.spot,
        tags,
    };
    let this = Ref::Id(machine.id.clone());
    let mut calls = vec![
        Call::Change(Change::RunInstance { token: String::new(), request: Box::new(request) }),
        Call::Wait(Until::InstanceRunning, this.clone()),
    ];
    if !machine.source_dest_check {
        calls.push(Call::Change(Change::ModifySourceDestCheck { instance: this, value: false }));
    }
    let mut action = create(machine.id.clone(), calls, after);
    let spot = if launch.spot { " Spot" } else { "" };
    action.details = vec![format!("{}{spot}  {} ({})  {}", launch.machine_type, image.name, image.id, machine.slot.zone)];
    action.details.extend(launch.public.then(|| PUBLIC.into()));
    action.reasons.extend((!reason.is_empty()).then_some(reason));
    builder.push(action);
}

pub(crate) const PUBLIC: &str = "with public addresses";

pub(crate) fn security_groups(builder: &Builder<'_>, group: &str, role: Role) -> Vec<Ref> {
    let theirs = builder.their_groups.get(group).into_iter().flatten().cloned().map(Ref::Known);
    [builder.id_of(&ResourceId::SecurityGroup(role))].into_iter().chain(theirs).collect()
}

/// What a new machine of this subnet and role waits for.
pub(crate) fn before(builder: &Builder<'_>, subnet: &ResourceId, role: Role) -> Vec<ActionId> {
    let routes = builder.desired.network.route_tables.iter().filter(|table| table.subnets.contains(subnet));
    let mut before: Vec<ActionId> = routes
        .flat_map(|table| [create_id(&table.id), await_id(&table.default_route), ActionKind::Routes.of(&table.id)])
        .collect();
    // Rules first: a machine must not stand for a moment with other rules than its own.
    before.extend(builder.desired.security_groups.iter().map(|group| firewall::rules_id(group.role)));
    before.extend([create_id(subnet), create_id(&ResourceId::KeyPair), ActionKind::Replace.of(&ResourceId::KeyPair)]);
    before.push(create_id(&ResourceId::SecurityGroup(role)));
    before.extend(roles::ready(role));
    // Records that belong to somebody else must stop the run before a machine costs money.
    before.push(create_id(&ResourceId::Records));
    builder.planned(before)
}

fn behind(builder: &mut Builder<'_>, machine: &Machine, instance: &Instance) {
    let Some(group) = builder.group(machine) else { return };
    let Some((launch, made_from)) = group.launch().zip(machine.made_from.as_ref()) else { return };
    let mut reasons = vec![];
    if let Some(image) = builder.plan.images.get(&images::key(launch))
        && image.id != instance.image
    {
        reasons.push(format!("image {} -> {}", instance.image, image.id));
    }
    if launch.machine_type != instance.machine_type {
        reasons.push(format!("machine type {} -> {}", instance.machine_type, launch.machine_type));
    }
    if group.scaling().is_none() && launch.spot != instance.spot {
        reasons.push(format!("capacity type {} -> {}", name_capacity_type(instance.spot), name_capacity_type(launch.spot)));
    }
    if let (Some(was), Some(is)) = (&instance.subnet, builder.their_subnet(machine))
        && was != is
        && !is.is_empty()
    {
        reasons.push(format!("subnet {was} -> {is}"));
    }
    reasons.extend(roles::behind(builder, machine, instance));
    let runtime = crate::plan::nodes::settings::other_runtime(builder, machine, None);
    let is_explained = runtime.is_some();
    reasons.extend(runtime);
    if let Some(tag) = instance.tags.get(tags::MADE_FROM) {
        // The tag tells only the settings of the first day.
        let is_live = is_explained || matches!(follows(builder, machine), Follows::Already | Follows::Live);
        // Nor does it tell a key that was changed on the running machine.
        let state = builder.input.recorded;
        let is_rekeyed = state
            .nodes
            .get(&machine.name)
            .is_some_and(|node| node.login.is_some() || state.has_other_keys(node, builder.input.cluster));
        let grown = super::etcd_volumes::find_grown_size(builder, instance).and_then(|size| set_etcd_size(tag, size));
        let differences = made_from.differences(grown.as_ref().unwrap_or(tag)).into_iter();
        let differences = differences.filter(|(key, ..)| !((key == "settings" && is_live) || (key == "key" && is_rekeyed)));
        reasons.extend(differences.map(|(key, was, is)| format!("{key} {was} -> {is}")));
    }
    if !reasons.is_empty() {
        builder.plan.behind.push(Behind { group: group.name.clone(), slot: machine.name.clone(), reasons });
    }
}

/// A machine that an earlier run made has no public address before it runs.
fn starting(builder: &mut Builder<'_>, machine: &Machine, instance: &Instance) {
    if instance.state == InstanceState::Pending {
        let calls = vec![Call::Wait(Until::InstanceRunning, Ref::Known(instance.id.clone()))];
        builder.add(update(ActionKind::Await, machine.id.clone(), calls, "it is starting".into()));
    }
}

/// What can be set right without a new machine.
fn mend(builder: &mut Builder<'_>, machine: &Machine, instance: &Instance) {
    if instance.source_dest_check.is_some_and(|have| have != machine.source_dest_check) {
        let value = machine.source_dest_check;
        let calls = vec![Call::Change(Change::ModifySourceDestCheck { instance: Ref::Known(instance.id.clone()), value })];
        let by_hand = builder.was_finished(&machine.id);
        let reason = if by_hand { BY_HAND } else { "differs in the account" };
        let mut action = update(ActionKind::SourceDestCheck, machine.id.clone(), calls, reason.into());
        action.details = vec![format!("~ source/dest check {} -> {value}", !value)];
        if by_hand {
            let word = |on: bool| if on { "on" } else { "off" };
            let drift = Drift::new(&machine.id, &instance.id, "source/dest check", word(!value), word(value));
            builder.drifted(&mut action, vec![drift]);
        }
        builder.add(action);
    }
    // There is no call for it in a plan: who may reach a machine is decided when it is made.
    let wanted = security_groups(builder, &machine.group, machine.role);
    let Some(wanted) = wanted.iter().map(Ref::known).collect::<Option<BTreeSet<&str>>>() else { return };
    let by_spec =
        |tag: &String| machine.made_from.iter().flat_map(|wanted| wanted.differences(tag)).any(|(key, ..)| key == "groups");
    if wanted != instance.security_groups.iter().map(String::as_str).collect()
        && builder.was_finished(&machine.id)
        && !instance.tags.get(tags::MADE_FROM).is_some_and(by_spec)
    {
        let wanted = Vec::from_iter(wanted).join(" ");
        let drift = Drift::new(&machine.id, &instance.id, "security groups", instance.security_groups.join(", "), &wanted);
        let next = format!("aws ec2 modify-instance-attribute --instance-id {} --groups {wanted}", instance.id);
        builder.left_alone(drift, next);
    }
}
