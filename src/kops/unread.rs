//! The fields that no other file of this module has taken, and what each of them means here.

use serde_json::Value;

use super::yaml::{Content, Node};
use super::{Import, Kind, Object};

/// Fields, separated by spaces, and what is said of them. `FIELD=VALUE` applies to that value only. The first rule that applies counts.
type Rule = (&'static str, Option<(Kind, &'static str)>);

/// It means nothing here, or is so anyway.
const DROPPED: Option<(Kind, &str)> = None;

const fn missing(text: &'static str) -> Option<(Kind, &'static str)> {
    Some((Kind::Missing, text))
}

const fn differs(text: &'static str) -> Option<(Kind, &'static str)> {
    Some((Kind::Differs, text))
}

const CLUSTER: &[Rule] = &[
    (
        "channel cloudProvider=aws configBase secretStore masterInternalName authorization.rbac iam.legacy api.dns \
         containerRuntime=containerd kubeDNS.provider=CoreDNS kubelet.anonymousAuth=false kubelet.authenticationTokenWebhook=true \
         kubelet.authorizationMode=Webhook kubeProxy.enabled=true subnets.cidr topology.masters topology.nodes metricsServer.insecure \
         etcdClusters.name etcdClusters.cpuRequest etcdClusters.memoryRequest etcdClusters.provider etcdClusters.etcdMembers.name \
         etcdClusters.etcdMembers.instanceGroup etcdClusters.etcdMembers.encryptedVolume etcdClusters.manager.env \
         etcdClusters.manager.image etcdClusters.manager.logLevel networking.calico.majorVersion networking.flannel.backend=vxlan \
         cloudControllerManager.cloudProvider encryptionConfig serviceAccountIssuerDiscovery.enableAWSOIDCProvider=true",
        DROPPED,
    ),
    ("authorization.alwaysAllow", differs("RBAC is always on")),
    ("keyStore", differs(NEW_CAS)),
    ("containerRuntime", differs("the runtime is containerd")),
    ("kubeProxy.enabled networking.cilium.enableNodePort", differs("kube-proxy runs, also beside Cilium")),
    ("networking.flannel.backend", differs("Flannel uses VXLAN")),
    ("sshKeyName", differs("kubewright needs SSH: name that key in ssh.public_key and ssh.private_key")),
    ("certManager nodeProblemDetector addons", differs("name the project's manifest or Helm chart in [[addons]]")),
    ("assets", differs("name mirrors in [[registries]] and packages.mirror")),
    ("etcdClusters.version etcdClusters.image", differs("kubeadm chooses the release of etcd")),
    ("etcdClusters.backups", differs("the state store keeps etcd.snapshots_kept snapshots")),
    (
        "etcdClusters.etcdMembers.volumeSize etcdClusters.etcdMembers.volumeType etcdClusters.etcdMembers.volumeIops \
         etcdClusters.etcdMembers.volumeThroughput etcdClusters.etcdMembers.kmsKeyId",
        differs("etcd uses the root volume: set `volume` of the control-plane groups"),
    ),
    (
        "api.loadBalancer.crossZoneLoadBalancing api.loadBalancer.idleTimeoutSeconds",
        differs("the load balancer has fixed settings"),
    ),
    ("topology.bastion.bastionPublicName", differs("with a hosted zone, the bastion is bastion.<name>")),
    ("externalPolicies.bastion additionalPolicies.bastion", differs("give the bastion an instance_profile of your own")),
    ("subnets.egress", differs("new private subnets get new NAT gateways; existing subnets keep their routes")),
    ("rollingUpdate", differs("set rolling_update of each group")),
    ("masterKubelet controlPlaneKubelet", differs("set `kubelet` of the control-plane groups")),
    ("cloudControllerManager cloudConfig", differs("the cloud controller and the EBS CSI driver have fixed settings")),
    ("target", differs("`export terraform` writes the network as a module, and no instances")),
    ("clusterAutoscaler", missing("cluster-autoscaler has fixed settings; for others, name its Helm chart in [[addons]]")),
    ("karpenter", differs("name its Helm chart in [[addons]]; `export karpenter` prints the node class")),
    ("warmPool", missing("there are no warm pools; `bake` shortens the start of a machine")),
    ("nodeTerminationHandler", differs("machines of groups with `scale` drain themselves, without a queue")),
    ("podIdentityWebhook", differs("from Kubernetes 1.34 on, the API server gives the pods of [[pod_roles]] their roles")),
    ("iam.serviceAccountExternalPermissions", missing("a role in [[pod_roles]] needs iam.issuer, and names one service account")),
    ("iam.useServiceAccountExternalPermissions", missing("the built-in controllers use the role of the control-plane nodes")),
    ("serviceAccountIssuerDiscovery serviceOIDCProvider", missing("the issuer is in a bucket, and its only audience is STS")),
    ("awsLoadBalancerController externalDns", missing("this controller is not built in; name its Helm chart in [[addons]]")),
    ("authentication", missing("there is no login with IAM; OIDC works by api_server.extra_args")),
    ("kubeDNS", missing("CoreDNS has kubeadm's settings, and there is no node-local DNS")),
    ("nonMasqueradeCIDR subnets.ipv6CIDR", missing("there is no IPv6")),
    (
        "additionalNetworkCIDRs subnets.additionalRoutes subnets.publicIP",
        missing("create such a VPC yourself, and name it in network.vpc"),
    ),
    ("networking.cilium.ipam", missing("pods get no VPC addresses")),
    ("networking.cilium.*", differs("not carried over: write the value of Cilium's chart into [cilium]")),
    ("networking.calico.*", missing("the pod network has fixed settings; with cni = \"none\" you install your own")),
    ("api.loadBalancer.* topology.bastion.loadBalancer", missing("load balancers have no such option")),
    ("containerd.nvidiaGPU", missing("GPU drivers are not built in; install them by [[scripts]], or use an AMI that has them")),
    ("containerd.*", missing("containerd is the distribution's; [containerd] sets fields of its config.toml")),
    (
        "kubeAPIServer.* kubeControllerManager.* kubeScheduler.*",
        differs("not carried over: use extra_args for a flag, and [[patches]] for resources"),
    ),
    ("kubelet.* kubeProxy.*", differs(FIELDS)),
];

const GROUP: &[Rule] = &[
    (
        "associatePublicIp compressUserData rootVolumeEncryption rootVolumeOptimization manager=CloudGroup autoscale=true \
         instanceMetadata.httpTokens=required kubelet.anonymousAuth=false",
        DROPPED,
    ),
    ("instanceMetadata.httpTokens", differs("IMDSv2 is always required")),
    ("subnets", differs("the Cluster does not have all of these subnets, so the group uses all zones")),
    ("rollingUpdate", differs("control-plane nodes are replaced one at a time, and nodes are always drained")),
    (
        "autoscale autoscalePriority instanceProtection manager maxInstanceLifetime suspendProcesses warmPool",
        missing("Auto Scaling groups have no such option"),
    ),
    (
        "mixedInstancesPolicy.spotAllocationStrategy mixedInstancesPolicy.spotInstancePools capacityRebalance",
        differs("Spot Instances are price-capacity-optimized, with Capacity Rebalancing"),
    ),
    ("maxPrice mixedInstancesPolicy spotDurationInMinutes", missing("this needs a group with `scale`, or has no counterpart")),
    (
        "additionalUserData fileAssets hooks packages sysctlParameters",
        differs("not carried over: a bastion gets none of this, and a sysctl is written NAME=VALUE"),
    ),
    ("externalLoadBalancers", missing("machines are not registered with your load balancers; use a Service")),
    (
        "cpuCredits detailedInstanceMonitoring securityGroupOverride tenancy volumes volumeMounts",
        missing("instances have no such option"),
    ),
    ("kubelet.*", differs(FIELDS)),
];

pub(super) const NEW_CAS: &str = "the new cluster gets new CAs; `create cluster --ca-dir` takes your own";
const FIELDS: &str = "not carried over: write the field of KubeletConfiguration or KubeProxyConfiguration into the spec";
const UNKNOWN: &str = "left out: kubewright does not know this field, or cannot read its value";

pub(super) fn report(import: &mut Import, cluster: Object<'_>, groups: &[Object<'_>]) {
    for (object, rules) in groups.iter().map(|group| (*group, GROUP)).chain([(cluster, CLUSTER)]) {
        walk(import, object.file, rules, "", object.spec);
    }
}

fn walk(import: &mut Import, file: &str, rules: &[Rule], path: &str, node: &Node) {
    if node.is_read() {
        return;
    }
    let (value, parent) = (node.text(), path.rsplit_once('.').map(|(parent, _)| parent));
    let applies = |field: &str| match field.split_once('=') {
        Some((field, wanted)) => field == path && value.as_deref() == Some(wanted),
        None => field == path || field.strip_suffix(".*").is_some_and(|above| Some(above) == parent),
    };
    let below = format!("{path}.");
    let fields = || rules.iter().flat_map(|(fields, _)| fields.split_whitespace());
    let has_exceptions = path.is_empty() || fields().any(|field| field.starts_with(&below)) || is_partly_read(node);
    let rule = rules.iter().find(|(fields, _)| fields.split_whitespace().any(applies));
    // Below a field that has a rule, what has no rule of its own falls under that one.
    let inherited =
        || rules.iter().find(|(fields, _)| fields.split_whitespace().any(|field| path.starts_with(&format!("{field}."))));
    match (&node.content, rule.or_else(inherited)) {
        (_, Some((_, None))) => {}
        // Only the kinds of authentication and authorization are chosen by an empty map.
        (Content::Map(all), _) if all.is_empty() && !path.starts_with("auth") => {}
        (Content::Map(all), _) if has_exceptions => {
            for (key, node) in all {
                walk(import, file, rules, &if path.is_empty() { key.clone() } else { format!("{below}{key}") }, node);
            }
        }
        (Content::List(items), _) if has_exceptions => items.iter().for_each(|item| walk(import, file, rules, path, item)),
        (_, rule) if is_off(node, rule.is_some_and(|(_, said)| said.is_some_and(|(kind, _)| kind == Kind::Missing))) => {}
        (_, Some((_, Some((kind, text))))) => import.note_at(*kind, file, node.line, path, text),
        (_, None) => import.note_at(Kind::Missing, file, node.line, path, UNKNOWN),
    }
}

fn is_partly_read(node: &Node) -> bool {
    node.fields().iter().map(|(_, node)| node).chain(node.items()).any(|node| node.is_read() || is_partly_read(node))
}

/// Whether a field asks for nothing. `false` does so only for a feature: as a setting it may switch a default off.
fn is_off(node: &Node, is_feature: bool) -> bool {
    match &node.content {
        Content::Scalar(value) => value.is_null() || value == "" || is_feature && *value == Value::Bool(false),
        Content::List(items) => items.is_empty(),
        Content::Map(_) => node.get("enabled").and_then(Node::flag) == Some(false),
    }
}
