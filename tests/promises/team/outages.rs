//! Faults that overlap, last and end, and the harm that a reboot or a termination does during them.

use std::collections::{BTreeMap, BTreeSet};

use kubewright::bootstrap::{FakeNodes, KubeletFault};
use kubewright::change::Change;
use kubewright::clock::Clock as _;
use kubewright::cloud::fake::Fault;
use kubewright::observed::Instance;
use kubewright::task::NodeTask;

use super::Team;
use super::rules::replay_etcd;

const LOST_ZONE: &str = "us-east-1a";

/// Each set holds instance ids.
#[derive(Default)]
pub struct Outages {
    /// They fail EC2's status check until they are rebooted.
    hung: BTreeSet<String>,
    /// They fail it whatever is done.
    broken: BTreeSet<String>,
    /// They answer again before the timer's next run.
    booting: BTreeSet<String>,
    terminated: BTreeSet<String>,
    kubelets: BTreeMap<String, KubeletFault>,
    annotated: BTreeSet<String>,
    /// Those of the zone that is down.
    lost_subnets: BTreeSet<String>,
    pub harm: Option<String>,
}

pub fn has_role(instance: &Instance, role: &str) -> bool {
    instance.tags.get("kubewright.io/role").is_some_and(|has| has == role)
}

impl Outages {
    fn is_in_lost_zone(&self, instance: &Instance) -> bool {
        !self.lost_subnets.is_empty() && instance.zone == LOST_ZONE
    }

    fn is_impaired(&self, instance: &Instance) -> bool {
        self.hung.contains(&instance.id) || self.broken.contains(&instance.id) || self.is_in_lost_zone(instance)
    }

    pub fn is_off(&self, instance: &Instance) -> bool {
        let id = &instance.id;
        instance.is_stopped() || self.is_impaired(instance) || self.booting.contains(id) || self.terminated.contains(id)
    }

    /// Answers a call to AWS. `instances` are those that lived when the command began.
    pub fn take_call(&mut self, change: &Change, instances: &[Instance], nodes: &FakeNodes) -> Option<Fault> {
        let id = match change {
            Change::RunInstance { request, .. } if self.lost_subnets.contains(request.subnet.known()?) => {
                return Some(Fault::refused("InsufficientInstanceCapacity", "There is no capacity."));
            }
            Change::RebootInstance { instance } | Change::TerminateInstance { instance } | Change::SetPower { instance, .. } => {
                instance.known()?
            }
            _ => return None,
        };
        let instance = instances.iter().find(|one| one.id == id)?;
        if self.is_in_lost_zone(instance) {
            return Some(Fault::refused("Unavailable", "The zone does not answer."));
        }
        if matches!(change, Change::SetPower { .. }) {
            return None;
        }
        if let Some(harm) = self.find_harm(instance, instances, nodes) {
            self.harm = Some(format!("{harm}\n{change:?}"));
        }
        self.hung.remove(id);
        self.kubelets.retain(|other, fault| other != id || *fault == KubeletFault::CutOff);
        let down = if matches!(change, Change::RebootInstance { .. }) { &mut self.booting } else { &mut self.terminated };
        down.insert(id.to_owned());
        nodes.silence(id);
        None
    }

    fn find_harm(&self, victim: &Instance, instances: &[Instance], nodes: &FakeNodes) -> Option<&'static str> {
        if self.is_off(victim) {
            return None;
        }
        let (_, members) = replay_etcd(nodes);
        let is_new = |id: &String| instances.iter().all(|one| one.id != *id) && !self.terminated.contains(id);
        let votes = |id: &&String| is_new(id) || instances.iter().any(|one| one.id == **id && !self.is_off(one));
        let voters = members.iter().filter(votes).count();
        let takes_pods = |one: &Instance| has_role(one, "node") && !self.is_off(one) && !self.kubelets.contains_key(&one.id);
        let has_new_worker = nodes.asked().iter().any(|asked| asked.task == NodeTask::JoinWorker && is_new(&asked.instance));
        // No pod starts without the API.
        let is_cut_off = self.kubelets.get(&victim.id) == Some(&KubeletFault::CutOff);
        if members.contains(&victim.id) && voters == members.len() / 2 + 1 {
            Some("repair takes etcd's quorum away")
        } else if is_cut_off && !instances.iter().any(takes_pods) && !has_new_worker {
            Some("repair stops pods that can start nowhere")
        } else {
            self.annotated.contains(&victim.id).then_some("repair disturbs an annotated machine")
        }
    }

    pub fn note_termination(&mut self, id: &str) {
        self.terminated.insert(id.to_owned());
    }

    pub fn end(&mut self) {
        *self = Self { terminated: std::mem::take(&mut self.terminated), ..Self::default() };
    }
}

impl Team {
    /// A fault of one machine hits the first one of the role that has none.
    pub fn begin_outage(&self, kind: &str, role: &str) {
        let (world, instances, mut outages) = (&self.rig.world, self.list_instances(), self.outages.lock().unwrap());
        let of_role = || instances.iter().filter(|one| has_role(one, role));
        let victim = of_role().find(|one| !outages.is_off(one) && !outages.kubelets.contains_key(&one.id));
        let Some(id) = victim.map(|one| one.id.clone()) else { return };
        match kind {
            "hang" => drop(outages.hung.insert(id)),
            "break" => drop(outages.broken.insert(id)),
            "kubelet" => drop(outages.kubelets.insert(id, KubeletFault::Dead)),
            "debug" => {
                outages.kubelets.insert(id.clone(), KubeletFault::Dead);
                outages.annotated.insert(id);
            }
            "firewall" => outages.kubelets.extend(of_role().map(|one| (one.id.clone(), KubeletFault::CutOff))),
            "budget" => {
                let slots = world.state().nodes.into_keys().filter(|slot| slot.starts_with(role));
                slots.take(1).for_each(|slot| world.nodes.inner.keep_pods(&slot, "a PodDisruptionBudget allows no eviction"));
            }
            "zone" => world.cloud.edit(|account| {
                let lost = account.subnets.iter().filter(|(_, subnet)| subnet.zone == LOST_ZONE);
                outages.lost_subnets = lost.map(|(id, _)| id.clone()).collect();
            }),
            "retire" => world.cloud.edit(|account| {
                account.stop_since(&id, &world.clock.now().to_string());
                let seen = &mut account.instances.get_mut(&id).unwrap().seen;
                (seen.reason, seen.public_address) = (Some("Server.ScheduledStop".into()), None);
            }),
            "vanish" | "shutting-down" => {
                drop(outages);
                self.terminate(&id);
                world.cloud.edit(|account| (kind != "vanish").then(|| account.hang_in_shutdown(&id)));
            }
            other => panic!("no outage is called {other}"),
        }
    }

    /// Lets the account and the machines show the outages to the next command.
    pub fn show_outages(&self, instances: &[Instance]) {
        let (world, mut outages) = (&self.rig.world, self.outages.lock().unwrap());
        outages.booting.clear();
        for instance in instances {
            if outages.is_off(instance) {
                world.nodes.inner.silence(&instance.id);
            } else {
                world.nodes.inner.hear(&instance.id);
            }
            world.cloud.edit(|account| {
                let since = account.silent.remove(&instance.id).unwrap_or_else(|| world.clock.now().to_string());
                account.silent.extend(outages.is_impaired(instance).then(|| (instance.id.clone(), since)));
            });
        }
        world.nodes.inner.set_kubelet_faults(outages.kubelets.clone());
        world.nodes.inner.annotate_nodes(outages.annotated.clone(), "kubewright.io/skip-repair");
    }

    /// The machines in service that EC2 shows as dead. A dead kubelet is seen only while the API works.
    pub fn list_dead(&self) -> Vec<String> {
        let (instances, outages) = (self.list_instances(), self.outages.lock().unwrap());
        let serving = self.rig.world.state().nodes.into_values().filter(|node| node.phase.serves()).map(|node| node.instance);
        let is_dead = |one: &Instance| one.is_stopped() || outages.is_impaired(one);
        serving.filter(|id| instances.iter().find(|one| one.id == *id).is_none_or(is_dead)).collect()
    }
}
