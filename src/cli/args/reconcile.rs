//! The arguments of `reconcile` and `outdated`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

/// Bring a cluster to its file: create or update, upgrade, roll and validate
///
/// Shows all stages as one plan. --yes applies it, and may replace machines. If the command fails, the same line continues it.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright reconcile -f clusters/ha.toml\n  kubewright reconcile -f clusters/ha.toml --for 2h --yes"
)]
pub struct ReconcileArgs {
    #[arg(hide = true, value_parser = ["cluster"])]
    pub noun: Option<String>,
    /// The spec file
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// Resolve image aliases to their newest AMIs, and replace the machines with older ones
    #[arg(long, conflicts_with = "plan")]
    pub new_images: bool,
    #[command(flatten)]
    pub set: super::SetArgs,
    /// Proceed although the cluster is unhealthy, and wait for no workload; etcd's quorum is still kept
    #[arg(long)]
    pub force: bool,
    /// Begin no machine after this time, such as 2h; exit with 2 if work is left
    #[arg(long = "for", value_name = "DURATION", value_parser = super::duration)]
    pub window: Option<Duration>,
    /// How long the cluster may take to pass validation at the end
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = super::duration)]
    pub wait: Duration,
    /// Write the plan of a dry run to a file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["yes", "plan"])]
    pub plan_out: Option<PathBuf>,
    /// Do nothing that this saved plan lacks
    #[arg(long, value_name = "FILE")]
    pub plan: Option<PathBuf>,
    /// Apply the plan
    #[arg(short, long)]
    pub yes: bool,
    /// Exit with 2 if a dry run finds something to do
    #[arg(long)]
    pub detailed_exitcode: bool,
}

/// List newer patches of Kubernetes, containerd and runc, and newer images
///
/// Asks the publishers, or the spec's mirrors, and changes no cluster.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright outdated -f clusters/ha.toml --write")]
pub struct OutdatedArgs {
    /// The spec file
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// Put the newest patches and their checksums into that file
    #[arg(long)]
    pub write: bool,
    /// Exit with 2 if something is outdated, and otherwise with 1 if something is unknown
    #[arg(long)]
    pub detailed_exitcode: bool,
}
