//! Clusters in a VPC of others.

use kubewright::cloud::fake::World as Account;

use crate::support::beside::*;
use crate::support::world::*;

const EXAMPLE: &str = include_str!("../../clusters/existing-vpc.toml");

fn shared() -> World {
    let world = World::new();
    their_network(&world.cloud);
    world
}

#[tokio::test(start_paused = true)]
async fn a_whole_life_changes_nothing_of_the_network() {
    let world = shared();
    let before = world.cloud.snapshot();
    world.create(EXAMPLE).await;
    let groups = |world: &World| {
        world.cloud.edit(|account| {
            let running = account.instances.values().filter(|one| one.seen.runs());
            running.map(|one| one.seen.security_groups.len()).max().unwrap()
        })
    };
    assert_eq!(groups(&world), 2);
    let _ = world.settled().await.silent_about("warning");
    let fewer = world.spec(&edit(EXAMPLE, "security_groups = ", "# "));
    let _ = world
        .run(&["update", "-f", &fewer, "--yes"])
        .await
        .expect(0)
        .says(&["2 need an update", "-> none"])
        .silent_about("by hand");
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    assert_eq!(groups(&world), 1);
    let during = world.cloud.snapshot();
    assert!(before.lines().all(|line| during.lines().any(|other| other == line)), "{during}");
    let _ = world.run(&["delete", "cluster", name_of(EXAMPLE), "--yes"]).await.expect(0).silent_about("in the way");
    assert_eq!(world.cloud.snapshot(), before);
}

#[tokio::test(start_paused = true)]
async fn what_keeps_a_cluster_from_working_there_is_told_before_anything_is_made() {
    type Hand = fn(&mut Account);
    let typed = [
        ("Name=shared", "Name=other", "names no VPC in us-east-1"),
        ("tag:Name=shared", "vpc-0123abcd", "names no VPC"),
        ("tag:tier=private", "subnet-0123abcd", "subnet-0123abcd matches no subnet in vpc-"),
        ("tier=private\"", "tier=private\", \"tag:tier=public\"", "names 2 subnets"),
        ("\"us-east-1b\"", "\"us-east-1c\"", "names no subnet in us-east-1c"),
        ("tier=private", "tier=public", "machines without a public address have no outbound access"),
        ("tier=public", "tier=private", "leads to tgw-1: its public addresses"),
        ("cni = ", "pods = \"10.50.0.0/17\"\ncni = ", "overlaps 10.50.0.0/16"),
        ("count = 2", "count = 22", "has 11 free addresses, and 12 are needed"),
        ("Name=database-clients", "Name=nobody", "matches no security group"),
    ];
    let found: [(Hand, &str); 4] = [
        (|account| account.vpcs.values_mut().for_each(|vpc| vpc.dns_support = false), "--enable-dns-support"),
        (|account| drop(account.route_tables.values_mut().next().unwrap().routes.pop()), "cannot fetch packages"),
        (
            |account| {
                account
                    .security_groups
                    .values_mut()
                    .for_each(|group| group.tags.extend(tagged("kubernetes.io/cluster/tenant.k8s.example.com", "shared")))
            },
            "two such groups",
        ),
        (
            |account| {
                account.hosted_zones.values_mut().for_each(|zone| (zone.seen.private, zone.seen.vpcs) = (true, Some(vec![])))
            },
            "associate-vpc-with-hosted-zone",
        ),
    ];
    let typed = typed.map(|(from, to, says)| (edit(EXAMPLE, from, to), (|_| {}) as Hand, says));
    for (spec, hand, says) in typed.into_iter().chain(found.map(|(hand, says)| (EXAMPLE.to_owned(), hand, says))) {
        let world = shared();
        world.cloud.edit(hand);
        let ran = world.run(&["create", "-f", &world.spec(&spec), "--yes"]).await.expect(5).says(&[says]);
        if says != "matches no security group" {
            let _ = ran.silent_about("matches no security group");
        }
        assert_eq!(changes(&world.cloud.log()), [""; 0], "{says}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_keeps_machines_from_finding_the_api_by_its_name_is_told() {
    let zone = |world: &World, name: &str| {
        let id = world.cloud.plant_zone(name, true);
        world
            .cloud
            .edit(|account| account.hosted_zones.get_mut(&id).unwrap().seen.vpcs = Some(account.vpcs.keys().cloned().collect()));
        id
    };
    let plan = async |world: &World, spec: &str| world.run(&["create", "-f", &world.spec(spec)]).await;
    let world = shared();
    zone(&world, "example.com");
    let _ = plan(&world, EXAMPLE).await.expect(5).says(&["private hosted zone example.com", "answers for it there"]);

    let own = edit(EXAMPLE, "dns_zone = \"k8s.example.com\"", &format!("dns_zone = \"{}\"", zone(&world, "k8s.example.com")));
    let _ = plan(&world, &own).await.expect(5).says(&["--enable-dns-hostnames"]);
    world.cloud.edit(|account| account.vpcs.values_mut().for_each(|vpc| vpc.dns_hostnames = true));
    let _ = plan(&world, &own).await.expect(0).silent_about("DHCP");
    world.cloud.edit(|account| account.vpcs.values_mut().for_each(|vpc| vpc.name_servers = vec!["10.9.0.1".into()]));
    let _ = plan(&world, &own).await.expect(0).says(&["name the DNS servers 10.9.0.1", "forward k8s.example.com to 10.50.0.2"]);
}

#[tokio::test(start_paused = true)]
async fn a_rule_of_others_that_names_a_group_of_the_cluster_is_in_the_way_of_a_delete() {
    use kubewright::desired::{Peer, Protocol, Rule};
    let world = shared();
    world.create(EXAMPLE).await;
    let ours = world.cloud.edit(|account| {
        let ours = account.security_groups.values().find(|group| group.name.starts_with("node.")).unwrap().id.clone();
        let theirs =
            account.security_groups.values_mut().find(|group| group.tags.values().any(|name| name == "database-clients"));
        let rule = Rule {
            egress: false,
            protocol: Protocol::Tcp,
            ports: Some((5432, 5432)),
            peer: Peer::Foreign(ours.clone()),
            description: String::new(),
        };
        theirs.unwrap().rules.push(rule);
        ours
    });
    let permission = format!("'IpProtocol=tcp,FromPort=5432,ToPort=5432,UserIdGroupPairs=[{{GroupId={ours}}}]'");
    let _ =
        world.run(&["delete", "cluster", name_of(EXAMPLE)]).await.expect(0).says(&["revoke-security-group-ingress", &permission]);
}

#[tokio::test(start_paused = true)]
async fn a_tag_that_comes_to_name_another_vpc_moves_no_cluster() {
    let world = shared();
    world.create(&tenant()).await;
    world.cloud.edit(|account| {
        account.subnets.values_mut().for_each(|one| one.tags.extend(tagged("kubernetes.io/cluster/x", "shared")))
    });
    let _ = world.settled().await.says(&["load balancers get no subnet in us-east-1a", "aws ec2 create-tags"]);
    let _ = world.run(&["update", "-f", &world.spec(SMALL)]).await.expect(5).says(&["one that exists -> its own"]);
    their_network(&world.cloud);
    let _ = world.run(&["update"]).await.expect(5).says(&["names 2 VPCs"]);
    world.cloud.edit(|account| account.vpcs.values_mut().next().unwrap().seen.tags.clear());
    let _ =
        world.run(&["update"]).await.expect(5).says(&["network.vpc cannot be changed", "write vpc = \"vpc-00000000000000001\""]);
}

#[tokio::test(start_paused = true)]
async fn only_balancers_whose_targets_are_our_machines_go_and_the_others_are_named() {
    let world = shared();
    world.create(&tenant()).await;
    balancers(&world, "ours", None);
    balancers(&world, "namesake", Some("i-of-another-cluster"));
    let ran = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
    let _ =
        ran.says(&["cannot be proven to belong to it", "aws elb delete-load-balancer --load-balancer-name namesake", "0 remain"]);
    let left = world.cloud.snapshot();
    let count = |name| left.lines().filter(|line| line.contains(name)).count();
    assert_eq!((count("ours"), count("namesake")), (0, 6), "{left}");
}

#[tokio::test(start_paused = true)]
async fn subnets_of_its_own_come_and_go_and_all_else_stays() {
    for spec in [SMALL, PRIVATE].map(own_subnets) {
        let world = shared();
        world.cloud.edit(|account| account.vpcs.values_mut().for_each(|vpc| vpc.dns_hostnames = true));
        let before = world.cloud.snapshot();
        for (range, says) in [("10.50.0.0/18", "overlaps subnet-"), ("10.51.0.0/18", "is not inside")] {
            let refused = world.run(&["create", "-f", &world.spec(&edit(&spec, "10.50.192.0/18", range)), "--yes"]).await;
            let _ = refused.expect(5).says(&[says, "write cidr = \"10.50.192.0/18\""]);
        }
        world.create(&spec).await;
        let _ = world.settled().await;
        let _ = world.run(&["update", "--set", "aws.zones=us-east-1a,us-east-1b,us-east-1c", "--yes"]).await.expect(0);
        let _ = world.run(&["rolling-update", "--all", "--yes"]).await.expect(0);
        let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
        assert_eq!(world.cloud.snapshot(), before);
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_moves_to_subnets_of_its_own_by_a_roll() {
    use kubewright::change::{Change, Ref};
    let world = World::new();
    let vpc = Ref::Known(their_network(&world.cloud));
    let own = ["a", "b"].into_iter().zip(10..).map(|(zone, n)| {
        let (cidr, zone) = (format!("10.50.{n}.0/24").parse().unwrap(), format!("us-east-1{zone}"));
        world
            .cloud
            .plant(&Change::CreateSubnet { ipv6: None, vpc: vpc.clone(), cidr, zone, tags: tagged("tier", "pods") })
            .unwrap()
            .id
            .unwrap()
    });
    let own: Vec<String> = own.collect();
    world.create(EXAMPLE).await;
    let set = |tier: &str| format!("instance_group.nodes.subnets=tag:tier={tier}");
    let _ = world.run(&["update", "--set", &set("public")]).await.expect(0).says(&["have no outbound access"]);
    let _ = world.run(&["update", "--set", &set("none")]).await.expect(5).says(&["instance group nodes: subnets"]);
    let _ = world.run(&["update", "--set", &set("pods"), "--yes"]).await.expect(0).says(&["2 need an update"]);
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    let is_inside = |subnet: &Option<String>| subnet.as_ref().is_some_and(|subnet| own.contains(subnet));
    assert_eq!(world.cloud.edit(|account| account.instances.values().filter(|one| is_inside(&one.seen.subnet)).count()), 2);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn workers_get_statements_and_pulls_from_ecr_without_being_replaced() {
    let world = World::of(SMALL).await;
    let statement = "iam.node_statements=[{ Effect = 'Allow', Action = 's3:GetObject', Resource = 'arn:aws:s3:::shop/*' }]";
    let _ = world
        .run(&["update", "--set", statement, "--set", "features.ecr=true", "--yes"])
        .await
        .expect(0)
        .silent_about("rolling-update");
    let roles = world.cloud.edit(|account| Vec::from_iter(account.roles.values().map(|role| format!("{role:?}"))));
    assert_eq!(["ecr:BatchGetImage", "s3:::shop"].map(|text| roles.iter().filter(|role| role.contains(text)).count()), [2, 1]);
    let _ = world.settled().await;
}
