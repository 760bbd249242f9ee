//! `etcd defrag`: a snapshot, a compaction, one member after the other with the leader last, and the end of the alarm NOSPACE.
//!
//! Nothing is recorded. Each step can be repeated, so an interrupted run is simply run again.

use std::time::Duration;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::LiveCluster;
use super::save::{self, work};
use crate::apply::{Event, Sink};
use crate::bootstrap::EtcdWork;
use crate::diagnostic::Diagnostic;
use crate::inspect::{EtcdStatus, MemberStatus, Space, quota_of};
use crate::remedy::Fact;
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::suggestion::Suggest;

/// How long a member may take to catch up after its defragmentation.
const PATIENCE: Duration = Duration::from_secs(120);
const BETWEEN_LOOKS: Duration = Duration::from_secs(2);

/// What a defragmentation would do, or did.
#[derive(Debug, Serialize)]
pub struct Defrag {
    pub cluster: String,
    /// Bytes.
    pub quota: Option<u64>,
    /// In the order of the work.
    pub members: Vec<DefragMember>,
    /// Members of a full etcd that are down, and are left out.
    pub skipped: Vec<String>,
    /// As it is now.
    pub space: Space,
    /// The snapshot that was taken first. `None` in a dry run.
    pub snapshot: Option<String>,
}

/// Sizes are in bytes.
#[derive(Debug, Serialize)]
pub struct DefragMember {
    pub slot: String,
    pub leader: bool,
    pub size: Option<u64>,
    pub in_use: Option<u64>,
    pub size_after: Option<u64>,
}

/// The dry run.
pub async fn prepare_defrag(env: &Env, name: &str) -> Result<Defrag, OperationError> {
    let site = LiveCluster::open(env, name).await?;
    Ok(outline(&site, &pass_gate(&site).await?))
}

pub async fn apply_defrag(env: &Env, name: &str, events: Sink, stop: CancellationToken) -> Result<Defrag, OperationError> {
    let open = async |env: &Env| LiveCluster::open(env, name).await;
    env.locked(&events, &stop, open, async |run, site| defragment(run, &site).await).await
}

async fn defragment(run: LockedRun<'_>, site: &LiveCluster) -> Result<Defrag, OperationError> {
    let mut status = pass_gate(site).await?;
    let mut defrag = outline(site, &status);
    let (Some(first), Some(revision)) = (defrag.members.first().map(|member| member.slot.clone()), status.revision) else {
        return Err(OperationError::NoEtcd { cluster: defrag.cluster });
    };
    let saved = save::take_snapshot(&run, site, None, Some("before etcd was defragmented".into())).await?;
    defrag.snapshot = Some(saved.snapshot.id);
    announce(&run, format!("compacting to revision {revision}")).await?;
    work(site, EtcdWork::Compact { revision }, &first).await?;
    wait_for_gate(&run, site).await?;
    for member in &mut defrag.members {
        announce(&run, format!("defragmenting {}", member.slot)).await?;
        work(site, EtcdWork::Defrag, &member.slot).await?;
        status = wait_for_gate(&run, site).await?;
        member.size_after = status.members.iter().find(|seen| seen.slot == member.slot).and_then(|seen| seen.size);
    }
    // Without room, the next writes would raise the alarm again.
    let has_room = |size: Option<u64>| size.zip(defrag.quota).is_none_or(|(size, quota)| size < quota - quota / 20);
    if status.space().is_full && defrag.members.iter().all(|member| has_room(member.size_after)) {
        announce(&run, "disarming the alarm NOSPACE".into()).await?;
        work(site, EtcdWork::Disarm, &first).await?;
        (status, ..) = site.status().await?;
    }
    Ok(Defrag { space: status.space(), ..defrag })
}

/// Names the next step, unless the run is to stop.
async fn announce(run: &LockedRun<'_>, step: String) -> Result<(), OperationError> {
    if run.stop.is_cancelled() {
        return Err(OperationError::Interrupted("the defragmentation was stopped between two steps; run it again".into()));
    }
    run.lock.check().await?;
    (run.events)(Event::Note(step));
    Ok(())
}

fn name_of(member: &MemberStatus) -> String {
    if member.slot.is_empty() { member.id.clone() } else { member.slot.clone() }
}

fn outline(site: &LiveCluster, status: &EtcdStatus) -> Defrag {
    let (mut reached, skipped): (Vec<_>, Vec<_>) =
        status.members.iter().partition(|member| member.healthy && !member.slot.is_empty());
    reached.sort_by_key(|member| (member.leader, member.slot.clone()));
    let members = reached.into_iter().map(|member| DefragMember {
        slot: member.slot.clone(),
        leader: member.leader,
        size: member.size,
        in_use: member.in_use,
        size_after: None,
    });
    Defrag {
        cluster: site.state.cluster.clone(),
        quota: quota_of(site.applied()),
        members: members.collect(),
        skipped: skipped.into_iter().map(name_of).collect(),
        space: status.space(),
        snapshot: None,
    }
}

/// A member pauses only while all are healthy. A full etcd needs just its quorum: it has no writes to lose, and a dead member cannot be
/// replaced until it takes some.
async fn pass_gate(site: &LiveCluster) -> Result<EtcdStatus, OperationError> {
    let (status, _, has_quorum) = site.status().await?;
    let unhealthy = status.members.iter().find(|member| !member.healthy && !status.space().is_full);
    let alarm = status.other_alarms().next();
    let why = match (has_quorum, alarm, unhealthy) {
        (Fact::Unknown(why), ..) => format!("its machines are unreachable: {why}"),
        (Fact::Known(false), ..) => "it has no quorum".to_owned(),
        (_, Some(alarm), _) => format!("member {} has the alarm {}", alarm.member, alarm.kind),
        (_, _, Some(member)) => format!("the member of {} is not healthy", name_of(member)),
        (Fact::Known(true), None, None) => return Ok(status),
    };
    let problem = Diagnostic::new(format!("etcd cannot be defragmented now: {why}"));
    Err(OperationError::Refused(vec![problem.next(Suggest::Validate.of(&site.state.cluster))]))
}

async fn wait_for_gate(run: &LockedRun<'_>, site: &LiveCluster) -> Result<EtcdStatus, OperationError> {
    let poll = run.env.clock.poll(PATIENCE);
    loop {
        match pass_gate(site).await {
            Err(OperationError::Refused(_)) if !run.stop.is_cancelled() && poll.await_next_look(BETWEEN_LOOKS).await => {}
            decided => return decided,
        }
    }
}
