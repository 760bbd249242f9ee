//! `lab karpenter`: Karpenter's controller and its CRDs, in the cache.

use std::fs;

use anyhow::{Context, Result};

use crate::components::catalogue::KARPENTER;
use crate::components::{self, Servers};
use crate::state::Lab;

/// Prints the path of the program, and then the directory of its CRDs.
pub fn print(lab: &Lab, servers: &Servers) -> Result<()> {
    let programs = components::shared(lab, servers, &KARPENTER)?;
    let program = programs.path("karpenter")?;
    let crds = program.with_file_name("crds");
    if !crds.exists() {
        let source = components::source(lab, &KARPENTER, "github.com/aws/karpenter-provider-aws")?.join("pkg/apis/crds");
        let part = crds.with_extension(format!("{}.part", std::process::id()));
        fs::create_dir_all(&part)?;
        for entry in fs::read_dir(&source).with_context(|| format!("reading {}", source.display()))? {
            let entry = entry?;
            // A copy would keep the read-only mode of Go's module cache.
            fs::write(part.join(entry.file_name()), fs::read(entry.path())?)?;
        }
        fs::rename(part, &crds)?;
    }
    println!("{}\n{}", program.display(), crds.display());
    Ok(())
}
