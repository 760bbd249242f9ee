//! Before the first eviction: the successors are checked, and the receipt is written.

use super::tally::Lack;
use super::{Debt, Drain, Edit, Mark, Move, Node, Owner, Pod, PodKind, Receipt, Room, Then, Workload};

impl<'a> Drain<'a> {
    /// `earlier` is the receipt of a run that was killed. What it owes is still owed.
    pub(super) fn prepare(self, earlier: Option<&Receipt>) -> Move {
        let (request, survey) = (self.request, self.survey);
        // The pods of a dead machine serve nobody.
        let Some(node) = survey.node.as_ref().filter(|node| node.is_ready) else { return Then::Unguarded.into() };
        let new = Receipt { group: request.group.clone(), begun: survey.now, last_wave: survey.now, ..Receipt::default() };
        let mut receipt = earlier.cloned().unwrap_or(new);
        if request.is_halted {
            return self.give_up(&receipt, super::take_back::HALTED.into(), None);
        }
        let heirs = request.list_heirs(survey);
        let mut edits = Vec::new();
        let is_outdated = |node: &&Node| request.outdated.contains(&node.name);
        if !request.is_abort {
            // A Node on which pods have failed gets another try, unless it leaves too. Its taint would keep a fixed DaemonSet away.
            edits.extend(Mark::Failed.lift_from(survey.nodes.iter().filter(|node| !is_outdated(node))));
        }
        if request.has_autoscaler {
            // It would remove a successor that is still empty, or evict the pods that this drain holds back.
            let needed = heirs.iter().copied().chain([node]);
            edits.extend(Mark::Kept.put_on(needed.filter(|node| !node.is_kept_by_hand)));
        }
        let daemons = survey.pods.iter().filter(|pod| pod.kind == PodKind::Daemon && pod.works(survey.now) && !pod.is_exempt);
        let daemon_sets = Vec::from_iter(daemons.filter_map(|pod| pod.controller.clone()));
        if let Some((pod, lack)) = self.find_lacking_daemon(&daemon_sets) {
            let waiting = self.wait_or_give_up(&receipt, vec![lack], Some(&pod.target));
            return Move { edits: [edits, waiting.edits].concat(), ..waiting };
        }
        if let Some(lack) = self.find_homeless(node) {
            return self.wait_or_give_up(&receipt, vec![lack], None);
        }
        for (owner, workload) in &survey.workloads {
            if receipt.debts.iter().all(|debt| debt.owner != *owner) {
                receipt.debts.extend(self.find_debt(owner, workload));
            }
        }
        if request.room != Room::Now && receipt.daemon_sets.is_empty() {
            receipt.daemon_sets = daemon_sets;
        }
        edits.extend(Mark::TakenBack.lift_from([node]));
        if earlier.is_none() && receipt.debts.is_empty() && receipt.daemon_sets.is_empty() {
            return Move { edits, then: Then::Unguarded };
        }
        if !request.is_abort && !receipt.debts.is_empty() {
            edits.extend(Mark::Outdated.put_on(survey.nodes.iter().filter(is_outdated).filter(|other| other.name != node.name)));
        }
        // Without a wave, `kubectl drain` cordons the Node.
        let cordon = (!receipt.debts.is_empty()).then_some(Edit::Cordon);
        edits.extend([self.save(receipt)].into_iter().chain(cordon));
        // A pod that was terminated with its machine looks Ready until Kubernetes collects it, and must not pass for a survivor.
        let is_orphan = |pod: &&Pod| pod.looks_ready() && survey.nodes.iter().all(|node| node.name != pod.node);
        edits.extend(survey.workloads.values().flat_map(|workload| &workload.pods).filter(is_orphan).map(Edit::evict));
        Move { edits, then: Then::Look }
    }

    /// Its pods on the Node that are expected to work elsewhere.
    fn list_movable(self, workload: &'a Workload) -> impl Iterator<Item = &'a Pod> {
        workload.pods.iter().filter(move |pod| {
            !workload.is_exempt && pod.node == self.request.node && pod.works(self.survey.now) && !self.is_lost_with_node(pod)
        })
    }

    pub(super) fn is_lost_with_node(self, pod: &Pod) -> bool {
        let node = &self.request.node;
        self.request.room != Room::AfterUncordon && pod.node == *node && pod.placement.is_pinned_to(node)
    }

    fn find_debt(self, owner: &Owner, workload: &'a Workload) -> Option<Debt> {
        let start = self.list_movable(workload).map(|pod| pod.start).max()?;
        let stop = self.list_movable(workload).map(|pod| pod.stop).max()?;
        let working = workload.pods.iter().filter(|pod| pod.works(self.survey.now) && !self.is_lost_with_node(pod)).count();
        // Pods that another drain has evicted were not broken before.
        let others = self.survey.receipts.values().flat_map(|receipt| &receipt.debts).filter(|debt| debt.owner == *owner);
        let ready = others.map(|debt| debt.ready).fold(u32::try_from(working).unwrap_or(u32::MAX), u32::max);
        let here = u32::try_from(self.list_movable(workload).count()).unwrap_or(u32::MAX);
        let has_data = self.list_movable(workload).any(|pod| !pod.claims.is_empty());
        Some(Debt { owner: owner.clone(), selector: workload.selector.clone(), ready, here, has_data, start, stop })
    }

    /// A pod that no other Node would take is not evicted. A controller may still label the successor, so the drain waits.
    fn find_homeless(self, own: &Node) -> Option<Lack> {
        if self.request.room != Room::Now || self.request.has_autoscaler {
            return None;
        }
        let is_open = |node: &&Node| node.name != own.name && node.is_ready && !node.is_cordoned;
        let mut others = Vec::from_iter(self.survey.nodes.iter().filter(is_open));
        // The reason is that of the Node which is most like a successor.
        others.sort_by_key(|node| (node.group != own.group, !node.is_worker, std::cmp::Reverse(node.created)));
        self.survey.workloads.iter().find_map(|(owner, workload)| {
            let (pod, misfit) =
                self.list_movable(workload).find_map(|pod| Some((pod, pod.placement.explain_homeless(&others)?)))?;
            let what = format!("{owner}: pod {} could start on no other Node, because {misfit}", pod.name);
            Some(Lack { what, is_failing: true, deadline: self.progress.since.saturating_add(self.request.limit) })
        })
    }
}
