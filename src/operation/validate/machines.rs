//! Why a node does not work, as AWS and its machine tell it. That a machine cannot be asked says nothing of it, unless AWS knows more.

use std::collections::{BTreeMap, BTreeSet};

use super::evidence::Evidence;
use super::{NodeRow, findings};
use crate::cluster::{Platform, Quorum};
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::inspect::Look;
use crate::observed::{Instance, InstanceState};
use crate::remedy::{self, Fact};
use crate::suggestion::Suggest;

const UNREACHABLE: &str = "its machine is unreachable";

impl Evidence<'_> {
    /// Zones in which several machines run and none answers, while the rest of the cluster does.
    pub(super) fn find_lost_zones(&self) -> Vec<Diagnostic> {
        let rows = &self.rows;
        let is_silent = |row: &&NodeRow| !row.ready && row.cause.as_ref().is_some_and(|cause| cause.starts_with(UNREACHABLE));
        let silent = BTreeSet::from_iter(rows.iter().filter(is_silent).map(|row| &row.instance));
        if silent.is_empty() {
            return vec![];
        }
        let mut zones = BTreeMap::<&str, Vec<bool>>::new();
        for instance in self.observed.instances.iter().filter(|instance| instance.runs()) {
            let is_lost = silent.contains(&instance.id) || self.fails_status_check(&instance.id) == Fact::Known(true);
            // Nothing has asked a bastion, so one that passes its check says nothing.
            if is_lost || rows.iter().any(|row| row.instance == instance.id) {
                zones.entry(&instance.zone).or_default().push(is_lost);
            }
        }
        let lost = zones.iter().filter(|(_, machines)| machines.len() > 1 && !machines.contains(&false));
        let describe = |(zone, machines): (&&str, &Vec<bool>)| {
            Diagnostic::new(format!("the zone {zone} may be down: none of its {} machines answers", machines.len()))
                .next("wait for the zone, or leave it as docs/lost-zone.md says")
        };
        lost.filter(|_| zones.values().any(|machines| machines.contains(&false))).map(describe).collect()
    }

    /// Instances that are missing or do not run.
    pub(super) fn find_missing_instances(&self) -> Vec<Diagnostic> {
        let Self { state, observed, .. } = self;
        let mut problems = vec![];
        for group in &state.model.groups {
            let live: Vec<&Instance> = observed
                .instances
                .iter()
                .filter(|instance| instance.is_live() && instance.tags.get(tags::GROUP) == Some(&group.name))
                .collect();
            if live.len() < group.slot_count() as usize {
                let what = format!("instance group {}: {} of {} instances exist", group.name, live.len(), group.slot_count());
                // Replacing a control plane may start an empty etcd, so its plan is read first.
                let next = Suggest::Update.of(&state.cluster).flag_if(!group.role.serves_api(), "--yes");
                problems.push(Diagnostic::new(what).next(next));
            }
            let still = live.iter().filter(|instance| !instance.runs());
            problems.extend(still.map(|instance| {
                let what = format!("instance {} of group {} is {}", instance.id, group.name, instance.state);
                let start = format!("aws ec2 start-instances --instance-ids {}", instance.id);
                Diagnostic::new(what).maybe_next((instance.state == InstanceState::Stopped).then_some(start))
            }));
        }
        problems
    }

    pub(super) fn is_in_doubt(&self, row: &NodeRow) -> bool {
        (!row.ready && !self.waits_for_network(row))
            || self.is_silent(&row.slot)
            || findings::odd_lease(&self.cluster.vitals, row.node()).is_some()
    }

    /// The rows with their causes and cures.
    pub(super) fn explain_rows(&self) -> Vec<NodeRow> {
        let explain = |row: &NodeRow| {
            let look = self.looks.get(&row.slot);
            let cause = match look {
                Some(Ok(look)) => self.blame_machine(row, look),
                Some(Err(error)) => {
                    let reboot = remedy::reboot(&row.instance, &self.fails_status_check(&row.instance));
                    Some(Diagnostic::new(format!("{UNREACHABLE}: {error}")).next(reboot.unwrap_or_else(|| row.ssh.clone())))
                }
                None if self.is_in_doubt(row) => self.blame_instance(row),
                None => None,
            };
            let (cause, cure) = cause.map_or((None, None), |cause| (Some(cause.what), cause.next));
            NodeRow { cause, cure, look: look.and_then(|look| look.clone().ok()), ..row.clone() }
        };
        self.rows.iter().map(explain).collect()
    }

    /// Why its machine need not be asked.
    pub(super) fn blame_instance(&self, row: &NodeRow) -> Option<Diagnostic> {
        let update = Suggest::Update.of(&self.state.cluster).yes().to_string();
        let (what, next) = match self.observed.instances.iter().find(|instance| instance.id == row.instance) {
            Some(instance) if instance.runs() => {
                // The host keys of a machine that nobody has spoken to would be waited for.
                let is_known = self.fleet.machines.get(&row.slot).is_some_and(|machine| !machine.host_keys.is_empty());
                return (!is_known && row.slot != row.instance).then(|| Diagnostic::new("it has not been prepared").next(update));
            }
            Some(instance) if instance.is_stopped() => {
                let replacement = if row.role.serves_api() { String::new() } else { format!("; or replace it:  {update}") };
                (
                    format!("its instance is {}", instance.state),
                    Some(format!("aws ec2 start-instances --instance-ids {}{replacement}", instance.id)),
                )
            }
            Some(instance) if instance.is_live() => (format!("its instance is {}", instance.state), None),
            // Replacing a control-plane node may start an empty etcd.
            _ => ("its instance is gone".into(), (!row.role.serves_api()).then_some(update)),
        };
        Some(Diagnostic::new(what).maybe_next(next))
    }

    fn blame_machine(&self, row: &NodeRow, look: &Look) -> Option<Diagnostic> {
        let (cause, cluster) = (look.cause()?, &self.state.cluster);
        let next = match (&cause.next, &self.state.model.etcd_volume) {
            _ if look.has_damaged_etcd() => Some(self.advise_on_damage(row)),
            (_, Some(volume)) if look.has_full_etcd_volume() => {
                let size = format!("etcd.volume.size_gib={}", volume.size_gib.saturating_mul(2));
                Some(Suggest::Update.of(cluster).option("--set", size).yes().to_string())
            }
            (Some(fix), _) => Some(row.on(fix)),
            (None, _) if look.has_expired() => Some(Suggest::CertsRenew.of(cluster).yes().to_string()),
            (None, _) if !look.joined => Some(Suggest::Update.of(cluster).yes().to_string()),
            (None, _) => findings::network(self.state.model.network.cni)
                .map(|(namespace, name)| format!("kubectl -n {namespace} rollout restart daemonset/{name}")),
        };
        Some(Diagnostic::new(cause.what).maybe_next(next))
    }

    /// A member of etcd whose data is damaged is replaced. If too few others are left for a quorum, only a snapshot helps.
    fn advise_on_damage(&self, row: &NodeRow) -> String {
        let damaged = self.looks.values().flatten().filter(|look| look.has_damaged_etcd()).count();
        let (cluster, voters) = (&self.state.cluster, self.state.list_members().len());
        let can_have_quorum = Quorum { voters, healthy: voters.saturating_sub(damaged) }.is_kept();
        let replacement = match self.state.model.platform {
            Platform::Ec2(_) => Suggest::DeleteInstance.of(cluster).operand(&row.instance),
            Platform::Hosts => Suggest::EtcdStatus.of(cluster),
        };
        remedy::restore(cluster, &Fact::Known(can_have_quorum)).unwrap_or(replacement).to_string()
    }

    pub(super) fn find_silent_api_servers(&self) -> Vec<Diagnostic> {
        let each = self.apis.silent.iter().map(|(slot, error)| {
            let row = self.rows.iter().find(|row| row.slot == *slot);
            let why = row.and_then(|row| row.cause.as_ref()).unwrap_or(error);
            let is = if self.apis.unasked.contains_key(slot) { "could not be queried" } else { "does not answer" };
            Diagnostic::new(format!("the API server of {slot} {is}: {why}")).maybe_next(row.and_then(|row| row.cure.clone()))
        });
        each.chain((!self.has_api()).then(|| Diagnostic::new("no API server answers: the state of nodes and pods is not known")))
            .collect()
    }

    /// The whole result if every control-plane node runs, and none lets the operator in.
    pub(super) fn diagnose_lock_out(&self) -> Option<Diagnostic> {
        let (unasked, model) = (&self.apis.unasked, &self.state.model);
        for slot in &self.fleet.ready_control_planes {
            let instance = &self.fleet.machines.get(slot)?.instance;
            if !unasked.contains_key(slot) || !self.runs(slot) || self.fails_status_check(instance) == Fact::Known(true) {
                return None;
            }
        }
        let (slot, why) = unasked.first_key_value()?;
        let ssh = self.ssh.get(slot)?;
        let next = match model.platform {
            Platform::Hosts => format!("check that it is on and reachable from here:  {ssh} true"),
            Platform::Ec2(_) if model.ssh.proxy_command.is_some() => {
                format!("check that ssh.proxy_command works from here:  {ssh} true")
            }
            Platform::Ec2(_) => {
                let access: Vec<String> = model.ssh.access.iter().map(ToString::to_string).collect();
                let access = if access.is_empty() { "nobody".into() } else { access.join(", ") };
                format!("ssh.access allows {access}; if your address is not in it, add it there and apply the spec with `update`")
            }
        };
        Some(Diagnostic::new(format!("SSH reaches no control-plane node: {why}")).next(next))
    }

    /// Given that no API server is ready: whether EC2 calls each control-plane node dead that could not be asked.
    pub(super) fn is_api_down(&self) -> bool {
        let mut running =
            self.apis.unasked.keys().filter(|slot| self.runs(slot)).filter_map(|slot| self.fleet.machines.get(slot));
        running.all(|machine| self.fails_status_check(&machine.instance) == Fact::Known(true))
    }
}
