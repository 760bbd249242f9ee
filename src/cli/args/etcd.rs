//! The arguments of `etcd`.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub enum EtcdCommand {
    Status(EtcdStatusArgs),
    Snapshot(SnapshotArgs),
    List(EtcdListArgs),
    Import(EtcdImportArgs),
    Restore(RestoreArgs),
    Defrag(DefragArgs),
}

/// Shrink etcd's database, and let a full etcd take writes again
///
/// Takes a snapshot, compacts the history, defragments one member at a time with the leader last, and disarms the alarm NOSPACE.
/// A member does not answer while it is defragmented. Without --yes, shows the sizes.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright etcd defrag demo.k8s.example.com --yes")]
pub struct DefragArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// Defragment it
    #[arg(short, long)]
    pub yes: bool,
}

/// Copy a scheduled snapshot of hosts into the state store, to restore it
///
/// The snapshot is verified first. A bucket is read with your own AWS credentials and AWS_ENDPOINT_URL.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright etcd import file:///mnt/backup lab.home.arpa")]
pub struct EtcdImportArgs {
    /// The place that etcd.snapshot_to names, or a copy of it: file://DIR or s3://BUCKET/PREFIX
    #[arg(value_name = "FROM")]
    pub from: crate::store::Location,
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// The snapshot's id. The default is the newest
    #[arg(long, value_name = "ID")]
    pub snapshot: Option<String>,
}

/// Show etcd's members, leader, database sizes, alarms and failure tolerance
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright etcd status demo.k8s.example.com")]
pub struct EtcdStatusArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
}

/// Back up etcd: take a snapshot, verify it, and keep it in the state store
///
/// The snapshot is taken on a healthy control-plane node, and read back from the store to verify it. It holds every object of
/// the cluster. Whoever can read it and the directory secrets/ can read all Secrets.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright etcd snapshot demo.k8s.example.com --keep 30")]
pub struct SnapshotArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// How many snapshots to keep; older ones are deleted after the new one is verified. The default is etcd.snapshots_kept.
    /// Snapshots of rolling updates and upgrades are counted separately
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep: Option<u32>,
}

/// List a cluster's snapshots in the state store
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright etcd list demo.k8s.example.com -o json")]
pub struct EtcdListArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
}

/// Restore etcd from a snapshot
///
/// All control-plane nodes are stopped, restored and started together. Without --yes, shows what would happen and what would be
/// lost. If all control-plane nodes were lost, it launches new ones.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright etcd restore latest\n  \
                  kubewright etcd restore 20261121T215646Z-1f2e3d4c demo.k8s.example.com --yes")]
pub struct RestoreArgs {
    /// The snapshot's id from `etcd list`, or `latest`
    #[arg(value_name = "SNAPSHOT")]
    pub snapshot: String,
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// Restore it
    #[arg(short, long)]
    pub yes: bool,
}
