//! The records of the last run with a failure and of the last one without, for `status` and `dump`.

use std::collections::VecDeque;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::cluster::{ClusterStore, JOURNAL};
use super::error::StoreError;
use super::lock::Lock;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RunRecord {
    /// The release.
    pub kubewright: String,
    pub command: String,
    pub ended: Timestamp,
    /// The first actions that were planned.
    pub plan: Vec<String>,
    /// The first ones, with AWS's request ids.
    pub errors: Vec<String>,
    /// The last ones.
    pub events: VecDeque<String>,
}

impl RunRecord {
    pub const FAILED: &str = "last-failure.json";
    pub const SUCCEEDED: &str = "last-run.json";
}

impl ClusterStore {
    pub async fn set_run_record(&self, run: &RunRecord, lock: &Lock) -> Result<(), StoreError> {
        lock.check().await?;
        let file = if run.errors.is_empty() { RunRecord::SUCCEEDED } else { RunRecord::FAILED };
        self.write_checked(&format!("{JOURNAL}/{file}"), serde_json::to_vec_pretty(run).unwrap_or_default(), &[lock]).await
    }

    /// No command depends on a record, so one that cannot be read counts as none.
    pub async fn read_run_record(&self, file: &str) -> Option<RunRecord> {
        serde_json::from_slice(&self.settler.read(&self.key(&format!("{JOURNAL}/{file}"))).await.ok()??.bytes).ok()
    }
}
