//! What else releases left with their users: the stacks of `export iam-policy`, and the pointer of a moved state.

use std::collections::BTreeSet;

use kubewright::cloud::fake::Fault;
use serde_json::Value;

use super::fixtures::{files, folder};
use crate::scenario::desk::Desk;
use crate::support::sweep::thin;
use crate::support::world::{NAME, World};

/// The actions of the operator's policies. Only the lab's simulator judges resources and conditions.
pub fn list_actions(stack: &str) -> BTreeSet<String> {
    let stack: Value = serde_json::from_slice(&std::fs::read(folder(stack)).unwrap()).unwrap();
    let policies = stack["Resources"].as_object().unwrap().iter().filter(|(kind, _)| !kind.starts_with("boundary"));
    let statements = policies.flat_map(|(_, policy)| policy["Properties"]["PolicyDocument"]["Statement"].as_array().unwrap());
    statements.flat_map(|one| one["Action"].as_array().unwrap()).map(|action| action.as_str().unwrap().to_owned()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_was_deployed_stays_enough_from_create_to_delete() {
    let stacks = [("stack-dev.json", "dev"), ("stack-production.json", "prod.k8s.example.com")];
    for (version, (stack, name)) in
        thin(["af822eb7", "0.2.0", "0.3.0", "0.4.0"].into_iter().flat_map(|version| stacks.map(|one| (version, one))))
    {
        let (desk, allowed) = (Desk::new(), list_actions(&format!("{version}/{stack}")));
        desk.world.cloud.fail_with(move |call| (!allowed.contains(&call.action)).then(|| Fault::refused("AccessDenied", "no")));
        let create = match name {
            "dev" => "create cluster dev --zones us-east-1a".into(),
            _ => format!("create cluster -f {}", desk.world.spec(include_str!("../../../clusters/production.toml"))),
        };
        for command in [&create, "update --set prevent_destroy=false", "rolling-update --all", &format!("delete cluster {name}")]
        {
            let _ = desk.run(&format!("{command} --yes")).await.expect(0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_pointer_of_a_moved_state_names_the_new_place() {
    let world = World::new();
    world.restore(&files(&folder("af822eb7/moved/former"))).await;
    let before = world.dump().await;
    let _ = world.run(&["get", "clusters"]).await.expect(0).says(&["moved"]);
    for command in [&["update", NAME, "--yes"][..], &["delete", "cluster", NAME, "--yes"]] {
        let _ = world.run(command).await.expect(1).says(&["--state s3://two"]);
    }
    assert_eq!(world.dump().await, before);
}
