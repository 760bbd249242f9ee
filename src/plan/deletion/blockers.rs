//! What is in the cluster's VPC and not the cluster's: AWS does not delete the VPC while it is there.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::desired::{Peer, tags};
use crate::observed::{Around, Guest, GuestKind, NetworkInterface, SecurityGroup, Tags};
use crate::recorded::State;

/// One thing that stands in the way of a delete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Blocker {
    /// `security group`
    pub kind: String,
    /// AWS id; of a load balancer its name.
    pub id: String,
    /// Whose it seems to be, by its name; empty: nothing tells.
    pub whose: String,
    /// What takes it away, to be typed.
    pub next: String,
}

const RULE: &str = "rule of security group";

impl Blocker {
    /// It keeps a security group, and not the VPC.
    pub fn is_rule(&self) -> bool {
        self.kind == RULE
    }
}

/// Where the VPC is, for the commands that name what is in it.
struct Place<'a> {
    partition: &'a str,
    account: &'a str,
    region: &'a str,
    vpc: &'a str,
}

const BY_KUBERNETES: &str = "created by Kubernetes";
/// The controllers of the cluster take away what they made, as long as they run.
const SERVICES: &str = "kubectl delete services -A --field-selector spec.type=LoadBalancer";
const INGRESSES: &str = "kubectl delete ingresses -A --all";

/// `own`: ids of the cluster's objects.
pub fn blockers(state: &State, own: &BTreeSet<String>, around: &Around, vpc: &str) -> Vec<Blocker> {
    // Zones tell the region where the state is lost.
    let zone = around.subnets.first().map(|subnet| subnet.zone.trim_end_matches(|c: char| c.is_ascii_lowercase()));
    let region = Some(state.region.as_str()).filter(|region| !region.is_empty()).or(zone).unwrap_or_default();
    let place = &Place { partition: &state.partition, account: &state.account, region, vpc };
    let is_own = |id: &String| own.contains(id);
    let runs = around.interfaces.iter().any(|interface| interface.instance.as_ref().is_some_and(is_own));
    let foreign: Vec<&NetworkInterface> = around.interfaces.iter().filter(|interface| !is_of(interface, own)).collect();
    // Another cluster is one blocker, and nothing of it is offered for deletion.
    let is_others = |tags: &Tags| name_other_cluster(tags, &state.cluster).is_some();
    let all_tags = around.security_groups.iter().map(|one| &one.tags).chain(around.subnets.iter().map(|one| &one.tags));
    let clusters: BTreeSet<&str> = all_tags.filter_map(|tags| name_other_cluster(tags, &state.cluster)).collect();
    let mut found: Vec<Blocker> = clusters.into_iter().map(of_cluster).collect();
    for interface in &foreign {
        let is_of_cluster = around.security_groups.iter().any(|one| interface.groups.contains(&one.id) && is_others(&one.tags));
        if is_of_cluster || is_of_endpoint(interface, around) {
            continue;
        }
        let blocker = of_interface(interface, place, runs);
        // A load balancer has one in each zone.
        if !found.contains(&blocker) {
            found.push(blocker);
        }
    }
    let groups =
        around.security_groups.iter().filter(|group| group.name != "default" && !is_own(&group.id) && !is_others(&group.tags));
    for group in groups {
        let holder = foreign.iter().find(|interface| interface.groups.contains(&group.id));
        let holder = holder.map(|interface| of_interface(interface, place, runs)).filter(|holder| holder.whose == BY_KUBERNETES);
        let peer = Peer::Foreign(group.id.clone());
        let named = |other: &SecurityGroup| is_own(&other.id) && other.rules.iter().any(|rule| rule.peer == peer);
        found.push(of_group(group, holder, around.security_groups.iter().any(named)));
    }
    found.extend(around.guests.iter().filter(|guest| !is_own(&guest.id)).map(|guest| of_guest(guest, place)));
    let simple = |kind: &str, option: &str, id: &str| Blocker {
        kind: kind.into(),
        id: id.into(),
        whose: String::new(),
        next: format!("aws ec2 delete-{} --{option} {id}", kind.replace(' ', "-")),
    };
    let subnets = around.subnets.iter().filter(|subnet| !is_own(&subnet.id) && !is_others(&subnet.tags));
    found.extend(subnets.map(|subnet| simple("subnet", "subnet-id", &subnet.id)));
    // The main table goes with the VPC.
    let is_main = |table: &&crate::observed::RouteTable| table.associations.iter().any(|one| one.subnet.is_none());
    let tables = around.route_tables.iter().filter(|table| !is_own(&table.id) && !is_main(table) && !is_others(&table.tags));
    found.extend(tables.map(|table| simple("route table", "route-table-id", &table.id)));
    found
}

/// In a VPC of others: their rules that name one of the cluster's security groups, which AWS keeps for as long as that is so.
pub fn foreign_rules(own: &BTreeSet<String>, around: &Around) -> Vec<Blocker> {
    let mut found = vec![];
    for group in around.security_groups.iter().filter(|group| !own.contains(&group.id)) {
        for rule in &group.rules {
            let Peer::Foreign(named) = &rule.peer else { continue };
            let number = |port: u16| if port == u16::MAX && rule.protocol.is_icmp() { -1 } else { i32::from(port) };
            let ports = rule.ports.or(rule.protocol.is_icmp().then_some((u16::MAX, u16::MAX)));
            let ports = ports.map(|(from, to)| format!("FromPort={},ToPort={},", number(from), number(to))).unwrap_or_default();
            let (id, way, protocol) = (&group.id, if rule.egress { "egress" } else { "ingress" }, rule.protocol.as_aws());
            let permission = format!("'IpProtocol={protocol},{ports}UserIdGroupPairs=[{{GroupId={named}}}]'");
            found.extend(own.contains(named).then(|| Blocker {
                kind: RULE.into(),
                id: id.clone(),
                whose: format!("{}, names the cluster's {named}", group.name),
                next: format!("aws ec2 revoke-security-group-{way} --group-id {id} --ip-permissions {permission}"),
            }));
        }
    }
    found
}

/// Whether an interface is that of a machine or of a NAT gateway of the cluster.
fn is_of(interface: &NetworkInterface, own: &BTreeSet<String>) -> bool {
    let described = interface.description.rsplit(' ').next().unwrap_or_default();
    interface.instance.as_ref().is_some_and(|instance| own.contains(instance)) || own.contains(described)
}

/// That of an endpoint goes with it.
fn is_of_endpoint(interface: &NetworkInterface, around: &Around) -> bool {
    around.guests.iter().any(|guest| interface.description.ends_with(&guest.id))
}

/// An instance, or a database, function or load balancer that AWS runs for somebody. Those of Kubernetes end with their cluster.
pub(crate) fn is_foreign_machine(interface: &NetworkInterface, own: &BTreeSet<String>, around: &Around) -> bool {
    let is_of_service = interface.description.strip_prefix("ELB ").is_some_and(|name| name.split('/').any(is_of_kubernetes));
    let is_attached = interface.instance.is_some() || interface.requester.is_some();
    is_attached && !is_of(interface, own) && !is_of_service && !is_of_endpoint(interface, around)
}

/// By kubewright's tag, or by the one with which Kubernetes and other provisioners mark what a cluster owns.
fn name_other_cluster<'a>(object_tags: &'a Tags, own: &str) -> Option<&'a str> {
    let prefix = tags::of_kubernetes("");
    let owner = object_tags.iter().filter(|(_, value)| *value == "owned").find_map(|(key, _)| key.strip_prefix(&prefix));
    object_tags.get(tags::CLUSTER).map(String::as_str).or(owner).filter(|name| *name != own)
}

fn of_cluster(name: &str) -> Blocker {
    let next = "run this delete again once that cluster has left the VPC".into();
    Blocker { kind: "cluster".into(), id: name.into(), whose: String::new(), next }
}

fn of_interface(interface: &NetworkInterface, place: &Place<'_>, runs: bool) -> Blocker {
    if let Some(name) = interface.description.strip_prefix("ELB ").filter(|name| is_plain(name)) {
        return of_load_balancer(name, place, runs);
    }
    let id = &interface.id;
    let (whose, next) = match (&interface.instance, &interface.requester) {
        // Nobody knows what runs on it, so the advice is not to terminate it.
        (Some(instance), _) => {
            (format!("of instance {instance}"), format!("aws ec2 describe-instances --instance-ids {instance}"))
        }
        // AWS deletes it with what it belongs to, and lets nobody else do so.
        (None, Some(_)) if !interface.description.is_empty() => {
            let show = format!("aws ec2 describe-network-interfaces --network-interface-ids {id}");
            (interface.description.clone(), show)
        }
        (None, _) => (interface.description.clone(), format!("aws ec2 delete-network-interface --network-interface-id {id}")),
    };
    Blocker { kind: "network interface".into(), id: id.clone(), whose, next }
}

/// `app/NAME/ID`, `net/NAME/ID`, or the name of a classic one.
fn of_load_balancer(text: &str, place: &Place<'_>, runs: bool) -> Blocker {
    let Place { partition, account, region, .. } = place;
    let (kind, name) = match text.split('/').collect::<Vec<_>>().as_slice() {
        [kind, name, _] => (*kind, *name),
        _ => ("", text),
    };
    let next = match (is_of_kubernetes(name), kind) {
        (true, "app") if runs => INGRESSES.to_owned(),
        (true, _) if runs => SERVICES.to_owned(),
        (_, "") => format!("aws elb delete-load-balancer --load-balancer-name {name}"),
        _ => format!(
            "aws elbv2 delete-load-balancer --load-balancer-arn \
             arn:{partition}:elasticloadbalancing:{region}:{account}:loadbalancer/{text}"
        ),
    };
    let whose = if is_of_kubernetes(name) { BY_KUBERNETES } else { "" };
    Blocker { kind: "load balancer".into(), id: name.to_owned(), whose: whose.to_owned(), next }
}

/// The cloud controller calls them `a` and the Service's uid, 32 characters; the AWS Load Balancer Controller `k8s-NAMESPACE-NAME-HASH`.
fn is_of_kubernetes(name: &str) -> bool {
    let uid = name.len() == 32 && name.starts_with('a') && name.bytes().all(|b| b.is_ascii_hexdigit());
    uid || name.starts_with("k8s-")
}

/// `holder`: a load balancer of Kubernetes that uses it, and takes it along. `named`: a rule of the cluster's own groups names it.
fn of_group(group: &SecurityGroup, holder: Option<Blocker>, named: bool) -> Blocker {
    let whose = match group.name.as_str() {
        name if is_of_kubernetes(name) => format!("{name}, {BY_KUBERNETES} for a load balancer"),
        name if name.starts_with("GuardDutyManagedSecurityGroup") => "created by GuardDuty".to_owned(),
        name => name.to_owned(),
    };
    let delete = format!("aws ec2 delete-security-group --group-id {}", group.id);
    let next = match (holder, named) {
        (Some(holder), _) => holder.next,
        (None, true) => format!("after the delete, since the cluster's security groups refer to it:  {delete}"),
        (None, false) => delete,
    };
    Blocker { kind: "security group".into(), id: group.id.clone(), whose, next }
}

fn of_guest(guest: &Guest, place: &Place<'_>) -> Blocker {
    let (id, vpc) = (&guest.id, place.vpc);
    let (kind, next) = match guest.kind {
        GuestKind::Endpoint => ("VPC endpoint", format!("aws ec2 delete-vpc-endpoints --vpc-endpoint-ids {id}")),
        GuestKind::Peering => {
            ("peering connection", format!("aws ec2 delete-vpc-peering-connection --vpc-peering-connection-id {id}"))
        }
        GuestKind::VpnGateway => ("VPN gateway", format!("aws ec2 detach-vpn-gateway --vpn-gateway-id {id} --vpc-id {vpc}")),
        GuestKind::EgressOnlyGateway => (
            "egress-only internet gateway",
            format!("aws ec2 delete-egress-only-internet-gateway --egress-only-internet-gateway-id {id}"),
        ),
        GuestKind::NetworkAcl => ("network ACL", format!("aws ec2 delete-network-acl --network-acl-id {id}")),
    };
    let whose = match (guest.kind, guest.name.as_str()) {
        (_, "") => String::new(),
        (GuestKind::Peering, other) => format!("with {other}"),
        (_, name) => format!("of {name}"),
    };
    Blocker { kind: kind.into(), id: id.clone(), whose, next }
}

/// What may stand in a command as it is.
fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place<'_> = Place { partition: "aws", account: "123456789012", region: "us-east-1", vpc: "vpc-1" };

    fn interface(description: &str) -> NetworkInterface {
        NetworkInterface {
            id: "eni-1".into(),
            subnet: "subnet-1".into(),
            groups: vec![],
            description: description.into(),
            instance: None,
            requester: Some("amazon-elb".into()),
        }
    }

    #[test]
    fn names_of_load_balancers_tell_whose_they_are_and_what_takes_them_away() {
        let uid = "a0123456789abcdef0123456789abcde";
        let arn = "arn:aws:elasticloadbalancing:us-east-1:123456789012:loadbalancer";
        for (description, runs, whose, next) in [
            (format!("ELB {uid}"), true, BY_KUBERNETES, SERVICES.to_owned()),
            (format!("ELB {uid}"), false, BY_KUBERNETES, format!("--load-balancer-name {uid}")),
            (format!("ELB net/{uid}/50dc"), true, BY_KUBERNETES, SERVICES.to_owned()),
            ("ELB app/k8s-shop-web-0a1b2c3d4e/50dc".into(), true, BY_KUBERNETES, INGRESSES.to_owned()),
            (
                "ELB app/k8s-shop-web-0a1b2c3d4e/50dc".into(),
                false,
                BY_KUBERNETES,
                format!("{arn}/app/k8s-shop-web-0a1b2c3d4e/50dc"),
            ),
            ("ELB app/shop/50dc".into(), true, "", format!("{arn}/app/shop/50dc")),
            // Nobody's name goes into a command unless it can stand there.
            ("ELB a;b".into(), true, "ELB a;b", "--network-interface-ids eni-1".into()),
        ] {
            let found = of_interface(&interface(&description), &PLACE, runs);
            assert_eq!(found.whose, whose, "{description}");
            assert!(found.next.ends_with(&next), "{description}: {}", found.next);
        }
    }
}
