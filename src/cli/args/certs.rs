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

/// Replace the key that encrypts Secrets in etcd
///
/// Each API server restarts three times, one at a time. If the command is interrupted, run it again to continue. Older keys stay
/// in the state store, so that older etcd snapshots can be restored.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  kubewright certs rotate encryption-key demo.k8s.example.com --yes")]
pub struct CertsRotateArgs {
    /// What to rotate
    pub key: Rotated,
    /// Name of the cluster
    #[arg(value_name = "NAME")]
    pub cluster: Option<String>,
    /// Rotate it
    #[arg(short, long)]
    pub yes: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Rotated {
    EncryptionKey,
}
