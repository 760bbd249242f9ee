//! Steps by which pods, traffic and volumes leave a Node, and the Node the cluster.

use std::time::Duration;

use serde_json::{Value, json};

use super::{List, MINUTE, Work, body};
use crate::cluster::DrainEnd;
use crate::recipe::kubeadm::Place;

const DRAIN: &str = "kubectl drain --ignore-daemonsets --delete-emptydir-data";
/// Seconds that pods which are deleted have at least, to end as they like to.
const FORCED: u32 = 300;
/// Seconds that volumes have to be detached. Kubernetes forces it after six minutes.
const DETACHED: u32 = 420;
const EXCLUDED: &str = crate::cluster::Marks::EXCLUDED;

pub(in crate::recipe) fn script(name: &str, place: Place<'_>, mut values: Value) -> Result<String, String> {
    let Place { cluster, group, machine } = place;
    let is_target = cluster.features.create_balancers() && group.takes_workloads() && !group.labels.contains_key(EXCLUDED);
    if let Some(values) = values.as_object_mut() {
        values.insert("node".into(), machine.node.as_str().into());
        values.insert("excluded".into(), if is_target { EXCLUDED } else { "" }.into());
        values.insert("detached".into(), detached(place).into());
    }
    body(name, values)
}

fn detached(place: Place<'_>) -> u32 {
    if place.cluster.features.volumes { DETACHED } else { 0 }
}

/// Time for a drain to end by itself, after the time that its pods have. It includes the wait for a restarted API server's clients.
fn limit(place: Place<'_>, seconds: u32) -> Duration {
    Duration::from_secs(u64::from(seconds) + u64::from(detached(place))) + 5 * MINUTE
}

pub(in crate::recipe) fn forget(list: &mut List, place: Place<'_>) -> Result<(), String> {
    list.named("forget", 2 * MINUTE, "kubectl delete node", Work::Elsewhere(script("forget", place, json!({}))?));
    Ok(())
}

pub(in crate::recipe) fn mark(list: &mut List, place: Place<'_>, verb: &'static str) -> Result<(), String> {
    list.add(verb, MINUTE, Work::Elsewhere(script("cordon", place, json!({"verb": verb}))?));
    Ok(())
}

pub(in crate::recipe) fn evict(list: &mut List, place: Place<'_>, force: bool) -> Result<(), String> {
    let seconds = place.group.rolling_update.drain_timeout;
    let (name, command, seconds) = match force {
        true => {
            ("delete-pods", "kubectl drain --ignore-daemonsets --delete-emptydir-data --disable-eviction", seconds.max(FORCED))
        }
        false => ("evict", DRAIN, seconds),
    };
    let values = json!({"timeout": seconds, "force": force.to_string()});
    list.named(name, limit(place, seconds), command, Work::Drain(script("evict", place, values)?));
    Ok(())
}

pub(in crate::recipe) fn leave(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let rolling = &place.group.rolling_update;
    let (seconds, force) = (rolling.drain_timeout, rolling.on_drain_timeout == DrainEnd::Force);
    let forced = seconds.max(FORCED);
    let values = json!({"timeout": seconds, "forced": forced, "force": force.to_string()});
    let limit = limit(place, if force { seconds.saturating_add(forced) } else { seconds });
    list.named("drain", limit, DRAIN, Work::Drain(script("drain", place, values)?));
    Ok(())
}
