//! The arguments of `create` and `update`.

use std::path::PathBuf;

use clap::Args;

/// Make a cluster from a spec
///
/// Shows the plan; --yes registers the spec in the store and applies it.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright create cluster -f clusters/ha.toml --yes")]
pub struct CreateArgs {
    /// The word `cluster`; may be left out
    #[arg(value_names = ["cluster"], num_args = 0..=1)]
    pub words: Vec<String>,
    /// The spec
    #[arg(short, long, value_name = "FILE", required_unless_present = "plan")]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub apply: ApplyArgs,
}

/// Change a cluster to what its spec says
///
/// Compares the registered spec, or FILE as its next revision, with the account. Never replaces a live machine: the plan says
/// which are behind.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright update demo.k8s.example.com\n  kubewright update -f clusters/ha.toml --yes")]
pub struct UpdateArgs {
    /// Name of the cluster; the word `cluster` may stand before it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// A changed spec
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Take the newest images that aliases such as debian-12 stand for; rolling-update then replaces the machines that have older ones
    #[arg(long, conflicts_with = "plan")]
    pub new_images: bool,
    /// Bring the pod network to the release that a new cluster gets; Flannel only
    #[arg(long, conflicts_with_all = ["plan", "plan_out"])]
    pub new_network: bool,
    /// Apply all add-ons again: undoes changes by hand, and takes the releases that a new cluster gets
    #[arg(long, conflicts_with_all = ["plan", "plan_out", "new_network"])]
    pub all_addons: bool,
    /// Make machines again that AWS ended before they ran; without it, such machines are not made anew
    #[arg(long, conflicts_with = "plan")]
    pub retry: bool,
    /// Begin an empty etcd on new hosts where none of the old ones answers; `etcd restore` then puts a snapshot back
    #[arg(long, conflicts_with = "plan")]
    pub abandon: bool,
    #[command(flatten)]
    pub apply: ApplyArgs,
}

#[derive(Clone, Debug, Default, Args)]
pub struct ApplyArgs {
    /// Apply the plan
    #[arg(short, long)]
    pub yes: bool,
    /// Exit with 2 where a dry run finds changes
    #[arg(long)]
    pub detailed_exitcode: bool,
    /// Draw where the time went, also of a run that fails
    #[arg(long, value_name = "FILE.svg", requires = "yes")]
    pub timeline: Option<PathBuf>,
    /// Write the plan of a dry run to a file
    #[arg(long, value_name = "FILE", conflicts_with = "yes")]
    pub plan_out: Option<PathBuf>,
    /// Apply exactly this plan, or refuse; without --yes, show it
    #[arg(long, value_name = "FILE", conflicts_with = "plan_out")]
    pub plan: Option<PathBuf>,
}
