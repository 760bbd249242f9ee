//! What is said of a field that was not carried over. It "differs" only if its job is still done.

use super::Kind;

pub(super) type Verdict = Option<(Kind, &'static str)>;

/// A prefix, fields that spaces separate, and what is said of them and of all below them.
/// `FIELD=VALUE` applies to that value only. `FIELD.*` gives a note for each field below.
pub(super) type Rule = (&'static str, &'static str, Verdict);

/// It means nothing here, or is so anyway.
const DROPPED: Verdict = None;

const fn missing(text: &'static str) -> Verdict {
    Some((Kind::Missing, text))
}

const fn differs(text: &'static str) -> Verdict {
    Some((Kind::Differs, text))
}

pub(super) const NEW_CAS: &str = "the new cluster gets new CAs; `create cluster --ca-dir` takes your own";
pub(super) const OWN_IMAGE: &str = "the community's image runs; packages.image_repository names a registry of your own";
pub(super) const SHARED_NAME: &str =
    "all people of this role share one user name, also in the audit log; [[login.oidc]] names each";
pub(super) const UNREADABLE: Verdict = missing("left out: kubewright cannot use this value");
const OLD: Verdict = differs("left out: it belongs to an older Kubernetes or kops");
const OTHER_CLOUD: Verdict = differs("left out: it has no effect on AWS");
const COMPUTED: Verdict = differs("left out: kubewright sets this itself");
const PINNED: Verdict = differs("kubewright chooses the release and its image; [[registries]] names mirrors");
const NO_POD: Verdict = differs("left out: no such pod runs");

/// Sections that `{}` switches on.
pub(super) const ON_WHEN_EMPTY: &str = "authentication.aws authentication.kopeio authorization.alwaysAllow warmPool";

/// Sections that mean nothing with `enabled: false`.
pub(super) const OFF_BY_DEFAULT: &str = "containerd.gvisor containerd.nvidiaGPU karpenter kubeDNS.nodeLocalDNS \
    networking.cilium.gatewayAPI networking.cilium.ingress nodeProblemDetector podIdentityWebhook";

pub(super) const CLUSTER: &[Rule] = &[
    (
        "",
        "channel cloudProvider=aws configBase configStore secretStore masterInternalName containerRuntime=containerd \
         clusterDNSDomain=cluster.local encryptionConfig=false isolateMasters=false iam.legacy=false kubeProxy.enabled=true \
         iam.useServiceAccountExternalPermissions=false serviceAccountIssuerDiscovery.enableAWSOIDCProvider=true \
         useHostCertificates=false topology.bastion.loadBalancer.type=Public api.loadBalancer.useForInternalApi=false",
        DROPPED,
    ),
    ("", "authorization.alwaysAllow", differs("RBAC is always on")),
    ("", "keyStore", differs(NEW_CAS)),
    ("", "encryptionConfig", differs("Secrets are encrypted with a new key; kops's providers, such as KMS, are not imported")),
    ("", "isolateMasters", missing("control-plane nodes are part of the pod network")),
    ("", "clusterDNSDomain kubeDNS.domain", missing("the domain is cluster.local")),
    ("", "containerRuntime", differs("the runtime is containerd")),
    ("", "docker.*", missing("Docker's settings are not carried over")),
    ("", "sshKeyName", differs("kubewright needs SSH: name that key in ssh.public_key and ssh.private_key")),
    ("", "assets", missing("machines use the public sources; name mirrors in [[registries]] and packages.mirror")),
    ("", "target", missing("`export terraform` writes the network as a module, and no instances")),
    ("", "ntp", differs("machines use the time service of their image")),
    ("", "gossipConfig dnsControllerGossipConfig", differs("machines find the API without gossip")),
    ("", "nodeAuthorization", OLD),
    ("", "project subnets.region", OTHER_CLOUD),
    ("", "iam.legacy", missing("roles have only the permissions that the features need; add others in [iam]")),
    ("", "externalPolicies.bastion additionalPolicies.bastion", missing("give the bastion an instance_profile of your own")),
    (
        "iam.",
        "serviceAccountExternalPermissions",
        missing("a role in [[pod_roles]] names one service account without a wildcard, and needs iam.issuer"),
    ),
    (
        "iam.",
        "useServiceAccountExternalPermissions",
        missing("without iam.issuer, controllers use the control-plane nodes' role"),
    ),
    (
        "",
        "serviceAccountIssuerDiscovery.additionalAudiences serviceAccountIssuerDiscovery.discoveryService \
         serviceAccountIssuerDiscovery.enableAWSOIDCProvider serviceOIDCProvider",
        missing("the issuer is in a bucket, and its only audience is STS"),
    ),
    ("", "authentication", missing("list users and roles in [[login.iam]]")),
    ("authentication.aws.", "identityMappings.username", differs("users are named iam:role/NAME or iam:user/NAME")),
    ("authentication.aws.", "image cpuRequest cpuLimit memoryRequest memoryLimit", NO_POD),
    // etcd
    ("etcdClusters.", "provider manager.image manager.logLevel manager.discoveryPollInterval", DROPPED),
    ("etcdClusters.etcdMembers.", "name instanceGroup encryptedVolume=true", DROPPED),
    ("etcdClusters.", "version image", differs("kubeadm chooses the release of etcd")),
    ("etcdClusters.", "cpuRequest memoryRequest", differs("etcd has kubeadm's requests; [[patches]] changes them")),
    ("etcdClusters.", "enableEtcdTLS enableTLSAuth", differs("etcd always uses TLS with client certificates")),
    ("etcdClusters.", "backups", differs("snapshots go to the state store")),
    (
        "etcdClusters.manager.",
        "backupInterval backupRetentionDays",
        missing("backups are 5m to 24h apart, and kept 1 to 3650 days"),
    ),
    (
        "etcdClusters.",
        "manager.env manager.listenMetricsURLs manager.listenClientHTTPURLs heartbeatInterval leaderElectionTimeout",
        missing("not carried over: use the keys of [etcd]"),
    ),
    ("etcdClusters.etcdMembers.", "encryptedVolume", differs("etcd's volume is always encrypted")),
    (
        "etcdClusters.etcdMembers.",
        "volumeSize volumeType volumeIops volumeThroughput kmsKeyId",
        differs("all members get the same etcd.volume, of 8 GiB or more"),
    ),
    // The network
    ("api.loadBalancer.", "crossZoneLoadBalancing idleTimeoutSeconds", differs("the load balancer has fixed settings")),
    ("api.loadBalancer.", "useForInternalApi", differs("nodes reach the control-plane nodes directly")),
    ("", "api.loadBalancer.* topology.bastion.loadBalancer", missing("load balancers have no such option")),
    ("topology.", "bastion.bastionPublicName", differs("with a hosted zone, the bastion is bastion.<name>")),
    ("topology.", "bastion.idleTimeoutSeconds", differs("the bastion has no load balancer")),
    ("topology.", "dns.type=Private", differs("the zone's type is not checked; write the private zone's id as api.dns_zone")),
    ("", "DisableSubnetTags", differs("new subnets are tagged, and existing ones never")),
    ("subnets.", "cidr", differs("new subnets are parts of network.cidr that kubewright chooses")),
    ("subnets.", "egress", missing("new private subnets get NAT gateways with new public addresses; or name existing subnets")),
    ("subnets.", "id", missing("an existing subnet needs its zone, and the Cluster's networkID")),
    ("", "nonMasqueradeCIDR", missing("there are no IPv6-only clusters")),
    ("subnets.", "ipv6CIDR", missing("subnets get IPv6 only with [network.ipv6], which makes the cluster dual-stack")),
    (
        "",
        "additionalNetworkCIDRs subnets.additionalRoutes subnets.publicIP",
        missing("create such a VPC yourself, and name it in network.vpc"),
    ),
    ("", "kubeProxy.enabled networking.cilium.enableNodePort", differs("kube-proxy runs, and serves all Services")),
    ("networking.", "calico.majorVersion flannel.backend=vxlan cilium.ipam=kubernetes", DROPPED),
    (
        "networking.",
        "flannel.backend calico.crossSubnet calico.encapsulationMode calico.ipipMode calico.vxlanMode calico.awsSrcDstCheck \
         cilium.tunnel",
        differs("the pod network uses VXLAN"),
    ),
    ("networking.", "calico.version cilium.version", PINNED),
    ("networking.", "cilium.ipam", missing("pods get no VPC addresses")),
    ("networking.", "cilium.etcdManaged", differs("Cilium keeps its state in CRDs")),
    (
        "networking.",
        "cilium.enableEncryption=true calico.wireguardEnabled=true",
        missing("traffic between pods is not encrypted; Cilium does that with `encryption` in the values of [cilium]"),
    ),
    ("networking.", "cilium.*", missing("not carried over: write the value of Cilium's chart into [cilium]")),
    (
        "networking.",
        "calico.* amazonvpc canal classic cni external flannel gce gcp kindnet kopeio kubenet kuberouter lyftvpc romana weave",
        missing("the pod network has fixed settings; with cni = \"none\" you install your own"),
    ),
    // Components
    (
        "kubeAPIServer.",
        "address auditDynamicConfiguration authorizationRbacSuperUser cloudProvider disableBasicAuth etcdQuorumRead \
         insecureBindAddress insecurePort",
        OLD,
    ),
    ("kubeAPIServer.", "basicAuthFile", missing("Kubernetes has no passwords any more; use [login]")),
    (
        "kubeControllerManager.",
        "horizontalPodAutoscalerDownscaleDelay horizontalPodAutoscalerUpscaleDelay horizontalPodAutoscalerUseRestClients",
        OLD,
    ),
    ("kubeControllerManager.", "podEvictionTimeout", missing("Kubernetes has removed it; set lost_nodes.evicted_after")),
    ("", "kubeAPIServer.image kubeControllerManager.image kubeScheduler.image kubeProxy.image", missing(OWN_IMAGE)),
    (
        "",
        "kubeAPIServer.* kubeControllerManager.* kubeScheduler.*",
        missing("not carried over: use extra_args for a flag, and [[patches]] for resources"),
    ),
    ("kubeProxy.", "clusterCIDR hostnameOverride master", COMPUTED),
    ("kubeProxy.", "*", missing("not carried over: [kube_proxy] takes fields of KubeProxyConfiguration")),
];

pub(super) const ADDONS: &[Rule] = &[
    (
        "",
        "kubeDNS.provider=CoreDNS kubeDNS.domain=cluster.local metricsServer.insecure cloudControllerManager.cloudProvider=aws \
         cloudConfig.manageStorageClasses=true cloudConfig.awsEBSCSIDriver.managed=true externalDns.watchIngress=false",
        DROPPED,
    ),
    ("", "nodeProblemDetector addons", missing("name the project's manifest or Helm chart in [[addons]]")),
    ("", "karpenter", missing("name its Helm chart in [[addons]]; `export karpenter` prints the node class")),
    (
        "",
        "awsLoadBalancerController.version certManager.image cloudConfig.awsEBSCSIDriver.version cloudControllerManager.image \
         clusterAutoscaler.image kubeDNS.coreDNSImage metricsServer.image",
        PINNED,
    ),
    (
        "",
        "awsLoadBalancerController.* cloudConfig.* cloudControllerManager.* clusterAutoscaler.*",
        missing("not carried over: features.args sets flags of the built-in controllers"),
    ),
    ("awsLoadBalancerController.", "enableShield=false enableWAF=false enableWAFv2=false", DROPPED),
    (
        "awsLoadBalancerController.",
        "enableShield enableWAF enableWAFv2",
        missing("load balancers get no such protection: the controller needs its flag in features.args, and permissions"),
    ),
    ("cloudControllerManager.", "allocateNodeCIDRs clusterCIDR clusterName configureCloudRoutes leaderElection", COMPUTED),
    ("cloudConfig.", "awsEBSCSIDriver.hostNetwork", COMPUTED),
    (
        "clusterAutoscaler.",
        "expander createPriorityExpanderConfig customPriorityExpanderConfig",
        missing("groups have no priorities; name the expander in features.args, and its ConfigMap in [[addons]]"),
    ),
    ("snapshotController.", "installDefaultClass", differs("the default VolumeSnapshotClass is `ebs`")),
    ("certManager.", "hostedZoneIDs", missing("for DNS challenges, give its service account one of [[pod_roles]]")),
    ("certManager.", "*", missing("not carried over: write it into the chart's values in [[addons]]")),
    (
        "externalDns.",
        "provider=dns-controller",
        missing("nothing reads its annotations; features.external_dns runs external-dns"),
    ),
    ("externalDns.", "*", missing("name your domains in features.external_dns, and flags in features.args")),
    ("kubeDNS.", "provider cacheMaxConcurrent cacheMaxSize image", differs("CoreDNS serves the cluster's names")),
    ("kubeDNS.", "serverIP", COMPUTED),
    ("kubeDNS.", "nodeLocalDNS", missing("there is no node-local DNS cache")),
    ("kubeDNS.", "*", missing("[dns] sets only replicas, resources and zones that are forwarded to IPv4 addresses")),
    ("", "kubeDNS.cpaImage podIdentityWebhook.replicas", NO_POD),
    ("", "podIdentityWebhook", missing("roles are put into pods only with iam.issuer, and from Kubernetes 1.34 on")),
    (
        "nodeTerminationHandler.",
        "enabled enableRebalanceDraining enableRebalanceMonitoring enableSQSTerminationDraining enableSpotInterruptionDraining \
         managedASGTag",
        differs("machines of groups with `scale` drain themselves, without a queue"),
    ),
    ("nodeTerminationHandler.", "cpuRequest memoryRequest memoryLimit version prometheusEnable=false", NO_POD),
    ("nodeTerminationHandler.", "*", missing("machines drain themselves, and have no such option")),
];

/// Sections that the Cluster and its groups both have.
pub(super) const MACHINES: &[Rule] = &[
    ("", "updatePolicy=automatic rollingUpdate.drainAndTerminate=true", DROPPED),
    ("", "updatePolicy", missing("the image's automatic updates stay on; switch them off in [[scripts]]")),
    ("hooks.", "execContainer", missing("a hook runs no container; write it as one of [[scripts]]")),
    ("", "warmPool", missing("there are no warm pools; `bake` shortens the start of a machine")),
    ("rollingUpdate.", "maxSurge maxUnavailable", differs("only workers take this; other machines are replaced one at a time")),
    ("rollingUpdate.", "drainAndTerminate", missing("a rolling update always drains and terminates")),
    ("containerd.", "nvidiaGPU", missing("`gpu` is for workers with NVIDIA GPUs, and installs no driver and no DCGM exporter")),
    (
        "containerd.",
        "version runc.version",
        differs("containerd and runc are kubewright's pinned releases; [releases] names others"),
    ),
    (
        "containerd.",
        "packages runc.packages",
        missing("machines download from GitHub; set packages.containerd_mirror and [releases]"),
    ),
    ("containerd.", "registryMirrors", missing("no mirror serves every registry; name each registry in [[registries]]")),
    (
        "containerd.",
        "configOverride configAdditions",
        missing("[containerd] sets fields of its config.toml, and [[registries]] its mirrors"),
    ),
    ("containerd.", "*", missing("[containerd] sets fields of its config.toml")),
    ("kubelet.", "anonymousAuth=false authenticationTokenWebhook=true authorizationMode=Webhook", DROPPED),
    (
        "kubelet.",
        "anonymousAuth authenticationTokenWebhook authorizationMode",
        differs("kubelets always authenticate and authorize"),
    ),
    (
        "kubelet.",
        "allowPrivileged=true apiServers babysitDaemons configureCbr0 dockerDisableSharedPID enableCadvisorJsonEndpoints \
         enableCustomMetrics imagePullProgressDeadline networkPluginMTU networkPluginName nonMasqueradeCIDR podInfraContainerImage \
         reconcileCIDR registerSchedulable requireKubeconfig",
        OLD,
    ),
    (
        "kubelet.",
        "bootstrapKubeconfig cgroupDriver cgroupRoot clientCaFile cloudProvider clusterDNS clusterDomain=cluster.local \
         hostnameOverride kubeconfigPath podCIDR podManifestPath rotateCertificates",
        COMPUTED,
    ),
    ("kubelet.", "*", missing("not carried over: `kubelet` takes fields of KubeletConfiguration")),
];

pub(super) const GROUP: &[Rule] = &[
    (
        "",
        "compressUserData rootVolumeEncryption=true rootVolumeDeleteOnTermination=true manager=CloudGroup autoscale=true \
         instanceMetadata.httpTokens=required detailedInstanceMonitoring=false instanceProtection=false tenancy=default \
         maxInstanceLifetime=0 maxInstanceLifetime=0s instanceInterruptionBehavior=terminate",
        DROPPED,
    ),
    ("", "instanceMetadata.httpTokens", differs("IMDSv2 is always required")),
    ("", "gcpProvisioningModel guestAccelerators", OTHER_CLOUD),
    ("", "rootVolumeEncryption", differs("root volumes are always encrypted")),
    ("", "rootVolumeOptimization", differs("instances are EBS-optimized if their type is by default")),
    ("", "subnets", differs("the Cluster does not have all of these subnets, so the group uses all zones")),
    ("", "autoscale", differs("no autoscaler runs; features.cluster_autoscaler would resize every group with `scale`")),
    ("", "manager", missing("kubewright manages this group; `export karpenter` prints a node class for Karpenter")),
    (
        "",
        "autoscalePriority instanceProtection maxInstanceLifetime suspendProcesses mixedInstancesPolicy.*",
        missing("`scale` has no such option"),
    ),
    ("mixedInstancesPolicy.", "instanceRequirements", missing("list the types that fit in `machine_types`")),
    (
        "",
        "mixedInstancesPolicy.spotAllocationStrategy mixedInstancesPolicy.spotInstancePools capacityRebalance",
        differs("with `scale`, Spot Instances are price-capacity-optimized, with Capacity Rebalancing"),
    ),
    (
        "",
        "additionalUserData fileAssets hooks packages sysctlParameters",
        missing("not carried over: a bastion gets none of this, and a sysctl is written NAME=VALUE"),
    ),
    ("", "externalLoadBalancers", missing("machines are not registered with your load balancers; use a Service")),
    (
        "",
        "cpuCredits detailedInstanceMonitoring instanceInterruptionBehavior rootVolumeDeleteOnTermination securityGroupOverride \
         spotDurationInMinutes tenancy volumes volumeMounts",
        missing("instances have no such option"),
    ),
];
