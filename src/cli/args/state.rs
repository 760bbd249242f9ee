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
}
