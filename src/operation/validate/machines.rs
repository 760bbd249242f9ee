//! Why a node does not work, as its machine tells it. That a machine cannot be asked says nothing of it, unless AWS knows more.

use std::collections::{BTreeMap, BTreeSet};

use futures::StreamExt as _;

use super::{Examination, NodeRow, Validation, findings};
use crate::cluster::{Platform, Quorum};
use crate::diagnostic::Diagnostic;
use crate::inspect::{Look, Query, Vitals};
use crate::remedy::{self, Fact};
use crate::suggestion::Suggest;

const UNREACHABLE: &str = "its machine is unreachable";

impl Examination<'_> {
    /// Zones in which several machines run and none answers, while the rest of the cluster does.
    pub(super) async fn find_lost_zones(&self, rows: &[NodeRow]) -> Vec<Diagnostic> {
        let is_silent = |row: &&NodeRow| !row.ready && row.cause.as_ref().is_some_and(|cause| cause.starts_with(UNREACHABLE));
        let silent = BTreeSet::from_iter(rows.iter().filter(is_silent).map(|row| &row.instance));
        if silent.is_empty() {
            return vec![];
        }
        let mut zones = BTreeMap::<&str, Vec<bool>>::new();
        for instance in self.observed.instances.iter().filter(|instance| instance.runs()) {
            let is_lost = silent.contains(&instance.id) || self.fails_status_check(&instance.id).await == Fact::Known(true);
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

    /// Asks the machines of nodes that do not work, all at once; gives what to type for each slot.
    pub(super) async fn look_at(
        &self,
        rows: &mut [NodeRow],
        silent: &[(String, String)],
        vitals: &Vitals,
    ) -> BTreeMap<String, Option<String>> {
        let doubtful = |row: &NodeRow| {
            (!row.ready && !self.waits_for_network(row))
                || silent.iter().any(|(slot, _)| *slot == row.slot)
                || findings::odd_lease(vitals, row.node()).is_some()
        };
        let one = |row: NodeRow| async move {
            let (look, cause) = self.cause(&row, findings::late_lease(vitals, row.node())).await;
            (row.slot, look, cause)
        };
        let asked: Vec<_> = rows.iter().filter(|row| doubtful(row)).cloned().map(one).collect();
        let found: Vec<_> = futures::stream::iter(asked).buffer_unordered(self.env.node_limit.max(1)).collect().await;
        let mut fixes = BTreeMap::new();
        for (slot, look, cause) in found {
            let Some(row) = rows.iter_mut().find(|row| row.slot == slot) else { continue };
            row.look = look;
            if let Some(cause) = cause {
                row.cause = Some(cause.what);
                fixes.insert(slot, cause.next);
            }
        }
        fixes.extend(self.advise_on_damage(rows));
        fixes
    }

    /// A member of etcd whose data is damaged is replaced. If too few others are left for a quorum, only a snapshot helps.
    fn advise_on_damage(&self, rows: &[NodeRow]) -> Vec<(String, Option<String>)> {
        let damaged = Vec::from_iter(rows.iter().filter(|row| row.look.as_ref().is_some_and(Look::has_damaged_etcd)));
        let (cluster, voters) = (&self.state.cluster, self.state.list_members().len());
        let can_have_quorum = Quorum { voters, healthy: voters.saturating_sub(damaged.len()) }.is_kept();
        let advise = |row: &&NodeRow| {
            let replacement = match self.state.model.platform {
                Platform::Ec2(_) => Suggest::DeleteInstance.of(cluster).operand(&row.instance),
                Platform::Hosts => Suggest::EtcdStatus.of(cluster),
            };
            let next = remedy::restore(cluster, &Fact::Known(can_have_quorum)).unwrap_or(replacement);
            (row.slot.clone(), Some(next.to_string()))
        };
        damaged.iter().map(advise).collect()
    }

    /// Why a node does not work: what AWS says of its instance, then what its machine says of itself.
    async fn cause(&self, row: &NodeRow, fault_age: Option<f64>) -> (Option<Look>, Option<Diagnostic>) {
        let cause = |what: String, next: Option<String>| (None, Some(Diagnostic::new(what).maybe_next(next)));
        let update = Some(Suggest::Update.of(&self.state.cluster).yes().to_string());
        match self.observed.instances.iter().find(|instance| instance.id == row.instance) {
            Some(instance) if instance.runs() => {}
            Some(instance) if instance.is_stopped() => {
                let mut start = format!("aws ec2 start-instances --instance-ids {}", instance.id);
                if !row.role.serves_api() {
                    start += &format!("; or replace it:  {}", Suggest::Update.of(&self.state.cluster).yes());
                }
                return cause(format!("its instance is {}", instance.state), Some(start));
            }
            Some(instance) if instance.is_live() => return cause(format!("its instance is {}", instance.state), None),
            // `update` makes no lost control plane anew.
            _ => return cause("its instance is gone".into(), update.filter(|_| !row.role.serves_api())),
        }
        // The host keys of a machine that nobody has spoken to would be waited for.
        let known = self.live.fleet.machines.get(&row.slot).is_some_and(|machine| !machine.host_keys.is_empty());
        if !known && row.slot != row.instance {
            return cause("it has not been prepared".into(), update);
        }
        let text = match self.live.query(Query::Look, &row.slot).await {
            Ok(text) => text,
            Err(error) => return cause(format!("{UNREACHABLE}: {error}"), Some(self.way_in(row).await)),
        };
        let look = Look::parse_since(&text, self.env.clock.now().as_duration().as_secs_f64(), fault_age);
        let network = findings::network(self.state.model.network.cni);
        let grow = self.state.model.etcd_volume.as_ref().filter(|_| look.has_full_etcd_volume()).map(|volume| {
            let size = format!("etcd.volume.size_gib={}", volume.size_gib.saturating_mul(2));
            Suggest::Update.of(&self.state.cluster).option("--set", size).yes().to_string()
        });
        let cause = look.cause().map(|cause| {
            let next = match (&cause.next, network) {
                _ if grow.is_some() => grow,
                (Some(fix), _) => Some(row.on(fix)),
                (None, _) if look.has_expired() => Some(Suggest::CertsRenew.of(&self.state.cluster).yes().to_string()),
                (None, _) if !look.joined => update,
                (None, Some((namespace, name))) => Some(format!("kubectl -n {namespace} rollout restart daemonset/{name}")),
                (None, None) => None,
            };
            Diagnostic::new(cause.what).maybe_next(next)
        });
        (Some(look), cause)
    }

    pub(super) fn runs(&self, slot: &str) -> bool {
        let instance = self.live.fleet.machines.get(slot).map(|machine| &machine.instance);
        self.observed.instances.iter().any(|one| Some(&one.id) == instance && one.runs())
    }

    async fn fails_status_check(&self, instance: &str) -> Fact<bool> {
        let ask = async || match self.state.model.platform {
            Platform::Hosts => Fact::Unknown("a host has none".into()),
            Platform::Ec2(_) => self.cloud.unreachable().await.map_or_else(|error| Fact::Unknown(error.to_string()), Fact::Known),
        };
        match self.impaired.get_or_init(ask).await {
            Fact::Known(impaired) => Fact::Known(impaired.contains_key(instance)),
            Fact::Unknown(why) => Fact::Unknown(why.clone()),
        }
    }

    /// What to do about a machine that SSH does not reach.
    async fn way_in(&self, row: &NodeRow) -> String {
        let reboot = remedy::reboot(&row.instance, &self.fails_status_check(&row.instance).await);
        reboot.unwrap_or_else(|| row.ssh.clone())
    }

    /// The whole result where every control-plane node runs and none lets the operator in.
    pub(super) async fn unknown(&self, unasked: &BTreeMap<String, String>) -> Option<Validation> {
        let (planes, model) = (&self.live.fleet.ready_control_planes, &self.state.model);
        for slot in planes {
            let instance = &self.live.fleet.machines.get(slot)?.instance;
            if !unasked.contains_key(slot) || !self.runs(slot) || self.fails_status_check(instance).await == Fact::Known(true) {
                return None;
            }
        }
        let (slot, why) = unasked.first_key_value()?;
        let next = match model.platform {
            Platform::Hosts => format!(
                "check that it is on and reachable from here:  {} true",
                self.live.nodes.way_to(&self.live.fleet, self.live.fleet.machines.get(slot)?)
            ),
            Platform::Ec2(_) if model.ssh.proxy_command.is_some() => format!(
                "check that ssh.proxy_command works from here:  {} true",
                self.live.nodes.way_to(&self.live.fleet, self.live.fleet.machines.get(slot)?)
            ),
            Platform::Ec2(_) => {
                let access: Vec<String> = model.ssh.access.iter().map(ToString::to_string).collect();
                let access = if access.is_empty() { "nobody".into() } else { access.join(", ") };
                format!("ssh.access allows {access}; if your address is not in it, add it there and apply the spec with `update`")
            }
        };
        Some(Validation {
            cluster: self.state.cluster.clone(),
            problems: vec![Diagnostic::new(format!("SSH reaches no control-plane node: {why}")).next(next)],
            is_unknown: true,
            nodes: self.rows(None),
            ..Validation::default()
        })
    }

    /// Given that no API server is ready: whether EC2 calls each control-plane node dead that could not be asked.
    pub(super) async fn is_api_down(&self, unasked: &BTreeMap<String, String>) -> bool {
        for machine in unasked.keys().filter(|slot| self.runs(slot)).filter_map(|slot| self.live.fleet.machines.get(slot)) {
            if self.fails_status_check(&machine.instance).await != Fact::Known(true) {
                return false;
            }
        }
        true
    }
}
