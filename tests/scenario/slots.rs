//! Instance groups whose names end like a zone: each machine counts for its own group only.

use kubewright::plan::document::Document;
use serde_json::Value;

use crate::support::world::*;

const ALIKE: &str = r#"
[[instance_group]]
name = "web"
role = "node"
count = 1
machine_type = "t3.large"
image = "debian-12"

[[instance_group]]
name = "web-us-east-1a"
role = "node"
count = 2
machine_type = "t3.xlarge"
image = "debian-12"
labels = { tier = "edge" }
rolling_update = { on_drain_timeout = "force" }
"#;

fn json(ran: Ran) -> Value {
    serde_json::from_str(&ran.out).unwrap_or_else(|error| panic!("{error}\n{ran}"))
}

#[tokio::test(start_paused = true)]
async fn a_machine_counts_for_its_own_group_only() {
    let spec = format!("{SMALL}{ALIKE}");
    let world = World::of(&spec).await;
    let marks = |slot: &str| world.nodes.marks.lock().unwrap()[&world.instance(slot)].labels.get("tier").cloned();
    assert_eq!(marks("web-us-east-1a-1"), None);
    assert_eq!(marks("web-us-east-1a-us-east-1a-1").as_deref(), Some("edge"));

    let groups = json(world.run(&["get", "instance-groups", "-o", "json"]).await.expect(0));
    let have = |name: &str| groups.as_array().unwrap().iter().find(|group| group["name"] == name).unwrap()["have"].clone();
    assert_eq!([have("web"), have("web-us-east-1a")], [1, 2]);
    let status = json(world.run(&["status", "-o", "json"]).await.expect(0));
    let joined = |name: &str| {
        let groups = status["machines"].as_array().unwrap();
        groups.iter().find(|group| group["group"] == name).unwrap()["phases"]["joined"].clone()
    };
    assert_eq!([joined("web"), joined("web-us-east-1a")], [1, 2]);

    // One of the second group goes: that is told below its own heading, and by its own rule.
    let fewer = world.spec(&edit(&spec, "count = 2", "count = 1"));
    let shown = world.run(&["update", "-f", &fewer]).await.expect(0);
    let (web, edge) = shown.out.split_once("instance group web-us-east-1a").unwrap();
    assert!(web.contains("instance group web ") && !web.contains("web-us-east-1a-us-east-1a-2"), "{shown}");
    assert!(edge.contains("- web-us-east-1a-us-east-1a-2"), "{shown}");
    let plan = Document::read(world.run(&["update", "-f", &fewer, "-o", "json"]).await.expect(0).out.as_bytes()).unwrap().plan;
    let drain = plan.actions.iter().find(|action| action.id.starts_with("drain ")).unwrap();
    assert!(drain.details.iter().any(|line| line.contains("PodDisruptionBudgets")), "{drain:#?}");
    let _ = world.run(&["update", "-f", &fewer, "--yes"]).await.expect(0);
    let _ = world.settled().await;

    // The whole second group goes, and not below the heading of the first.
    let without = world.spec(&edit(
        &edit(&spec, "count = 2", "count = 1"),
        &ALIKE[ALIKE.rfind("\n[[").unwrap()..].replace("count = 2", "count = 1"),
        "",
    ));
    let shown = world.run(&["update", "-f", &without]).await.expect(0);
    let web = shown.out.lines().find(|line| line.contains("instance group web ")).unwrap();
    assert!(web.ends_with("unchanged"), "{shown}");

    // A machine that is replaced, of which nothing but the text of its slot is left meanwhile.
    let larger = world.spec(&edit(&edit(&spec, "count = 2", "count = 1"), "t3.xlarge", "t3.2xlarge"));
    let _ = world.run(&["update", "-f", &larger, "--yes"]).await.expect(0);
    let _ = world.lose("web-us-east-1a-us-east-1a-1", Loss::Terminated);
    let _ = world.run(&["rolling-update", "--instance-group", "web-us-east-1a", "--yes"]).await.expect(0);
    let slots: Vec<String> = world.state().nodes.into_keys().filter(|slot| slot.starts_with("web-")).collect();
    assert_eq!(slots, ["web-us-east-1a-1", "web-us-east-1a-us-east-1a-2"]);
    let _ = world.settled().await.silent_about("behind");
}
