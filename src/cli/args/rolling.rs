//! Arguments of what goes from machine to machine.

use clap::Args;

use crate::cluster::KubernetesVersion;
use crate::cluster::policy::newest;

/// Replace the machines that need an update, keeping etcd's quorum and workloads available
///
/// Control-plane nodes are replaced one at a time, then workers as fast as max_surge and max_unavailable allow. A machine
/// stays until its pods are Ready elsewhere. If the command is interrupted, run it again to continue.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright rolling-update demo.k8s.example.com\n  kubewright rolling-update demo.k8s.example.com --instance-group nodes --yes"
)]
pub struct RollingArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// Only this instance group; may be repeated
    #[arg(long = "instance-group", visible_alias = "ig", value_name = "GROUP", value_delimiter = ',')]
    pub groups: Vec<String>,
    /// Only instance groups of these roles: control-plane, node, etcd
    #[arg(long = "instance-group-roles", value_name = "ROLE", value_delimiter = ',')]
    pub roles: Vec<String>,
    /// Proceed although the cluster is unhealthy, and wait for no workload; etcd's quorum is still kept. For kops's --force, use --all
    #[arg(long)]
    pub force: bool,
    /// Also replace machines that need no update
    #[arg(long, conflicts_with = "abort")]
    pub all: bool,
    /// Also replace machines that need a reboot or have an outdated containerd
    #[arg(long)]
    pub outdated: bool,
    /// Replace nothing: drain each machine that has package updates, install them, and reboot it if needed
    #[arg(long, conflicts_with_all = ["all", "outdated"])]
    pub patch: bool,
    /// With --patch, begin no machine after this time, such as 2h
    #[arg(long = "for", value_name = "DURATION", requires = "patch", value_parser = super::duration)]
    pub window: Option<std::time::Duration>,
    /// Finish or revert what an interrupted rolling update has begun, and begin nothing new
    #[arg(long)]
    pub abort: bool,
    /// Replace them
    #[arg(short, long)]
    pub yes: bool,
    /// Exit with 2 if a dry run finds something to replace
    #[arg(long)]
    pub detailed_exitcode: bool,
}

/// Upgrade Kubernetes on all machines
///
/// Upgrades one minor version at a time. Control-plane nodes go first, one at a time, each after an etcd snapshot. Workers
/// follow in place within max_unavailable, or are replaced if the group's rolling_update.upgrade says so. Each minor becomes a
/// new revision of the spec. If the command is interrupted, run it again to continue. --to may name an older patch, but no older minor.
///
/// To keep a way back from the next minor, start with --trial, and then choose --finish or --abort.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright upgrade demo.k8s.example.com --to 1.37\n  kubewright upgrade demo.k8s.example.com --to 1.37.4 --via 1.36.8 --yes\n  kubewright upgrade demo.k8s.example.com --to 1.37 --trial",
    group = clap::ArgGroup::new("target").args(["to", "finish", "abort"])
)]
pub struct UpgradeArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// The target version; a minor such as 1.35 means the newest patch that kubewright knows. Without it, the versions are listed
    #[arg(long, value_name = "VERSION", value_parser = version)]
    pub to: Option<KubernetesVersion>,
    /// The version to use for an intermediate minor; the default is the newest that kubewright knows. May be repeated
    #[arg(long, value_name = "VERSION", value_parser = version)]
    pub via: Vec<KubernetesVersion>,
    /// Only run the next minor's control plane, while it emulates the present one; nothing is drained
    #[arg(long, requires = "to", conflicts_with_all = ["via", "force", "finish", "abort"])]
    pub trial: bool,
    /// Complete the upgrade that is on trial; there is no way back afterwards
    #[arg(long, conflicts_with = "via")]
    pub finish: bool,
    /// Roll the trial back; all objects stay
    #[arg(long, conflicts_with_all = ["via", "force"])]
    pub abort: bool,
    /// Proceed although the cluster is unhealthy, or clients call APIs that the version removes, and wait for no workload; etcd's quorum is still kept
    #[arg(long)]
    pub force: bool,
    /// Upgrade
    #[arg(short, long, requires = "target")]
    pub yes: bool,
    /// Exit with 2 if a dry run finds something to upgrade
    #[arg(long, requires = "target")]
    pub detailed_exitcode: bool,
}

/// Reboot or replace dead machines, and change nothing else
///
/// Runs once and exits, so that a timer can repeat it. An unhealthy machine is rebooted after 15 minutes, and replaced 15 minutes
/// later. One that is terminated, or that EC2 is going to retire, is replaced at once. It exits with 5 if a machine needs a person.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright repair demo.k8s.example.com --yes")]
pub struct RepairArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// Wait this long before a reboot and before a replacement, in place of 15 minutes
    #[arg(long, value_name = "DURATION", value_parser = super::duration)]
    pub after: Option<std::time::Duration>,
    /// Repair
    #[arg(short, long)]
    pub yes: bool,
    /// Exit with 2 if a dry run finds something to repair
    #[arg(long)]
    pub detailed_exitcode: bool,
}

fn version(text: &str) -> Result<KubernetesVersion, String> {
    match text.strip_prefix("1.").and_then(|minor| minor.parse().ok()) {
        Some(minor) => newest(minor).ok_or_else(|| format!("1.{minor} is not supported")),
        None => text.parse().map_err(|_| "write it as 1.34.2".to_owned()),
    }
}
