//! The arguments of `export` and `import`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, Args, Subcommand, ValueEnum};

use super::duration;

#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Print a spec from kops's YAML
    ///
    /// Each field that is missing or works otherwise is named on stderr with its line. It reads neither AWS nor the state store.
    #[command(after_help = "Example:\n  kubewright import kops cluster.yaml groups.yaml > cluster.toml")]
    Kops {
        /// Files with one Cluster and its InstanceGroups, as `kops get -o yaml` prints them
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        /// Add a bastion to a private cluster that has none
        #[arg(long)]
        bastion: bool,
        /// Let SSH go through Session Manager, instead of a bastion
        #[arg(long, conflicts_with = "bastion")]
        tunnel: bool,
        /// Take Cilium in place of Calico or Flannel
        #[arg(long)]
        cilium: bool,
        /// A public bucket for the issuer of IAM roles for pods
        #[arg(long, value_name = "S3_URL")]
        discovery_store: Option<String>,
        /// Give this service account an IAM role with the workers' policies; may be repeated
        #[arg(long, value_name = "NAMESPACE/NAME", requires = "discovery_store", value_parser = parse_service_account)]
        service_account: Vec<String>,
    },
    Kubeadm(ImportKubeadmArgs),
}

/// Print the spec of a running kubeadm cluster, for `adopt`
///
/// It reads every node over SSH, and changes nothing. Settings that are not carried over, and hardening that is off, are named on
/// stderr. Logins and host keys come from ~/.ssh/config and ~/.ssh/known_hosts.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright import kubeadm admin@192.168.1.11 --name prod > prod.toml")]
pub struct ImportKubeadmArgs {
    /// A control-plane node, as `[USER@]ADDRESS[:PORT]`; then any nodes that need another address or login
    #[arg(value_name = "HOST", required = true)]
    pub hosts: Vec<String>,
    /// The SSH jump host of all nodes, as `[USER@]ADDRESS[:PORT]`
    #[arg(long, value_name = "HOST")]
    pub bastion: Option<String>,
    /// The SSH public key; by default the one beside --ssh-key, or a usual one in ~/.ssh
    #[arg(long, value_name = "FILE")]
    pub ssh_public_key: Option<String>,
}

#[derive(Debug, Subcommand)]
pub enum ExportCommand {
    Kubeconfig(KubeconfigArgs),
    Credential(CredentialArgs),
    IamPolicy(Box<IamPolicyArgs>),
    Terraform(TerraformArgs),
    /// Print Karpenter's EC2NodeClass for machines that join as those of an Auto Scaling group do
    #[command(after_help = "Example:\n  kubewright export karpenter batch --name demo.k8s.example.com | kubectl apply -f -")]
    Karpenter {
        /// An instance group that has `scale`
        #[arg(value_name = "GROUP")]
        group: String,
        /// Also print a NodePool with the group's instance types, labels and taints
        #[arg(long)]
        node_pool: bool,
    },
}

/// Write credentials for a cluster to a kubeconfig
///
/// Replaces the cluster's own entries and keeps all others. The file gets mode 0600. The default is the file in KUBECONFIG, or
/// ~/.kube/config.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright export kubeconfig demo.k8s.example.com && kubectl get nodes\n  \
                  kubewright export kubeconfig --user alice --group developers --valid 12h --kubeconfig alice.yaml")]
pub struct KubeconfigArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// The file to merge into
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    pub holder: HolderArgs,
    /// kops's flag: it is the default, and its value is that of --valid
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true, value_parser = duration, conflicts_with_all = ["user", "valid", "login"])]
    pub admin: Option<Option<Duration>>,
    /// Let kubectl run kubewright for a fresh certificate when it needs one; that reads the CA's key from the state store
    #[arg(long)]
    pub auth_plugin: bool,
    /// Replace that plugin by a certificate; otherwise a kubeconfig that has the plugin keeps it
    #[arg(long, conflicts_with = "auth_plugin")]
    pub no_auth_plugin: bool,
    /// Write no secret: each person logs in as the spec allows, without access to the state store
    #[arg(long, value_name = "METHOD", conflicts_with_all = ["user", "group", "valid", "auth_plugin", "no_auth_plugin"])]
    pub login: Option<LoginMethod>,
    /// The OIDC provider, if the spec has several
    #[arg(long, value_name = "URL", requires = "login")]
    pub issuer: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LoginMethod {
    Iam,
    Oidc,
}

impl LoginMethod {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Iam => "iam",
            Self::Oidc => "oidc",
        }
    }
}

#[derive(Debug, Args)]
pub struct HolderArgs {
    /// Issue credentials for this user instead of an administrator; grant rights with RoleBindings
    #[arg(long, value_name = "USER")]
    pub user: Option<String>,
    /// The group of that user
    #[arg(long, value_name = "GROUP", requires = "user")]
    pub group: Option<String>,
    /// How long the certificate is valid; it cannot be revoked. The default is 7 days, and 1 hour for the plugin
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub valid: Option<Duration>,
}

/// Print a client certificate or a token as an ExecCredential
///
/// kubectl runs this for a kubeconfig that was exported with --auth-plugin or --login iam.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright export credential demo.k8s.example.com")]
pub struct CredentialArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    #[command(flatten)]
    pub holder: HolderArgs,
    /// Cache the certificate in ~/.kube/cache for the cluster with this uid
    #[arg(long, value_name = "UID")]
    pub uid: Option<String>,
    /// Use only a certificate that was cached for the CAs with this digest
    #[arg(long, value_name = "DIGEST")]
    pub ca: Option<String>,
    /// Print a token that STS signs for your AWS credentials; the state store is not read
    #[arg(long, requires = "cluster", conflicts_with_all = ["user", "group", "valid", "uid", "ca"])]
    pub iam: bool,
    /// The region in which STS is asked; the default is that of your AWS profile
    #[arg(long, value_name = "REGION", requires = "iam")]
    pub region: Option<String>,
}

/// Write the network of a spec and a state bucket as a Terraform module, and print the spec lines that use it
///
/// Use it before the cluster is created. It reads neither AWS nor the state store.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright export terraform -f clusters/ha.toml --out network")]
pub struct TerraformArgs {
    /// The spec file
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// The directory for main.tf
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
}

/// Print the IAM policies that a cluster needs, as a CloudFormation template
///
/// It takes the flags of `create cluster`, a spec file, or a registered cluster. Flags and files need no credentials. Give it the
/// --state that the cluster will have.
#[derive(Debug, Args)]
#[command(mut_args = hide_spec_flag, after_help = "Examples:\n  kubewright export iam-policy dev --zones us-east-1a --user alice > iam.json\n  \
                  kubewright export iam-policy -f clusters/ha.toml --out policies")]
pub struct IamPolicyArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// The spec file
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Attach the policies to this IAM user; may be repeated
    #[arg(long, value_name = "USER", value_parser = iam_name)]
    pub user: Vec<String>,
    /// Attach the policies to this IAM role; may be repeated
    #[arg(long, value_name = "ROLE", value_parser = iam_name)]
    pub role: Vec<String>,
    /// The role in a group's own instance_profile; may be repeated
    #[arg(long, value_name = "ARN", value_parser = role_arn)]
    pub pass_role: Vec<String>,
    /// Also allow reading the states of the bucket's other clusters, which `get clusters` shows
    #[arg(long)]
    pub list_clusters: bool,
    /// Also allow the cluster's objects in this store: the target of `state move` or `state copy`
    #[arg(long, value_name = "URL")]
    pub also_state: Option<crate::store::Location>,
    /// Allow only what a dry run needs; it can still read the cluster's keys
    #[arg(long)]
    pub read_only: bool,
    /// Allow only that, and what `repair --yes` needs
    #[arg(long, conflicts_with = "read_only")]
    pub repair: bool,
    /// With --read-only: deny the cluster's keys and snapshots, for the plan of a pull request
    #[arg(long, requires = "read_only")]
    pub without_keys: bool,
    /// Also create the buckets of state and issuer, and roles for operators and `repair`
    #[arg(long, conflicts_with_all = ["read_only", "repair", "out"])]
    pub prepare_account: bool,
    /// Also create the roles with which this repository's GitHub Actions plan and apply
    #[arg(long, value_name = "OWNER/REPO", requires = "prepare_account", value_parser = parse_repository)]
    pub github: Option<String>,
    /// A permissions boundary for the stack's own roles
    #[arg(long, value_name = "ARN", requires = "prepare_account")]
    pub role_boundary: Option<String>,
    /// What the account has already, so that the stack leaves it alone
    #[arg(long, value_enum, value_name = "WHAT", value_delimiter = ',', requires = "prepare_account")]
    pub existing: Vec<StackPart>,
    /// Print instead what the role of your own instance_profile needs, for each kind of machine
    #[arg(long, conflicts_with_all = ["read_only", "repair", "out", "prepare_account", "user", "role"])]
    pub machines: bool,
    /// Pack the policies into as few as IAM's size limit allows; --user and --role imply it
    #[arg(long)]
    pub pack: bool,
    /// Write plain policy documents to this directory instead
    #[arg(long, value_name = "DIR", conflicts_with_all = ["user", "role"])]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub set: super::SetArgs,
    #[command(flatten)]
    pub flags: super::SpecFlags,
}

/// The help of `create cluster` describes these flags, which alone have a heading.
fn hide_spec_flag(arg: Arg) -> Arg {
    match arg.get_id().as_str() {
        "zones" => arg.help("Availability zones of a new cluster; the other flags of `create cluster` work too"),
        // This command has no --yes.
        "dry_run" => arg.conflicts_with(clap::builder::Resettable::Reset).hide(true),
        _ if arg.get_help_heading().is_some() => arg.hide(true),
        _ => arg,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum StackPart {
    StateBucket,
    IssuerBucket,
    GithubProvider,
}

fn parse_repository(text: &str) -> Result<String, &'static str> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-@".contains(c));
    let is_valid =
        text.split_once('/').is_some_and(|(owner, name)| is_name(owner) && is_name(name) && name.strip_suffix(".git").is_none());
    is_valid.then(|| text.to_owned()).ok_or("give one repository, such as acme/clusters")
}

fn iam_name(text: &str) -> Result<String, &'static str> {
    let is_valid = (1..=64).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "+=,.@_-".contains(c));
    is_valid.then(|| text.to_owned()).ok_or("give the name, not the ARN: up to 64 letters, digits and +=,.@_-")
}

fn role_arn(text: &str) -> Result<String, &'static str> {
    let is_valid = text.starts_with("arn:") && text.contains(":role/") && !text.contains(['*', '?']);
    is_valid.then(|| text.to_owned()).ok_or("give the ARN of one role, such as arn:aws:iam::111122223333:role/nodes")
}

fn parse_service_account(text: &str) -> Result<String, &'static str> {
    text.contains('/').then(|| text.to_owned()).ok_or("give it with its namespace, such as default/app")
}
