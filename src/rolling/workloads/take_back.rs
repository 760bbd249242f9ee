//! The way back: the machine returns to service, and the pods that have failed elsewhere start again.

use super::tally::{Lack, Tally};
use super::{Drain, Edit, Goal, Mark, Move, Node, Obstacle, Pod, Receipt, SOAK, Then};
use crate::rolling::Time;

pub(super) const HALTED: &str = "the drain of another machine has failed";
/// Seconds that the workloads get to recover at most, besides what their probes allow.
const RECOVERY: Time = 300;

impl<'a> Drain<'a> {
    pub(super) fn is_hopeless(self, lack: &Lack) -> bool {
        let is_undone = self.request.is_abort && self.request.outdated.contains(&self.request.node);
        self.survey.now >= lack.deadline || (is_undone && lack.is_failing)
    }

    /// `blamed` is a Node on which a DaemonSet fails.
    pub(super) fn wait_or_give_up(self, receipt: &Receipt, lacks: Vec<Lack>, blamed: Option<&str>) -> Move {
        match lacks.into_iter().max_by_key(|lack| (self.is_hopeless(lack), lack.is_failing)) {
            Some(lack) if self.is_hopeless(&lack) => self.give_up(receipt, lack.what, blamed),
            Some(Lack { what, is_failing, .. }) => Then::Wait { what, is_failing }.into(),
            None => Then::Look.into(),
        }
    }

    /// The failure is saved first, so that a run that is killed on the way back is continued on it.
    pub(super) fn give_up(self, receipt: &Receipt, why: String, blamed: Option<&str>) -> Move {
        let failed =
            Receipt { failure: Some(why), last_wave: self.survey.now, released: vec![], is_paid: false, ..receipt.clone() };
        let mut edits = Vec::from_iter(receipt.restore_released());
        edits.push(self.save(failed));
        edits.extend(Mark::Failed.put_on(self.survey.nodes.iter().filter(|node| Some(node.name.as_str()) == blamed)));
        if self.request.goal == Goal::Settle {
            return Move { edits, then: Then::Look };
        }
        edits.extend(Mark::TakenBack.put_on(&self.survey.node));
        edits.extend(Mark::Outdated.lift_from(&self.survey.node));
        Move { edits, then: Then::Uncordon }
    }

    pub(super) fn take_back(self, receipt: &'a Receipt) -> Move {
        let (request, survey) = (self.request, self.survey);
        let why = receipt.failure.clone().unwrap_or_default();
        // A pod that fails again and again is Ready now and then, so a workload has recovered only when its pods have lasted.
        let mut short = Vec::from_iter(self.count_debts(receipt).into_iter().filter(|tally| !tally.is_settled(survey.now)));
        short.sort_by_key(Tally::is_whole);
        let allowed = short.iter().map(|tally| tally.debt.start).max().unwrap_or_default();
        let allowed = allowed.saturating_add(request.limit.min(RECOVERY)).saturating_add(SOAK);
        if !self.progress.has_begun {
            // An earlier run has failed. Once its workloads have recovered, the same command tries again.
            return match (request.goal, short.first()) {
                (Goal::Settle, _) => {
                    let again = Receipt { failure: None, ..receipt.clone() };
                    Move { edits: vec![self.save(again)], then: Then::Look }
                }
                (_, None) => Move { edits: receipt.close(&request.node), then: Then::Look },
                (_, Some(tally))
                    if self.is_recovering(receipt, tally) && survey.now < self.progress.since.saturating_add(allowed) =>
                {
                    Then::Wait { what: tally.describe_lack().what, is_failing: false }.into()
                }
                // What has stopped that run may be gone by now.
                (_, Some(tally)) => self.give_up(receipt, tally.describe_lack().what, None),
            };
        }
        let Some(first) = short.first().filter(|_| survey.now < receipt.last_wave.saturating_add(allowed)) else {
            return self.stop(receipt, why, short.is_empty());
        };
        let lacking = short.iter().filter(|tally| !tally.is_whole());
        let failed = Vec::from_iter(lacking.flat_map(|tally| self.list_failed(receipt, tally)));
        if failed.is_empty() {
            return Then::Wait {
                what: format!("the machine is back in service, and {}", first.describe_lack().what),
                is_failing: false,
            }
            .into();
        }
        // The taint comes first, or the scheduler would choose the same Node again.
        let nodes = survey.nodes.iter().filter(|node| failed.iter().any(|pod| pod.node == node.name));
        Move {
            edits: Mark::Failed.put_on(nodes).into_iter().chain(failed.iter().copied().map(Edit::delete)).collect(),
            then: Then::Look,
        }
    }

    /// It has all of its pods, or those that have failed are gone and their replacements may still start.
    fn is_recovering(self, receipt: &Receipt, tally: &Tally<'_>) -> bool {
        let has_failed = |pod: &Pod| !pod.serves() && !pod.is_terminating && pod.created <= receipt.last_wave;
        let is_failing = tally.workload.pods.iter().any(has_failed) || tally.describe_lack().is_failing;
        tally.is_whole() || (!is_failing && !self.request.is_abort)
    }

    /// Its replacements that do not start where they are. One that may be restoring its data, or is still starting, is left alone.
    fn list_failed(self, receipt: &Receipt, tally: &Tally<'a>) -> Vec<&'a Pod> {
        let has_failed = |pod: &&Pod| {
            let has_had_its_time = pod.created < receipt.last_wave && receipt.failure.as_deref() != Some(HALTED);
            let has_no_data = tally.workload.is_stateless && pod.claims.is_empty();
            match pod.obstacle {
                _ if self.survey.is_on_lost_node(pod) => has_no_data,
                Obstacle::Failing => has_had_its_time || !self.has_failed_mark(&pod.node),
                Obstacle::NotStarted => has_had_its_time,
                Obstacle::Unready => has_had_its_time && has_no_data,
                Obstacle::Starting | Obstacle::Unschedulable(_) | Obstacle::SilentNode => false,
            }
        };
        // The replacement that fails may be that of an earlier drain, whose machine is gone.
        let owes = |other: &&Receipt| other.debts.iter().any(|debt| debt.owner == tally.debt.owner);
        let begun = self.survey.receipts.values().filter(owes).map(|other| other.begun).fold(receipt.begun, Time::min);
        // A pod that fails on the machine that has run it before would gain nothing. After an upgrade, that machine is another one.
        let may_move = |pod: &&Pod| {
            let is_back = pod.node == self.request.node && self.request.goal != Goal::Settle;
            !pod.node.is_empty() && !is_back && pod.created >= begun && !pod.serves() && !pod.is_terminating
        };
        tally.workload.pods.iter().filter(may_move).filter(has_failed).filter(|pod| self.may_try_removal(pod)).collect()
    }

    fn has_failed_mark(self, name: &str) -> bool {
        self.survey.nodes.iter().any(|node| node.name == name && node.marks.contains(&Mark::Failed))
    }

    /// Only successors keep their taint, and only while the old machine is there to run the pods.
    fn stop(self, receipt: &Receipt, why: String, has_recovered: bool) -> Move {
        let (request, survey) = (self.request, self.survey);
        let is_successor = |node: &&Node| {
            let is_younger = survey.node.as_ref().is_some_and(|own| node.created > own.created);
            request.goal != Goal::Settle && request.successors.most > 0 && is_younger && !request.outdated.contains(&node.name)
        };
        let tainted = survey.nodes.iter().filter(|node| node.marks.contains(&Mark::Failed));
        let (mut blamed, mut others): (Vec<_>, Vec<_>) = tainted.partition(is_successor);
        blamed.sort_by_key(|node| std::cmp::Reverse(node.created));
        others.extend(blamed.drain(request.successors.most.min(blamed.len())..));
        let mut edits = Vec::from_iter(Mark::Failed.lift_from(others));
        // A DaemonSet that fails on a machine which was changed in place has to stop the next run as well.
        let lacks_daemon = request.goal == Goal::Settle && self.find_lacking_daemon(&receipt.daemon_sets).is_some();
        let has_recovered = has_recovered && !lacks_daemon;
        if has_recovered {
            edits.extend(receipt.close(&request.node));
        }
        Move { edits, then: Then::Stop { why, has_recovered, blamed: blamed.iter().map(|node| node.name.clone()).collect() } }
    }
}
