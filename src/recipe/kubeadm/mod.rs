//! kubeadm's configuration: typed, rendered through templates, read back and compared before a node is touched.

mod api_server;
pub mod authentication;
mod build;
mod check;
mod files;
pub mod issuer;
pub mod model;
mod patches;
mod people;
mod timeouts;

pub(crate) use api_server::WATCH_GRACE_FLAG;
pub use api_server::{api_server_files, encryption_file};
pub use build::{
    Discovery, Place, cluster_file, control_plane_endpoint, etcd_urls, init_document, init_file, join_file,
    join_file_without_token, machine_file, own_server,
};
pub(crate) use check::document;
pub use files::component_files;
pub use patches::patch_files;
pub(crate) use patches::patches_follow_version;
pub use timeouts::upgrade_file;

use crate::secret::Secret;

/// Folder of what kubewright writes for kubeadm on a machine.
pub const FOLDER: &str = "/etc/kubernetes/kubewright";

/// A file of a machine.
#[derive(Clone, Debug)]
pub struct File {
    /// Absolute.
    pub path: String,
    /// As `chmod` takes it.
    pub mode: &'static str,
    pub text: Secret,
}
