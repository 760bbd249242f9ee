//! The arguments of `certs`.

use clap::{Args, Subcommand, ValueEnum};

#[derive(Debug, Subcommand)]
pub enum CertsCommand {
    Status(CertsStatusArgs),
    Renew(CertsRenewArgs),
    Rotate(CertsRotateArgs),
}

/// Show when each machine's certificates expire
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright certs status demo.k8s.example.com -o wide")]
pub struct CertsStatusArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
}

/// Renew the certificates of the control-plane nodes, one node at a time
///
/// The nodes renew them automatically when a third of the lifetime is left. Use this command if they expired while the cluster
/// was powered off, or to get new ones now.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright certs renew demo.k8s.example.com --yes")]
pub struct CertsRenewArgs {
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// Renew them
    #[arg(short, long)]
    pub yes: bool,
}

/// Replace the CAs and the service-account key, or the key that encrypts Secrets
///
/// API servers restart one at a time. Only machines of Auto Scaling groups are replaced, for new CAs.
/// A rotation of the CAs pauses halfway, so that pods and kubeconfigs
/// can follow; --finish completes it. If the command is interrupted, run it again to continue. Older etcd snapshots can still be
/// restored.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright certs rotate ca demo.k8s.example.com --yes\n  \
    kubewright certs rotate ca demo.k8s.example.com --finish --yes\n  \
    kubewright certs rotate encryption-key demo.k8s.example.com --yes")]
pub struct CertsRotateArgs {
    /// What to rotate
    pub key: Rotated,
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// Take the new CAs from this directory, with kubeadm's file names
    #[arg(long, value_name = "DIR", conflicts_with = "finish")]
    pub ca_dir: Option<std::path::PathBuf>,
    /// Complete a rotation of the CAs: the old ones are no longer trusted
    #[arg(long)]
    pub finish: bool,
    /// Finish even if pods or tokens are older than the new CAs
    #[arg(long, requires = "finish")]
    pub force: bool,
    /// Rotate it
    #[arg(short, long)]
    pub yes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Rotated {
    Ca,
    EncryptionKey,
}
