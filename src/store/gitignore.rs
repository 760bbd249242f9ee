//! Keeps a local state out of git. Each cluster's directory ignores itself, because the store may be a directory with other files.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

pub(super) const GITIGNORE: &str = ".gitignore";
const TEXT: &str = "# This directory holds the keys of a cluster's CAs.\n*\n";

/// A file that is there already is the user's choice.
pub(super) fn write(directory: &Path, temporary_prefix: &str) -> io::Result<()> {
    let path = directory.join(GITIGNORE);
    if path.exists() {
        return Ok(());
    }
    let mut file = tempfile::Builder::new().prefix(temporary_prefix).tempfile_in(directory)?;
    file.as_file().set_permissions(fs::Permissions::from_mode(0o600))?;
    file.write_all(TEXT.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path).map(drop).map_err(|error| error.error)
}

/// Removes a directory that holds nothing else.
pub(super) fn remove_empty(directory: &Path) -> io::Result<()> {
    let path = directory.join(GITIGNORE);
    if fs::read_to_string(&path).is_ok_and(|text| text == TEXT) && fs::read_dir(directory)?.count() == 1 {
        fs::remove_file(path)?;
    }
    fs::remove_dir(directory)
}
