//! From the first eviction until the workloads are whole again.

use super::tally::{Lack, Tally};
use super::{Drain, Edit, Goal, Move, Pod, PodKind, Receipt, Refusal, Released, Room, SOAK, Then};
use crate::rolling::Time;

/// Seconds after which a paid receipt expires. A killed run may leave one, and a later failure is not that drain's fault.
const PAID_FOR: Time = 24 * 3600;

impl<'a> Drain<'a> {
    pub(super) fn send_wave(self, receipt: &'a Receipt) -> Move {
        let (request, now) = (self.request, self.survey.now);
        if self.survey.node.as_ref().is_none_or(|node| !node.is_ready) {
            return Then::Empty.into();
        }
        if request.is_halted {
            return self.give_up(receipt, super::take_back::HALTED.into(), None);
        }
        if let Some(what) = self.progress.awaited_clients.clone() {
            return Move { edits: vec![Edit::Cordon], then: Then::Wait { what, is_failing: false } };
        }
        let tallies = self.count_debts(receipt);
        let lacks = self.list_lacks_before_rest(receipt, &tallies);
        if lacks.iter().any(|lack| self.is_hopeless(lack)) {
            return self.wait_or_give_up(receipt, lacks, None);
        }
        let wave = Vec::from_iter(tallies.iter().flat_map(|tally| self.choose_wave(tally)));
        let refusal = |pod: &Pod| self.progress.refusals.get(&pod.uid);
        let refused = wave.iter().find_map(|pod| Some((pod, refusal(pod)?)));
        let refused = refused.map(|(pod, refusal)| {
            let what = format!("the eviction of pod {}/{} is refused: {}", pod.namespace, pod.name, refusal.why);
            (what, refusal.first.max(self.progress.last_wave).saturating_add(request.drain_timeout))
        });
        // While a workload lacks pods, its PodDisruptionBudget is right to refuse, and `on_drain_timeout` must not overrule it.
        if let Some((what, deadline)) = &refused
            && now >= *deadline
            && tallies.iter().all(|tally| tally.is_settled(now) || tally.is_stranded)
        {
            return Then::Overdue(what.clone()).into();
        }
        let due = Vec::from_iter(wave.iter().filter(|pod| self.may_try_removal(pod)));
        let released = Vec::from_iter(tallies.iter().filter_map(|tally| self.choose_release(receipt, tally)));
        if !due.is_empty() || !released.is_empty() {
            let mut edits = vec![];
            if !released.is_empty() || due.iter().any(|pod| refusal(pod).is_none()) {
                // A run that was killed may have noted a pod, and not released it.
                let all = receipt.released.iter().filter(|one| !released.contains(one)).chain(&released).cloned().collect();
                edits.push(self.save(Receipt { last_wave: now, released: all, ..receipt.clone() }));
            }
            edits.extend(released.into_iter().map(Edit::Release));
            edits.extend(
                due.into_iter().map(|pod| if request.goal == Goal::Delete { Edit::delete(pod) } else { Edit::evict(pod) }),
            );
            return Move { edits, then: Then::Look };
        }
        match refused {
            _ if !lacks.is_empty() => self.wait_or_give_up(receipt, lacks, None),
            Some((what, _)) => {
                let has_lasted = |refusal: &Refusal| now >= refusal.first.saturating_add(SOAK);
                Then::Wait { what, is_failing: wave.iter().find_map(|pod| refusal(pod)).is_some_and(has_lasted) }.into()
            }
            None if self.has_replicas() => {
                Move { edits: vec![self.save(Receipt { last_wave: now, ..receipt.clone() })], then: Then::Empty }
            }
            None => Then::Empty.into(),
        }
    }

    fn has_replicas(self) -> bool {
        self.survey.pods.iter().any(|pod| matches!(pod.kind, PodKind::Replica | PodKind::Bare) && pod.serves())
    }

    /// What has to be Ready before the next wave, or before `kubectl drain` takes the rest.
    fn list_lacks_before_rest(self, receipt: &Receipt, tallies: &[Tally<'a>]) -> Vec<Lack> {
        // On a group's first machine, single replicas and bare pods go only after the other pods have proven the successor.
        let is_last = |pod: &Pod| pod.kind == PodKind::Bare || tallies.iter().any(|tally| tally.target == 1 && tally.has(pod));
        let awaits_proof = self.request.soak > 0 && self.survey.pods.iter().any(|pod| pod.serves() && is_last(pod));
        let awaited = tallies.iter().filter(|tally| !tally.is_stranded).filter_map(|tally| {
            let has_more = !self.list_paced(tally).is_empty();
            let mut here = tally.workload.pods.iter().filter(|pod| pod.node == self.request.node && pod.serves());
            if let Some(lower) = here.find_map(|pod| tally.find_unready_below(pod)) {
                let what = format!("{} would create no pod while its {}", tally.debt.owner, lower.describe_obstacle());
                return Some(Lack { what, ..tally.describe_lack() });
            }
            let is_staying = |pod: &Pod| pod.node != self.request.node && !pod.is_terminating;
            if tally.keeps_returning && tally.target > 1 && !tally.workload.pods.iter().any(is_staying) {
                let what = format!(
                    "{} would lose all of its pods with the machine: they tolerate the cordon, and the scheduler keeps putting them back on it",
                    tally.debt.owner
                );
                return Some(Lack { what, is_failing: true, deadline: 0 });
            }
            if receipt.released.iter().any(|one| one.owner == tally.debt.owner) {
                let explain = |lack: Lack| Lack { what: format!("{}; its old pod still serves", lack.what.trim_end_matches('.')), ..lack };
                return (!tally.is_settled(self.survey.now)).then(|| explain(tally.describe_lack()));
            }
            // The last old pod may fail its readiness probe for a moment, because it gets all requests.
            let is_old = |pod: &Pod| pod.node == self.request.node && !pod.is_terminating && pod.created <= self.progress.since;
            let is_held = if has_more {
                self.choose_wave(tally).is_empty()
            } else {
                tally.target > 1 && tally.workload.pods.iter().any(is_old) && self.keeps_last_pod(tally, &[])
            };
            (is_held || (!tally.is_whole() && (has_more || awaits_proof))).then(|| tally.describe_lack())
        });
        awaited.collect()
    }

    /// Its pods that leave in waves. `kubectl drain` takes the others.
    fn list_paced(self, tally: &Tally<'a>) -> Vec<&'a Pod> {
        // No replacement could mount a ReadWriteOnce volume before the last pod that uses it has left.
        let shares_volume = |pod: &Pod| {
            let others = self.survey.pods.iter().filter(|other| other.namespace == pod.namespace && other.uid != pod.uid);
            others.flat_map(|other| &other.claims).any(|claim| pod.exclusive_claims.contains(claim))
        };
        // A pod that tolerates the cordon may come back. It is evicted again only while too few pods are elsewhere.
        let repeats = !tally.keeps_returning && tally.elsewhere < tally.count_staying();
        let is_paced = |pod: &&Pod| {
            pod.node == self.request.node
                && pod.serves()
                && (repeats || pod.created <= self.progress.since)
                && !shares_volume(pod)
                && !self.is_lost_with_node(pod)
        };
        if tally.target < 2 || tally.is_stranded { vec![] } else { tally.workload.pods.iter().filter(is_paced).collect() }
    }

    /// At most half of a Deployment is away, or one pod with an identity. A PodDisruptionBudget sets its own pace.
    fn choose_wave(self, tally: &Tally<'a>) -> Vec<&'a Pod> {
        let mut here = self.list_paced(tally);
        let has_own_pace = tally.workload.has_budget && self.request.goal == Goal::Evict;
        let staying = if has_own_pace { 1 } else { tally.count_staying() };
        let mut size = tally.serving.saturating_sub(staying);
        if self.keeps_last_pod(tally, &here) {
            size = size.min(here.len().saturating_sub(1));
        }
        here.retain(|pod| tally.find_unready_below(pod).is_none());
        // A StatefulSet leaves from its highest ordinal down, as in its own rolling update.
        here.sort_by_key(|pod| (pod.has_served(SOAK, self.survey.now), std::cmp::Reverse(read_ordinal(pod))));
        here.truncate(size);
        here
    }

    /// A new pod may crash soon after it is Ready, and the last old one could not be brought back.
    /// That holds on every machine, because the pods of a group's first machine prove nothing about other workloads.
    fn keeps_last_pod(self, tally: &Tally<'_>, paced: &[&Pod]) -> bool {
        let has_returned = |pod: &Pod| pod.node == self.request.node && pod.created > self.progress.since;
        let is_other = |pod: &&Pod| !has_returned(pod) && paced.iter().all(|paced| paced.uid != pod.uid);
        !tally.workload.pods.iter().filter(is_other).any(|pod| pod.has_served(SOAK, self.survey.now))
    }

    /// The only pod of several replicas that works, while another one has a Node and fails there. Its replacement may fail too.
    fn find_survivor(self, receipt: &Receipt, tally: &Tally<'a>) -> Option<&'a Pod> {
        let placed = Vec::from_iter(tally.workload.pods.iter().filter(|pod| !pod.node.is_empty() && !pod.is_terminating));
        let is_half_broken = tally.target == 1 && tally.workload.desired > Some(1) && placed.len() > 1;
        // A pod that fails is Ready now and then, so the survivor is the one that has been Ready for longest.
        let pod = placed.into_iter().filter(|pod| pod.works(self.survey.now)).min_by_key(|pod| pod.ready_since)?;
        let has_left = receipt.released.iter().any(|one| one.owner == tally.debt.owner && one.pod != pod.name);
        (is_half_broken && !has_left).then_some(pod)
    }

    fn choose_release(self, receipt: &Receipt, tally: &Tally<'a>) -> Option<Released> {
        let (owner, workload) = (&tally.debt.owner, tally.workload);
        let pod = match workload.pods.as_slice() {
            [pod] if workload.desired == Some(1) && self.request.surges_singles => pod,
            _ => self.find_survivor(receipt, tally)?,
        };
        let is_due = workload.may_surge && pod.node == self.request.node && pod.serves() && pod.created <= self.progress.since;
        let hash = pod.labels.get(Pod::TEMPLATE_HASH)?.clone();
        (is_due && pod.exclusive_claims.is_empty()).then(|| Released { owner: owner.clone(), pod: pod.name.clone(), hash })
    }

    /// The Node is empty, and its machine stays until the workloads are whole.
    pub(super) fn confirm(self, receipt: &'a Receipt) -> Move {
        let is_dead = self.survey.node.as_ref().is_none_or(|node| !node.is_ready);
        // In place, the pods start while the machine is worked on, and are due after its uncordon.
        if self.request.room == Room::AfterUncordon || is_dead {
            return Then::Done { has_proven: false }.into();
        }
        let tallies = self.count_debts(receipt);
        let lacks = Vec::from_iter(tallies.iter().filter(|tally| !tally.is_stranded).filter_map(Tally::find_lack));
        match self.request.room {
            _ if !lacks.is_empty() => self.wait_or_give_up(receipt, lacks, None),
            Room::Now => self.close(receipt, &tallies),
            // The receipt outlives the Node, and the next drain settles it.
            Room::AfterTermination | Room::AfterUncordon => Then::Done { has_proven: false }.into(),
        }
    }

    /// Pods that have moved to a machine which leaves next prove nothing.
    fn close(self, receipt: &Receipt, tallies: &[Tally<'_>]) -> Move {
        let proves = |pod: &Pod| pod.serves() && pod.created >= receipt.begun && !self.request.outdated.contains(&pod.node);
        let has_proven = tallies.iter().any(|tally| tally.workload.pods.iter().any(proves));
        let unsettled = tallies.iter().filter(|tally| self.needs_receipt(receipt, tally));
        let debts = Vec::from_iter(unsettled.map(|tally| tally.debt.clone()));
        let paid = Receipt { debts, daemon_sets: vec![], released: vec![], is_paid: true, ..receipt.clone() };
        let edits = if paid.debts.is_empty() {
            receipt.close(&self.request.node)
        } else {
            receipt.restore_released().chain((paid != *receipt).then(|| self.save(paid))).collect()
        };
        Move { edits, then: Then::Done { has_proven } }
    }

    /// One receipt is enough for a workload, or a large one that never settles would keep one for each machine.
    fn needs_receipt(self, receipt: &Receipt, tally: &Tally<'_>) -> bool {
        let own = &self.request.node;
        let outlasts =
            |(node, other): &(&String, &Receipt)| *node != own && (!other.is_paid || (other.begun, *node) > (receipt.begun, own));
        let mut debts = self.survey.receipts.iter().filter(outlasts).flat_map(|(_, other)| &other.debts);
        !tally.is_settled(self.survey.now) && !debts.any(|debt| debt.owner == tally.debt.owner && debt.ready >= tally.debt.ready)
    }

    /// The machine is back or replaced, so every pod has had its room.
    pub(super) fn settle(self, receipt: &'a Receipt) -> Move {
        if self.survey.node.as_ref().is_some_and(|node| node.is_cordoned) {
            return Then::Done { has_proven: false }.into();
        }
        let mut tallies = self.count_debts(receipt);
        let has_expired = self.survey.now >= receipt.last_wave.saturating_add(PAID_FOR);
        tallies.retain(|tally| !receipt.is_paid || (!has_expired && self.needs_receipt(receipt, tally)));
        let mut lacks = Vec::from_iter(tallies.iter().filter_map(Tally::find_lack));
        lacks.extend(self.find_lacking_daemon(&receipt.daemon_sets).map(|(_, lack)| lack));
        if lacks.is_empty() {
            return self.close(receipt, &tallies);
        }
        self.wait_or_give_up(receipt, lacks, None)
    }
}

impl<'a> Tally<'a> {
    /// The Ready pods that it keeps during a wave.
    fn count_staying(&self) -> usize {
        if self.workload.is_stateless { self.target.div_ceil(2) } else { self.target.saturating_sub(1) }
    }

    fn has(&self, pod: &Pod) -> bool {
        self.workload.pods.iter().any(|own| own.uid == pod.uid)
    }

    /// The pod that would keep an ordered StatefulSet from replacing this one.
    fn find_unready_below(&self, pod: &Pod) -> Option<&'a Pod> {
        let is_lower = |other: &&Pod| self.workload.is_ordered && read_ordinal(other) < read_ordinal(pod);
        self.workload.pods.iter().filter(is_lower).find(|other| !other.serves())
    }
}

fn read_ordinal(pod: &Pod) -> Option<u32> {
    pod.name.rsplit('-').next()?.parse().ok()
}
