//! The timer of `repair` does no harm, names every dead machine, and heals the cluster once its faults have ended (P23).

use std::time::Duration;

use super::{Checked, Team};
use crate::promises::gate::Script;
use crate::support::world::{Ran, flat};

/// That of docs/unattended.md.
const INTERVAL: Duration = Duration::from_secs(300);
/// Each run waits twice as long as the one before, which adds up to a week.
const RUNS_TO_HEAL: u32 = 11;

impl Team {
    async fn run_repair_after(&mut self, pause: Duration) -> Checked<Ran> {
        tokio::time::sleep(pause).await;
        let dead = self.list_dead();
        let workers = self.rig.world.state().nodes.into_iter().filter(|(slot, _)| slot.starts_with("nodes"));
        let workers = Vec::from_iter(workers.map(|(_, node)| node.instance));
        self.outages.lock().unwrap().harm = None;
        let ran = self.run("repair --yes", Script::default()).await?.expect("nothing kills it");
        if let Some(harm) = self.outages.lock().unwrap().harm.take() {
            return Err(format!("{harm}\n{ran}"));
        }
        if ran.err.contains("defect") {
            return Err(format!("repair meets a defect of its own\n{ran}"));
        }
        // A worker that the state has forgotten still has to be named. The members of a restored etcd are named as one.
        let is_due = |id: &String| self.list_dead().contains(id) || workers.contains(id);
        match dead.into_iter().find(|id| is_due(id) && !ran.out.contains(id)) {
            Some(id) => Err(format!("repair does not name a dead machine\n{id}\n{ran}")),
            None => Ok(ran),
        }
    }

    pub async fn run_timer(&mut self, runs: usize) -> Checked {
        for _ in 0..runs {
            let _ = self.run_repair_after(INTERVAL).await?;
        }
        Ok(())
    }

    /// With `is_alone`, nobody has left an operation unfinished, so the plan has to be empty too.
    pub async fn end_outages(&mut self, is_alone: bool) -> Checked {
        self.outages.lock().unwrap().end();
        (self.lacks_capacity, self.last) = (false, None);
        let mut trail = String::new();
        for run in 0..RUNS_TO_HEAL {
            let ran = self.run_repair_after(INTERVAL * (1 << run)).await?;
            trail += &format!("{ran}\n");
            if flat(&ran.out).contains("Nothing to repair") {
                return self.check_healed(is_alone).await.map_err(|broken| format!("{broken}\n{trail}"));
            }
        }
        Err(format!("the timer does not heal the cluster\n{trail}"))
    }

    async fn check_healed(&mut self, is_alone: bool) -> Checked {
        let check = if is_alone { "update --detailed-exitcode" } else { "validate" };
        let ran = self.run(check, Script::default()).await?.expect("nothing kills it");
        let (state, nodes) = (self.rig.world.state(), &self.rig.world.nodes.inner);
        let is_tidy = state.deleting.is_none() && !state.nodes.values().any(|node| node.is_out_of_service());
        if ran.code != 0 || (is_alone && !is_tidy) {
            return Err(format!("repair leaves something over\n{ran}"));
        }
        if state.list_members().iter().any(|(slot, _)| self.written.as_ref().is_some_and(|data| nodes.etcd_data(slot) != *data)) {
            return Err("repair loses an acknowledged write".into());
        }
        Ok(())
    }

    /// A month passes, in which a client writes.
    pub async fn pass_month(&mut self) {
        tokio::time::sleep(Duration::from_secs(30 * 86_400)).await;
        let data = self.written.get_or_insert_default();
        data.push(b'+');
        self.rig.world.nodes.inner.write_etcd(data);
    }
}
