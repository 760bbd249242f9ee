//! Where a cluster runs, and what the machines of a group are.
//!
//! Code that depends on either takes it apart with an exhaustive `match`, so that the compiler names every place that a new
//! variant touches.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cluster, Host, Image, InstanceGroup, Scaling, Selector, is_default};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Aws", into = "Aws")]
pub enum Platform {
    /// kubewright creates the network and the machines.
    Ec2(Aws),
    /// The machines exist, and there is no AWS account.
    Hosts,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aws {
    pub region: String,
    /// Availability zones of `region`, in the order of the spec, without repeats.
    pub zones: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Machines {
    /// kubewright launches them one by one.
    Instances {
        launch: Box<Launch>,
        count: u32,
    },
    /// An Auto Scaling group launches them. `launch.machine_type` is the first of its types.
    AutoScaling {
        launch: Box<Launch>,
        scaling: Scaling,
        /// Machines that a roll has detached, and whose slots its plans keep. It is 0 in a spec.
        detached: u32,
    },
    Hosts(Vec<Host>),
}

/// How the EC2 instances of a group are launched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Launch {
    /// A subset of the cluster's zones, in their order; never empty.
    pub zones: Vec<String>,
    pub machine_type: String,
    pub image: Image,
    pub volume: Volume,
    pub tags: BTreeMap<String, String>,
    /// The name of an existing IAM instance profile.
    pub instance_profile: Option<String>,
    /// `HttpPutResponseHopLimit` of the instance metadata service; 1 keeps pods away from it.
    pub metadata_hop_limit: u8,
    /// Existing security groups, in addition to that of the role; sorted.
    pub security_groups: Vec<Selector>,
    /// Existing subnets in place of the cluster's; sorted.
    pub subnets: Vec<Selector>,
    /// kubewright launches Spot Instances. An Auto Scaling group has [`Scaling::spot`] instead.
    pub spot: bool,
    /// An exception from a private topology. [`Cluster::is_public`] knows the other reasons for a public address.
    pub public: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Volume {
    pub size_gib: u32,
    /// `gp3`, `gp2`, `io1`, `io2`.
    pub kind: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub tuning: Tuning,
}

impl Volume {
    /// The default size of etcd's own volume.
    pub const ETCD_GIB: u32 = 20;
    /// Where an instance has it.
    pub const ETCD_DEVICE: &str = "/dev/sdf";
}

/// What is left to AWS unless a spec says it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tuning {
    pub iops: Option<u32>,
    /// MiB a second.
    pub throughput: Option<u32>,
    pub kms_key: Option<String>,
}

impl Cluster {
    /// The AWS region. Hosts have none: it is empty in their state and in their plans.
    pub fn region(&self) -> &str {
        match &self.platform {
            Platform::Ec2(aws) => &aws.region,
            Platform::Hosts => "",
        }
    }

    pub fn zones(&self) -> &[String] {
        match &self.platform {
            Platform::Ec2(aws) => &aws.zones,
            Platform::Hosts => &[],
        }
    }

    /// The second volume that new instances of this role get.
    pub fn etcd_volume_of(&self, role: super::Role) -> Option<&Volume> {
        self.etcd_volume.as_deref().filter(|_| role == self.etcd_role())
    }

    /// The groups whose machines EC2 launches, the runner's included.
    pub fn launches(&self) -> impl Iterator<Item = (&InstanceGroup, &Launch)> {
        self.groups.iter().chain(self.runner.as_deref()).filter_map(|group| Some((group, group.launch()?)))
    }

    pub fn hosts(&self) -> impl Iterator<Item = (&InstanceGroup, &Host)> {
        self.groups.iter().flat_map(|group| group.hosts().iter().map(move |host| (group, host)))
    }
}

impl InstanceGroup {
    /// How many slots kubewright fills. The members of an Auto Scaling group have none, so sizes and costs use [`Self::least`].
    pub fn slot_count(&self) -> u32 {
        match &self.machines {
            Machines::Instances { count, .. } => *count,
            Machines::AutoScaling { detached, .. } => *detached,
            Machines::Hosts(hosts) => u32::try_from(hosts.len()).unwrap_or(u32::MAX),
        }
    }

    /// Hosts keep their slots, because the spec lists them.
    pub fn set_slot_count(&mut self, slots: u32) {
        match &mut self.machines {
            Machines::Instances { count, .. } => *count = slots,
            Machines::AutoScaling { detached, .. } => *detached = slots,
            Machines::Hosts(_) => {}
        }
    }

    pub fn launch(&self) -> Option<&Launch> {
        match &self.machines {
            Machines::Instances { launch, .. } | Machines::AutoScaling { launch, .. } => Some(launch),
            Machines::Hosts(_) => None,
        }
    }

    #[cfg(any(test, feature = "stand-ins"))]
    pub fn launch_mut(&mut self) -> Option<&mut Launch> {
        match &mut self.machines {
            Machines::Instances { launch, .. } | Machines::AutoScaling { launch, .. } => Some(launch),
            Machines::Hosts(_) => None,
        }
    }

    pub fn hosts(&self) -> &[Host] {
        match &self.machines {
            Machines::Instances { .. } | Machines::AutoScaling { .. } => &[],
            Machines::Hosts(hosts) => hosts,
        }
    }

    /// The availability zones that the group's instances are spread over.
    pub fn zones(&self) -> &[String] {
        self.launch().map_or(&[], |launch| &launch.zones)
    }

    /// The alias by which the spec names the group's image, if it does.
    pub fn image_alias(&self) -> Option<super::ImageAlias> {
        match self.launch()?.image {
            Image::Alias(alias) => Some(alias),
            Image::Ami(_) => None,
        }
    }

    /// A copy of this group without any machine.
    #[must_use]
    pub fn emptied(&self) -> Self {
        let machines = match &self.machines {
            Machines::Instances { launch, .. } | Machines::AutoScaling { launch, .. } => {
                Machines::Instances { launch: launch.clone(), count: 0 }
            }
            Machines::Hosts(_) => Machines::Hosts(vec![]),
        };
        Self { machines, ..self.clone() }
    }
}
