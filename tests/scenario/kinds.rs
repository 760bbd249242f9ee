//! Every kind of resource and of machine is known to every general command.

use std::collections::BTreeSet;
use std::time::Duration;

use kubewright::change::{Asg, Change};
use kubewright::cloud::fake::Fault;
use kubewright::cost::{Item, usage};
use kubewright::observed::Instance;
use kubewright::store::{Condition, Objects as _};

use crate::support::beside::{balanced, dual_stack, scaled, with_pod_roles};
use crate::support::world::{NAME, PRIVATE, SMALL, World, ZONE, edit};

const GROUPS: &str = "
[repair]
runner = true

[[instance_group]]
name = 'etcd'
role = 'etcd'
count = 1
machine_type = 't3.medium'
image = 'debian-12'

[[instance_group]]
name = 'batch'
role = 'node'
scale = { min = 1, max = 3 }
machine_type = 't3.large'
image = 'debian-12'
";

/// A cluster with all of them, and the account before it. One machine is Karpenter's.
async fn create_everything() -> (World, String) {
    let world = World { cloud: Default::default(), ..World::new() };
    world.cloud.plant_zone(ZONE, true);
    let empty = world.cloud.snapshot();
    world.create(&dual_stack(&with_pod_roles(&balanced(&format!("{PRIVATE}{GROUPS}")), &["one"]))).await;
    let name = format!("batch.{NAME}");
    let instance = world.cloud.edit(|account| account.scaling.groups[&name].members[0].id.clone());
    world.cloud.plant(&Change::Asg { name, edit: Asg::Detach { instance: instance.clone(), shrinks: false } }).unwrap();
    let tags = ["karpenter.sh/nodepool", "aws:ec2:fleet-id"].map(|key| (key.to_owned(), "a".to_owned()));
    world.cloud.edit(|account| account.instances.get_mut(&instance).unwrap().seen.tags.extend(tags));
    for _ in 0..2 {
        let _ = world.enter("status").await;
        tokio::time::sleep(Duration::from_secs(100)).await;
    }
    (world, empty)
}

fn list_running(world: &World) -> Vec<Instance> {
    world.cloud.edit(|account| account.instances.values().map(|one| one.seen.clone()).filter(Instance::runs).collect())
}

async fn lose(world: &World, suffix: &str) {
    for key in world.dump().await.keys().filter(|key| key.ends_with(suffix)) {
        world.memory().delete(key, Condition::Always).await.unwrap();
    }
}

/// The names of an enum's variants, so that a new one fails a test here until the cluster has it.
fn read_variants(source: &str, name: &str) -> BTreeSet<String> {
    let body = source.lines().skip_while(|line| *line != format!("pub enum {name} {{")).skip(1).take_while(|line| *line != "}");
    body.map(|line| first_word(line.trim())).filter(|word| !word.is_empty()).collect()
}

fn first_word(text: &str) -> String {
    text.chars().take_while(char::is_ascii_alphanumeric).collect()
}

#[tokio::test(start_paused = true)]
async fn the_cluster_has_every_kind_and_recover_finds_each() {
    let (world, _) = create_everything().await;
    let state = world.state();
    let mut kinds = BTreeSet::from_iter(state.resources.keys().map(|resource| first_word(&format!("{resource:?}"))));
    // Never recorded. `workloads` and `ingress` have what Kubernetes leaves, and the default group goes with the VPC.
    kinds.extend(["Leftover".into(), "ExternalRecords".into(), "DefaultSecurityGroup".into()]);
    assert_eq!(kinds, read_variants(include_str!("../../src/desired/id.rs"), "ResourceId"));
    let roles = BTreeSet::from_iter(state.model.launches().map(|(group, _)| format!("{:?}", group.role)));
    assert_eq!(roles, read_variants(include_str!("../../src/cluster/role.rs"), "Role"));

    lose(&world, "state.json").await;
    let _ = world.enter(&format!("recover {NAME} --yes")).await.expect(0);
    let recovered = world.state().resources;
    for (resource, record) in state.resources.iter().filter(|(resource, _)| resource.to_string() != "security-group/default") {
        assert_eq!(recovered.get(resource).map(|found| &found.id), Some(&record.id), "{resource}");
    }
}

#[tokio::test(start_paused = true)]
async fn delete_takes_every_kind_with_and_without_the_state() {
    for (has_state, is_stopped) in [(true, false), (true, true), (false, false), (false, true)] {
        let (world, empty) = create_everything().await;
        if is_stopped {
            let _ = world.enter("stop --yes").await.expect(0).says(&["Karpenter's machines (1)"]);
            assert_eq!(list_running(&world), []);
        }
        if !has_state {
            lose(&world, "").await;
        }
        let _ = world.enter(&format!("delete cluster {NAME} --yes")).await.expect(0).says(&["0 remain"]);
        assert_eq!(world.cloud.snapshot(), empty, "state: {has_state}, stopped: {is_stopped}");
    }
}

#[tokio::test(start_paused = true)]
async fn get_the_cost_and_a_restore_know_every_machine() {
    let (world, _) = create_everything().await;
    let (machines, state) = (list_running(&world), world.state());
    let ids = Vec::from_iter(machines.iter().map(|one| one.id.as_str()));
    let _ = world.enter("get instances -o json").await.expect(0).says(&ids);

    let usage = usage(&state.model);
    let billed = |is_meant: fn(&Item) -> bool| {
        usage.iter().filter(|(item, _)| is_meant(item)).map(|(_, hours)| hours / 730.0).sum::<f64>()
    };
    let recorded = |kind: &str| state.resources.keys().filter(|resource| resource.parts().0 == kind).count() as f64;
    assert_eq!(billed(|item| matches!(item, Item::Instance(_))), (machines.len() - 1) as f64, "no spec has Karpenter's");
    assert_eq!(billed(|item| *item == Item::NatGateway), recorded("nat-gateway"));
    assert_eq!(billed(|item| *item == Item::LoadBalancer), recorded("api-load-balancer"));

    // The machines in memory list no Node of these.
    let nodes = machines.iter().filter(|one| one.tags["kubewright.io/role"] != "runner").map(|one| one.id.as_str());
    let unrecorded = Vec::from_iter(nodes.filter(|id| state.nodes.values().all(|node| node.instance != *id)));
    let [reached, lost] = unrecorded[..] else { panic!("{unrecorded:?}") };
    world.nodes.inner.fail_etcd("etcd-register", lost, "no answer");
    let _ = world.enter("etcd snapshot").await.expect(0);
    let _ = world.enter("etcd restore latest --yes").await.expect(0).says(&[&format!("delete instance {lost}")]);
    assert!(world.nodes.inner.etcd_works().contains(&("etcd-register".into(), reached.into())));
    let runner = machines.iter().find(|one| one.tags["kubewright.io/role"] == "runner").unwrap();
    assert!(world.nodes.inner.etcd_works().iter().all(|(_, machine)| *machine != runner.id));
}

#[tokio::test(start_paused = true)]
async fn a_delete_without_the_state_spares_the_roles_of_others_and_says_what_it_may_not_list() {
    let spec = with_pod_roles(SMALL, &["one"]);
    let world = World::of(&edit(&edit(&spec, "name = \"demo.", "name = \"other."), "issuers/demo", "issuers/other")).await;
    let theirs = world.cloud.snapshot();
    world.create(&spec).await;
    lose(&world, "").await;
    world.cloud.fail_with(|call| (call.action == "iam:ListRoles").then(|| Fault::refused("AccessDenied", "no")));
    let _ = world.enter(&format!("delete cluster {NAME}")).await.expect(0).says(&["may remain", "iam:ListRoles"]);
    world.cloud.clear_faults();
    let _ = world.enter(&format!("delete cluster {NAME} --yes")).await.expect(0);
    assert_eq!(world.cloud.snapshot(), theirs);
}

#[tokio::test(start_paused = true)]
async fn processes_that_were_suspended_by_hand_are_reported_and_stay_so() {
    let (world, name) = (World::of(&scaled(1, 2)).await, format!("nodes.{NAME}"));
    for process in ["Terminate", "HealthCheck", "ReplaceUnhealthy"] {
        world.cloud.plant(&Change::Asg { name: name.clone(), edit: Asg::Suspend(process.into()) }).unwrap();
        let _ = world.enter("update --yes").await.expect(0).says(&[&format!("{process} is suspended"), "resume-processes"]);
    }
    let _ = world.enter("status").await.says(&["3 changes by hand left alone"]);
}
