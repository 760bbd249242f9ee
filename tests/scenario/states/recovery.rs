//! `recover` believes the cluster before the spec and before tags.

use super::Team;
use crate::support::beside::scaled;
use crate::support::racks::rack;
use crate::support::world::{SMALL, edit};

const ADDON: &str = "\n[[addons]]\nname = 'extra'\nurl = 'https://example.com/extra.yaml'\nsha256 = '0000000000000000000000000000000000000000000000000000000000000000'\n";

fn with_version(spec: &str, version: &str) -> String {
    let line = spec.lines().find(|line| line.starts_with("kubernetes = ")).unwrap();
    edit(spec, line, &format!("kubernetes = \"{version}\""))
}

#[tokio::test(start_paused = true)]
async fn the_version_that_runs_is_recorded_whatever_the_spec_says() {
    for spec in [SMALL.to_owned(), rack("", &[], &[1], &[4])] {
        for wrong in ["1.33.5", "1.34.1", "1.35.1"] {
            let right = with_version(&spec, "1.34.2");
            let team = Team::of(&right).await;
            let recover = format!("recover -f {} --yes", team.world.spec(&with_version(&spec, wrong)));
            let _ = team.run("new", &recover).await.expect(0).says(&["the cluster has kubernetes=1.34.2"]);
            let _ = team.run("new", "get spec").await.says(&["1.34.2"]).silent_about(wrong);
            team.apply("new", &format!("update -f {}", team.world.spec(&right))).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_right_recovery_the_cluster_is_valid_and_nothing_is_planned() {
    let zoneless = edit(SMALL, "dns_zone = \"k8s.example.com\", ", "");
    let customized = format!("{SMALL}\n[[scripts]]\nname = 'a'\nrun = 'true'\n{ADDON}");
    for spec in [SMALL.to_owned(), zoneless, customized, rack("", &[], &[1], &[4])] {
        let team = Team::of(&spec).await;
        let _ =
            team.run("new", &format!("recover -f {} --yes", team.world.spec(&spec))).await.expect(0).silent_about("next update");
        let _ = team.run("new", "validate").await.expect(0);
        let _ = team.run("new", "update --detailed-exitcode").await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn what_an_older_spec_would_lose_is_named_and_the_right_one_is_accepted_afterwards() {
    let rows = [
        (SMALL.replace("count = 1", "count = 3"), SMALL.to_owned(), "deletes instance/nodes-us-east-1a-3"),
        (scaled(1, 3), SMALL.to_owned(), "deletes auto-scaling-group/nodes"),
        (format!("{SMALL}{ADDON}"), SMALL.to_owned(), "removes the add-on extra"),
        (SMALL.replace("t3.medium", "t3.xlarge"), SMALL.to_owned(), "for replacement"),
        (rack("", &[], &[1], &[4, 5]), rack("", &[], &[1], &[4]), "does not manage the Node"),
    ];
    for (right, older, loss) in rows {
        let team = Team::of(&right).await;
        for flag in ["", " --yes"] {
            let _ = team.run("new", &format!("recover -f {}{flag}", team.world.spec(&older))).await.expect(0).says(&[loss]);
        }
        let _ = team.run("new", &format!("recover -f {} --yes", team.world.spec(&right))).await.expect(0).silent_about("deletes");
    }
}

#[tokio::test(start_paused = true)]
async fn apply_takes_a_recovered_cluster_for_one_that_exists() {
    use kubewright::cloud::fake::{Fault, When};
    let team = Team::of(SMALL).await;
    let file = team.world.spec(SMALL);
    team.apply("empty", &format!("recover -f {file}")).await;
    team.world.cloud.fail(When::Every("RunInstances".into()), Fault::refused("VcpuLimitExceeded", "no more"));
    let ran = team.run("empty", &format!("apply -f {file} --set instance_group.nodes.count=2 --yes")).await;
    let _ = ran.says(&["VcpuLimitExceeded"]).silent_about("delete cluster");
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_rebuilt_while_the_api_is_down_knows_from_the_journals_who_has_joined() {
    let team = Team::of(SMALL).await;
    let nodes = &team.world.nodes.inner;
    let _ = team.run("new", "repair demo.k8s.example.com").await.expect(1).says(&["its state is lost", "recover"]);
    nodes.hide("nodes", "connection refused");
    let _ = team.run("new", &format!("recover -f {} --yes", team.world.spec(SMALL))).await.expect(0);
    nodes.forget_answers();
    for command in ["repair --yes", "validate", "update --detailed-exitcode"] {
        let _ = team.run("new", command).await.expect(0);
    }
}
