//! The command line, as types. Doc comments are the help text.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};

use crate::store::Location;
pub use etcd::{DefragArgs, EtcdCommand, EtcdImportArgs, EtcdListArgs, EtcdStatusArgs, RestoreArgs, SnapshotArgs};

pub use adopt::{AdoptArgs, UnmanageArgs};
pub use bundle::BundleCommand;
pub use certs::{CertsCommand, CertsRenewArgs, CertsRotateArgs, CertsStatusArgs, Rotated};
pub use change::{ApplyArgs, CreateArgs, UpdateArgs};
pub use edit::{DiffArgs, EditArgs, HistoryArgs, RollbackArgs, ScaleArgs, SetArgs};
pub use export::{
    CredentialArgs, ExportCommand, HolderArgs, IamPolicyArgs, ImportCommand, ImportKubeadmArgs, KubeconfigArgs, LoginMethod,
    StackPart, TerraformArgs,
};
pub use files::SharedFiles;
pub use flags::{Dns, SpecFlags, Visibility, find_counterpart, list_spec_flags};
pub use machines::{BakeArgs, DumpArgs, LogsArgs, PowerArgs, ProxyArgs, SshArgs};
pub use own::OwnArgs;
pub use reconcile::{OutdatedArgs, ReconcileArgs};
pub use rolling::{RepairArgs, RollingArgs, UpgradeArgs};
pub use state::StateCommand;
pub use validate::ValidateArgs;
pub use words::{cluster_in, names_group};

mod adopt;
mod bundle;
mod certs;
mod change;
mod edit;
mod etcd;
mod export;
mod files;
mod flags;
mod machines;
mod own;
mod reconcile;
mod rolling;
mod state;
mod validate;
mod words;

/// Kubernetes clusters on AWS or on your own machines, from one TOML file
///
/// A command that has --yes is a dry run without it. No command prompts for input.
#[derive(Debug, Parser)]
#[command(
    name = "kubewright",
    version,
    max_term_width = 80,
    mut_subcommands = files::add_options,
    arg_required_else_help = true,
    after_help = "Examples:\n  kubewright create cluster dev        shows the plan, changes nothing\n  \
                  kubewright create cluster dev --yes  writes dev.toml, and applies it"
)]
pub struct Cli {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// The state store: file://DIR or s3://BUCKET/PREFIX
    #[arg(long, global = true, env = "KUBEWRIGHT_STATE", default_value = "file://state", value_name = "URL")]
    pub state: Location,
    /// The cluster's name; optional if the state store holds only one
    #[arg(long, global = true, env = "KUBEWRIGHT_CLUSTER", value_name = "CLUSTER")]
    pub name: Option<String>,
    /// Wait this long for a lock that another run holds
    #[arg(long, global = true, value_name = "DURATION", value_parser = duration)]
    pub lock_wait: Option<Duration>,
    /// Output format; wide is a table with more columns, toml is for specs, and prometheus for `status`, `validate` and `repair`
    #[arg(short, long, global = true, value_enum, default_value_t, value_name = "FORM")]
    pub output: Output,
    /// When to use color
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
    /// Show every entry of a plan, and the log; use it twice for a more detailed log
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub verbose: u8,
    /// Format of stderr; json prints one object per line
    #[arg(long, global = true, value_enum, default_value_t, value_name = "FORM")]
    pub log_format: LogFormat,
    #[command(flatten)]
    pub own: OwnArgs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Output {
    #[default]
    Table,
    Wide,
    Json,
    Yaml,
    Toml,
    Prometheus,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Color {
    #[default]
    Auto,
    Always,
    Never,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    #[default]
    Text,
    Json,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    Create(Box<CreateArgs>),
    Update(UpdateArgs),
    #[command(
        about = "Create a cluster, or update it if it exists",
        long_about = "Create a cluster, or update it if it exists\n\nIt takes the options of `update`, and a saved plan of either kind.",
        after_help = "Examples:\n  kubewright apply -f clusters/ha.toml --plan-out plan.json\n  kubewright apply --plan plan.json --yes"
    )]
    Apply(UpdateArgs),
    Reconcile(ReconcileArgs),
    Outdated(OutdatedArgs),
    RollingUpdate(RollingArgs),
    Upgrade(UpgradeArgs),
    Repair(RepairArgs),
    Delete(DeleteArgs),
    Get(GetArgs),
    Edit(EditArgs),
    Scale(ScaleArgs),
    History(HistoryArgs),
    Diff(DiffArgs),
    Rollback(RollbackArgs),
    /// Stop all instances of a cluster, and keep their disks
    ///
    /// Until `start`, no machine is replaced, and `update` changes only access rules and machine types. `delete cluster` works.
    #[command(after_help = "Example:\n  kubewright stop demo.k8s.example.com --yes")]
    Stop(PowerArgs),
    /// Start a stopped cluster, update its records, and wait until it works
    #[command(after_help = "Example:\n  kubewright start demo.k8s.example.com --yes")]
    Start(PowerArgs),
    Bake(BakeArgs),
    Status(StatusArgs),
    Validate(ValidateArgs),
    Ssh(SshArgs),
    Logs(LogsArgs),
    Proxy(ProxyArgs),
    Dump(DumpArgs),
    /// Export a kubeconfig, IAM policies, a Terraform module of the network, or a node class for Karpenter
    #[command(
        subcommand,
        arg_required_else_help = true,
        after_help = "Example:\n  kubewright export kubeconfig demo.k8s.example.com"
    )]
    Export(ExportCommand),
    /// Print a spec from kops's files, or from a running kubeadm cluster
    #[command(
        subcommand,
        arg_required_else_help = true,
        after_help = "Example:\n  kubewright import kops kops.yaml > cluster.toml"
    )]
    Import(ImportCommand),
    Adopt(AdoptArgs),
    Unmanage(UnmanageArgs),
    Render(RenderArgs),
    Recover(RecoverArgs),
    /// Show and renew certificates, and rotate the CAs or the encryption key of Secrets
    #[command(subcommand, arg_required_else_help = true, after_help = "Example:\n  kubewright certs status demo.k8s.example.com")]
    Certs(CertsCommand),
    /// Check etcd, back it up, and restore it
    #[command(
        subcommand,
        arg_required_else_help = true,
        after_help = "Example:\n  kubewright etcd snapshot demo.k8s.example.com"
    )]
    Etcd(EtcdCommand),
    /// Show or break the lock of a cluster
    #[command(subcommand, arg_required_else_help = true, after_help = "Example:\n  kubewright lock status demo.k8s.example.com")]
    Lock(LockCommand),
    /// Move the state of a cluster, back it up, or activate a backup
    #[command(subcommand, arg_required_else_help = true, after_help = "Example:\n  kubewright state move --to s3://acme-state")]
    State(StateCommand),
    /// Create an air-gapped bundle
    #[command(
        subcommand,
        arg_required_else_help = true,
        after_help = "Example:\n  kubewright bundle create -f cluster.toml --out bundle"
    )]
    Bundle(BundleCommand),
    /// Print the JSON Schema of specs, or of plans
    #[command(after_help = "Example:\n  kubewright schema > kubewright.schema.json")]
    Schema {
        /// Which schema
        #[arg(value_enum, default_value_t)]
        of: SchemaOf,
    },
    /// Print a shell completion script
    ///
    /// In bash, zsh and fish it also completes names of clusters, instance groups and machines, from the state store.
    #[command(
        after_help = "Examples:\n  kubewright completion bash > /etc/bash_completion.d/kubewright\n  kubewright completion zsh > /usr/local/share/zsh/site-functions/_kubewright\n  kubewright completion fish > ~/.config/fish/completions/kubewright.fish"
    )]
    Completion {
        /// The shell to print it for
        shell: clap_complete::Shell,
        #[arg(long, hide = true)]
        names: bool,
        #[arg(last = true, hide = true)]
        words: Vec<String>,
    },
    /// Print the version
    #[command(after_help = "Example:\n  kubewright version -o json")]
    Version,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum SchemaOf {
    /// The spec file
    #[default]
    Spec,
    /// The format of --plan-out, and of a dry run with -o json
    Plan,
}

/// Delete a cluster or an instance group, or replace one instance
///
/// If the state is lost, the cluster's resources are found by their tags. `delete instance` takes an instance id, a Node or a name
/// from `get instances`, and replaces that machine by the rules of a rolling update. `delete ig` drains the group first.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright delete cluster demo.k8s.example.com --yes\n  kubewright delete instance i-0123456789abcdef0 --yes"
)]
pub struct DeleteArgs {
    /// The word `cluster`, `ig` or `instance`, and its name; the cluster's name may follow that of a group or instance
    #[arg(value_names = ["cluster|ig|instance", "NAME"], num_args = 0..=3)]
    pub words: Vec<String>,
    /// Replace the instance although the cluster is unhealthy, and wait for no workload; etcd's quorum is still kept
    #[arg(long)]
    pub force: bool,
    /// Delete it; without this, only show the plan
    #[arg(short, long)]
    pub yes: bool,
    /// Also delete the spec's history and the etcd snapshots
    #[arg(long)]
    pub purge: bool,
    /// Also delete the EBS volumes of its PVCs, and their snapshots
    #[arg(long)]
    pub volumes: bool,
    /// Forget unreachable hosts without resetting them
    #[arg(long)]
    pub abandon: bool,
    /// Delete it by its tags, although its last state cannot be checked from here
    #[arg(long)]
    pub state_lost: bool,
    /// Exit with 0 if there is no such cluster, group or instance
    #[arg(long)]
    pub ignore_not_found: bool,
}

/// List clusters, instance groups, instances or resource ids, or print the stored spec
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright get clusters\n  kubewright get instances demo.k8s.example.com -o wide\n  \
                  kubewright get spec demo.k8s.example.com > demo.toml")]
pub struct GetArgs {
    /// What to show
    #[arg(value_enum, value_name = "KIND")]
    pub kind: Kind,
    /// Name of the cluster; after `ig` also that of an instance group
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// An earlier revision of the spec
    #[arg(long, value_name = "N")]
    pub revision: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    #[value(alias = "cluster")]
    Clusters,
    #[value(aliases = ["instance-group", "instancegroups", "instancegroup", "ig", "igs"])]
    InstanceGroups,
    #[value(aliases = ["instance", "nodes", "node"])]
    Instances,
    /// The ids and addresses that other tools need
    #[value(alias = "outputs")]
    Resources,
    /// As it was typed
    Spec,
}

/// Show a cluster's revision, last run, lock, machines and drift
///
/// Reads the state store and the account, and asks the control-plane nodes when their certificates expire. Changes nothing.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright status demo.k8s.example.com")]
pub struct StatusArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
}

/// Write each node's configuration files to a directory, and change nothing else
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright render -f clusters/ha.toml --out /tmp/rendered")]
pub struct RenderArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// A spec file to use instead of the stored spec
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// The directory to write to
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
}

/// Rebuild a lost state from the tags of AWS resources, or from the hosts
///
/// Use it when the state is lost, damaged or older than the cluster. Lost keys are read from a control-plane node. The current state is
/// never replaced, and nothing changes in the account.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright recover demo.k8s.example.com\n  \
                  kubewright recover demo.k8s.example.com -f clusters/ha.toml --yes")]
pub struct RecoverArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// The spec file, if the stored spec is lost too
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Restore the last intact state that the store keeps, instead of rebuilding it from tags
    #[arg(long, conflicts_with = "file")]
    pub previous: bool,
    /// Also record these instances, which have the cluster's tags but have not joined it; they get its secrets
    #[arg(long, value_name = "ID", value_delimiter = ',', conflicts_with = "previous")]
    pub trust: Vec<String>,
    /// Write the recovered state
    #[arg(short, long)]
    pub yes: bool,
}

#[derive(Debug, Subcommand)]
pub enum LockCommand {
    /// Show who holds the lock
    #[command(after_help = "Example:\n  kubewright lock status demo.k8s.example.com")]
    Status {
        /// Name of the cluster
        #[arg(value_name = "NAME")]
        cluster: Option<String>,
    },
    /// Remove the lock; its holder's later writes are refused
    #[command(after_help = "Example:\n  kubewright lock break demo.k8s.example.com --yes")]
    Break {
        /// Name of the cluster
        #[arg(value_name = "NAME")]
        cluster: Option<String>,
        /// Break it
        #[arg(short, long)]
        yes: bool,
    },
}

/// `10m`, `1h 30m`, `90s`.
fn duration(text: &str) -> Result<Duration, String> {
    let parsed: jiff::SignedDuration = text.parse().map_err(|_| "write it as 90s, 10m or 1h".to_owned())?;
    Duration::try_from(parsed).map_err(|_| "it cannot be negative".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_definition_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn durations_are_written_as_people_write_them() {
        assert_eq!(duration("10m"), Ok(Duration::from_secs(600)));
        assert_eq!(duration("1h 30m"), Ok(Duration::from_secs(5400)));
        assert!(duration("-5m").is_err() && duration("ten").is_err());
    }
}
