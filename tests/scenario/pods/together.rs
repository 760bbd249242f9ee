//! Many drains at once, while every call of the API takes time. So each reads while others evict.

use std::time::Duration;

use super::{ROLL, count, running, spec};
use crate::support::kube::{App, Kind};

const WORKERS: usize = 13;

#[tokio::test(start_paused = true)]
async fn drains_that_share_workloads_keep_half_of_each_and_all_but_one_pod_with_an_identity() {
    for latency in [300, 6000] {
        let apps = [App::new("web", Kind::Deployment, WORKERS + 1), App::new("database", Kind::StatefulSet, 5)];
        let world = running(&spec(WORKERS as u32, "max_surge = 12"), &apps).await;
        world.kube(|kube| kube.latency = Duration::from_millis(latency));
        let _ = world.enter(ROLL).await.expect(0);
        let ((fewest, web), database) = (count(&world, "web"), count(&world, "database"));
        assert!(2 * fewest >= web && (web, database) == (WORKERS + 1, (4, 5)), "{latency} ms: {fewest} of {web}, {database:?}");
        world.assert_no_trace("after the roll");
    }
}

#[tokio::test(start_paused = true)]
async fn drains_that_share_a_workload_share_its_listings() {
    let app = App { one_per_node: true, start: 1, ..App::new("web", Kind::Deployment, WORKERS) };
    let world = running(&spec(WORKERS as u32, "max_surge = 12"), &[app]).await;
    world.kube(|kube| kube.latency = Duration::from_millis(300));
    let _ = world.enter(ROLL).await.expect(0);
    let count_paths = |part: &str| world.kube(|kube| kube.paths.iter().filter(|path| path.contains(part)).count());
    // Each survey reads its own Node.
    let (surveys, listings) = (count_paths("/api/v1/nodes/"), count_paths("labelSelector=app%3Dweb"));
    assert!(listings > 0 && 3 * listings < surveys, "{listings} listings for {surveys} surveys");
}

#[tokio::test(start_paused = true)]
async fn a_drain_does_not_run_out_of_time_while_others_move_the_pods_of_its_workload() {
    let apps = [App::new("database", Kind::Scalable, WORKERS)];
    let world = running(&spec(WORKERS as u32, "max_surge = 12, wait_for_pods = '1m'"), &apps).await;
    world.kube(|kube| kube.latency = Duration::from_millis(300));
    let _ = world.enter(ROLL).await.expect(0);
    assert_eq!(count(&world, "database"), (WORKERS - 1, WORKERS));
}
