//! A plan as people read it: grouped by what they think in, the reason beside the change, totals, what stands against it.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::cli::render::entry::{self, Entry};
use crate::cli::render::section::Section;
use crate::cli::text::{Ink, Page, Span, count, ink, need_update};
use crate::clock::in_words;
use crate::desired::{ResourceId, Slot};
use crate::plan::{Behind, Blocker, Dead, GroupSummary, Plan, Work};
use crate::recorded::Run;
use crate::task::NodeTask;

/// Column at which the middle text of a section's heading stands.
const HEADING: usize = 44;
/// Entries of one section that are shown one by one; of more, the rest is counted.
const SHOWN: usize = 24;
/// How many machines of one group are shown one by one. They differ only by their number.
const SHOWN_MACHINES: usize = 12;

/// A plan, and what is known about its making.
#[derive(Clone, Copy, Debug)]
pub struct PlanView<'a> {
    pub plan: &'a Plan,
    /// Where the state is.
    pub location: &'a str,
    /// The account, where it is known.
    pub account: &'a str,
    /// Reading calls that the plan took, and their time.
    pub reads: u64,
    pub seconds: f64,
    /// The last run, if it did not finish.
    pub interrupted: Option<&'a Run>,
    /// Resources and joined nodes that are recorded.
    pub recorded: (usize, usize),
    pub is_new: bool,
    /// The spec differs from the stored one.
    pub new_revision: bool,
    pub upgrade_follows: bool,
    /// Every entry and every rule, however many, and the number of reads.
    pub whole: bool,
}

impl PlanView<'_> {
    pub fn page(&self, width: usize) -> Page {
        let mut page = Page::new(width);
        self.header(&mut page);
        self.earlier(&mut page);
        self.sections(&mut page);
        self.node_work(&mut page);
        let stays = match self.plan.blockers.iter().all(crate::plan::Blocker::is_rule) {
            true => "; the cluster's security group stays until this is deleted",
            false => "; the VPC stays until this is deleted, which is not the cluster's",
        };
        staying(&mut page, "in the way", stays, &self.plan.blockers);
        match self.plan.on_hosts {
            true => unreset(&mut page, &self.plan.kept),
            false => {
                staying(&mut page, "kept", ", and still billed; --volumes deletes volumes and their snapshots", &self.plan.kept)
            }
        }
        for warning in &self.plan.warnings {
            page.flow(0, 4, vec![ink(Ink::Warn, "warning: "), warning.into()]);
        }
        for problem in &self.plan.errors {
            page.flow(0, 4, vec![ink(Ink::Bad, "error: "), ink(Ink::Strong, &problem.what)]);
            page.labelled(2, 10, "next", vec![problem.advice().into()]);
        }
        if !self.plan.warnings.is_empty() || !self.plan.errors.is_empty() {
            page.blank();
        }
        self.totals(&mut page);
        page
    }

    fn header(&self, page: &mut Page) {
        let Plan { cluster, region, kubernetes, revision, .. } = self.plan;
        let mut title = vec![cluster.clone()];
        title.extend([region].into_iter().filter(|region| !region.is_empty()).cloned());
        title.extend((!kubernetes.is_empty()).then(|| format!("Kubernetes {kubernetes}")));
        title.extend((!self.account.is_empty()).then(|| format!("account {}", self.account)));
        let state = match (self.is_new, revision) {
            (true, _) => format!("state {}, new", self.location),
            (false, 0) => format!("state {}", self.location),
            (false, revision) => format!("state {}, revision {revision}", self.location),
        };
        let title = title.join("  ");
        if title.chars().count() + state.chars().count() + 2 <= page.width {
            let gap = 10.min(page.width - title.chars().count() - state.chars().count());
            page.line(vec![ink(Ink::Strong, title), " ".repeat(gap).into(), ink(Ink::Faint, state)]);
        } else {
            page.flow(0, 2, vec![ink(Ink::Strong, title)]);
            page.flow(2, 4, vec![ink(Ink::Faint, state)]);
        }
        page.blank();
    }

    fn earlier(&self, page: &mut Page) {
        let before = page.lines().len();
        if let Some(run) = self.interrupted {
            page.flow(0, 2, vec![interrupted(run, self.recorded).into()]);
        }
        if self.plan.unanswered > 0 {
            let calls = count(self.plan.unanswered as usize, "call");
            page.flow(0, 2, vec![format!("{calls} of an earlier run had no answer; their results are reconciled first.").into()]);
        }
        if page.lines().len() > before {
            page.flow(0, 2, vec!["This plan resumes it.".into()]);
            page.blank();
        }
    }

    fn sections(&self, page: &mut Page) {
        let entries = entry::entries(self.plan);
        let mut by_section: BTreeMap<Section<'_>, Vec<&Entry<'_>>> = BTreeMap::new();
        for entry in &entries {
            by_section.entry(self.section(entry)).or_default().push(entry);
        }
        let mut behind: BTreeMap<&str, Vec<&Behind>> = BTreeMap::new();
        for machine in &self.plan.behind {
            behind.entry(&machine.group).or_default().push(machine);
        }
        let before = page.lines().len();
        for section in [Section::Network, Section::Firewall, Section::Roles, Section::Names] {
            if let Some(entries) = by_section.remove(&section) {
                page.line(vec!["  ".into(), ink(Ink::Strong, section.title())]);
                self.entries(page, &entries, SHOWN);
            }
        }
        for (n, group) in self.plan.groups.iter().enumerate() {
            let entries = by_section.remove(&Section::Group(n, &group.name)).unwrap_or_default();
            let behind = behind.remove(group.name.as_str()).unwrap_or_default();
            self.group(page, group, &entries, &behind);
        }
        for (section, entries) in by_section {
            page.line(vec!["  ".into(), ink(Ink::Strong, section.title())]);
            self.entries(page, &entries, SHOWN);
        }
        if page.lines().len() > before {
            page.blank();
        }
    }

    fn section(&self, entry: &Entry<'_>) -> Section<'_> {
        match entry.resource {
            ResourceId::Vpc
            | ResourceId::InternetGateway
            | ResourceId::EgressOnlyGateway
            | ResourceId::Subnet(..)
            | ResourceId::NatAddress(_)
            | ResourceId::NatGateway(_)
            | ResourceId::LoadBalancer
            | ResourceId::TargetGroup
            | ResourceId::PublicRouteTable
            | ResourceId::PrivateRouteTable(_) => Section::Network,
            ResourceId::SecurityGroup(_) | ResourceId::DefaultSecurityGroup | ResourceId::KeyPair => Section::Firewall,
            ResourceId::Records | ResourceId::ZoneAssociation => Section::Names,
            ResourceId::IamRole(_) | ResourceId::InstanceProfile(_) => Section::Roles,
            ResourceId::PodRole(_) | ResourceId::OidcProvider(_) => Section::Roles,
            ResourceId::Runner | ResourceId::RunnerTemplate(_) => Section::Runner,
            ResourceId::Leftover(crate::desired::Leftover::Volume, _) => Section::Volumes,
            ResourceId::Leftover(..) | ResourceId::ExternalRecords(_) => Section::Leftovers,
            ResourceId::Instance(name) | ResourceId::ScalingGroup(name) | ResourceId::LaunchTemplate(name) => {
                let group = match entry.resource {
                    ResourceId::Instance(_) => Slot::read(name, &self.plan.region).map(|slot| slot.group),
                    _ => name.split('/').next().map(str::to_owned),
                };
                let mut groups = self.plan.groups.iter().enumerate();
                match groups.find(|(_, known)| group.as_ref() == Some(&known.name)) {
                    Some((place, group)) => Section::Group(place, &group.name),
                    None if self.plan.on_hosts => Section::OtherHosts,
                    None => Section::OtherInstances,
                }
            }
        }
    }

    fn group(&self, page: &mut Page, group: &GroupSummary, entries: &[&Entry<'_>], behind: &[&Behind]) {
        let title = format!("instance group {}", group.name);
        let mut summary = match (group.have, group.want) {
            (have, want) if have != want => format!("{have} -> {want}"),
            _ if entries.is_empty() && !self.plan.dead.iter().any(|dead| dead.group == group.name) => "unchanged".to_owned(),
            (_, want) => format!("{want}"),
        };
        if group.behind > 0 {
            summary.push_str(&format!(", {} {}", group.behind, need_update(group.behind as usize)));
        }
        page.row(2, vec![(ink(Ink::Strong, title), HEADING), (summary.into(), 0)]);
        let mut images: Vec<String> = entries.iter().filter_map(|entry| entry.launch(self.plan)).collect();
        images.dedup();
        if let [launch] = images.as_slice() {
            page.flow(4, 6, vec![ink(Ink::Faint, launch)]);
        }
        self.entries(page, entries, SHOWN_MACHINES);
        let mut dead = self.plan.dead.iter().filter(|dead| dead.group == group.name).peekable();
        let some_are = dead.peek().is_some();
        for Dead { slot, instance, why, .. } in dead {
            narrow_row(page, vec![(ink(Ink::Change, "~"), 0), (Span::from(slot), 0), (instance.into(), 0), (why.into(), 0)]);
        }
        if some_are {
            let how = "replaced after the rest of this plan: its etcd member is removed, if the others keep the quorum, then a new \
                node is launched";
            page.flow(6, 8, vec![how.into()]);
        }
        let names = behind.iter().map(|machine| machine.slot.chars().count()).max().unwrap_or(0).min(HEADING - 4);
        let limit = if self.whole { usize::MAX } else { SHOWN_MACHINES };
        for machine in behind.iter().take(limit) {
            narrow_row(
                page,
                vec![(ink(Ink::Warn, "!"), 0), (Span::from(&machine.slot), names), (machine.reasons.join(", ").into(), 0)],
            );
        }
        rest(page, behind.len(), limit);
        if !behind.is_empty() {
            let needs = match group.role.as_str() {
                "bastion" => "a rolling update does not replace a bastion: terminate it, and the next update launches another",
                _ if self.plan.on_hosts => "needs: a rolling update",
                _ => "needs: replacement by new machines",
            };
            page.flow(6, 8, vec![needs.into()]);
        }
    }

    fn entries(&self, page: &mut Page, entries: &[&Entry<'_>], limit: usize) {
        let limit = if self.whole { usize::MAX } else { limit };
        let shown = || entries.iter().take(limit);
        let widest = |of: &dyn Fn(&Entry<'_>) -> usize| shown().map(|entry| of(entry)).max().unwrap_or(0).min(40);
        let (names, middles) = (widest(&|entry| entry.name().chars().count()), widest(&|entry| entry.middle().chars().count()));
        for entry in shown() {
            entry.draw(page, names, middles, self.whole);
        }
        rest(page, entries.len(), limit);
    }

    /// What is done over SSH, by task, in the order in which the tasks are first due.
    fn node_work(&self, page: &mut Page) {
        let mut by_task: indexmap::IndexMap<NodeTask, Vec<&str>> = indexmap::IndexMap::new();
        let mut inside: BTreeMap<NodeTask, Vec<&str>> = BTreeMap::new();
        for action in &self.plan.actions {
            if let Work::Node { task, slot, .. } = &action.work {
                by_task.entry(*task).or_default().push(slot);
                let lines = inside.entry(*task).or_default();
                let said = action.reasons.iter().filter(|_| *task == NodeTask::Label).chain(&action.details);
                let tells = matches!(task, NodeTask::Label | NodeTask::Configure | NodeTask::Network | NodeTask::Customize);
                for line in said.chain(action.disruptive.iter().filter(|_| tells)) {
                    if !lines.contains(&line.as_str()) {
                        lines.push(line);
                    }
                }
            }
        }
        if by_task.is_empty() {
            return;
        }
        page.line(vec!["  ".into(), ink(Ink::Strong, "node work"), ", over SSH".into()]);
        for (task, slots) in by_task {
            let who = match slots.as_slice() {
                few if few.len() <= 3 || self.whole => few.join(", "),
                many => count(many.len(), "node"),
            };
            let mut text = vec![Span::from(who)];
            text.extend(remark(task).map(|remark| ink(Ink::Faint, format!("  ({remark})"))));
            page.labelled(4, 20, task.as_str(), text);
            for line in inside.remove(&task).unwrap_or_default() {
                page.flow(8, 10, vec![line.into()]);
            }
        }
        page.blank();
    }

    fn totals(&self, page: &mut Page) {
        let totals = self.plan.totals();
        let reads = if self.plan.on_hosts || !self.whole { String::new() } else { count(self.reads as usize, "read") + ", " };
        let took = format!(" ({reads}{})", in_words(self.seconds));
        let text = if !self.plan.errors.is_empty() {
            format!("This plan cannot be applied: {}.", count(self.plan.errors.len(), "error"))
        } else if self.plan.is_empty() {
            match (self.plan.behind.len(), self.plan.drift.len()) {
                // Only the plan of a delete is of no version.
                _ if self.plan.kubernetes.is_empty() => "Nothing to delete in the account.".to_owned(),
                (n @ 1.., 0) if self.new_revision => {
                    format!("Only the spec changes; {} {}.", count(n, "machine"), need_update(n))
                }
                (0, 0) if self.upgrade_follows => "No changes before the upgrade.".to_owned(),
                (0, 0) if self.plan.on_hosts => "No changes.".to_owned(),
                (0, 0) => "No changes: the account matches the spec.".to_owned(),
                (0, by_hand) => format!("No changes; {} by hand left alone.", count(by_hand, "change")),
                (n, 0) => format!("No changes; {} {}.", count(n, "machine"), need_update(n)),
                (n, by_hand) => {
                    format!(
                        "No changes; {} {}, {} by hand left alone.",
                        count(n, "machine"),
                        need_update(n),
                        count(by_hand, "change")
                    )
                }
            }
        } else if self.plan.on_hosts {
            format!("Plan: {} to add, {} to work on, {} to release.", count(totals.create, "host"), totals.nodes, totals.delete)
        } else {
            let nodes = if totals.nodes > 0 { format!(", {} to work on", count(totals.nodes, "node")) } else { String::new() };
            format!(
                "Plan: {} to create, {} to change, {} to replace, {} to delete{nodes}.",
                totals.create, totals.change, totals.replace, totals.delete
            )
        };
        page.row(0, vec![(ink(Ink::Strong, text), 0), (ink(Ink::Faint, took), 0)]);
    }
}

/// Dead hosts that leave, each with what is still on it.
pub fn unreset(page: &mut Page, hosts: &[Blocker]) {
    staying(page, "not reset", "; this is still installed there", hosts);
}

/// What a delete does not take, each with what takes it away.
pub fn staying(page: &mut Page, title: &str, remark: &str, objects: &[Blocker]) {
    if objects.is_empty() {
        return;
    }
    page.flow(2, 4, vec![ink(Ink::Strong, title), remark.into()]);
    let mut typed = "";
    for Blocker { kind, id, whose, next } in objects {
        narrow_row(page, vec![(ink(Ink::Warn, "!"), 0), (format!("{kind} {id}").into(), 0), (whose.into(), 0)]);
        // A command is there to be copied: it is never broken over two lines.
        if next != typed {
            page.line(vec!["        ".into(), next.into()]);
        }
        typed = next;
    }
    page.blank();
}

/// `An earlier run by ops@build-7 (update, 09:12 UTC) stopped after 18 of 31 actions.`
pub fn interrupted(run: &Run, (resources, nodes): (usize, usize)) -> String {
    let when =
        run.started.parse::<Timestamp>().map_or_else(|_| run.started.clone(), |at| at.strftime("%F %H:%M UTC").to_string());
    let Run { by, command, actions_done, actions_total, .. } = run;
    let what = match actions_done {
        Some(done) if done < actions_total => format!("stopped after {done} of {actions_total} actions"),
        // A roll knows how many there are at its end only.
        Some(done) => format!("stopped after {}", count(*done as usize, "action")),
        // How far it came is written at its end only.
        None => {
            let of = if *actions_total > 0 { format!("of {} ", count(*actions_total as usize, "action")) } else { String::new() };
            let (resources, nodes) = (count(resources, "resource"), count(nodes, "node"));
            format!("{of}did not finish; recorded are {resources}, and {nodes} that joined")
        }
    };
    format!("An earlier run by {by} ({command}, {when}) {what}.")
}

fn remark(task: NodeTask) -> Option<&'static str> {
    match task {
        NodeTask::JoinControlPlane => Some("started one at a time"),
        NodeTask::JoinEtcd => Some("one at a time"),
        NodeTask::Reset => Some("pods and their local data are deleted"),
        NodeTask::Configure => Some("in place"),
        NodeTask::AcceptIssuer => Some("accepts the issuer"),
        NodeTask::Customize => Some("one machine of each group first"),
        NodeTask::Drain => Some("their pods move to other nodes"),
        _ => None,
    }
}

fn rest(page: &mut Page, all: usize, limit: usize) {
    let rest = all.saturating_sub(limit);
    if rest > 0 {
        page.flow(4, 6, vec![ink(Ink::Faint, format!("... and {rest} more like these (-v shows all)"))]);
    }
}

fn narrow_row(page: &mut Page, mut cells: Vec<(Span, usize)>) {
    let sign = cells.remove(0).0;
    let mut inner = Page::new(page.width);
    inner.row(6, cells);
    entry::with_sign(page, inner, sign);
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
#[cfg(test)]
pub use tests::first_plan;
