//! Clusters that released versions made (`tests/released`): whoever updates kubewright finds them as they were, and has nothing to do.

mod drains;
mod exports;
mod fixtures;
mod formats;
mod scaled;
mod unfinished;

use std::collections::{BTreeMap, BTreeSet};

use clap::CommandFactory as _;
use kubewright::cloud::calls::{CALLS, OPTIONAL};
use kubewright::cloud::fake::Fault;
use kubewright::plan::document::Document;
use kubewright::recorded::{Node, State};
use serde_json::Value;

use crate::support::size::is_sampled;
use crate::support::sweep::{sample, thin};
use crate::support::world::*;
use fixtures::restore_released;
pub use fixtures::{files, folder, released};

/// What a plan may want of a cluster that an earlier version has finished: how the action's id begins, and why it was put right. **This is the one
/// place for it.** New machines are never right, nor is one that is behind.
const PUT_RIGHT: &[(&str, &str)] = &[
    (
        "add-ons ",
        "cluster-autoscaler did not balance groups, pods with a role and a repeated variable were denied, and controllers had too many rights",
    ),
    ("rules security-group/control-plane", "control-plane nodes took nothing from other machines but what was listed"),
    ("permissions ", "the cloud controller lacked actions that ELB calls in its name, and the EBS driver reached other clusters"),
    ("publish oidc-provider/", "the discovery document lacked the claims aud and iat"),
    ("bootstrap-data ", "new machines of Auto Scaling groups ran the steps of the earlier version"),
    ("create launch-template/", RENEWED),
    ("delete launch-template/", RENEWED),
    ("switch auto-scaling-group/", RENEWED),
    ("update auto-scaling-group/", RENEWED),
    ("maintain ", "security updates were held back for good, and certificates ended after a year"),
    ("rules security-group/node", "NodePorts and pods on the host network of other machines could not be reached"),
];

const RENEWED: &str = "launch templates had the earlier programs, and left tags in the instance metadata to the account";

/// Calls that the policy of a released version lacks and a command may need all the same: only for what that version could not do.
const ONLY_FOR_WHAT_IS_NEW: &[(&str, &str)] = &[
    ("ec2:StopInstances", "stop"),
    ("ec2:StartInstances", "start"),
    ("ec2:RebootInstances", "repair, which does without it"),
    ("ec2:DescribeVpcAttribute", "clusters in a VPC that exists"),
    ("route53:AssociateVPCWithHostedZone", "clusters in a private hosted zone"),
    ("route53:DisassociateVPCFromHostedZone", "clusters in a private hosted zone"),
];

/// One folder each.
pub const CLUSTERS: [&str; 12] = [
    "0.1.0/public",
    "0.1.0/private",
    "e871d52/features",
    "e871d52/hosts",
    SCALED,
    STOPPED,
    "af822eb7/dual-stack",
    "af822eb7/moved",
    "af822eb7/adopted",
    "0.2.0/repaired",
    "0.3.0/restricted",
    "0.4.0/surging",
];
const SCALED: &str = "5f9f559/scaled";
const STOPPED: &str = "5f9f559/stopped";

/// What people type who have such a cluster, with the exit code. `HOME` is their home, `SPEC` a spec of its name, `OTHER` of another one.
const COMMANDS: &[(&[&str], u8)] = &[
    (&["version"], 0),
    (&["schema"], 0),
    (&["completion", "bash"], 0),
    (&["get", "clusters"], 0),
    (&["get", "instance-groups"], 0),
    (&["get", "instances"], 0),
    (&["get", "spec"], 0),
    (&["edit", "cluster"], 0),
    (&["history"], 0),
    // That spec is not one of hosts.
    (&["adopt", "-f", "SPEC", "--yes"], 5),
    (&["diff"], 0),
    (&["rollback", "--to", "1"], 0),
    (&["scale", "unknown", "--count", "2"], 64),
    (&["update", "--set", "kubelet.maxPods=60"], 0),
    (&["dump", "--out", "HOME/dump.tar.zst"], 0),
    // Machines in memory have no SSH server.
    (&["ssh", "unknown"], 64),
    (&["logs", "unknown"], 64),
    (&["proxy", "--port", "0"], 1),
    // That is no Auto Scaling group.
    (&["bake", "control-plane"], 64),
    (&["export", "karpenter", "control-plane"], 64),
    (&["status"], 0),
    (&["lock", "status"], 0),
    (&["validate"], 0),
    (&["repair", "--yes"], 0),
    (&["export", "kubeconfig"], 0),
    (&["export", "iam-policy", "-o", "json"], 0),
    (&["render", "--out", "HOME/rendered"], 0),
    (&["certs", "status"], 0),
    (&["certs", "renew"], 0),
    (&["certs", "renew", "--yes"], 0),
    (&["certs", "rotate", "encryption-key"], 0),
    (&["certs", "rotate", "encryption-key", "--yes"], 0),
    (&["etcd", "list"], 0),
    (&["etcd", "status"], 0),
    (&["update"], 0),
    (&["apply"], 0),
    (&["outdated", "-f", "OTHER"], 0),
    (&["update", "--yes"], 0),
    (&["rolling-update"], 0),
    (&["rolling-update", "--yes"], 0),
    (&["upgrade", "--to", "VERSION"], 0),
    (&["etcd", "defrag"], 0),
    (&["etcd", "defrag", "--yes"], 0),
    (&["etcd", "snapshot"], 0),
    (&["etcd", "import", "file:///backup"], 0),
    (&["etcd", "restore", "latest"], 0),
    (&["etcd", "restore", "latest", "--yes"], 0),
    (&["lock", "break", "--yes"], 0),
    // This world has only one store.
    (&["state", "move", "--to", "s3://other"], 5),
    (&["state", "copy", "--to", "s3://other"], 5),
    (&["state", "activate"], 5),
    // Its state can be read, and it exists.
    (&["recover"], 1),
    (&["create", "cluster", "-f", "SPEC"], 1),
    (&["create", "cluster", "-f", "OTHER"], 0),
    // An adopted cluster is protected.
    (&["update", "--set", "prevent_destroy=false", "--yes"], 0),
    (&["delete", "cluster", NAME], 0),
    (&["delete", "cluster", NAME, "--yes"], 0),
];

async fn type_it(world: &World, args: &[&str]) -> Ran {
    let home = world.home.path().to_str().unwrap();
    let name = if args.contains(&"OTHER") { "other.k8s.example.com" } else { NAME };
    let spec = world.spec(&SMALL.replace(NAME, name));
    let version = world.state().model.kubernetes.to_string();
    let args: Vec<String> = args
        .iter()
        .map(|word| word.replace("VERSION", &version).replace("HOME", home).replace("SPEC", &spec).replace("OTHER", &spec))
        .collect();
    world.run(&args.iter().map(String::as_str).collect::<Vec<_>>()).await
}

#[test]
fn every_command_is_among_those_that_are_tried() {
    fn leaves(command: &clap::Command, above: &str, found: &mut BTreeSet<String>) {
        for below in command.get_subcommands().filter(|below| below.get_name() != "help") {
            let name = format!("{above} {}", below.get_name()).trim().to_owned();
            if below.has_subcommands() {
                leaves(below, &name, found);
            } else {
                found.insert(name);
            }
        }
    }
    let mut all = BTreeSet::new();
    leaves(&kubewright::cli::args::Cli::command(), "", &mut all);
    assert!(all.len() > 15, "{all:?}");
    // It reads neither a store nor an account.
    all.remove("bundle create");
    all.remove("import kops");
    all.remove("import kubeadm");
    all.remove("export terraform");
    // It prints a key; `plugin` tries it on these clusters.
    all.remove("export credential");
    // It needs each cluster's own file, which the next test gives it.
    all.remove("reconcile");
    // Their exit codes depend on the platform; `power` and a test below try them on these clusters.
    all.retain(|name| !["stop", "start", "unmanage"].contains(&name.as_str()));
    all.retain(|name| !COMMANDS.iter().any(|(args, _)| format!("{} ", args.join(" ")).starts_with(&format!("{name} "))));
    assert!(all.is_empty(), "not tried on clusters of released versions: {all:?}");
}

#[tokio::test(start_paused = true)]
async fn reconcile_drains_no_machine_of_a_released_cluster() {
    for of in CLUSTERS {
        let world = released(of).await;
        let (model, home) = (world.state().model, world.home.path());
        write(&home.join(".ssh/id_ed25519.pub"), model.ssh.public_key.as_bytes());
        write(&home.join(".lab/bundle/VERSION"), format!("v{}\n", model.kubernetes).as_bytes());
        let file = world.spec(&world.enter("get spec").await.out);
        let ran = world.enter(&format!("reconcile -f {file} --yes --wait 1s -o json")).await;
        let _ = ran.expect(0).says(&["\"drains\": []"]).silent_about("stage: rolling-update");
    }
}

#[tokio::test(start_paused = true)]
async fn only_those_on_hosts_are_left_to_kubeadm() {
    for of in CLUSTERS {
        let world = released(of).await;
        let (before, is_on_hosts) = (world.dump().await, !world.state().hosts.is_empty());
        let code = if is_on_hosts { 0 } else { 5 };
        let _ = world.run(&["unmanage", NAME]).await.expect(code);
        assert!(world.dump().await == before, "{of}: the dry run wrote");
        let _ = world.run(&["unmanage", NAME, "--yes"]).await.expect(code);
        assert_eq!(world.run(&["get", "clusters"]).await.expect(0).out.contains(NAME), !is_on_hosts, "{of}");
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_behind_and_nothing_is_planned_but_what_was_put_right() {
    let mut needed: BTreeSet<&(&str, &str)> = BTreeSet::new();
    for of in CLUSTERS {
        let world = released(of).await;
        let (stored, before) = (world.dump().await, world.state());
        let ran = world.run(&["update", "-o", "json"]).await.expect(0);
        let plan = Document::read(ran.out.as_bytes()).unwrap().plan;
        assert!(
            plan.behind.is_empty() && plan.errors.is_empty() && plan.drift.is_empty() && plan.dead.is_empty(),
            "{of}: {plan:#?}"
        );
        for action in &plan.actions {
            let reason = PUT_RIGHT.iter().find(|(begins, _)| action.id.starts_with(begins));
            assert!(reason.is_some(), "{of}: a newer version alone wants this: {action:#?}");
            needed.extend(reason);
        }
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        let _ = world.settled().await;
        let [old, new] = [&stored, &world.dump().await]
            .map(|store| serde_json::from_slice::<Value>(&store[&format!("{NAME}/state.json")]).unwrap());
        assert_eq!(new["format"], old["format"], "{of}: a pinned runner of that release is locked out");
        let after = world.state();
        let machines = |state: &State| {
            let node = |node: &Node| Node { upkeep: 0, ..node.clone() };
            state.nodes.iter().map(|(slot, of)| (slot.clone(), node(of))).collect::<Vec<_>>()
        };
        assert_eq!(machines(&after), machines(&before), "{of}");
        assert_eq!((after.revision, after.applied, &after.images), (before.revision, before.applied, &before.images), "{of}");
        let made: Vec<String> = changes(&world.cloud.log())
            .into_iter()
            .filter(|call| call.contains("Instances") && call != "ec2:StartInstances")
            .collect();
        assert!(made.is_empty(), "{of}: {made:?}");
        let rest = |stored: &BTreeMap<String, Vec<u8>>| {
            let kept = stored.iter().filter(|(key, _)| !key.contains("/state.json") && !key.ends_with("/last-run.json"));
            kept.map(|(key, bytes)| (key.clone(), bytes.clone())).collect::<BTreeMap<_, _>>()
        };
        assert!(rest(&world.dump().await) == rest(&stored), "{of}: revisions, keys or snapshots changed");
    }
    assert_eq!(needed.len(), PUT_RIGHT.len(), "no cluster needs some of PUT_RIGHT any more: {needed:?} do");
}

/// Runs all commands on all clusters in an account that refuses some calls; gives what was refused, and all that was said.
async fn all_commands(version: &str, refuses: impl Fn(&str) -> bool + Clone + Send + 'static) -> (BTreeSet<String>, String) {
    let (mut refused, mut said) = (BTreeSet::new(), String::new());
    for of in CLUSTERS.into_iter().filter(|of| of.starts_with(version)) {
        let world = released(of).await;
        let refuses = refuses.clone();
        let hits = refuses.clone();
        world.cloud.fail_with(move |call| {
            refuses(&call.action)
                .then(|| Fault::refused("UnauthorizedOperation", "You are not authorized to perform this operation."))
        });
        for (args, code) in COMMANDS {
            said += &flat(&type_it(&world, args).await.expect(*code).to_string());
        }
        refused.extend(world.cloud.log().into_iter().map(|call| call.action).filter(|action| hits(action)));
    }
    // Some reads are made only by a delete that has no state.
    let world = World { cloud: World::of(crate::support::world::SMALL).await.cloud, ..World::new() };
    let refuses_here = refuses.clone();
    world.cloud.reset_log();
    world.cloud.fail_with(move |call| refuses_here(&call.action).then(|| Fault::refused("AccessDenied", "no")));
    said += &flat(&world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).to_string());
    refused.extend(world.cloud.log().into_iter().map(|call| call.action).filter(|action| refuses(action)));
    // Some reads are made only before a cluster moves into a VPC of others.
    let world = World::new();
    crate::support::beside::their_network(&world.cloud);
    let hits = refuses.clone();
    let is_new = move |action: &str| ONLY_FOR_WHAT_IS_NEW.iter().any(|(name, _)| *name == action);
    world.cloud.fail_with(move |call| {
        (refuses(&call.action) && !is_new(&call.action)).then(|| Fault::refused("UnauthorizedOperation", "no"))
    });
    let spec = world.spec(include_str!("../../clusters/existing-vpc.toml"));
    said += &flat(&world.run(&["create", "-f", &spec]).await.expect(0).to_string());
    refused.extend(world.cloud.log().into_iter().map(|call| call.action).filter(|action| hits(action)));
    (refused, said)
}

#[tokio::test(start_paused = true)]
async fn the_policy_of_a_released_version_stays_enough_for_every_command() {
    let allowed = allowed_by("0.1.0");
    for call in CALLS.iter().filter(|call| !allowed.contains(&call.name())) {
        let is_known = OPTIONAL.iter().any(|(optional, _)| *optional == *call)
            || matches!(call.grant, kubewright::cloud::calls::Grant::Apart(_))
            || ONLY_FOR_WHAT_IS_NEW.iter().any(|(name, _)| *name == call.name());
        assert!(is_known, "{}: released policies lack it; is it OPTIONAL, or for something new?", call.name());
    }
    for version in thin(["0.1.0", "e871d52", "5f9f559", "af822eb7", "0.2.0", "0.3.0", "0.4.0"]) {
        let allowed = allowed_by(version);
        let _ = all_commands(version, move |action| !allowed.contains(action)).await;
    }
}

/// The actions of all policies that a version came with.
fn allowed_by(version: &str) -> BTreeSet<String> {
    let policies = files(&folder(version)).into_iter().filter(|(name, _)| name.starts_with("iam-policy"));
    let statements =
        policies.flat_map(|(_, text)| serde_json::from_slice::<Value>(&text).unwrap()["Statement"].as_array().unwrap().clone());
    statements
        .flat_map(|one| one["Action"].as_array().unwrap().clone())
        .map(|action| action.as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn the_spec_of_a_released_cluster_is_not_a_new_revision() {
    for of in &CLUSTERS[2..] {
        let world = released(of).await;
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        let spec = world.home.path().join("clusters/spec.toml");
        std::fs::copy(folder(of).join("store").join(NAME).join("spec.toml"), &spec).unwrap();
        let _ = world.run(&["update", "-f", spec.to_str().unwrap(), "--detailed-exitcode"]).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_read_that_is_optional_makes_the_answer_poorer_and_no_command_fail() {
    let reads = Vec::from_iter(sample(OPTIONAL));
    // A pass runs every command on every released cluster, so the sample's reads are refused in one pass.
    for batch in reads.chunks(if is_sampled() { reads.len() } else { 1 }) {
        let names = BTreeSet::from_iter(batch.iter().map(|(call, _)| call.name()));
        let (refused, said) = all_commands("", move |action| names.contains(action)).await;
        for (call, missing) in batch {
            let name = call.name();
            assert!(refused.contains(&name), "{name}: no command asks for it");
            assert!(said.contains(&name) && said.contains(missing), "{name}: nobody is told that {missing}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_is_shown_and_applied_or_refused_in_the_ordinary_words() {
    let of = "0.1.0/private";
    let world = released(of).await;
    let before = world.state().nodes.len();
    let (plan, spec) = (folder(of).join("more.plan.json"), std::fs::read_to_string(folder(of).join("more.toml")).unwrap());
    let spec = world.spec(&spec);
    let args = ["update", "--plan", plan.to_str().unwrap(), "-f", &spec];
    let ran = world.run(&[&args[..], &["--yes"]].concat()).await;
    if ran.code != 0 {
        // Another version, or one that sees more of the account than the one that made the plan.
        let _ = ran.expect(5).says(&["nothing was changed", "--plan-out"]);
        let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0);
    }
    assert_eq!(world.state().nodes.len(), before + 1, "one more worker");
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_state_is_recovered_from_the_tags_that_a_released_version_set() {
    // The other one's spec names files that only its creator has.
    for of in [CLUSTERS[1]] {
        let world = released(of).await;
        let before = world.state();
        let gone = world.dump().await.into_keys().filter(|key| key.contains("state.json"));
        for key in gone {
            kubewright::store::Objects::delete(world.memory(), &key, kubewright::store::Condition::Always).await.unwrap();
        }
        let _ = world.run(&["recover", NAME, "--yes"]).await.expect(0);
        let _ = world.run(&["update", "--yes"]).await.expect(0);
        let after = world.state();
        assert_eq!((&after.uid, after.resources.len()), (&before.uid, before.resources.len()), "{of}");
        assert_eq!(after.nodes.keys().collect::<Vec<_>>(), before.nodes.keys().collect::<Vec<_>>(), "{of}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_a_released_version_stopped_starts_with_its_machines() {
    let world = restore_released(STOPPED).await;
    let machines = || Vec::from_iter(world.state().nodes.into_values().map(|node| node.instance));
    let before = machines();
    let _ = world.run(&["status"]).await.expect(0).says(&["the cluster is stopped"]);
    let _ = world.run(&["start", "--yes"]).await.expect(0).says(&["2 nodes Ready"]);
    assert_eq!(machines(), before);
}

#[tokio::test(start_paused = true)]
async fn a_trial_that_a_released_version_began_is_aborted_or_finished() {
    for (flag, version) in [("--abort", "1.33.4"), ("--finish", "1.34.3")] {
        let world = released("0.2.0/trial").await;
        assert!(world.state().trial.is_some());
        let _ = world.run(&["upgrade", flag, "--yes"]).await.expect(0);
        let state = world.state();
        assert_eq!((state.trial, state.model.kubernetes.to_string()), (None, version.into()));
    }
}
