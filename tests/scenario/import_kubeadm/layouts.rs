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
