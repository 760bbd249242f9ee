//! The dry run of a launch.

use super::{CloudReader as _, Ref, cloud, refusal};
use crate::change::{DryLaunch, TemplateRequest};

#[tokio::test]
async fn that_of_a_template_demands_imdsv2_itself() {
    let known = |id: &str| Ref::Known(id.into());
    let data = TemplateRequest {
        image: "ami-1".into(),
        machine_type: "t3.medium".into(),
        security_groups: vec![known("sg-1")],
        public_address: false,
        ipv6_address: false,
        key_name: "k".into(),
        user_data: String::new(),
        ca: known(""),
        root_device: "/dev/xvda".into(),
        volume_gib: 8,
        volume_kind: "gp3".into(),
        volume_tuning: Default::default(),
        instance_profile: "p".into(),
        metadata_hop_limit: 1,
        tags: Default::default(),
    };
    let (cloud, bodies) = cloud(vec![refusal(412, "DryRunOperation")]).await;
    cloud.try_launch(&DryLaunch::Template { id: known("lt-1"), subnet: known("subnet-1"), data: Box::new(data) }).await.unwrap();
    let sent = format!("{:?}", bodies.lock().unwrap());
    assert!(sent.contains("DryRun=true") && sent.contains("MetadataOptions.HttpTokens=required"), "{sent}");
}
