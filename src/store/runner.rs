//! The runner's program, its SSH key and its report. `templates/scaling/runner.py` reads the first two by these names.

use futures::{StreamExt, TryStreamExt};
use serde::de::DeserializeOwned;

use super::cluster::{ClusterStore, SECRETS};
use super::error::StoreError;
use super::lock::Lock;
use super::snapshots::PART;
use crate::recorded::{RunnerProgram, RunnerReport};

pub(super) const RUNNER: &str = "runner";
/// The name of the secret.
pub const RUNNER_KEY: &str = "runner.key";
const PROGRAM: &str = "runner/program.json";
const REPORT: &str = "runner/report.json";
/// Parts that are uploaded at the same time.
const AT_ONCE: usize = 4;

pub struct RunnerObjects {
    /// `None`: there is none, or one of its parts is missing.
    pub program: Option<RunnerProgram>,
    pub has_key: bool,
}

fn list_parts(program: &RunnerProgram) -> impl Iterator<Item = String> {
    (1..=program.parts).map(|number| format!("{RUNNER}/{}.{number:04}", program.sha256))
}

impl ClusterStore {
    /// Reads no secret, so it works for whoever may not read the cluster's keys.
    pub async fn find_runner_objects(&self) -> Result<RunnerObjects, StoreError> {
        let directory = self.key(RUNNER);
        let (program, keys, secrets) =
            futures::try_join!(self.read_json(PROGRAM), self.settler.list(&directory), self.secret_names())?;
        let is_whole =
            |program: &RunnerProgram| program.parts > 0 && list_parts(program).all(|name| keys.contains(&self.key(&name)));
        Ok(RunnerObjects { program: program.filter(is_whole), has_key: secrets.iter().any(|name| name == RUNNER_KEY) })
    }

    /// The description is written after the parts, and older parts go last, so the runner always finds a whole program.
    pub async fn store_runner_program(&self, program: &RunnerProgram, bytes: &[u8], lock: &Lock) -> Result<(), StoreError> {
        let locks = [lock];
        let mut uploads = vec![];
        for (name, part) in list_parts(program).zip(bytes.chunks(PART)) {
            uploads.push(async move { self.write_checked(&name, part.to_vec(), &locks).await });
        }
        futures::stream::iter(uploads).buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        self.write_checked(PROGRAM, serde_json::to_vec_pretty(program).unwrap_or_default(), &locks).await?;
        let kept = Vec::from_iter(list_parts(program).chain([PROGRAM, REPORT].map(String::from)).map(|name| self.key(&name)));
        self.remove_runner_objects_except(&kept, lock).await
    }

    pub async fn remove_runner_objects(&self, lock: &Lock) -> Result<(), StoreError> {
        self.remove_runner_objects_except(&[], lock).await?;
        lock.check().await?;
        self.settler.discard(&self.key(&format!("{SECRETS}/{RUNNER_KEY}"))).await
    }

    async fn remove_runner_objects_except(&self, kept: &[String], lock: &Lock) -> Result<(), StoreError> {
        for key in self.settler.list(&self.key(RUNNER)).await?.iter().filter(|key| !kept.contains(key)) {
            lock.hold().confirm().await?;
            self.settler.discard(key).await?;
        }
        Ok(())
    }

    pub async fn read_runner_report(&self) -> Result<Option<RunnerReport>, StoreError> {
        self.read_json(REPORT).await
    }

    /// It takes no lock, because a run that finds nothing to repair takes none.
    pub async fn write_runner_report(&self, report: &RunnerReport) -> Result<(), StoreError> {
        self.write_checked(REPORT, serde_json::to_vec_pretty(report).unwrap_or_default(), &[]).await
    }

    /// A damaged object counts as none, so the next write replaces it.
    async fn read_json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, StoreError> {
        Ok(self.settler.read(&self.key(name)).await?.and_then(|object| serde_json::from_slice(&object.bytes).ok()))
    }
}
