//! The releases of containerd and runc, as their projects lay them out. containerd is built from the pinned source.
//! runc is a STAND-IN: the lab's wrapper around Debian's.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::components::catalogue::CONTAINERD;
use crate::components::{self, Servers};
use crate::state::Lab;
use crate::{digest, packages, pins, run};

const RUNC: &str = include_str!("../base/runc");

/// The archive, which is packed once beside its programs.
pub fn assemble(lab: &Lab, servers: &Servers) -> Result<PathBuf> {
    let programs = components::shared(lab, servers, &CONTAINERD)?;
    let directory = programs.path("containerd")?.parent().context("a program has a directory")?;
    let (archive, part) = (directory.join("release.tar.gz"), directory.join("release.part"));
    if !archive.exists() {
        let (part_text, directory) = (part.to_string_lossy(), directory.to_string_lossy());
        let mut words = vec!["-I", "gzip -1", "--transform", "s,^,bin/,", "-cf", &part_text, "-C", &directory];
        words.extend(CONTAINERD.programs.iter().map(|(_, program)| *program));
        run::output("tar", &words)?;
        fs::rename(&part, &archive)?;
    }
    Ok(archive)
}

pub fn fill_bundle(lab: &Lab, servers: &Servers, bundle: &Path) -> Result<()> {
    fs::copy(assemble(lab, servers)?, bundle.join("runtime/containerd.tar.gz"))?;
    Ok(fs::write(bundle.join("runtime/runc"), RUNC)?)
}

/// Serves both files at GitHub's paths. Prints, as `KEY=VALUE` for `--set`, what points a spec to them.
pub fn publish(lab: &Lab, servers: &Servers) -> Result<()> {
    let (containerd, runc) = (CONTAINERD.version, pins::RUNC.newest().version);
    let archive = format!("containerd-static-{containerd}-linux-amd64.tar.gz");
    println!("packages.containerd_mirror={}", packages::mirror());
    for (owner, program, version, name, bytes) in [
        ("containerd", "containerd", containerd, archive.as_str(), fs::read(assemble(lab, servers)?)?),
        ("opencontainers", "runc", runc, "runc.amd64", RUNC.into()),
    ] {
        let directory = lab.packages().join(format!("{owner}/{program}/releases/download/v{version}"));
        fs::create_dir_all(&directory)?;
        fs::write(directory.join(name), &bytes)?;
        let sum = digest::of(&bytes);
        for file in ["amd64", "arm64"].map(|arch| name.replace("amd64", arch)) {
            match program {
                "runc" => fs::write(directory.join("runc.sha256sum"), format!("{sum}  runc.amd64\n{sum}  runc.arm64\n"))?,
                _ => fs::write(directory.join(format!("{file}.sha256sum")), format!("{sum}  {file}\n"))?,
            }
        }
        println!("releases.{program}={{version='{version}', sha256_amd64='{sum}', sha256_arm64='{sum}'}}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lab_builds_the_pinned_release() {
        assert_eq!(CONTAINERD.version, pins::CONTAINERD.newest().version);
    }
}
