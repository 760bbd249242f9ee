//! `reconcile`: one line that is repeated until the cluster is its file.

mod inputs;
mod pauses;
mod reviews;
mod seeds;

use std::collections::BTreeSet;
use std::time::Duration;

use kubewright::clock::Clock;
use kubewright::cloud::fake::{Fault, When};
use kubewright::task::NodeTask;

use super::desk::Desk;
use crate::support::beside::scaled;
use crate::support::racks::rack;
use crate::support::sweep::{sample, thin};
use crate::support::world::*;

/// Another version, another type of workers, and a flag.
fn change_all(spec: &str) -> String {
    edit(spec, "1.34.2", "1.35.4").replace("t3.large", "t3.xlarge") + "\n[api_server]\nextra_args = { event-ttl = '2h' }\n"
}

/// Returns the line that applies the plan.
async fn save(world: &World, spec: &str) -> String {
    let (file, plan) = (world.spec(spec), world.home.path().join("plan.json").display().to_string());
    let before = world.everything().await;
    let _ = world.enter(&format!("reconcile -f {file} --plan-out {plan} --detailed-exitcode")).await.expect(2);
    assert!(before == world.everything().await);
    format!("reconcile -f {file} --plan {plan} --yes --wait 1s")
}

async fn assert_reached(world: &World, spec: &str) {
    let _ = world.enter(&format!("update -f {} --detailed-exitcode", world.spec(spec))).await.expect(0);
    assert!(world.state().compute_format() == 1 && world.state().nodes.values().all(|node| !node.is_out_of_service()));
}

#[tokio::test(start_paused = true)]
async fn it_creates_and_then_changes_everything_with_one_drain_of_each_machine() {
    for spec in [SMALL.replace("count = 1", "count = 3"), scaled(2, 4), rack("ssh.user = 'admin'", &[], &[1], &[7, 8])] {
        let world = World::new();
        for spec in [spec.clone(), change_all(&spec)] {
            let line = save(&world, &spec).await;
            // The machines of an Auto Scaling group in memory have no Nodes to validate.
            let ran = world.enter(&format!("{line} -o json")).await.says(&["\"finished\": true"]);
            assert!(ran.code == 0 || spec.contains("scale"), "{ran}");
            let _ = world.enter(&line).await.silent_about("stage:");
            assert_reached(&world, &spec).await;
        }
        let drains = world.nodes.inner.asked().into_iter().filter(|asked| asked.task == NodeTask::Evict);
        let drained = Vec::from_iter(drains.map(|asked| asked.instance));
        assert!(drained.len() > 2 && drained.len() == BTreeSet::from_iter(&drained).len(), "{drained:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_line_continues_a_saved_plan_after_each_failed_call_and_task() {
    let wanted = change_all(SMALL).replace("t3.medium", "t3.large");
    for (start, spec) in [
        (World::new(), SMALL),
        (World::of(SMALL).await, &wanted),
        (World::of(SMALL).await, &SMALL.replace("t3.large", "t3.xlarge")),
    ] {
        let (line, whole) = (save(&start, spec).await, start.duplicate().await);
        whole.cloud.reset_log();
        let _ = whole.enter(&line).await.expect(0);
        let (calls, tasks) =
            (changes(&whole.cloud.log()).len(), whole.nodes.inner.tasks().split_off(start.nodes.inner.tasks().len()));
        let (words, mut failures) = (Vec::from_iter(line.split(' ')), 0);
        let points = Vec::from_iter(sample(0..calls + tasks.len()));
        for &point in &points {
            let (world, mut count) = (start.duplicate().await, 0);
            match point.checked_sub(calls) {
                Some(number) => world.nodes.inner.fail_at(tasks[number].0, &tasks[number].1, "step", "it fails"),
                None => world.cloud.fail_with(move |call| {
                    count += usize::from(!call.is_read());
                    (count > point).then(|| Fault::refused("RequestExpired", "Request has expired."))
                }),
            }
            let first = world.run_alone(&words).await;
            failures += usize::from(first.code != 0);
            world.cloud.clear_faults();
            let second = world.run_alone(&words).await;
            let rest = world.run_alone(&["update", "-f", words[2], "--detailed-exitcode"]).await;
            assert_eq!((second.code, rest.code), (0, 0), "{first}\n{second}\n{rest}");
        }
        assert!(failures > points.len() / 2, "{failures}");
    }
}

#[tokio::test(start_paused = true)]
async fn another_file_is_reached_from_the_middle_of_a_roll_of_the_control_plane() {
    for (spec, refused) in
        thin([SMALL.to_owned(), change_all(SMALL)].iter().flat_map(|spec| [(spec, "RunInstances"), (spec, "TerminateInstances")]))
    {
        let world = World::of(SMALL).await;
        world.cloud.fail(When::Every(refused.into()), Fault::refused("RequestExpired", "Request has expired."));
        let line = save(&world, &SMALL.replace("t3.medium", "t3.large")).await;
        let _ = world.enter(&line).await.expect(1);
        world.cloud.clear_faults();
        // The new flag cannot be planned beside the extra node.
        if spec != SMALL && refused == "TerminateInstances" {
            let _ = world.enter(&save(&world, spec).await).await.expect(5).says(&["stops before them", "does not cover"]);
        }
        let _ = world.enter(&save(&world, spec).await).await.expect(0);
        assert_reached(&world, spec).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_upgrade_is_finished_before_a_further_edit() {
    for old in [SMALL.to_owned(), rack("ssh.user = 'admin'", &[], &[1], &[7])] {
        let world = World::of(&old).await;
        let worker = world.state().nodes.into_keys().next_back().unwrap();
        world.nodes.inner.fail_at(NodeTask::Cordon, &worker, "step", "it fails");
        assert_ne!(world.enter(&save(&world, &old.replace("1.34.2", "1.35.4")).await).await.code, 0);
        assert!(world.state().is_upgrading());
        let line = save(&world, &change_all(&old)).await;
        let _ = world
            .duplicate()
            .await
            .enter(&line)
            .await
            .expect(5)
            .says(&["are done: upgrade", "does not cover"])
            .silent_about("nothing was changed");
        let _ = world.enter(&format!("reconcile -f {} --yes", world.spec(&change_all(&old)))).await.expect(0);
        assert_reached(&world, &change_all(&old)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_saved_upgrade_is_refused_after_drift() {
    let world = World::of(SMALL).await;
    let line = save(&world, &SMALL.replace("1.34.2", "1.35.4")).await;
    world.lose("nodes-us-east-1a-1", Loss::Terminated);
    let _ = world.enter(&line).await.expect(5).says(&["nodes-us-east-1a-1"]).silent_about("stage:");
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_outlives_an_idle_run_and_does_nothing_that_it_lacks() {
    let start = World::of(SMALL).await;
    let spec = SMALL.replacen("203.0.113.0/24", "10.0.0.0/8", 1);
    let (line, plan) = (save(&start, &spec).await, start.home.path().join("update.json").display().to_string());
    let _ = start.enter(&format!("update -f {} --plan-out {plan}", start.spec(&spec))).await.expect(0);
    let _ = start.enter("update --yes").await.expect(0);
    for line in [&line, &format!("update --plan {plan} --yes")] {
        let _ = start.duplicate().await.enter(line).await.expect(0);
    }
    let _ = start.enter(&line.replace("plan.json", "update.json")).await.expect(1).says(&["no plan of `reconcile`"]);

    let (edited, lost) = (start.duplicate().await, start.duplicate().await);
    let _ = edited.enter("update --set prevent_destroy=true --yes").await.expect(0);
    lost.lose("nodes-us-east-1a-1", Loss::Terminated);
    for (world, why) in [(edited, "another spec was applied"), (lost, "is new or has changed")] {
        let before = (world.dump().await, changes(&world.cloud.log()));
        let _ = world.enter(&line).await.expect(5).says(&[why]);
        assert!(before == (world.dump().await, changes(&world.cloud.log())));
    }
    std::fs::write(line.split(' ').nth(2).unwrap(), change_all(SMALL)).unwrap();
    let _ = start.enter(&line).await.expect(5).says(&["a file that it names, has changed"]);
}

#[tokio::test(start_paused = true)]
async fn what_waits_for_a_person_is_left_and_what_must_fail_changes_nothing() {
    for command in ["upgrade --to 1.35.4 --trial --yes", "certs rotate ca --yes", "stop --yes"] {
        let world = World::of(SMALL).await;
        let _ = world.enter(command).await.expect(0);
        let before = world.everything().await;
        assert_ne!(world.enter(&format!("reconcile -f {} --yes", world.spec(&change_all(SMALL)))).await.code, 0);
        let _ = world.enter(&format!("reconcile -f {} --yes --wait 1s", world.spec(SMALL))).await;
        assert!(before == world.everything().await, "{command}");
    }
    let world = World::of(SMALL).await;
    let older = world.spec(&change_all(SMALL).replace("1.35.4", "1.33.4"));
    let _ = world.enter(&format!("reconcile -f {older} --yes")).await.says(&["is older than"]);
    assert_eq!(world.state().revision, 1);
}

#[tokio::test(start_paused = true)]
async fn a_deadline_ends_it_between_two_machines() {
    let six = SMALL.replace("count = 1", "count = 3");
    for spec in thin([
        change_all(&six),
        six.replace("1.34.2", "1.35.4"),
        six.replace("t3.large", "t3.xlarge").replace("t3.medium", "t3.large"),
    ]) {
        let mut desk = Desk { world: World::of(&six).await, ..Desk::new() };
        desk.world.nodes.inner = desk.world.nodes.inner.clone().with_clock(desk.world.clock.clone());
        desk.world.nodes.inner.take(NodeTask::Evict, Duration::from_secs(200));
        let line = save(&desk.world, &spec).await + " --for 3m";
        let soon = format!("\"{}\"", desk.world.clock.now() + Duration::from_secs(600));
        desk.variables.insert("AWS_CREDENTIAL_EXPIRATION", soon.leak());
        let _ = desk.run(&line).await.expect(2).says(&["credentials expire"]).silent_about("stage:");
        desk.variables.clear();
        let mut runs = 0;
        while let ran @ Ran { code: 1.., .. } = desk.run(&line).await {
            let (ran, nodes) = (ran.expect(2), desk.world.state().nodes);
            runs += 1;
            assert!(runs < 12 && nodes.len() == 6 && nodes.values().all(|node| !node.is_out_of_service()), "{ran}");
        }
        assert!(runs >= 3, "{runs}");
        assert_reached(&desk.world, &spec).await;
    }
}
