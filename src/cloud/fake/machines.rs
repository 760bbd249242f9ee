//! Instances, their interfaces and their consoles.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::world::{Answer, FakeInstance, Refusal, World, check_tags, not_found};
use crate::change::RunInstance;
use crate::change::{Changed, Ref};
use crate::cloud::NetworkInterface;
use crate::cloud::resolve::known;
use crate::observed::InstanceState;
use crate::observed::{Image, Instance, Unreachable};

impl World {
    /// Pending images whose time has come become available, or fail.
    pub(super) fn finish_images(&mut self) {
        for image in self.catalogue.images.iter_mut().filter(|image| image.state == "pending") {
            if self.born.get(&image.id).is_some_and(|born| *born + self.options.imaging <= self.time) {
                image.state_reason = self.options.image_failure.map(str::to_owned);
                image.state = if image.state_reason.is_some() { "failed" } else { "available" }.into();
            }
        }
    }

    pub(super) fn create_image(&mut self, instance: &Ref, name: &str) -> Answer<Changed> {
        let id = known(instance)?;
        let source = &self.instances.get(id).ok_or_else(|| not_found(id))?.seen.image;
        let source = self.catalogue.images.iter().find(|image| image.id == *source).ok_or_else(|| not_found(source))?.clone();
        if self.catalogue.images.iter().any(|image| image.name == name) {
            return Err(Refusal::new("InvalidAMIName.Duplicate", format!("AMI name {name} is already in use")));
        }
        let image = Image { id: self.id("ami"), name: name.to_owned(), owner: "self".into(), state: "pending".into(), ..source };
        self.born.insert(image.id.clone(), self.time);
        self.catalogue.images.push(image);
        Ok(Changed::default())
    }

    pub(super) fn run_instance(&mut self, token: &str, request: &RunInstance) -> Answer<Changed> {
        let stored = serde_json::to_string(request).unwrap_or_default();
        if let Some(answer) = self.replay("RunInstances", token, &stored)? {
            let id = answer.id.clone().unwrap_or_default();
            let ended = self.instances.get(&id).is_none_or(|instance| instance.seen.state == InstanceState::Terminated);
            if ended {
                return Err(Refusal::new(
                    "IdempotentInstanceTerminated",
                    format!("The request cannot be completed because the instance {id} of this client token is terminated"),
                ));
            }
            return Ok(answer);
        }
        check_tags(&request.tags)?;
        let subnet_id = known(&request.subnet)?.to_owned();
        let subnet = self.subnets.get(&subnet_id).ok_or_else(|| not_found(&subnet_id))?.clone();
        let groups = request
            .security_groups
            .iter()
            .map(|group| known(group).map(str::to_owned).map_err(Refusal::from))
            .collect::<Answer<Vec<_>>>()?;
        for id in &groups {
            let group = self.security_groups.get(id).ok_or_else(|| not_found(id))?;
            if group.vpc != subnet.vpc {
                return Err(Refusal::new(
                    "InvalidParameter",
                    format!("Security group {id} and subnet {subnet_id} belong to different networks."),
                ));
            }
        }
        let image =
            self.catalogue.images.iter().find(|image| image.id == request.image).ok_or_else(|| not_found(&request.image))?;
        self.check_machine(request, &subnet.zone, image)?;
        if !self.key_pairs.contains_key(&request.key_name) {
            return Err(Refusal::new("InvalidKeyPair.NotFound", format!("The key pair '{}' does not exist", request.key_name)));
        }
        let live = self.instances.values().filter(|instance| instance.seen.is_live()).count();
        if live >= self.options.instance_quota {
            return Err(Refusal::new("InstanceLimitExceeded", "You have reached the limit of instances that run at once."));
        }
        if request.ipv6_address {
            self.require_ipv6(&subnet_id, "InvalidParameterValue")?;
        }
        self.check_quota(&request.machine_type)?;
        let profile = request.instance_profile.as_deref().map(|name| self.usable_profile(name)).transpose()?;
        let address = self.private_address(&subnet_id)?;
        let id = self.id("i");
        let launched = self.tick().to_string();
        let seen = Instance {
            id: id.clone(),
            state: InstanceState::Pending,
            image: request.image.clone(),
            machine_type: request.machine_type.clone(),
            zone: subnet.zone,
            subnet: Some(subnet_id),
            private_address: Some(address.to_string()),
            public_address: None,
            key_name: Some(request.key_name.clone()),
            security_groups: groups,
            source_dest_check: Some(true),
            launched: Some(launched),
            unreachable: None,
            tags: request.tags.clone(),
            reason: None,
            profile,
            spot: request.spot,
            attached: ["vol", "eni"].map(|kind| id.replacen('i', kind, 1)).into(),
        };
        request.etcd_volume.iter().for_each(|volume| self.launch_etcd_volume(&seen, volume.size_gib));
        let reads_left = self.options.reads_until_running;
        let console_left = self.options.reads_until_console;
        let public_key = self.key_pairs.get(&request.key_name).and_then(|pair| pair.public_key.clone()).unwrap_or_default();
        let attached = seen.attached.iter().map(|id| (id.clone(), request.tags.clone())).collect();
        let instance = FakeInstance {
            seen,
            vpc: subnet.vpc,
            request: request.clone(),
            public_key,
            attached,
            reads_left,
            is_stopping: false,
            console_left,
        };
        self.instances.insert(id.clone(), instance);
        let answer = Changed { id: Some(id), private_address: Some(address.to_string()), public_address: None };
        self.remember("RunInstances", token, stored, &answer);
        Ok(answer)
    }

    fn check_machine(&self, request: &RunInstance, zone: &str, image: &Image) -> Answer<()> {
        let name = &request.machine_type;
        let invalid = |message: String| Err(Refusal::new("InvalidParameterValue", message));
        let Some(kind) = self.catalogue.machine_types.iter().find(|kind| kind.name == *name) else {
            return Err(Refusal::new("InvalidInstanceType", format!("Invalid value '{name}' for InstanceType.")));
        };
        if !kind.zones.iter().any(|offered| offered == zone) {
            return Err(Refusal::new(
                "Unsupported",
                format!("Your requested instance type ({name}) is not supported in your requested Availability Zone ({zone})."),
            ));
        }
        if !kind.architectures.contains(&image.architecture) {
            return invalid(format!(
                "The architecture '{}' of the specified instance type does not match the architecture '{}' of the specified AMI.",
                kind.architectures.join(","),
                image.architecture
            ));
        }
        if self.options.free_plan && kind.free_plan != Some(true) {
            return Err(Refusal::new(
                "InvalidParameterCombination",
                "The specified instance type is not eligible for Free Tier. For a list of Free Tier instance types, run \
                 'describe-instance-types' with the filter 'free-tier-eligible=true'.",
            ));
        }
        if request.volume_gib < image.volume_gib {
            return Err(Refusal::new(
                "InvalidBlockDeviceMapping",
                format!(
                    "Volume of size {}GB is smaller than snapshot 'snap-0', expect size >= {}GB",
                    request.volume_gib, image.volume_gib
                ),
            ));
        }
        if request.join_user_data().len() > 16 * 1024 {
            return invalid("User data is limited to 16384 bytes".to_owned());
        }
        if request.root_device != image.root_device {
            return Err(Refusal::new(
                "InvalidBlockDeviceMapping",
                format!("{} is not the image's root device", request.root_device),
            ));
        }
        if !(1..=64).contains(&request.metadata_hop_limit) {
            return invalid("httpPutResponseHopLimit must be 1 to 64".to_owned());
        }
        Ok(())
    }

    fn check_quota(&self, machine_type: &str) -> Answer<()> {
        let vcpus = |name: &str| self.catalogue.machine_types.iter().find(|kind| kind.name == name).map_or(0, |kind| kind.vcpus);
        let running = self
            .instances
            .values()
            .filter(|instance| matches!(instance.seen.state, InstanceState::Pending | InstanceState::Running));
        let used: u32 = running.map(|instance| vcpus(&instance.seen.machine_type)).sum();
        let quota = self.options.vcpu_quota;
        if used.saturating_add(vcpus(machine_type)) > quota {
            return Err(Refusal::new(
                "VcpuLimitExceeded",
                format!(
                    "You have requested more vCPU capacity than your current vCPU limit of {quota} allows for the instance bucket that \
                     the specified instance type belongs to."
                ),
            ));
        }
        Ok(())
    }

    /// The lowest free address; AWS keeps the first four and the last.
    fn private_address(&mut self, subnet: &str) -> Answer<Ipv4Addr> {
        let cidr = self.subnets.get(subnet).ok_or_else(|| not_found(subnet))?.cidr;
        let first = cidr.network().to_bits().saturating_add(4);
        let last = cidr.broadcast().to_bits().saturating_sub(1);
        let taken: &mut BTreeSet<Ipv4Addr> = self.taken.entry(subnet.to_owned()).or_default();
        let free = (first..=last).map(Ipv4Addr::from_bits).find(|address| !taken.contains(address)).ok_or_else(|| {
            Refusal::new(
                "InsufficientFreeAddressesInSubnet",
                format!("There are not enough free addresses in subnet '{subnet}' to satisfy the requested number of instances."),
            )
        })?;
        taken.insert(free);
        Ok(free)
    }

    /// Terminating an instance twice succeeds, as at AWS.
    pub(super) fn terminate_instance(&mut self, instance: &Ref) -> Answer<Changed> {
        let id = known(instance)?;
        let reads = self.options.reads_until_terminated;
        let instance = self.instances.get_mut(id).ok_or_else(|| not_found(id))?;
        if instance.seen.is_live() {
            instance.seen.state = InstanceState::ShuttingDown;
            instance.reads_left = reads;
        }
        instance.reads_left = instance.reads_left.min(reads);
        Ok(Changed::default())
    }

    /// The instance stays in `shutting-down` until kubewright terminates it, which it does with `Force`.
    pub fn hang_in_shutdown(&mut self, id: &str) {
        if let Some(instance) = self.instances.get_mut(id) {
            (instance.seen.state, instance.reads_left) = (InstanceState::ShuttingDown, u32::MAX);
        }
    }

    pub(super) fn reboot_instance(&self, instance: &Ref) -> Answer<Changed> {
        let id = known(instance)?;
        self.instances.get(id).map(|_| Changed::default()).ok_or_else(|| not_found(id))
    }

    /// A stopped instance loses its public address, and gets another one when it runs. A start is a new launch time.
    pub(super) fn set_power(&mut self, instance: &Ref, running: bool) -> Answer<Changed> {
        let now = self.tick().to_string();
        let id = known(instance)?;
        let instance = self.instances.get_mut(id).ok_or_else(|| not_found(id))?;
        match (instance.seen.state, running) {
            (_, false) if instance.seen.spot => {
                return Err(Refusal::new("UnsupportedOperation", format!("You can't stop the Spot Instance '{id}'")));
            }
            (InstanceState::Running, false) => {
                (instance.seen.state, instance.seen.public_address) = (InstanceState::Stopping, None)
            }
            (InstanceState::Stopped, true) => {
                instance.seen.state = InstanceState::Pending;
                (instance.seen.launched, instance.seen.unreachable) = (Some(now), None);
            }
            (InstanceState::Stopping | InstanceState::Stopped, false)
            | (InstanceState::Pending | InstanceState::Running, true) => {}
            _ => return Err(Refusal::new("IncorrectInstanceState", format!("The instance '{id}' is not in a valid state"))),
        }
        (instance.reads_left, instance.is_stopping) = (2, !running);
        Ok(Changed::default())
    }

    /// Somebody has stopped an instance through the API, so that EC2 tells the time.
    pub fn stop_since(&mut self, id: &str, since: &str) {
        if let Some(instance) = self.instances.get_mut(id) {
            instance.seen.state = InstanceState::Stopped;
            instance.seen.unreachable = Some(Unreachable { since: since.to_owned(), lost: false });
        }
    }

    pub(super) fn set_machine_type(&mut self, instance: &Ref, machine_type: &str) -> Answer<Changed> {
        let id = known(instance)?;
        let instance = self.instances.get_mut(id).ok_or_else(|| not_found(id))?;
        if instance.seen.state != InstanceState::Stopped {
            return Err(Refusal::new("IncorrectInstanceState", format!("The instance '{id}' is not in the 'stopped' state.")));
        }
        instance.seen.machine_type = machine_type.to_owned();
        Ok(Changed::default())
    }

    pub(super) fn modify_source_dest_check(&mut self, instance: &Ref, value: bool) -> Answer<Changed> {
        let id = known(instance)?;
        let instance = self.instances.get_mut(id).ok_or_else(|| not_found(id))?;
        if !instance.seen.is_live() {
            return Err(Refusal::new("IncorrectInstanceState", format!("The instance '{id}' is not in a valid state")));
        }
        instance.seen.source_dest_check = Some(value);
        Ok(Changed::default())
    }

    /// Moves an instance on when a listing looks at it. A terminated one stays listed, without address, subnet and groups.
    pub(super) fn age_instance(&mut self, id: &str) {
        let Some(instance) = self.instances.get_mut(id) else { return };
        // Only a stopped instance has the time of a stop.
        if !instance.seen.is_stopped() {
            instance.seen.unreachable = None;
        }
        let stops = instance.is_stopping && instance.seen.state == InstanceState::Stopping;
        if !stops && !matches!(instance.seen.state, InstanceState::Pending | InstanceState::ShuttingDown) {
            return;
        }
        if instance.reads_left > 1 {
            instance.reads_left -= 1;
            return;
        }
        if stops {
            instance.seen.state = InstanceState::Stopped;
            return;
        }
        let never = self.options.never_runs.filter(|_| instance.seen.state == InstanceState::Pending);
        if let Some(reason) = never {
            instance.seen.reason = Some(reason.to_owned());
        } else if instance.seen.state == InstanceState::Pending {
            instance.seen.state = InstanceState::Running;
            if instance.request.public_address {
                let address = self.public_address();
                if let Some(instance) = self.instances.get_mut(id) {
                    instance.seen.public_address = Some(address);
                }
            }
            return;
        }
        instance.seen.state = InstanceState::Terminated;
        instance.seen.public_address = None;
        instance.seen.security_groups.clear();
        let (subnet, address) = (instance.seen.subnet.take(), instance.seen.private_address.take());
        if let (Some(subnet), Some(address)) = (subnet, address)
            && let Some(taken) = self.taken.get_mut(&subnet)
            && let Ok(address) = address.parse()
        {
            taken.remove(&address);
        }
    }

    /// Every interface of the account: of instances, of NAT gateways, and those that were planted.
    pub(super) fn all_interfaces(&self) -> Vec<NetworkInterface> {
        let instances =
            self.instances.values().filter(|instance| instance.seen.state != InstanceState::Terminated).map(|instance| {
                NetworkInterface {
                    id: format!("eni-{}", instance.seen.id.trim_start_matches("i-")),
                    subnet: instance.seen.subnet.clone().unwrap_or_default(),
                    groups: instance.seen.security_groups.clone(),
                    description: String::new(),
                    instance: Some(instance.seen.id.clone()),
                    requester: None,
                }
            });
        let gateways = self.nat_gateways.values().filter(|nat| nat.is_there()).map(|nat| NetworkInterface {
            id: format!("eni-a{}", nat.seen.id.trim_start_matches("nat-0")),
            subnet: nat.seen.subnet.clone(),
            groups: Vec::new(),
            description: format!("Interface for NAT Gateway {}", nat.seen.id),
            instance: None,
            requester: Some("amazon-nat".to_owned()),
        });
        instances.chain(gateways).chain(self.interfaces.iter().cloned()).collect()
    }
}
