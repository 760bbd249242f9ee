//! The arguments of commands that reach the machines of a cluster, or switch them off and on.

use std::path::PathBuf;

use clap::Args;

#[derive(Debug, Args)]
pub struct PowerArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// Do it; without this, only list the machines
    #[arg(short, long)]
    pub yes: bool,
}
