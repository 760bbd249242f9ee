//! The model as states hold it. It has no variants there: hosts have an empty region, and their groups an empty machine type.
//!
//! Saved plans hold a digest of these bytes, so the order of the fields and the values that hosts get must not change.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    Aws, Cluster, Extras, Host, Image, ImageAlias, InstanceGroup, Launch, Machines, NodeSettings, Platform, Role, RollingUpdate,
    Selector, Taint, Volume, is_default,
};

impl From<Aws> for Platform {
    fn from(stored: Aws) -> Self {
        if stored.region.is_empty() { Self::Hosts } else { Self::Ec2(stored) }
    }
}

impl From<Platform> for Aws {
    fn from(platform: Platform) -> Self {
        match platform {
            Platform::Ec2(aws) => aws,
            Platform::Hosts => Self::default(),
        }
    }
}

impl Serialize for Cluster {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Cluster {
    /// [`Cluster::unknown`] is stored without a region too, but it is on EC2.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let cluster = Self::deserialize(deserializer)?;
        Ok(if cluster.is_unknown() { Self { platform: Platform::Ec2(cluster.platform.into()), ..cluster } } else { cluster })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct Group {
    name: String,
    role: Role,
    count: u32,
    zones: Vec<String>,
    machine_type: String,
    image: Image,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ssh_user: Option<String>,
    volume: Volume,
    labels: BTreeMap<String, String>,
    taints: Vec<Taint>,
    #[serde(default, skip_serializing_if = "is_default")]
    run_workloads: bool,
    tags: BTreeMap<String, String>,
    instance_profile: Option<String>,
    metadata_hop_limit: u8,
    #[serde(default)]
    rolling_update: RollingUpdate,
    #[serde(default)]
    settings: NodeSettings,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    security_groups: Vec<Selector>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    hosts: Vec<Host>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    subnets: Vec<Selector>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    scaling: Option<super::Scaling>,
    #[serde(default, skip_serializing_if = "is_default")]
    spot: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    public: bool,
    #[serde(flatten)]
    extras: Extras,
}

impl From<Group> for InstanceGroup {
    fn from(stored: Group) -> Self {
        let launch = Launch {
            zones: stored.zones,
            machine_type: stored.machine_type,
            image: stored.image,
            volume: stored.volume,
            tags: stored.tags,
            instance_profile: stored.instance_profile,
            metadata_hop_limit: stored.metadata_hop_limit,
            security_groups: stored.security_groups,
            subnets: stored.subnets,
            spot: stored.spot,
            public: stored.public,
        };
        let machines = match stored.scaling {
            _ if launch.machine_type.is_empty() => Machines::Hosts(stored.hosts),
            Some(scaling) => Machines::AutoScaling { launch: Box::new(launch), scaling, detached: stored.count },
            None => Machines::Instances { launch: Box::new(launch), count: stored.count },
        };
        let Group { name, role, ssh_user, labels, taints, run_workloads, rolling_update, settings, extras, .. } = stored;
        Self { name, role, machines, ssh_user, labels, taints, run_workloads, rolling_update, settings, extras }
    }
}

impl From<InstanceGroup> for Group {
    fn from(group: InstanceGroup) -> Self {
        let count = group.slot_count();
        let InstanceGroup { name, role, machines, ssh_user, labels, taints, run_workloads, rolling_update, settings, extras } =
            group;
        let (launch, scaling, hosts) = match machines {
            Machines::Instances { launch, .. } => (*launch, None, vec![]),
            Machines::AutoScaling { launch, scaling, .. } => (*launch, Some(scaling), vec![]),
            Machines::Hosts(hosts) => (placeholder(role), None, hosts),
        };
        let Launch {
            zones,
            machine_type,
            image,
            volume,
            tags,
            instance_profile,
            metadata_hop_limit,
            security_groups,
            subnets,
            spot,
            public,
        } = launch;
        Self {
            name,
            role,
            count,
            zones,
            machine_type,
            image,
            ssh_user,
            volume,
            labels,
            taints,
            run_workloads,
            tags,
            instance_profile,
            metadata_hop_limit,
            rolling_update,
            settings,
            security_groups,
            subnets,
            spot,
            public,
            hosts,
            scaling,
            extras,
        }
    }
}

/// What a group of hosts is stored with. Nothing reads it, but released versions require the fields.
pub(super) fn placeholder(role: Role) -> Launch {
    Launch {
        zones: vec![],
        machine_type: String::new(),
        image: Image::Alias(ImageAlias::Debian13),
        volume: Volume { size_gib: role.default_volume_gib(), kind: "gp3".into(), tuning: Default::default() },
        tags: BTreeMap::new(),
        instance_profile: None,
        metadata_hop_limit: 1,
        security_groups: vec![],
        subnets: vec![],
        spot: false,
        public: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn released(state: &str) -> serde_json::Value {
        fn find(value: &serde_json::Value) -> Option<&serde_json::Value> {
            value.get("model").or_else(|| value.as_object()?.values().find_map(find))
        }
        find(&serde_json::from_str(state).unwrap()).unwrap().clone()
    }

    #[test]
    fn released_models_are_written_as_they_were_read() {
        let hosts = released(include_str!("../../tests/released/e871d52/hosts/store/demo.k8s.example.com/state.json"));
        let ec2 = released(include_str!("../../tests/released/e871d52/features/store/demo.k8s.example.com/state.json"));
        for (stored, has_hosts) in [(hosts, true), (ec2, false)] {
            let cluster: Cluster = serde_json::from_value(stored.clone()).unwrap();
            assert_eq!((cluster.platform == Platform::Hosts, cluster.launches().count() == 0), (has_hosts, has_hosts));
            assert_eq!(serde_json::to_string(&cluster).unwrap(), stored.to_string());
        }
    }

    #[test]
    fn a_cluster_that_is_deleted_by_its_tags_stays_on_ec2() {
        let unknown = Cluster::unknown("demo");
        assert_eq!(serde_json::from_str::<Cluster>(&serde_json::to_string(&unknown).unwrap()).unwrap(), unknown);
    }
}
