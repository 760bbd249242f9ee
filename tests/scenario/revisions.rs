//! Commands that edit the stored spec, and those that look at its revisions.

use crate::support::racks::rack;
use crate::support::world::{NAME, SMALL, World, edit, write};

async fn stored(world: &World) -> String {
    world.run(&["get", "spec"]).await.expect(0).out
}

#[tokio::test(start_paused = true)]
async fn each_way_to_set_a_key_keeps_the_rest_of_the_text_and_is_a_dry_run_first() {
    let spec = edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 1  # for now\nmachine_type = \"t3.large\"");
    for command in [
        "scale nodes --count 3",
        "edit ig nodes --set count=3",
        "edit cluster --set instance_group.nodes.count=3",
        "update --set instance_group.nodes.count=3",
    ] {
        let world = World::of(&spec).await;
        let before = world.everything().await;
        let planned = world.run(&Vec::from_iter(command.split(' '))).await.expect(0);
        let planned = planned.says(&["1 -> 3", "in instance_group \"nodes\": count = 3"]);
        assert_eq!(world.everything().await, before, "{command}");
        let printed = planned.err.rsplit("kubewright ").next().unwrap();
        let _ = world.run(&Vec::from_iter(printed.split_whitespace())).await.expect(0);
        assert_eq!(stored(&world).await, edit(&spec, "count = 1  #", "count = 3  #"), "{command}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_wrong_edit_changes_nothing() {
    let world = World::of(SMALL).await;
    let before = world.everything().await;
    for (command, code, says) in [
        ("scale node --count 3", 64, "did you mean nodes?"),
        ("scale control-plane --count 2", 3, "<stored spec, edited>"),
        ("edit ig nodes --set cont=3", 64, "did you mean `count`?"),
        ("edit ig nodes --unset machine_type", 3, "machine_type"),
        ("update --set network.cidr=10.9.0.0/16", 5, "cannot be changed"),
        ("update --set name=other.k8s.example.com", 5, "not for demo"),
        ("rollback", 5, "no earlier revision"),
        ("rollback --to 7", 1, "7"),
    ] {
        let _ = world.run(&Vec::from_iter(command.split(' ').chain(["--yes"]))).await.expect(code).says(&[says]);
    }
    assert_eq!((world.cloud.snapshot(), world.state().revision), (before.0, 1));
    let world = World::of(&rack("", &[], &[1], &[2])).await;
    let _ = world.run(&["scale", "nodes", "--count", "2"]).await.expect(1).says(&["has hosts"]);
}

#[tokio::test(start_paused = true)]
async fn files_of_the_stored_spec_need_not_be_there() {
    let spec =
        edit(SMALL, "\n[ssh]", "patches = [{ target = 'kubeletconfiguration', kind = 'merge', file = 'patch.yaml' }]\n[ssh]");
    let world = World::of(&spec).await;
    write(&world.home.path().join("clusters/patch.yaml"), b"maxPods: 1\n");
    let _ = world.run(&["scale", "nodes", "--count", "2", "--yes"]).await.expect(0).silent_about("patches");
}

#[tokio::test(start_paused = true)]
async fn history_diff_and_rollback_follow_three_edits() {
    let world = World::of(SMALL).await;
    let _ = world.run(&["scale", "nodes", "--count", "2", "--yes"]).await.expect(0);
    let _ = world.run(&["update", "--set", "tags.team=blue", "--yes"]).await.expect(0);
    let _ = world.run(&["upgrade", "--to", "1.34.3", "--yes"]).await.expect(0);
    let _ = world.run(&["history"]).await.expect(0).says(&["ops@build-7 nodes.count", "tags.team", "4 applied"]);
    let listed = world.run(&["history", "--last", "1", "-o", "json"]).await.expect(0).out;
    let listed: Vec<serde_json::Value> = serde_json::from_str(&listed).unwrap();
    assert_eq!((listed.len(), &listed[0]["changed"][0], &listed[0]["by"]), (1, &"kubernetes".into(), &"ops@build-7".into()));
    let _ = world.run(&["diff", "--from", "1", "--to", "2"]).await.expect(0).says(&["-count = 1 +count = 2"]);
    let _ = world.run(&["diff"]).await.expect(0).says(&["--- revision 3 +++ revision 4"]);

    let _ = world.run(&["rollback", NAME, "--to", "1", "--yes"]).await.expect(0).says(&["Kubernetes stays at 1.34.3"]);
    let first = edit(SMALL, "1.34.2", "1.34.3");
    assert_eq!(stored(&world).await, first);
    let _ = world.run(&["diff", "-f", &world.spec(&first)]).await.expect(0).says(&["no difference"]);
    let _ = world.settled().await;
}
