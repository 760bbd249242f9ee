//! A team with several state stores for one account: old copies, moves, lost and public keys, old files, and kubeconfigs.

mod backups;
mod copies;
mod files;
mod guards;
mod keys;
mod kms;
mod kubeconfigs;
mod losses;
mod moves;
mod recovery;
mod runner;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::run::{Env, OperationError};
use kubewright::store::{Condition, Location, MemoryObjects, Objects};

use crate::support::world::{Ran, World};

struct Team {
    world: World,
    buckets: Mutex<BTreeMap<String, Arc<MemoryObjects>>>,
    /// Commands run on the cluster's runner.
    is_runner: AtomicBool,
}

impl Team {
    /// The cluster's state is in the bucket `one`.
    async fn of(spec: &str) -> Self {
        let team = Self::new(World::new());
        team.apply("one", &format!("create cluster -f {}", team.world.spec(spec))).await;
        team
    }

    fn new(world: World) -> Self {
        Self { world, buckets: Mutex::default(), is_runner: false.into() }
    }

    fn bucket(&self, name: &str) -> Arc<MemoryObjects> {
        let new = || Arc::new(MemoryObjects::in_bucket(self.world.clock(), name));
        self.buckets.lock().unwrap().entry(name.into()).or_insert_with(new).clone()
    }

    async fn fill(&self, bucket: &str, objects: BTreeMap<String, Vec<u8>>) {
        for (key, bytes) in objects {
            self.bucket(bucket).put(&key, bytes, Condition::Always).await.unwrap();
        }
    }

    async fn copy(&self, from: &str, to: &str) {
        self.fill(to, self.bucket(from).dump()).await;
    }

    async fn run(&self, bucket: &str, line: &str) -> Ran {
        let ran = self.type_line(&format!("{line} --state s3://{bucket}")).await;
        ran.is_decent(false);
        ran
    }

    async fn type_line(&self, line: &str) -> Ran {
        let (streams, captured) = Streams::captured();
        let code = kubewright::cli::run(&Vec::from_iter(line.split(' ')), streams, self).await;
        Ran::of(line.into(), code, &captured)
    }

    async fn apply(&self, bucket: &str, line: &str) {
        let _ = self.run(bucket, &format!("{line} --yes")).await.expect(0);
    }
}

#[async_trait]
impl Outside for Team {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let Location::S3 { bucket, .. } = state else { panic!("{state} is no bucket") };
        Ok(Env { objects: self.bucket(bucket), process_exists: |_| Some(false), ..self.world.env(state, command).await? })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.world.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.world.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        let is_set = name == "PATH" || (name == "KUBEWRIGHT_RUNNER_KEY" && self.is_runner.load(Ordering::Relaxed));
        is_set.then(|| self.world.home.path().display().to_string())
    }

    fn locate_program(&self) -> Option<PathBuf> {
        self.world.locate_program()
    }

    async fn interrupted(&self) {
        self.world.interrupted().await;
    }
}
