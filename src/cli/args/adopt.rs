//! The arguments of `adopt` and `unmanage`.

use std::path::PathBuf;

use clap::Args;

/// Take over a running kubeadm cluster
///
/// It stores the cluster's keys and a snapshot of etcd, records the hosts, and sets prevent_destroy. Nothing restarts.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright adopt -f cluster.toml --yes")]
pub struct AdoptArgs {
    /// The spec, as `import kubeadm` prints it
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// Adopt it
    #[arg(short, long)]
    pub yes: bool,
}

/// Stop managing a cluster on hosts, and leave it running
///
/// It removes kubewright's timers and records from the hosts, and the state and the keys from the store. Plain kubeadm can
/// upgrade the cluster afterwards.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright unmanage lab.home.arpa --yes")]
pub struct UnmanageArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// Leave hosts that do not answer as they are
    #[arg(long)]
    pub abandon: bool,
    /// Stop managing it
    #[arg(short, long)]
    pub yes: bool,
}
