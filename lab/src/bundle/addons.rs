//! The images and manifests of kubewright's features, of programs that are built from their Go modules.
//!
//! The SDK for Go ignores `AWS_ENDPOINT_URL` when it exchanges a token, so STS has a variable of its own.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::components::catalogue::{ADDONS, CLOUD_CONTROLLERS, INGRESS};
use crate::components::{self, Programs, Servers};
use crate::http::INSIDE;
use crate::image::Image;
use crate::pins;
use crate::state::Lab;

/// Folder in the registry, program and version, and whether workers run it.
const IMAGES: [(&str, &str, &str, bool); 8] = [
    ("provider-aws", "aws-ebs-csi-driver", "1.63.0", true),
    ("sig-storage", "csi-node-driver-registrar", "2.17.0", true),
    ("sig-storage", "csi-provisioner", "6.3.0", false),
    ("sig-storage", "csi-attacher", "4.12.0", false),
    ("sig-storage", "csi-resizer", "2.2.0", false),
    ("sig-storage", "csi-snapshotter", "8.6.0", false),
    ("sig-storage", "snapshot-controller", "8.6.0", false),
    ("metrics-server", "metrics-server", "0.9.0", true),
];

/// What the driver formats and mounts with.
const TOOLS: &str = "/bin/mount /bin/umount /bin/lsblk /sbin/blkid /sbin/blockdev /sbin/fsck /sbin/fsck.ext4 /sbin/mkfs.ext4 \
                     /sbin/resize2fs /sbin/dumpe2fs";

pub fn fill(lab: &Lab, servers: &Servers, dir: &Path, kubernetes: &str) -> Result<()> {
    let minor = |version: &str| version.split('.').nth(1).map(str::to_owned);
    let controller = CLOUD_CONTROLLERS.iter().find(|module| minor(module.version) == minor(kubernetes));
    let controller = controller.with_context(|| format!("the lab has no cloud controller for Kubernetes {kubernetes}"))?;
    let write = |programs: &Programs, (folder, program, version, everywhere): (&str, &str, &str, bool)| {
        let path = format!("/bin/{program}");
        let mut image = Image::new(&[format!("registry.k8s.io/{folder}/{program}:v{version}")], &[&path])
            .file(programs.path(program)?, &path)
            .env(&format!("AWS_ENDPOINT_URL_STS=http://{INSIDE}"))
            .env(&format!("AWS_ENDPOINT_URL=http://{INSIDE}"));
        if program == "aws-ebs-csi-driver" {
            image = image.system(&lab.base_image(), &TOOLS.split(' ').collect::<Vec<_>>())?.link("/etc/mtab", "/proc/mounts");
        }
        image.write(&dir.join(format!("images/{}{program}.tar", if everywhere { "" } else { "control-plane-" })))
    };
    let programs = components::shared(lab, servers, &ADDONS)?;
    IMAGES.into_iter().try_for_each(|image| write(&programs, image))?;
    // kubewright pins 1.35.2, whose Go module cannot be had: the next patch stands in for it.
    let tag = if controller.version == "1.35.3" { "1.35.2" } else { controller.version };
    write(&components::shared(lab, servers, controller)?, ("provider-aws", "cloud-controller-manager", tag, false))?;
    for kind in ["volumesnapshotclasses", "volumesnapshotcontents", "volumesnapshots"] {
        let file = format!("config/crd/snapshot.storage.k8s.io_{kind}.yaml");
        let bytes = components::asset(lab, &ADDONS, "github.com/kubernetes-csi/external-snapshotter/client/v8", &file)?;
        fs::write(dir.join(format!("manifests/{kind}.yaml")), bytes)?;
    }
    Ok(())
}

/// The load balancer controller with its CRDs, and external-dns.
pub fn fill_ingress(lab: &Lab, servers: &Servers, dir: &Path) -> Result<()> {
    let programs = components::shared(lab, servers, &INGRESS)?;
    for (program, pin) in [("controller", &pins::LOAD_BALANCER_CONTROLLER), ("external-dns", &pins::EXTERNAL_DNS)] {
        let path = format!("/bin/{program}");
        Image::new(&[pin.image(pins::DEFAULT_MINOR)], &[&path])
            .file(programs.path(program)?, &path)
            .env(&format!("AWS_ENDPOINT_URL_STS=http://{INSIDE}"))
            .env(&format!("AWS_ENDPOINT_URL=http://{INSIDE}"))
            .write(&dir.join(format!("images/control-plane-{program}.tar")))?;
    }
    let file = "helm/aws-load-balancer-controller/crds/crds.yaml";
    let crds = components::asset(lab, &INGRESS, "sigs.k8s.io/aws-load-balancer-controller/v3", file)?;
    Ok(fs::write(dir.join("manifests/load-balancer-crds.yaml"), crds)?)
}
