//! Runs that show their progress. The first interrupt stops one after its present steps, and the second at once.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::apply::Sink;
use crate::cli::progress::Progress;
use crate::cli::session::{Refusal, Session};
use crate::run::{Env, OperationError};
use crate::suggestion::Suggestion;

/// How long the second interrupt may take to give the lock back.
const GOODBYE: Duration = Duration::from_secs(3);

impl Session<'_> {
    /// After a second interrupt it gives the lock of the cluster back, and suggests `again`.
    pub(super) async fn run_interruptible<T, F: Future<Output = Result<T, OperationError>>>(
        &self,
        (env, cluster, again): (&Env, &str, &Suggestion),
        work: impl FnOnce(Sink, CancellationToken) -> F,
    ) -> Result<T, Refusal> {
        match self.run_with_progress(work).await {
            Some(done) => Ok(done?),
            None => Err(stopped_at_once(self, env, cluster, again).await),
        }
    }

    /// `None`: the second interrupt came, and the caller has to report it.
    pub(super) async fn run_with_progress<F: Future>(
        &self,
        work: impl FnOnce(Sink, CancellationToken) -> F,
    ) -> Option<F::Output> {
        let progress = Progress::begin(&self.ui, self.outside.clock());
        let interrupted_twice = async {
            self.outside.interrupted().await;
            self.stop.cancel();
            progress.stopping();
            self.outside.interrupted().await;
        };
        let done = tokio::select! {
            done = Box::pin(work(progress.sink(), self.stop.clone())) => Some(done),
            () = interrupted_twice => None,
        };
        progress.end();
        done
    }
}

/// The second interrupt: what was under way may or may not have happened, and the state knows what to ask AWS about.
pub async fn stopped_at_once(session: &Session<'_>, env: &Env, cluster: &str, again: &Suggestion) -> Refusal {
    session.say(
        "Stopped immediately. Calls in flight may have taken effect; the state lists them, and the next run reconciles \
            them first.",
    );
    match tokio::time::timeout(GOODBYE, give_back(env, cluster)).await {
        Ok(Ok(())) => session.next("Next:", again, Some("continues where this run stopped")),
        Ok(Err(_)) | Err(_) => {
            session.next("Next:", again, Some("takes over the lock that this run leaves, and continues"));
        }
    }
    Refusal::Interrupted
}

/// Breaks the lock of this very process: its work is over, and what is still under way is fenced by the break.
async fn give_back(env: &Env, cluster: &str) -> Result<(), OperationError> {
    let store = env.store(cluster)?;
    match store.lock_status().await? {
        Some(held) if held.pid == env.pid && held.host == env.host => store.lock_break().await.map(drop).map_err(Into::into),
        Some(_) | None => Ok(()),
    }
}
