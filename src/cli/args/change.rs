//! The arguments of `create` and `update`.

use std::path::PathBuf;

use clap::Args;

/// Create a cluster from a spec or from flags, or an instance group
///
/// Shows the plan. With --yes, stores the spec and applies it. Flags are those of kops; --yes writes them to the spec NAME.toml.
/// `create ig GROUP` adds a group to the stored spec: one worker with the type and image of the first workers, unless --role,
/// --zones, --node-count, --node-size, --image or --set say otherwise.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright create cluster -f clusters/ha.toml --yes\n  kubewright create cluster dev --zones us-east-1a --yes\n  \
                        kubewright create cluster dev --zones us-east-1a --dry-run -o toml"
)]
pub struct CreateArgs {
    /// The word `cluster`, and the name of a cluster that is created from flags; or the word `ig` and a new instance group
    #[arg(value_names = ["cluster|ig", "NAME"], num_args = 0..=3)]
    pub words: Vec<String>,
    /// The spec file; - reads standard input
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Take the cluster's CAs from this directory, with kubeadm's file names
    #[arg(long, value_name = "DIR", conflicts_with = "plan_out")]
    pub ca_dir: Option<PathBuf>,
    /// The role of a new instance group. Default: node
    #[arg(long, value_name = "ROLE")]
    pub role: Option<String>,
    /// Create the cluster although a quota seems too small, or EC2 calls a launch invalid
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub apply: ApplyArgs,
    #[command(flatten)]
    pub set: super::SetArgs,
    #[command(flatten)]
    pub flags: super::SpecFlags,
}

/// Update a cluster to match its spec
///
/// Compares the stored spec, or FILE, with what exists and prints a plan. --yes applies it. It never replaces a running machine:
/// the plan lists those that need a rolling update.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright update demo.k8s.example.com\n  kubewright update -f clusters/ha.toml --yes")]
pub struct UpdateArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// A changed spec file, which becomes the next revision; - reads standard input
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Resolve image aliases such as debian-13 to their newest AMIs; rolling-update then replaces the machines with older ones
    #[arg(long, conflicts_with = "plan")]
    pub new_images: bool,
    /// Upgrade the pod network to the release that a new cluster gets; Flannel, and patches of Cilium
    #[arg(long, conflicts_with_all = ["plan", "plan_out"])]
    pub new_network: bool,
    /// Apply all add-ons again, in the releases that a new cluster gets; this reverts manual changes
    #[arg(long, conflicts_with_all = ["plan", "plan_out", "new_network"])]
    pub all_addons: bool,
    /// Launch instances again that AWS terminated before they ran
    #[arg(long, conflicts_with = "plan")]
    pub retry: bool,
    /// Start etcd on new hosts, from the newest snapshot, if none of the old ones answers
    #[arg(long, conflicts_with = "plan")]
    pub abandon: bool,
    /// If all members of etcd are lost, give up its data instead of restoring it; all pods are stopped
    #[arg(long, conflicts_with_all = ["plan", "plan_out"])]
    pub empty_etcd: bool,
    /// Remove machines without waiting for their workloads, or for scripts of before-drain. For a new cluster, pass failed checks
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub set: super::SetArgs,
    #[command(flatten)]
    pub apply: ApplyArgs,
}

#[derive(Clone, Debug, Default, Args)]
pub struct ApplyArgs {
    /// Apply the plan
    #[arg(short, long)]
    pub yes: bool,
    /// Exit with 2 if a dry run finds changes, or machines that need a rolling update
    #[arg(long)]
    pub detailed_exitcode: bool,
    /// Write an SVG timeline of the run, even if it fails
    #[arg(long, value_name = "FILE.svg", requires = "yes")]
    pub timeline: Option<PathBuf>,
    /// Write the plan of a dry run to a file
    #[arg(long, value_name = "FILE", conflicts_with = "yes")]
    pub plan_out: Option<PathBuf>,
    /// Apply exactly this saved plan, or refuse; without --yes, show it
    #[arg(long, value_name = "FILE", conflicts_with = "plan_out")]
    pub plan: Option<PathBuf>,
}
