//! Each object of the store is removed, truncated or rolled back, and each resource loses its tags, before each command.
//!
//! The command works, or it names a way back after which it works. It never makes a second resource or other keys.

use std::collections::BTreeMap;
use std::time::Duration;

use kubewright::cloud::fake::World as Account;
use kubewright::observed::Tags;

use crate::support::beside::{balanced, scaled, tenant, their_network, with_pod_roles};
use crate::support::racks::rack;
use crate::support::sweep::{sample, thin};
use crate::support::world::{Loss, NAME, PRIVATE, Ran, SMALL, World, flat, with_etcd_volume};

/// Their number is no multiple of a sample's stride, so a sample has each of them.
const COMMANDS: [&str; 11] = [
    "update --yes",
    "update --set kubelet.maxPods=70 --yes",
    "rolling-update --all --yes",
    "upgrade --to 1.34.9 --yes",
    "repair --yes",
    "validate",
    "etcd snapshot",
    "etcd restore latest --yes",
    "certs renew --yes",
    "certs rotate encryption-key --yes",
    "certs rotate ca --yes",
];

async fn enter(world: &World, line: &str) -> Ran {
    world.run_alone(&Vec::from_iter(line.split(' ').chain(["--name", NAME]))).await
}

/// Types the suggestions of each failure, and then the command again.
async fn run_with_advice(world: &World, command: &str, file: &str) -> Result<(), String> {
    let mut trail = String::new();
    for _ in 0..3 {
        let ran = enter(world, command).await;
        if ran.code == 0 {
            return Ok(());
        }
        trail += &ran.to_string();
        for suggestion in &ran.suggestions {
            let line = suggestion.replace("FILE", file).replace(" --yes", "") + " --yes";
            let next = world.run_alone(&Vec::from_iter(line.split(' ').skip(1))).await;
            if next.code == 0 && line.contains("etcd restore") {
                return Ok(());
            }
            trail += &format!("{line}: {}\n", next.code);
        }
    }
    Err(trail)
}

fn count_resources(world: &World) -> BTreeMap<String, usize> {
    let live = world.cloud.edit(|account| account.instances.values().filter(|one| one.seen.is_live()).count());
    let mut counts = world.shape();
    // An upgrade and a rotation keep the earlier launch template until its machines are gone.
    counts.retain(|kind, _| !kind.contains("template"));
    counts.insert("instance".into(), live);
    counts
}

#[tokio::test(start_paused = true)]
async fn each_object_of_the_store_is_removed_truncated_and_rolled_back() {
    let mut faults = vec![];
    for spec in [SMALL.into(), rack("", &[], &[1], &[2])] {
        let base = World::of(&spec).await;
        let (older, file) = (base.dump().await, base.spec(&format!("kubelet.maxPods = 60\n{spec}")));
        for line in [&format!("update -f {file} --yes"), "etcd snapshot", "certs rotate encryption-key --yes", "etcd snapshot"] {
            let _ = enter(&base, line).await.expect(0);
        }
        let (stored, keys) = (base.dump().await, format!("{NAME}/secrets/pki.json"));
        let damages = stored.iter().flat_map(|(key, bytes)| {
            // A spec that ends before its last group is still valid.
            let end = String::from_utf8_lossy(bytes).rfind("[[instance_group]]").unwrap_or(bytes.len() / 2);
            let rolled_back = older.get(key).filter(|old| *old != bytes).map(|old| (key, "rolled back", Some(old.clone())));
            [(key, "removed", None), (key, "truncated", Some(bytes[..end].to_vec()))].into_iter().chain(rolled_back)
        });
        for ((key, how, bytes), command) in sample(damages.flat_map(|damage| COMMANDS.map(|command| (damage.clone(), command)))) {
            let (world, mut objects) = (base.fork(), stored.clone());
            objects.remove(key);
            objects.extend(bytes.map(|bytes| (key.clone(), bytes)));
            world.restore(&objects).await;
            tokio::time::sleep(Duration::from_secs(3600)).await;
            let ca: serde_json::Value = serde_json::from_slice(&stored[&keys]).unwrap();
            let fault = match run_with_advice(&world, command, &file).await {
                Err(trail) => trail,
                Ok(()) if count_resources(&world) != count_resources(&base) || world.state().nodes.len() != 2 => {
                    "other resources".into()
                }
                Ok(()) if !String::from_utf8_lossy(&world.dump().await[&keys]).contains(&ca["ca.crt"].to_string()) => {
                    "other keys".into()
                }
                Ok(()) => continue,
            };
            faults.push(format!("## {key} is {how} before {command}: {}", flat(&fault)));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

fn list_tags(account: &mut Account) -> Vec<(&String, &mut Tags)> {
    let mut all = vec![];
    macro_rules! add {
        ($($objects:expr => $($field:tt).+;)+) => { $(all.extend($objects.iter_mut().map(|(id, one)| (id, &mut one.$($field).+)));)+ };
    }
    add! {
        account.vpcs => seen.tags;
        account.subnets => tags;
        account.internet_gateways => tags;
        account.nat_gateways => seen.tags;
        account.addresses => tags;
        account.route_tables => tags;
        account.security_groups => tags;
        account.key_pairs => tags;
        account.instances => seen.tags;
        account.roles => tags;
        account.profiles => tags;
        account.providers => tags;
        account.load_balancers => tags;
        account.target_groups => seen.tags;
        account.scaling.groups => tags;
    }
    all.extend(account.scaling.templates.iter_mut().map(|(id, (template, _))| (id, &mut template.tags)));
    all.retain(|(_, tags)| tags.contains_key("kubewright.io/cluster-uid"));
    all
}

#[tokio::test(start_paused = true)]
async fn each_resource_loses_its_tags() {
    let mut faults = vec![];
    for spec in thin([balanced(PRIVATE), with_pod_roles(&scaled(1, 3), &["one"]), with_etcd_volume(&tenant())]) {
        let base = World::new();
        their_network(&base.cloud);
        let empty = count_resources(&base);
        base.create(&spec).await;
        let _ = enter(&base, "etcd snapshot").await.expect(0);
        let stored = base.dump().await;
        let resources = base.cloud.edit(|account| list_tags(account).len());
        // Each resource meets an update and a delete, and the sample thins out the other commands twice.
        let others = sample(sample((0..resources).flat_map(|index| COMMANDS.map(|command| (index, command)))));
        for (index, command) in
            (0..resources).flat_map(|index| [(index, "update --yes"), (index, "delete cluster --yes")]).chain(others)
        {
            let world = base.fork();
            world.restore(&stored).await;
            tokio::time::sleep(Duration::from_secs(3600)).await;
            let tags = world.cloud.edit(|account| std::mem::take(list_tags(account).swap_remove(index).1));
            let wanted = if command.starts_with("delete") { empty.clone() } else { count_resources(&base) };
            let fault = match run_with_advice(&world, command, "").await {
                Err(trail) => trail,
                Ok(()) if count_resources(&world) != wanted => format!("{:?}, not {wanted:?}", count_resources(&world)),
                Ok(()) => continue,
            };
            faults.push(format!("## {} has no tags before {command}: {}", tags["kubewright.io/resource"], flat(&fault)));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn a_volume_of_etcd_without_tags_is_named_while_its_instance_shows_it() {
    let world = World::of(&with_etcd_volume(SMALL)).await;
    world.cloud.edit(|account| account.etcd_volumes.values_mut().for_each(|volume| volume.tags.clear()));
    let _ = world.enter("update").await.expect(0).says(&["has lost its tags", "aws ec2 create-tags"]);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_loses_its_state_too_is_not_taken_for_a_new_one() {
    for (spec, data) in [(with_etcd_volume(SMALL), "newer"), (SMALL.into(), "older")] {
        let base = World::of(&spec).await;
        base.nodes.inner.write_etcd(b"older");
        let _ = enter(&base, "etcd snapshot").await.expect(0);
        base.nodes.inner.write_etcd(b"newer");
        let mut stored = base.dump().await;
        stored.retain(|key, _| !key.ends_with("state.json"));

        let untagged = base.fork();
        untagged.restore(&stored).await;
        untagged.cloud.edit(|account| account.instances.values_mut().for_each(|one| one.seen.tags.clear()));
        let _ = enter(&untagged, "recover --yes").await.expect(5).says(&["Value=instance/control-plane-us-east-1a-1"]);

        base.state().nodes.keys().for_each(|slot| drop(base.lose(slot, Loss::Terminated)));
        let terminated = base.fork();
        terminated.restore(&stored).await;
        for line in ["recover --yes", "update --yes", "update --detailed-exitcode"] {
            let _ = enter(&terminated, line).await.expect(0);
        }
        assert_eq!(terminated.nodes.inner.etcd_data("any member"), data.as_bytes());
    }
}
