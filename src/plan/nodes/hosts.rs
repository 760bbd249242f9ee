//! Hosts that come, are behind, or leave. No plan makes or ends one.

use crate::cluster::{Host, Quorum, Role};
use crate::desired::ResourceId;
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::observed::Observed;
use crate::plan::action::{Action, Behind, Call, Plan};
use crate::plan::aws::machines;
use crate::plan::builder::{Builder, create};
use crate::plan::nodes::leaving::{release, release_id, retire};
use crate::plan::nodes::peers;
use crate::plan::nodes::settings::{Follows, follows, other_runtime};
use crate::plan::nodes::{describe_drain, task, task_id};
use crate::plan::{ActionId, Blocker};
use crate::recorded::{KnownHost, NodePhase, State};
use crate::remedy::{self, Fact};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

const LEFT: &str = "was removed from the spec";
const REINSTALLED: &str = "was reset or reinstalled, and joins again";

impl<'a> Builder<'a> {
    /// Whether an earlier run has begun with a host.
    pub(crate) fn has_taken(&self, slot: &str) -> bool {
        self.input.recorded.resources.get(&ResourceId::Instance(slot.to_owned())).is_some_and(|record| record.complete)
    }

    /// Whether a control plane on a host answers, be it one that has left the spec.
    pub(crate) fn has_serving_host(&self) -> bool {
        self.hosts().any(|(slot, role, phase)| {
            role.serves_api() && (phase.serves() || phase == NodePhase::Drained) && !self.is_dead(slot)
        })
    }

    fn hosts(&self) -> impl Iterator<Item = (&'a str, Role, NodePhase)> + use<'a> {
        let state = self.input.recorded;
        state.hosts.iter().filter_map(|(slot, known)| Some((slot.as_str(), known.role, state.nodes.get(slot)?.phase)))
    }
}

pub(crate) fn take(builder: &mut Builder<'_>) {
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        let (Some(seen), Some(known)) = (builder.input.observed.hosts.get(slot), builder.input.recorded.hosts.get(slot)) else {
            continue;
        };
        if !builder.has_taken(slot) {
            let system = known.host.private_address.as_ref().map(|address| format!("{address}  {}", seen.system));
            let details = system.into_iter().chain(seen.changes.clone()).collect();
            builder.add(Action { details, ..create(machine.id.clone(), vec![Call::Complete], vec![]) });
        }
        let mut reasons = seen.behind.clone();
        // A roll that was killed has drained it, and not given it its settings yet.
        let has = builder
            .input
            .recorded
            .nodes
            .get(slot)
            .filter(|node| node.phase == NodePhase::Drained)
            .and_then(|node| node.settings.as_ref());
        let is_untold = has.zip(builder.told.get(machine.group.as_str())).is_some_and(|(has, (wants, _))| has != wants);
        reasons
            .extend((is_untold || follows(builder, machine) == Follows::Replaced).then(|| "settings of the kubelet".to_owned()));
        // That change brings all the rest.
        if let Some(runtime) = other_runtime(builder, machine, seen.runtime) {
            reasons = vec![runtime];
        }
        if !reasons.is_empty() {
            builder.plan.behind.push(Behind { group: machine.group.clone(), slot: slot.clone(), reasons });
        }
    }
    machines::summarise(builder);
}

/// Dead hosts that left the spec go before others join: etcd takes no member while one is missing.
pub(crate) fn forget_dead(builder: &mut Builder<'_>) {
    let (cluster, serves) = (builder.input.cluster, builder.has_serving_host());
    let planes: Vec<&str> =
        builder.hosts().filter(|(_, role, phase)| role.serves_api() && phase.serves()).map(|(slot, ..)| slot).collect();
    if !serves && planes.iter().any(|slot| builder.is_wanted(slot)) {
        return builder
            .error("no control-plane node answers", "bring one back; or remove all of them from the spec, and name new ones");
    }
    if !serves && !planes.is_empty() && !cluster.has_etcd_apart() {
        refuse_empty_etcd(builder);
    }
    let mut last = vec![];
    for (slot, role, phase) in builder.hosts().filter(|(_, role, _)| role.joins()) {
        if builder.is_wanted(slot) || !builder.is_dead(slot) {
            continue;
        }
        if serves && phase >= NodePhase::Prepared {
            if role == cluster.etcd_role() {
                builder.remove_member(&mut last, slot);
            }
            let is_former = Slot::is_former(slot);
            let details =
                vec![if is_former { REINSTALLED } else { "its pods are rescheduled: make sure that it is powered off" }.into()];
            builder.then(&mut last, Action { details, ..task(NodeTask::Forget, slot, vec![]) });
        }
        give_back(builder, &mut last, slot);
    }
    builder.members = last;
}

/// Live hosts go after all other work, one after the other: nobody is pointed at them, then pods, member and Node go, then the host is reset.
pub(crate) fn let_go(builder: &mut Builder<'_>) {
    keep_quorum(builder);
    let mut last: Vec<ActionId> = builder.plan.actions.iter().map(|action| action.id.clone()).collect();
    let going: Vec<_> =
        builder.hosts().filter(|(slot, ..)| !builder.is_wanted(slot) && !builder.has(&release_id(slot))).collect();
    for (slot, ..) in going.iter().filter(|(.., phase)| (NodePhase::Serving..NodePhase::Leaving).contains(phase)) {
        builder.then(&mut last, retire(slot, LEFT));
    }
    let changes =
        builder.hosts().any(|(slot, role, phase)| role.serves_api() && (phase < NodePhase::Serving || !builder.is_wanted(slot)));
    peers::point(builder, &mut last, Role::Node, changes);
    peers::point(builder, &mut last, Role::ControlPlane, false);
    super::virtual_ip::follow(builder, &mut last);
    for (slot, role, phase) in going {
        // One that is only prepared may be in the middle of its join.
        if phase >= NodePhase::Prepared && role.joins() {
            let details = describe_drain(builder, slot);
            let disruptive = Some("its pods move to other nodes".into());
            builder.then(&mut last, Action { details, disruptive, ..task(NodeTask::Drain, slot, vec![]) });
            if role == builder.input.cluster.etcd_role() {
                builder.remove_member(&mut last, slot);
            }
        }
        give_back(builder, &mut last, slot);
    }
}

/// Hosts may only be out of reach, and one failed attempt to reach them must not cost etcd's data.
pub(crate) fn refuse_empty_etcd(builder: &mut Builder<'_>) {
    if let Some(command) = builder.input.options.abandon_command {
        let start = builder.input.findings.newest_snapshot.as_ref().map_or("with an empty etcd", |_| "from a snapshot");
        builder.error(
            format!("no host that has etcd's data answers, so the new ones would start {start}"),
            format!("bring one back; or, if they are gone for good:  {command}"),
        );
    }
}

/// etcd itself refuses to give up its quorum, but only after the host is drained and looks as if it had left.
fn keep_quorum(builder: &mut Builder<'_>) {
    let role = builder.input.cluster.etcd_role();
    let members = builder.hosts().filter(|(_, of, _)| *of == role);
    let (staying, going): (Vec<_>, Vec<_>) = members.partition(|(slot, ..)| builder.is_wanted(slot));
    let Some((first, ..)) = going.iter().find(|(slot, _, phase)| phase.serves() && !builder.is_dead(slot)) else { return };
    let dead: Vec<&str> = staying.iter().map(|(slot, ..)| *slot).filter(|slot| builder.is_dead(slot)).collect();
    if !dead.is_empty() && !Quorum::full(staying.len()).less(dead.len()).is_kept() {
        let dead = dead.join(", ");
        builder.error(
            format!("etcd would lose its quorum without host {first}: there is no answer from {dead}"),
            format!("bring {dead} back, or remove it from the spec as well"),
        );
    }
}

pub(crate) fn give_back(builder: &mut Builder<'_>, last: &mut Vec<ActionId>, slot: &str) {
    match builder.input.recorded.hosts.get(slot).filter(|_| builder.is_dead(slot)) {
        Some(_) if Slot::is_former(slot) => {}
        Some(known) => {
            let is_there =
                |(other, host): (&String, &KnownHost)| builder.is_wanted(other) && is_same_way(&host.host, &known.host);
            let is_taken = builder.input.recorded.hosts.iter().any(is_there);
            builder.plan.kept.extend(unreset(slot, known, is_taken));
        }
        None => builder.then(last, task(NodeTask::Reset, slot, vec![])),
    }
    builder.then(last, release(slot, if Slot::is_former(slot) { REINSTALLED } else { LEFT }));
}

/// Whether SSH leads to one machine for both.
fn is_same_way(a: &Host, b: &Host) -> bool {
    let shares_address = a.private_address.is_some() && a.private_address == b.private_address;
    shares_address || (&a.ssh.address, a.ssh.port, &a.bastion) == (&b.ssh.address, b.ssh.port, &b.bastion)
}

/// What is still on a host that is forgotten without a reset; nothing where a member of the cluster has taken its address.
fn unreset(slot: &str, known: &KnownHost, is_taken: bool) -> Option<Blocker> {
    let whose = match known.role {
        Role::ControlPlane => "the cluster's keys, binaries, pods, and any data of etcd",
        Role::Etcd => "etcd's key and data, and binaries",
        Role::Node | Role::Bastion | Role::Runner => "its kubelet's key, binaries, pods and their data",
    };
    let next = remedy::reset(&known.host.way(), &known.host.name, &Fact::Known(is_taken))?;
    Some(Blocker { kind: "host".into(), id: slot.into(), whose: whose.into(), next })
}

/// Resets every host: workers, then control planes, then etcd. With `abandon` a dead one is forgotten as it is.
pub fn delete(state: &State, observed: &Observed, abandon: bool) -> Plan {
    let mut plan = Plan { cluster: state.cluster.clone(), uid: state.uid.clone(), on_hosts: true, ..Plan::default() };
    let mut before = vec![];
    for role in [Role::Node, Role::ControlPlane, Role::Etcd] {
        let earlier = before.clone();
        for (slot, known) in state.hosts.iter().filter(|(_, known)| known.role == role) {
            let mut after = earlier.clone();
            match observed.hosts.get(slot).and_then(|seen| seen.dead.as_ref()) {
                None if Slot::is_former(slot) => {}
                None => {
                    plan.actions.push(task(NodeTask::Reset, slot, after));
                    after = vec![task_id(NodeTask::Reset, slot)];
                }
                Some(_) if abandon => plan.kept.extend(unreset(slot, known, false)),
                Some(why) => {
                    plan.errors.push(Diagnostic::new(format!("host {slot} cannot be reset: {why}")).next(format!(
                        "bring it back; or:  {}",
                        Suggest::DeleteCluster.of(&state.cluster).flag("--abandon").yes()
                    )))
                }
            }
            before.push(release_id(slot));
            plan.actions.push(Action { after, reasons: vec![], ..release(slot, "") });
        }
    }
    plan
}
