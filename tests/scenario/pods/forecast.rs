//! What dry runs say of the pods that they would evict.

use super::{ROLL, running, spec, web};
use crate::support::beside::scaled;
use crate::support::kube::{App, Kind};
use crate::support::world::*;

const DRY_RUN: &str = "rolling-update --all --instance-group nodes";

#[tokio::test(start_paused = true)]
async fn every_dry_run_names_a_label_that_was_set_by_hand_until_the_spec_has_it() {
    let text = spec(2, "upgrade = 'replace'");
    let world = World::of(&text).await;
    let ledger = App { selector: Some(("disk".into(), "fast".into())), ..App::new("ledger", Kind::StatefulSet, 2) };
    world
        .deploy_with(&[ledger], |kube| {
            kube.nodes.values_mut().for_each(|node| drop(node.labels.insert("disk".into(), "fast".into())))
        })
        .await;
    let warning = ["StatefulSet shop/ledger could start on no remaining machine", "labels = { \"disk\" = \"fast\" }"];
    for (command, edited) in [
        (DRY_RUN, None),
        ("upgrade --to 1.34.3", None),
        ("update -f", Some(edit(&text, "name = \"nodes\"", "name = \"others\""))),
        ("reconcile -f", Some(edit(&text, "t3.large", "t3.xlarge"))),
    ] {
        let line = edited.map_or(command.into(), |edited| format!("{command} {}", world.spec(&edited)));
        let _ = world.enter(&line).await.expect(0).says(&warning);
    }
    let _ = world.update(&format!("{text}labels = {{ \"disk\" = \"fast\" }}\n")).await;
    let _ = world.enter(DRY_RUN).await.expect(0).silent_about("ledger");
    assert_eq!(world.kube(|kube| kube.removed.len() + kube.receipts.len()), 0);
}

#[tokio::test(start_paused = true)]
async fn a_taint_and_requests_that_no_new_machine_suits_are_named() {
    let text = edit(&spec(2, ""), "t3.large", "t3.xlarge");
    let world = running(&text, &[App { cpus: 3, ..web(2) }]).await;
    for (edited, says) in [
        (
            edit(&text, "t3.xlarge", "t3.large"),
            "it requests more CPU than any has; give instance group others a larger `machine_type`",
        ),
        (edit(&text, "count = 2", "count = 1"), "the pods request more CPU than the remaining workers have together"),
        (format!("{text}taints = ['team=blue:NoSchedule']\n"), "it does not tolerate the taint team=blue:NoSchedule"),
    ] {
        let file = world.spec(&edit(&edited, "name = \"nodes\"", "name = \"others\""));
        let _ = world.enter(&format!("update -f {file}")).await.expect(0).says(&[says]);
    }
}

#[tokio::test(start_paused = true)]
async fn every_plan_that_scales_a_group_in_says_that_it_waits_for_no_pod() {
    let world = World::of(&scaled(1, 4)).await;
    let _ = world.enter("scale nodes --count 3 --yes").await.expect(0).silent_about("scales in");
    let _ = world.enter(&format!("update -f {}", world.spec(&scaled(1, 3)))).await.expect(0).silent_about("scales in");
    let lower = world.spec(&scaled(1, 2));
    for line in [format!("update -f {lower}"), format!("reconcile -f {lower}"), "scale nodes --count 2".into()] {
        let _ = world.enter(&line).await.expect(0).says(&["nodes scales in", "only a PodDisruptionBudget"]);
    }
}

#[tokio::test(start_paused = true)]
async fn bare_pods_and_single_replicas_are_named_and_nothing_else_is() {
    let apps = [App::new("debug", Kind::Bare, 1), App::new("one", Kind::Deployment, 1), App::new("job", Kind::Job, 1), web(2)];
    let world = running(&spec(2, ""), &apps).await;
    let ran = world
        .enter(DRY_RUN)
        .await
        .expect(0)
        .says(&["deletes them for good: shop/debug-x", "a gap while it moves: Deployment shop/one"]);
    let _ = ran.silent_about("shop/web").silent_about("shop/job");
    let _ = world.update(&spec(2, "single_replicas = 'surge'")).await.says(&["raises the state's format from 1 to 4"]);
    let _ = world.enter(DRY_RUN).await.expect(0).silent_about("shop/one");
}

#[tokio::test(start_paused = true)]
async fn budgets_that_overlap_are_named_by_the_dry_run_and_by_the_drain_that_waits() {
    let world = running(&spec(2, ""), &[App { budget: Some(1), has_second_budget: true, ..web(3) }]).await;
    let _ = world.enter(DRY_RUN).await.expect(0).says(&["web, web-again in shop all select web-"]);
    let ran = world.enter(ROLL).await.says(&["waits: the eviction of pod shop/web-", "more than one PodDisruptionBudget"]);
    assert_ne!(ran.code, 0);
}
