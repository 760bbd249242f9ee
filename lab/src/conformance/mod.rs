//! `lab conformance`: Kubernetes' own tests, and the images that run in their pods, kept in the cache.

mod images;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use crate::components::catalogue::CONFORMANCE;
use crate::components::{self, Programs, Servers};
use crate::image::debian;
use crate::state::Lab;
use crate::{digest, run};

/// From Debian 13: the busybox of Debian 12 crashes where `wget` gets a time limit.
const PACKAGES: &str = "busybox-static,bash,curl,netcat-openbsd,bind9-dnsutils,bind9-host,iproute2";
const KUBEADM: &str = "e2e_kubeadm.test";
/// What runs the tests.
const RUNNERS: [&str; 3] = [KUBEADM, "e2e.test", "ginkgo"];

/// Prints the paths of the programs that run the tests, and of an image archive for each image of their pods.
pub fn print(lab: &Lab, servers: &Servers, version: &str, only_kubeadm: bool) -> Result<()> {
    let own = CONFORMANCE.version;
    let minor = |version: &str| version.rsplit_once('.').map(|(minor, _)| minor.to_owned());
    ensure!(minor(version) == minor(own), "the lab has the tests of Kubernetes {own}, none of {version}");
    if only_kubeadm {
        println!("{}", components::some_of(lab, servers, &CONFORMANCE, &[KUBEADM.into()])?.path(KUBEADM)?.display());
        return Ok(());
    }
    let programs = components::shared(lab, servers, &CONFORMANCE)?;
    let archives = archives(lab, servers, &programs)?;
    for program in RUNNERS {
        println!("{}", programs.path(program)?.display());
    }
    for archive in archives {
        println!("{}", archive.display());
    }
    Ok(())
}

/// How images are made is a part of what they are.
const RECIPE: [&str; 5] = [
    include_str!("images.rs"),
    PACKAGES,
    include_str!("../../base/sh.c"),
    include_str!("../image/mod.rs"),
    include_str!("../image/system.rs"),
];

/// The image archives: made anew where something that they hold is another.
fn archives(lab: &Lab, servers: &Servers, programs: &Programs) -> Result<Vec<PathBuf>> {
    let folder = lab.cache().join("conformance").join("images");
    let etcd = components::of(lab, servers, CONFORMANCE.version, &["etcd".into(), "etcdctl".into()])?.programs;
    // the folder of a built program is named after all that it was built from
    let parts = [programs.path("agnhost")?, etcd.path("etcd")?].map(|path| path.display().to_string());
    let (key, marker) = (digest::of((parts.concat() + &RECIPE.concat()).as_bytes()), folder.join("key"));
    if !fs::read_to_string(&marker).is_ok_and(|found| found == key) {
        if folder.exists() {
            fs::remove_dir_all(&folder)?; // half a run's, or of other parts
        }
        fs::create_dir_all(&folder)?;
        let (debian, shell) = (debian::root(&lab.cache().join("conformance"), "trixie", PACKAGES)?, shell(lab)?);
        let from = images::Sources { lab, programs, etcd: &etcd, debian: &debian, shell: &shell };
        run::announce("images of Kubernetes' tests", || {
            let images = images::all(&from).context("making images")?;
            images.into_iter().try_for_each(|(name, image)| image.write(&folder.join(format!("{name}.tar"))))
        })?;
        fs::write(marker, key)?;
    }
    let files = fs::read_dir(&folder)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<Vec<_>, _>>()?;
    let mut archives: Vec<PathBuf> = files.into_iter().filter(|path| path.extension().is_some_and(|it| it == "tar")).collect();
    archives.sort();
    Ok(archives)
}

/// What is `sh` in the images: see its source.
fn shell(lab: &Lab) -> Result<PathBuf> {
    let built = lab.cache().join("conformance/sh");
    run::compile_c(include_str!("../../base/sh.c"), &built)?;
    Ok(built)
}
