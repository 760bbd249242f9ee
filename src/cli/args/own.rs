//! Files of whoever types a command, in the place of those that a spec names.

use std::path::PathBuf;

use clap::Args;

#[derive(Clone, Debug, Default, Args)]
pub struct OwnArgs {
    /// SSH private key to use instead of the spec's; or set KUBEWRIGHT_SSH_KEY
    #[arg(long, global = true, value_name = "FILE")]
    pub ssh_key: Option<PathBuf>,
    /// Air-gapped bundle to use instead of the spec's; or set KUBEWRIGHT_BUNDLE. For upgrade, repeat it for each version on the
    /// way
    #[arg(long = "bundle", global = true, value_name = "DIR")]
    pub bundles: Vec<PathBuf>,
}
