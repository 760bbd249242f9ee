//! One security group per role. Nodes take everything from the cluster's machines; control planes take TCP, UDP and ICMP, but not SSH,
//! and etcd's ports (kubernetes.io, "Ports and Protocols") from each other alone. What others may reach is in the spec.

use crate::cluster::{Clients, Cluster, Cni, Ports, Role};
use crate::desired::network::{ALL_IPV4, ALL_IPV6};
use crate::desired::{Peer, Protocol, Rule};

/// Rules for each direction that a group may have, unless AWS has given the account more (quota L-0EA8095F).
pub const ROOM: usize = 60;

const MACHINES: [Role; 2] = [Role::ControlPlane, Role::Node];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecurityGroup {
    pub role: Role,
    /// `GroupName`, unique in the VPC.
    pub name: String,
    pub description: String,
    pub rules: Vec<Rule>,
}

pub fn security_group_name(cluster: &Cluster, role: Role) -> String {
    format!("{}.{}", role.as_str(), cluster.name)
}

/// Groups of the roles that the cluster has machines for, and always those of control planes and nodes: they refer to each other.
pub fn security_groups(cluster: &Cluster) -> Vec<SecurityGroup> {
    let mut roles = MACHINES.to_vec();
    if cluster.has_bastion() {
        roles.push(Role::Bastion);
    }
    roles.extend(cluster.has_etcd_apart().then_some(Role::Etcd));
    roles.extend(cluster.runner.as_ref().map(|runner| runner.role));
    roles
        .into_iter()
        .map(|role| SecurityGroup {
            role,
            name: security_group_name(cluster, role),
            description: format!("{} machines of {}", role.as_str(), cluster.name),
            rules: rules(cluster, role),
        })
        .collect()
}

/// Lets everything out, in one IP family or in both.
pub fn allow_outbound(has_ipv6: bool, description: &str) -> Vec<Rule> {
    let ranges = [ALL_IPV4].into_iter().chain(has_ipv6.then_some(ALL_IPV6));
    let allow = |range| Rule {
        egress: true,
        protocol: Protocol::All,
        ports: None,
        peer: Peer::Cidr(range),
        description: description.into(),
    };
    ranges.map(allow).collect()
}

/// How much of [`ROOM`] the inbound rules take. Each IP family has that room, and a rule for a group counts in both.
pub fn count_inbound(rules: &[Rule]) -> usize {
    let count_without = |family: ipnet::IpNet| {
        rules.iter().filter(|rule| !rule.egress && !matches!(rule.peer, Peer::Cidr(range) if family.contains(&range))).count()
    };
    count_without(ALL_IPV4).max(count_without(ALL_IPV6))
}

fn rules(cluster: &Cluster, role: Role) -> Vec<Rule> {
    let mut rules = allow_outbound(cluster.network.is_dual_stack(), "outbound: packages, images, AWS, DNS, time");
    match role {
        Role::ControlPlane => {
            rules.extend(cluster.api.access.iter().map(|cidr| tcp(6443, 6443, cidr.into(), "API server, api.access".into())))
        }
        Role::Etcd => rules.extend([
            tcp(2379, 2379, Peer::Group(Role::ControlPlane), "clients of etcd, control-plane".into()),
            tcp(2379, 2380, Peer::Group(Role::Etcd), "members of etcd".into()),
        ]),
        Role::Node | Role::Bastion | Role::Runner => {}
    }
    if role == Role::Etcd && cluster.components.serves_metrics {
        rules.extend(MACHINES.map(|peer| tcp(2381, 2381, Peer::Group(peer), format!("metrics of etcd, {}", peer.as_str()))));
    }
    if role == Role::Node || cluster.groups_of(role).any(|group| group.run_workloads) {
        rules.extend(cluster.node_ports.iter().flat_map(|cidr| {
            [Protocol::Tcp, Protocol::Udp]
                .map(|protocol| Rule { protocol, ..tcp(30000, 32767, cidr.into(), "NodePorts, node_ports.access".into()) })
        }));
    }
    if role.serves_api() && cluster.api.load_balancer.is_some() {
        // "Fragmentation needed" comes from any router on the way to a client (ELB guide, "Security groups for your Network Load Balancer").
        let from_routers = tcp(3, 4, Peer::Cidr(ALL_IPV4), "path MTU, api.load_balancer".into());
        rules.push(Rule { protocol: Protocol::Icmp, ..from_routers });
    }
    let port = cluster.ssh.port;
    let from_machines = |peer: Role| tcp(port, port, Peer::Group(peer), format!("SSH, {}", peer.as_str()));
    let from_outside = |clients: &Clients| tcp(port, port, clients.into(), "SSH, ssh.access".into());
    if role == Role::Runner {
        rules.extend(cluster.find_runner_jump().map(from_machines));
        rules.extend(cluster.list_runner_clients().map(from_outside));
    } else if role.has_kubelet() && cluster.has_bastion() {
        rules.push(from_machines(Role::Bastion));
    } else {
        rules.extend(cluster.ssh.access.iter().map(from_outside));
    }
    rules.extend((cluster.runner.is_some() && role != Role::Runner).then(|| from_machines(Role::Runner)));
    let outside = count_inbound(&rules);
    let mut between = between_machines(cluster, role, false);
    if outside + between.len() > ROOM {
        between = between_machines(cluster, role, true);
    }
    rules.extend(between);
    rules
}

/// What control planes and nodes let in from each other. A group that is `full` of the spec's lists does without what Kubernetes has
/// no use for: the lowest ports, and ICMP, unless the pod network is Cilium.
fn between_machines(cluster: &Cluster, role: Role, full: bool) -> Vec<Rule> {
    let from = |protocol, ports, peer: Role, what: &str| Rule {
        egress: false,
        protocol,
        ports,
        peer: Peer::Group(peer),
        description: format!("{what}, {}", peer.as_str()),
    };
    let mut own = vec![];
    match role {
        Role::Node => own.extend(MACHINES.map(|peer| from(Protocol::All, None, peer, "everything"))),
        Role::ControlPlane => {
            let ssh = (cluster.ssh.port, cluster.ssh.port);
            for (peer, closed, what) in [
                (Role::ControlPlane, vec![ssh], "all TCP but SSH"),
                (Role::Node, vec![ssh, (2379, 2380)], "all TCP but SSH and etcd"),
            ] {
                let ranges = ports_without(closed).into_iter().filter(|(_, last)| !full || *last >= 1024);
                own.extend(ranges.map(|ports| from(Protocol::Tcp, Some(ports), peer, what)));
                own.push(from(Protocol::Udp, Some((1, u16::MAX)), peer, "all UDP"));
                if !full || cluster.network.cni == Cni::Cilium {
                    own.push(from(Protocol::Icmp, None, peer, "all ICMP"));
                    own.extend(cluster.network.is_dual_stack().then(|| from(Protocol::Icmpv6, None, peer, "all ICMPv6")));
                }
            }
        }
        Role::Bastion | Role::Etcd | Role::Runner => return vec![],
    }
    let asked = cluster.network.ports.iter().flat_map(|ports| {
        let (protocol, ports) = access(*ports);
        MACHINES.map(|peer| from(protocol, ports, peer, "network.ports"))
    });
    // Those of the spec first: of two alike one is made, and a rule that is there keeps its description.
    let mut rules: Vec<Rule> = vec![];
    for rule in asked.chain(own) {
        if !rules.iter().any(|other| other.covers(&rule)) {
            rules.retain(|other| !rule.covers(other));
            rules.push(rule);
        }
    }
    rules
}

/// Every port but these: rules can only let through.
fn ports_without(mut closed: Vec<(u16, u16)>) -> Vec<(u16, u16)> {
    closed.sort_unstable();
    let (mut open, mut next) = (vec![], 1);
    for (first, last) in closed {
        if next < first {
            open.push((next, first - 1));
        }
        let Some(after) = last.checked_add(1) else { return open };
        next = next.max(after);
    }
    open.push((next, u16::MAX));
    open
}

fn access(ports: Ports) -> (Protocol, Option<(u16, u16)>) {
    match ports {
        Ports::Tcp(first, last) => (Protocol::Tcp, Some((first, last))),
        Ports::Udp(first, last) => (Protocol::Udp, Some((first, last))),
        Ports::Icmp => (Protocol::Icmp, None),
        Ports::IpInIp => (Protocol::IpInIp, None),
        Ports::All => (Protocol::All, None),
    }
}

fn tcp(first: u16, last: u16, peer: Peer, description: String) -> Rule {
    Rule { egress: false, protocol: Protocol::Tcp, ports: Some((first, last)), peer, description }
}

/// Groups of earlier versions have a rule for each port between machines, with these descriptions; the first is in all of them.
const BY_PORT: [&str; 8] = [
    "kubelet, API server",
    "kubelet, metrics-server",
    "API server, ",
    "etcd clients and peers",
    "Calico VXLAN, ",
    "Cilium ",
    "Flannel VXLAN, ",
    "network.ports, ",
];

/// Whether a rule is missing in, or to go from, a group that has these only because an earlier version made the group.
pub fn is_of_earlier_version(have: &[Rule], rule: &Rule) -> bool {
    let between = !rule.egress && matches!(rule.peer, Peer::Group(Role::ControlPlane | Role::Node));
    between
        && have.iter().any(|rule| rule.description == BY_PORT[0])
        && (!have.contains(rule) || BY_PORT.iter().any(|words| rule.description.starts_with(words)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::fixture;

    const CNIS: [Cni; 4] = [Cni::Calico, Cni::Cilium, Cni::Flannel, Cni::None];

    /// With a bastion.
    fn cluster(cni: Cni) -> Cluster {
        let mut cluster = fixture::cluster();
        cluster.network.cni = cni;
        cluster.groups.push(fixture::group("bastion", Role::Bastion, 1, "t3.micro", &cluster.zones()[..1]));
        cluster
    }

    fn lets_in(group: &SecurityGroup, protocol: Protocol, port: u16, peer: Role) -> bool {
        let ports = matches!(protocol, Protocol::Tcp | Protocol::Udp).then_some((port, port));
        let asked = Rule { egress: false, protocol, ports, peer: Peer::Group(peer), description: String::new() };
        group.rules.iter().any(|rule| rule.covers(&asked))
    }

    #[test]
    fn no_ingress_from_everywhere_unless_the_spec_asks() {
        let mut cluster = fixture::cluster();
        cluster.node_ports = vec!["198.51.100.0/24".parse().unwrap()];
        let everywhere = Peer::Cidr(ALL_IPV4);
        for group in security_groups(&cluster) {
            for rule in &group.rules {
                assert!(rule.egress || rule.peer != everywhere, "{}: {rule:?}", group.name);
                assert!(!rule.description.is_empty());
                let allowed = |c: char| c.is_ascii_alphanumeric() || " ._-:/()#,@[]+=&;{}!$*".contains(c);
                assert!(rule.description.chars().all(allowed), "{rule:?}");
            }
        }
    }

    #[test]
    fn machines_reach_each_other_but_for_etcd_and_ssh_of_control_planes_and_the_bastion_reaches_ssh_alone() {
        let ports = [1, 21, 22, 23, 80, 2378, 2379, 2380, 2381, 6443, 10250, 30000, 65534, 65535];
        for (cni, ssh) in CNIS.into_iter().flat_map(|cni| [1, 22, 2222, 2379, 2381, 65535].map(|ssh| (cni, ssh))) {
            let mut cluster = cluster(cni);
            cluster.ssh.port = ssh;
            cluster.groups.push(crate::cluster::InstanceGroup { role: Role::Etcd, ..cluster.groups[0].clone() });
            for group in security_groups(&cluster) {
                for (protocol, port, peer) in [Protocol::Tcp, Protocol::Udp, Protocol::Icmp]
                    .into_iter()
                    .flat_map(|protocol| ports.map(|port| (protocol, port)))
                    .flat_map(|(protocol, port)| {
                        [Role::ControlPlane, Role::Node, Role::Bastion, Role::Etcd].map(|peer| (protocol, port, peer))
                    })
                {
                    let etcd = protocol == Protocol::Tcp && [2379, 2380].contains(&port);
                    let login = protocol == Protocol::Tcp && port == ssh;
                    let open = match (group.role, peer) {
                        (Role::Bastion | Role::Runner, _) => false,
                        (_, Role::Bastion | Role::Runner) => login,
                        (Role::Etcd, Role::Etcd) => etcd,
                        (Role::Etcd, Role::ControlPlane) => etcd && port == 2379,
                        (Role::Etcd, _) | (_, Role::Etcd) => false,
                        (Role::Node, _) => true,
                        (Role::ControlPlane, Role::ControlPlane) => !login,
                        (Role::ControlPlane, Role::Node) => !login && !etcd,
                    };
                    let what = format!("{cni:?}, SSH at {ssh}: {protocol:?} {port} from {peer:?} to {:?}", group.role);
                    assert_eq!(lets_in(&group, protocol, port, peer), open, "{what}");
                }
            }
        }
    }

    #[test]
    fn ports_of_the_spec_are_open_between_machines_and_no_rule_is_made_for_what_another_one_lets_in() {
        let ports = [
            Ports::Tcp(9000, 9100),
            Ports::Tcp(10250, 10250),
            Ports::Tcp(22, 22),
            Ports::Tcp(1, 65535),
            Ports::Udp(8472, 8472),
            Ports::Udp(1, 65535),
            Ports::Icmp,
            Ports::IpInIp,
            Ports::All,
        ];
        for (cni, chosen) in CNIS.into_iter().flat_map(|cni| (0..1_usize << ports.len()).map(move |chosen| (cni, chosen))) {
            let mut cluster = cluster(cni);
            cluster.network.ports =
                ports.iter().enumerate().filter(|(n, _)| chosen >> n & 1 == 1).map(|(_, ports)| *ports).collect();
            for group in security_groups(&cluster) {
                let what = format!("{cni:?}, {:?}: {:?}", group.role, cluster.network.ports);
                for (one, other) in group.rules.iter().flat_map(|one| group.rules.iter().map(move |other| (one, other))) {
                    assert!(std::ptr::eq(one, other) || !one.covers(other), "{what}: {one:?} {other:?}");
                }
                for (protocol, ports) in cluster.network.ports.iter().map(|ports| access(*ports)) {
                    let open = |port| MACHINES.iter().all(|peer| lets_in(&group, protocol, port, *peer));
                    let ends = ports.map_or([0, 0], |(first, last)| [first, last]);
                    assert_eq!(ends.into_iter().all(open), group.role != Role::Bastion, "{what}: {protocol:?} {ports:?}");
                }
            }
        }
    }

    /// An earlier version had so many between machines, and lists of a spec could fill the rest.
    #[test]
    fn lists_of_a_spec_that_had_room_in_a_group_still_have_it() {
        for (cni, ports, taken) in [
            (Cni::Calico, vec![], 7),
            (Cni::Calico, vec![Ports::IpInIp, Ports::Tcp(9000, 9100)], 11),
            (Cni::Flannel, vec![], 7),
            (Cni::Cilium, vec![], 11),
            (Cni::None, vec![], 5),
            (Cni::None, vec![Ports::IpInIp], 7),
        ] {
            for wide in 0..=ROOM - taken {
                let mut cluster = fixture::cluster();
                (cluster.network.cni, cluster.network.ports) = (cni, ports.clone());
                let list = |count: usize| (0..count).map(|n| format!("10.{n}.0.0/16").parse().unwrap()).collect();
                (cluster.api.access, cluster.ssh.access) = (list(wide), list(ROOM - taken - wide));
                for group in security_groups(&cluster) {
                    let inward = group.rules.iter().filter(|rule| !rule.egress).count();
                    assert!(inward <= ROOM, "{cni:?}, {:?}: {inward}", group.role);
                }
            }
        }
    }

    #[test]
    fn with_a_bastion_only_it_is_open_to_ssh_from_outside() {
        for group in security_groups(&cluster(Cni::Calico)) {
            let from_outside = group.rules.iter().any(|rule| rule.ports == Some((22, 22)) && matches!(rule.peer, Peer::Cidr(_)));
            assert_eq!(from_outside, group.role == Role::Bastion, "{}", group.name);
        }
    }
}
