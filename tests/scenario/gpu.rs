//! Groups with `gpu`.

use kubewright::task::NodeTask;

use crate::support::beside::scaled;
use crate::support::edits::Spec;
use crate::support::racks::rack;
use crate::support::world::{SMALL, World, changes, edit};

const GPU: &str = "gpu = 'nvidia'\n";

fn list_tasks(world: &World) -> Vec<NodeTask> {
    world.nodes.inner.tasks().into_iter().map(|(task, _)| task).collect()
}

#[tokio::test(start_paused = true)]
async fn running_instances_and_hosts_gain_and_lose_it() {
    for spec in [edit(SMALL, "t3.large", "g4dn.xlarge"), rack("", &[], &[1], &[4])] {
        let world = World::of(&spec).await;
        for (text, sign) in [(format!("{spec}{GPU}"), '+'), (spec, '-')] {
            let before = list_tasks(&world).len();
            let lines = ["gpu: nvidia", "label kubewright.io/gpu", "taint nvidia.com/gpu", "instance_group.gpu"];
            let lines = lines.map(|line| format!("{sign} {line}"));
            let _ = world.update(&text).await.says(&lines.each_ref().map(String::as_str)).says(&["restarts containerd"]);
            assert_eq!(list_tasks(&world)[before..], [NodeTask::Configure, NodeTask::Label, NodeTask::Addons]);
            world.cloud.reset_log();
            let _ = world.settled().await.silent_about("rolling-update");
            assert!(!format!("{:?}", world.cloud.log()).contains("DescribeInstanceTypes"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_type_without_a_gpu_is_refused_and_its_instances_are_only_replaced() {
    let world = World::of(SMALL).await;
    let spec = format!("{SMALL}{GPU}");
    world.cloud.reset_log();
    let _ = world.run(&["update", "-f", &world.spec(&spec), "--yes"]).await.expect(5).says(&["t3.large has no NVIDIA GPU"]);
    assert!(changes(&world.cloud.log()).is_empty());

    let before = list_tasks(&world).len();
    let _ = world.update(&edit(&spec, "t3.large", "g4dn.xlarge")).await.says(&["debian-12 lacks NVIDIA's driver"]);
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    assert_eq!(list_tasks(&world)[before..], [NodeTask::Addons]);
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0).says(&["1 created, 1 deleted"]);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_host_changes_its_runtime_first() {
    let spec = rack("", &[], &[1], &[4]);
    let world = World::of(&format!("{spec}runtime = 'cri-o'\n")).await;
    let file = world.spec(&format!("{spec}{GPU}"));
    let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(5).says(&["cannot get `gpu`"]);
    let _ = world.update(&spec).await;
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    let _ = world.update(&format!("{spec}{GPU}")).await.says(&["+ gpu: nvidia"]);
}

#[tokio::test(start_paused = true)]
async fn the_autoscaler_knows_the_node_of_an_empty_group() {
    let spec = edit(&scaled(0, 2), "t3.large", "g4dn.12xlarge") + GPU;
    let world = World::of(&spec).await;
    let mixed = "-@nodes.machine_type; @nodes.machine_types = ['g4dn.12xlarge', 'g4dn.xlarge']";
    for (change, wanted) in [
        ("@nodes.scale.max = 3", Some(["4", ":NoSchedule", "nvidia"])),
        (mixed, Some(["1", ":NoSchedule", "nvidia"])),
        ("@nodes.taints = ['nvidia.com/gpu=a:PreferNoSchedule']", Some(["4", "a:PreferNoSchedule", "nvidia"])),
        ("-@nodes.gpu", None),
    ] {
        let _ = world.update(&Spec::parse(&spec).edited(change).unwrap().text()).await;
        let tags = world.cloud.edit(|account| account.scaling.groups.values().next().unwrap().tags.clone());
        let keys = ["resources/nvidia.com/gpu", "taint/nvidia.com/gpu", "label/k8s.amazonaws.com/accelerator"];
        let found = keys.map(|key| tags.get(&format!("k8s.io/cluster-autoscaler/node-template/{key}")).map(String::as_str));
        assert_eq!(found, wanted.map_or([None; 3], |values| values.map(Some)), "{change}");
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_failed_the_check_makes_way_for_another_image() {
    let (world, spec) = (World::new(), edit(SMALL, "t3.large", "g4dn.xlarge") + GPU);
    let slot = "nodes-us-east-1a-1";
    world.nodes.inner.fail_at(NodeTask::Prepare, slot, "gpu", "no driver");
    let _ = world.run(&["create", "cluster", "-f", &world.spec(&spec), "--yes"]).await.expect(7);
    let failed = world.instance(slot);
    world.nodes.inner.fail_at(NodeTask::Prepare, slot, "gpu", "no driver");
    let spec = Spec::parse(&spec).edited("@nodes.image = 'ubuntu-24.04'").unwrap().text();
    let _ = world.run(&["update", "-f", &world.spec(&spec), "--yes"]).await.expect(7);
    let before = list_tasks(&world).len();
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    let _ = world.update(&spec).await;
    assert_eq!(list_tasks(&world)[before..].iter().filter(|task| **task == NodeTask::Prepare).count(), 1);
    assert!(world.state().nodes.values().all(|node| node.instance != failed));
    let _ = world.settled().await;
}
