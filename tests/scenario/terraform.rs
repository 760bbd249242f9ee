//! Hosts from Terraform's outputs, and the module that `export terraform` writes.

use crate::support::racks::rack;
use crate::support::world::{PRIVATE, SMALL, World, edit, write};

const GROUP: &str = "[[instance_group]]\nname = 'nodes'\nrole = 'node'\nhosts_from = 'outputs.json#workers'\n";

async fn create(world: &World, outputs: &str) -> crate::support::world::Ran {
    write(&world.home.path().join("clusters/outputs.json"), outputs.as_bytes());
    world.run(&["create", "-f", &world.spec(&(rack("", &[], &[1], &[]) + GROUP)), "--yes"]).await
}

fn outputs(value: &str) -> String {
    format!(r#"{{"workers": {{"sensitive": false, "type": "dynamic", "value": {value}}}}}"#)
}

#[tokio::test(start_paused = true)]
async fn each_form_of_an_output_gives_the_same_hosts() {
    for value in [
        r#"{"h2": "10.1.0.2", "h3": "10.1.0.3"}"#,
        r#"{"h2": {"address": "10.1.0.2", "port": 22, "zone": null}, "h3": {"address": "10.1.0.3"}}"#,
        r#"[{"name": "h2", "address": "10.1.0.2"}, {"name": "h3", "address": "10.1.0.3", "labels": {}}]"#,
    ] {
        let world = World::new();
        let _ = create(&world, &outputs(value)).await.expect(0).says(&["3 of 3 nodes joined"]);
        assert_eq!(Vec::from_iter(world.state().hosts.into_keys()), ["nodes.h2", "nodes.h3", "planes.h1"]);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_wrong_output_is_refused_at_its_key() {
    for (text, says) in [
        ("workers = []".to_owned(), "not from `terraform output -json`"),
        (r#"{"worker": {"value": {}}}"#.to_owned(), "it has `worker`"),
        (outputs("{}"), "lists no host"),
        (outputs(r#"["10.1.0.2"]"#), "neither a map"),
        (outputs(r#"{"h2": {"adress": "10.1.0.2"}}"#), "did you mean `address`"),
        (outputs(r#"{"h2": "10.1.0.1"}"#), "a second host has this address"),
    ] {
        let _ = create(&World::new(), &text).await.expect(3).says(&[says, "hosts_from"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_module_has_the_subnets_of_the_spec_and_is_never_overwritten() {
    let world = World::new();
    let out = world.home.path().join("network");
    let export =
        async |spec: &str| world.run(&["export", "terraform", "-f", &world.spec(spec), "--out", out.to_str().unwrap()]).await;
    let lines = export(PRIVATE).await.expect(0).out;
    let module = std::fs::read_to_string(out.join("main.tf")).unwrap();
    assert_eq!((module.matches("  cidr   = ").count(), module.contains("{ \"team\" = \"blue\" }")), (4, true), "{module}");
    let _ = export(PRIVATE).await.expect(0);
    let _ = export(SMALL).await.expect(1).says(&["says something else"]);
    let using = edit(PRIVATE, "nat = \"per-zone\"", &Vec::from_iter(lines.lines()).join(", "));
    let _ = export(&using).await.expect(1).says(&["a VPC that exists"]);
}
