//! `bundle create`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::cluster::KubernetesVersion;

#[derive(Debug, Subcommand)]
pub enum BundleCommand {
    Create(BundleArgs),
}

/// Download everything that a spec's machines need, for a cluster without internet access
///
/// Downloads the binaries of Kubernetes, the CNI plugins, the pod network, and the images and manifests of the features. Every file is
/// verified against its checksum. It needs Linux, curl, tar and skopeo. If it is interrupted, run it again to continue.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  kubewright bundle create -f cluster.toml --out bundle\n  \
    kubewright bundle create -f cluster.toml --out bundle-1.35 --kubernetes 1.35.4")]
pub struct BundleArgs {
    /// The spec file
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// The directory to create; the default is packages.bundle of the spec
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Another version than the spec's, for an upgrade
    #[arg(long, value_name = "VERSION")]
    pub kubernetes: Option<KubernetesVersion>,
    /// The architecture of the machines
    #[arg(long, default_value = "amd64", value_parser = ["amd64", "arm64"])]
    pub arch: String,
    /// An extra image, with its registry and tag; may be repeated
    #[arg(long = "image", value_name = "IMAGE")]
    pub images: Vec<String>,
    /// Download https://HOST/PATH from URL/HOST/PATH instead; images follow skopeo's registries.conf
    #[arg(long, value_name = "URL")]
    pub mirror: Option<String>,
}
