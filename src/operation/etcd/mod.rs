//! etcd: how it is, snapshots of it in the store, and putting one back.

mod before;
mod defrag;
pub(crate) mod events_etcd;
mod import;
pub(in crate::operation) mod majority;
pub(in crate::operation) mod recovery;
mod restore;
mod salvage;
mod save;
pub(in crate::operation) mod verify;

use std::collections::BTreeMap;

use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::cluster::KubernetesVersion;
use crate::digest::hex;
use crate::inspect::{self, EtcdStatus, Query};
use crate::observe::unreachable::refuse_blind;
use crate::operation::live::LiveCluster;
use crate::remedy::Fact;
use crate::run::{Env, OperationError};
use crate::store::{ClusterStore, Listed, Restore, Snapshot};

pub(in crate::operation) use before::{Next, saving_nodes};
pub use defrag::{Defrag, DefragMember, apply_defrag, prepare_defrag};
pub use import::etcd_import;
pub use recovery::request_recovery;
pub use restore::{RestorePlan, RestoreReport, apply_restore, prepare_restore};
pub(in crate::operation) use save::take_snapshot;
pub use save::{SnapshotReport, etcd_snapshot};

/// How etcd is.
#[derive(Debug, Serialize)]
pub struct EtcdReport {
    pub cluster: String,
    #[serde(flatten)]
    pub etcd: EtcdStatus,
    /// The size in bytes at which etcd stops taking writes.
    pub quota: Option<u64>,
    /// By slot, why a control plane did not say anything.
    pub silent: BTreeMap<String, String>,
    /// The newest usable snapshot of this cluster.
    pub newest: Option<Snapshot>,
    /// A restore that has not ended.
    pub restore: Option<Restore>,
    #[serde(skip)]
    pub has_quorum: Fact<bool>,
}

/// The snapshots of a cluster.
#[derive(Debug)]
pub struct SnapshotList {
    pub cluster: String,
    pub uid: String,
    /// The oldest first.
    pub snapshots: Vec<Listed>,
    pub location: String,
    pub restore: Option<Restore>,
}

impl LiveCluster {
    /// The spec that the machines have.
    fn applied(&self) -> &crate::cluster::Cluster {
        self.state.applied_model.as_ref().unwrap_or(&self.state.model)
    }

    fn node(&self, slot: &str) -> String {
        self.fleet.machines.get(slot).map(|machine| machine.node.clone()).unwrap_or_default()
    }

    fn instance(&self, slot: &str) -> String {
        self.fleet.machines.get(slot).map(|machine| machine.instance.clone()).unwrap_or_default()
    }

    /// The newest Kubernetes that writes into etcd: in the middle of an upgrade not that of the spec.
    async fn version(&self) -> KubernetesVersion {
        let said = self.ask_all(Query::Version, self.planes()).await.into_iter().flatten();
        said.filter_map(|json| inspect::served_version(&json, self.applied().kubernetes))
            .max()
            .unwrap_or(self.state.model.kubernetes)
    }

    /// Asks every member.
    async fn status(&self) -> Result<(EtcdStatus, BTreeMap<String, String>, Fact<bool>), OperationError> {
        let answers = self.ask_all(Query::EtcdStatus, self.fleet.members()).await;
        refuse_blind(&self.state.cluster, &answers)?;
        let unasked = crate::observe::unreachable::unasked(&answers);
        let (mut said, mut silent) = (vec![], BTreeMap::new());
        for (slot, answer) in self.fleet.members().iter().cloned().zip(answers) {
            match answer {
                Ok(text) if text.lines().any(|line| line.starts_with("local [{")) => said.push((slot, text)),
                Ok(_) => drop(silent.insert(slot, "etcd does not answer on it".to_owned())),
                Err(error) => drop(silent.insert(slot, error.cause)),
            }
        }
        let slots = self.fleet.machines.values().map(|machine| (machine.node.clone(), machine.slot.clone())).collect();
        let status = EtcdStatus::parse(&said, &slots);
        // A member that answers knows whether there is a quorum. Otherwise those that were not asked may have one.
        let has_quorum = match unasked.first() {
            Some(why) if said.is_empty() && unasked.len() * 2 > self.fleet.members().len() => Fact::Unknown(why.clone()),
            _ => Fact::Known(status.has_quorum()),
        };
        Ok((status, silent, has_quorum))
    }
}

/// Looks, and changes nothing.
pub async fn etcd_status(env: &Env, name: Option<&str>) -> Result<EtcdReport, OperationError> {
    let site = LiveCluster::open(env, &env.name(name).await?).await?;
    let (told, newest, restore) =
        futures::join!(site.status(), site.store.newest_snapshot(&site.state.uid), site.store.restore());
    let (etcd, silent, has_quorum) = told?;
    let newest = newest?;
    Ok(EtcdReport {
        cluster: site.state.cluster.clone(),
        etcd,
        quota: inspect::quota_of(site.applied()),
        silent,
        newest,
        restore: restore?,
        has_quorum,
    })
}

/// Reads the store alone.
pub async fn etcd_snapshots(env: &Env, name: Option<&str>) -> Result<SnapshotList, OperationError> {
    let name = env.name(name).await?;
    let (store, held) = env.held(&name).await?;
    let (snapshots, restore) = (store.snapshots().await?, store.restore().await?);
    Ok(SnapshotList { cluster: name, uid: held.state.uid, snapshots, location: format!("{}/etcd", store.location()), restore })
}

/// Reads a stored snapshot part by part, and compares it with its description at the end.
struct Reader<'a> {
    store: &'a ClusterStore,
    snapshot: &'a Snapshot,
    part: u32,
    size: u64,
    digest: Sha256,
}

impl<'a> Reader<'a> {
    fn new(store: &'a ClusterStore, snapshot: &'a Snapshot) -> Self {
        Self { store, snapshot, part: 0, size: 0, digest: Sha256::new() }
    }

    /// The next part with its number; `None` after the last, when all of it was as it should be. `Err(Ok(why))`: it is damaged.
    async fn next(&mut self) -> Result<Option<(u32, Vec<u8>)>, Result<String, OperationError>> {
        if self.part == self.snapshot.parts {
            let sum = hex(self.digest.clone().finalize());
            return match (self.size == self.snapshot.size, sum == self.snapshot.sha256) {
                (true, true) => Ok(None),
                (false, _) => Err(Ok(format!("it has {} bytes, its metadata says {}", self.size, self.snapshot.size))),
                (_, false) => Err(Ok(format!("its checksum is {sum}, its metadata says {}", self.snapshot.sha256))),
            };
        }
        self.part += 1;
        let read = self.store.part(&self.snapshot.id, self.part).await.map_err(|error| Err(error.into()))?;
        let bytes = read.ok_or_else(|| Ok(format!("part {} of {} is gone", self.part, self.snapshot.parts)))?;
        self.size += bytes.len() as u64;
        self.digest.update(&bytes);
        Ok(Some((self.part, bytes)))
    }

    /// Reads all of it.
    async fn check(mut self) -> Result<(), Result<String, OperationError>> {
        while self.next().await?.is_some() {}
        Ok(())
    }
}
