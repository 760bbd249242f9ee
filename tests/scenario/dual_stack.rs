//! `[network.ipv6]` on hosts.

use kubewright::apply::{Addresses, NodeInputs, fleet_of};
use kubewright::inspect::Query;
use kubewright::pki::Pki;
use kubewright::recipe::script_of;
use kubewright::task::NodeTask;

use crate::support::racks::rack;
use crate::support::world::*;

fn dual_stack(keys: &str) -> String {
    let table = if keys.contains("network.ipv6") { "" } else { "network.ipv6 = {}" };
    rack(&format!("network.cni = 'flannel'\n{table}\n{keys}"), &[], &[1], &[4])
}

#[tokio::test(start_paused = true)]
async fn bad_ranges_and_settings_are_refused_at_their_line() {
    let world = World::new();
    for (line, told) in [
        ("network.ipv6.pods = '10.0.0.0/16'", "is not an IPv6 CIDR"),
        ("network.ipv6.pods = 'fd00::1/56'", "inside the network \"fd00::/56\""),
        ("network.ipv6.pods = 'fd00::/47'", "too wide; use /48 to /64"),
        ("network.ipv6.pods = 'fd00::/65'", "too narrow"),
        ("network.ipv6.pods = 'fd00::/64'", "only 1 of 2 machines"),
        ("network.ipv6.pods = 'fe80::/56'", "must be in fc00::/7"),
        ("network.ipv6.pods = 'fd00:10:96::/56'", "overlap"),
        ("network.ipv6.services = 'fd00:10:244::/112'", "overlap"),
        ("network.ipv6.services = 'fd00::/107'", "too wide; use /108 to /120"),
        ("network.mtu = 1349", "at least 1350"),
        ("controller_manager.extra_args.node-cidr-mask-size = '25'", "node-cidr-mask-size-ipv4"),
        ("controller_manager.extra_args.node-cidr-mask-size-ipv6 = 'a'", "must be a prefix length"),
        ("sysctls.'net.ipv6.conf.all.disable_ipv6' = 1", "turns off what network.ipv6 needs"),
    ] {
        let ran = world.run(&["create", "-f", &world.spec(&dual_stack(line)), "--yes"]).await.says(&[line, told]);
        assert!(ran.code != 0 && world.nodes.inner.tasks().is_empty(), "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_cannot_carry_ipv6_is_named_before_anything_is_changed() {
    for (facts, told) in [
        ("address 10.1.0.4 eth0 1500\nipv6 eth1 fd00::4", "eth0 has no IPv6 address"),
        ("address 10.1.0.4 wg0 1280\nipv6 wg0 fd00::4", "the MTU of wg0 is 1280"),
        ("route fd00:10:244:7::/64 eth0", "overlaps network.ipv6.pods"),
        ("route fd00:10:96::7 eth0", "overlaps network.ipv6.services"),
    ] {
        let world = World::new();
        world.nodes.inner.tell("h1", "route fc00::/7 eth0");
        world.nodes.inner.tell("h4", facts);
        let ran = world.run(&["create", "-f", &world.spec(&dual_stack("")), "--yes"]).await;
        let _ = ran.expect(5).says(&["host nodes.h4:", told]).silent_about("fc00");
        assert!(world.nodes.inner.tasks().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn each_route_that_overlaps_has_advice_for_a_new_and_for_a_live_cluster() {
    for (facts, edit) in [
        ("route 192.168.7.0/24 vpn0", "write in [network]:  pods ="),
        (
            "route 10.0.0.0/8 vpn0\nroute 172.16.0.0/12 vpn0\nroute 192.168.0.0/16 vpn0\nroute 100.64.0.0/10 vpn0",
            "a smaller range",
        ),
        ("route fd00:10:244:7::/64 vpn0", "another range into network.ipv6.pods"),
        ("route fd00:10:96::7 vpn0", "another range into network.ipv6.services"),
    ] {
        let world = World::new();
        world.nodes.inner.tell("h4", facts);
        let ran = world.run(&["create", "-f", &world.spec(&dual_stack("")), "--yes"]).await;
        let _ = ran.expect(5).says(&[edit, "give the network on vpn0 other addresses"]).silent_about("remove the route");
    }
}

#[tokio::test(start_paused = true)]
async fn the_ranges_are_chosen_at_creation() {
    let (without, with) = (rack("network.cni = 'flannel'", &[], &[1], &[4]), dual_stack(""));
    for (before, after) in [(&with, &without), (&without, &with), (&with, &dual_stack("network.ipv6.pods = 'fd00::/56'"))] {
        let world = World::of(before).await;
        let _ =
            world.run(&["update", "-f", &world.spec(after), "--yes"]).await.expect(5).says(&["network.ipv6 cannot be changed"]);
    }
}

#[tokio::test(start_paused = true)]
async fn kubeadm_the_pod_network_and_the_proxy_get_both_families() {
    for (cni, setting) in [("flannel", "IPv6Network"), ("cilium", "requireIPv6PodCIDR")] {
        let state = World::of(&dual_stack("proxy.url = 'http://gate:3128'").replace("flannel", cni)).await.state();
        let pki = Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap();
        let fleet = fleet_of(&state, &NodeInputs { cluster: state.model.clone(), pki, in_place: false }, &Addresses::new());
        for (task, step, text) in [
            (NodeTask::Init, "cni", setting),
            (NodeTask::Prepare, "proxy", ",::1,fd00:10:244::/48,fd00:10:96::/108,"),
            (NodeTask::Prepare, "defaults", "fd00:10:244::/48"),
            (NodeTask::Configure, "settings", "192.168.0.0/16,fd00:10:244::/48"),
            (NodeTask::Configure, "settings", "10.96.0.0/12,fd00:10:96::/108"),
            (NodeTask::Configure, "settings", "10.1.0.1,<ipv6-address>"),
            (NodeTask::Configure, "settings", "s/<ipv6-address>/"),
        ] {
            assert!(script_of(task, &fleet, "planes.h1", step).unwrap().contains(text), "{step} lacks {text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn validate_names_the_family_that_fails() {
    let world = World::of(&dual_stack("")).await;
    let _ = world.run(&["validate", "--network"]).await.expect(0).says(&["24 paths"]);
    let of_probe = |n| format!("10.0.0.{n} 10.0.1.{n} probe-{n} fd00::{n} fd01::{n} probe-{n}-ipv6 ");
    for order in [[1, 2], [2, 1]] {
        let targets = Vec::from_iter(order.map(of_probe).concat().split_whitespace().map(String::from));
        let said: String =
            targets.iter().filter(|target| !target.starts_with("fd01")).map(|target| target.clone() + " yes\n").collect();
        world.nodes.inner.answer(Query::Reach(targets), "nodes.h4", Ok(&said));
    }
    let _ = world.run(&["validate", "--network"]).await.expect(1).says(&["a pod on nodes.h4 does not reach", "by IPv6 service"]);
}

#[tokio::test(start_paused = true)]
async fn a_host_with_another_ipv6_address_needs_a_roll() {
    let world = World::of(&dual_stack("")).await;
    world.nodes.inner.tell("h4", "address 10.1.0.4 eth0 1500\nfact ipv6_address fd00::4");
    let _ = world.run(&["update"]).await.expect(0).says(&["eth0 has no IPv6 address"]).silent_about("is gone");
    world.nodes.inner.tell("h4", "ipv6 eth0 fd00::5");
    let _ = world.run(&["rolling-update"]).await.expect(0).says(&["its IPv6 address fd00::4 is gone"]);
}
