//! Launch templates.

use aws_sdk_ec2::types::{
    InstanceType, LaunchTemplateBlockDeviceMappingRequest, LaunchTemplateEbsBlockDeviceRequest, LaunchTemplateHttpTokensState,
    LaunchTemplateIamInstanceProfileSpecificationRequest, LaunchTemplateInstanceMetadataEndpointState,
    LaunchTemplateInstanceMetadataOptionsRequest, LaunchTemplateInstanceMetadataTagsState,
    LaunchTemplateInstanceNetworkInterfaceSpecificationRequest, LaunchTemplateTagSpecificationRequest, RequestLaunchTemplateData,
    ResourceType, VolumeType,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::machines::iops;
use super::pages::{pages, scoped, sdk_tags, seen_tags, tagged, within};
use super::send::{Repeat, send};
use super::{AwsCloud, Result, hole, made};
use crate::change::{Changed, Ref, Tags, TemplateRequest};
use crate::cloud::resolve::{Unresolved, known};
use crate::cloud::{Scope, calls};
use crate::observed::LaunchTemplate;

/// Largest page of `DescribeLaunchTemplates`.
const PAGE: i32 = 200;

impl AwsCloud {
    pub(super) async fn list_launch_templates(&self, scope: &Scope) -> Result<Vec<LaunchTemplate>> {
        let request = self.ec2.describe_launch_templates().set_filters(scoped(scope, "vpc-id")).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_LAUNCH_TEMPLATES, fetch, |page| page.next_token()).await?;
        let seen = pages.iter().flat_map(|page| page.launch_templates()).filter_map(|one| {
            let (id, name) = (one.launch_template_id()?.to_owned(), one.launch_template_name()?.to_owned());
            Some(LaunchTemplate { id, name, tags: seen_tags(one.tags()) })
        });
        Ok(seen.filter(|one| within(scope, &one.tags)).collect())
    }

    pub(super) async fn create_template(&self, name: &str, data: &TemplateRequest, tags: &Tags) -> Result<Changed> {
        let call = &calls::CREATE_LAUNCH_TEMPLATE;
        let request = self.ec2.create_launch_template().launch_template_name(name);
        let request = request.launch_template_data(sdk_data(data).map_err(hole(call))?);
        let request = request.set_tag_specifications(tagged(ResourceType::LaunchTemplate, tags).map(|tags| vec![tags]));
        let answer = send(&self.pace, call, Repeat::Never, || request.clone().send()).await?;
        made(call, answer.launch_template().and_then(|template| template.launch_template_id()))
    }
}

/// IMDSv2 only; the volume is encrypted and goes with the machine.
fn sdk_data(data: &TemplateRequest) -> std::result::Result<RequestLaunchTemplateData, Unresolved> {
    let groups = data.security_groups.iter().map(|group| known(group).map(str::to_owned));
    let interface = LaunchTemplateInstanceNetworkInterfaceSpecificationRequest::builder()
        .device_index(0)
        .set_groups(Some(groups.collect::<std::result::Result<_, _>>()?))
        .associate_public_ip_address(data.public_address)
        .set_ipv6_address_count(data.ipv6_address.then_some(1))
        .delete_on_termination(true);
    let metadata = LaunchTemplateInstanceMetadataOptionsRequest::builder()
        .http_endpoint(LaunchTemplateInstanceMetadataEndpointState::Enabled)
        .http_tokens(LaunchTemplateHttpTokensState::Required)
        // An account's default may enable them, and then a tag key with `/` fails the launch.
        .instance_metadata_tags(LaunchTemplateInstanceMetadataTagsState::Disabled)
        .http_put_response_hop_limit(i32::from(data.metadata_hop_limit));
    let volume = LaunchTemplateEbsBlockDeviceRequest::builder()
        .volume_size(data.volume_gib.cast_signed())
        .volume_type(VolumeType::from(data.volume_kind.as_str()))
        .set_iops(iops(&data.volume_kind, data.volume_gib, &data.volume_tuning))
        .set_throughput(data.volume_tuning.throughput.map(u32::cast_signed))
        .set_kms_key_id(data.volume_tuning.kms_key.clone())
        .encrypted(true)
        .delete_on_termination(true);
    let device = LaunchTemplateBlockDeviceMappingRequest::builder().device_name(&data.root_device).ebs(volume.build());
    let tags = [ResourceType::Instance, ResourceType::Volume, ResourceType::NetworkInterface].map(|kind| {
        LaunchTemplateTagSpecificationRequest::builder().resource_type(kind).set_tags(Some(sdk_tags(&data.tags))).build()
    });
    Ok(RequestLaunchTemplateData::builder()
        .image_id(&data.image)
        .instance_type(InstanceType::from(data.machine_type.as_str()))
        .key_name(&data.key_name)
        .user_data(STANDARD.encode(data.user_data.replace(&Ref::Ca.to_string(), known(&data.ca)?)))
        .iam_instance_profile(
            LaunchTemplateIamInstanceProfileSpecificationRequest::builder().name(&data.instance_profile).build(),
        )
        .network_interfaces(interface.build())
        .metadata_options(metadata.build())
        .block_device_mappings(device.build())
        .set_tag_specifications(Some(tags.into()))
        .build())
}

#[cfg(test)]
mod tests {
    use super::super::wire_tests::{known, parameters};
    use super::*;
    use crate::change::{Asg, Change};
    use crate::desired::machines::digest;

    #[tokio::test]
    async fn a_template_disables_metadata_tags_and_changes_only_with_its_revision() {
        let data = TemplateRequest {
            image: "ami-1".into(),
            machine_type: "t3.large".into(),
            security_groups: vec![known("sg-1")],
            public_address: true,
            ipv6_address: false,
            key_name: "k".into(),
            user_data: Ref::Ca.to_string(),
            ca: known("ca"),
            root_device: "/dev/xvda".into(),
            volume_gib: 30,
            volume_kind: "io2".into(),
            volume_tuning: Default::default(),
            instance_profile: "p".into(),
            metadata_hop_limit: 1,
            tags: [("a".into(), "b".into())].into(),
        };
        let edit = Asg::CreateTemplate { data: Box::new(data), tags: Tags::new() };
        let sent = parameters(&Change::Asg { name: "one".into(), edit }).await;
        let sent = sent.iter().filter_map(|(name, value)| Some(format!("{}={value}", name.strip_prefix("LaunchTemplateData.")?)));
        let mut sent: Vec<String> = sent.collect();
        sent.sort();
        assert!(sent.contains(&"MetadataOptions.InstanceMetadataTags=disabled".into()), "{sent:?}");
        assert_eq!(digest(&sent.join("&")), TemplateRequest::REVISION, "existing groups get this only with a new REVISION");
    }
}
