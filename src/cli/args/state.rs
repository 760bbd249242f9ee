//! The arguments of `state`.

use clap::Subcommand;

use crate::store::Location;

#[derive(Debug, Subcommand)]
pub enum StateCommand {
    /// Move the state of a cluster to another directory or bucket
    ///
    /// Its keys, revisions and snapshots move too. A pointer stays, so that commands in the old place name the new one.
    #[command(
        after_help = "Example:\n  kubewright state move demo.k8s.example.com --to s3://acme-state/team --create-bucket --yes"
    )]
    Move {
        /// Name of the cluster
        #[arg(value_name = "NAME")]
        cluster: Option<String>,
        /// The new store, in the form that --state takes
        #[arg(long, value_name = "URL")]
        to: Location,
        /// Create the bucket: private, versioned and encrypted
        #[arg(long)]
        create_bucket: bool,
        /// Move it
        #[arg(short, long)]
        yes: bool,
    },
    /// Back up the spec, state, keys and snapshots of a cluster in another directory or bucket
    ///
    /// Repeat it from a timer. It exits with 1 if the newest snapshot is missing or damaged, or if the copy lacks its key.
    #[command(after_help = "Example:\n  kubewright state copy demo.k8s.example.com --to s3://acme-backup --yes")]
    Copy {
        /// Name of the cluster
        #[arg(value_name = "NAME")]
        cluster: Option<String>,
        /// The store of the copy, in the form that --state takes
        #[arg(long, value_name = "URL")]
        to: Location,
        /// Create the bucket: private, versioned and encrypted
        #[arg(long)]
        create_bucket: bool,
        /// Copy it
        #[arg(short, long)]
        yes: bool,
    },
    /// Make a copy the state of its lost cluster, which the next update builds again
    ///
    /// It is refused while a control-plane node of the cluster exists, or the original state does.
    #[command(after_help = "Example:\n  kubewright state activate demo.k8s.example.com --state s3://acme-backup --yes")]
    Activate {
        /// Name of the cluster
        #[arg(value_name = "NAME")]
        cluster: Option<String>,
        /// Activate it
        #[arg(short, long)]
        yes: bool,
    },
}
