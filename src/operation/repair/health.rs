//! Reads the health of all machines from EC2, the Nodes and etcd. It changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::diagnosis::find_causes;
use super::evidence::{ClusterHealth, Fault, MachineHealth};
use crate::apply::NodeInputs;
use crate::bootstrap::Connection;
use crate::cloud::optional::or_poorer;
use crate::cluster::{Platform, Quorum, Role};
use crate::desired::Slot;
use crate::desired::machines::node_name;
use crate::health::Mark;
use crate::inspect::{self, Etcd, Member, Query, SeenNode};
use crate::observe::unreachable::refuse_blind;
use crate::observe::{account, scaling};
use crate::observed::{Instance, Observed};
use crate::operation::upgrade::look_around;
use crate::plan::aws::etcd_volumes::list_surviving;
use crate::plan::nodes::etcd_recovery::list_stranded;
use crate::recorded::{NodePhase, State};
use crate::remedy::Fact;
use crate::run::keys::require_pki;
use crate::run::opened::Opened;
use crate::run::{Env, OperationError};

/// etcd has its quorum if this is all that is unknown.
const NO_API: &str = "no API server lists the Nodes";

type Faulty = Option<(Fault, String)>;

/// Also returns what could not be read.
pub(super) async fn read_health(
    env: &Env,
    opened: &Opened,
    state: &State,
) -> Result<(ClusterHealth, Option<String>), OperationError> {
    let mut observed = observe_machines(env, opened, state).await?;
    let ((impaired, events), warning) = match state.model.platform {
        Platform::Ec2(_) => or_poorer(futures::try_join!(opened.cloud.unreachable(), opened.cloud.retirements()))?,
        Platform::Hosts => Default::default(),
    };
    let mut machines = list_machines(state, &observed);
    for machine in machines.iter_mut().filter(|machine| machine.fault.is_none()) {
        let since = impaired.get(&machine.instance);
        machine.is_impaired = since.is_some();
        machine.fault = since.map(|since| (Fault::Unhealthy { since: since.parse().ok() }, "fails EC2's status check".into()));
    }
    let pki = require_pki(&opened.store, state).await?;
    let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: true };
    let live = env.reach(Arc::clone(&opened.cloud), state, &inputs, &observed.instances);
    let has_quorum = ask_cluster(&live, &mut machines).await?;
    for machine in machines.iter_mut().filter(|machine| state.nodes.get(&machine.slot).is_some_and(|node| node.is_taken_out())) {
        machine.mark.take_if(|mark| *mark == Mark::Cordon);
    }
    find_causes(opened, state, live, &mut machines).await?;
    for machine in machines.iter_mut().filter(|machine| machine.fault.is_none()) {
        machine.fault = events.get(&machine.instance).map(|event| (Fault::Retiring, format!("has the scheduled event {event}")));
    }
    let is_restorable = has_quorum == Fact::Known(false) && {
        observed.etcd_volumes = account::etcd_volumes(opened.cloud.as_ref(), Some(state)).await?;
        has_all_writes(state, &observed)
    };
    let can_replace_only_member = has_one_member_with_volume(state, &observed);
    let mut planes = machines.iter().filter(|machine| machine.role == Role::ControlPlane);
    let lacks_api_servers = has_quorum == Fact::Unknown(NO_API.into()) && planes.all(|plane| plane.has(Fault::Terminated));
    Ok((
        ClusterHealth { machines, lacks_api_servers, has_quorum, is_restorable, can_replace_only_member, now: env.clock.now() },
        warning,
    ))
}

fn has_one_member_with_volume(state: &State, observed: &Observed) -> bool {
    let [(_, node)] = state.list_members()[..] else { return false };
    let instance = observed.instances.iter().find(|one| one.id == node.instance);
    instance.is_some_and(|instance| observed.etcd_volumes.iter().any(|volume| volume.belongs_to(instance)))
        && !state.model.groups_of(state.model.etcd_role()).any(|group| group.run_workloads)
}

/// Whether an update would restore etcd from the volumes of a majority. Nobody's stopped instance is terminated for it.
fn has_all_writes(state: &State, observed: &Observed) -> bool {
    let members = state.list_members();
    let live = observed.instances.iter().filter(|one| one.is_live() && members.iter().any(|(_, node)| node.instance == one.id));
    let stranded = list_stranded(state, observed).into_iter().filter(|(_, instance)| instance.runs()).count();
    let volumes = list_surviving(observed, Instance::is_live).len() + stranded;
    live.count() == stranded && Quorum { voters: members.len(), healthy: volumes }.is_kept()
}

async fn observe_machines(env: &Env, opened: &Opened, state: &State) -> Result<Observed, OperationError> {
    let cloud = opened.cloud.as_ref();
    let (instances, scaling_groups) = futures::try_join!(account::machines(cloud, state), scaling::groups(cloud, state))?;
    let listed = BTreeSet::from_iter(instances.iter().map(|instance| &instance.id));
    if state.nodes.values().all(|node| listed.contains(&node.instance)) {
        return Ok(Observed { instances, scaling_groups, ..Observed::default() });
    }
    // An instance that is not listed may be new, or may only have lost its tags.
    Box::pin(look_around(env, opened, state)).await
}

/// Those that have come into service, with the faults that their instances' states show.
fn list_machines(state: &State, observed: &Observed) -> Vec<MachineHealth> {
    let instances = BTreeMap::from_iter(observed.instances.iter().map(|instance| (&instance.id, instance)));
    let counted = state.nodes.iter().filter_map(|(slot, node)| {
        let Slot { group, zone, .. } = Slot::read(slot, &state.region)?;
        let role = state.model.group(&group)?.role;
        let fault = judge_instance(instances.get(&node.instance).copied());
        let machine = MachineHealth { fault, ..MachineHealth::new(slot, &node.instance, (&group, &zone), role) };
        (role == Role::Bastion || node.phase >= NodePhase::Serving).then_some(machine)
    });
    let scaled = observed.scaling_groups.iter().flat_map(|group| {
        group
            .members
            .iter()
            .filter(|member| member.serves())
            .map(|member| MachineHealth::new(&member.id, &member.id, (group.instance_group(), &member.zone), Role::Node))
    });
    counted.chain(scaled).collect()
}

fn judge_instance(instance: Option<&Instance>) -> Faulty {
    let Some(instance) = instance.filter(|instance| instance.is_live()) else {
        return Some((Fault::Terminated, "is terminated".into()));
    };
    // A shutdown from inside may be a person's too. Only the reasons that begin with `Server.` are AWS's own.
    let by_aws = instance.reason.as_ref().filter(|reason| reason.starts_with("Server."));
    instance.is_stopped().then(|| match by_aws {
        Some(reason) => (Fault::StoppedByAws, format!("was stopped by AWS ({reason})")),
        None => (Fault::StoppedByPerson, "is stopped".into()),
    })
}

/// Adds the faults that the cluster sees, and returns whether etcd has its quorum.
async fn ask_cluster(live: &Connection, machines: &mut [MachineHealth]) -> Result<Fact<bool>, OperationError> {
    let fleet = &live.fleet;
    let of_role = |role| machines.iter().filter(move |machine| machine.role == role);
    let running =
        |role| Vec::from_iter(of_role(role).filter(|machine| machine.fault.is_none()).map(|machine| machine.slot.clone()));
    let (planes, members) = (running(Role::ControlPlane), running(fleet.cluster.etcd_role()));
    if members.len() * 2 < of_role(fleet.cluster.etcd_role()).count() {
        return Ok(Fact::Known(false));
    }
    if of_role(Role::Bastion).next().is_some() && running(Role::Bastion).is_empty() {
        return Ok(Fact::Unknown("its bastion does not run".into()));
    }
    // Each member is asked, because one that is cut off takes all others for unhealthy.
    let answers = live.ask_all(Query::Etcd, &members).await;
    refuse_blind(&fleet.cluster.name, &answers)?;
    let views = answers.iter().flatten().map(|text| Etcd::parse(text)).filter(|etcd| etcd.health).filter_map(|etcd| etcd.members);
    let Some(members) = views.max_by_key(|members| count_votes(members).healthy) else {
        return Ok(Fact::Unknown("no etcd member reports the health of the others".into()));
    };
    if !count_votes(&members).is_kept() {
        return Ok(Fact::Known(false));
    }
    if planes.is_empty() {
        return Ok(Fact::Unknown(NO_API.into()));
    }
    let nodes = match live.api_through(planes).list(inspect::list_nodes()).await {
        Ok(nodes) => nodes,
        Err(error) => return Ok(Fact::Unknown(format!("{NO_API}: {}", error.cause))),
    };
    let nodes = BTreeMap::from_iter(nodes.iter().map(|node| (node.name.as_str(), node)));
    for machine in machines {
        let name = node_name(&machine.instance);
        let (node, member) = (nodes.get(name).copied(), members.iter().find(|member| member.name == name));
        add_cluster_view(machine, node, member);
    }
    Ok(Fact::Known(true))
}

/// An alarm makes etcdctl call every member unhealthy, and no new machine would clear it.
fn votes(member: &Member) -> bool {
    member.healthy || !member.alarms().is_empty()
}

fn count_votes(members: &[Member]) -> Quorum {
    let voters = || members.iter().filter(|member| !member.learner);
    Quorum { voters: voters().count(), healthy: voters().filter(|member| votes(member)).count() }
}

fn add_cluster_view(machine: &mut MachineHealth, node: Option<&SeenNode>, member: Option<&Member>) {
    // A new machine would lack the pod network too.
    let is_down = |node: &&SeenNode| !node.ready && !node.message.contains("NetworkPluginNotReady");
    let of_node =
        node.filter(is_down).map(|node| (Fault::Unhealthy { since: node.since }, format!("is not Ready ({})", node.message)));
    let of_member = member.filter(|member| !member.learner && !votes(member));
    let of_member = of_member.map(|_| (Fault::Unhealthy { since: None }, "has an unhealthy etcd member".into()));
    // A machine of an Auto Scaling group may still be joining.
    let is_deleted = node.is_none() && machine.role.joins() && machine.slot != machine.instance;
    machine.fault =
        machine.fault.take().or(of_node).or(of_member).or(is_deleted.then(|| (Fault::NodeDeleted, "has no Node".into())));
    machine.mark = node.and_then(|node| Mark::find(node.skips_repair, node.unschedulable));
    machine.votes = member.is_some_and(|member| !member.learner && votes(member));
}
