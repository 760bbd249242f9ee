//! Specs and what they point to, from the disk.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use crate::run::Here;
use crate::spec::{self, Code, Loaded, MAX_BYTES, Problems, SpecFiles, place};

/// Reads real files, each at most 1 MiB.
#[derive(Clone, Copy, Debug, Default)]
pub struct DiskFiles;

impl SpecFiles for DiskFiles {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        let file = File::open(path).map_err(|error| reason(&error))?;
        if file.metadata().is_ok_and(|metadata| metadata.is_dir()) {
            return Err("it is a directory".into());
        }
        read_limited(file)
    }

    fn resolve_links(&self, path: &Path) -> Option<PathBuf> {
        path.canonicalize().ok()
    }

    fn home(&self) -> Option<PathBuf> {
        std::env::home_dir().filter(|home| !home.as_os_str().is_empty())
    }
}

fn read_limited(source: impl Read) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    source.take(MAX_BYTES + 1).read_to_end(&mut bytes).map_err(|error| reason(&error))?;
    if bytes.len() as u64 > MAX_BYTES { Err("it is larger than 1 MiB".into()) } else { Ok(utf8(bytes)) }
}

/// A pipe can be read only once.
static STANDARD_INPUT: LazyLock<Result<Vec<u8>, String>> = LazyLock::new(|| {
    let bytes = super::ui::open_pipe().map(read_limited).transpose()?.unwrap_or_default();
    if bytes.is_empty() { Err("nothing is piped to standard input".into()) } else { Ok(bytes) }
});

/// The files of whoever runs the command.
pub struct OwnFiles<'a> {
    pub here: &'a Here,
    /// What files that are not here held when the cluster was registered, by where they would be.
    registered: BTreeMap<PathBuf, Vec<u8>>,
    /// The spec is the stored one, so a file of the same name in this directory is not the one that it means.
    pub prefers_registered: bool,
}

impl<'a> OwnFiles<'a> {
    pub fn new(here: &'a Here) -> Self {
        Self { here, registered: BTreeMap::new(), prefers_registered: false }
    }

    /// `registered`: by the names that a spec in this folder has for them.
    pub fn or_registered(here: &'a Here, folder: &Path, registered: BTreeMap<String, Vec<u8>>) -> Self {
        let at = |name: &str| place(name, folder, here.home.as_deref());
        Self {
            registered: registered.into_iter().filter_map(|(name, bytes)| Some((at(&name)?, bytes))).collect(),
            ..Self::new(here)
        }
    }
}

impl SpecFiles for OwnFiles<'_> {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        match self.registered.get(path) {
            Some(bytes) if self.prefers_registered => Ok(bytes.clone()),
            registered => DiskFiles.read(path).or_else(|why| registered.cloned().ok_or(why)),
        }
    }

    fn resolve_links(&self, path: &Path) -> Option<PathBuf> {
        DiskFiles.resolve_links(path).filter(|_| !(self.prefers_registered && self.registered.contains_key(path)))
    }

    fn home(&self) -> Option<PathBuf> {
        self.here.home.clone()
    }

    fn private_key(&self) -> Option<PathBuf> {
        self.here.key.clone()
    }

    fn bundle(&self) -> Option<PathBuf> {
        self.here.bundle.clone()
    }
}

/// A public key that is no machine's.
pub const ANY_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f";

/// For a spec that is only inspected, by somebody who may lack its SSH key.
pub struct WithAnyKey<'a>(pub OwnFiles<'a>);

impl SpecFiles for WithAnyKey<'_> {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        match self.0.read(path) {
            Err(_) if path.extension().is_some_and(|extension| extension == "pub") => Ok(ANY_KEY.into()),
            read => read,
        }
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }

    fn bundle(&self) -> Option<PathBuf> {
        self.0.bundle()
    }
}

/// UTF-16, as PowerShell and Notepad may save text, becomes UTF-8; everything else stays as it is.
fn utf8(bytes: Vec<u8>) -> Vec<u8> {
    let (pairs, is_little) = match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => (rest.as_chunks::<2>().0, true),
        [0xfe, 0xff, rest @ ..] => (rest.as_chunks::<2>().0, false),
        _ => return bytes,
    };
    let unit = |pair: &[u8; 2]| if is_little { u16::from_le_bytes(*pair) } else { u16::from_be_bytes(*pair) };
    String::from_utf16(&pairs.iter().map(unit).collect::<Vec<_>>()).map_or(bytes, String::into_bytes)
}

/// Reads and checks a spec.
pub fn load_file(path: &Path) -> Result<Loaded, Problems> {
    check(path, &read(path)?, &DiskFiles)
}

/// The bytes of a spec; `-` is standard input. The size of a file is looked at before anything is read.
pub fn read(path: &Path) -> Result<Vec<u8>, Problems> {
    if path == Path::new("-") {
        return STANDARD_INPUT.clone().map_err(|why| unreadable(path, why));
    }
    let size = std::fs::metadata(path).map_err(|error| unreadable(path, reason(&error)))?.len();
    if size > MAX_BYTES {
        return Err(spec::too_large(&path.display().to_string(), size));
    }
    DiskFiles.read(path).map_err(|why| unreadable(path, why))
}

/// Checks the bytes of a spec that was read from there.
pub fn check(path: &Path, bytes: &[u8], files: &dyn SpecFiles) -> Result<Loaded, Problems> {
    spec::load(path, bytes, &folder(path)?, files).map_err(|problems| match crate::kops::is_yaml(bytes) {
        true => {
            let help = format!("kubewright import kops {} >cluster.toml", crate::shell::word(path.display()));
            Problems::of_file(
                &problems.file,
                Code::Syntax,
                format!("{} is kops's YAML, and a spec is TOML", problems.file),
                Some(&help),
            )
        }
        false => problems,
    })
}

/// From where the paths in a spec start.
pub fn folder(path: &Path) -> Result<PathBuf, Problems> {
    let absolute = std::path::absolute(path).map_err(|error| unreadable(path, reason(&error)))?;
    Ok(absolute.parent().unwrap_or(Path::new("/")).to_owned())
}

fn unreadable(path: &Path, reason: String) -> Problems {
    let label = path.display().to_string();
    Problems::of_file(&label, Code::Unreadable, format!("{label} cannot be read: {reason}"), None)
}

/// Without the operating system's number.
fn reason(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::NotFound => "there is no such file".into(),
        std::io::ErrorKind::PermissionDenied => "permission denied".into(),
        _ => error.to_string(),
    }
}
