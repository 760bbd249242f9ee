//! What an error proposes works: typed as it stands, it mends the trouble, and no new one comes.

use clap::Parser;
use kubewright::cli::args::Cli;
use kubewright::store::{Condition, Objects as _};
use kubewright::suggestion::{Suggest, unmarked};
use kubewright::task::NodeTask;

use crate::support::advice::run_in_fork;
use crate::support::sweep::thin;
use crate::support::world::*;

const SECOND: &str = "prod.k8s.example.com";
/// Each has been mistaken for something else: a version, a group, a noun.
const NAMES: [&str; 5] = ["k8s", "prod-1", "nodes", "cluster", "ig"];
const STATE: &str = "s3://acme/clusters";

/// The commands that a run proposed, the last one first: that of its last line counts.
fn proposed(ran: &Ran) -> Vec<String> {
    ran.suggestions.iter().rev().cloned().collect()
}

/// Types what was proposed, and what that proposes, until something was done about it; `FILE` is a file of the user's.
async fn obey(world: &World, ran: &Ran, file: &str) {
    let first = ran.suggestions.iter().find(|command| !command.contains(" NAME")).cloned();
    let mut command = first.unwrap_or_else(|| panic!("nothing to type is proposed\n{ran}"));
    loop {
        let typed = command.replace("FILE", file);
        let words: Vec<&str> = typed.split(' ').skip(1).collect();
        let ran = world.run(&words).await.expect(0);
        let applies = proposed(&ran).into_iter().find(|next| next.ends_with("--yes") && ran.err.contains("Nothing was changed"));
        match applies {
            Some(next) => command = next,
            None => return,
        }
    }
}

/// The command fails, what it proposes is typed, and then it works.
async fn mends(world: &World, args: &[&str], file: &str) {
    let ran = world.run(args).await;
    assert!(![0, 2].contains(&ran.code), "it does not fail\n{ran}");
    obey(world, &ran, file).await;
    let _ = world.run(args).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn a_command_that_an_error_proposes_mends_it() {
    // There is no cluster.
    let world = World::new();
    let file = world.spec(SMALL);
    mends(&world, &["update"], &file).await;

    // It has been there for long.
    let ran = world.run(&["create", "-f", &file]).await.expect(1);
    obey(&world, &ran, &file).await;

    // Its state is lost, and its spec is not.
    let state = format!("{NAME}/state.json");
    for copy in [&state, &format!("{state}.previous")] {
        world.memory().delete(copy, Condition::Always).await.unwrap();
    }
    mends(&world, &["update", NAME], &file).await;

    // Nothing is to be recovered.
    let ran = world.run(&["recover"]).await.expect(1);
    obey(&world, &ran, &file).await;

    // A creation that was cut off has no keys yet.
    let world = World::new();
    let file = world.spec(SMALL);
    world.memory().fault(world.memory().writes() + 5, kubewright::store::memory::Fault::Denied);
    assert_ne!(world.run(&["create", "-f", &file, "--yes"]).await.code, 0);
    mends(&world, &["export", "kubeconfig"], &file).await;

    // Nor can it be rolled.
    let world = World::new();
    let file = world.spec(SMALL);
    world.nodes.inner.fail_at(NodeTask::Init, "control-plane-us-east-1a-1", "init", "too little memory");
    assert_eq!(world.run(&["create", "-f", &file, "--yes"]).await.code, 7);
    mends(&world, &["rolling-update"], &file).await;
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_gone_whole_is_made_anew_and_nothing_is_deleted() {
    let world = World::of(SMALL).await;
    let file = world.spec(SMALL);
    let before = world.cloud.snapshot();
    let keys = world.dump().await.into_iter().filter(|(key, _)| key.contains("/secrets/")).collect();
    for key in world.dump().await.keys() {
        world.memory().delete(key, Condition::Always).await.unwrap();
    }
    world.restore(&keys).await;
    let ran = world.run(&["create", "-f", &file]).await.expect(1).says(&["resources of another cluster"]);
    obey(&world, &ran, &file).await;
    assert_eq!(world.cloud.snapshot(), before);
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_protected_cluster_goes_when_the_spec_lets_it() {
    let text = edit(SMALL, "kubernetes = ", "prevent_destroy = true\nkubernetes = ");
    let world = World::of(&text).await;
    let open = world.spec(&edit(&text, "prevent_destroy = true", "prevent_destroy = false"));
    let ran = world.run(&["delete", "cluster", NAME]).await.expect(6).says(&["set prevent_destroy = false in the spec"]);
    obey(&world, &ran, &open).await;
    let _ = world.run(&["delete", "cluster", NAME]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn a_name_or_a_flag_that_an_error_proposes_mends_it() {
    let world = World::of(SMALL).await;
    world.create(&SMALL.replace(NAME, SECOND)).await;
    let word_after = |ran: &Ran, words: &str| {
        let said = flat(&ran.err);
        let (_, rest) = said.split_once(words).unwrap_or_else(|| panic!("it does not say {words:?}\n{ran}"));
        rest.split_whitespace().next().unwrap().trim_end_matches('?').to_owned()
    };
    for args in [&["update"][..], &["status"], &["validate"], &["get", "instances"], &["etcd", "list"]] {
        let ran = world.run(args).await.expect(1);
        let name = word_after(&ran, "--name ");
        let _ = world.run(&[args, &["--name", &name]].concat()).await.expect(0);
    }
    let ran = world.run(&["status", "dmeo.k8s.example.com"]).await.expect(1);
    let _ = world.run(&["status", &word_after(&ran, "did you mean ")]).await.expect(0);
    let ran = world.run(&["rolling-update", NAME, "--instance-group", "ndoes"]).await.expect(64);
    let _ = world.run(&["rolling-update", NAME, "--instance-group", &word_after(&ran, "did you mean ")]).await.expect(0);
    // Which there are is asked of this cluster, not of any.
    let ran = world.run(&["rolling-update", NAME, "--instance-group", "something-else"]).await.expect(64);
    obey(&world, &ran, "").await;
    let ran = world.run(&["etcd", "restore", "20200101T000000Z-00000000", NAME]).await.expect(1);
    obey(&world, &ran, "").await;
}

/// A command lacks nothing of what was typed to get there, wherever it stands.
#[tokio::test(start_paused = true)]
async fn every_proposed_command_leads_to_the_same_state_and_cluster() {
    let world = World::of(LARGE).await;
    world.create(&SMALL.replace(NAME, SECOND)).await;
    let older = world.spec(&edit(LARGE, "1.34.2", "1.35.4"));
    let mut seen = 0;
    for args in [
        &["update", NAME][..],
        &["update", "-f", &older],
        &["create", "-f", &older],
        &["status", NAME],
        &["validate", NAME],
        &["rolling-update", NAME],
        &["upgrade", NAME, "--to", "1.35.4"],
        &["get", "instances", "nothing.example.com"],
        &["lock", "break", NAME],
        &["recover", NAME],
        &["etcd", "status", NAME],
        &["etcd", "list", NAME],
        &["delete", "cluster", NAME],
    ] {
        let ran = world.run(&[args, &["--state", STATE]].concat()).await;
        for command in proposed(&ran) {
            assert!(command.contains(&format!(" --state {STATE}")), "{command}\n{ran}");
            let is_named = [NAME, " -f ", "get clusters", "create cluster"].iter().any(|name| command.contains(name));
            assert!(is_named, "{command}\n{ran}");
            let fits = |line: &str| line.len() <= 80 || line.trim_start().starts_with(['k', '`']);
            assert!(ran.err.lines().filter(|line| line.contains(&command)).all(fits), "{ran}");
            seen += 1;
        }
    }
    assert!(seen > 9, "{seen}");
}

#[test]
fn every_verb_names_every_cluster() {
    for name in NAMES {
        for verb in Suggest::ALL {
            let suggestion = match verb {
                Suggest::Adopt | Suggest::BundleCreate | Suggest::GetClusters | Suggest::Reconcile => continue,
                Suggest::Bake | Suggest::CreateGroup | Suggest::DeleteGroup | Suggest::DeleteInstance => {
                    verb.of(name).operand("nodes")
                }
                Suggest::EditGroup | Suggest::EtcdRestore | Suggest::Logs | Suggest::Ssh => verb.of(name).operand("nodes"),
                Suggest::Scale => verb.of(name).operand("nodes").option("--count", 2),
                Suggest::EtcdImport => verb.of(name).operand(STATE),
                Suggest::StateCopy | Suggest::StateMove => verb.of(name).option("--to", STATE),
                Suggest::Upgrade => verb.of(name).option("--to", "1.35"),
                _ => verb.of(name),
            };
            let line = unmarked(&suggestion.to_string());
            let cli = Cli::try_parse_from(line.split(' ')).unwrap_or_else(|error| panic!("{line}: {error}"));
            let named = cli.command.cluster().or(cli.global.name.as_deref());
            assert!(named == Some(name) || *verb == Suggest::GetGroups, "{line}: {named:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_dry_run_suggests_works_for_any_name_beside_another_cluster() {
    // Only its state, because the nodes in memory have one etcd.
    let other = World::of(SMALL).await.dump().await;
    // No spec may have the name `cluster`.
    for name in thin(NAMES.into_iter().filter(|name| *name != "cluster")) {
        let world = World::new();
        let _ = world.run(&["create", "-f", &world.starter(name).await, "--yes"]).await.expect(0);
        world.restore(&other).await;
        let lines =
            ["update --set tags.a=b", "scale nodes --count 2", "create ig more", "delete ig nodes", "edit --set tags.a=b"];
        let others = ["status", "stop", "rolling-update --all", "etcd snapshot", "etcd defrag", "certs status", "delete cluster"];
        for line in lines.into_iter().chain(others) {
            let ran = world.run_alone(&Vec::from_iter(line.split(' ').chain(["--name", name]))).await.expect(0);
            assert!(!ran.suggestions.is_empty(), "{ran}");
            // A person chooses the place of a copy, and `states::backups` has the second store for it.
            for suggestion in ran.suggestions.iter().filter(|one| !one.contains("file://DIR")) {
                let _ = run_in_fork(&world, &shlex::split(suggestion).unwrap()).expect(0).silent_about(NAME);
            }
        }
    }
}
