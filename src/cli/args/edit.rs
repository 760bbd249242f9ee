//! The arguments of commands that change the stored spec, or compare its revisions.

use std::path::PathBuf;

use clap::Args;

use crate::spec::Assignment;

#[derive(Clone, Debug, Default, Args)]
pub struct SetArgs {
    /// Set a key of the spec, such as kubelet.maxPods=60 or instance_group.nodes.count=3; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = Assignment::set)]
    pub set: Vec<Assignment>,
    /// Remove a key from the spec; may be repeated
    #[arg(long, value_name = "KEY", value_parser = Assignment::unset)]
    pub unset: Vec<Assignment>,
}

impl SetArgs {
    pub fn edits(&self) -> Vec<Assignment> {
        self.unset.iter().chain(&self.set).cloned().collect()
    }
}

/// Edit the stored spec, and show the plan
///
/// Opens KUBE_EDITOR, VISUAL, EDITOR or vi, unless --set or --unset says what to change. After `ig GROUP`, keys are those of that
/// instance group.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright edit cluster demo.k8s.example.com\n  kubewright edit ig nodes --set machine_type=m7i.large"
)]
pub struct EditArgs {
    /// Name of the cluster, which the word `cluster` may precede; or the word `ig` and an instance group
    #[arg(value_names = ["cluster|ig", "NAME"], num_args = 0..=3)]
    pub words: Vec<String>,
    #[command(flatten)]
    pub set: SetArgs,
    /// Apply the plan
    #[arg(short, long)]
    pub yes: bool,
}

impl EditArgs {
    /// What follows the word for an instance group, if that is the first.
    pub fn group(&self) -> Option<&[String]> {
        self.words.get(1..).filter(|_| super::names_group(&self.words))
    }
}

/// Change the number of machines of an instance group in the stored spec, and show the plan
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright scale nodes --count 5 --yes")]
pub struct ScaleArgs {
    /// The instance group
    #[arg(value_name = "GROUP")]
    pub group: String,
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// The number of machines; of a group with `scale`, its desired capacity, which is not part of the spec
    #[arg(long, value_name = "N", visible_alias = "replicas")]
    pub count: u32,
    /// Apply the plan
    #[arg(short, long)]
    pub yes: bool,
}

/// List the revisions of the spec: when each was stored, by whom, and what it changed
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright history demo.k8s.example.com -o wide")]
pub struct HistoryArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// How many of the newest revisions to list
    #[arg(long, value_name = "N", default_value_t = 20)]
    pub last: usize,
}

/// Compare two revisions of the spec, or a revision with a file
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright diff demo.k8s.example.com --from 1 --to 3\n  kubewright diff -f clusters/ha.toml"
)]
pub struct DiffArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// The older revision. Default: the one before --to, or the current one with --file
    #[arg(long, value_name = "N")]
    pub from: Option<u32>,
    /// The newer revision. Default: the current one
    #[arg(long, value_name = "N", conflicts_with = "file")]
    pub to: Option<u32>,
    /// A spec file to compare with
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
}

/// Store an earlier revision of the spec as the next one, and show the plan
///
/// The Kubernetes version stays, because only `upgrade` changes it. Files that the spec names have their current content.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright rollback demo.k8s.example.com --to 2 --yes")]
pub struct RollbackArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// The revision. Default: the last applied one if the current one failed, or else the one before
    #[arg(long, value_name = "N", visible_alias = "to-revision")]
    pub to: Option<u32>,
    /// Apply the plan
    #[arg(short, long)]
    pub yes: bool,
}
