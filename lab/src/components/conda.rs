//! Programs as conda-forge built them, for machines that have micromamba and reach no release server.
//!
//! micromamba verifies each package against the checksum in the channel's index.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::official::Part;
use super::releases::{self, Project};
use crate::run;
use crate::state::Lab;

fn directory(lab: &Lab, project: &Project, version: &str) -> PathBuf {
    lab.cache().join("conda-forge").join(project.name.to_lowercase()).join(version)
}

pub fn path(lab: &Lab, project: &Project, version: &str, program: &str) -> PathBuf {
    directory(lab, project, version).join(program)
}

/// Whether all of these programs are in the cache.
pub fn has(lab: &Lab, project: &Project, version: &str, wanted: &[&str]) -> bool {
    wanted.iter().all(|program| path(lab, project, version, program).exists())
}

/// Puts all programs of a project into the cache. Returns false if micromamba cannot install this version.
pub fn take(micromamba: &Path, lab: &Lab, project: &Project, version: &str) -> Result<bool> {
    let directory = directory(lab, project, version);
    let part = Part::new(&directory)?;
    let (prefix, log) = (part.path().join("prefix"), lab.cache().join("conda-forge.log"));
    let mut command = Command::new(micromamba);
    command.args(["create", "--yes", "--quiet", "--no-deps", "--override-channels", "--channel", "conda-forge"]);
    command.arg("--root-prefix").arg(part.path().join("root")).arg("--prefix").arg(&prefix);
    command.args(project.conda.iter().map(|package| format!("{package}=={version}")));
    let label = format!("{} {version} from conda-forge", project.name);
    if run::step(&label, &mut command, &log, Duration::from_secs(900)).is_err() {
        eprintln!("  micromamba could not install it; see {}", log.display());
        return Ok(false);
    }
    for program in project.programs {
        let installed = prefix.join("bin").join(program);
        let said = run::output(&installed.to_string_lossy(), releases::asked(program))
            .with_context(|| format!("{label}: asking {program} for its version"))?;
        ensure!(releases::names(&said, version), "{label}: {program} says {:?}", said.lines().next().unwrap_or_default());
        fs::rename(installed, directory.join(program))?;
    }
    Ok(true)
}
