//! A small Debian in a directory, from which images take programs that the nodes' own Debian lacks.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use crate::cache::PRIVATE_MOUNTS;
use crate::run;

/// Installs `packages` of the release `suite` below `directory`, once, and returns the root of that system.
pub fn root(directory: &Path, suite: &str, packages: &str) -> Result<PathBuf> {
    let (root, part, marker) = (directory.join("debian"), directory.join("debian.part"), directory.join("debian.packages"));
    if root.exists() && fs::read_to_string(&marker).is_ok_and(|found| found == packages) {
        return Ok(root);
    }
    fs::create_dir_all(directory)?;
    for old in [&root, &part] {
        if old.exists() {
            fs::remove_dir_all(old)?;
        }
    }
    run::step(
        &format!("debootstrap {suite}"),
        Command::new("unshare")
            .args(PRIVATE_MOUNTS)
            .args(["debootstrap", "--variant=minbase", &format!("--include={packages}"), suite])
            .arg(&part),
        &directory.join("debian.log"),
        Duration::from_secs(900),
    )?;
    fs::rename(part, &root)?;
    fs::write(marker, packages)?;
    Ok(root)
}
