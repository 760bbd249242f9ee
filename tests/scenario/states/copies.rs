//! A state that is older than its cluster changes nothing.

use kubewright::desired::tags;
use kubewright::store::Objects;
use kubewright::task::NodeTask;

use super::Team;
use crate::support::racks::rack;
use crate::support::world::{NAME, SMALL, edit};

const OLD: &str = "is older than the cluster";
const GROW: &str = "update --set instance_group.control-plane.count=3 --set instance_group.nodes.count=2";

/// A spec and a larger one, on EC2 and on hosts.
fn specs() -> [(String, String); 2] {
    [(SMALL.into(), SMALL.replace("count = 1", "count = 3")), (rack("", &[], &[1], &[4]), rack("", &[], &[1, 2, 3], &[4, 5]))]
}

impl Team {
    async fn refuses(&self, bucket: &str, line: &str) {
        let everything = || (self.world.cloud.snapshot(), self.world.nodes.calls(), self.bucket(bucket).dump());
        let before = everything();
        let _ = self.run(bucket, line).await.expect(5).says(&[OLD, "--state", "kubewright recover"]);
        assert!(everything() == before, "`{line}` has changed something");
    }
}

#[tokio::test(start_paused = true)]
async fn every_command_that_changes_something_refuses_an_old_copy_and_names_the_current_state() {
    for (small, large) in specs() {
        let team = Team::of(&small).await;
        let _ = team.run("one", "etcd snapshot").await.expect(0);
        team.copy("one", "two").await;
        team.apply("two", &format!("update -f {}", team.world.spec(&large))).await;
        let delete = format!("delete cluster {NAME}");
        let lines = [
            "update",
            "rolling-update --all",
            "upgrade --to 1.34.3",
            "stop",
            "start",
            "certs renew",
            "certs rotate ca",
            "certs rotate encryption-key",
            "etcd restore latest",
            "etcd defrag",
            "state move --to s3://three",
            &delete,
        ];
        for line in lines {
            team.refuses("one", line).await;
            team.refuses("one", &format!("{line} --yes")).await;
        }
        team.refuses("one", "etcd snapshot").await;
        let _ = team.run("one", "validate").await.expect(5).says(&[&format!("kubewright status {NAME} --state s3://two")]);
        let _ = team.run("two", "update --detailed-exitcode").await.expect(0);

        let _ = team.run("two", "recover --yes").await.expect(1).says(&["nothing to recover"]);
        team.apply("one", &format!("recover -f {}", team.world.spec(&large))).await;
        let _ = team.run("one", "update --yes").await.expect(0).silent_about("drain");
        team.refuses("two", "update --yes").await;
    }
}

#[tokio::test(start_paused = true)]
async fn any_change_outdates_a_backup_and_a_run_without_one_does_not() {
    let team = Team::of(SMALL).await;
    team.copy("one", "backup").await;
    team.apply("one", "update").await;
    let _ = team.run("one", "etcd snapshot").await.expect(0);
    let _ = team.run("backup", "update").await.expect(0);
    for line in [
        "etcd restore latest",
        "certs rotate encryption-key",
        "stop",
        "start",
        "rolling-update --all",
        "update --set prevent_destroy=true",
        "certs rotate ca",
    ] {
        team.copy("one", "backup").await;
        team.apply("one", line).await;
        team.refuses("backup", "update --yes").await;
    }
}

#[tokio::test(start_paused = true)]
async fn no_number_of_runs_without_a_change_locks_out_the_original() {
    for (small, large) in specs() {
        for is_stamped in [true, false] {
            let team = Team::of(&small).await;
            let groups = |account: &mut kubewright::cloud::fake::World| {
                account
                    .security_groups
                    .values_mut()
                    .for_each(|group| group.tags.retain(|key, _| is_stamped || key != tags::STATE))
            };
            team.world.cloud.edit(groups);
            team.copy("one", "drill").await;
            for _ in 0..20 {
                team.apply("drill", "update").await;
            }
            let _ = team.run("one", "validate").await.expect(0);
            team.apply("one", &format!("update -f {}", team.world.spec(&large))).await;
            team.refuses("drill", "update --yes").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_earlier_version_in_the_bucket_is_refused() {
    for (small, large) in specs() {
        let team = Team::of(&small).await;
        team.apply("one", &format!("update -f {}", team.world.spec(&large))).await;
        let key = format!("{NAME}/state.json");
        let versions = team.bucket("one").history(&key, 10).await.unwrap();
        assert!(versions.len() > 2);
        for version in versions {
            team.fill("one", [(key.clone(), version.bytes)].into()).await;
            team.refuses("one", "update --yes").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn of_two_copies_only_one_stays_in_use_however_high_their_serials_are() {
    for idle_runs in [6, 20] {
        let team = Team::of(SMALL).await;
        team.copy("one", "two").await;
        for _ in 0..idle_runs {
            team.apply("one", "update").await;
        }
        let has_grown = team.run("two", "scale nodes --count 2 --yes").await.code == 0;
        team.refuses(if has_grown { "one" } else { "two" }, "update --yes").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_killed_run_outdates_copies_and_not_its_own_state() {
    for (small, large) in specs() {
        let team = Team::of(&small).await;
        team.copy("one", "two").await;
        *team.world.nodes.hang.lock().unwrap() = Some((0, true));
        let grow = format!("update -f {}", team.world.spec(&large));
        tokio::select! {
            () = team.apply("two", &grow) => panic!("it was not killed"),
            () = team.world.nodes.hung.notified() => {}
        }
        team.refuses("one", "update --yes").await;
        team.apply("two", "update").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_a_released_version_has_grown_is_known_by_its_machines() {
    let team = Team::of(SMALL).await;
    team.copy("one", "two").await;
    team.apply("two", GROW).await;
    team.world.cloud.edit(|account| account.security_groups.values_mut().for_each(|group| drop(group.tags.remove(tags::STATE))));
    team.refuses("one", "update").await;
    team.refuses("one", "update --yes").await;
    let _ =
        team.run("one", "recover").await.expect(0).says(&["instance group control-plane has 3 machines, more than this spec"]);
    team.apply("two", "update").await;
}

#[tokio::test(start_paused = true)]
async fn the_state_of_a_deleted_cluster_does_not_build_a_twin_of_its_successor() {
    let spec = edit(SMALL, "dns_zone = \"k8s.example.com\", ", "");
    let team = Team::of(&spec).await;
    team.copy("one", "two").await;
    team.apply("two", &format!("delete cluster {NAME}")).await;
    team.apply("two", &format!("create cluster -f {}", team.world.spec(&spec))).await;
    team.refuses("one", "update").await;
    team.refuses("one", "update --yes").await;
}

#[tokio::test(start_paused = true)]
async fn machines_of_which_a_recovery_knows_nothing_are_drained_and_leave_etcd() {
    let team = Team::of(SMALL).await;
    team.copy("one", "two").await;
    team.apply("two", GROW).await;
    let nodes = &team.world.nodes.inner;
    nodes.bar(Some("the key is refused"));
    team.apply("one", &format!("recover -f {}", team.world.spec(&SMALL.replace("count = 1", "count = 3")))).await;
    nodes.bar(None);
    team.apply("one", &format!("update -f {}", team.world.spec(SMALL))).await;
    let count = |task| nodes.tasks().iter().filter(|(done, _)| *done == task).count();
    assert_eq!((count(NodeTask::Drain), count(NodeTask::RemoveMember)), (3, 2));
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_has_finished_is_not_continued_from_a_copy() {
    let team = Team::of(SMALL).await;
    let _ = team.run("one", "etcd snapshot").await.expect(0);
    team.copy("one", "before").await;
    team.world.nodes.inner.fail_etcd("etcd-start", "control-plane-us-east-1a-1", "the disk is full");
    let _ = team.run("one", "etcd restore latest --yes").await.expect(7);
    team.refuses("before", "update --yes").await;
    team.copy("one", "during").await;
    team.apply("one", "etcd restore latest").await;
    team.apply("during", "recover").await;
    let _ = team.run("during", "status").await.silent_about("etcd restore");
}

#[tokio::test(start_paused = true)]
async fn a_stopped_cluster_is_recovered_as_stopped() {
    let team = Team::of(SMALL).await;
    team.copy("one", "two").await;
    team.apply("two", "stop").await;
    team.apply("one", "recover").await;
    let _ = team.run("one", "status").await.says(&["has been stopped"]);
    team.apply("one", "start").await;
}

#[tokio::test(start_paused = true)]
async fn without_the_state_the_advice_names_its_place_and_no_delete() {
    let team = Team::of(SMALL).await;
    for line in ["validate".into(), format!("update -f {}", team.world.spec(SMALL))] {
        let _ = team.run("empty", &line).await.expect(1).says(&["KUBEWRIGHT_STATE"]);
    }
    let create = format!("create cluster -f {}", team.world.spec(SMALL));
    let _ = team.run("empty", &create).await.expect(1).says(&["--state s3://one"]).silent_about("delete");

    let spec = rack("", &[], &[1], &[]);
    let team = Team::of(&spec).await;
    let create = format!("create cluster -f {}", team.world.spec(&spec));
    let _ = team.run("empty", &create).await.expect(5).says(&["state with --state", "kubewright recover"]);
}
