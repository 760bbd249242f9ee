//! Every key of a spec: the one list from which loader, messages and JSON Schema are made.
//!
//! To add a key, add a line here, carry it into [`crate::cluster`] in [`super::build`], and run
//! `kubewright schema > clusters/kubewright.schema.json`.

mod additions;
mod authentication;
mod dns;
mod events_etcd;
mod hardening;
mod ipv6;
mod releases;
mod repair;
mod resources;
mod roles;
mod scaling;

pub(crate) use additions::{AddonKeys, CiliumKeys, FileKeys, ProxyKeys, ScriptKeys};
pub(crate) use authentication::{BindingKeys, IamLoginKeys, LoginKeys, OidcKeys};
pub(crate) use dns::DnsKeys;
pub(crate) use events_etcd::EventsEtcdKeys;
pub(crate) use hardening::HardeningKeys;
pub(crate) use ipv6::Ipv6Keys;
pub(crate) use releases::ReleaseKeys;
use repair::RepairKeys;
pub(crate) use resources::{QuantityKeys, ResourceKeys};
pub(crate) use roles::{IamKeys, PodRoleKeys};
use scaling::ScaleKeys;
use toml::de::DeTable;

use super::nearest;
use super::problem::{Code, Fault, Findings};
use super::public_key::AuthorizedKey;
use super::read::{Fields, Int, List, Map};
use super::table::{Ground, Key, Shape, table};
use super::values::account::{KmsKey, SecurityGroupName, Sha256, SubnetName, VpcName};
use super::values::components::{
    EnvName, FileName, Fingerprint, FlagName, FlagValue, FreeFields, MachinePath, PathType, PreflightCheck, VolumeName,
};
use super::values::features::{Domain, FeatureContainer, FlagValues};
use super::values::hooks::{FilePath, LongText, PackageName, SnapshotPlace, SysctlName, SysctlValue};
use super::values::hosts::{
    CommandText, HostKey, HostName, InterfaceName, Jump, RegistryUrl, Socket, Unicast, UnitName, Whereabouts,
};
use super::values::images::{FeatureImage, ImageName, ImageRepository};
use super::values::kube::{Days, LabelKey, LabelValue, Period, PodWait};
use super::values::machine::{KeyText, MachineType, PathText, Profile, TagKey, TagValue, VolumeKind};
use super::values::names::{ClusterName, DnsZone, GroupName, San, User};
use super::values::net::{Cidr, MirrorUrl, Region, Zone};
use super::values::words::{Reach, SchemaVersion, Source};
use crate::cluster::{
    Amount, Clients, Cni, DrainEnd, HostKeys, Image, KubernetesVersion, Nat, PatchKind, PatchTarget, Ports, Role, Scheme,
    SingleReplicas, SshAddress, Taint, UpgradeBy,
};
use crate::cluster::{Gpu, Runtime};

table! {
    /// A Kubernetes cluster.
    SpecFile {
        /// Version of this file format.
        schema: SchemaVersion = required;
        /// Name of the cluster: a DNS name of at most 53 characters, inside `api.dns_zone` if there is one.
        name: ClusterName = required;
        /// Kubernetes version, all three numbers.
        kubernetes: KubernetesVersion = required;
        /// `delete cluster` refuses while this is true.
        prevent_destroy: bool = default(false);
        /// Multiplies every timeout on the machines, including kubeadm's. Raise it for slow machines or links.
        timeout_factor: Int<1, 20> = default(1);
        /// Extra tags for every AWS resource; at most 40 together with those of a group.
        tags: Map<TagKey, TagValue> = default({}) on Ec2;
        /// Where the cluster runs.
        aws: AwsKeys = required on Ec2;
        /// Addresses and routes.
        network: NetworkKeys = default({});
        /// How the Kubernetes API is reached. Required on EC2.
        api: ApiKeys = optional;
        /// How people log in to the API, and what they may do. Needs Kubernetes 1.30.
        login: LoginKeys = optional;
        /// How kubewright logs in to the machines.
        ssh: SshKeys = required;
        /// Services of type NodePort (tcp and udp 30000 to 32767).
        node_ports: NodePortKeys = default({}) on Ec2;
        /// Where kubeadm, the kubelet and the other binaries come from.
        packages: PackageKeys = default({});
        /// Parts of kubewright's hardening to turn off or on.
        hardening: HardeningKeys = default({});
        /// Extra settings for kube-apiserver.
        api_server: ComponentKeys = default({});
        /// Extra settings for kube-controller-manager.
        controller_manager: ComponentKeys = default({});
        /// Extra settings for kube-scheduler.
        scheduler: ComponentKeys = default({});
        /// Extra settings for etcd.
        etcd: EtcdKeys = default({});
        /// Fields of KubeletConfiguration (kubelet.config.k8s.io/v1beta1) for every machine; they override kubewright's.
        kubelet: FreeFields = default({});
        /// Fields of KubeProxyConfiguration (kubeproxy.config.k8s.io/v1alpha1); they override kubewright's.
        kube_proxy: FreeFields = default({});
        /// Replicas, resources and forwarded zones of CoreDNS.
        dns: DnsKeys = default({});
        /// Fields of containerd's config.toml for every machine; they override kubewright's.
        containerd: FreeFields = default({});
        /// How soon an unresponsive node becomes NotReady, and its pods are evicted.
        lost_nodes: LostNodeKeys = default({});
        /// Unattended repairs.
        repair: RepairKeys = default({}) on Ec2;
        /// kubeadm's patches, for every machine that runs their target.
        patches: List<PatchKeys> = default([]);
        /// kubeadm preflight checks whose errors are ignored, by name; `all` is refused.
        ignore_preflight_errors: List<PreflightCheck> = default([]);
        /// Built-in add-ons.
        features: FeatureKeys = default({});
        /// Values for Cilium's chart; they override kubewright's.
        cilium: CiliumKeys = optional;
        /// Other releases of the pod network and of Helm than those that kubewright pins.
        releases: ReleaseKeys = default({});
        /// Manifests and Helm charts of your own, applied in this order after the features.
        addons: List<AddonKeys> = default([]);
        /// IAM roles of the machines. A role is created only if a feature or a policy needs it.
        iam: IamKeys = default({}) on Ec2;
        /// IAM roles for the pods of service accounts. They need `iam.issuer`.
        pod_roles: List<PodRoleKeys> = default([]) on Ec2;
        /// Mirrors and credentials of image registries.
        registries: List<RegistryKeys> = default([]);
        /// The HTTP proxy for packages, downloads, images and the features' controllers.
        proxy: ProxyKeys = optional;
        /// Kernel settings of every machine, such as `"vm.max_map_count" = 262144`.
        sysctls: Map<SysctlName, SysctlValue> = default({});
        /// Files of your own on the machines. Files and scripts of the same `when` follow the order of the spec.
        files: List<FileKeys> = default([]);
        /// Scripts of your own, which run as root on the machines.
        scripts: List<ScriptKeys> = default([]);
        /// Groups of identical machines. At least one has the role `control-plane`.
        instance_group: List<GroupKeys> = required;
    }
}

table! {
    /// Where the cluster runs.
    AwsKeys {
        /// AWS region.
        region: Region = required;
        /// Availability zones of the region, letters a to h. A zone can be added later without moving a subnet.
        zones: List<Zone> = required;
    }
}

table! {
    /// Addresses and routes.
    NetworkKeys {
        /// CIDR of the VPC, /16 to /24. It is split into 16 blocks: for each zone letter one subnet, and one utility subnet for
        /// NAT gateway and bastion. With `vpc` and without `subnets`: a free range of that VPC, which is split in the same way.
        cidr: Cidr = default("10.20.0.0/16") on Ec2;
        /// Pod CIDR, /8 to /24. Each node takes a /24 of it.
        pods: Cidr = default("192.168.0.0/16");
        /// With false, Nodes get no part of `pods`, as without kubeadm's `--pod-network-cidr`. It needs `cni = "none"`.
        node_cidrs: bool = default(true) on Hosts;
        /// Service CIDR, /12 to /24.
        services: Cidr = default("10.96.0.0/12");
        /// Dual-stack: pods and Services get IPv6 addresses too. Only for a new cluster, and not with Calico.
        ipv6: Ipv6Keys = optional;
        /// The CNI. With `none` you install one yourself, and nodes stay NotReady until then.
        cni: Cni = default("calico");
        /// With false, kube-proxy is not installed, and Cilium or your own CNI implements Services. Only for a new cluster.
        kube_proxy: bool = default(true);
        /// Extra traffic that cluster machines may send to control-plane nodes, such as "22/tcp", "2379-2380/tcp", `icmp`,
        /// `ipip` or `all`. TCP, UDP and ICMP are open already, except SSH, and etcd from workers. Workers accept everything
        /// from the cluster.
        ports: List<Ports> = default([]) on Ec2;
        /// `public`: machines have public addresses. `private`: they have none, and outbound traffic uses NAT gateways.
        topology: Reach = default("public") on Ec2;
        /// NAT gateways of the private topology: one per zone (default), or a single one, which is cheaper but fails with its
        /// zone.
        nat: Nat = optional on Ec2;
        /// An existing VPC, by id or as `tag:KEY=VALUE`. With `subnets` kubewright changes nothing of it; with `cidr` it adds subnets.
        vpc: VpcName = optional on Ec2;
        /// With `vpc`: the subnets of the machines, by ids or tags; one in each zone.
        subnets: List<SubnetName> = optional on Ec2;
        /// With `vpc`: public subnets for the bastions and public groups of a private topology.
        utility_subnets: List<SubnetName> = optional on Ec2;
        /// The interface to the other hosts, such as "wg0". Its address is the private address. Default: found from the routes.
        interface: InterfaceName = optional on Hosts;
        /// Smallest MTU on the path between hosts; pods get 50 less. Default: that of each host's interface.
        mtu: Int<576, 9216> = optional on Hosts;
        /// systemd units that must start before the kubelet, such as "wg-quick@wg0.service".
        after: List<UnitName> = default([]) on Hosts;
    }
}

table! {
    /// How the Kubernetes API is reached.
    ApiKeys {
        /// An existing Route 53 hosted zone for `api.<name>`: its name, or its id if several zones have that name. Without
        /// one, kubeconfigs name the load balancer or a control-plane node.
        dns_zone: DnsZone = optional on Ec2;
        /// Extra names or addresses (SANs) in the API server's certificate.
        sans: List<San> = default([]);
        /// Your own DNS name, load balancer or virtual IP for the API, as `ADDRESS[:PORT]`. It goes into the certificate and
        /// into kubeconfigs.
        endpoint: Socket = optional on Hosts;
        /// Each control-plane node gets the address of `endpoint` on its loopback interface; you route it to them.
        loopback: bool = default(false) on Hosts;
        /// The address of `endpoint` is a virtual IP, which keepalived keeps on a control-plane node that is ready.
        virtual_ip: bool = default(false) on Hosts;
        /// CIDRs, prefix lists and security groups that may reach the API (tcp 6443). Empty: nobody outside the cluster.
        access: List<Clients> = default([]) on Ec2;
        /// A Network Load Balancer (NLB) in front of the control-plane nodes, internet-facing or internal.
        load_balancer: Scheme = optional on Ec2;
        /// The load balancer only opens a connection to check a node, instead of calling `/readyz` by HTTPS.
        tcp_health_check: bool = default(false) on Ec2;
    }
}

table! {
    /// How kubewright logs in to the machines.
    SshKeys {
        /// Login user of hosts, and of AMIs that are given by id. Image aliases have their own.
        user: User = optional;
        /// Port of the machines' SSH server. Default: 22; for a host, what ~/.ssh/config says.
        port: Int<1, 65535> = optional;
        /// The SSH public key: the path of an OpenSSH file, or the key itself. ed25519 or RSA; on hosts also ECDSA.
        public_key: KeyText = required;
        /// Path of the private key. A passphrase comes from KUBEWRIGHT_SSH_PASSPHRASE, never from here.
        private_key: PathText = optional;
        /// Use the agent at SSH_AUTH_SOCK. Default: true if there is no `private_key`.
        agent: bool = optional;
        /// Extra public keys that may log in as the login user, each as one OpenSSH line.
        authorized_keys: List<AuthorizedKey> = default([]);
        /// CIDRs, prefix lists and security groups that may reach SSH, or the bastion if there is one. Empty: nobody.
        access: List<Clients> = default([]) on Ec2;
        /// Which address of a machine is used. Default: that of the topology.
        address: SshAddress = optional on Ec2;
        /// How host keys are verified: from the instance's console output, or by trusting the first one seen.
        host_keys: HostKeys = default("console") on Ec2;
        /// A program that carries SSH, such as Session Manager's client. `{instance_id}`, `{address}`, `{port}` and `{region}` are filled in.
        proxy_command: CommandText = optional on Ec2;
    }
}

table! {
    /// Services of type NodePort.
    NodePortKeys {
        /// CIDRs, prefix lists and security groups that may reach ports 30000 to 32767 of nodes. Empty: nobody.
        access: List<Clients> = default([]);
    }
}

table! {
    /// Where kubeadm, the kubelet and the other binaries come from.
    PackageKeys {
        /// `apt`: the package repository of the Kubernetes minor, also for dnf. `bundle`: a directory that is uploaded to the machines, for
        /// air-gapped clusters.
        source: Source = default("apt");
        /// With `apt`: https address of a mirror of the repository.
        mirror: MirrorUrl = optional;
        /// With `mirror`: fingerprint of the key that signs it. Default: that of the community's key.
        signing_key: Fingerprint = optional;
        /// With `apt`: a file with the ASCII-armored key that signs the repository. Published copies of that key are merged into it.
        signing_key_file: PathText = optional;
        /// https address of a mirror of `https://github.com`, for the releases of containerd and runc.
        containerd_mirror: MirrorUrl = optional;
        /// With `apt`: https address of a mirror of `https://download.opensuse.org/repositories`, for CRI-O.
        cri_o_mirror: MirrorUrl = optional;
        /// With `cri_o_mirror`: fingerprint of the key that signs it. Default: that of CRI-O's key.
        cri_o_signing_key: Fingerprint = optional;
        /// https address of an archive of cri-dockerd, instead of the release that kubewright pins.
        cri_dockerd_url: MirrorUrl = optional;
        /// With `cri_dockerd_url`: the SHA-256 of that archive.
        cri_dockerd_sha256: Sha256 = optional;
        /// With `apt`: where kubeadm's images come from, instead of registry.k8s.io. It cannot be changed later.
        image_repository: ImageRepository = optional on Hosts;
        /// With `bundle`: the directory, relative to this file.
        bundle: PathText = optional;
        /// Extra packages for every machine, from its own repositories.
        extra: List<PackageName> = default([]);
    }
}

table! {
    /// A group of identical machines.
    GroupKeys {
        /// Name, at most 40 characters; instances are called `<name>-<zone>-<n>`, hosts `<name>.<host>`.
        name: GroupName = required;
        /// The machines' role: `node` is a worker, and `etcd` is external etcd.
        role: Role = required;
        /// Existing machines (bare metal or VMs), in a spec without [aws].
        hosts: List<MachineKeys> = required on Hosts;
        /// Instead of `hosts`: `FILE#OUTPUT`, an output in a file that `terraform output -json` has written. It maps names to
        /// addresses or to tables of `hosts`, or is a list of such tables.
        hosts_from: PathText = optional on Hosts;
        /// The number of machines; `scale` replaces it. Those that run etcd must total 1, 3, 5 or 7.
        count: Int<0, 5000> = required on Ec2;
        /// Instead of `count`, for workers: an Auto Scaling group launches and replaces the machines, which join by themselves.
        scale: ScaleKeys = optional on Ec2;
        /// The machines are Spot Instances. With `count`, `repair` or `update` replaces an interrupted one.
        spot: bool = default(false) on Ec2;
        /// With `spot` and `scale`: so many machines are On-Demand Instances all the same.
        on_demand_base: Int<0, 5000> = default(0) on Ec2;
        /// Zones of this group, spread evenly. Default: all of the cluster.
        zones: List<Zone> = optional on Ec2;
        /// With `network.subnets`: other subnets for this group, by ids or tags; one in each of its zones.
        subnets: List<SubnetName> = optional on Ec2;
        /// In a private topology: the machines are in the utility subnets, and have public addresses. It cannot change.
        public: bool = optional on Ec2;
        /// EC2 instance type; `machine_types` replaces it.
        machine_type: MachineType = required on Ec2;
        /// With `scale`, instead of `machine_type`: up to 40 types of one architecture, from which the group chooses.
        machine_types: List<MachineType> = optional on Ec2;
        /// An AMI id, or an alias that is resolved once to the newest image and then pinned: `debian-12`, `debian-13`,
        /// `ubuntu-22.04`, `ubuntu-24.04`, `ubuntu-26.04`, `amazon-linux-2023`, `rocky-9` or `almalinux-9`.
        image: Image = default("debian-13") on Ec2;
        /// Login user of the machines. Default: the one of the image's alias; for an AMI id or hosts, that of [ssh].
        ssh_user: User = optional;
        /// Root volume, always encrypted.
        volume: VolumeKeys = default({}) on Ec2;
        /// Labels of the nodes.
        labels: Map<LabelKey, LabelValue> = default({});
        /// Taints of the nodes, as `key=value:Effect`.
        taints: List<Taint> = default([]);
        /// Of a control-plane group: its nodes also run your pods, as workers do.
        run_workloads: bool = default(false);
        /// Extra tags for the instances and their volumes; they override the cluster's.
        tags: Map<TagKey, TagValue> = default({}) on Ec2;
        /// Up to four extra security groups, by id or tag.
        security_groups: List<SecurityGroupName> = default([]) on Ec2;
        /// Name of an existing IAM instance profile, instead of the cluster's own.
        instance_profile: Profile = optional on Ec2;
        /// Hop limit of the instance metadata service (IMDSv2); 1 blocks pods from it.
        metadata_hop_limit: Int<1, 64> = default(1) on Ec2;
        /// How machines of the group are replaced.
        rolling_update: RollingUpdateKeys = default({});
        /// Fields of KubeletConfiguration for this group; they override the cluster's.
        kubelet: FreeFields = default({});
        /// Flags of the kubelet, without their dashes.
        kubelet_args: Map<FlagName, FlagValue> = default({});
        /// The container runtime. `containerd` is the distribution's, `containerd-upstream` a pinned release of the project, and
        /// `docker` Docker Engine with cri-dockerd. A live group changes it by a rolling update.
        runtime: Runtime = default("containerd");
        /// Lets pods use the GPUs of these machines, which need NVIDIA's driver and container toolkit.
        gpu: Gpu = optional;
        /// Fields of containerd's config.toml for this group; they override the cluster's.
        containerd: FreeFields = default({});
        /// Extra packages for this group, in addition to `packages.extra`.
        extra_packages: List<PackageName> = default([]);
        /// Kernel settings for this group; they override the cluster's.
        sysctls: Map<SysctlName, SysctlValue> = default({});
        /// kubeadm's patches for this group's machines.
        patches: List<PatchKeys> = default([]);
        /// kubeadm preflight checks whose errors are ignored on this group's machines, by name; `all` is refused.
        ignore_preflight_errors: List<PreflightCheck> = default([]);
    }
}

table! {
    /// Extra settings for a control-plane component.
    ComponentKeys {
        /// Flags, without their dashes; they override kubewright's.
        extra_args: Map<FlagName, FlagValue> = default({});
        /// Environment variables; from Kubernetes 1.31 on.
        extra_envs: Map<EnvName, FlagValue> = default({});
        /// Files and directories of the machine to mount into the component's pod.
        extra_volumes: List<HostPathKeys> = default([]);
        /// Files that flags refer to: the name below the pod's `/etc/kubernetes/files`, and the local path. Their content is
        /// stored in the state.
        files: Map<FileName, PathText> = default({});
        /// Like `files`, with the text itself instead of a path.
        inline_files: Map<FileName, LongText> = default({});
    }
}

table! {
    /// Extra settings for etcd.
    EtcdKeys {
        /// Flags, without their dashes; they override kubewright's.
        extra_args: Map<FlagName, FlagValue> = default({});
        /// Environment variables; from Kubernetes 1.31 on.
        extra_envs: Map<EnvName, FlagValue> = default({});
        /// How many snapshots of each kind the state store keeps: manual, before a rolling update or upgrade, and scheduled.
        snapshots_kept: Int<1, 1000> = default(10);
        /// Besides those, the last snapshot of each day is kept for this long, from "1d" to "3650d".
        snapshots_kept_for: Days = optional;
        /// Control-plane nodes back up etcd this often, from "5m" to "24h": on EC2 to the state bucket, on hosts to
        /// `snapshot_to`. Default: never.
        snapshot_every: Period = optional;
        /// With `snapshot_every`: a directory of the control-plane nodes, or `s3://BUCKET/PREFIX`.
        snapshot_to: SnapshotPlace = optional on Hosts;
        /// With a bucket: the URL of an S3-compatible store. Default: Amazon S3.
        snapshot_endpoint: RegistryUrl = optional on Hosts;
        /// With a bucket: its region. Default: what the store reports, or us-east-1.
        snapshot_region: FileName = optional on Hosts;
        /// With a bucket: environment variable that holds `ACCESS_KEY_ID:SECRET_ACCESS_KEY`.
        snapshot_credentials_env: EnvName = optional on Hosts;
        /// An EBS volume for each member's data. It outlives its instance, so a lost control plane comes back with all writes.
        volume: VolumeKeys = optional on Ec2;
        /// An etcd that you run, which holds the Events.
        events: EventsEtcdKeys = optional;
    }
}

table! {
    /// How soon an unresponsive node becomes NotReady, and its pods are evicted.
    LostNodeKeys {
        /// Time without a heartbeat until a node is NotReady, from "20s" to "30m". Default: that of Kubernetes, 40 to 50 s.
        noticed_after: Period = optional;
        /// Time from then until its pods are evicted; it applies to pods that are created afterwards. Default: that of
        /// Kubernetes, 5 min.
        evicted_after: Period = optional;
    }
}

table! {
    /// A file or directory of the machine to mount into a component's pod.
    HostPathKeys {
        /// Name of the volume.
        name: VolumeName = required;
        /// Path on the machine.
        host_path: MachinePath = required;
        /// Path in the pod. Default: the same.
        mount_path: MachinePath = optional;
        /// Mount it read-only.
        read_only: bool = default(true);
        /// The hostPath type; empty: no check.
        path_type: PathType = default("");
    }
}

table! {
    /// A patch, as kubeadm applies it.
    PatchKeys {
        /// What is patched.
        target: PatchTarget = required;
        /// The patch type.
        kind: PatchKind = default("strategic");
        /// The patch, YAML or JSON; relative to this file.
        file: PathText = optional;
        /// Instead of `file`: the patch itself.
        content: LongText = optional;
    }
}

table! {
    /// Root volume.
    VolumeKeys {
        /// Size in GiB. Default: 40 for control-plane nodes and etcd, 60 for workers, 10 for bastions, 20 for `etcd.volume`.
        size_gib: Int<8, 16384> = optional;
        /// EBS volume type.
        kind: VolumeKind = default("gp3");
        /// Provisioned IOPS, not for `gp2`. Default: 3,000, or 50 for each GiB of a small `io1` or `io2`.
        iops: Int<100, 256_000> = optional;
        /// Throughput in MiB/s, for `gp3`. Default: 125.
        throughput: Int<125, 2000> = optional;
        /// KMS key that encrypts it: ARN, id or `alias/NAME`. Default: the account's key for EBS.
        kms_key: KmsKey = optional;
    }
}

table! {
    /// How machines of the group are replaced.
    RollingUpdateKeys {
        /// How many extra machines may exist during a rolling update: a number or a percentage such as "25%".
        max_surge: Amount = default(1) on Ec2;
        /// How many machines may be unavailable during a rolling update: a number or a percentage such as "25%".
        max_unavailable: Amount = default(0);
        /// How long a drain may take, such as "90s" or "10m"; at most a day.
        drain_timeout: Period = default("10m");
        /// What happens after that: `stop`, or `force`, which deletes the pods that a PodDisruptionBudget still blocks.
        on_drain_timeout: DrainEnd = default("stop");
        /// How long evicted pods may take to be Ready again before their machine returns to service, or `off`.
        wait_for_pods: PodWait = default("10m");
        /// How a Deployment with one replica moves: `evict`, or `surge`, which starts its new pod first.
        single_replicas: SingleReplicas = default("evict");
        /// How `upgrade` treats a machine: `in-place`, or `replace`, which launches a new one. Control-plane nodes are always
        /// upgraded in place.
        upgrade: UpgradeBy = default("in-place") on Ec2;
    }
}

table! {
    /// Built-in add-ons.
    FeatureKeys {
        /// The AWS cloud controller manager: Services of type LoadBalancer get a load balancer.
        cloud_controller: bool = default(false) on Ec2;
        /// The EBS CSI driver and the default StorageClass `gp3`: PVCs get encrypted EBS volumes.
        volumes: bool = default(false) on Ec2;
        /// With `volumes`: the snapshot controller and the default class `ebs` for VolumeSnapshots.
        volume_snapshots: bool = default(false) on Ec2;
        /// local-path-provisioner and the default StorageClass `local-path`: PVCs get a directory on their pod's host.
        local_volumes: bool = default(false) on Hosts;
        /// With `local_volumes`: the directory of each host that holds the volumes.
        local_volumes_path: FilePath = default("/opt/local-path-provisioner") on Hosts;
        /// metrics-server, for `kubectl top` and autoscalers.
        metrics_server: bool = default(false);
        /// Pods can scrape the metrics of etcd, the controller manager, the scheduler and kube-proxy. Nobody outside can.
        component_metrics: bool = default(false);
        /// Nodes pull private images from Amazon ECR with their IAM role, through a credential provider of the kubelet.
        ecr: bool = default(false) on Ec2;
        /// cluster-autoscaler: groups with `scale` grow for pending pods, and shrink when nodes are not needed.
        cluster_autoscaler: bool = default(false) on Ec2;
        /// The AWS Load Balancer Controller: an Ingress of the class `alb` gets an Application Load Balancer.
        load_balancer_controller: bool = default(false) on Ec2;
        /// Domains in which external-dns creates Route 53 records for Ingresses and Services.
        external_dns: List<Domain> = default([]) on Ec2;
        /// With `iam.issuer`: the cloud controller, the EBS CSI driver and cluster-autoscaler get IAM roles of their own.
        /// The other controllers always do.
        pod_roles: bool = default(false) on Ec2;
        /// Let the features overwrite objects that somebody else has created, except CRDs. They are then deleted with the feature.
        take_over: bool = default(false);
        /// Images to use instead of the pinned ones, by the last part of their names, such as `metrics-server`.
        images: Map<FeatureImage, ImageName> = default({});
        /// Flags without their dashes, keyed like `images`. They replace kubewright's flags of the same name. A list repeats a flag.
        args: Map<FeatureContainer, Map<FlagName, FlagValues>> = default({});
        /// `requests` and `limits`, each with `cpu` and `memory`, keyed like `images`.
        resources: Map<FeatureContainer, ResourceKeys> = default({});
    }
}

table! {
    /// An existing machine.
    MachineKeys {
        /// Name of its Node. The machine keeps its hostname.
        name: HostName = required;
        /// Name, IPv4 address, or alias of ~/.ssh/config.
        address: Whereabouts = required;
        /// Address at which the other hosts reach it. Default: found on the host, and then pinned.
        private_address: Unicast = optional;
        /// Login user, with sudo without a password. Default: `ssh_user` of the group, `user` of [ssh], the user that `ssh` would take, or root.
        user: User = optional;
        /// Port of its SSH server. Default: that of [ssh].
        port: Int<1, 65535> = optional;
        /// Its public host key, as `ssh-keyscan` prints it. Default: the one in ~/.ssh/known_hosts.
        host_key: HostKey = optional;
        /// The SSH jump host, as `[USER@]ADDRESS[:PORT]`.
        bastion: Jump = optional;
        /// Public host key of the bastion. Default: the one in ~/.ssh/known_hosts.
        bastion_host_key: HostKey = optional;
        /// Its label topology.kubernetes.io/zone.
        zone: LabelValue = optional;
        /// Labels in addition to the group's.
        labels: Map<LabelKey, LabelValue> = default({});
    }
}

table! {
    /// An image registry.
    RegistryKeys {
        /// The registry, as images name it: "docker.io".
        name: Socket = required;
        /// Mirror URLs, which are tried first, in this order.
        mirrors: List<RegistryUrl> = default([]);
        /// Environment variable that holds `USER:PASSWORD` of the mirrors, or of the registry where it has none.
        credentials_env: EnvName = optional;
    }
}

impl SpecFile {
    /// Reads the tree of a whole file.
    pub fn read_root(tree: &DeTable, findings: &mut Findings) -> Self {
        // What is missing at the top is reported at the first key; the file as a whole has no header.
        let first = tree.keys().map(|key| key.span()).min_by_key(|span| span.start).unwrap_or_default();
        let groups = tree.get("instance_group").and_then(|groups| groups.get_ref().as_array());
        let has = |key| groups.is_some_and(|groups| groups.iter().any(|group| group.get_ref().get(key).is_some()));
        // Where no group asks for an instance, [aws] is the mistake, not all that EC2 would need besides.
        if (has("hosts") || has("hosts_from")) && !(tree.contains_key("aws") && has("machine_type")) {
            findings.ground = Ground::Hosts;
        } else if !tree.contains_key("api") {
            findings.error(&first, Fault::new(Code::MissingKey, "the table [api] is missing: How the Kubernetes API is reached"));
        }
        let fields = Fields::check("", tree, first, Self::KEYS, findings);
        Self::from_fields(&fields, findings)
    }
}

/// Another table, as it is written, that knows this key or one very much like it, and that key.
pub(crate) fn elsewhere(name: &str) -> Option<(String, &'static str)> {
    let mut homes: Vec<(bool, String, &'static str)> = Vec::new();
    visit("the top of the file", SpecFile::KEYS, &mut |table, keys| {
        if let Some(key) = nearest(name, keys.iter().map(|key| key.name)) {
            homes.push((key != name, table.to_owned(), key));
        }
    });
    homes.into_iter().min_by_key(|(differs, ..)| *differs).map(|(_, table, key)| (table, key))
}

/// Calls `seen` with every table of the format, as it is written, and its keys.
fn visit(table: &str, keys: &'static [Key], seen: &mut impl FnMut(&str, &'static [Key])) {
    seen(table, keys);
    for key in keys {
        match key.shape {
            Shape::Value => {}
            Shape::Table(inner) => visit(&format!("[{}]", key.name), inner, seen),
            Shape::Tables(inner) => visit(&format!("[[{}]]", key.name), inner, seen),
        }
    }
}
