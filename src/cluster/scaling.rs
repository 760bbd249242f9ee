//! Worker groups whose machines EC2 Auto Scaling launches, and which join without kubewright.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cluster, InstanceGroup, Launch, Machines};

/// The API server's flag for the file that lets these machines in.
pub const AUTHENTICATION: &str = "authentication-config";
/// The first minor of Kubernetes in which that file is no alpha feature.
pub const FIRST_MINOR: u32 = 30;

/// What an Auto Scaling group may launch, and how many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Scaling {
    pub min: u32,
    pub max: u32,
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

    /// The fewest machines that it is to have.
    pub fn least(&self) -> u32 {
        self.scaling().map_or(self.slot_count(), |scaling| scaling.min)
    }

    /// How many of those are no Spot Instances.
    pub fn least_on_demand(&self) -> u32 {
        match self.scaling() {
            Some(scaling) if scaling.spot => scaling.min.min(scaling.on_demand_base),
            Some(_) | None => self.least(),
        }
    }

    /// The most, without those that a rolling update adds.
    pub fn most(&self) -> u32 {
        self.scaling().map_or(self.slot_count(), |scaling| scaling.max)
    }
}
