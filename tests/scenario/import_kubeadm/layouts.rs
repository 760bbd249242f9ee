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
