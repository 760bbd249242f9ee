//! The end of a run that was interrupted twice.

use std::time::Duration;

use crate::cli::session::Session;
use crate::report::exit;
use crate::run::{Env, OperationError};
use crate::suggestion::Suggestion;

/// How long the second interrupt may take to give the lock back.
const GOODBYE: Duration = Duration::from_secs(3);

/// The second interrupt: what was under way may or may not have happened, and the state knows what to ask AWS about.
pub async fn stopped_at_once(session: &Session<'_>, env: &Env, cluster: &str, again: &Suggestion) -> u8 {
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
    exit::INTERRUPTED
}

/// Breaks the lock of this very process: its work is over, and what is still under way is fenced by the break.
async fn give_back(env: &Env, cluster: &str) -> Result<(), OperationError> {
    let store = env.store(cluster)?;
    match store.lock_status().await? {
        Some(held) if held.pid == env.pid && held.host == env.host => store.lock_break().await.map(drop).map_err(Into::into),
        Some(_) | None => Ok(()),
    }
}
