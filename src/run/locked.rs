//! A run that has the lock: opened, locked, opened again, and only then given to a command.

use std::sync::Arc;

use jiff::Timestamp;
use tokio_util::sync::CancellationToken;

use crate::apply::resume::{Settled, settle};
use crate::apply::{Record, Sink, World};
use crate::cloud::Cloud;
use crate::run::control_plane::refuse_unknown_keys;
use crate::run::lock::watch_lock;
use crate::run::log::RunLog;
use crate::run::opened::{Lockable, Opened};
use crate::run::stamp::Stamper;
use crate::run::{Env, Guarded, MakeNodes, OperationError};
use crate::store::{Lock, Recorder};

/// What a command works with while it has the lock.
pub(crate) struct LockedRun<'a> {
    /// Its nodes are touched only while the lock is held.
    pub env: Env,
    pub lock: &'a Lock,
    pub events: &'a Sink,
    pub stop: &'a CancellationToken,
    pub begun: Timestamp,
}

impl Env {
    /// Reads what is there, takes the lock, reads it again, and gives it to `work` with an account that is changed only while the lock is held.
    /// What is refused is refused by the first look, so that it leaves not even a lock behind; what counts is the second one, since the first may
    /// be old.
    pub(crate) async fn locked<S: Lockable, T>(
        &self,
        events: &Sink,
        stop: &CancellationToken,
        look: impl AsyncFn(&Self) -> Result<S, OperationError>,
        work: impl AsyncFnOnce(LockedRun<'_>, S) -> Result<T, OperationError>,
    ) -> Result<T, OperationError> {
        let before = look(self).await?;
        let work = async |env: &Self, lock: &Lock| {
            let begun = env.clock.now();
            let stamper = Stamper::new(env, lock.hold());
            let env = &Self { make_nodes: stamper.wrap_nodes(), ..env.clone() };
            let mut seen = look(env).await?;
            if S::TRUSTS_STATE {
                Box::pin(stamper.refuse_outdated()).await?;
            }
            if let Some(state) = seen.state()
                && env.kind.sends_keys()
            {
                refuse_unknown_keys(env, state).await?;
            }
            // After the look: whoever takes the lock over from here on writes the state, and what was seen cannot be saved any more.
            lock.check().await?;
            if let Some(cloud) = seen.cloud() {
                *cloud = stamper.wrap_cloud(Guarded::by(Arc::clone(cloud), lock.hold()));
            }
            let log = RunLog::default();
            let events = &log.listen(env, events);
            let result = work(LockedRun { env: env.clone(), lock, events, stop, begun }, seen).await;
            if S::TRUSTS_STATE {
                Box::pin(stamper.finish(S::TAKES_OVER)).await;
            }
            Box::pin(log.store(env, before.store(), lock)).await;
            result
        };
        self.under_lock(before.store(), stop, work).await
    }
}

impl LockedRun<'_> {
    /// The same run with other nodes.
    pub fn with_nodes(&self, make_nodes: MakeNodes) -> Self {
        Self { env: Env { make_nodes, ..self.env.clone() }, ..*self }
    }

    pub fn world(&self, cloud: &Arc<dyn Cloud>, uid: &str, record: Arc<dyn Record>) -> Arc<World> {
        Arc::new(World {
            cloud: Arc::clone(cloud),
            nodes: self.env.nodes(Arc::clone(cloud)),
            record,
            clock: Arc::clone(&self.env.clock),
            ids: Arc::clone(&self.env.ids),
            events: Arc::clone(self.events),
            stop: self.stop.clone(),
            uid: uid.to_owned(),
            settle: self.env.settle,
            node_limit: self.env.node_limit,
            drains: Default::default(),
        })
    }

    /// The world of a registered cluster, in which all that an earlier run had begun is settled.
    pub async fn settled(
        &self,
        opened: &mut Opened,
        recorder: &Arc<Recorder>,
    ) -> Result<(Arc<World>, Vec<Settled>), OperationError> {
        let world = self.world(&opened.cloud, &opened.state.uid, Arc::clone(recorder) as Arc<dyn Record>);
        let settled = settle(&world).await.map_err(OperationError::Unsettled)?;
        opened.held = Some(recorder.held().await);
        Ok((world, settled))
    }

    /// Does this until the lock is lost. Then the run is stopped, and what is in flight is still recorded, or refused by the fence.
    pub async fn watched<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            done = work => done,
            never = watch_lock(self.lock, self.stop.clone()) => match never {},
        }
    }

    pub fn seconds(&self) -> f64 {
        self.env.clock.now().duration_since(self.begun).as_secs_f64()
    }
}
