//! The arguments of commands that reach the machines of a cluster, or switch them off and on.

use std::path::PathBuf;

use clap::Args;

#[derive(Debug, Args)]
pub struct PowerArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// Do it; without this, only show what would happen
    #[arg(short, long)]
    pub yes: bool,
}

/// Make an AMI with everything that the machines of an Auto Scaling group do before they join
///
/// Launches one instance for a few minutes. The image stays until you deregister it, also after `delete cluster`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright bake nodes --yes")]
pub struct BakeArgs {
    /// An instance group that has `scale`
    #[arg(value_name = "GROUP")]
    pub group: String,
    /// Do it; without this, only say what would be made
    #[arg(short, long)]
    pub yes: bool,
}

/// Log in to a machine, or run a command on a machine or on an instance group
///
/// Starts OpenSSH's client with the machine's user, key, bastion and pinned host key. For one machine, the exit code is that of
/// the command. For a group, each line of output begins with its machine, and the exit code is 7 if the command failed anywhere.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright ssh nodes-us-east-1a-1\n  kubewright ssh nodes -- uptime")]
pub struct SshArgs {
    /// A name from `get instances`, an instance id, a Node, an instance group, or `runner`
    #[arg(value_name = "NODE")]
    pub machine: String,
    /// Allocate a terminal for the command
    #[arg(short, long)]
    pub tty: bool,
    /// The command; its words are joined by spaces, as ssh does
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

/// Print a log of a machine, also if the API is down
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  kubewright logs nodes-us-east-1a-1 --follow\n  kubewright logs control-plane etcd --lines 50"
)]
pub struct LogsArgs {
    /// A name from `get instances`, an instance id, a Node, an instance group, or `runner`
    #[arg(value_name = "NODE")]
    pub machine: String,
    /// A systemd unit, a container of kube-system such as kube-apiserver, or `kernel`. Default: kubelet, or the runner's repairs
    #[arg(value_name = "UNIT")]
    pub unit: Option<String>,
    /// How many of the last lines to print
    #[arg(short = 'n', long, visible_alias = "tail", value_name = "N", default_value_t = 200)]
    pub lines: u32,
    /// Keep printing new lines
    #[arg(short, long)]
    pub follow: bool,
}

/// Open an SSH tunnel to the API of a cluster that this machine cannot reach directly
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright proxy demo.k8s.example.com --port 8443")]
pub struct ProxyArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// The port on 127.0.0.1; 0 takes any free one
    #[arg(short, long, value_name = "PORT", default_value_t = 8443)]
    pub port: u16,
}

/// Write a support archive with the logs and settings of all machines, without the cluster's secrets
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright dump demo.k8s.example.com --out support.tar.zst")]
pub struct DumpArgs {
    /// Name of the cluster; the word `cluster` may precede it
    #[arg(value_names = ["cluster", "NAME"], num_args = 0..=2)]
    pub words: Vec<String>,
    /// The archive, a tar file that zstd compresses. Default: NAME-TIME.tar.zst
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}
