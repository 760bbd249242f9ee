//! Reads what the account holds of one cluster: each kind once, all kinds at the same time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;

use crate::clock::Clock;
use crate::cloud::optional::if_allowed;
use crate::cloud::{CloudError, CloudReader, SETTLE, Scope};
use crate::cluster::{Platform, Role, Selector, Topology};
use crate::desired::{ResourceId, Slot, balancer, network, roles, tags};
use crate::observed::InstanceState;
use crate::observed::{
    Borrowed, Catalogue, IamRole, Instance, InstanceProfile, LoadBalancer, Observed, RouteTable, ScalingGroup, TargetGroup,
    Unreachable,
};
use crate::plan::aws::images::CatalogueQuery;
use crate::plan::found::{Tagged, objects};
use crate::recorded::{KnownHost, State};
use crate::rolling::PATIENCE;

const BETWEEN_READS: Duration = Duration::from_secs(3);

/// One listing of everything. `zone` is the hosted zone's name; with a VPC recorded, its default group is read as well.
pub async fn observe(
    cloud: &dyn CloudReader,
    scope: &Scope,
    zone: &str,
    cluster: &str,
    recorded: Option<&State>,
) -> Result<Observed, CloudError> {
    match recorded.map(|state| (state, &state.model.platform)) {
        Some((state, Platform::Hosts)) => return Ok(Observed { instances: hosts(state), ..Observed::default() }),
        Some((_, Platform::Ec2(_))) | None => {}
    }
    let vpc = recorded.and_then(|state| state.resources.get(&ResourceId::Vpc)).map(|record| Scope::Vpc(record.id.clone()));
    let zone_id = recorded.and_then(|state| state.resources.get(&ResourceId::Records)).map(|record| record.id.clone());
    let groups_of = vpc.as_ref().unwrap_or(scope);
    // The topology of a cluster never changes, and only a private one has NAT gateways.
    let is_public = recorded.is_some_and(|state| {
        let applied = state.applied_model.as_ref().unwrap_or(&state.model);
        state.applied_revision().is_some() && !applied.is_unknown() && applied.network.topology == Topology::Public
    });
    let (
        vpcs,
        subnets,
        internet_gateways,
        nat_gateways,
        addresses,
        route_tables,
        mut security_groups,
        key_pairs,
        instances,
        (hosted_zones, records),
        (roles, profiles),
        (of_pods, providers),
        (load_balancer, target_group),
        (scaling_groups, launch_templates),
        (borrowed, etcd_volumes),
    ) = futures::try_join!(
        cloud.vpcs(scope),
        cloud.subnets(scope),
        cloud.internet_gateways(scope),
        async { if is_public { Ok(vec![]) } else { cloud.nat_gateways(scope).await } },
        async { if is_public { Ok(vec![]) } else { cloud.addresses(scope).await } },
        cloud.route_tables(scope),
        cloud.security_groups(groups_of),
        cloud.key_pairs(scope),
        cloud.instances(scope),
        super::zones::list_zones_and_records(cloud, zone, zone_id, cluster),
        Box::pin(roles(cloud, cluster, recorded)),
        Box::pin(super::pod_roles::roles_and_providers(cloud, cluster, recorded)),
        Box::pin(balancer(cloud, cluster, recorded)),
        Box::pin(super::scaling::groups_and_templates(cloud, scope, recorded)),
        Box::pin(futures::future::try_join(borrowed(cloud, recorded), etcd_volumes(cloud, recorded))),
    )?;
    // One listing has all security groups, unless the cluster's VPC is gone or has a twin.
    if vpc.is_some() && !matches!(vpcs.as_slice(), [only] if *groups_of == Scope::Vpc(only.id.clone())) {
        let in_vpc = std::mem::replace(&mut security_groups, cloud.security_groups(scope).await?);
        let seen: BTreeSet<String> = security_groups.iter().map(|group| group.id.clone()).collect();
        security_groups.extend(in_vpc.into_iter().filter(|group| !seen.contains(&group.id)));
    }
    let egress_only_gateways = match recorded.map(|state| &state.model).filter(|model| !model.is_unknown()) {
        Some(model) if network::has_egress_only_gateway(model) => cloud.egress_only_gateways(scope).await?,
        None if vpcs.iter().any(|vpc| vpc.ipv6.is_some()) => {
            if_allowed(cloud.egress_only_gateways(scope).await)?.unwrap_or_default()
        }
        Some(_) | None => vec![],
    };
    let (runners, scaling_groups) = scaling_groups.into_iter().partition(ScalingGroup::is_of_runner);
    let mut observed = Observed {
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
        etcd_volumes,
        hosted_zones,
        records,
        roles: [roles, of_pods].concat(),
        profiles,
        providers,
        load_balancers: Vec::from_iter(load_balancer),
        target_groups: Vec::from_iter(target_group),
        scaling_groups,
        runners,
        launch_templates,
        borrowed,
        hosts: BTreeMap::new(),
        marks: BTreeMap::new(),
    };
    if let Some(state) = recorded {
        look_closer(cloud, &mut observed, cluster, state).await?;
    }
    Ok(observed)
}

/// The machines of a cluster: one listing of the account, or the hosts that are recorded.
pub async fn machines(cloud: &dyn CloudReader, state: &State) -> Result<Vec<Instance>, CloudError> {
    match state.model.platform {
        Platform::Ec2(_) => {
            let mut instances = cloud.instances(&Scope::Uid(state.uid.clone())).await?;
            let mut unseen = BTreeSet::from_iter(state.nodes.values().map(|node| node.instance.as_str()));
            instances.iter().for_each(|instance| _ = unseen.remove(instance.id.as_str()));
            // An instance that has only lost its tags still runs, so no restore or rotation may leave it out.
            if !unseen.is_empty() {
                let wider = state.resources.get(&ResourceId::Vpc).map_or(Scope::Region, |vpc| Scope::Vpc(vpc.id.clone()));
                add(&mut instances, cloud.instances(&wider).await?, &unseen);
            }
            Ok(instances)
        }
        Platform::Hosts => Ok(hosts(state)),
    }
}

/// Without a state they are looked for by whoever may.
pub async fn etcd_volumes(
    cloud: &dyn CloudReader,
    state: Option<&State>,
) -> Result<Vec<crate::observed::EtcdVolume>, CloudError> {
    match state {
        Some(state) if state.may_have_etcd_volumes() => cloud.etcd_volumes(&state.uid).await,
        Some(state) if state.model.is_unknown() => Ok(if_allowed(cloud.etcd_volumes(&state.uid).await)?.unwrap_or_default()),
        Some(_) | None => Ok(vec![]),
    }
}

/// Hosts in the form of instances. Each counts as running: only SSH can tell otherwise.
pub fn hosts(state: &State) -> Vec<Instance> {
    let each = state.hosts.iter().map(|(slot, KnownHost { host, role })| Instance {
        id: if Slot::is_former(slot) { Slot::former(&host.name) } else { host.name.clone() },
        state: InstanceState::Running,
        zone: host.zone().into(),
        private_address: host.private_address.clone(),
        public_address: Some(host.ssh.address.clone()),
        tags: BTreeMap::from([
            (tags::RESOURCE.into(), ResourceId::Instance(slot.clone()).to_string()),
            (tags::GROUP.into(), Slot::read(slot, "").map(|slot| slot.group).unwrap_or_default()),
            ("kubewright.io/role".into(), role.as_str().into()),
        ]),
        ..Instance::default()
    });
    each.collect()
}

/// The roles that a cluster wants or had. Without a state both are looked for, by whoever may: who may not has made none.
async fn roles(
    cloud: &dyn CloudReader,
    cluster: &str,
    state: Option<&State>,
) -> Result<(Vec<IamRole>, Vec<InstanceProfile>), CloudError> {
    let state = state.filter(|state| !state.model.is_unknown());
    let has = |state: &State, role: Role| {
        let resources = [ResourceId::IamRole(role), ResourceId::InstanceProfile(role)];
        roles::is_wanted(&state.model, role) || resources.iter().any(|resource| state.resources.contains_key(resource))
    };
    let mut all = (vec![], vec![]);
    for role in roles::ROLES.into_iter().filter(|role| state.is_none_or(|state| has(state, *role))) {
        let name = roles::name(cluster, &cloud.region(), role);
        let both = futures::try_join!(cloud.role(&name), cloud.profile(&name));
        let (role, profile) = if state.is_some() { both? } else { if_allowed(both)?.unwrap_or_default() };
        all.0.extend(role);
        all.1.extend(profile);
    }
    Ok(all)
}

/// Reads the API's load balancer, if the cluster wants or had one. Without a state it is looked for if that is permitted.
async fn balancer(
    cloud: &dyn CloudReader,
    cluster: &str,
    state: Option<&State>,
) -> Result<(Option<LoadBalancer>, Option<TargetGroup>), CloudError> {
    let name = balancer::name(cluster);
    let both = async { futures::try_join!(cloud.load_balancer(&name), cloud.target_group(&name)) };
    let Some(state) = state.filter(|state| !state.model.is_unknown()) else {
        return Ok(if_allowed(both.await)?.unwrap_or_default());
    };
    let had = [ResourceId::LoadBalancer, ResourceId::TargetGroup].iter().any(|resource| state.resources.contains_key(resource));
    if had || state.model.api.load_balancer.is_some() { both.await } else { Ok((None, None)) }
}

async fn borrowed(cloud: &dyn CloudReader, state: Option<&State>) -> Result<Borrowed, CloudError> {
    let scope = match state.and_then(|state| state.model.network.existing.as_ref()).map(|theirs| theirs.vpc.clone()) {
        None => return Ok(Borrowed::default()),
        Some(Selector::Id(id)) => Scope::Vpc(id),
        Some(Selector::Tag(key, value)) => Scope::Tag(key, value),
    };
    let named = Borrowed { vpcs: cloud.vpcs(&scope).await?, ..Borrowed::default() };
    let Some(vpc) = named.vpc() else { return Ok(named) };
    let scope = Scope::Vpc(vpc.id.clone());
    let (subnets, route_tables, security_groups, resolves) = futures::try_join!(
        cloud.subnets(&scope),
        cloud.route_tables(&scope),
        cloud.security_groups(&scope),
        cloud.resolves(&vpc.id)
    )?;
    Ok(Borrowed { subnets, route_tables, security_groups, resolves, ..named })
}

/// A listing by tag does not show an object whose identity tag was changed by hand. What is recorded and was not seen is looked
/// for by the cluster's other tag and in its VPC, so that nothing is made twice; that costs calls only where something is missing.
async fn look_closer(cloud: &dyn CloudReader, observed: &mut Observed, cluster: &str, state: &State) -> Result<(), CloudError> {
    let unseen: Vec<(&ResourceId, &str)> = {
        let seen = ids(observed);
        let own = state.resources.iter().filter(|(resource, _)| kind(resource).is_some());
        own.map(|(resource, record)| (resource, record.id.as_str())).filter(|(_, id)| !seen.contains(id)).collect()
    };
    let associated: BTreeSet<&String> =
        observed.route_tables.iter().flat_map(|table| &table.associations).filter_map(|one| one.subnet.as_ref()).collect();
    let vpc = state.resources.get(&ResourceId::Vpc).map(|record| Scope::Vpc(record.id.clone()));
    // A subnet that was moved to somebody else's table: that table says so.
    if let (Some(vpc), true) = (&vpc, observed.subnets.iter().any(|subnet| !associated.contains(&subnet.id))) {
        let theirs = cloud.route_tables(vpc).await?;
        let holds = |table: &RouteTable| table.associations.iter().any(|one| one.subnet.is_some());
        let all: BTreeSet<String> = theirs.iter().filter(|table| holds(table)).map(|table| table.id.clone()).collect();
        add(&mut observed.route_tables, theirs, &all.iter().map(String::as_str).collect());
    }
    let mut scopes = vec![Scope::Name(cluster.to_owned())];
    scopes.extend(vpc.or_else(|| observed.borrowed.vpc().map(|theirs| Scope::Vpc(theirs.id.clone()))));
    let all: BTreeSet<&str> = unseen.iter().map(|(_, id)| *id).collect();
    let kinds: BTreeSet<Kind> = unseen.iter().filter_map(|(resource, _)| kind(resource)).collect();
    for kind in kinds {
        for scope in &scopes {
            let is_in_no_vpc = matches!(kind, Kind::Address | Kind::KeyPair | Kind::ScalingGroup | Kind::LaunchTemplate);
            let scope = if is_in_no_vpc && matches!(scope, Scope::Vpc(_)) { &Scope::Region } else { scope };
            match kind {
                Kind::Vpc => add(&mut observed.vpcs, cloud.vpcs(scope).await?, &all),
                Kind::Subnet => add(&mut observed.subnets, cloud.subnets(scope).await?, &all),
                Kind::InternetGateway => add(&mut observed.internet_gateways, cloud.internet_gateways(scope).await?, &all),
                Kind::EgressOnlyGateway => {
                    add(&mut observed.egress_only_gateways, cloud.egress_only_gateways(scope).await?, &all)
                }
                Kind::NatGateway => add(&mut observed.nat_gateways, cloud.nat_gateways(scope).await?, &all),
                Kind::Address => add(&mut observed.addresses, cloud.addresses(scope).await?, &all),
                Kind::RouteTable => add(&mut observed.route_tables, cloud.route_tables(scope).await?, &all),
                Kind::SecurityGroup => add(&mut observed.security_groups, cloud.security_groups(scope).await?, &all),
                Kind::KeyPair => add(&mut observed.key_pairs, cloud.key_pairs(scope).await?, &all),
                Kind::ScalingGroup => {
                    let (runners, groups) = cloud.scaling_groups(scope).await?.into_iter().partition(ScalingGroup::is_of_runner);
                    add(&mut observed.runners, runners, &all);
                    add(&mut observed.scaling_groups, groups, &all);
                }
                Kind::LaunchTemplate => add(&mut observed.launch_templates, cloud.launch_templates(scope).await?, &all),
                Kind::Instance => add(&mut observed.instances, cloud.instances(scope).await?, &all),
            }
        }
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Vpc,
    Subnet,
    InternetGateway,
    EgressOnlyGateway,
    NatGateway,
    Address,
    RouteTable,
    SecurityGroup,
    KeyPair,
    Instance,
    ScalingGroup,
    LaunchTemplate,
}

fn kind(resource: &ResourceId) -> Option<Kind> {
    Some(match resource {
        ResourceId::Vpc => Kind::Vpc,
        ResourceId::InternetGateway => Kind::InternetGateway,
        ResourceId::EgressOnlyGateway => Kind::EgressOnlyGateway,
        ResourceId::Subnet(..) => Kind::Subnet,
        ResourceId::NatAddress(_) => Kind::Address,
        ResourceId::NatGateway(_) => Kind::NatGateway,
        ResourceId::PublicRouteTable | ResourceId::PrivateRouteTable(_) => Kind::RouteTable,
        ResourceId::SecurityGroup(_) => Kind::SecurityGroup,
        ResourceId::KeyPair => Kind::KeyPair,
        ResourceId::Instance(_) => Kind::Instance,
        ResourceId::ScalingGroup(_) | ResourceId::Runner => Kind::ScalingGroup,
        ResourceId::LaunchTemplate(_) | ResourceId::RunnerTemplate(_) => Kind::LaunchTemplate,
        // These are read by name, whatever their tags say.
        ResourceId::IamRole(_) | ResourceId::InstanceProfile(_) | ResourceId::Leftover(..) | ResourceId::ExternalRecords(_) => {
            return None;
        }
        ResourceId::LoadBalancer | ResourceId::TargetGroup | ResourceId::PodRole(_) | ResourceId::OidcProvider(_) => return None,
        ResourceId::DefaultSecurityGroup | ResourceId::Records | ResourceId::ZoneAssociation => return None,
    })
}

/// Adds the recorded objects of a wider listing that are not there yet.
fn add<T: Tagged>(there: &mut Vec<T>, listed: Vec<T>, wanted: &BTreeSet<&str>) {
    for object in listed {
        if wanted.contains(object.id()) && !there.iter().any(|seen| seen.id() == object.id()) {
            there.push(object);
        }
    }
}

/// Observes until every recent record is seen or old enough to be missed for good.
pub async fn observe_settled(
    cloud: &dyn CloudReader,
    clock: &dyn Clock,
    scope: &Scope,
    zone: &str,
    recorded: &State,
) -> Result<Observed, CloudError> {
    let poll = clock.poll(SETTLE);
    loop {
        let observed = observe(cloud, scope, zone, &recorded.cluster, Some(recorded)).await?;
        let now = clock.now();
        let unseen = recorded.resources.values().any(|record| {
            let young = record
                .created
                .parse::<Timestamp>()
                .is_ok_and(|created| now.duration_since(created) < jiff::SignedDuration::from_secs(60));
            young && !ids(&observed).contains(record.id.as_str())
        });
        if !unseen || !poll.await_next_look(BETWEEN_READS).await {
            return Ok(observed);
        }
    }
}

/// Notes which machines answer nothing or are stopped, and whether for long by now: a plan has no clock.
pub fn mark_unreachable(instances: &mut [Instance], since: &BTreeMap<String, String>, state: &State, now: Timestamp) {
    let seen_stopped: BTreeMap<_, _> =
        state.nodes.values().filter_map(|node| Some((&node.instance, node.seen_stopped.as_ref()?))).collect();
    for instance in instances {
        let seen = seen_stopped.get(&instance.id).filter(|seen| instance.is_stopped() && seen.launched == instance.launched);
        let stopped = instance.unreachable.take().map(|stopped| stopped.since).or(seen.map(|seen| seen.since.clone()));
        let Some(since) = stopped.or_else(|| since.get(&instance.id).cloned()) else { continue };
        let seconds = since.parse::<Timestamp>().map_or(0, |since| now.duration_since(since).as_secs());
        let lost = u64::try_from(seconds).is_ok_and(|seconds| seconds >= PATIENCE);
        instance.unreachable = Some(Unreachable { since, lost });
    }
}

/// Ids of everything that was seen, objects on their way out included.
pub fn ids(observed: &Observed) -> BTreeSet<&str> {
    let zones = observed.hosted_zones.iter().map(|zone| zone.id.as_str());
    objects(observed).into_iter().map(Tagged::id).chain(zones).collect()
}

/// What the region sells, as far as the plan asks.
pub async fn catalogue(cloud: &dyn CloudReader, query: &CatalogueQuery) -> Result<Catalogue, CloudError> {
    let types: Vec<String> = query.machine_types.iter().cloned().collect();
    let ids: Vec<String> = query.image_ids.iter().cloned().collect();
    let images = async {
        let mut images = if ids.is_empty() { vec![] } else { cloud.images_by_id(&ids).await? };
        for (owner, patterns) in &query.image_names {
            images.extend(cloud.images_by_name(owner, patterns).await?);
        }
        Ok(images)
    };
    let plan = async { if query.account_plan { cloud.account_plan().await } else { Ok(Default::default()) } };
    let (zones, machine_types, images, account_plan) =
        futures::try_join!(cloud.zones(), cloud.machine_types(&types), images, plan)?;
    Ok(Catalogue { zones, machine_types, images, account_plan })
}
