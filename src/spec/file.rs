//! Every key of a spec: the one list from which loader, messages and JSON Schema are made.
//!
//! To add a key, add a line here, carry it into [`crate::cluster`] in [`super::build`], and run
//! `kubewright schema > clusters/kubewright.schema.json`.

use toml::de::DeTable;

use super::nearest;
use super::problem::{Code, Fault, Findings};
use super::public_key::AuthorizedKey;
use super::read::{Fields, Int, List, Map};
use super::table::{Ground, Key, Shape, table};
use super::values::account::{AddonName, KmsKey, PolicyArn, SecurityGroupName, Sha256, SubnetName, VpcName};
use super::values::components::{
    EnvName, FileName, Fingerprint, FlagName, FlagValue, FreeFields, MachinePath, PathType, PreflightCheck, VolumeName,
};
use super::values::hosts::{HostKey, HostName, InterfaceName, Jump, RegistryUrl, Socket, Unicast, UnitName, Whereabouts};
use super::values::images::{FeatureImage, ImageName};
use super::values::kube::{LabelKey, LabelValue, Period};
use super::values::machine::{KeyText, MachineType, PathText, Profile, TagKey, TagValue, VolumeKind};
use super::values::names::{ClusterName, DnsZone, GroupName, San, User};
use super::values::net::{Cidr, MirrorUrl, Region, Zone};
use super::values::words::{Reach, SchemaVersion, Source};
use crate::cluster::{
    Amount, Cni, DrainEnd, HostKeys, Image, KubernetesVersion, Nat, PatchKind, PatchTarget, Ports, Role, Scheme, SshAddress,
    Taint, UpgradeBy,
};

table! {
    /// A cluster, as kubewright builds and keeps it.
    SpecFile {
        /// Version of this file format.
        schema: SchemaVersion = required;
        /// DNS name of the cluster; it lies in `api.dns_zone`, and the API answers at `api.<name>`. At most 53 characters.
        name: ClusterName = required;
        /// Kubernetes version, all three numbers.
        kubernetes: KubernetesVersion = required;
        /// `delete cluster` refuses while this is true.
        prevent_destroy: bool = default(false);
        /// Multiplies every time limit of work on the machines, kubeadm's included. Raise it for slow machines or links.
        timeout_factor: Int<1, 20> = default(1);
        /// Extra tags of everything that is created; at most 40 together with those of a group.
        tags: Map<TagKey, TagValue> = default({}) on Ec2;
        /// Where the cluster runs.
        aws: AwsKeys = required on Ec2;
        /// Addresses and routes.
        network: NetworkKeys = default({});
        /// How the Kubernetes API is reached. Required on EC2.
        api: ApiKeys = optional;
        /// How kubewright logs in to the machines.
        ssh: SshKeys = required;
        /// Services of type NodePort (tcp and udp 30000 to 32767).
        node_ports: NodePortKeys = default({}) on Ec2;
        /// Where kubeadm, kubelet and the other programs come from.
        packages: PackageKeys = default({});
        /// kube-apiserver, beyond kubewright's own settings.
        api_server: ComponentKeys = default({});
        /// kube-controller-manager, beyond kubewright's own settings.
        controller_manager: ComponentKeys = default({});
        /// kube-scheduler, beyond kubewright's own settings.
        scheduler: ComponentKeys = default({});
        /// etcd, beyond kubewright's own settings.
        etcd: EtcdKeys = default({});
        /// Fields of KubeletConfiguration (kubelet.config.k8s.io/v1beta1) of every machine, laid over kubewright's own.
        kubelet: FreeFields = default({});
        /// Fields of KubeProxyConfiguration (kubeproxy.config.k8s.io/v1alpha1), laid over kubewright's own.
        kube_proxy: FreeFields = default({});
        /// Fields of containerd's config.toml of every machine, laid over kubewright's own.
        containerd: FreeFields = default({});
        /// How soon a node that falls silent is noticed, and loses its pods.
        lost_nodes: LostNodeKeys = default({});
        /// kubeadm's patches, for every machine that runs their target.
        patches: List<PatchKeys> = default([]);
        /// kubeadm's preflight checks whose errors do not count, by name; never `all`.
        ignore_preflight_errors: List<PreflightCheck> = default([]);
        /// Add-ons that kubewright brings along.
        features: FeatureKeys = default({});
        /// Manifests of your own, applied in this order after the features.
        addons: List<AddonKeys> = default([]);
        /// IAM roles of the machines. A role is made only where a feature or a policy here needs it.
        iam: IamKeys = default({}) on Ec2;
        /// Mirrors and credentials of image registries.
        registries: List<RegistryKeys> = default([]);
        /// Machines made alike; at least one group has the role `control-plane`.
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
        /// Network of the VPC, /16 to /24. Cut in 16 blocks: one subnet for each zone letter, and one for its NAT gateway and bastion.
        cidr: Cidr = default("10.20.0.0/16") on Ec2;
        /// Addresses of pods, /8 to /24; each machine takes a /24 of it.
        pods: Cidr = default("192.168.0.0/16");
        /// Addresses of services, /12 to /24.
        services: Cidr = default("10.96.0.0/12");
        /// Pod network; with `none` you install one yourself, and nodes stay NotReady until then.
        cni: Cni = default("calico");
        /// What control planes take from each other and from nodes besides all TCP, UDP and ICMP but SSH and etcd: ports with their
        /// protocol, such as "22/tcp" or "2379-2380/tcp", or `icmp`, `ipip` or `all`. Nodes take everything.
        ports: List<Ports> = default([]) on Ec2;
        /// `public`: machines have public addresses. `private`: they have none, and reach out through NAT gateways.
        topology: Reach = default("public") on Ec2;
        /// NAT gateways of the private topology: one for each zone (default), or one for all, which is cheaper and is lost with its zone.
        nat: Nat = optional on Ec2;
        /// A VPC that exists, by id or as `tag:KEY=VALUE`, in place of `cidr` and `nat`. Nothing of it is changed.
        vpc: VpcName = optional on Ec2;
        /// With `vpc`: the subnets of the machines, by ids or tags; one in each zone.
        subnets: List<SubnetName> = optional on Ec2;
        /// With `vpc`: public subnets for the bastions of a private topology.
        utility_subnets: List<SubnetName> = optional on Ec2;
        /// Interface that leads to the other hosts, such as "wg0": its address is the private address. Default: found by the routes.
        interface: InterfaceName = optional on Hosts;
        /// Smallest MTU on the way between hosts; pods get 50 less. Default: that of each host's interface.
        mtu: Int<576, 9216> = optional on Hosts;
        /// Units of systemd that start before the kubelet, such as "wg-quick@wg0.service".
        after: List<UnitName> = default([]) on Hosts;
    }
}

table! {
    /// How the Kubernetes API is reached.
    ApiKeys {
        /// Route 53 hosted zone, which exists already, for `api.<name>`: its name, or its id where several have that name.
        dns_zone: DnsZone = required on Ec2;
        /// More names or addresses in the API server's certificate.
        sans: List<San> = default([]);
        /// Your own name, load balancer or address of the API, as `ADDRESS[:PORT]`. It goes into the certificate and into kubeconfigs.
        endpoint: Socket = optional on Hosts;
        /// Each control plane has the address of `endpoint` on its loopback interface; you route it to them.
        loopback: bool = default(false) on Hosts;
        /// CIDRs that may reach the API (tcp 6443). Empty: nobody outside the cluster.
        access: List<Cidr> = default([]) on Ec2;
        /// A network load balancer in front of the control planes, with public addresses or with those of the VPC.
        load_balancer: Scheme = optional on Ec2;
    }
}

table! {
    /// How kubewright logs in to the machines.
    SshKeys {
        /// Login user of hosts, and of images that are given by their ids; those of an alias have their own.
        user: User = optional;
        /// Port of the machines' SSH server. Default: 22; for a host, what ~/.ssh/config says.
        port: Int<1, 65535> = optional;
        /// Public key that the machines let in: the path of an OpenSSH file, or its one line. ed25519 or RSA; on hosts also ECDSA.
        public_key: KeyText = required;
        /// Path of the private key. A passphrase comes from KUBEWRIGHT_SSH_PASSPHRASE, never from here.
        private_key: PathText = optional;
        /// Use the agent at SSH_AUTH_SOCK. Default: true if there is no `private_key`.
        agent: bool = optional;
        /// More public keys that the machines let in as the login user, each as its one OpenSSH line.
        authorized_keys: List<AuthorizedKey> = default([]);
        /// CIDRs that may reach SSH; where there is a bastion, of the bastion only. Empty: nobody.
        access: List<Cidr> = default([]) on Ec2;
        /// Which address of a machine is used. Default: that of the topology.
        address: SshAddress = optional on Ec2;
        /// How host keys are known: from the instance's console output, or the first one seen is believed.
        host_keys: HostKeys = default("console") on Ec2;
    }
}

table! {
    /// Services of type NodePort.
    NodePortKeys {
        /// CIDRs that may reach ports 30000 to 32767 of nodes. Empty: nobody.
        access: List<Cidr> = default([]);
    }
}

table! {
    /// Where kubeadm, kubelet and the other programs come from.
    PackageKeys {
        /// `apt`: the package repository of the Kubernetes minor. `bundle`: a folder that is uploaded to the machines.
        source: Source = default("apt");
        /// With `apt`: https address of a mirror of the repository.
        mirror: MirrorUrl = optional;
        /// With `mirror`: fingerprint of the key that signs it. Default: that of the community's key.
        signing_key: Fingerprint = optional;
        /// With `apt`: a file with the ASCII-armored key that signs the repository, in place of its `Release.key`.
        signing_key_file: PathText = optional;
        /// With `bundle`: the folder, relative to this file.
        bundle: PathText = optional;
    }
}

table! {
    /// Machines made alike.
    GroupKeys {
        /// Name, at most 40 characters; instances are called `<name>-<zone>-<n>`, hosts `<name>.<host>`.
        name: GroupName = required;
        /// What the machines do.
        role: Role = required;
        /// Machines that exist, in a spec without [aws].
        hosts: List<MachineKeys> = required on Hosts;
        /// How many machines; those that run etcd are 1, 3, 5 or 7 in all.
        count: Int<0, 5000> = required on Ec2;
        /// Zones of this group, spread evenly. Default: all of the cluster.
        zones: List<Zone> = optional on Ec2;
        /// EC2 instance type.
        machine_type: MachineType = required on Ec2;
        /// Alias, resolved once to the newest image and then pinned, or an AMI id.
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
        /// Extra tags of the machines and their volumes; they win over those of the cluster.
        tags: Map<TagKey, TagValue> = default({}) on Ec2;
        /// Up to four security groups of your own, by ids or tags, beside the cluster's.
        security_groups: List<SecurityGroupName> = default([]) on Ec2;
        /// Name of an existing IAM instance profile, in place of the cluster's own.
        instance_profile: Profile = optional on Ec2;
        /// Hops that answers of the instance metadata service may travel; 1 keeps pods away from it.
        metadata_hop_limit: Int<1, 64> = default(1) on Ec2;
        /// How machines of the group are replaced.
        rolling_update: RollingUpdateKeys = default({});
        /// Fields of KubeletConfiguration of this group's machines, laid over those of the cluster.
        kubelet: FreeFields = default({});
        /// Flags of the kubelet, without their dashes.
        kubelet_args: Map<FlagName, FlagValue> = default({});
        /// Fields of containerd's config.toml of this group's machines, laid over those of the cluster.
        containerd: FreeFields = default({});
        /// kubeadm's patches for this group's machines.
        patches: List<PatchKeys> = default([]);
        /// kubeadm's preflight checks whose errors do not count on this group's machines, by name; never `all`.
        ignore_preflight_errors: List<PreflightCheck> = default([]);
    }
}

table! {
    /// A component of the control plane, beyond kubewright's own settings.
    ComponentKeys {
        /// Flags, without their dashes; they win over kubewright's own.
        extra_args: Map<FlagName, FlagValue> = default({});
        /// Environment variables; from Kubernetes 1.31 on.
        extra_envs: Map<EnvName, FlagValue> = default({});
        /// Files and folders of the machine that the component's pod sees.
        extra_volumes: List<HostPathKeys> = default([]);
        /// Files for flags to name: the name in the pod's `/etc/kubernetes/files`, and the path here. Their text is kept in the state.
        files: Map<FileName, PathText> = default({});
    }
}

table! {
    /// etcd, beyond kubewright's own settings.
    EtcdKeys {
        /// Flags, without their dashes; they win over kubewright's own.
        extra_args: Map<FlagName, FlagValue> = default({});
        /// Environment variables; from Kubernetes 1.31 on.
        extra_envs: Map<EnvName, FlagValue> = default({});
        /// How many snapshots stay in the state store, of each kind: asked for, taken before a roll or upgrade, scheduled.
        snapshots_kept: Int<1, 1000> = default(10);
        /// Control planes put a snapshot into the state bucket this often, from "5m" to "24h". Default: never.
        snapshot_every: Period = optional on Ec2;
    }
}

table! {
    /// How soon a node that falls silent is noticed, and loses its pods.
    LostNodeKeys {
        /// Silence after which a node counts as lost, from "20s" to "30m". Default: that of Kubernetes, 40 to 50 s.
        noticed_after: Period = optional;
        /// Time from then until its pods are evicted; it holds for pods made afterwards. Default: that of Kubernetes, 5 min.
        evicted_after: Period = optional;
    }
}

table! {
    /// A file or folder of the machine that a component's pod sees.
    HostPathKeys {
        /// Name of the volume.
        name: VolumeName = required;
        /// Path on the machine.
        host_path: MachinePath = required;
        /// Path in the pod. Default: the same.
        mount_path: MachinePath = optional;
        /// The pod cannot change it.
        read_only: bool = default(true);
        /// What has to be there, as Kubernetes' hostPath says it; empty: anything.
        path_type: PathType = default("");
    }
}

table! {
    /// A patch, as kubeadm applies it.
    PatchKeys {
        /// What is patched.
        target: PatchTarget = required;
        /// How the patch is to be read.
        kind: PatchKind = default("strategic");
        /// The patch, YAML or JSON; relative to this file.
        file: PathText = required;
    }
}

table! {
    /// Root volume.
    VolumeKeys {
        /// Size in GiB. Default: 40 for control planes and etcd, 60 for nodes, 10 for bastions.
        size_gib: Int<8, 16384> = optional;
        /// EBS volume type.
        kind: VolumeKind = default("gp3");
        /// Operations a second, not for `gp2`. Default: 3,000, or 50 for each GiB of a small `io1` or `io2`.
        iops: Int<100, 256_000> = optional;
        /// MiB a second, for `gp3`. Default: 125.
        throughput: Int<125, 2000> = optional;
        /// KMS key that encrypts it: ARN, id or `alias/NAME`. Default: the account's key for EBS.
        kms_key: KmsKey = optional;
    }
}

table! {
    /// How machines of the group are replaced.
    RollingUpdateKeys {
        /// How many new ones may be there before old ones go: a number or a share such as "25%".
        max_surge: Amount = default(1) on Ec2;
        /// How many may be missing meanwhile: a number or a share such as "25%".
        max_unavailable: Amount = default(0);
        /// How long the pods of a machine may take to leave it, such as "90s" or "10m"; at most a day.
        drain_timeout: Period = default("10m");
        /// What then: `stop`, or `force`, which deletes the pods that a disruption budget still keeps.
        on_drain_timeout: DrainEnd = default("stop");
        /// How `upgrade` brings a machine to another version: `in-place`, or `replace`, which makes a new one; control planes only in place.
        upgrade: UpgradeBy = default("in-place") on Ec2;
    }
}

table! {
    /// Add-ons that kubewright brings along.
    FeatureKeys {
        /// AWS's cloud controller: Services of type LoadBalancer get a load balancer.
        cloud_controller: bool = default(false) on Ec2;
        /// The EBS CSI driver and the default class `gp3`: claims get encrypted volumes.
        volumes: bool = default(false) on Ec2;
        /// With `volumes`: the snapshot controller and the default class `ebs` for VolumeSnapshots.
        volume_snapshots: bool = default(false) on Ec2;
        /// metrics-server, for `kubectl top` and autoscalers.
        metrics_server: bool = default(false);
        /// Images in place of the pinned ones, by the last part of their names, such as `metrics-server`.
        images: Map<FeatureImage, ImageName> = default({});
    }
}

table! {
    /// A manifest of your own.
    AddonKeys {
        /// Name, for plans and messages.
        name: AddonName = required;
        /// The manifest, relative to this file. Its text is kept in the state: at most 256 KiB, and no Secret with data.
        file: PathText = optional;
        /// In place of `file`: the https address from which a control plane downloads it.
        url: MirrorUrl = optional;
        /// With `url`: its checksum.
        sha256: Sha256 = optional;
    }
}

table! {
    /// IAM roles of the machines.
    IamKeys {
        /// ARN of the policy that limits every role of the cluster.
        permissions_boundary: PolicyArn = optional;
        /// ARNs of managed policies for control planes, beside what features need.
        control_plane_policies: List<PolicyArn> = default([]);
        /// ARNs of managed policies for workers.
        node_policies: List<PolicyArn> = default([]);
    }
}

table! {
    /// A machine that exists.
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
        /// Machine through which SSH goes, as `[USER@]ADDRESS[:PORT]`.
        bastion: Jump = optional;
        /// Public host key of the bastion. Default: the one in ~/.ssh/known_hosts.
        bastion_host_key: HostKey = optional;
        /// Its label topology.kubernetes.io/zone.
        zone: LabelValue = optional;
        /// Labels beside those of the group.
        labels: Map<LabelKey, LabelValue> = default({});
    }
}

table! {
    /// An image registry.
    RegistryKeys {
        /// The registry, as images name it: "docker.io".
        name: Socket = required;
        /// URLs that are asked before it, in this order.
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
        if has("hosts") && !(tree.contains_key("aws") && has("machine_type")) {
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
