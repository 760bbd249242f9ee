//! Files that the user names for kubewright to write. A file is written whole or not at all, and nothing but a file is ever replaced.

use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

/// What a path stands for.
#[derive(Debug, PartialEq, Eq)]
pub enum Destination {
    /// `-`
    Stdout,
    /// A pipe or a device.
    Stream,
    /// A file, or nothing yet. Symbolic links are followed.
    File(PathBuf),
}

impl Destination {
    pub fn of(path: &Path) -> Self {
        match path.metadata() {
            _ if path == Path::new("-") => Self::Stdout,
            Ok(there) if !there.is_file() && !there.is_dir() => Self::Stream,
            _ => Self::File(std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())),
        }
    }
}

/// A new file beside the one that is meant, which takes that one's place when it is whole.
pub struct OutputFile {
    path: PathBuf,
    new: NamedTempFile,
}

impl OutputFile {
    /// Refuses all but a regular file, before any work is done for it.
    pub fn reserve(path: &Path, mode: u32) -> io::Result<Self> {
        if path == Path::new("-") {
            return Err(io::Error::other("this output needs a file; write ./- for one of that name"));
        }
        if path.symlink_metadata().is_ok_and(|there| !there.is_file()) {
            return Err(io::Error::other("it exists and is not a regular file"));
        }
        let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let permissions = std::fs::Permissions::from_mode(mode);
        let new = tempfile::Builder::new().prefix(".kubewright-").permissions(permissions).tempfile_in(directory)?;
        Ok(Self { path: path.to_owned(), new })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// For content that is written piece by piece, before [`Self::write`] finishes the file.
    pub fn stream(&self) -> io::Result<std::fs::File> {
        self.new.as_file().try_clone()
    }

    pub fn write(mut self, text: &str) -> io::Result<()> {
        self.new.write_all(text.as_bytes())?;
        self.new.as_file().sync_all()?;
        self.new.persist(&self.path).map(drop).map_err(|error| error.error)
    }
}
