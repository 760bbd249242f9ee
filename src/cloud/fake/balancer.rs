//! The load balancer of the API, and its target group.

use std::collections::BTreeMap;
use std::time::Duration;

use super::leftovers::LINGER;
use super::world::{Answer, FakeTargetGroup, Refusal, World, not_found};
use crate::change::{Changed, Elb, Ref, Tags};
use crate::cloud::NetworkInterface;
use crate::cloud::resolve::known;
use crate::cluster::Scheme;
use crate::observed::{Listener, LoadBalancer, Target, TargetGroup, interfaces_of};

/// How long a new target takes to be healthy (kubernetes-sigs/aws-load-balancer-controller#1834).
pub const REGISTERING: Duration = Duration::from_secs(200);

fn no_group() -> Refusal {
    Refusal::new("TargetGroupNotFound", "One or more target groups not found")
}

fn no_target(instance: &str) -> Refusal {
    Refusal::new("InvalidTarget", format!("The following targets are not in a running state, or not registered: '{instance}'"))
}

impl World {
    pub(super) fn list_targets(&self, group: &str) -> Answer<Vec<Target>> {
        let is_used = self.load_balancers.values().any(|one| one.leads_to(group));
        let each = self.target_groups.get(group).ok_or_else(no_group)?.registered.iter().filter_map(|(id, since)| {
            let instance = &self.instances.get(id).filter(|one| one.seen.is_live())?.seen;
            let unwell = match () {
                () if !is_used || !instance.runs() => Some("unused"),
                () if self.time < *since + REGISTERING => Some("initial"),
                () => self.silent.contains_key(id).then_some("unhealthy"),
            };
            Some(Target { instance: id.clone(), unwell: unwell.map(Into::into) })
        });
        Ok(each.collect())
    }

    fn balancer(&mut self, balancer: &Ref) -> Answer<&mut LoadBalancer> {
        let none = || Refusal::new("LoadBalancerNotFound", "One or more load balancers not found");
        self.load_balancers.get_mut(known(balancer)?).ok_or_else(none)
    }

    fn group(&mut self, group: &Ref) -> Answer<&mut FakeTargetGroup> {
        self.target_groups.get_mut(known(group)?).ok_or_else(no_group)
    }

    fn tags_of_either(&mut self, resource: &Ref) -> Answer<&mut Tags> {
        match self.load_balancers.contains_key(known(resource)?) {
            true => self.balancer(resource).map(|one| &mut one.tags),
            false => self.group(resource).map(|one| &mut one.seen.tags),
        }
    }

    /// Sorted ids of objects that must exist.
    fn existing(&mut self, all: &[Ref]) -> Answer<Vec<String>> {
        let mut ids = vec![];
        for one in all {
            let id = known(one)?;
            self.tags_of(id).ok_or_else(|| not_found(id))?;
            ids.push(id.to_owned());
        }
        ids.sort();
        Ok(ids)
    }

    /// A balancer has an interface in each of its subnets.
    fn attach(&mut self, balancer: &Ref) -> Answer<()> {
        let LoadBalancer { id, subnets, security_groups, .. } = self.balancer(balancer)?.clone();
        let description = interfaces_of(&id);
        self.interfaces.retain(|interface| interface.description != description);
        self.interfaces.extend(subnets.into_iter().map(|subnet| NetworkInterface {
            id: subnet.replace("subnet", "eni"),
            subnet,
            groups: security_groups.clone(),
            description: description.clone(),
            instance: None,
            requester: Some("amazon-elb".into()),
        }));
        Ok(())
    }

    fn arn(&mut self, kind: &'static str, name: &str) -> String {
        let number = self.count(kind);
        format!("arn:aws:elasticloadbalancing:{}:{}:{kind}/{name}/{number:016x}", self.region, self.account)
    }

    pub(super) fn edit_balancer(&mut self, edit: &Elb) -> Answer<Changed> {
        let mut made = None;
        match edit {
            Elb::CreateBalancer { name, scheme, dual_stack, subnets, security_group, tags } => {
                if self.load_balancers.values().any(|one| one.name == *name) {
                    return Err(Refusal::new("DuplicateLoadBalancerName", "A load balancer with the same name exists"));
                }
                for subnet in subnets.iter().filter(|_| *dual_stack) {
                    self.require_ipv6(known(subnet)?, "ValidationError")?;
                }
                let balancer = LoadBalancer {
                    subnets: self.existing(subnets)?,
                    security_groups: self.existing(std::slice::from_ref(security_group))?,
                    id: self.arn("loadbalancer/net", name),
                    name: name.clone(),
                    internal: *scheme == Scheme::Internal,
                    dual_stack: *dual_stack,
                    dns_name: format!("{name}-{}.elb.{}.amazonaws.com", self.count("balancer name"), self.region),
                    dns_zone: "Z26RNL4JYFTOTI".into(),
                    listener: None,
                    tags: tags.clone(),
                };
                let id = made.insert(balancer.id.clone());
                self.load_balancers.insert(id.clone(), balancer);
                self.attach(&Ref::Known(id.clone()))?;
            }
            Elb::DeleteBalancer(balancer) => {
                if let Some(gone) = self.load_balancers.remove(known(balancer)?) {
                    self.lingering.insert(interfaces_of(&gone.id), self.time + LINGER);
                }
            }
            Elb::SetSubnets { balancer, subnets } => {
                let (old, new) = (self.balancer(balancer)?.subnets.clone(), self.existing(subnets)?);
                let zone = |id: &String| self.subnets.get(id).map(|subnet| &subnet.zone);
                if new.iter().any(|id| old.iter().any(|other| other != id && zone(other) == zone(id))) {
                    let message =
                        "You cannot change subnets for an existing Availability Zone of a load balancer of type 'network'";
                    return Err(Refusal::new("ValidationError", message));
                }
                self.balancer(balancer)?.subnets = new;
                self.attach(balancer)?;
            }
            Elb::SetSecurityGroup { balancer, security_group } => {
                self.balancer(balancer)?.security_groups = self.existing(std::slice::from_ref(security_group))?;
                self.attach(balancer)?;
            }
            Elb::SetDualStack { balancer, dual_stack } => self.balancer(balancer)?.dual_stack = *dual_stack,
            Elb::CreateListener { balancer, group } => {
                let group = Some(self.group(group)?.seen.id.clone());
                let balancer = self.balancer(balancer)?;
                if balancer.listener.is_some() {
                    return Err(Refusal::new("DuplicateListener", "A listener already exists on this port"));
                }
                balancer.listener = Some(Listener { id: balancer.id.replace(":loadbalancer/", ":listener/"), group });
            }
            Elb::DeleteListener(id) => {
                let mut listeners = self.load_balancers.values_mut().map(|one| &mut one.listener);
                let taken = listeners.find_map(|listener| listener.take_if(|one| one.id == *id));
                taken.ok_or_else(|| Refusal::new("ListenerNotFound", "One or more listeners not found"))?;
            }
            Elb::CreateGroup { name, vpc, check, tags } => {
                self.existing(std::slice::from_ref(vpc))?;
                if self.target_groups.values().any(|one| one.seen.name == *name) {
                    return Err(Refusal::new("DuplicateTargetGroupName", "A target group with the same name exists"));
                }
                let id = made.insert(self.arn("targetgroup", name)).clone();
                let (name, check, tags) = (name.clone(), check.clone(), tags.clone());
                let seen = TargetGroup { id: id.clone(), name, check, tags, ..TargetGroup::default() };
                self.target_groups.insert(id, FakeTargetGroup { seen, registered: BTreeMap::new() });
            }
            Elb::DeleteGroup(group) => {
                let id = known(group)?;
                if self.load_balancers.values().any(|one| one.leads_to(id)) {
                    return Err(Refusal::new("ResourceInUse", format!("Target group '{id}' is currently in use by a listener")));
                }
                self.target_groups.remove(id);
            }
            Elb::SetCheck { group, check } => self.group(group)?.seen.check = check.clone(),
            Elb::SetAttributes { group, attributes } => self.group(group)?.seen.attributes.extend(attributes.clone()),
            Elb::Register { group, instances } => {
                let (ids, now) = (self.existing(instances)?, self.time);
                if let Some(id) = ids.iter().find(|id| self.instances.get(*id).is_none_or(|one| !one.seen.runs())) {
                    return Err(no_target(id));
                }
                for id in ids {
                    self.group(group)?.registered.entry(id).or_insert(now);
                }
            }
            Elb::Deregister { group, instance } => {
                self.group(group)?.registered.remove(instance).ok_or_else(|| no_target(instance))?;
            }
            Elb::Tag { resource, tags } => self.tags_of_either(resource)?.extend(tags.clone()),
            Elb::Untag { resource, keys } => self.tags_of_either(resource)?.retain(|key, _| !keys.contains(key)),
        }
        Ok(Changed { id: made, ..Changed::default() })
    }
}
