//! The arguments of `validate`.

use std::time::Duration;

use clap::Args;

use super::duration;

/// Check that a cluster works, and name the first problem to fix
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright validate demo.k8s.example.com --wait 10m")]
pub struct ValidateArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// Retry until the cluster works, for at most this long
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub wait: Option<Duration>,
    /// Start a pod on each node, and test that the pods reach each other
    #[arg(long)]
    pub network: bool,
}
