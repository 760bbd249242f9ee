//! Which of several bastions a run uses.

use super::{Fleet, Line, Machine, SshNodes, locked, silent};

impl SshNodes {
    /// The first bastion that answers. If none does, the usual one is waited for, and its error is reported.
    pub(super) async fn choose_bastion<'a>(&self, fleet: &'a Fleet, machine: &Machine) -> Option<&'a Machine> {
        if self.runner_key.is_some() {
            return None;
        }
        // Without host keys it may still boot.
        let candidates = Vec::from_iter(fleet.list_bastions(machine).filter(|bastion| !bastion.host_keys.is_empty()));
        if candidates.len() < 2 {
            return fleet.bastion_of(machine);
        }
        // All lines are made at once, and sshd limits the logins that are under way. So one task tries the bastions for all.
        let probe = locked(&self.bastions)
            .entry(candidates.iter().map(|bastion| bastion.instance.clone()).collect())
            .or_default()
            .clone();
        let chosen = *probe.get_or_init(|| self.find_answering(fleet, &candidates)).await;
        candidates.get(chosen).copied()
    }

    /// Each one has a head start on the next, so that a cluster without faults always uses the same bastion.
    async fn find_answering(&self, fleet: &Fleet, candidates: &[&Machine]) -> usize {
        let mut attempts = vec![];
        for (index, bastion) in candidates.iter().enumerate() {
            attempts.push(Box::pin(async move {
                self.clock.wait(std::time::Duration::from_secs(2 * index as u64)).await;
                let target = self.target(fleet, bastion, false, &silent(), false).await.map_err(drop)?;
                let line = Line::new(target, self.limits, self.clock.clone(), None).slower(fleet.cluster.timeout_factor);
                line.try_open().await.map(|()| index).map_err(drop)
            }));
        }
        futures::future::select_ok(attempts).await.map_or(0, |(index, _)| index)
    }
}
