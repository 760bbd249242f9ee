//! Whether names and addresses lead to the API, and the API servers to etcd.

use super::evidence::Evidence;
use crate::cluster::{Cluster, Platform, Role};
use crate::desired::ResourceId;
use crate::diagnostic::Diagnostic;
use crate::suggestion::Suggest;

pub(super) fn locate_endpoint(cluster: &Cluster) -> Option<String> {
    cluster.api.endpoint.as_ref().map(|endpoint| format!("https://{}:{}", endpoint.address, endpoint.port))
}

impl Evidence<'_> {
    /// The control-plane nodes that answer, and those that could not be asked and may serve.
    pub(super) fn list_serving(&self) -> Vec<String> {
        self.apis.answering.iter().chain(self.apis.unasked.keys().filter(|slot| self.runs(slot))).cloned().collect()
    }

    pub(super) fn find_lost_ways(&self) -> Vec<Diagnostic> {
        let answering = &self.list_serving();
        let model = &self.state.model;
        let mut problems = match model.platform {
            Platform::Hosts => Vec::from_iter(self.diagnose_endpoint()),
            Platform::Ec2(_) if !model.has_zone() => self.balancer(answering),
            Platform::Ec2(_) => {
                let names = crate::desired::dns::names(model);
                // Users take this name, and machines the internal one.
                let public = model.api.load_balancer.is_none().then(|| self.records(&names.api, names.api_public, answering));
                let records = self.records(&names.api_internal, false, answering).into_iter().chain(public.flatten());
                self.zone().into_iter().chain(records).chain(self.balancer(answering)).collect()
            }
        };
        for machine in self.fleet.machines.values() {
            // A recovered state does not know the peers of a machine that did not answer.
            let known = self.state.nodes.get(&machine.slot).filter(|node| !node.adopted || node.peers != Default::default());
            if known.is_some_and(|node| node.phase.serves() && node.peers != machine.peers) {
                let what = format!("{} points to machines that do not serve the API", machine.slot);
                problems.push(Diagnostic::new(what).next(Suggest::Update.of(&model.name).yes()));
            }
        }
        problems
    }

    fn diagnose_endpoint(&self) -> Option<Diagnostic> {
        let (model, (slot, cause)) = (&self.state.model, self.endpoint_error.as_ref()?);
        let what = format!("api.endpoint {} does not reach the API from {slot}: {cause}", locate_endpoint(model)?);
        let next = if ["resolve host", "no such host", "lookup "].iter().any(|sign| cause.contains(sign)) {
            format!("add {} to your DNS, or to /etc/hosts of every host", model.api.endpoint.as_ref()?.address)
        } else {
            "let it pass TCP to port 6443 of the control-plane nodes, without terminating TLS".into()
        };
        Some(Diagnostic::new(what).next(next))
    }

    /// Of an etcd that has machines of its own.
    pub(super) fn find_ill_members(&self) -> Vec<Diagnostic> {
        let members = &self.members;
        let machines: Vec<_> = self
            .fleet
            .machines
            .values()
            .filter(|one| self.fleet.group_of(one).is_some_and(|group| group.role == Role::Etcd))
            .collect();
        let ill = machines.iter().filter_map(|machine| {
            let is = match members.as_ref().map(|members| members.iter().find(|member| member.name == machine.node)) {
                None => "could not be queried",
                Some(None) => "is no member",
                Some(Some(member)) if member.learner => "is a learner: it has no vote yet",
                Some(Some(member)) if !member.healthy && !member.is_only_full() => "is not healthy",
                Some(Some(_)) => return None,
            };
            Some(format!("etcd of {} {is}", machine.slot))
        });
        let strangers = members.iter().flatten().filter(|member| machines.iter().all(|machine| machine.node != member.name));
        let strangers = strangers.map(|member| format!("etcd member {} belongs to no machine of the cluster", member.id));
        ill.chain(strangers).map(|what| Diagnostic::new(what).next(Suggest::EtcdStatus.of(&self.state.cluster))).collect()
    }

    /// A private hosted zone that does not answer the cluster's machines.
    fn zone(&self) -> Option<Diagnostic> {
        let id = |resource| self.state.resources.get(&resource).map(|record| &record.id);
        let (records, vpc) = (id(ResourceId::Records)?, id(ResourceId::Vpc)?);
        let zone = self.observed.hosted_zones.iter().find(|zone| zone.id == *records)?;
        let what = format!("private hosted zone {} does not serve {vpc}: machines do not find the API by its name", zone.id);
        let next = Suggest::Update.of(&self.state.cluster).yes().to_string();
        (zone.serves(vpc) == Some(false)).then(|| Diagnostic::new(what).next(next))
    }

    /// What keeps the API's name from leading through the load balancer to the control planes that answer.
    fn balancer(&self, answering: &[String]) -> Vec<Diagnostic> {
        let model = &self.state.model;
        if model.api.load_balancer.is_none() {
            return vec![];
        }
        let fix = |what: String| Diagnostic::new(what).next(Suggest::Update.of(&model.name).yes());
        let mut values = self
            .observed
            .records
            .iter()
            .filter(|record| record.name == model.api_name() && record.kind == "A")
            .flat_map(|one| &one.values);
        let is_named = values.any(|value| self.observed.load_balancers.iter().any(|one| one.dns_name == *value));
        let Some(group) = self.observed.behind_balancer().filter(|_| is_named || !model.has_zone()) else {
            return vec![fix(format!(
                "{} does not point to a load balancer in front of the control-plane nodes",
                model.api_name()
            ))];
        };
        let each = answering.iter().filter_map(|slot| {
            let instance = &self.state.nodes.get(slot)?.instance;
            match group.targets.iter().find(|target| target.instance == *instance) {
                None => Some(fix(format!("{slot} is not a target of the load balancer"))),
                Some(target) => {
                    Some(Diagnostic::new(format!("the load balancer sends no traffic to {slot}: {}", target.unwell.as_ref()?)))
                }
            }
        });
        each.collect()
    }

    /// Names that do not lead to the control planes that answer.
    fn records(&self, name: &str, is_public: bool, answering: &[String]) -> Option<Diagnostic> {
        let records = self.observed.records.iter().filter(|record| record.name == name && record.kind == "A");
        let mut published: Vec<String> = records.flat_map(|record| record.values.clone()).collect();
        published.sort();
        let machines = answering.iter().filter_map(|slot| self.fleet.machines.get(slot));
        let mut serving: Vec<String> = machines
            .filter_map(|one| if is_public { one.public_address.clone() } else { Some(one.private_address.clone()) })
            .collect();
        serving.sort();
        let words = |list: &[String]| if list.is_empty() { "nothing".to_owned() } else { list.join(", ") };
        let what = format!("{name} resolves to {}, the API answers at {}", words(&published), words(&serving));
        // An update publishes those that run, whether they answer or not.
        let next = (answering.len() == self.fleet.ready_control_planes.len())
            .then(|| Suggest::Update.of(&self.state.cluster).yes().to_string());
        (published != serving).then_some(Diagnostic::new(what).maybe_next(next))
    }
}
