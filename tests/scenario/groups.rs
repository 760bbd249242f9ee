//! `create ig` and `delete ig`.

use crate::support::racks::rack;
use crate::support::world::{SMALL, World};

#[tokio::test(start_paused = true)]
async fn a_group_comes_and_goes_and_the_spec_is_as_before() {
    let world = World::of(SMALL).await;
    for flags in
        ["--role Node --node-count 2 --node-size m5.large", "--set scale.min=2 --set scale.max=3 --set machine_types=m5.large"]
    {
        let before = world.everything().await;
        let _ = world.enter(&format!("create ig large {flags}")).await.expect(0).says(&["create ig large", "--yes"]);
        assert_eq!(world.everything().await, before);
        let _ = world.enter(&format!("create ig large {flags} --yes")).await.expect(0);
        let _ = world.enter("get ig large").await.expect(0).says(&["2 of 2", "m5.large", "debian-12"]);
        let _ = world.enter("delete instancegroup large --yes").await.expect(0);
        let _ = world.enter("get instances -o wide").await.expect(0).silent_about("m5.large");
        assert_eq!(world.enter("get spec").await.out, SMALL);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_group_has_the_containerd_of_the_first_workers() {
    for runtime in ["containerd", "containerd-upstream"] {
        let world = World::of(&crate::scenario::runtimes::with(SMALL, runtime)).await;
        let _ = world.enter("create ig more --yes").await.expect(0);
        assert_eq!(world.state().model.group("more").unwrap().settings.runtime.as_str(), runtime);
    }
}

#[tokio::test(start_paused = true)]
async fn a_mistake_changes_nothing() {
    let (ec2, hosts) = (World::of(SMALL).await, World::of(&rack("", &[], &[1], &[2])).await);
    for (world, command, text) in [
        (&ec2, "create ig nodes", "edit ig nodes"),
        (&ec2, "create ig", "which instance group"),
        (&ec2, "create ig A_b", "A_b"),
        (&ec2, "create ig more --topology private", "takes only"),
        (&ec2, "create ig more --set cont=1", "`count`"),
        (&ec2, "delete ig node", "nodes"),
        (&ec2, "delete ig control-plane", "control-plane"),
        (&ec2, "delete ig nodes --volumes", "not for"),
        (&ec2, "update --set instance_group.more.count=1", "create ig"),
        (&hosts, "create ig more", "hosts"),
    ] {
        let before = world.everything().await;
        assert_ne!(world.enter(&format!("{command} --yes -o json")).await.says(&[text]).code, 0, "{command}");
        assert_eq!(world.everything().await, before, "{command}");
    }
}
