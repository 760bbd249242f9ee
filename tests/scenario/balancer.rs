//! The API behind a load balancer.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kubewright::change::{Change, Elb, RecordChange, Ref};
use kubewright::cloud::fake::{Fault, REGISTERING, When, World as Account};
use kubewright::cloud::permissions::{balancer_policy, iam_policy};
use kubewright::desired::balancer::{HealthCheck, attributes};
use kubewright::observed::{LoadBalancer, RecordSet, TargetGroup};
use kubewright::store::{Condition, Objects as _};
use tokio::time::Instant;

use crate::support::beside::*;
use crate::support::world::*;

const DELETE: [&str; 4] = ["delete", "cluster", NAME, "--yes"];

async fn update(world: &World, spec: &str) -> Ran {
    world.run(&["update", "-f", &world.spec(spec), "--yes"]).await
}

fn balancer(account: &mut Account) -> &mut LoadBalancer {
    account.load_balancers.values_mut().next().unwrap()
}

fn group(account: &mut Account) -> &mut TargetGroup {
    &mut account.target_groups.values_mut().next().unwrap().seen
}

fn api(account: &mut Account) -> &mut RecordSet {
    let mut records = account.hosted_zones.values_mut().flat_map(|zone| zone.records.values_mut());
    records.find(|record| record.name.starts_with("api.") && !record.name.starts_with("api.internal.")).unwrap()
}

/// `api.<name>` leads to the balancer, and that to exactly the control planes.
async fn leads_to_the_control_planes(world: &World) {
    let nodes = world.state().nodes;
    let planes =
        nodes.iter().filter(|(slot, _)| slot.starts_with("control-plane")).map(|(_, node)| format!("target {}", node.instance));
    let (mut planes, snapshot) = (Vec::from_iter(planes), world.cloud.snapshot());
    planes.sort();
    assert_eq!(Vec::from_iter(snapshot.lines().filter(|line| line.starts_with("target "))), planes);
    world.cloud.edit(|account| assert_eq!(api(account).values.clone(), [balancer(account).dns_name.clone()]));
    let _ = world.settled().await;
    let _ = world.run(&["validate"]).await.expect(0);
}

/// Every change from now on, with its moment.
fn watched(world: &World) -> Arc<Mutex<Vec<(Instant, Change)>>> {
    let all = Arc::new(Mutex::new(vec![]));
    let noted = Arc::clone(&all);
    world.cloud.fail_with(move |call| {
        noted.lock().unwrap().extend(call.change.clone().map(|change| (Instant::now(), change)));
        None
    });
    all
}

#[tokio::test(start_paused = true)]
async fn it_lies_in_the_subnets_of_its_scheme_and_goes_with_its_cluster() {
    let tenant = &include_str!("../../clusters/existing-vpc.toml").replace("tenant.k8s.example.com", NAME);
    let private = PRIVATE.replace("prevent_destroy = true", "");
    for (spec, scheme, tagged) in [
        (LARGE, "public", "subnet/"),
        (&private, "public", "utility-subnet/"),
        (&private, "internal", "subnet/"),
        (tenant, "public", "public"),
        (tenant, "internal", "private"),
    ] {
        let world = World::new();
        their_network(&world.cloud);
        let before = world.cloud.snapshot();
        world.create(&balanced(spec).replace("balancer = \"public\"", &format!("balancer = {scheme:?}"))).await;
        leads_to_the_control_planes(&world).await;
        world.cloud.edit(|account| {
            let one = balancer(account).clone();
            assert_eq!((one.internal, one.subnets.len()), (scheme == "internal", world.state().model.zones().len()));
            for tags in one.subnets.iter().map(|subnet| &account.subnets[subnet].tags) {
                assert!(tags.get("tier").unwrap_or_else(|| &tags["kubewright.io/resource"]).starts_with(tagged), "{tags:?}");
            }
        });
        let _ = world.run(&DELETE).await.expect(0).silent_about("in the way");
        assert_eq!(world.cloud.snapshot(), before);
        let policies = format!("{}{}", iam_policy(None, "Z1"), balancer_policy());
        for call in world.cloud.log() {
            assert!(policies.contains(&format!("{:?}", call.action)), "no policy allows {}", call.action);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_live_cluster_gets_one_and_loses_it_and_its_name_never_leads_nowhere() {
    let world = World::of(LARGE).await;
    let (before, changes) = (world.account(), watched(&world));
    let _ = update(&world, &balanced(LARGE)).await.expect(0).says(&["+ API load balancer"]).silent_about("behind");
    leads_to_the_control_planes(&world).await;
    let other = balanced(LARGE).replace("balancer = \"public\"", "balancer = \"internal\"");
    let _ = update(&world, &other).await.expect(5).says(&["public -> internal", "without this key first"]);
    let _ = update(&world, LARGE).await.expect(0).says(&["- API load balancer"]).silent_about("by hand");
    assert_eq!(world.account(), before);
    let changes = changes.lock().unwrap();
    let all = |action: &str| Vec::from_iter(changes.iter().enumerate().filter(|(_, (_, change))| change.action() == action));
    let names = all("ChangeResourceRecordSets");
    assert!(names[0].1.0 >= all("RegisterTargets")[0].1.0 + REGISTERING, "the alias came before a target was healthy");
    assert!(names[1].0 < all("DeleteLoadBalancer")[0].0, "the balancer went before its alias");
}

#[tokio::test(start_paused = true)]
async fn no_control_plane_leaves_before_another_is_healthy_and_none_ends_while_connections_come() {
    for spec in [SMALL, LARGE].map(balanced) {
        let world = World::of(&spec).await;
        let _ = update(&world, &edit(&spec, "t3.medium", "t3.xlarge")).await.expect(0);
        let changes = watched(&world);
        let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
        let (mut came, mut left, mut ended) = (BTreeMap::new(), BTreeMap::new(), 0);
        for (at, change) in changes.lock().unwrap().iter() {
            match change {
                Change::Elb { edit: Elb::Register { instances, .. } } => {
                    for one in instances {
                        came.entry(one.to_string()).or_insert(*at);
                    }
                }
                Change::Elb { edit: Elb::Deregister { instance, .. } } => {
                    assert!(came.values().all(|came| *at >= *came + REGISTERING), "{instance} left too early");
                    left.insert(instance.clone(), *at);
                }
                Change::TerminateInstance { instance } => {
                    assert!(*at > left[&instance.to_string()] + Duration::from_secs(120), "{instance} ended too early");
                    ended += 1;
                }
                _ => {}
            }
        }
        assert_eq!(ended, world.state().model.groups[0].slot_count());
        leads_to_the_control_planes(&world).await;
    }
}

#[tokio::test(start_paused = true)]
async fn it_follows_upgrades_dead_machines_zones_restores_and_a_lost_state() {
    let spec = balanced(LARGE);
    let world = World::of(&spec).await;
    for loss in LOSSES {
        let nodes = world.state().nodes;
        world.lose(nodes.keys().find(|slot| slot.starts_with("control-plane-us-east-1b")).unwrap(), loss);
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        leads_to_the_control_planes(&world).await;
    }
    let wider = edit(&spec, "\"us-east-1c\"]", "\"us-east-1c\", \"us-east-1d\"]");
    for (spec, zones) in [(&wider, 4), (&spec, 3)] {
        let _ = update(&world, spec).await.expect(0).silent_about("by hand");
        assert_eq!(world.cloud.edit(|account| balancer(account).subnets.len()), zones);
    }
    world.memory().delete(&format!("{NAME}/state.json"), Condition::Always).await.unwrap();
    for words in [&["recover", NAME][..], &["update"], &["upgrade", "--to", "1.35.4"], &["etcd", "restore", "latest"]] {
        let _ = world.run(&[words, &["--yes"]].concat()).await.expect(0);
    }
    leads_to_the_control_planes(&world).await;
}

#[tokio::test(start_paused = true)]
async fn whatever_is_changed_by_hand_is_set_back_and_spoils_a_saved_plan() {
    type Hand = fn(&mut Account);
    let _ = |LoadBalancer {
                 id: _,
                 name: _,
                 internal: _,
                 dual_stack: _,
                 dns_name: _,
                 dns_zone: _,
                 subnets: _,
                 security_groups: _,
                 listener: _,
                 tags: _,
             }| ();
    let _ = |TargetGroup { id: _, name: _, check: _, attributes: _, targets: _, tags: _ }| ();
    let hands: [(Hand, &str); 12] = [
        (|account| drop(balancer(account).subnets.pop()), "changed by hand: subnets"),
        (|account| balancer(account).security_groups.push("sg-open".into()), "changed by hand: security groups"),
        (|account| balancer(account).listener = None, "listener is nothing"),
        (|account| balancer(account).listener.as_mut().unwrap().group = None, "listener is another one"),
        (|account| balancer(account).tags.clear(), "changed by hand: tag"),
        (|account| group(account).tags.clear(), "changed by hand: tag"),
        (|account| group(account).check = HealthCheck::default(), "changed by hand: health check"),
        (
            |account| group(account).attributes = attributes().into_keys().map(|key| (key, "0".into())).collect(),
            "changed by hand",
        ),
        (|account| account.target_groups.values_mut().for_each(|group| group.registered.clear()), "+ control-plane-us-east-1b-1"),
        (|account| (api(account).values, api(account).alias_zone) = (vec!["192.0.2.1".into()], None), "192.0.2.1 ->"),
        (|account| account.load_balancers.clear(), "deleted by hand"),
        (|account| (balancer(account).listener, account.target_groups) = Default::default(), "deleted by hand"),
    ];
    let world = World::of(&balanced(LARGE)).await;
    let plan = world.home.path().join("plan.json").display().to_string();
    let shape = |world: &World| {
        Vec::from_iter(world.account().into_iter().filter(|line| line.starts_with("api-")).map(|line| flat(&line)))
    };
    let before = shape(&world);
    for (hand, says) in hands {
        let _ = world.run(&["update", "--plan-out", &plan]).await.expect(0);
        world.cloud.edit(hand);
        assert_ne!(world.run(&["update", "--plan", &plan, "--yes"]).await.code, 0, "{says}");
        let _ = world.run(&["update", "--yes"]).await.expect(0).says(&[says]);
        leads_to_the_control_planes(&world).await;
        assert_eq!(shape(&world), before, "{says}");
    }
}

#[tokio::test(start_paused = true)]
async fn validate_names_what_keeps_clients_from_the_control_planes() {
    let world = World::of(&balanced(SMALL)).await;
    world.cloud.edit(|account| account.target_groups.values_mut().for_each(|group| group.registered.clear()));
    assert_ne!(world.run(&["validate"]).await.says(&["control-plane-us-east-1a-1 is not a target"]).code, 0);
    world.cloud.edit(|account| balancer(account).listener = None);
    assert_ne!(world.run(&["validate"]).await.says(&["does not point to a load balancer"]).code, 0);
}

#[tokio::test(start_paused = true)]
async fn an_alias_and_a_balancer_of_others_are_left_alone() {
    let world = World::of(&balanced(SMALL)).await;
    let (zone, theirs) =
        world.cloud.edit(|account| (account.hosted_zones.keys().next().unwrap().clone(), balancer(account).clone()));
    let alias = |name: &str| {
        let record = RecordChange::addresses(&format!("api.{NAME}"), vec![Ref::Known(name.into())]);
        let record = RecordChange { ttl: 0, alias_zone: Some(Ref::Known(theirs.dns_zone.clone())), ..record };
        world.cloud.plant(&Change::ChangeRecords { zone: zone.clone(), changes: vec![record] }).unwrap();
    };
    alias("theirs-1.elb.us-east-1.amazonaws.com");
    for (words, code) in [(&["update", "--yes"][..], 5), (&DELETE, 6)] {
        let _ = world.run(words).await.expect(code).says(&["that kubewright did not set"]);
    }
    alias(&theirs.dns_name);
    let _ = world.run(&DELETE).await.expect(0);
    world
        .cloud
        .edit(|account| account.load_balancers.insert(theirs.id.clone(), LoadBalancer { tags: BTreeMap::new(), ..theirs }));
    let _ =
        world.run(&["create", "-f", &world.spec(&balanced(SMALL))]).await.expect(5).says(&["exists and is not this cluster's"]);
}

#[tokio::test(start_paused = true)]
async fn a_delete_that_wrongly_answers_not_found_is_sent_again() {
    for (action, code) in [("DeleteLoadBalancer", "LoadBalancerNotFound"), ("DeleteTargetGroup", "TargetGroupNotFound")] {
        let world = World::of(&balanced(SMALL)).await;
        world.cloud.fail(When::Action(action.into(), 1), Fault::refused(code, "not found"));
        let _ = update(&world, SMALL).await.expect(0);
        let left = world.cloud.edit(|account| (account.load_balancers.len(), account.target_groups.len()));
        assert_eq!(left, (0, 0), "{action}");
        assert_eq!(world.cloud.log().iter().filter(|call| call.action.ends_with(action)).count(), 2, "{action}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_health_check_is_tcp_where_https_cannot_pass() {
    let world = World::of(&balanced(SMALL)).await;
    for (key, protocol) in [
        ("api_server.extra_args.tls-min-version=VersionTLS13", "TCP"),
        ("api_server.extra_args.tls-min-version=VersionTLS12", "HTTPS"),
        ("api.tcp_health_check=true", "TCP"),
    ] {
        let _ = world.run(&["update", "--set", key, "--yes"]).await.expect(0).silent_about("by hand");
        assert_eq!(world.cloud.edit(|account| group(account).check.protocol.clone()), protocol, "{key}");
        leads_to_the_control_planes(&world).await;
    }
}
