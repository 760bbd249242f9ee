//! What machines have after a life, replayed from the tasks that they were given.

use std::collections::{BTreeMap, BTreeSet};

use kubewright::task::NodeTask;

use crate::promises::rig::Rig;

/// Work that leaves no trace in the account, with its slot.
pub fn changed(rig: &Rig) -> BTreeSet<(NodeTask, String)> {
    let unseen = [
        NodeTask::Configure,
        NodeTask::Renew,
        NodeTask::Identify,
        NodeTask::Rekey,
        NodeTask::RotateCa,
        NodeTask::PublishCa,
        NodeTask::Encrypt,
        NodeTask::Network,
        NodeTask::ChangeRuntime,
        NodeTask::Refresh,
        NodeTask::Registries,
        NodeTask::Login,
        NodeTask::Customize,
        NodeTask::BeforeLeave,
        NodeTask::VirtualIp,
    ];
    let done =
        rig.world.nodes.inner.asked().into_iter().filter(|asked| asked.succeeded == Some(true) && unseen.contains(&asked.task));
    done.map(|asked| (asked.task, asked.slot)).collect()
}

/// At every moment every API server has the key of every Secret, and in the end only one.
pub fn secrets_stay_readable(rig: &Rig) -> Result<(), String> {
    let (mut servers, mut stored) = (BTreeMap::<String, Vec<String>>::new(), BTreeSet::new());
    for asked in rig.world.nodes.inner.asked().into_iter().filter(|asked| asked.succeeded == Some(true)) {
        match asked.task {
            NodeTask::Init | NodeTask::JoinControlPlane | NodeTask::Rekey => drop(servers.insert(asked.slot, asked.keys)),
            NodeTask::Encrypt => stored.clear(),
            _ => continue,
        }
        stored.extend(servers.values().map(|keys| keys[0].clone()));
        if servers.values().any(|keys| stored.iter().any(|key| !keys.contains(key))) {
            return Err(format!("Secrets have {stored:?}, API servers {servers:?}"));
        }
    }
    if servers.values().all(|keys| keys.len() == 1) { Ok(()) } else { Err(format!("a rotation is not finished: {servers:?}")) }
}

/// At every moment every machine trusts the CAs that sign for every other one, and in the end all have the same.
pub fn cas_stay_trusted(rig: &Rig) -> Result<(), String> {
    let mut machines = BTreeMap::new();
    for asked in rig.world.nodes.inner.asked() {
        if asked.task.joins() || asked.task == NodeTask::RotateCa {
            machines.insert(asked.slot, asked.cas);
        }
        let signers: BTreeSet<&String> = machines.values().flat_map(|(_, signers)| signers).collect();
        if asked.task == NodeTask::RotateCa
            && machines.values().any(|(trusted, _)| signers.iter().any(|ca| !trusted.contains(ca)))
        {
            return Err(format!("machines do not trust each other: {machines:?}"));
        }
    }
    let ends: BTreeSet<_> = machines.values().collect();
    if ends.len() > 1 { Err(format!("machines have different CAs: {machines:?}")) } else { Ok(()) }
}
