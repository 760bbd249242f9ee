//! `-o prometheus`. With `KUBEWRIGHT_RENDERED`, each case leaves its output and its expected alerts, which `.ci/lint` gives to promtool.

use kubewright::clock::Clock;
use kubewright::inspect::Query;
use kubewright::store::MemoryObjects;
use serde_json::json;

use super::desk::Desk;
use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";
const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clusters/alerts.yaml");

async fn with_snapshot() -> World {
    let world = World::of(SMALL).await;
    let _ = world.enter("etcd snapshot").await.expect(0);
    world
}

/// Returns the samples of all commands. Exactly these alerts fire if they stay so for 50 minutes, this many days later.
async fn export(world: &World, case: &str, days: i64, alerts: &[&str]) -> String {
    let status = match case {
        "patch" => {
            Desk { world: world.duplicate().await, ..super::newer_patches::publish() }.run("status -o prometheus").await.expect(0)
        }
        _ => world.enter("status -o prometheus").await,
    };
    let outputs = [status.out, world.enter("validate -o prometheus").await.out, world.enter("repair -o prometheus").await.out];
    let samples = Vec::from_iter(outputs.iter().flat_map(|text| text.lines()).filter(|line| !line.starts_with('#')));
    // promtool's clock starts at 0.
    let shift = (world.clock.now().as_second() + days * 86_400) as f64;
    let series = Vec::from_iter(samples.iter().map(|sample| {
        let (series, value) = sample.rsplit_once(' ').unwrap();
        let value = value.parse::<f64>().unwrap() - if series.contains("_timestamp_") { shift } else { 0.0 };
        json!({"series": series, "values": format!("{value}+0x60")})
    }));
    let expected = Vec::from_iter(alerts.iter().map(|name| {
        let row = include_str!("../../docs/alerts.md").lines().find(|row| row.contains(&format!("[Kubewright{name}]"))).unwrap();
        let severity = row.split(" | ").nth(2).unwrap();
        json!({"labels": format!("{{alertname=\"Kubewright{name}\",severity=\"{severity}\"}}"), "value": 1})
    }));
    let check = json!({"expr": "group by (alertname, severity) (ALERTS{alertstate=\"firing\"})", "eval_time": "50m", "exp_samples": expected});
    let test = json!({"rule_files": [RULES], "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [check]}]});
    if let Ok(directory) = std::env::var("KUBEWRIGHT_RENDERED") {
        for (ending, text) in [
            ("status.prom", &outputs[0]),
            ("validate.prom", &outputs[1]),
            ("repair.prom", &outputs[2]),
            ("alerts.json", &test.to_string()),
        ] {
            std::fs::write(format!("{directory}/{case}.{ending}"), text).unwrap();
        }
    }
    samples.join("\n").replace(&format!("cluster=\"{NAME}\""), "")
}

#[tokio::test(start_paused = true)]
async fn a_healthy_cluster_alerts_only_when_its_metrics_age() {
    let world = with_snapshot().await;
    world.nodes.inner.answer(Query::Look, PLANE, Ok(concat!("== apiserver\n", include_str!("../spec/ca.crt"))));
    let samples = export(&world, "healthy", 0, &[]).await;
    assert!(
        samples.contains("validation_problems{} 0") && samples.contains("machines_in_service{,group=\"nodes\"} 1"),
        "{samples}"
    );
    export(&world, "days-later", 3, &["TimerStopped", "SnapshotOld"]).await;
    export(
        &world,
        "years-later",
        200 * 365,
        &["TimerStopped", "SnapshotOld", "CaExpires", "CertificateExpires", "EndOfLife", "PinsOld"],
    )
    .await;
    export(&with_snapshot().await, "patch", 0, &["PatchAvailable"]).await;
    let _ = world.enter("update -o prometheus").await.expect(64);
}

#[tokio::test(start_paused = true)]
async fn a_dead_machine_and_a_repair_that_gave_up_are_counted() {
    let world = with_snapshot().await;
    for _ in 0..3 {
        world.lose(world.state().nodes.keys().next_back().unwrap(), Loss::Terminated);
        let _ = world.enter("repair --yes").await;
    }
    let samples = export(&world, "dead", 0, &["MachineDead", "ClusterInvalid", "RepairGaveUp", "RepairBlocked"]).await;
    assert!(samples.contains("repairs_given_up{} 1") && samples.contains("machines_in_service{,group=\"nodes\"} 0"), "{samples}");
}

#[tokio::test(start_paused = true)]
async fn a_silent_runner_is_a_warning() {
    let world = World::new();
    let world = World { store: Store::Memory(MemoryObjects::in_bucket(world.clock.clone(), "acme").into()), ..world };
    let create = format!("create cluster -f {} --set repair.runner=true --state s3://acme --yes", world.spec(SMALL));
    let _ = world.enter(&create).await.expect(0);
    let _ = world.enter("etcd snapshot").await.expect(0);
    tokio::time::sleep(std::time::Duration::from_secs(3600)).await;
    assert!(export(&world, "runner", 0, &["RunnerDown"]).await.contains("runner_up{} 0"));
}

#[tokio::test(start_paused = true)]
async fn a_full_etcd_is_no_dead_machine() {
    let world = with_snapshot().await;
    world.nodes.inner.answer(Query::Vitals, PLANE, Ok(include_str!("../recorded/etcd-full.txt")));
    let samples = export(&world, "full", 0, &["EtcdFull", "ClusterInvalid"]).await;
    assert!(samples.contains("etcd_full{} 1"), "{samples}");
}

#[tokio::test(start_paused = true)]
async fn what_is_unknown_has_no_sample() {
    let world = with_snapshot().await;
    world.nodes.inner.silence(&world.instance(PLANE));
    let samples = export(&world, "unknown", 0, &["CannotCheck"]).await;
    assert!(samples.contains("run_complete{,command=\"validate\"} 0"), "{samples}");
    assert!(
        !samples.contains("api_up") && !samples.contains("node_ready") && !samples.contains("validation_problems"),
        "{samples}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_dead_api_is_critical_also_while_its_instance_runs() {
    for case in ["hung", "dead-etcd"] {
        let world = with_snapshot().await;
        if case == "hung" {
            world.lose(PLANE, Loss::Unreachable);
        } else {
            [Query::Readyz, Query::Etcd]
                .into_iter()
                .for_each(|query| world.nodes.inner.answer(query, PLANE, Err("connection refused")));
        }
        let samples = export(&world, case, 0, &["ApiDown", "ClusterInvalid", "CannotCheck"]).await;
        assert!(samples.contains("api_up{} 0"), "{samples}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_ready_node_that_evicts_pods_fails_the_validation() {
    for pressure in ["DiskPressure", "MemoryPressure", "PIDPressure"] {
        let world = with_snapshot().await;
        let conditions = ["Ready", pressure].map(|kind| json!({"type": kind, "status": "True"}));
        let nodes = world
            .state()
            .nodes
            .into_values()
            .map(|node| json!({"metadata": {"name": node.instance}, "status": {"conditions": conditions}}));
        world.nodes.inner.show("nodes", nodes);
        let _ = world.enter("validate").await.expect(1).says(&[pressure, "evicts pods"]);
        export(&world, pressure, 0, &["NodePressure", "ClusterInvalid"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_loss_of_a_leader_or_of_cluster_dns_is_critical() {
    for (case, leader, age, dns, alerts) in [
        ("scheduler", "kube-scheduler", 600, "", &["NoLeader", "ClusterInvalid"][..]),
        ("controllers", "kube-controller-manager", 600, "", &["NoLeader", "ClusterInvalid"]),
        ("election", "kube-scheduler", 60, "dns 10.96.0.10 75 87 133 0 0 1 0 1\n", &[]),
        ("dns", "other", 0, "dns 10.96.0.10\n", &["ClusterDnsDown", "ClusterInvalid"]),
    ] {
        let world = with_snapshot().await;
        let lease =
            json!({"metadata": {"namespace": "kube-system", "name": leader}, "spec": {"renewTime": "1970-01-01T00:00:00Z"}});
        world.nodes.inner.show("leases", [lease]);
        world.nodes.inner.set_api_time(jiff::Timestamp::from_second(age).unwrap());
        world.nodes.inner.answer(Query::Vitals, PLANE, Ok(dns));
        let _ = world.enter("validate").await.expect(u8::from(!alerts.is_empty()));
        export(&world, case, 0, alerts).await;
    }
}
