//! Hosted zones, public and private, of one name and of several: which one holds the cluster's names, and who can ask it.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use kubewright::change::{Change, Ref};
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::cloud::fake::{Fault, When};
use kubewright::desired::ResourceId;
use kubewright::run::{Env, FakeResolver, OperationError};
use kubewright::store::Location;

use crate::support::world::*;

/// With these hosted zones of the cluster's domain instead of the one public zone, private where `true`; their ids.
fn with_zones(private: &[bool]) -> (World, Vec<String>) {
    let world = World::new();
    world.cloud.edit(|account| account.hosted_zones.clear());
    let ids = private.iter().map(|private| world.cloud.plant_zone(ZONE, *private)).collect();
    (world, ids)
}

fn vpcs_of(world: &World, zone: &str) -> Vec<String> {
    world.cloud.edit(|account| account.hosted_zones[zone].seen.vpcs.clone().unwrap_or_default())
}

fn vpc(world: &World) -> String {
    world.state().resources[&ResourceId::Vpc].id.clone()
}

/// Names of the cluster in a zone.
fn names(world: &World, zone: &str) -> usize {
    let records = |account: &mut kubewright::cloud::fake::World| {
        account.hosted_zones[zone].records.keys().filter(|(name, _)| name.ends_with(NAME)).count()
    };
    world.cloud.edit(records)
}

fn in_zone(text: &str, zone: &str) -> String {
    edit(text, "dns_zone = \"k8s.example.com\"", &format!("dns_zone = \"{zone}\""))
}

#[tokio::test(start_paused = true)]
async fn a_private_zone_serves_the_new_vpc_before_anybody_joins_and_no_longer_after_the_delete() {
    for text in [SMALL, PRIVATE] {
        let (world, zones) = with_zones(&[true]);
        let empty = world.cloud.snapshot();
        let others = vpcs_of(&world, &zones[0]);
        let spec = world.spec(text);
        let planned = world.run(&["create", "-f", &spec]).await.expect(0);
        let planned = planned.says(&["+ zone association", &format!("k8s.example.com ({})", zones[0])]);
        let _ = planned.says(&[&format!("api.{NAME} will be found only in the VPCs of private hosted zone {}", zones[0])]);
        assert_eq!(world.cloud.snapshot(), empty);

        world.create(text).await;
        assert_eq!(vpcs_of(&world, &zones[0]), [others.clone(), vec![vpc(&world)]].concat());
        let log: Vec<String> = world.cloud.log().into_iter().map(|call| call.action).collect();
        let at = |action: &str| log.iter().position(|call| call == action).unwrap();
        let published = log.iter().rposition(|call| call == "route53:ChangeResourceRecordSets").unwrap();
        assert!(at("route53:AssociateVPCWithHostedZone") < published, "{log:?}");
        let _ = world.settled().await;
        let _ = world.run(&["validate"]).await.expect(0);

        let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["- zone association", "0 remain"]);
        assert_eq!(vpcs_of(&world, &zones[0]), others);
        assert_eq!(world.cloud.snapshot(), empty);
    }
}

/// Takes from the state that kubewright associated the zone: an earlier version knew nothing of that, and its owner did it himself.
async fn by_hand(world: &World) {
    let env = world.env(&"file://state".parse().unwrap(), "by hand").await.unwrap();
    let store = env.store(NAME).unwrap();
    let mut held = store.load().await.unwrap().unwrap();
    assert!(held.state.resources.remove(&ResourceId::ZoneAssociation).is_some());
    store.save(&mut held).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn an_association_that_somebody_else_made_is_used_and_left_to_him() {
    let (world, zones) = with_zones(&[true]);
    let spec = world.spec(SMALL);
    world.cloud.fail(When::Every("AssociateVPCWithHostedZone".into()), Fault::refused("AccessDenied", "not authorized"));
    let ran = world.run(&["create", "-f", &spec, "--yes"]).await.expect(1);
    let _ = ran.says(&["route53:AssociateVPCWithHostedZone", "in the IAM policy"]);
    by_hand(&world).await;
    let vpc = vpc(&world);
    world.cloud.plant(&Change::AssociateZone { zone: zones[0].clone(), vpc: Ref::Known(vpc.clone()) }).unwrap();

    let _ = world.run(&["update", "--yes"]).await.expect(0);
    let _ = world.settled().await;
    let ran = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
    let advice = format!("aws route53 disassociate-vpc-from-hosted-zone --hosted-zone-id {}", zones[0]);
    let _ = ran.says(&["stays associated with", &advice, "0 remain"]);
    assert!(vpcs_of(&world, &zones[0]).contains(&vpc));
}

/// AWS lets nobody take the last VPC from a private zone.
#[tokio::test(start_paused = true)]
async fn a_delete_leaves_a_zone_its_last_vpc() {
    for told in [true, false] {
        let (world, zones) = with_zones(&[true]);
        world.create(SMALL).await;
        let vpc = vpc(&world);
        if told {
            world.cloud.edit(|account| account.hosted_zones.get_mut(&zones[0]).unwrap().seen.vpcs = Some(vec![vpc.clone()]));
        } else {
            // The others leave in the meantime.
            let last = Fault::refused("LastVPCAssociation", "the last VPC");
            world.cloud.fail(When::Every("DisassociateVPCFromHostedZone".into()), last);
        }
        let ran = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
        assert_eq!(ran.out.contains("a private zone keeps its last"), told, "{ran}");
        assert!(vpcs_of(&world, &zones[0]).contains(&vpc));
    }
}

#[tokio::test(start_paused = true)]
async fn an_association_that_a_hand_took_away_is_made_again() {
    let (world, zones) = with_zones(&[true]);
    world.create(SMALL).await;
    let before = world.account();
    let vpc = vpc(&world);
    world.cloud.plant(&Change::DisassociateZone { zone: zones[0].clone(), vpc: Ref::Known(vpc.clone()) }).unwrap();
    let by_hand = format!("changed by hand: association with {vpc} is not there, was there");
    let _ = world.run(&["validate"]).await.expect(1).says(&[&format!("does not serve {vpc}"), "kubewright update"]);
    let _ = world.run(&["update"]).await.expect(0).says(&["zone association", &by_hand]);
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    assert_eq!(world.account(), before);
    let _ = world.settled().await;
}

/// Where the names go, by the zones that there are (private where `true`) and what the spec names: the n-th of them, or their name.
#[tokio::test(start_paused = true)]
async fn of_every_arrangement_of_zones_the_right_one_is_taken() {
    let cases: [(&[bool], Option<usize>, usize); 8] = [
        (&[false], None, 0),
        (&[true], None, 0),
        // Two views of one name: the world's is meant.
        (&[true, false], None, 1),
        (&[true, true, false], None, 2),
        (&[true, false], Some(0), 0),
        (&[true, true], Some(1), 1),
        (&[false, false], Some(1), 1),
        (&[false], Some(0), 0),
    ];
    for (private, named, expected) in cases {
        let what = format!("{private:?} {named:?}");
        let (world, zones) = with_zones(private);
        let empty = world.cloud.snapshot();
        let text = named.map_or_else(|| SMALL.to_owned(), |n| in_zone(SMALL, &zones[n]));
        world.create(&text).await;
        for (n, zone) in zones.iter().enumerate() {
            assert_eq!(names(&world, zone) > 0, n == expected, "{what}: {zone}");
            assert_eq!(vpcs_of(&world, zone).contains(&vpc(&world)), private[n] && n == expected, "{what}: {zone}");
        }
        let _ = world.settled().await;
        // Also where only tags and records tell of the cluster.
        let elsewhere = World { cloud: world.cloud.fork(), ..World::new() };
        for world in [&world, &elsewhere] {
            let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
            assert_eq!(world.cloud.snapshot(), empty, "{what}");
        }
    }
}

/// What is said of several zones, and that doing it helps.
#[tokio::test(start_paused = true)]
async fn several_zones_of_a_kind_are_told_apart_by_their_ids_before_anything_is_made() {
    for (private, readable, what) in [
        (true, true, "more than one private hosted zone k8s.example.com"),
        (false, true, "more than one hosted zone k8s.example.com"),
        // A policy for one zone does not show the others.
        (false, false, "more than one hosted zone k8s.example.com"),
    ] {
        let (world, zones) = with_zones(&[private, private]);
        if !readable {
            world.cloud.fail(When::Every("GetHostedZone".into()), Fault::refused("AccessDenied", "not authorized"));
        }
        let before = world.cloud.snapshot();
        let spec = world.spec(SMALL);
        let advice = format!("dns_zone = \"{}\"", zones[0]);
        let ran = world.run(&["create", "-f", &spec, "--yes"]).await.expect(5);
        let _ = ran.says(&[what, &zones[0], &zones[1], &advice]);
        assert_eq!(world.cloud.snapshot(), before);
        world.cloud.clear_faults();
        world.create(&edit(SMALL, "dns_zone = \"k8s.example.com\"", &advice)).await;
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_zone_that_cannot_hold_the_names_is_refused_by_its_id_as_well() {
    let (world, _) = with_zones(&[false]);
    let other = world.cloud.plant_zone("example.org", false);
    let cases = [
        (other.as_str(), "demo.k8s.example.com is not in hosted zone"),
        ("Z0123456789", "hosted zone Z0123456789 does not exist in this account"),
    ];
    for (zone, what) in cases {
        let spec = world.spec(&in_zone(SMALL, zone));
        let _ = world.run(&["create", "-f", &spec, "--yes"]).await.expect(5).says(&[what]);
        assert!(world.dump().await.is_empty());
    }
}

/// Name and id are the same zone to a live cluster; another zone of the name is not.
#[tokio::test(start_paused = true)]
async fn a_live_cluster_may_call_its_zone_by_name_or_by_id() {
    let world = World::of(SMALL).await;
    let zone = world.cloud.edit(|account| account.hosted_zones.keys().next().unwrap().clone());
    let other = world.cloud.plant_zone(ZONE, false);
    let refused = world.spec(&in_zone(SMALL, &other));
    let _ = world.run(&["update", "-f", &refused, "--yes"]).await.expect(5).says(&["api.dns_zone cannot be changed"]);
    let spec = world.spec(&in_zone(SMALL, &format!("/hostedzone/{zone}")));
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0);
    assert_eq!(world.state().model.api.dns_zone, zone);
    let _ = world.settled().await;
    let _ = world.run(&["update", "-f", &world.spec(SMALL), "--yes"]).await.expect(0);
}

/// A machine that does not find the API's name.
struct Outer<'a>(&'a World);

#[async_trait]
impl Outside for Outer<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        Ok(Env { resolver: Arc::new(FakeResolver(Ok(vec![]))), ..self.0.env(state, command).await? })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.0.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.0.variable(name)
    }

    async fn interrupted(&self) {
        self.0.interrupted().await;
    }
}

#[tokio::test(start_paused = true)]
async fn where_the_name_is_not_found_a_kubeconfig_leads_to_the_address() {
    let (world, _) = with_zones(&[true]);
    world.create(SMALL).await;
    let file = world.home.path().join("kubeconfig");
    let args = ["export", "kubeconfig", "--kubeconfig", file.to_str().unwrap()];
    let (streams, captured) = Streams::captured();
    assert_eq!(kubewright::cli::run(&args, streams, &Outer(&world)).await, 0, "{}", captured.err.text());
    let slot = "control-plane-us-east-1a-1";
    let resource = format!("instance/{slot}").parse::<ResourceId>().unwrap();
    let address = world.state().resources[&resource].public_address.clone().unwrap();
    let said = flat(&captured.err.text());
    assert!(said.contains(&format!("api.{NAME} does not resolve from here")) && said.contains(slot), "{said}");
    let text = std::fs::read_to_string(&file).unwrap();
    for part in [format!("server: https://{address}:6443"), format!("tls-server-name: api.{NAME}")] {
        assert!(text.contains(&part), "{part}");
    }
    // From where it is found.
    let _ = world.run(&args).await.expect(0).silent_about("cannot be found");
    assert!(std::fs::read_to_string(&file).unwrap().contains(&format!("server: https://api.{NAME}:6443")));
}
