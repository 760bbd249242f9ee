//! Render: the files that bootstrap would put on each machine, without touching one.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::{Cluster, Peers};
use crate::desired::machines::node_name;
use crate::desired::{self, ResourceId, Slot};
use crate::recipe::{Machine, render};
use crate::recorded::State;
use crate::run::{Env, OperationError};

/// The files that bootstrap would put on each machine, by path; secrets are left out.
pub async fn render_files(
    env: &Env,
    name: Option<&str>,
    spec: Option<Cluster>,
) -> Result<BTreeMap<String, Vec<u8>>, OperationError> {
    let (cluster, state) = match spec {
        Some(mut cluster) => {
            let held = env.store(&cluster.name)?.load().await?;
            held.iter().for_each(|held| cluster.follow(&held.state.model));
            (cluster, held.map(|held| held.state))
        }
        None => {
            let name = env.name(name).await?;
            let (_, held) = env.held(&name).await?;
            (held.state.model.clone(), Some(held.state))
        }
    };
    let machines = machines_of(&cluster, state.as_ref());
    render(&cluster, &machines, None).map_err(OperationError::Failed)
}

/// Machines of a spec: as they are recorded, the others with named holes.
fn machines_of(cluster: &Cluster, state: Option<&State>) -> Vec<Machine> {
    let none = BTreeSet::new();
    let recorded = |slot: &str| state.and_then(|state| state.resources.get(&ResourceId::Instance(slot.to_owned())));
    desired::machines::machines(cluster, &none, &none, &BTreeMap::new())
        .into_iter()
        .filter(|machine| machine.role.has_kubelet())
        .map(|machine| {
            let slot = machine.slot.to_string();
            let record = recorded(&slot);
            let host =
                cluster.hosts().map(|(_, host)| host).find(|host| Slot::of_host(&machine.group, &host.name) == machine.slot);
            let unknown = Peers { etcd: vec!["<address of each member>".into()], ..Peers::default() };
            Machine {
                host: host.cloned(),
                peers: state.map_or(unknown, |state| state.peers(cluster, machine.role)),
                node: record
                    .map(|record| node_name(&record.id))
                    .or(host.map(|host| host.name.as_str()))
                    .unwrap_or_default()
                    .into(),
                instance: record.map_or_else(|| "<instance id>".into(), |record| record.id.clone()),
                private_address: record
                    .and_then(|record| record.private_address.clone())
                    .unwrap_or_else(|| "<private address>".into()),
                public_address: record.and_then(|record| record.public_address.clone()),
                group: machine.group,
                zone: machine.slot.zone,
                slot,
                ..Default::default()
            }
        })
        .collect()
}
