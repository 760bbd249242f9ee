//! The latest edits of a run's drains. A drain applies them to its survey, so that it need not read the cluster again after each.

use std::collections::VecDeque;

use super::answers::Tick;
use super::api::Verdict;
use crate::rolling::workloads::{Edit, Survey};

/// Moves that are remembered. A survey that is older than these is read again.
const MOVES: usize = 64;

#[derive(Default)]
pub(super) struct EditLog {
    moves: VecDeque<Logged>,
    /// The end of the last move that is forgotten, or whose effect is unknown.
    unknown: Tick,
}

struct Logged {
    ended: Tick,
    /// The Node of the drain that has made them.
    node: String,
    edits: Vec<Edit>,
}

impl EditLog {
    /// `verdicts` is `None` if the call has failed.
    pub fn append(&mut self, ended: Tick, node: &str, edits: &[Edit], verdicts: Option<&[Verdict]>) {
        let is_unknown = |verdict: &Verdict| matches!(verdict, Verdict::Failed(_));
        let Some(verdicts) = verdicts.filter(|verdicts| !verdicts.iter().any(is_unknown)) else {
            self.unknown = ended;
            return;
        };
        // A cordon is made also if the drain has to wait after it.
        let made = edits.iter().zip(verdicts).filter(|(edit, verdict)| **verdict == Verdict::Made || **edit == Edit::Cordon);
        self.moves.push_back(Logged { ended, node: node.to_owned(), edits: made.map(|(edit, _)| edit.clone()).collect() });
        if self.moves.len() > MOVES
            && let Some(oldest) = self.moves.pop_front()
        {
            self.unknown = self.unknown.max(oldest.ended);
        }
    }

    /// Applies what a survey of `node`, whose oldest answer was asked for at `asked`, may have missed. Returns whether that was possible.
    pub fn replay(&self, asked: Tick, node: &str, survey: &mut Survey) -> bool {
        let mut missed = self.moves.iter().filter(|logged| logged.ended > asked);
        self.unknown < asked
            && missed.all(|logged| logged.node != node && logged.edits.iter().all(|edit| survey.apply_edit(&logged.node, edit)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::answers::Answers;
    use super::*;
    use crate::rolling::workloads::{Owner, Pod, Receipt, Released, Workload};

    fn build_survey() -> Survey {
        let pods = ["a", "b"].map(|uid| Pod { uid: uid.into(), ready_since: Some(1), ..Pod::default() }).into();
        Survey { workloads: [(Owner::default(), Workload { pods, ..Workload::default() })].into(), ..Survey::default() }
    }

    fn evict(uid: &str) -> Edit {
        Edit::Evict { namespace: String::new(), pod: String::new(), uid: uid.into() }
    }

    fn list_serving(survey: &Survey) -> Vec<&str> {
        let pods = survey.workloads.values().flat_map(|workload| &workload.pods);
        pods.filter(|pod| pod.serves()).map(|pod| pod.uid.as_str()).collect()
    }

    #[test]
    fn a_survey_learns_of_the_receipts_and_accepted_evictions_that_came_after_it() {
        let (clock, mut log) = (Answers::default(), EditLog::default());
        let before = clock.take_tick();
        let edits = [Edit::Save { node: "other".into(), receipt: Receipt::default() }, evict("a"), evict("b")];
        log.append(clock.take_tick(), "other", &edits, Some(&[Verdict::Made, Verdict::Made, Verdict::Refused("budget".into())]));
        let (mut earlier, mut later) = (build_survey(), build_survey());
        assert!(log.replay(before, "own", &mut earlier) && log.replay(clock.take_tick(), "own", &mut later));
        assert_eq!((list_serving(&earlier), earlier.receipts.len()), (vec!["b"], 1));
        assert_eq!((list_serving(&later), later.receipts.len()), (vec!["a", "b"], 0));
    }

    #[test]
    fn a_survey_is_read_again_after_an_edit_whose_effect_it_cannot_know() {
        let cases = [
            ("other", evict("a"), None, 1),
            ("other", evict("a"), Some([Verdict::Failed("timed out".into())]), 1),
            ("other", Edit::Release(Released::default()), Some([Verdict::Made]), 1),
            ("own", evict("a"), Some([Verdict::Made]), 1),
            ("other", evict("a"), Some([Verdict::Made]), MOVES + 1),
        ];
        for (node, edit, verdicts, times) in cases {
            let (clock, mut log) = (Answers::default(), EditLog::default());
            let before = clock.take_tick();
            for _ in 0..times {
                log.append(clock.take_tick(), node, std::slice::from_ref(&edit), verdicts.as_ref().map(|all| &all[..]));
            }
            assert!(!log.replay(before, "own", &mut build_survey()), "{node} {edit:?} {verdicts:?}");
            assert!(log.replay(clock.take_tick(), "own", &mut build_survey()));
        }
    }
}
