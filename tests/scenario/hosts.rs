//! Clusters on machines that exist.

use kubewright::inspect::Query;
use kubewright::store::{Condition, Objects as _};
use kubewright::task::NodeTask;

use crate::scenario::members::killed_anywhere;
use crate::support::racks::{rack, replay};
use crate::support::world::*;

fn home() -> String {
    rack("", &[], &[1, 2, 3], &[4])
}

#[tokio::test(start_paused = true)]
async fn every_command_works_without_an_account() {
    let world = World::new();
    let error = kubewright::cloud::CloudError {
        class: kubewright::cloud::ErrorClass::Credentials,
        action: "sts:GetCallerIdentity".into(),
        code: "none".into(),
        message: "nobody may be called".into(),
        request_id: None,
    };
    *world.no_account.lock().unwrap() = Some(error);
    let file = world.spec(include_str!("../../clusters/home-lab.toml"));
    let [plan, out] = ["plan.json", "out"].map(|name| world.home.path().join(name).display().to_string());
    for command in [
        &format!("create -f {file} --plan-out {plan}"),
        &format!("create -f {file} --plan {plan} --yes"),
        &format!("render --out {out}"),
        "update --detailed-exitcode",
        "status",
        "get instances",
        "get instance-groups",
        "validate --network",
        "export kubeconfig",
        "certs renew --yes",
        "certs rotate encryption-key --yes",
        "etcd snapshot",
        "etcd restore latest --yes",
        "rolling-update --yes",
        "upgrade --to 1.38.0",
        "upgrade --to 1.38.0 --yes",
        "update --detailed-exitcode",
        "delete cluster lab.home.arpa",
        "delete cluster lab.home.arpa --yes",
    ] {
        let ran = world.run(&Vec::from_iter(command.split(' '))).await.expect(0);
        let _ = ran.silent_about("account").silent_about("AWS");
    }
    let _ = world.run(&["delete", "cluster", "lab.home.arpa", "--purge", "--yes"]).await.expect(0);
    assert!(world.nodes.inner.claimed().is_empty() && world.dump().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn what_is_wrong_with_hosts_is_named_before_anything_is_changed() {
    let of_one = [
        ("fact root no", "sudo asks for a password"),
        ("fact cluster other.example.com sha256:0", "belongs to another cluster (other.example.com)"),
        ("fact kubernetes /etc/kubernetes/kubelet.conf", "there is a kubeadm cluster already"),
        ("fact remains /var/lib/rancher", "it was a node of another cluster"),
        ("fact ports 6443", "listens on Kubernetes' ports: 6443"),
        ("fact memory_cgroup no", "cgroup_enable=memory"),
        ("fact swappers zramswap", "sudo systemctl disable zramswap"),
        ("fact unknown_units wg.service", "it has no unit wg.service"),
        ("route 192.168.1.0/24 eth0", "pods = \"10.244.0.0/16\""),
        ("fact root no\nfact sudo sudo: sorry, you must have a tty", "you must have a tty"),
        ("unknown ss", "these commands fail there: ss"),
        ("fact vxlan no", "linux-modules-extra-raspi"),
        ("fact containerd_drop_ins mine.toml\nfact containerd_lost SystemdCgroup", "because mine.toml replaces"),
        ("fact source no", "route, DNS, firewall"),
        ("fact source environment", "name that proxy in [proxy]"),
        ("fact os_id alpine", "give the host Debian, Ubuntu"),
        ("fact systemd no", "systemd is not running"),
        ("fact arch riscv64", "amd64 or arm64"),
        ("fact cpus 1", "use a larger machine, or"),
        ("fact disk_free_kib 1", "free some disk space on the machine"),
        ("fact runtime_version 1.2.0", "give the host containerd 1.6"),
        ("address 10.7.0.1 eth1 1500", "it has 10.7.0.1 on eth1"),
        ("fact machine_id 1", "hosts nodes.h4, planes.h1 have the same machine-id 1"),
        ("fact hostname raspberrypi", "the same hostname raspberrypi"),
        ("address 10.0.2.15 eth0 1500\nfact toward 10.0.2.15", "the same private address 10.0.2.15"),
        ("address 10.1.0.1 eth0 1500 02:01\naddress 10.1.0.4 eth0 1500 02:01", "the same MAC address"),
    ];
    for (lines, told) in of_one {
        let world = World::new();
        ["h1", "h4"].iter().for_each(|host| world.nodes.inner.tell(host, lines));
        world.nodes.inner.silence("h2");
        let ran = world
            .run(&["create", "-f", &world.spec(&home()), "--yes"])
            .await
            .expect(5)
            .says(&[told, "host planes.h2: no answer"]);
        let of_ec2 = ["an image", "AMI", "NAT gateway", "security group", "machine type", "volume", "hosted zone", "terminate"];
        let _ = of_ec2.iter().fold(ran, |ran, word| ran.silent_about(word));
        assert!(world.nodes.calls() == 0 && world.dump().await.is_empty(), "{lines}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_changes_on_a_host_and_what_may_get_in_the_way_is_in_the_plan() {
    let cases = [
        ("fact swap 1\nfact swap_areas /dev/sda3", "swap is turned off, also in /etc/fstab: /dev/sda3"),
        ("fact containerd_config 1", "config.toml is replaced"),
        ("fact firewall nftables ufw", "the firewall nftables and ufw is on; it must allow 6443/tcp"),
        ("fact source proxy", "only through apt's proxy"),
        ("fact log_kib 51200", "/var/log holds 50 MiB"),
    ];
    for (lines, told) in cases {
        let world = World::new();
        let file = world.spec(&home());
        let _ = world.run(&["create", "-f", &file]).await.expect(0).silent_about(told);
        world.nodes.inner.tell("h1", lines);
        let _ = world.run(&["create", "-f", &file]).await.expect(0).says(&[told]);
    }
    let world = World::new();
    world.nodes.inner.tell("h1", "fact os_version 13");
    let _ =
        world.run(&["create", "-f", &world.spec(&edit(&home(), "1.34.2", "1.30.14"))]).await.expect(5).says(&["old signatures"]);
}

#[tokio::test(start_paused = true)]
async fn what_a_live_cluster_cannot_follow_is_refused() {
    let cases = [
        (edit(&home(), "'10.1.0.4'", "'10.1.0.4', private_address = '10.7.0.4'"), "", "cannot be changed: 10.1.0.4 -> 10.7.0.4"),
        (home(), "address 10.1.0.99 eth0 1500", "no interface has its private address 10.1.0.4"),
        (home(), "fact cluster other.example.com sha256:0", "reset or reinstalled"),
        (rack("", &[], &[1, 2, 4], &[3]), "", "use two updates"),
        (rack("network.mtu = 1280", &[], &[1, 2, 3], &[4]), "", "network.mtu cannot be changed"),
        (rack("", &[5], &[1, 2, 3], &[4]), "", "the role that runs etcd cannot be changed"),
        (
            rack("registries = [{ name = 'ghcr.io', credentials_env = 'NOT_SET' }]", &[], &[1, 2, 3], &[4]),
            "",
            "NOT_SET does not hold",
        ),
        (SMALL.into(), "", "between EC2 and hosts"),
    ];
    for (spec, lines, told) in cases {
        let world = World::of(&home()).await;
        let before = world.nodes.calls();
        world.nodes.inner.tell("h4", lines);
        let _ = world.run(&["update", "-f", &world.spec(&spec), "--yes"]).await.expect(5).says(&[told]);
        assert_eq!(world.nodes.calls(), before);
    }
}

#[tokio::test(start_paused = true)]
async fn a_dead_host_is_told_and_leaves_without_a_reset() {
    let world = World::of(&home()).await;
    let before = world.nodes.calls();
    world.nodes.inner.silence("h2");
    let _ = world.update(&home()).await.says(&["host planes.h2 is left alone"]);
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.says(&["planes.h2 cannot be reset", "--abandon"]);
    assert_eq!(world.nodes.calls(), before);
    let other = rack("", &[], &[1, 3, 5], &[4]);
    let ran = killed_anywhere(&world, &["update", "-f", &world.spec(&other)], &["planes.h2"], 3).await;
    let _ = ran.says(&["the cluster's keys", "ssh root@10.1.0.2 sudo sh /var/lib/kubewright/reset h2"]);
    world.nodes.inner.hear("h2");
    let _ = world.run(&["update", "-f", &world.spec(&home())]).await.expect(5).says(&["it has joined this cluster before"]);
    world.nodes.inner.silence("h4");
    let _ = world.run(&["delete", "cluster", NAME, "--abandon", "--yes"]).await.expect(0).says(&["not reset"]);
    assert_eq!(world.nodes.inner.claimed(), ["h2", "h4"]);
}

#[tokio::test(start_paused = true)]
async fn whoever_does_not_get_in_forgets_no_host_and_begins_no_second_cluster() {
    let world = World::of(&home()).await;
    let before = world.nodes.calls();
    world.nodes.inner.bar(Some("the key is not authorized"));
    let _ =
        world.run(&["update", "-f", &world.spec(&rack("", &[], &[1], &[])), "--yes"]).await.expect(5).says(&["not authorized"]);
    world.nodes.inner.bar(None);
    ["h1", "h2", "h3"].iter().for_each(|host| world.nodes.inner.silence(host));
    let _ = world
        .run(&["update", "-f", &world.spec(&rack("", &[], &[1, 2, 5], &[4])), "--yes"])
        .await
        .expect(5)
        .says(&["no control-plane node answers"]);
    assert_eq!(world.nodes.calls(), before);
    let file = world.spec(&rack("", &[], &[5], &[4]));
    let _ = world.run(&["update", "-f", &file, "--yes"]).await.expect(5).says(&["would start with an empty etcd", "--abandon"]);
    assert_eq!(world.nodes.calls(), before);
    let _ = world.run(&["update", "-f", &file, "--abandon", "--yes"]).await.expect(0).says(&["empty etcd", "has no snapshot"]);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn no_host_begins_to_leave_that_carries_the_quorum() {
    type Spec = fn(&[u8]) -> String;
    let kinds: [Spec; 2] = [|members| rack("", &[], members, &[4]), |members| rack("", members, &[5], &[4])];
    for spec in kinds {
        let world = World::of(&spec(&[1, 2, 3])).await;
        let before = world.nodes.calls();
        world.nodes.inner.silence("h2");
        let _ =
            world.run(&["update", "-f", &world.spec(&spec(&[1, 2])), "--yes"]).await.expect(5).says(&["would lose its quorum"]);
        assert_eq!(world.nodes.calls(), before);
        let _ = world.update(&spec(&[1])).await;
    }
}

#[tokio::test(start_paused = true)]
async fn hosts_come_and_go_wherever_the_run_is_killed() {
    let world = World::of(&rack("", &[], &[1], &[4])).await;
    for (planes, nodes) in [(&[2][..], &[4, 5][..]), (&[1, 2, 3], &[5]), (&[3], &[])] {
        let file = world.spec(&rack("", &[], planes, nodes));
        let _ = killed_anywhere(&world, &["update", "-f", &file], &[], planes.len()).await;
        assert_eq!(world.nodes.inner.claimed(), Vec::from_iter(planes.iter().chain(nodes).map(|n| format!("h{n}"))));
    }
}

#[tokio::test(start_paused = true)]
async fn a_roll_refreshes_the_hosts_that_are_behind_and_no_others() {
    let world = World::of(&rack("", &[], &[1, 2, 3], &[4, 5])).await;
    world.nodes.inner.tell("h1", "fact reboot yes");
    world.nodes.inner.tell("h3", "fact swap 1");
    let spec = rack("", &[], &[1, 2, 3], &[4, 5]) + "kubelet.cpuManagerPolicy = 'static'\n";
    let _ = world.update(&spec).await.says(&["a reboot is required", "step swap", "settings of the kubelet"]);
    let _ = world
        .run(&["rolling-update"])
        .await
        .expect(0)
        .says(&["4 of 5 machines need an update", "planes.h1: refresh meanwhile 2 of 3"]);
    let _ = killed_anywhere(&world, &["rolling-update"], &[], 3).await.says(&["4 hosts refreshed"]);
    assert!(!world.nodes.inner.tasks().contains(&(NodeTask::Refresh, "planes.h2".into())));
}

#[tokio::test(start_paused = true)]
async fn an_endpoint_is_in_the_kubeconfig_and_is_checked() {
    let world = World::of(&home()).await;
    let _ = world
        .update(&rack("api.endpoint = 'k8s.example.org:8443'", &[], &[1, 2, 3], &[4]))
        .await
        .says(&["+ api.sans: k8s.example.org"]);
    let _ = world.run(&["export", "kubeconfig"]).await.expect(0);
    let url = "https://k8s.example.org:8443";
    assert!(std::fs::read_to_string(world.home.path().join(".kube/config")).unwrap().contains(url));
    world.nodes.inner.answer(Query::Endpoint(url.into()), "nodes.h4", Err("connection refused"));
    let _ = world.run(&["validate"]).await.expect(1).says(&["does not reach the API from nodes.h4: connection refused"]);
}

#[tokio::test(start_paused = true)]
async fn a_lost_state_is_recovered_from_the_hosts() {
    let spec = rack("", &[5], &[1, 2], &[4]);
    let world = World::of(&spec).await;
    let before = world.state();
    world.memory().delete(&format!("{NAME}/state.json"), Condition::Always).await.unwrap();
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.says(&["kubewright recover"]);
    let _ = world.run(&["recover", NAME, "--yes"]).await.expect(0);
    assert_eq!((world.state().uid, world.state().hosts), (before.uid, before.hosts));
    let _ = world.update(&spec).await.silent_about("prepare");
    let _ = world.settled().await;
    replay(&world.nodes.inner.asked(), &[]).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_kernel_or_cpu_that_does_not_suit_is_named_only_where_it_matters() {
    let (cilium, apparmor) = ("network.cni = 'cilium'", "fact apparmor Y\nfact kernel 6.17.2-1-pve\nfact runtime_version 1.7.24");
    for (lines, keys, harmless, code, told) in [
        ("fact btf no", "network = { cni = 'cilium', kube_proxy = false }", cilium, 5, "needs to replace kube-proxy"),
        ("fact btf no", cilium, "", 0, "has no BTF"),
        ("fact small_address_space yes", cilium, "network.cni = 'cilium'\ncilium.values.l7Proxy = false", 0, "Envoy crashes"),
        ("fact x86_64_v2 no", "", cilium, 5, "lacks x86-64-v2"),
        ("address 10.1.0.1 tailscale0 1280", cilium, "", 0, "same packet marks"),
        (apparmor, "", "upstream", 0, "deny pods their Unix sockets"),
    ] {
        let world = World::new();
        world.nodes.inner.tell("h1", lines);
        let _ = world.run(&["create", "-f", &world.spec(&rack(keys, &[], &[1], &[4]))]).await.expect(code).says(&[told]);
        let other = match harmless {
            "upstream" => crate::scenario::runtimes::with(&rack("", &[], &[1], &[4]), "containerd-upstream"),
            keys => rack(keys, &[], &[1], &[4]),
        };
        let ran = world.run(&["create", "-f", &world.spec(&other)]).await.expect(0);
        assert!(!flat(&ran.out).contains(told), "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_control_plane_host_without_tar_is_named_before_a_restore_needs_it() {
    let world = World::of(&rack("", &[], &[1], &[4])).await;
    ["h1", "h4"].iter().for_each(|host| world.nodes.inner.tell(host, "fact lacks tar"));
    let _ = world.settled().await.says(&["planes.h1: tar is missing"]).silent_about("h4: tar");
}
