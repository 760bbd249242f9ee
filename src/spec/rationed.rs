//! The limit of all that one spec reads. Whichever key names a file, no number of them can use up the memory.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use super::SpecFiles;

/// Their texts are in every write of the state.
const MIB_TOGETHER: usize = 16;

pub(super) struct RationedFiles<'a> {
    files: &'a dyn SpecFiles,
    bytes: Cell<usize>,
}

impl<'a> RationedFiles<'a> {
    pub fn new(files: &'a dyn SpecFiles) -> Self {
        Self { files, bytes: Cell::new(0) }
    }
}

impl SpecFiles for RationedFiles<'_> {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        if self.bytes.get() > MIB_TOGETHER << 20 {
            return Err(format!("the files before it have more than {MIB_TOGETHER} MiB together, which is the limit of a spec"));
        }
        self.files.read(path).inspect(|bytes| self.bytes.update(|sum| sum + bytes.len()))
    }

    fn resolve_links(&self, path: &Path) -> Option<PathBuf> {
        self.files.resolve_links(path)
    }

    fn home(&self) -> Option<PathBuf> {
        self.files.home()
    }

    fn private_key(&self) -> Option<PathBuf> {
        self.files.private_key()
    }

    fn bundle(&self) -> Option<PathBuf> {
        self.files.bundle()
    }
}
