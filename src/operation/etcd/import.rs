//! A snapshot from another place, copied into the state store so that it can be restored.

use tokio_util::sync::CancellationToken;

use super::{LiveCluster, Reader};
use crate::apply::{Event, Sink};
use crate::diagnostic::Diagnostic;
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::store::{ClusterStore, Snapshot};

/// Copies the snapshot of this id, or the newest one, from the store of `from`.
pub async fn etcd_import(
    env: &Env,
    from: &Env,
    name: &str,
    id: Option<&str>,
    events: Sink,
    stop: CancellationToken,
) -> Result<Snapshot, OperationError> {
    let source = from.store(name)?;
    let open = async |env: &Env| LiveCluster::open(env, name).await;
    env.locked(&events, &stop, open, async |run, site| copy(run, &site, &source, id).await).await
}

async fn copy(
    run: LockedRun<'_>,
    site: &LiveCluster,
    source: &ClusterStore,
    id: Option<&str>,
) -> Result<Snapshot, OperationError> {
    let place = format!("{}/etcd", source.location());
    let refusal = |what: String, next: &str| {
        OperationError::Refused(vec![Diagnostic::new(what).row("left", "no snapshot was stored").next(next)])
    };
    let mut listed = source.snapshots().await?;
    listed.retain(|listed| id.is_none_or(|id| listed.id == id));
    let damaged = listed.iter().rev().find_map(|listed| Some(format!("{}: {}", listed.id, listed.snapshot.as_ref().err()?)));
    let mut whole = listed.into_iter().filter_map(|listed| listed.snapshot.ok());
    let Some(snapshot) = whole.rfind(|snapshot| snapshot.uid == site.state.uid) else {
        let what =
            format!("{place} has no such snapshot of this cluster{}", damaged.map(|why| format!("; {why}")).unwrap_or_default());
        return Err(refusal(what, "name the place that etcd.snapshot_to names, or a copy of it"));
    };
    let unusable = |trouble: Result<String, OperationError>| match trouble {
        Ok(why) => refusal(format!("snapshot {} in {place} is damaged: {why}", snapshot.id), "name an older one with --snapshot"),
        Err(error) => error,
    };
    // Parts of a damaged copy would be in the way of a good one.
    Reader::new(source, &snapshot).check().await.map_err(unusable)?;
    let mut reader = Reader::new(source, &snapshot);
    while let Some((part, bytes)) = reader.next().await.map_err(unusable)? {
        if run.stop.is_cancelled() {
            return Err(OperationError::Interrupted("the import was cancelled; no snapshot was stored".into()));
        }
        site.store.put_part(&snapshot.id, part, &bytes).await?;
        (run.events)(Event::Note(format!("stored part {part} of {}", snapshot.parts)));
    }
    site.store.describe(&snapshot).await?;
    Ok(snapshot)
}
