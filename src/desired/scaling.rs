//! Auto Scaling groups and their launch templates: names, tags, and what the machines' roles need for them.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Value, json};

pub use crate::cluster::Scaling;
use crate::cluster::{Cluster, InstanceGroup, KubernetesVersion, Launch, Role};
use crate::desired::customization::customized;
use crate::desired::machines::digest;
use crate::desired::roles::{self, actions, allow};
use crate::desired::settings::{registries, told};
use crate::desired::{ResourceId, frozen, tags};

/// A lifecycle hook: its name, its transition, the seconds that it waits without a heartbeat, and what happens then.
pub type Hook = (&'static str, &'static str, i32, &'static str);

/// Machines send heartbeats while they join or drain, so one that is dead holds nothing up for longer than this.
pub const HOOKS: [Hook; 2] = [
    ("kubewright-join", "autoscaling:EC2_INSTANCE_LAUNCHING", 600, "ABANDON"),
    ("kubewright-drain", "autoscaling:EC2_INSTANCE_TERMINATING", 300, "CONTINUE"),
];

/// In user data, this stands for the certificates of the cluster's CAs, compressed and in base64.
pub const CA: &str = "<certificate of the CA>";
/// This process terminates healthy machines to balance zones.
pub const REBALANCE: &str = "AZRebalance";
/// `stop` suspends this process.
pub const LAUNCH: &str = "Launch";
/// Slots from this number on are those of machines that were taken out of their Auto Scaling group.
pub const FIRST_SLOT: u32 = 10_001;
/// What the keys of cluster-autoscaler's tags begin with.
pub const AUTOSCALER: &str = "k8s.io/cluster-autoscaler/";

/// The name of an Auto Scaling group, which is also its id.
pub fn name(cluster: &str, group: &str) -> String {
    format!("{group}.{cluster}")
}

/// Only this cluster's API servers take tokens for it.
pub fn audience(cluster: &str) -> String {
    format!("kubewright:{cluster}")
}

/// The identity of a launch template. Only the spec and the pinned image go into it: a newer kubewright alone replaces no machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template {
    pub group: String,
    pub kubernetes: KubernetesVersion,
    /// A digest of what only a new machine gets.
    pub lasting: String,
    /// A digest of what is no reason to replace a machine.
    pub rest: String,
}

impl Template {
    /// `security_groups` are the ids of those that the spec names.
    pub fn of(cluster: &Cluster, group: &InstanceGroup, launch: &Launch, image: &str, security_groups: &[String]) -> Self {
        let Launch { volume, metadata_hop_limit, machine_type, .. } = launch;
        let spot = group.scaling().map(|scaling| scaling.spot);
        let mut lasting = json!([
            image,
            frozen::volume(volume),
            metadata_hop_limit,
            security_groups,
            spot,
            cluster.ssh.key().public,
            setup(cluster, group)
        ]);
        if let Some(parts) = lasting.as_array_mut() {
            parts.extend(launch.instance_profile.as_deref().map(Value::from));
        }
        let short = |value: Value, digits: usize| digest(&value.to_string()).chars().take(digits).collect();
        Self {
            group: group.name.clone(),
            kubernetes: cluster.kubernetes,
            lasting: short(lasting, 10),
            rest: short(json!([machine_type, cluster.tags, launch.tags]), 6),
        }
    }

    /// Adds `trust` to the digest, for machines that trust other CAs than the cluster's first one.
    pub fn trusting(self, trust: Option<&str>) -> Self {
        let Some(trust) = trust else { return self };
        Self { lasting: digest(&format!("{} {trust}", self.lasting)).chars().take(self.lasting.len()).collect(), ..self }
    }

    /// Reads the name that [`Self::name`] gives.
    pub fn read(name: &str) -> Option<Self> {
        let mut parts = name.split('/').skip(1);
        let (group, mut words) = (parts.next()?.to_owned(), parts.next()?.split('-'));
        Some(Self { group, kubernetes: words.next()?.parse().ok()?, lasting: words.next()?.into(), rest: words.next()?.into() })
    }

    /// At most 128 characters, as EC2 asks.
    pub fn name(&self, cluster: &str) -> String {
        format!("{cluster}/{self}")
    }

    pub fn id(&self) -> ResourceId {
        ResourceId::LaunchTemplate(self.to_string())
    }
}

impl fmt::Display for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}-{}-{}", self.group, self.kubernetes, self.lasting, self.rest)
    }
}

/// What a machine gets while it joins. Machines of other groups get changes of it over SSH.
fn setup(cluster: &Cluster, group: &InstanceGroup) -> Value {
    let login = (cluster.login_user(group), cluster.ssh.port, &cluster.ssh.authorized_keys);
    let (told, marks) = (frozen::told(&told(cluster, group)), frozen::marks(&group.marks()));
    let setup = json!([told, customized(cluster, group), registries(cluster), marks, login]);
    if cluster.has_zone() { setup } else { json!([setup, "without a hosted zone"]) }
}

/// A tag of an exported EC2NodeClass. Karpenter replaces its machines when it changes, which only the spec can cause.
pub fn build_drift_tag(cluster: &Cluster, group: &InstanceGroup) -> (String, String) {
    ("kubewright.io/node-settings".into(), format!("{}-{:.10}", cluster.kubernetes, digest(&setup(cluster, group).to_string())))
}

/// What the spec says about the bootstrap data of its groups; `None`: it has no such group.
pub fn bootstrap_digest(cluster: &Cluster) -> Option<String> {
    let source = match &cluster.packages {
        crate::cluster::Packages::Bundle(_) => Value::Null,
        apt @ crate::cluster::Packages::Apt { .. } => json!(apt),
    };
    let checks = &cluster.components.ignore_preflight_errors;
    let of = |group: &InstanceGroup| {
        json!([group.name, setup(cluster, group), group.settings.ignore_preflight_errors, group.rolling_update])
    };
    let groups: Vec<Value> = cluster.scaled().map(|(group, ..)| of(group)).collect();
    let general = json!([cluster.kubernetes, source, checks, cluster.timeout_factor, cluster.hooks]);
    let mut all = vec![general, json!(groups)];
    all.extend((!crate::cluster::is_default(&cluster.runtime_sources)).then(|| json!(cluster.runtime_sources)));
    (!groups.is_empty()).then(|| digest(&Value::from(all).to_string()))
}

/// By these cluster-autoscaler finds a group, and knows the Node that an empty group would bring.
pub fn autoscaler_tags(cluster: &Cluster, group: &InstanceGroup, gpus: Option<u32>) -> BTreeMap<String, String> {
    let own = [(tags::GROUP.to_owned(), group.name.clone()), ("node-role.kubernetes.io/node".into(), String::new())];
    let labels = group.labels.clone().into_iter().chain(own).map(|(key, value)| (format!("node-template/label/{key}"), value));
    let taints = group
        .taints
        .iter()
        .map(|taint| (format!("node-template/taint/{}", taint.key), format!("{}:{}", taint.value, taint.effect.as_str())));
    let size = group.launch().map_or(0, |launch| launch.volume.size_gib);
    let general = [
        ("enabled".to_owned(), "true".to_owned()),
        (cluster.name.clone(), "owned".into()),
        ("node-template/resources/ephemeral-storage".into(), format!("{size}Gi")),
    ];
    let gpus = group.settings.gpu.zip(gpus);
    let gpus = gpus.map(|(gpu, count)| (format!("node-template/resources/{}", gpu.resource()), count.to_string()));
    labels.chain(taints).chain(general).chain(gpus).map(|(key, value)| (format!("{AUTOSCALER}{key}"), value)).collect()
}

/// What machines of a role ask of AWS for the groups.
pub fn statements(cluster: &Cluster, role: Role, uid: &str) -> Vec<Value> {
    let own = || Some(json!({"StringEquals": {format!("aws:ResourceTag/{}", tags::CLUSTER_UID): uid}}));
    let on_own = |sid, names| allow(sid, actions("autoscaling", names), json!("*"), own());
    let token = json!({
        "ForAllValues:StringEquals": {"sts:IdentityTokenAudience": audience(&cluster.name)},
        "NumericLessThanEquals": {"sts:DurationSeconds": "300"},
    });
    match role {
        Role::Node if cluster.scales() => {
            let mut all = vec![
                allow("Joins", actions("sts", "GetWebIdentityToken"), json!("*"), Some(token)),
                on_own("CompletesHooks", "CompleteLifecycleAction RecordLifecycleActionHeartbeat"),
            ];
            if !cluster.has_zone() {
                all.push(allow("FindsApiServers", actions("ec2", "DescribeInstances"), json!("*"), None));
            }
            all
        }
        Role::ControlPlane if cluster.scales() => {
            vec![
                allow("AdmitsNodes", actions("ec2", "DescribeInstances"), json!("*"), None),
                on_own("ReportsHealth", "SetInstanceHealth"),
            ]
        }
        Role::ControlPlane | Role::Node | Role::Bastion | Role::Etcd | Role::Runner => vec![],
    }
}

/// The ARN of the workers' role, as STS writes it into their tokens.
pub fn role_arn(cluster: &Cluster, partition: &str, account: &str) -> String {
    format!(
        "arn:{partition}:iam::{account}:role{}{}",
        roles::path(cluster),
        roles::name(&cluster.name, cluster.region(), Role::Node)
    )
}
