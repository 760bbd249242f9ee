//! Helm, and the images of `features.local_volumes`.

use std::fs;
use std::path::Path;

use anyhow::Result;

use crate::components::catalogue::{HELM, LOCAL_PATH};
use crate::components::{self, Servers};
use crate::image::Image;
use crate::state::Lab;

pub fn fill(lab: &Lab, servers: &Servers, bundle: &Path) -> Result<()> {
    fs::copy(components::shared(lab, servers, &HELM)?.path("helm")?, bundle.join("bin/helm"))?;
    let (name, path) =
        (format!("docker.io/rancher/local-path-provisioner:v{}", LOCAL_PATH.version), "/usr/bin/local-path-provisioner");
    Image::new(&[name], &[path])
        .file(components::shared(lab, servers, &LOCAL_PATH)?.path("local-path-provisioner")?, path)
        .write(&bundle.join("images/local-path-provisioner.tar"))?;
    // A STAND-IN for BusyBox: the three programs that the helper pod runs.
    Image::new(&["docker.io/library/busybox:1.37.0".to_owned()], &["/bin/sh"])
        .system(&lab.base_image(), &["/bin/sh", "/bin/mkdir", "/bin/rm"])?
        .write(&bundle.join("images/busybox.tar"))
}
