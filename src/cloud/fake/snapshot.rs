//! Everything that exists, as sorted text: equal before a create and after the delete, or something was left behind.

use std::fmt::{Display, Write as _};

use super::world::World;
use crate::desired::{Peer, Rule};
use crate::observed::InstanceState;
use crate::observed::Tags;

impl World {
    /// One line for each object; terminated instances and deleted NAT gateways are gone and have none.
    pub(super) fn snapshot(&self) -> String {
        let mut lines = Vec::new();
        for vpc in self.vpcs.values() {
            let dns = format!("support={} hostnames={}", vpc.dns_support, vpc.dns_hostnames);
            lines.push(line("vpc", &vpc.seen.id, [&vpc.seen.cidr as &dyn Display, &dns], &vpc.seen.tags));
        }
        for subnet in self.subnets.values() {
            lines.push(line("subnet", &subnet.id, [&subnet.vpc as &dyn Display, &subnet.cidr, &subnet.zone], &subnet.tags));
            lines.extend(subnet.ipv6.map(|range| format!("ipv6-block {} {range} assigns={}", subnet.id, subnet.assigns_ipv6)));
        }
        for gateway in self.internet_gateways.values() {
            lines.push(line("internet-gateway", &gateway.id, [&gateway.attached.join(",") as &dyn Display], &gateway.tags));
        }
        for gateway in self.egress_only_gateways.values() {
            lines.push(line("egress-only-gateway", &gateway.id, [&gateway.attached.join(",")], &gateway.tags));
        }
        for nat in self.nat_gateways.values().filter(|nat| nat.seen.state != "deleted") {
            let nat = &nat.seen;
            let addresses = nat.allocations.join(",");
            lines.push(line("nat-gateway", &nat.id, [&nat.subnet as &dyn Display, &nat.state, &addresses], &nat.tags));
        }
        for address in self.addresses.values() {
            let association = address.association.clone().unwrap_or_else(|| "-".to_owned());
            lines.push(line("address", &address.allocation, [&address.public as &dyn Display, &association], &address.tags));
        }
        for table in self.route_tables.values() {
            lines.push(line("route-table", &table.id, [&table.vpc as &dyn Display], &table.tags));
            for route in &table.routes {
                lines.push(format!("route {} {} {} {}", table.id, route.destination, route.target, route.state));
            }
            for association in &table.associations {
                let subnet = association.subnet.as_deref().unwrap_or("main");
                lines.push(format!("association {} {} {subnet}", table.id, association.id));
            }
        }
        for group in self.security_groups.values() {
            lines.push(line("security-group", &group.id, [&group.vpc as &dyn Display, &group.name], &group.tags));
            lines.extend(group.rules.iter().map(|rule| format!("rule {} {}", group.id, rule_text(rule))));
        }
        for pair in self.key_pairs.values() {
            lines.push(line("key-pair", &pair.id, [&pair.name as &dyn Display], &pair.tags));
        }
        for instance in self.instances.values().filter(|instance| instance.seen.state != InstanceState::Terminated) {
            let seen = &instance.seen;
            let (subnet, address) = (seen.subnet.clone().unwrap_or_default(), seen.private_address.clone().unwrap_or_default());
            let check = format!("source-dest-check={}", seen.source_dest_check.unwrap_or(true));
            let parts = [&seen.state as &dyn Display, &seen.machine_type, &seen.image, &subnet, &address, &check];
            lines.push(line("instance", &seen.id, parts, &seen.tags));
            let attached = instance.attached.iter().filter(|_| seen.state != InstanceState::ShuttingDown);
            lines.extend(attached.map(|(id, tags)| line("attached", id, [], tags)));
        }
        for role in self.roles.values() {
            let policies = format!("{} {:?} {:?} {:?}", role.trust, role.boundary, role.inline, role.managed);
            let statements = role.policy.as_ref().and_then(|policy| policy.get("Statement")?.as_array()).map_or(0, Vec::len);
            lines.push(line("iam-role", &role.id, [&role.name as &dyn Display, &policies, &statements], &role.tags));
        }
        lines.extend(self.providers.values().map(|one| line("oidc-provider", &one.id, [], &one.tags)));
        lines.extend(self.public_objects.keys().map(|key| format!("public-object {key}")));
        for profile in self.profiles.values() {
            let users =
                self.instances.values().filter(|one| one.seen.is_live() && one.seen.profile.as_ref() == Some(&profile.id));
            let parts = [&profile.role.clone().unwrap_or_default() as &dyn Display, &users.count()];
            lines.push(line("instance-profile", &profile.id, parts, &profile.tags));
        }
        for one in self.load_balancers.values() {
            lines.extend(one.dual_stack.then(|| format!("api-dual-stack {}", one.name)));
            let listens = one.listener.as_ref().map(|listener| listener.group.is_some());
            let shape = format!("internal={} listens={listens:?} groups={}", one.internal, one.security_groups.len());
            lines.push(line("api-load-balancer", &one.name, [&shape as &dyn Display, &one.subnets.len()], &one.tags));
        }
        for one in self.target_groups.values().map(|one| &one.seen) {
            lines.push(line("api-target-group", &one.name, [&format!("{:?} {:?}", one.check, one.attributes)], &one.tags));
            let targets = self.list_targets(&one.id).unwrap_or_default();
            lines.extend(targets.iter().map(|target| format!("target {}", target.instance)));
        }
        for (one, _) in self.scaling.templates.values() {
            lines.push(line("launch-template", &one.id, [&one.name as &dyn Display], &one.tags));
        }
        for one in self.scaling.groups.values() {
            let shape = format!("{:?} {:?} desired={} subnets={}", one.scaling, one.suspended, one.desired, one.subnets.len());
            lines.push(line("auto-scaling-group", &one.name, [&shape as &dyn Display], &one.tags));
        }
        lines.extend(self.balancers.iter().map(|(_, one)| line(one.kind.as_str(), &one.name, [], &one.tags)));
        lines.extend(self.etcd_volumes.values().map(|one| line("etcd-volume", &one.id, [], &one.tags)));
        lines.extend(self.claimed.iter().map(|one| line(one.kind.as_str(), &one.id, [], &one.tags)));
        for interface in &self.interfaces {
            lines.push(format!("interface {} {} {}", interface.id, interface.subnet, interface.description));
        }
        for (vpc, guest) in &self.guests {
            lines.push(format!("guest {} {vpc} {:?}", guest.id, guest.kind));
        }
        for zone in self.hosted_zones.values() {
            let vpcs = zone.seen.vpcs.iter().flatten().cloned().collect::<Vec<_>>().join(",");
            lines.push(format!("hosted-zone {} {} private={} {vpcs}", zone.seen.id, zone.seen.name, zone.seen.private));
            for set in zone.records.values() {
                lines.push(format!("record {} {} {} {} {}", zone.seen.id, set.name, set.kind, set.ttl, set.values.join(" ")));
            }
        }
        lines.sort();
        lines.join("\n") + "\n"
    }
}

fn line<const N: usize>(kind: &str, id: &str, parts: [&dyn Display; N], tags: &Tags) -> String {
    let mut text = format!("{kind} {id}");
    for part in parts {
        let _ = write!(text, " {part}");
    }
    // The stamp follows the state's serial, which differs between runs that leave the same cluster.
    let of_stamp = [crate::desired::tags::STATE, crate::desired::tags::PREVENT_DESTROY];
    for (key, value) in tags.iter().filter(|(key, _)| !of_stamp.contains(&key.as_str())) {
        let _ = write!(text, " {key}={value}");
    }
    text
}

fn rule_text(rule: &Rule) -> String {
    let direction = if rule.egress { "out" } else { "in" };
    let ports = rule.ports.map_or_else(|| "all".to_owned(), |(from, to)| format!("{from}-{to}"));
    let peer = match &rule.peer {
        Peer::Cidr(cidr) => cidr.to_string(),
        Peer::Foreign(id) => id.clone(),
        Peer::Group(role) => role.as_str().to_owned(),
    };
    format!("{direction} {:?} {ports} {peer} {}", rule.protocol, rule.description)
}
