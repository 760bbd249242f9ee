//! Worker groups whose machines EC2 Auto Scaling launches, and which join without kubewright.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cluster, InstanceGroup, Launch, Machines};

/// The API server's flag for the file that lets these machines in.
pub const AUTHENTICATION: &str = "authentication-config";
/// The first minor of Kubernetes in which that file is no alpha feature.
pub const FIRST_MINOR: u32 = 30;

/// The label of Nodes that has [`name_capacity_type`].
pub const CAPACITY_TYPE: &str = "kubewright.io/capacity-type";

pub fn name_capacity_type(spot: bool) -> &'static str {
    if spot { "spot" } else { "on-demand" }
}

/// What an Auto Scaling group may launch, and how many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Scaling {
    pub min: u32,
    pub max: u32,
    /// The desired capacity of a new group. AWS does not keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initial: Option<u32>,
    /// Never empty. On-Demand Instances take them in this order.
    pub machine_types: Vec<String>,
    /// Machines beyond `on_demand_base` are Spot Instances.
    pub spot: bool,
    pub on_demand_base: u32,
}

/// Whose tokens the API server takes from machines that join by themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Federation {
    /// The URL under which STS signs for the account.
    pub issuer: String,
    /// The ARN of the workers' role.
    pub role: String,
    /// `None`: the cluster's own VPC.
    pub vpc: Option<String>,
    /// The name of the role in each instance profile that such a group names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub own_roles: BTreeMap<String, String>,
}

impl Cluster {
    /// The groups that are Auto Scaling groups.
    pub fn scaled(&self) -> impl Iterator<Item = (&InstanceGroup, &Launch, &Scaling)> {
        self.launches().filter_map(|(group, launch)| Some((group, launch, group.scaling()?)))
    }

    pub fn scales(&self) -> bool {
        self.scaled().next().is_some()
    }

    /// The text of the spec's own file for [`AUTHENTICATION`], if `api_server.files` has it.
    pub fn own_authentication(&self) -> Option<&str> {
        let server = &self.components.api_server;
        let name = server.extra_args.get(AUTHENTICATION)?.strip_prefix("/etc/kubernetes/files/")?;
        server.files.get(name).map(String::as_str)
    }

    /// The instance profiles that such groups name.
    pub fn scaled_profiles(&self) -> BTreeSet<&str> {
        self.scaled().filter_map(|(_, launch, _)| launch.instance_profile.as_deref()).collect()
    }

    /// The endpoints of AWS that their machines call before they have run any step.
    pub fn hosts_for_joining(&self) -> Vec<String> {
        let region = self.region();
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let services = ["sts", "autoscaling"].into_iter().chain((!self.has_zone()).then_some("ec2"));
        services.map(|service| format!("{service}.{region}.{domain}")).collect()
    }

    /// Every launch, once for each of its machine types.
    pub fn launches_by_type(&self) -> impl Iterator<Item = (&InstanceGroup, Launch)> {
        self.launches().flat_map(|(group, launch)| {
            let types = group.scaling().map_or(std::slice::from_ref(&launch.machine_type), |of| &of.machine_types);
            types.iter().map(move |name| (group, Launch { machine_type: name.clone(), ..launch.clone() }))
        })
    }
}

impl InstanceGroup {
    pub fn scaling(&self) -> Option<&Scaling> {
        match &self.machines {
            Machines::AutoScaling { scaling, .. } => Some(scaling),
            Machines::Instances { .. } | Machines::Hosts(_) => None,
        }
    }

    pub fn uses_spot(&self) -> bool {
        match &self.machines {
            Machines::Instances { launch, .. } => launch.spot,
            Machines::AutoScaling { scaling, .. } => scaling.spot,
            Machines::Hosts(_) => false,
        }
    }

    /// The fewest machines that it is to have.
    pub fn least(&self) -> u32 {
        self.scaling().map_or(self.slot_count(), |scaling| scaling.min)
    }

    /// The most, without those that a rolling update adds.
    pub fn most(&self) -> u32 {
        self.scaling().map_or(self.slot_count(), |scaling| scaling.max)
    }
}
