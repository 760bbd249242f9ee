//! Dual-stack on EC2: who can reach what, changes by hand, and networks of others.

use std::collections::BTreeSet;

use ipnet::IpNet;
use kubewright::change::{Change, Ipv6, Ref, Tags};
use kubewright::cloud::fake::World as Account;
use kubewright::cloud::permissions::{balancer_policy, iam_policy, ipv6_policy};
use kubewright::desired::{Peer, Protocol, Rule};
use kubewright::observed::{Route, Subnet};

use crate::support::beside::{balanced, dual_stack, own_subnets, scaled, their_network};
use crate::support::edits::Spec;
use crate::support::world::{NAME, PRIVATE, Ran, SMALL, World, changes};

type Hand = fn(&mut Account);

fn edited(spec: &str, edit: &str) -> String {
    Spec::parse(spec).edited(edit).map_or(spec.into(), |spec| spec.text())
}

async fn apply(world: &World, verb: &str, spec: &str) -> Ran {
    world.run(&[verb, "-f", &world.spec(spec), "--yes"]).await
}

fn default_routes(account: &mut Account) -> impl Iterator<Item = &mut Route> {
    account.route_tables.values_mut().flat_map(|table| &mut table.routes).filter(|route| route.destination == "::/0")
}

fn subnets(account: &mut Account) -> impl Iterator<Item = &mut Subnet> {
    account.subnets.values_mut()
}

/// What the account admits over IPv6, for each role: the kind of its gateway, and its inbound rules.
fn list_openings(account: &mut Account) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for machine in account.instances.values().filter(|one| one.seen.is_live()) {
        assert!(machine.request.ipv6_address, "{}", machine.seen.id);
        let role = &machine.seen.tags["kubewright.io/role"];
        let table =
            account.route_tables.values().find(|table| table.associations.iter().any(|one| one.subnet == machine.seen.subnet));
        for route in table.unwrap().routes.iter().filter(|route| route.destination.contains(':') && route.target != "local") {
            all.insert(format!("{role} behind {}", route.target.split('-').next().unwrap()));
        }
        let rules = machine.seen.security_groups.iter().flat_map(|id| &account.security_groups[id].rules);
        for rule in rules.filter(|rule| !rule.egress) {
            match &rule.peer {
                Peer::Cidr(IpNet::V4(_)) => {}
                Peer::Foreign(id) => assert!(account.security_groups[id].name.ends_with(NAME)),
                peer => _ = all.insert(format!("{role} {:?} {:?} {peer:?}", rule.protocol, rule.ports.unwrap_or_default())),
            }
        }
    }
    all
}

#[tokio::test(start_paused = true)]
async fn no_machine_is_reachable_over_ipv6_by_more_than_the_spec_allows() {
    let etcd = "instance_group += { name = 'etcd', role = 'etcd', count = 1, machine_type = 't3.medium', image = 'debian-12' }";
    // Each with the roles that are public, that are private, and that take SSH from outside.
    let both = "control-plane node";
    for (spec, public, private, with_ssh) in [
        (edited(SMALL, etcd), "control-plane node etcd", "", "control-plane node etcd"),
        (balanced(&scaled(1, 2)), both, "", both),
        (balanced(PRIVATE), "bastion", both, "bastion"),
        (edited(PRIVATE, "-@bastion; api.load_balancer = 'internal'"), "", both, both),
    ] {
        let world = World::new();
        // Every choice of the three lists; each gains and loses its IPv6 network.
        for (n, chosen) in [0, 1, 3, 2, 6, 7, 5, 4, 0].into_iter().enumerate() {
            let mut spec = edited(&spec, "network.cni = 'flannel'; network.ipv6 = {}");
            let mut allowed = BTreeSet::from_iter(public.split_whitespace().map(|role| format!("{role} behind igw")));
            allowed.extend(private.split_whitespace().map(|role| format!("{role} behind eigw")));
            for (bit, key, roles, ports) in [
                (1, "api", "control-plane", &["Tcp (6443, 6443)"][..]),
                (2, "ssh", with_ssh, &["Tcp (22, 22)"]),
                (4, "node_ports", "node", &["Tcp (30000, 32767)", "Udp (30000, 32767)"]),
            ] {
                spec = edited(&spec, &format!("{key}.access = ['0.0.0.0/0']"));
                if chosen & bit != 0 {
                    spec = edited(&spec, &format!("{key}.access += '2001:db8:{bit}::/48'"));
                    for role in roles.split(' ') {
                        allowed.extend(ports.iter().map(|ports| format!("{role} {ports} Cidr(2001:db8:{bit}::/48)")));
                    }
                }
            }
            let _ = apply(&world, if n == 0 { "create" } else { "update" }, &spec).await.expect(0).silent_about("by hand");
            assert_eq!(world.cloud.edit(list_openings), allowed, "{spec}");
            let (account, serves) = (world.cloud.snapshot(), chosen & 1 != 0 && spec.contains("load_balancer"));
            assert_eq!([account.contains(" AAAA "), account.contains("api-dual-stack")], [serves; 2], "{spec}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn changes_by_hand_are_reverted_or_named() {
    let world = World::new();
    let (empty, spec) = (world.cloud.snapshot(), dual_stack(&balanced(PRIVATE)));
    world.create(&spec).await;
    let before = (world.shape(), world.cloud.edit(list_openings));
    let open_all: Hand = |account| {
        let peer = Peer::Cidr("::/0".parse().unwrap());
        let rule = Rule { egress: false, protocol: Protocol::Icmpv6, ports: None, peer, description: String::new() };
        account.security_groups.values_mut().for_each(|group| group.rules.push(rule.clone()));
    };
    let hands: [(Hand, &str); 8] = [
        (open_all, "icmpv6 from ::/0"),
        (|account| default_routes(account).for_each(|route| route.target = "igw-1".into()), "route ::/0 is igw-1"),
        (
            |account| account.route_tables.values_mut().for_each(|one| one.routes.retain(|route| route.destination != "::/0")),
            "route ::/0 is nothing",
        ),
        (|account| account.egress_only_gateways.values_mut().for_each(|one| one.tags.clear()), "changed by hand: tag"),
        (|account| account.egress_only_gateways.clear(), "deleted by hand"),
        (|account| subnets(account).for_each(|one| one.assigns_ipv6 = false), "auto-assignment is off"),
        (|account| account.load_balancers.values_mut().for_each(|one| one.dual_stack = false), "IP address type is ipv4"),
        (|account| account.hosted_zones.values_mut().for_each(|zone| zone.records.retain(|_, set| set.kind != "AAAA")), "AAAA"),
    ];
    for (hand, said) in hands {
        world.cloud.edit(hand);
        let _ = world.enter("update --yes").await.expect(0).says(&[said]);
        let _ = world.settled().await;
        assert_eq!((world.shape(), world.cloud.edit(list_openings)), before, "{said}");
    }
    let grown = edited(&spec, "aws.zones += 'us-east-1c'; -api.load_balancer");
    let _ = apply(&world, "update", &grown).await.expect(0).says(&["2001:db8:a:102::/64", "2001:db8:a:10a::/64"]);
    assert!(!world.cloud.snapshot().contains(" AAAA "));
    world.cloud.edit(|account| subnets(account).for_each(|one| one.ipv6 = None));
    let _ = world.enter("update").await.says(&["IPv6 range is nothing", "--ipv6-cidr-block 2001:db8:a:102::/64"]);
    world.cloud.edit(|account| account.vpcs.values_mut().for_each(|vpc| vpc.seen.ipv6 = None));
    let _ = world.enter("update").await.says(&["has no IPv6 range", "associate-vpc-cidr-block"]);
    let _ = world.enter(&format!("delete cluster {NAME} --yes")).await.expect(0).silent_about("in the way");
    assert_eq!(world.cloud.snapshot(), empty);
    let policies = format!("{}{}{}", iam_policy(None, "Z1"), balancer_policy(), ipv6_policy());
    for call in world.cloud.log() {
        assert!(policies.contains(&format!("{:?}", call.action)), "no policy allows {}", call.action);
    }
}

/// Their subnets have the last four blocks of the VPC.
fn create_their_network() -> World {
    let world = World::new();
    let vpc = Ref::Known(their_network(&world.cloud));
    let edit = Ipv6::CreateGateway { vpc, token: "theirs".into(), tags: Tags::new() };
    let gateway = world.cloud.plant(&Change::Ipv6 { edit }).unwrap().id.unwrap();
    world.cloud.edit(|account| {
        account.vpcs.values_mut().for_each(|vpc| vpc.seen.ipv6 = "fd01::/56".parse().ok());
        subnets(account).zip(252..).for_each(|(one, n)| one.ipv6 = format!("fd01:0:0:{n:x}::/64").parse().ok());
        for table in account.route_tables.values_mut() {
            let target = table.routes.iter().map(|route| &route.target).find(|id| id.starts_with("igw-")).unwrap_or(&gateway);
            for (to, target) in [("::/0", target.clone()), ("fd01::/56", "local".into())] {
                table.routes.push(Route { destination: to.into(), target, state: "active".into() });
            }
        }
    });
    world
}

fn in_their_subnets() -> String {
    let keys =
        "network.vpc = 'tag:Name=shared'; network.subnets = ['tag:tier=private']; network.utility_subnets = ['tag:tier=public']";
    edited(&dual_stack(PRIVATE), &format!("-network.nat; {keys}"))
}

#[tokio::test(start_paused = true)]
async fn a_network_of_others_is_used_and_never_changed() {
    for spec in [in_their_subnets(), dual_stack(&own_subnets(PRIVATE))] {
        let world = create_their_network();
        let theirs = world.cloud.snapshot();
        world.create(&spec).await;
        let _ = world.settled().await;
        let now = world.cloud.snapshot();
        assert_eq!(theirs.lines().find(|line| !now.contains(line)), None);
        let _ = world.enter(&format!("delete cluster {NAME} --yes")).await.expect(0);
        assert_eq!(world.cloud.snapshot(), theirs);
    }
}

#[tokio::test(start_paused = true)]
async fn a_network_of_others_that_does_not_fit_is_refused() {
    let (theirs, own) = (in_their_subnets(), dual_stack(&own_subnets(PRIVATE)));
    let all_public: Hand = |account| default_routes(account).for_each(|route| route.target = "igw-1".into());
    let cases: [(&str, Hand, &str); 7] = [
        (&theirs, |account| subnets(account).for_each(|one| one.ipv6 = None), "has no IPv6 range"),
        (&theirs, all_public, "its machines are not private"),
        (&theirs, |account| default_routes(account).for_each(|route| route.state = "blackhole".into()), "does not route ::/0"),
        (&edited(&theirs, "network.ipv6.pods = 'fd01::/48'"), |_| (), "overlaps fd01::/56"),
        (&own, all_public, "leads to an egress-only"),
        (&own, |account| account.vpcs.values_mut().for_each(|vpc| vpc.seen.ipv6 = None), "has no IPv6 range"),
        (&own, |account| subnets(account).for_each(|one| one.ipv6 = "fd01::/56".parse().ok()), "no free IPv6 /64"),
    ];
    for (spec, hand, said) in cases {
        let world = create_their_network();
        world.cloud.edit(hand);
        assert_ne!(apply(&world, "create", spec).await.says(&[said, ".toml:"]).code, 0);
        assert!(changes(&world.cloud.log()).is_empty(), "{said}");
    }
    let world = create_their_network();
    world.create(&theirs).await;
    world.cloud.edit(all_public);
    let _ = world.enter("update --yes").await.expect(0).says(&["its machines are not private"]);
}

#[tokio::test(start_paused = true)]
async fn an_ipv4_cluster_in_a_dual_stack_vpc_has_no_drift() {
    let world = create_their_network();
    world.create(&own_subnets(PRIVATE)).await;
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn karpenter_needs_subnets_that_assign_addresses() {
    let world = create_their_network();
    world.create(&edited(&in_their_subnets(), "-@nodes.count; @nodes.scale = { min = 1, max = 2 }")).await;
    assert_ne!(world.enter("export karpenter nodes").await.says(&["--assign-ipv6-address-on-creation"]).code, 0);
    world.cloud.edit(|account| subnets(account).for_each(|one| one.assigns_ipv6 = true));
    let _ = world.enter("export karpenter nodes").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn ipv6_networks_that_cannot_work_are_named_at_their_line() {
    let (world, dual) = (World::new(), dual_stack(SMALL));
    let mut cases = vec![
        (&*dual, "api", "fd00::/8", "only with api.load_balancer", false),
        (&dual, "ssh", "fd00::/8", "no IPv4 network", false),
    ];
    for key in ["api", "ssh", "node_ports"] {
        cases.push((SMALL, key, "fd00::/8", "[network.ipv6]", true));
        cases.push((&dual, key, "fd00::1", "no prefix length", true));
        cases.push((&dual, key, "fd00::1/8", "inside the network", true));
        cases.push((&dual, key, "::/0", "the whole internet", false));
    }
    for (spec, key, range, said, is_refused) in cases {
        let file = world.spec(&edited(spec, &format!("{key}.access = ['{range}']")));
        let ran = world.run(&["create", "-f", &file]).await.says(&[said, &format!("access = [\"{range}\"]")]);
        assert_eq!(ran.code != 0, is_refused, "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_dual_stack_cluster_has_the_calls_and_the_policy() {
    for (spec, is_dual) in [(PRIVATE.to_owned(), false), (dual_stack(PRIVATE), true)] {
        let world = World::of(&spec).await;
        let _ = world.enter("update --yes").await.expect(0);
        assert_eq!(world.cloud.log().iter().any(|call| call.action.contains("EgressOnly")), is_dual);
        assert_eq!(world.cloud.snapshot().contains("::/"), is_dual);
        assert_eq!(world.enter("export iam-policy -o json").await.expect(0).out.contains("CreateEgressOnly"), is_dual);
        let ran = apply(&world, "update", &dual_stack(PRIVATE)).await.silent_about("associate-");
        assert_eq!(ran.code == 0, is_dual, "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_subnet_gets_its_range_after_it_is_created() {
    let world = World::new();
    world.cloud.set_options(|options| options.ipv6_association = std::time::Duration::from_secs(20));
    let _ = apply(&world, "create", &dual_stack(PRIVATE)).await.expect(0);
    let _ = world.settled().await;
}
