//! Specs that are older than the cluster, and a state beside them in a repository.

use super::Team;
use crate::support::world::{NAME, SMALL, World, edit};

#[tokio::test(start_paused = true)]
async fn an_old_file_says_whose_change_it_undoes() {
    let team = Team::of(SMALL).await;
    for line in ["scale nodes --count 2", "update --set tags.team=red", "scale nodes --count 3"] {
        team.apply("one", line).await;
    }
    let update = async |spec: &str| team.run("one", &format!("update -f {}", team.world.spec(spec))).await;
    let undone = ["nodes.count in revision 4 (ops@build-7 at", "scale nodes --count 3", "tags.team in revision 3"];
    let _ = update(&edit(SMALL, "t3.large", "t3.medium")).await.expect(0).says(&undone).silent_about("revision 2");
    let current = team.type_line("get spec --state s3://one").await.expect(0).out;
    let _ = update(&edit(&current, "count = 3", "count = 4")).await.expect(0).silent_about("undoes");
    team.apply("one", "upgrade --to 1.34.3").await;
    let _ = update(&current).await.expect(5).says(&["older than the cluster's 1.34.3"]).silent_about("--to 1.34.2");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_stops_at_the_creation_of_this_cluster() {
    let team = Team::of(&edit(SMALL, "t3.large", "t3.medium")).await;
    team.apply("one", &format!("delete cluster {NAME}")).await;
    team.apply("one", &format!("create cluster -f {}", team.world.spec(SMALL))).await;
    let _ = team.run("one", "rollback --yes").await.expect(5).says(&["has no earlier revision"]);
    let _ = team.run("one", "rollback --to 1").await.expect(0).says(&["a deleted cluster"]);
    team.apply("one", "scale nodes --count 2").await;
    let _ = team.run("one", "rollback").await.expect(0).says(&["back to revision 2"]);
}

#[tokio::test(start_paused = true)]
async fn a_local_state_ignores_itself_also_if_a_released_version_made_it() {
    let world = World::on_disk();
    world.create(SMALL).await;
    let file = world.folder().join(NAME).join(".gitignore");
    std::fs::remove_file(&file).unwrap();
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    assert!(std::fs::read_to_string(&file).unwrap().ends_with("\n*\n"));
}
