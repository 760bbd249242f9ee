//! `[dns]`, and clusters without kube-proxy.

use crate::support::world::*;

#[tokio::test(start_paused = true)]
async fn dns_is_set_changed_and_removed_on_the_control_plane_alone() {
    let world = World::of(SMALL).await;
    for (table, line, restarts) in [
        ("replicas = 3", "+ dns.replicas: 3", false),
        ("replicas = 4\nforward.corp = ['10.0.0.2']", "+ dns.forward.\"corp\": 10.0.0.2", true),
        ("", "- dns.replicas: 4", true),
    ] {
        let spec = world.spec(&format!("{SMALL}[dns]\n{table}\n"));
        let plan = world.run(&["update", "-f", &spec]).await.expect(0).says(&[line]).silent_about("nodes-us-east-1a-1");
        let _ = if restarts { plan.says(&["restarts CoreDNS"]) } else { plan.silent_about("restarts") };
        let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn kube_proxy_is_left_out_only_at_creation() {
    let with = format!("{SMALL}[network]\ncni = 'cilium'\n");
    let without = format!("{with}kube_proxy = false\n");
    for (before, after) in [(&with, &without), (&without, &with)] {
        let world = World::of(before).await;
        let _ = world.settled().await;
        let _ = world.run(&["update", "-f", &world.spec(after), "--yes"]).await.says(&["network.kube_proxy cannot be changed"]);
    }
}
