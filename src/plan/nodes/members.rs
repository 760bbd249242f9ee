//! etcd on machines of its own: one member comes or goes at a time.
//!
//! Dead members go first, or the quorum would grow before them. Then new ones join, the API servers are pointed at those that stay, and only
//! then do live ones go.

use std::collections::BTreeSet;

use crate::change::{Change, Ref};
use crate::cluster::{Platform, Quorum, Role};
use crate::desired::{Machine, ResourceId, Slot};
use crate::plan::ActionId;
use crate::plan::action::{Call, Until, Work};
use crate::plan::builder::{Builder, Input};
use crate::plan::found::Found;
use crate::plan::nodes::dead::{first, why};
use crate::plan::nodes::leaving::{release, retire};
use crate::plan::nodes::{hosts, peers};
use crate::plan::nodes::{prepare, task, task_id};
use crate::recorded::NodePhase;
use crate::remedy::{self, Fact};
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// A machine that may have a member: one that was prepared may have been added.
struct Member<'a> {
    name: &'a str,
    slot: Slot,
    phase: NodePhase,
    /// Why it is as good as gone.
    dead: Option<String>,
}

fn recorded<'a>(input: &Input<'a>, found: &Found<'_>) -> Vec<Member<'a>> {
    if !input.cluster.has_etcd_apart() {
        return vec![];
    }
    let cluster = input.recorded.with_leaving(input.cluster);
    let each = input.recorded.nodes.iter().filter(|(_, node)| node.may_have_joined()).filter_map(|(name, node)| {
        let slot = Slot::read(name, cluster.region())
            .filter(|slot| cluster.group(&slot.group).is_some_and(|group| group.role == Role::Etcd))?;
        let instance = first(found, &ResourceId::Instance(name.clone())).filter(|one| one.id == node.instance);
        let of_host = input.observed.hosts.get(name).and_then(|host| host.dead.clone());
        Some(Member { name, slot, phase: node.phase, dead: instance.map_or_else(|| Some("is gone".into()), why).or(of_host) })
    });
    each.collect()
}

/// Slots of dead instances. They are given to nobody: each is the only record of its member.
pub fn dead(input: &Input<'_>, found: &Found<'_>) -> BTreeSet<Slot> {
    match input.cluster.platform {
        Platform::Ec2(_) => {
            recorded(input, found).into_iter().filter(|member| member.dead.is_some()).map(|member| member.slot).collect()
        }
        Platform::Hosts => BTreeSet::new(),
    }
}

pub fn follow(builder: &mut Builder<'_>) {
    if !builder.input.cluster.has_etcd_apart() {
        return;
    }
    let all = recorded(&builder.input, builder.found);
    let is_new = |one: &&Machine| one.role == Role::Etcd && builder.will_exist(one) && builder.phase(one) < NodePhase::Joined;
    let new: Vec<&Machine> = builder.desired.machines.iter().filter(is_new).collect();
    let (dead, live): (Vec<&Member<'_>>, Vec<&Member<'_>>) =
        all.iter().filter(|one| !builder.is_wanted(one.name)).partition(|one| one.dead.is_some());
    let mut runs = all.iter().any(|one| one.phase >= NodePhase::Joined && one.dead.is_none());
    let changes = !(new.is_empty() && dead.is_empty() && live.is_empty());
    if changes {
        check_quorum(builder, &all, runs);
    }
    prepare(builder, |role| matches!(role, Role::Bastion | Role::Etcd));
    let mut last = builder.members.clone();
    for member in dead {
        if runs {
            builder.remove_member(&mut last, member.name);
        }
        end(builder, &mut last, member);
    }
    for machine in new {
        let kind = if std::mem::replace(&mut runs, true) { NodeTask::JoinEtcd } else { NodeTask::InitEtcd };
        if kind == NodeTask::InitEtcd {
            last.extend(super::etcd_recovery::restore_first(builder, machine));
        }
        builder.then(&mut last, task(kind, &machine.name, vec![task_id(NodeTask::Prepare, &machine.name)]));
    }
    for member in live.iter().filter(|member| member.phase == NodePhase::Joined) {
        builder.then(&mut last, retire(member.name, UNWANTED));
    }
    peers::point(builder, &mut last, Role::ControlPlane, changes);
    for member in live {
        builder.remove_member(&mut last, member.name);
        end(builder, &mut last, member);
    }
    builder.members = last;
}

const UNWANTED: &str = "leaves etcd";

/// Without a quorum no member can come or go. A new etcd is begun only when no disk of the old one is left.
fn check_quorum(builder: &mut Builder<'_>, all: &[Member<'_>], runs: bool) {
    let name = &builder.input.cluster.name;
    let voters: Vec<&Member<'_>> = all.iter().filter(|one| one.phase == NodePhase::Joined).collect();
    let dead: Vec<&str> = voters.iter().filter(|one| one.dead.is_some()).map(|one| one.name).collect();
    let is_kept = |slot: &&str| match builder.input.cluster.platform {
        Platform::Ec2(_) => builder.exists(&ResourceId::Instance((*slot).into())),
        Platform::Hosts => builder.is_wanted(slot),
    };
    if dead.is_empty() || Quorum::full(voters.len()).less(dead.len()).is_kept() {
        return;
    }
    if !runs && !dead.iter().any(is_kept) {
        match builder.input.cluster.platform {
            Platform::Ec2(_) => {}
            Platform::Hosts => hosts::refuse_empty_etcd(builder),
        }
        return;
    }
    let text = format!("etcd may have no quorum without {}", dead.join(", "));
    match runs {
        // A restore onto those that are left gives it one again; the removal itself counts.
        true => {
            // AWS knows which instances are gone. A host that does not answer may only be out of reach.
            let has_quorum = match builder.input.cluster.platform {
                Platform::Ec2(_) => Fact::Known(false),
                Platform::Hosts => Fact::Unknown("no answer".into()),
            };
            let or = match remedy::restore(name, &has_quorum) {
                Some(restore) => format!(", or first run `{}`", restore.yes()),
                None => format!("; `{}` shows what is left", Suggest::EtcdStatus.of(name)),
            };
            builder.plan.warnings.push(format!("{text}: bring them back{or}"));
        }
        false => builder.error(text, "start them, then run the same command again"),
    }
}

fn end(builder: &mut Builder<'_>, last: &mut Vec<ActionId>, member: &Member<'_>) {
    match builder.input.cluster.platform {
        Platform::Ec2(_) => terminate(builder, last, member),
        Platform::Hosts => hosts::give_back(builder, last, member.name),
    }
}

fn terminate(builder: &mut Builder<'_>, last: &mut Vec<ActionId>, member: &Member<'_>) {
    let mut action = release(member.name, member.dead.as_deref().unwrap_or(UNWANTED));
    if let Some(instance) = builder.found.id(&action.resource).map(|id| Ref::Known(id.to_owned())) {
        let terminate = Call::Change(Change::TerminateInstance { instance: instance.clone() });
        action.work = Work::Calls(vec![terminate, Call::Wait(Until::InstanceTerminated, instance)]);
    }
    builder.then(last, action);
}
