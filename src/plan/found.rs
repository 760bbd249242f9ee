//! Which observed object is which resource of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Role;
use crate::desired::scaling::FIRST_SLOT;
use crate::desired::{ResourceId, Slot, tags};
use crate::observed::{
    Address, IamRole, Instance, InstanceProfile, InternetGateway, KeyPair, LaunchTemplate, LoadBalancer, NatGateway, Observed,
    OidcProvider, RouteTable, ScalingGroup, SecurityGroup, Subnet, Tags, TargetGroup, Vpc,
};
use crate::recorded::State;

/// An observed object with tags.
pub trait Tagged {
    fn id(&self) -> &str;
    fn tags(&self) -> &Tags;
    /// Still there: objects that AWS lists for a while after their end are not.
    fn live(&self) -> bool {
        true
    }
}

macro_rules! tagged {
    ($($kind:ty => $id:ident),*) => {$(
        impl Tagged for $kind {
            fn id(&self) -> &str { &self.$id }
            fn tags(&self) -> &Tags { &self.tags }
        }
    )*};
}
tagged!(Vpc => id, Subnet => id, InternetGateway => id, Address => allocation, RouteTable => id, SecurityGroup => id, KeyPair => id);
tagged!(IamRole => id, InstanceProfile => id, LoadBalancer => id, TargetGroup => id, LaunchTemplate => id, OidcProvider => id);

impl Tagged for ScalingGroup {
    fn id(&self) -> &str {
        &self.name
    }
    fn tags(&self) -> &Tags {
        &self.tags
    }
    fn live(&self) -> bool {
        !self.is_deleting
    }
}

impl Tagged for NatGateway {
    fn id(&self) -> &str {
        &self.id
    }
    fn tags(&self) -> &Tags {
        &self.tags
    }
    fn live(&self) -> bool {
        !matches!(self.state.as_str(), "deleting" | "deleted" | "failed")
    }
}

impl Tagged for Instance {
    fn id(&self) -> &str {
        &self.id
    }
    fn tags(&self) -> &Tags {
        &self.tags
    }
    fn live(&self) -> bool {
        self.is_live()
    }
}

/// Every object with tags, whatever its kind.
pub fn objects(observed: &Observed) -> Vec<&dyn Tagged> {
    fn each<T: Tagged>(objects: &[T]) -> impl Iterator<Item = &dyn Tagged> {
        objects.iter().map(|object| object as &dyn Tagged)
    }
    let Observed {
        vpcs,
        subnets,
        internet_gateways,
        egress_only_gateways,
        nat_gateways,
        addresses,
        route_tables,
        security_groups,
        key_pairs,
        instances,
        hosted_zones: _,
        records: _,
        roles,
        profiles,
        load_balancers,
        target_groups,
        scaling_groups,
        runners,
        providers,
        launch_templates,
        etcd_volumes: _,
        borrowed: _,
        hosts: _,
        marks: _,
    } = observed;
    each(vpcs)
        .chain(each(subnets))
        .chain(each(internet_gateways))
        .chain(each(egress_only_gateways))
        .chain(each(nat_gateways))
        .chain(each(addresses))
        .chain(each(route_tables))
        .chain(each(security_groups))
        .chain(each(key_pairs))
        .chain(each(instances))
        .chain(each(roles))
        .chain(each(profiles))
        .chain(each(providers))
        .chain(each(load_balancers))
        .chain(each(target_groups))
        .chain(each(scaling_groups))
        .chain(each(runners))
        .chain(each(launch_templates))
        .collect()
}

/// What is known beforehand of the objects: ids that are recorded, and the attempts that made them.
struct Known<'a> {
    uid: &'a str,
    by_id: BTreeMap<&'a str, &'a ResourceId>,
    attempts: BTreeSet<&'a str>,
    /// The state that has to vouch for an instance that is not recorded. `None`: its tags are enough.
    voucher: Option<&'a State>,
}

impl<'a> Known<'a> {
    fn new(uid: &'a str, recorded: &'a State) -> Self {
        let has_tags = |resource: &ResourceId| !matches!(resource, ResourceId::Records | ResourceId::ZoneAssociation);
        let own = recorded.resources.iter().filter(|(resource, _)| has_tags(resource));
        let attempts = recorded.resources.values().map(|record| record.attempt.as_str());
        Self {
            uid,
            by_id: own.map(|(resource, record)| (record.id.as_str(), resource)).collect(),
            attempts: attempts.filter(|attempt| !attempt.is_empty()).collect(),
            voucher: None,
        }
    }

    fn is_foreign(&self, resource: &ResourceId, id: &str, attempt: Option<&str>) -> bool {
        // A state that records nothing is being recovered, and a person confirms what is found.
        if self.by_id.is_empty() {
            return false;
        }
        let Some(attempt) = attempt.filter(|attempt| !self.attempts.contains(attempt)) else { return true };
        let (Some(state), ResourceId::Instance(slot)) = (self.voucher, resource) else { return false };
        // A listing that lags makes a run drop the record of an instance, but not that of its node.
        let is_node = state.nodes.get(slot).is_some_and(|node| node.instance == id);
        !(state.intents.contains_key(attempt) || is_node || is_of_detached_worker(state, slot))
    }

    /// Live objects of one kind that are the cluster's, by resource. The recorded one stands first, whatever became of its
    /// tags, then by id: whatever stands behind the first is a twin, left by an interrupted run.
    ///
    /// An object that has the cluster's tags, but was made by no attempt of its own, is none of ours: tags are copied easily.
    fn sort<'o, T: Tagged>(&self, objects: &'o [T], strangers: &mut Vec<&'o str>) -> BTreeMap<ResourceId, Vec<&'o T>> {
        let mut found: BTreeMap<ResourceId, Vec<&'o T>> = BTreeMap::new();
        for object in objects.iter().filter(|object| object.live()) {
            if let Some(resource) = self.by_id.get(object.id()) {
                found.entry((*resource).clone()).or_default().insert(0, object);
                continue;
            }
            if object.tags().get(tags::CLUSTER_UID).map(String::as_str) != Some(self.uid) {
                continue;
            }
            let (id, attempt) = (object.id(), object.tags().get(tags::ATTEMPT).map(String::as_str));
            match object.tags().get(tags::RESOURCE).map(|text| text.parse::<ResourceId>()) {
                Some(Ok(resource)) if !self.is_foreign(&resource, id, attempt) => found.entry(resource).or_default().push(object),
                _ => strangers.push(id),
            }
        }
        for twins in found.values_mut() {
            let known = twins.first().is_some_and(|object| self.by_id.contains_key(object.id()));
            if let Some(rest) = twins.get_mut(usize::from(known)..) {
                rest.sort_by_key(|object| object.id().to_owned());
            }
        }
        found
    }
}

/// No intent launches the members of an Auto Scaling group. One that has left it gets such a slot, and is only drained and terminated.
fn is_of_detached_worker(state: &State, slot: &str) -> bool {
    let is_of_workers = |slot: &Slot| state.model.group(&slot.group).is_none_or(|group| group.role == Role::Node);
    Slot::read(slot, &state.region).is_some_and(|slot| slot.n >= FIRST_SLOT && is_of_workers(&slot))
}

/// All kinds at once.
pub struct Found<'a> {
    pub vpcs: BTreeMap<ResourceId, Vec<&'a Vpc>>,
    pub subnets: BTreeMap<ResourceId, Vec<&'a Subnet>>,
    pub internet_gateways: BTreeMap<ResourceId, Vec<&'a InternetGateway>>,
    pub egress_only_gateways: BTreeMap<ResourceId, Vec<&'a InternetGateway>>,
    pub nat_gateways: BTreeMap<ResourceId, Vec<&'a NatGateway>>,
    pub addresses: BTreeMap<ResourceId, Vec<&'a Address>>,
    pub route_tables: BTreeMap<ResourceId, Vec<&'a RouteTable>>,
    pub security_groups: BTreeMap<ResourceId, Vec<&'a SecurityGroup>>,
    pub key_pairs: BTreeMap<ResourceId, Vec<&'a KeyPair>>,
    pub instances: BTreeMap<ResourceId, Vec<&'a Instance>>,
    pub roles: BTreeMap<ResourceId, Vec<&'a IamRole>>,
    pub profiles: BTreeMap<ResourceId, Vec<&'a InstanceProfile>>,
    pub providers: BTreeMap<ResourceId, Vec<&'a OidcProvider>>,
    pub load_balancers: BTreeMap<ResourceId, Vec<&'a LoadBalancer>>,
    pub target_groups: BTreeMap<ResourceId, Vec<&'a TargetGroup>>,
    pub scaling_groups: BTreeMap<ResourceId, Vec<&'a ScalingGroup>>,
    pub runners: BTreeMap<ResourceId, Vec<&'a ScalingGroup>>,
    pub launch_templates: BTreeMap<ResourceId, Vec<&'a LaunchTemplate>>,
    /// Ids of objects that have the cluster's tags and are not the cluster's.
    pub strangers: Vec<&'a str>,
}

impl<'a> Found<'a> {
    /// Machines get secrets, so an instance counts only if it is recorded or an open intent has launched it.
    /// The exception is a detached worker, to which nothing is sent.
    pub fn new(observed: &'a Observed, uid: &str, recorded: &State) -> Self {
        Self::sort_all(observed, &Known { voucher: Some(recorded), ..Known::new(uid, recorded) })
    }

    /// Also the instances that another copy of the state may have launched. No work may be sent to those.
    pub fn by_tags(observed: &'a Observed, uid: &str, recorded: &State) -> Self {
        Self::sort_all(observed, &Known::new(uid, recorded))
    }

    fn sort_all(observed: &'a Observed, known: &Known<'_>) -> Self {
        let mut strangers = vec![];
        Self {
            vpcs: known.sort(&observed.vpcs, &mut strangers),
            subnets: known.sort(&observed.subnets, &mut strangers),
            internet_gateways: known.sort(&observed.internet_gateways, &mut strangers),
            egress_only_gateways: known.sort(&observed.egress_only_gateways, &mut strangers),
            nat_gateways: known.sort(&observed.nat_gateways, &mut strangers),
            addresses: known.sort(&observed.addresses, &mut strangers),
            route_tables: known.sort(&observed.route_tables, &mut strangers),
            security_groups: known.sort(&observed.security_groups, &mut strangers),
            key_pairs: known.sort(&observed.key_pairs, &mut strangers),
            instances: known.sort(&observed.instances, &mut strangers),
            roles: known.sort(&observed.roles, &mut strangers),
            profiles: known.sort(&observed.profiles, &mut strangers),
            providers: known.sort(&observed.providers, &mut strangers),
            load_balancers: known.sort(&observed.load_balancers, &mut strangers),
            target_groups: known.sort(&observed.target_groups, &mut strangers),
            scaling_groups: known.sort(&observed.scaling_groups, &mut strangers),
            runners: known.sort(&observed.runners, &mut strangers),
            launch_templates: known.sort(&observed.launch_templates, &mut strangers),
            strangers,
        }
    }

    /// `(resource, AWS id, tags, is twin)` of everything, in a fixed order.
    pub fn all(&self) -> Vec<(&ResourceId, &str, &Tags, bool)> {
        fn rows<'b, T: Tagged>(map: &'b BTreeMap<ResourceId, Vec<&T>>) -> Vec<(&'b ResourceId, &'b str, &'b Tags, bool)> {
            map.iter()
                .flat_map(|(id, twins)| twins.iter().enumerate().map(move |(n, object)| (id, object.id(), object.tags(), n > 0)))
                .collect()
        }
        let Self {
            vpcs,
            subnets,
            internet_gateways,
            egress_only_gateways,
            nat_gateways,
            addresses,
            route_tables,
            security_groups,
            key_pairs,
            instances,
            roles,
            profiles,
            load_balancers,
            target_groups,
            scaling_groups,
            runners,
            providers,
            launch_templates,
            strangers: _,
        } = self;
        [
            rows(vpcs),
            rows(subnets),
            rows(internet_gateways),
            rows(egress_only_gateways),
            rows(nat_gateways),
            rows(addresses),
            rows(route_tables),
            rows(security_groups),
            rows(key_pairs),
            rows(instances),
            rows(roles),
            rows(profiles),
            rows(providers),
            rows(load_balancers),
            rows(target_groups),
            rows(scaling_groups),
            rows(runners),
            rows(launch_templates),
        ]
        .concat()
    }

    /// The Auto Scaling group of an instance group.
    pub fn scaling_group(&self, group: &str) -> Option<&'a ScalingGroup> {
        self.scaling_groups.get(&ResourceId::ScalingGroup(group.to_owned()))?.first().copied()
    }

    /// AWS id of a resource that exists.
    pub fn id(&self, resource: &ResourceId) -> Option<&str> {
        fn first<'b, T: Tagged>(map: &'b BTreeMap<ResourceId, Vec<&T>>, id: &ResourceId) -> Option<&'b str> {
            map.get(id)?.first().map(|object| object.id())
        }
        match resource {
            ResourceId::Vpc => first(&self.vpcs, resource),
            ResourceId::InternetGateway => first(&self.internet_gateways, resource),
            ResourceId::EgressOnlyGateway => first(&self.egress_only_gateways, resource),
            ResourceId::Subnet(..) => first(&self.subnets, resource),
            ResourceId::NatAddress(_) => first(&self.addresses, resource),
            ResourceId::NatGateway(_) => first(&self.nat_gateways, resource),
            ResourceId::PublicRouteTable | ResourceId::PrivateRouteTable(_) => first(&self.route_tables, resource),
            ResourceId::SecurityGroup(_) => first(&self.security_groups, resource),
            ResourceId::KeyPair => first(&self.key_pairs, resource),
            ResourceId::Instance(_) => first(&self.instances, resource),
            ResourceId::IamRole(_) | ResourceId::PodRole(_) => first(&self.roles, resource),
            ResourceId::OidcProvider(_) => first(&self.providers, resource),
            ResourceId::InstanceProfile(_) => first(&self.profiles, resource),
            ResourceId::LoadBalancer => first(&self.load_balancers, resource),
            ResourceId::TargetGroup => first(&self.target_groups, resource),
            ResourceId::ScalingGroup(_) => first(&self.scaling_groups, resource),
            ResourceId::Runner => first(&self.runners, resource),
            ResourceId::LaunchTemplate(_) | ResourceId::RunnerTemplate(_) => first(&self.launch_templates, resource),
            ResourceId::Leftover(..)
            | ResourceId::ExternalRecords(_)
            | ResourceId::DefaultSecurityGroup
            | ResourceId::Records
            | ResourceId::ZoneAssociation => None,
        }
    }
}
