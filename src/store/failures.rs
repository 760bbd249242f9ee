//! The record of the last run that had a failure, for `status` and `dump`.

use std::collections::VecDeque;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::cluster::{ClusterStore, JOURNAL};
use super::error::StoreError;
use super::lock::Lock;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FailedRun {
    /// The release.
    pub kubewright: String,
    pub command: String,
    pub ended: Timestamp,
    /// The first ones, with AWS's request ids.
    pub errors: Vec<String>,
    /// The last ones.
    pub events: VecDeque<String>,
}

fn locate() -> String {
    format!("{JOURNAL}/last-failure.json")
}

impl ClusterStore {
    pub async fn set_failed_run(&self, run: &FailedRun, lock: &Lock) -> Result<(), StoreError> {
        lock.check().await?;
        self.write_checked(&locate(), serde_json::to_vec_pretty(run).unwrap_or_default(), &[lock]).await
    }

    /// No command depends on it, so one that cannot be read counts as none.
    pub async fn failed_run(&self) -> Option<FailedRun> {
        serde_json::from_slice(&self.settler.read(&self.key(&locate())).await.ok()??.bytes).ok()
    }
}
