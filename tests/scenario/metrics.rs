//! `-o prometheus`. With `KUBEWRIGHT_RENDERED`, each case leaves its output and its expected alerts, which `.ci/lint` gives to promtool.

use kubewright::clock::Clock;
use kubewright::inspect::Query;
use serde_json::json;

use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";
const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clusters/alerts.yaml");

async fn with_snapshot() -> World {
    let world = World::of(SMALL).await;
    let _ = world.enter("etcd snapshot").await.expect(0);
    world
}

/// Returns the samples of both commands. Exactly these alerts fire if they stay so for 50 minutes, this many days later.
async fn export(world: &World, case: &str, days: i64, alerts: &[&str]) -> String {
    let outputs = [world.enter("status -o prometheus").await.out, world.enter("validate -o prometheus").await.out];
    let samples = Vec::from_iter(outputs.iter().flat_map(|text| text.lines()).filter(|line| !line.starts_with('#')));
    // promtool's clock starts at 0.
    let shift = (world.clock.now().as_second() + days * 86_400) as f64;
    let series = Vec::from_iter(samples.iter().map(|sample| {
        let (series, value) = sample.rsplit_once(' ').unwrap();
        let value = value.parse::<f64>().unwrap() - if series.contains("_timestamp_") { shift } else { 0.0 };
        json!({"series": series, "values": format!("{value}+0x60")})
    }));
    let expected =
        Vec::from_iter(alerts.iter().map(|name| json!({"labels": format!("{{alertname=\"Kubewright{name}\"}}"), "value": 1})));
    let check =
        json!({"expr": "group by (alertname) (ALERTS{alertstate=\"firing\"})", "eval_time": "50m", "exp_samples": expected});
    let test = json!({"rule_files": [RULES], "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [check]}]});
    if let Ok(directory) = std::env::var("KUBEWRIGHT_RENDERED") {
        for (ending, text) in [("status.prom", &outputs[0]), ("validate.prom", &outputs[1]), ("alerts.json", &test.to_string())] {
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
    export(&world, "years-later", 200 * 365, &["TimerStopped", "SnapshotOld", "CaExpires", "CertificateExpires"]).await;
    let _ = world.enter("update -o prometheus").await.expect(64);
}

#[tokio::test(start_paused = true)]
async fn a_dead_machine_and_a_repair_that_gave_up_are_counted() {
    let world = with_snapshot().await;
    for _ in 0..3 {
        world.lose(world.state().nodes.keys().next_back().unwrap(), Loss::Terminated);
        let _ = world.enter("repair --yes").await;
    }
    let samples = export(&world, "dead", 0, &["MachineDead", "ClusterInvalid", "RepairGaveUp"]).await;
    assert!(samples.contains("repairs_given_up{} 1") && samples.contains("machines_in_service{,group=\"nodes\"} 0"), "{samples}");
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
    assert!(!samples.contains("node_ready") && !samples.contains("validation_problems"), "{samples}");
}
