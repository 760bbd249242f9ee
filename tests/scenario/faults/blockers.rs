//! What others have in the cluster's VPC when that is to be deleted.

use kubewright::change::{Change, Ref, Tags};
use kubewright::observed::{Guest, GuestKind, NetworkInterface};

use crate::scenario::by_hand::{id, known};
use crate::support::world::*;

type Plant = fn(&World) -> String;

fn guest(world: &World, kind: GuestKind, id: &str) -> String {
    let guest = Guest { kind, id: id.into(), name: String::new() };
    let vpc = crate::scenario::by_hand::id(world, "vpc");
    world.cloud.edit(|account| account.guests.push((vpc, guest)));
    id.to_owned()
}

fn made(world: &World, change: &Change) -> String {
    world.cloud.plant(change).unwrap().id.unwrap()
}

/// Everything that AWS keeps a VPC for: how it comes there, and the command that takes it away.
const KINDS: [(Plant, &str); 8] = [
    (
        |world| {
            let (name, description) = ("k8s-elb-a0b1".to_owned(), "Security group for Kubernetes ELB".to_owned());
            made(world, &Change::CreateSecurityGroup { vpc: known(world, "vpc"), name, description, tags: Tags::new() })
        },
        "aws ec2 delete-security-group --group-id",
    ),
    (
        |world| {
            let (cidr, zone) = ("10.20.240.0/24".parse().unwrap(), "us-east-1a".to_owned());
            made(world, &Change::CreateSubnet { ipv6: None, vpc: known(world, "vpc"), cidr, zone, tags: Tags::new() })
        },
        "aws ec2 delete-subnet --subnet-id",
    ),
    (
        |world| made(world, &Change::CreateRouteTable { vpc: known(world, "vpc"), token: "theirs".into(), tags: Tags::new() }),
        "aws ec2 delete-route-table --route-table-id",
    ),
    (|world| guest(world, GuestKind::Endpoint, "vpce-0a1"), "aws ec2 delete-vpc-endpoints --vpc-endpoint-ids"),
    (|world| guest(world, GuestKind::Peering, "pcx-0a1"), "aws ec2 delete-vpc-peering-connection --vpc-peering-connection-id"),
    (|world| guest(world, GuestKind::VpnGateway, "vgw-0a1"), "aws ec2 detach-vpn-gateway --vpn-gateway-id"),
    (
        |world| guest(world, GuestKind::EgressOnlyGateway, "eigw-0a1"),
        "aws ec2 delete-egress-only-internet-gateway --egress-only-internet-gateway-id",
    ),
    (|world| guest(world, GuestKind::NetworkAcl, "acl-0a1"), "aws ec2 delete-network-acl --network-acl-id"),
];

#[tokio::test(start_paused = true)]
async fn what_keeps_the_vpc_is_named_before_anything_ends_and_the_rest_goes() {
    let base = World::of(SMALL).await;
    let stored = base.dump().await;
    for (plant, command) in KINDS {
        let world = World { cloud: base.cloud.fork(), ids: base.ids.clone(), ..World::new() };
        world.restore(&stored).await;
        let theirs = plant(&world);
        let command = format!("{command} {theirs}");
        let before = world.everything().await;
        let _ = world.run(&["delete", "cluster", NAME]).await.expect(0).says(&["in the way", &theirs, &command]);
        assert_eq!(world.everything().await, before);

        let begun = tokio::time::Instant::now();
        let ran = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(6);
        assert!(begun.elapsed().as_secs() < 90, "it waited for {theirs} for {} s", begun.elapsed().as_secs());
        let vpc = id(&world, "vpc");
        let ran = ran.says(&[&command, &format!("{vpc} cannot be deleted"), &format!("{theirs} is in it")]);
        assert_eq!(world.shape().get("instance"), None, "{ran}");
        // With it gone the same command ends the rest.
        world.cloud.edit(|account| {
            account.guests.clear();
            account.security_groups.remove(&theirs);
            account.subnets.remove(&theirs);
            account.route_tables.remove(&theirs);
        });
        let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).silent_about("in the way").says(&["0 remain"]);
        assert_eq!(world.shape().get("vpc"), None);
    }
}

/// A load balancer has an interface in each zone and a group: while its cluster runs, that cluster takes all of it away.
#[tokio::test(start_paused = true)]
async fn load_balancers_of_kubernetes_are_left_to_it_while_it_runs() {
    const SERVICES: &str = "kubectl delete services -A --field-selector spec.type=LoadBalancer";
    let name = "a0123456789abcdef0123456789abcde";
    let world = World::of(LARGE).await;
    let (group, description) = (format!("k8s-elb-{name}"), "Security group for Kubernetes ELB".to_owned());
    let create = Change::CreateSecurityGroup { vpc: known(&world, "vpc"), name: group, description, tags: Tags::new() };
    let group = made(&world, &create);
    for zone in ["us-east-1a", "us-east-1b"] {
        world.cloud.plant_interface(NetworkInterface {
            id: format!("eni-{zone}"),
            subnet: id(&world, &format!("subnet/{zone}")),
            groups: vec![group.clone()],
            description: format!("ELB {name}"),
            instance: None,
            requester: Some("amazon-elb".into()),
        });
    }
    let ran = world.run(&["delete", "cluster", NAME]).await.expect(0);
    assert_eq!((ran.out.matches(SERVICES).count(), ran.out.matches(&format!("load balancer {name}")).count()), (1, 1), "{ran}");
    let _ = ran.says(&[&group, "created by Kubernetes"]);

    // Nobody is left who could do it.
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(6);
    let ran = world.run(&["delete", "cluster", NAME]).await.expect(0).silent_about("kubectl");
    let _ = ran.says(&[&format!("aws elb delete-load-balancer --load-balancer-name {name}"), &group]);
}

/// A group that a rule of the cluster names cannot go before the cluster's own.
#[tokio::test(start_paused = true)]
async fn a_group_that_the_clusters_rules_name_goes_after_them() {
    let world = World::of(SMALL).await;
    let (name, description) = ("theirs".to_owned(), "theirs".to_owned());
    let theirs = made(&world, &Change::CreateSecurityGroup { vpc: known(&world, "vpc"), name, description, tags: Tags::new() });
    let rule = crate::scenario::by_hand::rule(false, kubewright::desired::Peer::Foreign(theirs.clone()), "a load balancer");
    crate::scenario::by_hand::authorize(&world, "security-group/node", rule);
    let delete = Change::DeleteSecurityGroup { group: Ref::Known(theirs.clone()) };
    assert!(world.cloud.plant(&delete).is_err());
    let _ = world.run(&["delete", "cluster", NAME]).await.expect(0).says(&["after the delete", &theirs]);
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(6);
    world.cloud.plant(&delete).unwrap();
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn another_cluster_in_the_vpc_keeps_its_way_out_and_is_not_offered_for_deletion() {
    for (spec, topology) in [(SMALL, "public"), (PRIVATE, "private")] {
        let world = World::of(&spec.replace("prevent_destroy = true", "")).await;
        let network = |world: &World| {
            let subnet = id(world, "subnet/us-east-1a");
            world.cloud.edit(|account| {
                let is_its = |table: &&kubewright::observed::RouteTable| {
                    table.associations.iter().any(|one| one.subnet.as_ref() == Some(&subnet))
                };
                account.route_tables.values().find(is_its).map(|table| table.routes.clone())
            })
        };
        let before = (network(&world), world.shape());
        let tags = Tags::from([("kubewright.io/cluster".into(), "jade".into())]);
        let (name, description) = ("node.jade".to_owned(), "nodes".to_owned());
        let group = made(&world, &Change::CreateSecurityGroup { vpc: known(&world, "vpc"), name, description, tags });
        world.cloud.plant_interface(NetworkInterface {
            id: "eni-0d2".into(),
            subnet: id(&world, "subnet/us-east-1a"),
            groups: vec![group],
            description: String::new(),
            instance: Some("i-0d2".into()),
            requester: None,
        });
        for (flag, code) in [("-v", 0), ("--yes", 6), ("--yes", 6)] {
            let ran = world.run(&["delete", "cluster", NAME, flag]).await.expect(code);
            let _ = ran.says(&["cluster jade", "because other machines use them"]).silent_about("aws ec2");
        }
        let left = world.shape();
        assert!(before.0.is_some() && network(&world) == before.0, "{topology}");
        assert_eq!((left.get("instance"), left.get("internet-gateway")), (None, Some(&1)), "{topology}");
        assert_eq!(left.get("nat-gateway"), before.1.get("nat-gateway").and(Some(&1)), "{topology}");
    }
}
