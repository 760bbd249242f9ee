//! The members of the stand-in's etcd, replayed from the tasks that were done.

use super::*;
use crate::bootstrap::fake_etcd::FakeEtcd;

impl super::FakeNodes {
    /// Gives etcd this content.
    pub fn write_etcd(&self, data: &[u8]) {
        self.lock().etcd.write(data);
    }

    /// etcd's volumes were last written long ago, and lack so many revisions.
    pub fn age_etcd_volumes(&self, lacking: u64) {
        let etcd = &mut self.lock().etcd;
        (etcd.has_old_logs, etcd.revision) = (true, etcd.revision.saturating_sub(lacking));
    }

    /// What the etcd of a control plane holds.
    pub fn etcd_data(&self, slot: &str) -> Vec<u8> {
        self.lock().etcd.data(slot).to_vec()
    }

    /// Work on etcd in the order of the starts: its name and the slot.
    pub fn etcd_works(&self) -> Vec<(String, String)> {
        self.lock().works.clone()
    }

    /// What a real etcd would not have survived, and control planes that do not run.
    pub fn etcd_violations(&self) -> Vec<String> {
        self.lock().etcd.list_violations()
    }

    /// The next work of this name on this slot fails.
    pub fn fail_etcd(&self, work: &str, slot: &str, cause: &str) {
        self.lock().etcd_faults.push((work.into(), slot.into(), cause.into()));
    }

    /// Every member's database has `size` bytes, of which a compaction leaves `live`. `is_full` raises the alarm NOSPACE.
    pub fn fill_etcd(&self, size: u64, live: u64, is_full: bool) {
        self.lock().etcd.fill(size, live, is_full);
    }
}

/// Machines that joined etcd and were not removed are healthy members; the first leads until it gives that away.
pub(super) fn etcd(tasks: &[Asked], asked: &str, silent: &BTreeSet<String>, data: &FakeEtcd) -> String {
    let (mut members, mut leader): (Vec<(usize, &str)>, usize) = (vec![], 0);
    for (number, done) in tasks.iter().enumerate().filter(|(_, done)| done.succeeded == Some(true)) {
        let at = members.iter().position(|(_, name)| *name == done.instance);
        match (done.task, at) {
            (NodeTask::InitEtcd, None) => members = vec![(number + 1, &done.instance)],
            (NodeTask::JoinEtcd, None) => members.push((number + 1, &done.instance)),
            (NodeTask::Init, None) if done.peers.etcd.is_empty() => members = vec![(number + 1, &done.instance)],
            (NodeTask::JoinControlPlane, None) if done.peers.etcd.is_empty() => members.push((number + 1, &done.instance)),
            (NodeTask::Adopt, None) if done.ready_control_planes.contains(&done.slot) => {
                members.push((number + 1, &done.instance))
            }
            (NodeTask::RemoveMember, Some(at)) => drop(members.remove(at)),
            (NodeTask::MoveLeader, Some(_)) => {
                let other = members.iter().rev().find(|(_, name)| *name != done.instance);
                leader = other.map_or(leader, |(id, _)| *id);
            }
            _ => {}
        }
        let leads = |(id, name): &&(usize, &str)| *id == leader && !silent.contains(*name);
        if !members.iter().any(|member| leads(&member)) {
            leader = members.iter().find(|(_, name)| !silent.contains(*name)).map_or(0, |(id, _)| *id);
        }
    }
    let url = |name: &str| format!("https://{name}:2379");
    let list: Vec<_> =
        members.iter().map(|(id, name)| serde_json::json!({"ID": id, "name": name, "clientURLs": [url(name)]})).collect();
    let is_healthy = |name: &str| !silent.contains(name);
    let health = members.iter().map(|(_, name)| match is_healthy(name) {
        true if data.is_full => serde_json::json!({"endpoint": url(name), "health": false, "error": "Active Alarm(s): NOSPACE "}),
        health => serde_json::json!({"endpoint": url(name), "health": health}),
    });
    let alarms = Vec::from_iter(data.is_full.then(|| serde_json::json!({"memberID": leader, "alarm": 1})));
    let health: Vec<_> = health.collect();
    let status = |(id, name): &(usize, &str)| {
        serde_json::json!({"Endpoint": "fake", "Status": {
            "header": {"member_id": id, "revision": data.revision}, "version": etcd_of(tasks, name), "leader": leader, "dbSize": data.size(name),
            "dbSizeInUse": data.in_use(), "raftTerm": 2, "raftIndex": 100, "raftAppliedIndex": 100,
        }})
    };
    let all: Vec<_> = members.iter().map(status).collect();
    let own: Vec<_> = members.iter().filter(|(_, name)| *name == asked).map(status).collect();
    format!(
        "local {}\nmembers {}\nhealth {}\nstatus {}\nalarms {}\n",
        serde_json::json!(own),
        serde_json::json!({"members": list}),
        serde_json::json!(health),
        serde_json::json!(all),
        serde_json::json!({"alarms": alarms})
    )
}

/// What the etcd of an instance runs: kubeadm's own, or the patch that it was given.
fn etcd_of(tasks: &[Asked], instance: &str) -> String {
    let tag = |done: &Asked| match done.task {
        task if task.joins() || matches!(task, NodeTask::Adopt | NodeTask::Upgrade | NodeTask::UpgradeFirst) => {
            Some(policy(done.kubernetes?).etcd)
        }
        NodeTask::PatchEtcd => Some(bridge(done.kubernetes?)?.tag),
        _ => None,
    };
    let of = tasks.iter().filter(|done| done.succeeded == Some(true) && done.instance == instance);
    let newest = of.filter_map(tag).max_by_key(|tag| etcd_version(tag)).unwrap_or_default();
    newest.split('-').next().unwrap_or_default().to_owned()
}
