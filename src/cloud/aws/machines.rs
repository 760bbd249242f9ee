//! Instances, their consoles and their interfaces.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use aws_sdk_ec2::operation::run_instances::builders::RunInstancesFluentBuilder;
use aws_sdk_ec2::primitives::DateTimeFormat;
use aws_sdk_ec2::types::{
    self as sdk, AttributeBooleanValue, BlockDeviceMapping, EbsBlockDevice, HttpTokensState, IamInstanceProfileSpecification,
    InstanceMetadataEndpointState, InstanceMetadataOptionsRequest, InstanceMetadataTagsState,
    InstanceNetworkInterfaceSpecification, InstanceStateName, InstanceType, ResourceType, VolumeType,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;

use super::classify::neutral;
use super::pages::{PAGE, filter, pages, scoped, seen_tags, tagged, within};
use super::send::{Repeat, send};
use super::{AwsCloud, Result, hole, hollow};
use crate::change::{Changed, DryLaunch, Ref, RunInstance};
use crate::cloud::resolve::known;
use crate::cloud::{NetworkInterface, Scope, calls};
use crate::cluster::Volume;
use crate::desired::machines::names_etcd_volume;
use crate::desired::tags::MADE_FROM;
use crate::observed::InstanceState;
use crate::observed::{Instance, Unreachable};

/// Instances without a live console: AWS posts what was on it, and they are asked for nothing else.
#[derive(Default)]
pub(super) struct Posted(Mutex<BTreeSet<String>>);

impl Posted {
    fn has(&self, instance: &str) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(instance)
    }

    fn add(&self, instance: &str) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(instance.to_owned());
    }
}

fn build_metadata_options(hop_limit: u8) -> InstanceMetadataOptionsRequest {
    InstanceMetadataOptionsRequest::builder()
        .http_endpoint(InstanceMetadataEndpointState::Enabled)
        .http_tokens(HttpTokensState::Required)
        // An account's default may enable them, and then a tag key with `/` fails the launch.
        .instance_metadata_tags(InstanceMetadataTagsState::Disabled)
        .http_put_response_hop_limit(i32::from(hop_limit))
        .build()
}

fn build_interface(
    subnet: &Ref,
    groups: &[Ref],
    is_public: bool,
    has_ipv6: bool,
) -> Result<InstanceNetworkInterfaceSpecification> {
    let read_id = |reference| known(reference).map(str::to_owned).map_err(hole(&calls::RUN_INSTANCES));
    let interface = InstanceNetworkInterfaceSpecification::builder()
        .device_index(0)
        .subnet_id(read_id(subnet)?)
        .set_groups(Some(groups.iter().map(read_id).collect::<Result<_>>()?))
        .associate_public_ip_address(is_public)
        .set_ipv6_address_count(has_ipv6.then_some(1))
        .delete_on_termination(true);
    Ok(interface.build())
}

impl AwsCloud {
    pub(super) async fn set_power(&self, instance: &Ref, running: bool) -> Result<Changed> {
        let call = if running { &calls::START_INSTANCES } else { &calls::STOP_INSTANCES };
        let id = known(instance).map_err(hole(call))?;
        match running {
            true => drop(send(&self.pace, call, Repeat::Harmless, || self.ec2.start_instances().instance_ids(id).send()).await?),
            false => drop(send(&self.pace, call, Repeat::Harmless, || self.ec2.stop_instances().instance_ids(id).send()).await?),
        }
        Ok(Changed::default())
    }

    pub(super) async fn reboot_instance(&self, instance: &Ref) -> Result<Changed> {
        let call = &calls::REBOOT_INSTANCES;
        let id = known(instance).map_err(hole(call))?;
        send(&self.pace, call, Repeat::Harmless, || self.ec2.reboot_instances().instance_ids(id).send()).await?;
        Ok(Changed::default())
    }

    /// An event that is over stays listed for a week, and its description then begins with `[Completed]` or `[Canceled]`.
    pub(super) async fn list_retirements(&self) -> Result<BTreeMap<String, String>> {
        const CODES: [&str; 2] = ["instance-retirement", "instance-stop"];
        let request = self.ec2.describe_instance_status().filters(filter("event.code", CODES)).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_INSTANCE_STATUS, fetch, |page| page.next_token()).await?;
        let seen = pages.iter().flat_map(|page| page.instance_statuses()).filter_map(|status| {
            let open = status.events().iter().filter(|event| !event.description().unwrap_or_default().starts_with('['));
            let code = open.filter_map(|event| Some(event.code()?.as_str())).find(|code| CODES.contains(code))?;
            Some((status.instance_id()?.to_owned(), code.to_owned()))
        });
        Ok(seen.collect())
    }

    pub(super) async fn list_instances(&self, scope: &Scope) -> Result<Vec<Instance>> {
        let request = self.ec2_long.describe_instances().set_filters(scoped(scope, "vpc-id")).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_INSTANCES, fetch, |page| page.next_token()).await?;
        let all = pages.iter().flat_map(|page| page.reservations()).flat_map(|reservation| reservation.instances());
        Ok(all.filter_map(seen).filter(|one| within(scope, &one.tags)).collect())
    }

    /// The listing has no filter for tags, but few machines are ever in it.
    pub(super) async fn list_unreachable(&self) -> Result<BTreeMap<String, String>> {
        let failed = filter("instance-status.status", ["impaired"]);
        let request = self.ec2.describe_instance_status().filters(failed).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_INSTANCE_STATUS, fetch, |page| page.next_token()).await?;
        let seen = pages.iter().flat_map(|page| page.instance_statuses()).filter_map(|status| {
            let checks = status.instance_status()?.details();
            let since = checks.iter().find_map(|check| check.impaired_since())?;
            Some((status.instance_id()?.to_owned(), since.fmt(DateTimeFormat::DateTime).ok()?))
        });
        Ok(seen.collect())
    }

    /// One machine, with its interface, volumes and tags in one request. IMDSv2 only; the volumes are encrypted.
    /// `source_dest_check` is a change of its own: the request has no place for it.
    fn build_launch(&self, wanted: &RunInstance) -> Result<RunInstancesFluentBuilder> {
        let interface = build_interface(&wanted.subnet, &wanted.security_groups, wanted.public_address, wanted.ipv6_address)?;
        let profile = wanted.instance_profile.as_ref().map(|name| IamInstanceProfileSpecification::builder().name(name).build());
        let kinds = [ResourceType::Instance, ResourceType::Volume, ResourceType::NetworkInterface];
        let tags: Vec<_> = kinds.into_iter().filter_map(|kind| tagged(kind, &wanted.tags)).collect();
        let user_data = (!wanted.user_data.is_empty()).then(|| STANDARD.encode(wanted.join_user_data()));
        let request = self
            .ec2
            .run_instances()
            .min_count(1)
            .max_count(1)
            .image_id(&wanted.image)
            .instance_type(InstanceType::from(wanted.machine_type.as_str()))
            .key_name(&wanted.key_name)
            .network_interfaces(interface)
            .set_block_device_mappings(Some(map_volumes(wanted)))
            .metadata_options(build_metadata_options(wanted.metadata_hop_limit))
            .set_instance_market_options(wanted.spot.then(build_spot_options))
            .set_iam_instance_profile(profile)
            .set_user_data(user_data)
            .set_tag_specifications((!tags.is_empty()).then_some(tags));
        Ok(request)
    }

    pub(super) async fn send_dry_run(&self, launch: &DryLaunch) -> Result<()> {
        let call = &calls::RUN_INSTANCES;
        let request = match launch {
            DryLaunch::Instance(wanted) => self.build_launch(wanted)?,
            DryLaunch::Template { id, subnet, data } => {
                let template = sdk::LaunchTemplateSpecification::builder().launch_template_id(known(id).map_err(hole(call))?);
                let interface = build_interface(subnet, &data.security_groups, data.public_address, data.ipv6_address)?;
                let request = self.ec2.run_instances().min_count(1).max_count(1).launch_template(template.build());
                // A policy that demands IMDSv2 may look only at the request.
                request.network_interfaces(interface).metadata_options(build_metadata_options(data.metadata_hop_limit))
            }
        };
        // It counts as a read, since it changes nothing.
        let call = calls::Call { kind: calls::Kind::Read, ..*call };
        match send(&self.pace, &call, Repeat::Harmless, || request.clone().dry_run(true).send()).await {
            Err(error) if error.code != "DryRunOperation" => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) async fn run_instance(&self, token: &str, wanted: &RunInstance) -> Result<Changed> {
        let (call, request) = (&calls::RUN_INSTANCES, self.build_launch(wanted)?.client_token(token));
        let answer = send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?;
        let instance = answer.instances().first().ok_or_else(|| hollow(call, "instance"))?;
        let some = |text: Option<&str>| text.filter(|text| !text.is_empty()).map(str::to_owned);
        Ok(Changed {
            id: Some(some(instance.instance_id()).ok_or_else(|| hollow(call, "id"))?),
            private_address: some(instance.private_ip_address()),
            public_address: some(instance.public_ip_address()),
        })
    }

    pub(super) async fn create_image(&self, instance: &Ref, name: &str, tags: &crate::change::Tags) -> Result<Changed> {
        let call = &calls::CREATE_IMAGE;
        let tags = [ResourceType::Image, ResourceType::Snapshot].into_iter().map(|kind| tagged(kind, tags)).collect();
        let request =
            self.ec2.create_image().instance_id(known(instance).map_err(hole(call))?).name(name).set_tag_specifications(tags);
        send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await.map(|_| Changed::default())
    }

    pub(super) async fn modify_source_dest_check(&self, instance: &Ref, value: bool) -> Result<Changed> {
        let call = &calls::MODIFY_INSTANCE_ATTRIBUTE;
        let request = self
            .ec2
            .modify_instance_attribute()
            .instance_id(known(instance).map_err(hole(call))?)
            .source_dest_check(AttributeBooleanValue::builder().value(value).build());
        send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?;
        Ok(Changed::default())
    }

    pub(super) async fn set_machine_type(&self, instance: &Ref, machine_type: &str) -> Result<Changed> {
        let call = &calls::MODIFY_INSTANCE_ATTRIBUTE;
        let request = self.ec2.modify_instance_attribute().instance_id(known(instance).map_err(hole(call))?);
        let request = request.instance_type(sdk::AttributeValue::builder().value(machine_type).build());
        send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?;
        Ok(Changed::default())
    }

    pub(super) async fn associate_profile(&self, instance: &Ref, profile: &str) -> Result<Changed> {
        let call = &calls::ASSOCIATE_IAM_INSTANCE_PROFILE;
        let profile = IamInstanceProfileSpecification::builder().name(profile).build();
        let request = self
            .ec2
            .associate_iam_instance_profile()
            .instance_id(known(instance).map_err(hole(call))?)
            .iam_instance_profile(profile);
        send(&self.pace, call, Repeat::Never, || request.clone().send()).await?;
        Ok(Changed::default())
    }

    /// The live console where the machine has one (Nitro), otherwise the text that AWS keeps from the last boot.
    pub(super) async fn console(&self, instance: &str) -> Result<Option<String>> {
        let call = &calls::GET_CONSOLE_OUTPUT;
        let request = self.ec2.get_console_output().instance_id(instance);
        let live = match self.posted.has(instance) {
            true => None,
            false => Some(send(&self.pace, call, Repeat::Harmless, || request.clone().latest(true).send()).await),
        };
        let answer = match live {
            Some(Err(error)) if error.code == "UnsupportedOperation" => {
                self.posted.add(instance);
                None
            }
            live => live.transpose()?,
        };
        let answer = match answer {
            Some(answer) => answer,
            None => send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?,
        };
        let Some(encoded) = answer.output().filter(|text| !text.is_empty()) else { return Ok(None) };
        let packed: String = encoded.split_whitespace().collect();
        let bytes = STANDARD.decode(packed).map_err(|_| hollow(call, "readable console text"))?;
        Ok(Some(String::from_utf8_lossy(&bytes).into_owned()).filter(|text| !text.is_empty()))
    }

    pub(super) async fn list_network_interfaces(&self, vpc: &str) -> Result<Vec<NetworkInterface>> {
        let request = self.ec2.describe_network_interfaces().filters(filter("vpc-id", [vpc])).max_results(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_NETWORK_INTERFACES, fetch, |page| page.next_token()).await?;
        let seen = pages.iter().flat_map(|page| page.network_interfaces()).filter_map(|interface| {
            let some = |text: Option<&str>| text.filter(|text| !text.is_empty()).map(str::to_owned);
            Some(NetworkInterface {
                id: interface.network_interface_id()?.to_owned(),
                subnet: interface.subnet_id().unwrap_or_default().to_owned(),
                groups: interface.groups().iter().filter_map(|group| group.group_id().map(str::to_owned)).collect(),
                description: interface.description().unwrap_or_default().to_owned(),
                instance: interface.attachment().and_then(|attachment| some(attachment.instance_id())),
                requester: some(interface.requester_id()),
            })
        });
        Ok(seen.collect())
    }
}

/// `io1` and `io2` must name their operations per second: 50 for each GiB, the most that every size allows, up to 3,000, what a
/// `gp3` has.
pub(super) fn iops(kind: &str, gib: u32, tuning: &crate::cluster::Tuning) -> Option<i32> {
    tuning.iops.or(kind.starts_with("io").then(|| gib.saturating_mul(50).clamp(100, 3000))).map(u32::cast_signed)
}

/// A persistent request would launch instances that no state records, even after the cluster is deleted.
fn build_spot_options() -> sdk::InstanceMarketOptionsRequest {
    let options = sdk::SpotMarketOptions::builder().spot_instance_type(sdk::SpotInstanceType::OneTime).build();
    sdk::InstanceMarketOptionsRequest::builder().market_type(sdk::MarketType::Spot).spot_options(options).build()
}

fn map_volumes(wanted: &RunInstance) -> Vec<BlockDeviceMapping> {
    let root = Volume { size_gib: wanted.volume_gib, kind: wanted.volume_kind.clone(), tuning: wanted.volume_tuning.clone() };
    let of_etcd = wanted.etcd_volume.iter().map(|volume| map_volume(Volume::ETCD_DEVICE, volume));
    [map_volume(&wanted.root_device, &root)].into_iter().chain(of_etcd).collect()
}

fn map_volume(device: &str, Volume { size_gib, kind, tuning }: &Volume) -> BlockDeviceMapping {
    let size = i32::try_from(*size_gib).unwrap_or(i32::MAX);
    let volume = EbsBlockDevice::builder()
        .volume_size(size)
        .volume_type(VolumeType::from(kind.as_str()))
        .set_iops(iops(kind, *size_gib, tuning))
        .set_throughput(tuning.throughput.map(u32::cast_signed))
        .set_kms_key_id(tuning.kms_key.clone())
        .encrypted(true)
        .delete_on_termination(device != Volume::ETCD_DEVICE)
        .build();
    BlockDeviceMapping::builder().device_name(device).ebs(volume).build()
}

fn seen(instance: &sdk::Instance) -> Option<Instance> {
    let some = |text: Option<&str>| text.filter(|text| !text.is_empty()).map(str::to_owned);
    // The instance's groups are those of its first interface; an emulator may give them only there.
    let first = instance
        .network_interfaces()
        .iter()
        .min_by_key(|interface| interface.attachment().and_then(|attachment| attachment.device_index()).unwrap_or(i32::MAX));
    let groups = match (instance.security_groups(), first) {
        ([], Some(interface)) => interface.groups(),
        (groups, _) => groups,
    };
    let find_volume =
        |name| instance.block_device_mappings().iter().find(|device| device.device_name() == name)?.ebs()?.volume_id();
    // Anybody may have attached a volume under that name to another instance.
    let has_etcd_volume =
        instance.tags().iter().any(|tag| tag.key() == Some(MADE_FROM) && tag.value().is_some_and(names_etcd_volume));
    let attached = [
        find_volume(instance.root_device_name()),
        first.and_then(|interface| interface.network_interface_id()),
        find_volume(Some(Volume::ETCD_DEVICE)).filter(|_| has_etcd_volume),
    ];
    Some(Instance {
        attached: attached.into_iter().filter_map(some).collect(),
        id: instance.instance_id()?.to_owned(),
        state: match instance.state()?.name()? {
            InstanceStateName::Running => InstanceState::Running,
            InstanceStateName::Stopping => InstanceState::Stopping,
            InstanceStateName::Stopped => InstanceState::Stopped,
            InstanceStateName::ShuttingDown => InstanceState::ShuttingDown,
            InstanceStateName::Terminated => InstanceState::Terminated,
            // A state that is not known here counts as one that passes.
            _ => InstanceState::Pending,
        },
        image: instance.image_id().unwrap_or_default().to_owned(),
        machine_type: instance.instance_type().map_or("", InstanceType::as_str).to_owned(),
        zone: instance.placement().and_then(|place| place.availability_zone()).unwrap_or_default().to_owned(),
        subnet: some(instance.subnet_id()),
        private_address: some(instance.private_ip_address()),
        public_address: some(instance.public_ip_address()),
        key_name: some(instance.key_name()),
        security_groups: groups.iter().filter_map(|group| some(group.group_id())).collect(),
        source_dest_check: instance.source_dest_check(),
        launched: instance.launch_time().and_then(|time| time.fmt(DateTimeFormat::DateTime).ok()),
        // Another listing tells this for an instance that runs.
        unreachable: stopped_since(instance).map(|since| Unreachable { since, lost: false }),
        tags: seen_tags(instance.tags()),
        spot: instance.instance_lifecycle() == Some(&sdk::InstanceLifecycleType::Spot),
        reason: instance.state_reason().map(reason),
        profile: some(instance.iam_instance_profile().and_then(|profile| profile.id())),
    })
}

/// Code and message; the message often begins with the code.
fn reason(reason: &sdk::StateReason) -> String {
    let (code, said) = (reason.code().unwrap_or_default(), reason.message().unwrap_or_default());
    neutral(&if said.starts_with(code) { said.to_owned() } else { format!("{code}: {said}") })
}

/// EC2 says it in words only: `User initiated (2026-01-31 09:42:58 GMT)`.
fn stopped_since(instance: &sdk::Instance) -> Option<String> {
    let state = instance.state()?.name()?;
    if !matches!(state, InstanceStateName::Stopping | InstanceStateName::Stopped) {
        return None;
    }
    let (_, time) = instance.state_transition_reason()?.rsplit_once('(')?;
    let time = format!("{}Z", time.get(..19)?.replace(' ', "T"));
    Some(time.parse::<Timestamp>().ok()?.to_string())
}
