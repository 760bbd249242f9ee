//! Clusters that differ from kubeadm's defaults in their objects, labels and networks.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_resource_that_coredns_has_lost_stays_removed() {
    for (has, written) in [
        (
            json!({"requests": {"cpu": "100m", "memory": "1Gi"}}),
            json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "none"}}),
        ),
        (
            json!({"limits": {"memory": "170Mi", "ephemeral-storage": "1Gi"}}),
            json!({"requests": {"cpu": "none", "memory": "none"}}),
        ),
    ] {
        let site = Site::of(GUIDE);
        site.edit_object("coredns-pods", |object| object["spec"]["template"]["spec"]["containers"][0]["resources"] = has.clone());
        let import = site.import().await;
        assert_eq!(import.spec["dns"]["resources"], written);
        assert_eq!(import.notes.contains("missing coredns limits.ephemeral"), has["limits"].is_object());
    }
}

#[tokio::test(start_paused = true)]
async fn a_label_that_identifies_a_node_is_no_label_of_its_group() {
    let site = Site::of(GUIDE);
    let own = json!({
        "openebs.io/nodename": "master", "example.com/master": "true", "address": "192-168-1-11", "serial": "0a1b2c3d-4e5f", "rack": "1",
    });
    site.edit_object("nodes", |nodes| {
        let labels = &mut nodes["items"][0]["metadata"]["labels"];
        *labels = own.clone();
        (labels["disk"], labels["example.com/pool"]) = ("ssd".into(), "tank".into());
        nodes["items"][1]["metadata"]["labels"]["rack"] = "2".into();
    });
    site.set(
        0,
        "fact csi-nodes",
        &json!({"items": [{"spec": {"drivers": [{"topologyKeys": ["example.com/pool"]}]}}]}).to_string(),
    );
    let Import { spec, notes, .. } = site.import().await;
    let group = &spec["instance_group"][0];
    assert_eq!((&group["labels"], &group["hosts"][0]["labels"]), (&json!({"disk": "ssd"}), &own));
    assert!(notes.contains("left to its CSI driver") && notes.contains("new hosts of its group get disk"), "{notes}");
}

#[tokio::test(start_paused = true)]
async fn a_vpn_and_an_endpoint_on_the_loopback_interface_are_recognized() {
    let site = Site::of(COMPANY);
    let endpoint = site.import().await.spec["api"]["endpoint"].as_str().unwrap().to_owned();
    for (index, (_, address)) in COMPANY.iter().enumerate() {
        site.replace(index, &endpoint, "10.9.9.9:6443");
        site.set(
            index,
            "fact addresses",
            &format!("1: lo inet 10.9.9.9/32 scope host lo\n3: wg0 inet {address}/24 scope global wg0"),
        );
        site.set(index, "fact vpn_units", "wg-quick@wg0.service loaded active exited WireGuard");
    }
    let Import { spec, .. } = site.import().await;
    let found = json!([spec["api"]["loopback"], spec["network"]["interface"], spec["network"]["after"]]);
    assert_eq!(found, json!([true, "wg0", ["wg-quick@wg0.service"]]));

    site.set(2, "fact addresses", "3: tun0 inet 192.168.2.13 peer 192.168.2.1/32 scope global tun0");
    let Import { spec, notes, .. } = site.import().await;
    assert!(spec["api"]["loopback"].is_null() && notes.contains("give each new host its private_address"), "{notes}");
}

#[tokio::test(start_paused = true)]
async fn ranges_are_adopted_with_their_limits_or_refused_once() {
    for (pods, code, words) in [
        ("10.0.0.0/8", 0, "overlaps the hosts' network"),
        ("10.244.0.0/23", 0, "the cluster cannot grow"),
        ("10.100.0.0/16", 5, "keeps its ranges"),
        ("10.244.0.0/25", 5, "keeps its ranges"),
    ] {
        let desk = Desk::new();
        let nodes = &desk.world.nodes.inner;
        nodes.install_kubeadm(&[("h1", "10.1.0.1")], &[("h2", "10.1.0.2")]);
        let usual = desk.run("import kubeadm 10.1.0.1").await.expect(0).out;
        let link = write_section("fact addresses", "2: eth0 inet 10.1.0.1/24 scope global eth0");
        nodes.edit_kubeadm("10.1.0.1", |answer| answer.replace("10.244.0.0/16", pods) + &link);
        let ran = desk.run("import kubeadm 10.1.0.1").await.expect(code).says(&[words]).silent_about("for example");
        let spec = desk.world.spec(if code == 0 { &ran.out } else { &usual });
        let _ = desk.run(&format!("adopt -f {spec}")).await.expect(code).says(&[words]).silent_about("set it to");
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_dump_of_containerd_adds_stays_out_of_the_spec() {
    let site = Site::of(EXPIRED);
    site.set(0, "fact containerd_defaults", "imports = []");
    let plugin =
        "[plugins.'io.containerd.grpc.v1.cri']\nregistry.config_path = ''\ncontainerd.runtimes.runc.options.SystemdCgroup = true";
    site.set(0, &format!("file {CONTAINERD}"), &format!("version = 2\nimports = ['{CONTAINERD}']\n{plugin}"));
    assert_eq!(site.import().await.spec["containerd"], Value::Null);
}
