//! An operator who types what the program prints, and asks `status` when it prints nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Checked, Team};
use crate::promises::gate::Script;
use crate::support::world::{NAME, Ran, flat};

/// More commands than any way out needs.
const PATIENCE: usize = 30;
/// Stands for the advice to terminate what does not start.
const TERMINATE: &str = "terminate the stopped instances";
/// Advice that is no step towards a working cluster.
const ASIDES: [&str; 7] = ["export", "edit", "get", "history", "diff", "logs", "ssh"];

/// What a command suggests, in its order.
fn read_advice(ran: &Ran) -> Vec<String> {
    let refusals = ran.out.lines().skip_while(|line| !line.starts_with("error:"));
    let lines = Vec::from_iter(refusals.chain(ran.err.lines().take_while(|line| !line.starts_with("If you need"))));
    let is_shown = |command: &&String| lines.iter().any(|line| line.contains(command.as_str()));
    let typed = ran.suggestions.iter().filter(is_shown).filter_map(|command| command.strip_prefix("kubewright "));
    let is_step = |command: &&str| !command.contains("FILE") && !ASIDES.iter().any(|aside| command.starts_with(aside));
    let mut advice: Vec<String> = typed.filter(is_step).map(|command| command.replace("TYPE", "m5.large")).collect();
    let text = flat(&ran.to_string());
    if text.contains("choose another machine type") {
        let groups = ["control-plane", "nodes", "etcd"].into_iter().filter(|group| text.contains(&format!("{group}-us-east-1")));
        let edits: String = groups.map(|group| format!(" --set instance_group.{group}.machine_type=m5.large")).collect();
        advice.push(format!("update {NAME}{edits} --yes"));
    }
    if text.contains("same command again") {
        advice.push(ran.command.clone());
    }
    if text.contains("terminate an instance that cannot start") {
        advice.push(TERMINATE.into());
    }
    // Whoever began a change wants it.
    advice.sort_by_key(|command| command.starts_with("rollback") || command.starts_with("delete cluster"));
    advice
}

impl Team {
    /// Until `status` has nothing to continue and `validate` passes. A lack of capacity lasts all the while.
    pub async fn follow_advice(&mut self) -> Checked {
        let (status, validate) = (format!("status {NAME}"), format!("validate {NAME}"));
        // Since the last command that got anywhere.
        let (mut tried, mut refused, mut untried) = (BTreeSet::new(), BTreeSet::new(), vec![]);
        let mut trail = String::new();
        for _ in 0..PATIENCE {
            if let Some(ran) = &self.last {
                let advice = read_advice(ran);
                trail += &format!("  {} -> {}\n", ran.command, ran.code);
                if ran.code == 0 && ran.command.contains(" --yes") {
                    (tried, refused, untried) = Default::default();
                }
                if ran.code == 0 && ran.command.starts_with(&validate) && tried.contains(&status) {
                    return self.check_rest().await;
                }
                if ran.code == 5 {
                    refused.insert(ran.command.clone());
                    if untried.is_empty() && !advice.is_empty() && advice.iter().all(|next| refused.contains(next)) {
                        return Err(format!("refusals go in a circle\n{trail}{ran}"));
                    }
                }
                // A cluster may work while an operation is unfinished, so `status` comes first.
                let is_early = |next: &String| next.starts_with(&validate) && !tried.contains(&status);
                untried.splice(0..0, advice.into_iter().filter(|next| !is_early(next)));
            }
            let Some(next) = untried.iter().chain([&status]).find(|next| !tried.contains(*next)).cloned() else {
                return Err(format!("no advice is left that works\n{trail}{}", self.show_last()));
            };
            tried.insert(next.clone());
            untried.retain(|other| !tried.contains(other));
            tokio::time::sleep(Duration::from_secs(120)).await;
            if next == TERMINATE {
                self.terminate_stopped()?;
                tried.clear();
            } else {
                self.run_checked(&next, Script::default()).await?;
            }
        }
        Err(format!("the advice does not end\n{trail}{}", self.show_last()))
    }

    fn terminate_stopped(&mut self) -> Checked {
        let had_quorum = self.has_quorum();
        self.list_instances().iter().filter(|one| one.is_stopped()).for_each(|one| self.terminate(&one.id));
        self.last = None;
        if had_quorum && !self.has_quorum() { Err("the advice to terminate destroys etcd's data".into()) } else { Ok(()) }
    }

    async fn check_rest(&self) -> Checked {
        let world = &self.rig.world;
        let mut left = Vec::from_iter(world.dump().await.into_keys().filter(|key| key.ends_with("etcd-restore.json")));
        left.extend(
            world.state().nodes.into_iter().filter(|(_, node)| node.cordoned).map(|(slot, _)| format!("{slot} is cordoned")),
        );
        if left.is_empty() { Ok(()) } else { Err(format!("status is silent about unfinished work\n{left:?}")) }
    }
}
