//! The flags from which `create cluster` writes a spec. They are those of kops, with its older spellings as aliases.

use clap::{ArgMatches, Args, ValueEnum};

#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(next_help_heading = "Instead of a spec file")]
pub struct SpecFlags {
    /// Write the recommended production spec, for your account, hosted zone and address
    #[arg(long)]
    pub production: bool,
    /// Availability zones, which also give the region. Default: the first of the configured region
    #[arg(long, value_name = "ZONE", value_delimiter = ',')]
    pub zones: Vec<String>,
    /// Zones of the control-plane nodes
    #[arg(long, alias = "master-zones", value_name = "ZONE", value_delimiter = ',')]
    pub control_plane_zones: Vec<String>,
    /// Default: one in each of --control-plane-zones, or 1
    #[arg(long, alias = "master-count", value_name = "N")]
    pub control_plane_count: Option<u32>,
    /// Default: one in each zone
    #[arg(long, value_name = "N")]
    pub node_count: Option<u32>,
    /// Instance type. Default: t3.medium, or c7i-flex.large on the free plan
    #[arg(long, alias = "master-size", value_name = "TYPE")]
    pub control_plane_size: Option<String>,
    /// Instance type; several, with commas, make an Auto Scaling group. Default: t3.medium, or c7i-flex.large on the free plan
    #[arg(long, value_name = "TYPE")]
    pub node_size: Option<String>,
    /// Size of the root volume
    #[arg(long, alias = "master-volume-size", value_name = "GIB")]
    pub control_plane_volume_size: Option<u32>,
    /// Size of the root volume
    #[arg(long, value_name = "GIB")]
    pub node_volume_size: Option<u32>,
    /// An alias such as ubuntu-24.04, kops's OWNER/NAME of such an image, or an AMI id with the user ubuntu
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// The image of the control-plane nodes
    #[arg(long, alias = "master-image", value_name = "IMAGE")]
    pub control_plane_image: Option<String>,
    /// The image of the workers
    #[arg(long, value_name = "IMAGE")]
    pub node_image: Option<String>,
    /// Extra security groups of the control-plane nodes
    #[arg(long, alias = "master-security-groups", value_name = "ID", value_delimiter = ',')]
    pub control_plane_security_groups: Vec<String>,
    /// Extra security groups of the workers
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    pub node_security_groups: Vec<String>,
    /// A release, or a minor such as 1.35 for its newest patch
    #[arg(long, value_name = "VERSION")]
    pub kubernetes_version: Option<String>,
    /// The CNI: cilium, calico, flannel, or cni to install your own. Default: cilium
    #[arg(long, value_name = "CNI")]
    pub networking: Option<String>,
    /// A private cluster gets NAT gateways, a bastion and a load balancer
    #[arg(short, long, value_enum, ignore_case = true, value_name = "KIND")]
    pub topology: Option<Visibility>,
    /// Whether a private cluster has a bastion. Default: true
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub bastion: Option<bool>,
    /// Let SSH go through Session Manager, instead of a bastion. The default image is then Ubuntu, which has its agent
    #[arg(long)]
    pub tunnel: bool,
    /// CIDR of a new VPC
    #[arg(long, value_name = "CIDR")]
    pub network_cidr: Option<String>,
    /// An existing VPC; without --subnets, new ones are created in a free range of it
    #[arg(long, alias = "vpc", value_name = "VPC")]
    pub network_id: Option<String>,
    /// Existing subnets, one in each zone
    #[arg(long, value_name = "ID", value_delimiter = ',', requires = "network_id")]
    pub subnets: Vec<String>,
    /// Existing public subnets of a private cluster
    #[arg(long, value_name = "ID", value_delimiter = ',', requires = "subnets")]
    pub utility_subnets: Vec<String>,
    /// The hosted zone. Default: the one with the longest name that the cluster's name is in, if there is one
    #[arg(long, value_name = "ZONE")]
    pub dns_zone: Option<String>,
    /// The kind of hosted zone to look for
    #[arg(long, value_enum, ignore_case = true, value_name = "KIND")]
    pub dns: Option<Dns>,
    /// Put a load balancer in front of the API
    #[arg(long, value_parser = ["public", "internal"], ignore_case = true, value_name = "KIND")]
    pub api_loadbalancer_type: Option<String>,
    /// CIDRs that may reach the API. Default: this machine's public address
    #[arg(long, value_name = "CIDR", value_delimiter = ',')]
    pub admin_access: Vec<String>,
    /// CIDRs that may reach SSH. Default: those of --admin-access
    #[arg(long, value_name = "CIDR", value_delimiter = ',')]
    pub ssh_access: Vec<String>,
    /// Default: ~/.ssh/id_ed25519.pub, id_rsa.pub, or a new key ~/.ssh/kubewright_ed25519
    #[arg(long, value_name = "FILE")]
    pub ssh_public_key: Option<String>,
    /// A public bucket for the issuer of IAM roles for pods; the built-in controllers then get such roles
    #[arg(long, value_name = "S3_URL")]
    pub discovery_store: Option<String>,
    /// Tags of all AWS resources
    #[arg(long, value_name = "KEY=VALUE", value_delimiter = ',')]
    pub cloud_labels: Vec<String>,
    /// Print the spec, and write nothing
    #[arg(long, conflicts_with = "yes")]
    pub dry_run: bool,
    #[arg(long, hide = true, value_parser = ["aws"], ignore_case = true)]
    pub cloud: Option<String>,
    #[arg(long, hide = true, value_parser = ["RBAC"], ignore_case = true)]
    pub authorization: Option<String>,
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub associate_public_ip: Option<bool>,
}

/// Those of these flags that were typed, with `--set` and `--unset`, as words for another command line.
pub fn list_spec_flags(matches: &ArgMatches) -> Vec<String> {
    let definition = super::SetArgs::augment_args(SpecFlags::augment_args(clap::Command::new("flags")));
    let mut words = vec![];
    // --dry-run says what to do with the spec, not what it holds.
    for arg in definition.get_arguments().filter(|arg| arg.get_id() != "dry_run") {
        let id = arg.get_id().as_str();
        let Some(long) = arg.get_long() else { continue };
        // A command may not have this flag.
        for values in matches.try_get_raw_occurrences(id).into_iter().flatten().flatten() {
            let value = Vec::from_iter(values.map(|value| value.to_string_lossy())).join(",");
            match arg.is_require_equals_set() {
                _ if !arg.get_action().takes_values() => words.extend((value == "true").then(|| format!("--{long}"))),
                true => words.push(format!("--{long}={value}")),
                false => words.extend([format!("--{long}"), value]),
            }
        }
    }
    words
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Visibility {
    Public,
    Private,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Dns {
    Public,
    Private,
    None,
}

/// Flags and commands of kops, eksctl and Terraform that kubewright lacks, separated by spaces, and the nearest way.
const OF_OTHER_TOOLS: &[(&str, &str)] = &[
    ("--target --out", "kubewright creates the instances itself; `export terraform` writes the network as a module"),
    ("--node-volume-type --control-plane-volume-type", "use --set instance_group.GROUP.volume.kind=TYPE"),
    ("--encrypt-etcd-storage --etcd-storage-type --etcd-clusters", "etcd uses the root volume, which is always encrypted"),
    ("--api-loadbalancer-class", "the load balancer is always a Network Load Balancer; remove the flag"),
    (
        "--api-ssl-certificate --api-public-name --master-public-name",
        "--set api.sans=NAME adds a name to the API's own certificate",
    ),
    ("--tags", "use --cloud-labels KEY=VALUE"),
    ("doctor preflight", "a dry run checks the account, and `kubewright validate` checks a cluster"),
    ("--channel", "there are no channels; use --kubernetes-version and --image"),
    ("--ipv6", "there are no IPv6-only clusters; for dual-stack use --set network.ipv6.pods=CIDR"),
    ("--node-tenancy --control-plane-tenancy --master-tenancy --instance-manager", "instances have no such option"),
    ("--bastion-image", "use --set instance_group.bastion.image=ALIAS"),
    ("--disable-subnet-tags", "existing subnets are never tagged; remove the flag"),
    (
        "kubecfg write-kubeconfig utils",
        "`kubewright export kubeconfig` issues an administrator's certificate; --valid sets its lifetime",
    ),
    ("--cloudonly", "nodes are always drained; --force proceeds in an unhealthy cluster"),
    ("replace", "use `kubewright update -f FILE`, then `kubewright rolling-update`"),
    ("promote distrust", "`kubewright certs rotate ca` adds and promotes new CAs, and its --finish retires the old ones"),
    ("toolbox", "`kubewright dump` writes a support archive"),
    ("--dry-run", "a command without --yes is a dry run"),
    ("plan", "a command without --yes is a dry run; `kubewright apply -f FILE` shows the plan"),
    ("destroy", "use `kubewright delete cluster NAME`"),
    ("describe show output", "use `kubewright status`, `kubewright get resources` or `kubewright get spec`"),
    ("init refresh", "every command reads the state store that --state names, and the account"),
    ("force-unlock", "use `kubewright lock break`"),
    ("--approve --auto-approve", "use --yes"),
    ("--region", "the spec and the state know the region; a new cluster takes it from --zones or AWS_REGION"),
    ("--profile", "set AWS_PROFILE"),
    ("--cluster", "use --name"),
    ("--config-file --filename", "use -f FILE"),
    ("--nodes --node-type", "use --node-count and --node-size; `scale` takes --count"),
    ("--set --unset", "only commands that plan a spec edit it; name the cluster with --name"),
    ("--var --var-file", "use --set KEY=VALUE"),
    ("--subnet", "a group has a subnet in each of its --zones"),
];

/// What to do in place of a flag or a command of another tool.
pub fn find_counterpart(word: &str) -> Option<&'static str> {
    OF_OTHER_TOOLS.iter().find(|(words, _)| words.split(' ').any(|known| known == word)).map(|(_, way)| *way)
}
