//! How far one workload is from the Ready pods that a receipt owes it.

use super::{Debt, Drain, Goal, Obstacle, Owner, Pod, PodKind, Receipt, Room, SOAK, Workload};
use crate::rolling::Time;

/// Seconds that an operator gets to replace a pod that has terminated. Some never do, but one whose pods have PVCs is expected to.
const OPERATOR: Time = 30;
/// Seconds after which an unschedulable pod counts as having no room. The scheduler may not know of an uncordon at once.
const NO_ROOM: Time = 3;
/// How often a workload's pods are evicted again, if the scheduler puts them back on the cordoned Node.
const RETURNS: usize = 3;

pub(super) struct Tally<'a> {
    pub debt: &'a Debt,
    pub workload: &'a Workload,
    /// The Ready pods that it must have again.
    pub target: usize,
    pub serving: usize,
    /// Those of them that are on other Nodes.
    pub elsewhere: usize,
    /// Its pods come back to the cordoned Node, however often they are evicted.
    pub keeps_returning: bool,
    /// A new pod has been Ready for as long as the request asks, or all of them have.
    pub has_soaked: bool,
    /// Its pods have no room until this machine is back or replaced, so waiting for them is useless.
    pub is_stranded: bool,
    /// When it has had its time.
    pub deadline: Time,
}

/// Something that a drain waits for.
pub(super) struct Lack {
    pub what: String,
    pub is_failing: bool,
    pub deadline: Time,
}

impl<'a> Drain<'a> {
    /// A workload that was deleted or exempted meanwhile is owed nothing.
    pub(super) fn count_debts(self, receipt: &'a Receipt) -> Vec<Tally<'a>> {
        let owed = receipt.debts.iter().filter_map(|debt| Some((debt, self.survey.workloads.get(&debt.owner)?)));
        owed.filter(|(_, workload)| !workload.is_exempt).map(|(debt, workload)| self.count(receipt, debt, workload)).collect()
    }

    fn count(self, receipt: &Receipt, debt: &'a Debt, workload: &'a Workload) -> Tally<'a> {
        let (request, now, pods) = (self.request, self.survey.now, &workload.pods);
        // The pod that it lacks may be one that another drain has only just evicted.
        let sharing = self.survey.receipts.values().filter(|other| other.debts.iter().any(|theirs| theirs.owner == debt.owner));
        let mut since = sharing.map(|other| other.last_wave).fold(receipt.last_wave.max(self.progress.last_wave), Time::max);
        if request.goal == Goal::Settle {
            since = since.max(self.progress.since);
        }
        // A pod with an identity is replaced only after it has terminated.
        let stopped = since.saturating_add(if workload.is_stateless { 0 } else { debt.stop.min(request.drain_timeout) });
        let existing = if debt.has_data || now < stopped.saturating_add(OPERATOR) { usize::MAX } else { pods.len() };
        let target = workload.desired.map_or(existing, |desired| desired as usize).min(debt.ready as usize);
        let serving = pods.iter().filter(|pod| pod.serves()).count();
        let is_second = self.survey.receipts.iter().any(|(node, other)| {
            let is_earlier = (other.begun, node) < (receipt.begun, &request.node);
            is_earlier && !other.is_paid && other.debts.iter().any(|theirs| theirs.owner == debt.owner)
        });
        let has_no_room =
            |pod: &&Pod| matches!(pod.obstacle, Obstacle::Unschedulable(since) if now >= since.saturating_add(NO_ROOM));
        let without_room = pods.iter().filter(|pod| !pod.is_terminating).filter(has_no_room).count();
        let is_starting = |pod: &Pod| !pod.serves() && !pod.is_terminating && pod.created >= receipt.begun && !has_no_room(&pod);
        // Of two machines that are drained at once, the second waits for the room that the first one brings back.
        let here = pods.iter().filter(|pod| pod.serves() && pod.node == request.node).count();
        let gone = (debt.here as usize).saturating_sub(here);
        let is_own_gap = here == 0 || target.saturating_sub(serving) <= gone || (gone > 0 && !is_second);
        let may_strand = request.room != Room::Now && request.goal != Goal::Settle && is_own_gap;
        let allowed = request.limit.saturating_mul(if is_second && request.room != Room::Now { 3 } else { 1 });
        let allowed = allowed.saturating_add(debt.start).saturating_add(SOAK);
        // The pods of an ordered StatefulSet start one after the other, and each gets its own time.
        let newest = pods.iter().filter(|_| workload.is_ordered).filter_map(|pod| pod.ready_since).max().unwrap_or_default();
        let latest = stopped.saturating_add(allowed.saturating_mul(target.saturating_sub(1) as Time));
        let soaked = || pods.iter().filter(|pod| pod.has_served(request.soak, now));
        let keeps_returning =
            self.progress.returned.get(&debt.owner).is_some_and(|pods| pods.len() > debt.here as usize + RETURNS);
        let lacks_room = serving < target && without_room > 0 && !pods.iter().any(is_starting);
        // Kubernetes would replace such a pod only after five minutes, and the workload is down meanwhile.
        let is_lost = |pod: &Pod| {
            pod.created >= receipt.begun && !pod.is_terminating && pod.node != request.node && self.survey.is_on_lost_node(pod)
        };
        let is_down_with_node = serving == 0 && pods.iter().any(is_lost);
        Tally {
            debt,
            workload,
            target,
            serving,
            elsewhere: serving - here,
            keeps_returning,
            has_soaked: soaked().count() >= target || soaked().any(|pod| pod.created >= receipt.begun),
            is_stranded: may_strand && (lacks_room || (keeps_returning && serving == here)),
            deadline: if is_down_with_node { 0 } else { newest.clamp(stopped, latest).saturating_add(allowed) },
        }
    }

    /// The first of these DaemonSets whose pod is not Ready on an heir. One that is not scheduled there is not missed.
    pub(super) fn find_lacking_daemon(self, daemon_sets: &[Owner]) -> Option<(&'a Pod, Lack)> {
        self.survey.daemons.iter().filter(|pod| pod.kind == PodKind::Daemon && !pod.serves() && !pod.is_exempt).find_map(|pod| {
            let owner = pod.controller.as_ref().filter(|owner| daemon_sets.contains(owner))?;
            let deadline = self.progress.since.saturating_add(self.request.limit).saturating_add(pod.start);
            let what = format!("{owner}: {}", pod.describe_obstacle());
            Some((pod, Lack { what, is_failing: pod.obstacle == Obstacle::Failing, deadline }))
        })
    }
}

impl Tally<'_> {
    pub fn is_whole(&self) -> bool {
        self.serving >= self.target
    }

    /// It has been whole for long enough that its pods have lasted, and that its PodDisruptionBudget knows.
    pub fn is_settled(&self, now: Time) -> bool {
        self.workload.pods.iter().filter(|pod| pod.has_served(SOAK, now)).count() >= self.target
    }

    /// `None`: it has all of its pods, and they have stayed Ready.
    pub fn find_lack(&self) -> Option<Lack> {
        (!self.is_whole() || !self.has_soaked).then(|| self.describe_lack())
    }

    pub fn describe_lack(&self) -> Lack {
        let Self { debt, workload, target, serving, deadline, .. } = self;
        let unready = workload.pods.iter().filter(|pod| !pod.serves());
        // The newest pod is the replacement. An older one may have been broken before.
        let pod = unready.max_by_key(|pod| (!pod.is_terminating, pod.created));
        let is_failing = pod.is_some_and(|pod| matches!(pod.obstacle, Obstacle::Failing | Obstacle::Unschedulable(_)));
        let latest = workload.pods.iter().filter(|pod| pod.serves() && self.is_whole()).max_by_key(|pod| pod.ready_since);
        let why = match (pod, latest, &workload.complaint) {
            (_, Some(pod), _) => format!("pod {} on {} has not stayed Ready for {SOAK} s in a row", pod.name, pod.node),
            (Some(pod), ..) if !pod.is_terminating => pod.describe_obstacle(),
            (.., Some(complaint)) => format!("no pod can be created: {complaint}"),
            (Some(pod), ..) => pod.describe_obstacle(),
            (None, ..) => "its controller has created no other pod".into(),
        };
        let target = target.max(serving);
        Lack { what: format!("{} has {serving} of {target} Ready pods: {why}", debt.owner), is_failing, deadline: *deadline }
    }
}
