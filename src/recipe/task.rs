//! The steps of any task on any machine: those of a Node, and what a host, a machine of etcd or a registry adds.

use serde_json::{Value, json};

use super::kubeadm::Place;
use super::node::steps;
use super::steps::{List, Step};
use super::{Bundle, Fleet, addons, customization, hosts, members, peers, registries};
use crate::cluster::{Machines, When};
use crate::inspect::Applied;
use crate::task::NodeTask;

pub(crate) fn steps_of(task: NodeTask, fleet: &Fleet, place: Place<'_>, bundle: Option<&Bundle>) -> Result<Vec<Step>, String> {
    let Place { cluster, group, .. } = place;
    let mut list = List(vec![]);
    super::events_etcd::add_check(&mut list, task, place)?;
    let has_registries = !cluster.registries.is_empty() && group.role.has_kubelet();
    match (&group.machines, task) {
        // A later bundle may bring further programs.
        (Machines::Hosts(_), NodeTask::Prepare | NodeTask::Fetch | NodeTask::ChangeRuntime) => {
            hosts::claim(&mut list, fleet, place, bundle)?
        }
        // An adopted cluster with expired certificates is renewed before its first update.
        (Machines::Hosts(_), NodeTask::Renew) if group.role.serves_api() => super::adoption::install_crictl(&mut list, place)?,
        // The reset of an earlier version does not know what this one adds.
        (Machines::Hosts(_), NodeTask::Maintain | NodeTask::Customize) => hosts::claim(&mut list, fleet, place, None)?,
        (Machines::Hosts(_), NodeTask::VirtualIp) if place.machine.virtual_ip.is_some() => {
            hosts::claim(&mut list, fleet, place, None)?
        }
        (Machines::AutoScaling { .. }, NodeTask::JoinWorker) if !cluster.has_zone() => {
            super::scaling::programs::follow_api(&mut list, place)?
        }
        (_, NodeTask::JoinWorker) if !cluster.has_zone() => peers::planes(&mut list, place, false)?,
        (Machines::Hosts(_) | Machines::Instances { .. } | Machines::AutoScaling { .. }, _) => {}
    }
    if matches!(task, NodeTask::Prepare | NodeTask::ChangeRuntime) && has_registries {
        registries::write(&mut list, "mirrors", cluster, Some(group.settings.runtime))?;
    }
    match task {
        NodeTask::Addons | NodeTask::AllAddons => return addons::steps(fleet, task == NodeTask::AllAddons, &place.machine.parts),
        NodeTask::BootstrapData => return super::scaling::steps(fleet),
        NodeTask::InitEtcd | NodeTask::JoinEtcd => members::join(&mut list, fleet, place, task == NodeTask::InitEtcd)?,
        _ => list.0.extend(steps(task, place, &fleet.pki, bundle)?),
    }
    if matches!(task, NodeTask::Prepare | NodeTask::Customize) {
        super::metrics_firewall::add_step(&mut list, fleet)?;
    }
    if task == NodeTask::Prepare && (!cluster.ssh.authorized_keys.is_empty() || place.machine.runner_key.is_some()) {
        super::logins::others(&mut list, place)?;
    }
    if task.joins() && place.machine.peers.loopback.is_some() {
        peers::loopback(&mut list, place)?;
    }
    // A join that is tried again empties the kubelet's folder.
    if task.joins() && has_registries && group.role.joins() {
        registries::write(&mut list, "registries", cluster, None)?;
    }
    if task == NodeTask::Adopt {
        hosts::claim(&mut list, fleet, place, None)?;
    }
    if task.ends_join() {
        customization::at(&mut list, place, When::AfterJoin)?;
    }
    Ok(list.0)
}

/// The script of [`crate::inspect::Query::Applied`]. A task whose secrets are not set counts as not done.
pub(crate) fn query_applied(fleet: &Fleet, place: Place<'_>) -> Result<String, String> {
    let describe = |task: NodeTask, steps: Vec<Step>| {
        let describe_step = |step: Step| json!({"name": step.name, "hashes": ([vec![step.hash], step.released].concat())});
        json!({"name": task.as_str(), "steps": Vec::from_iter(steps.into_iter().map(describe_step))})
    };
    let mut tasks = Vec::from_iter(
        Applied::TASKS.into_iter().filter_map(|task| Some(describe(task, steps_of(task, fleet, place, None).ok()?))),
    );
    // A join writes the logins by a step of its own, and a later change by `Login`.
    let mut at_join = List(vec![]);
    if super::authentication::write_file(&mut at_join, place).is_ok() {
        let mut never_changed = describe(NodeTask::Login, at_join.0);
        if let Some(steps) = never_changed.get_mut("steps").and_then(Value::as_array_mut) {
            steps.push(json!({"name": "login", "hashes": [""]}));
        }
        tasks.push(never_changed);
    }
    let peers = &place.machine.peers;
    let values = json!({
        "tasks": tasks, "api_name": place.cluster.api_internal_name(), "serves_api": place.group.role.serves_api(),
        "has_planes": !peers.planes.is_empty(), "has_etcd": !peers.etcd.is_empty(),
    });
    super::steps::body("applied", values)
}

/// The manifests of the built-in add-ons by file name, for tests that give them to a real API server.
#[cfg(feature = "stand-ins")]
pub fn manifests_of(cluster: &crate::cluster::Cluster) -> Result<Vec<(String, String)>, String> {
    addons::rendered(cluster)
}

/// A step with its prelude, for tests that run it against real programs. It defines `main`, and does not call it.
#[cfg(feature = "stand-ins")]
pub fn script_of(task: NodeTask, fleet: &Fleet, slot: &str, name: &str) -> Result<String, String> {
    use super::steps::{Work, body};

    let machine = fleet.machines.get(slot).ok_or("there is no such machine")?;
    let group = fleet.group_of(machine).ok_or("there is no such group")?;
    let steps = steps_of(task, fleet, Place { cluster: &fleet.cluster, group, machine }, None)?;
    let prelude = body("prelude", json!({"step": name, "hash": "", "run": "test", "take": "yes", "factor": 1}))?;
    match steps.into_iter().find(|step| step.name == name).map(|step| step.work) {
        Some(Work::Now(script) | Work::Unit(script)) => Ok(format!("{prelude}own\n{script}")),
        _ => Err(format!("the task has no script {name}")),
    }
}
