//! The load balancer controller, external-dns, and the settings and roles of all built-in controllers.

use kubewright::cloud::fake::{Fault, When};
use kubewright::desired::dns::Routing;
use kubewright::observed::RecordSet;
use kubewright::task::NodeTask;
use serde_json::{Value, json};

use super::desk::Desk;
use crate::support::beside::{balanced, balancers, with};
use crate::support::world::*;

const DELETE: [&str; 4] = ["delete", "cluster", NAME, "--yes"];
const DNS: &str = "features.external_dns = ['apps.example.org', 'eu.apps.example.org']";
const CONTROLLERS: &str = "features.cloud_controller = true\nfeatures.volumes = true\nfeatures.cluster_autoscaler = true\n\
    features.load_balancer_controller = true\nfeatures.external_dns = ['k8s.example.com']\niam.issuer = 's3://issuers/demo'";

async fn update(world: &World, keys: &str) -> Ran {
    world.run(&["update", "-f", &world.spec(&with(keys)), "--yes"]).await
}

fn build_record(name: &str, kind: &str, value: &str) -> RecordSet {
    RecordSet { name: name.into(), kind: kind.into(), ttl: 300, values: vec![value.into()], ..RecordSet::default() }
}

/// An alias and its ownership record, as external-dns writes them.
fn plant_name(world: &World, zone: &str, name: &str, owner: &str) {
    let routing = Some(Box::new(Routing { evaluates_target_health: true, ..Routing::default() }));
    let alias =
        RecordSet { ttl: 0, special: true, routing, alias_zone: Some("Z1".into()), ..build_record(name, "A", "alb.example") };
    let text = format!("heritage=external-dns,external-dns/owner={owner},external-dns/resource=ingress/shop/web");
    // From 0.22 on the type in that name is `a`.
    let kind = if name.starts_with('1') { "a" } else { "cname" };
    let name = format!("external-dns-{kind}.{}", name.replace('*', "external-dns-wildcard"));
    world.cloud.plant_record(zone, alias);
    world.cloud.plant_record(zone, build_record(&name, "TXT", &text));
}

fn list_records(world: &World, zones: &[String]) -> Vec<RecordSet> {
    world.cloud.edit(|account| zones.iter().flat_map(|zone| account.hosted_zones[zone].records.values().cloned()).collect())
}

#[tokio::test(start_paused = true)]
async fn a_delete_takes_the_records_of_its_external_dns_and_no_others() {
    for case in ["as created", "feature removed", "state lost", "first delete denied"] {
        let mut world = World::of(&with(DNS)).await;
        let uid = world.state().uid;
        let zones = [world.cloud.plant_zone("example.org", false), world.cloud.plant_zone("inner.apps.example.org", true)];
        plant_name(&world, &zones[0], "theirs.apps.example.org", &format!("{uid}0"));
        world.cloud.plant_record(&zones[0], build_record("apps.example.org", "MX", "10 mail.example.org"));
        world.cloud.plant_record(&zones[0], build_record("apps.example.org", "TXT", "v=spf1 -all"));
        let before = list_records(&world, &zones);
        for name in (0..25).map(|n| format!("{n}.eu.")).chain([String::new(), "*.".into()]) {
            plant_name(&world, &zones[0], &format!("{name}apps.example.org"), &uid);
        }
        plant_name(&world, &zones[1], "inner.apps.example.org", &uid);
        match case {
            "feature removed" => drop(update(&world, "").await.expect(0)),
            "state lost" => world = World { cloud: world.cloud, ..World::new() },
            "first delete denied" => {
                let mut changes = 0;
                world.cloud.fail_with(move |call| {
                    let is_change = call.action.ends_with("ChangeResourceRecordSets");
                    changes += usize::from(is_change);
                    (is_change && changes > 2).then(|| Fault::refused("AccessDenied", "no"))
                });
                assert_ne!(world.run(&DELETE).await.code, 0);
                world.cloud.clear_faults();
            }
            _ => {}
        }
        let _ = world.run(&DELETE).await.expect(0).says(&["of external-dns", "0 remain"]);
        assert_eq!(list_records(&world, &zones), before, "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_delete_names_a_zone_that_it_may_not_read() {
    let world = World::of(&crate::support::beside::zoneless(&with(DNS))).await;
    world.cloud.plant_zone("example.org", false);
    world.cloud.fail(When::Every("ListResourceRecordSets".into()), Fault::refused("AccessDenied", "no"));
    let _ = world.run(&DELETE).await.expect(0).says(&["apps.example.org", "may not list them"]);
}

#[tokio::test(start_paused = true)]
async fn a_plan_says_what_cannot_work() {
    let spec = with(&format!("{DNS}\nfeatures.load_balancer_controller = true\nfeatures.args.metrics-server.v = '4'"));
    let world = World::new();
    let warnings = ["two zones", "no hosted zone for apps.example.org", "features.args.metrics-server has no effect"];
    let _ = world.run(&["create", "-f", &world.spec(&spec)]).await.expect(0).says(&warnings);
}

#[tokio::test(start_paused = true)]
async fn controllers_move_to_pod_roles_and_back_and_keep_their_permissions_meanwhile() {
    let world = World::of(&with(CONTROLLERS)).await;
    let list_holders = || -> Vec<String> {
        let roles = world.cloud.edit(|account| account.roles.clone()).into_values();
        let holders = roles.filter(|role| json!(role.policy).to_string().contains("AutoscalerScales"));
        holders.map(|role| role.name.split(".demo").next().unwrap().to_owned()).collect()
    };
    assert_eq!((world.shape()["iam-role"], list_holders()), (3, vec!["control-plane".into()]));
    for (is_on, holder, roles) in [(true, "kube-system.cluster-autoscaler", 6), (false, "control-plane", 3)] {
        let keys = format!("{CONTROLLERS}\nfeatures.pod_roles = {is_on}");
        world.nodes.inner.fail_at(NodeTask::Addons, "control-plane-us-east-1a-1", "add-ons", "refused");
        assert_ne!(update(&world, &keys).await.code, 0);
        assert_eq!(list_holders().len(), 2);
        let _ = update(&world, &keys).await.expect(0).silent_about("behind");
        assert_eq!((world.shape()["iam-role"], list_holders()), (roles, vec![holder.into()]));
        let _ = world.settled().await;
    }
    let _ = world.run(&DELETE).await.expect(0);
    assert_eq!(world.shape(), World::new().shape());
}

#[tokio::test(start_paused = true)]
async fn the_first_cluster_gains_spot_a_login_and_an_ingress_by_edits() {
    let desk = Desk::new();
    let _ = desk.run("create cluster dev --zones us-east-1a --yes").await.expect(0);
    let grown = crate::support::beside::grow_first_cluster(&desk.file("dev.toml").unwrap());
    write(&desk.world.home.path().join("dev.toml"), grown.as_bytes());
    let update = format!("update -f {}/dev.toml --yes", desk.world.home.path().display());
    let added = ["+ subnet us-east-1b", "+ features.load_balancer_controller", "+ features.external_dns", "+ login.bindings"];
    let _ = desk.run(&update).await.expect(0).says(&added).silent_about("two zones");
    assert!(desk.world.cloud.log().iter().all(|call| !call.action.ends_with("TerminateInstances")));
    let _ = desk.run(&update).await.expect(0).says(&["No changes"]).silent_about("rolling-update");
    let policies: Value = serde_json::from_str(&desk.run("export iam-policy").await.expect(0).out).unwrap();
    for statement in ["IngressChanges", "DnsChanges", "OfExternalDns"] {
        assert!(policies.to_string().contains(statement), "{statement}");
    }
    let _ = desk.run("delete cluster dev --yes").await.expect(0).says(&["0 remain"]);
}

#[tokio::test(start_paused = true)]
async fn a_load_balancer_with_deletion_protection_stops_a_delete_before_it_begins() {
    let world = World::of(&balanced(&with("features.load_balancer_controller = true"))).await;
    balancers(&world, "web", None);
    let all = world.cloud.edit(|account| {
        let of_service = account.balancers.iter().map(|(_, one)| &one.id).filter(|id| id.contains(":loadbalancer/"));
        Vec::from_iter(of_service.chain(account.load_balancers.keys()).cloned())
    });
    assert_eq!(all.len(), 2);
    for arn in all {
        world.cloud.edit(|account| account.protected = [arn.clone()].into());
        let before = world.cloud.snapshot();
        for command in [&DELETE[..3], &DELETE] {
            let _ = world.run(command).await.expect(6).says(&["has deletion protection", &format!("--load-balancer-arn {arn}")]);
        }
        assert_eq!(world.cloud.snapshot(), before);
    }
    world.cloud.edit(|account| account.protected.clear());
    world.cloud.fail(When::Every("DescribeLoadBalancerAttributes".into()), Fault::refused("AccessDenied", "no"));
    let _ = world.run(&DELETE).await.expect(0).says(&["deletion protection is not checked", "0 remain"]);
}
