//! What another account was seen to hold, put into this one.

use super::world::{FakeInstance, FakeNat, FakeVpc, FakeZone, World};
use crate::change::Ref;
use crate::change::RunInstance;
use crate::observed::{Instance, Observed};

impl World {
    /// Adds every object of a listing under its own id, in the state that it was seen in. What no listing shows (attributes of a VPC,
    /// the request that made a machine) is as kubewright sets it.
    pub fn fill(&mut self, seen: Observed) {
        let Observed {
            roles,
            profiles,
            load_balancers,
            target_groups,
            // No listing shows what a template launches.
            scaling_groups: _,
            runners: _,
            launch_templates: _,
            providers,
            etcd_volumes: _,
            borrowed: _,
            hosts: _,
            marks: _,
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
            hosted_zones,
            records,
        } = seen;
        self.load_balancers.extend(load_balancers.into_iter().map(|balancer| (balancer.id.clone(), balancer)));
        for mut seen in target_groups {
            let registered =
                std::mem::take(&mut seen.targets).into_iter().map(|target| (target.instance, Default::default())).collect();
            self.target_groups.insert(seen.id.clone(), super::world::FakeTargetGroup { seen, registered });
        }
        self.roles.extend(roles.into_iter().map(|role| (role.name.clone(), role)));
        self.providers.extend(providers.into_iter().map(|provider| (provider.id.clone(), provider)));
        self.profiles.extend(profiles.into_iter().map(|profile| (profile.name.clone(), profile)));
        let vpc_of = |subnet: &str| subnets.iter().find(|one| one.id == subnet).map(|one| one.vpc.clone()).unwrap_or_default();
        self.nat_gateways.extend(nat_gateways.into_iter().map(|seen| {
            let vpc = vpc_of(&seen.subnet);
            (seen.id.clone(), FakeNat { seen, vpc, reads_left: 0 })
        }));
        for seen in instances {
            let subnet = seen.subnet.clone().unwrap_or_default();
            if let Some(address) = seen.private_address.as_ref().and_then(|address| address.parse().ok()) {
                self.taken.entry(subnet.clone()).or_default().insert(address);
            }
            let request = request_of(&seen);
            let (public_key, attached) = Default::default();
            let instance = FakeInstance {
                vpc: vpc_of(&subnet),
                request,
                public_key,
                attached,
                reads_left: 0,
                is_stopping: false,
                console_left: 0,
                seen,
            };
            self.instances.insert(instance.seen.id.clone(), instance);
        }
        let known = |seen| FakeVpc { seen, name_servers: vec![], dns_support: true, dns_hostnames: true };
        self.vpcs.extend(vpcs.into_iter().map(|vpc| (vpc.id.clone(), known(vpc))));
        self.subnets.extend(subnets.into_iter().map(|subnet| (subnet.id.clone(), subnet)));
        self.internet_gateways.extend(internet_gateways.into_iter().map(|gateway| (gateway.id.clone(), gateway)));
        self.egress_only_gateways.extend(egress_only_gateways.into_iter().map(|gateway| (gateway.id.clone(), gateway)));
        self.addresses.extend(addresses.into_iter().map(|address| (address.allocation.clone(), address)));
        self.route_tables.extend(route_tables.into_iter().map(|table| (table.id.clone(), table)));
        self.security_groups.extend(security_groups.into_iter().map(|group| (group.id.clone(), group)));
        self.key_pairs.extend(key_pairs.into_iter().map(|pair| (pair.name.clone(), pair)));
        // A listing has the records of one zone.
        let mut records = records.into_iter().map(|set| ((set.name.clone(), set.kind.clone()), set)).collect();
        for seen in hosted_zones {
            let zone = FakeZone { seen, records: std::mem::take(&mut records) };
            self.hosted_zones.insert(zone.seen.id.clone(), zone);
        }
    }
}

fn request_of(seen: &Instance) -> RunInstance {
    RunInstance {
        image: seen.image.clone(),
        machine_type: seen.machine_type.clone(),
        subnet: Ref::Known(seen.subnet.clone().unwrap_or_default()),
        security_groups: seen.security_groups.iter().cloned().map(Ref::Known).collect(),
        public_address: seen.public_address.is_some(),
        ipv6_address: false,
        key_name: seen.key_name.clone().unwrap_or_default(),
        user_data: String::new(),
        root_device: String::new(),
        volume_gib: 0,
        volume_kind: String::new(),
        volume_tuning: Default::default(),
        etcd_volume: None,
        instance_profile: None,
        metadata_hop_limit: 1,
        source_dest_check: seen.source_dest_check.unwrap_or(true),
        runner_key: None,
        spot: seen.spot,
        tags: seen.tags.clone(),
    }
}
