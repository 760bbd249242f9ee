//! A machine without a disk, and specs to start from.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kubewright::spec::{self, Loaded, Problems, SpecFiles};

/// A real key; nobody has its other half.
pub const ED25519: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f demo@example";

pub const MINIMAL: &str = include_str!("../../clusters/minimal.toml");
pub const PRIVATE: &str = include_str!("../../clusters/private-bastion.toml");
/// The specs that are shipped.
pub const EXAMPLES: [(&str, &str); 12] = [
    ("company", include_str!("../../clusters/company.toml")),
    ("minimal", MINIMAL),
    ("ha", include_str!("../../clusters/ha.toml")),
    ("private-bastion", PRIVATE),
    ("workloads", include_str!("../../clusters/workloads.toml")),
    ("existing-vpc", include_str!("../../clusters/existing-vpc.toml")),
    ("home-lab", include_str!("../../clusters/home-lab.toml")),
    ("one-machine", include_str!("../../clusters/one-machine.toml")),
    ("external-etcd", include_str!("../../clusters/external-etcd.toml")),
    ("auto-scaling", include_str!("../../clusters/auto-scaling.toml")),
    ("restricted", include_str!("../../clusters/restricted.toml")),
    ("production", include_str!("../../clusters/production.toml")),
];
/// One of them with a bundle besides, to make mistakes in.
pub const HA: &str =
    concat!(include_str!("../../clusters/ha.toml"), "\n[packages]\nsource = \"bundle\"\nbundle = \"../.lab/bundle\"\n");

pub struct Files {
    pub files: BTreeMap<PathBuf, Vec<u8>>,
    pub home: Option<PathBuf>,
}

impl Files {
    pub fn with(mut self, path: &str, contents: &str) -> Self {
        self.files.insert(path.into(), contents.as_bytes().to_vec());
        self
    }
}

impl Default for Files {
    fn default() -> Self {
        let empty = Self { files: BTreeMap::new(), home: Some("/home/demo".into()) };
        empty
            .with("/home/demo/.ssh/id_ed25519.pub", ED25519)
            .with("/specs/clusters/../.lab/bundle/VERSION", "1")
            .with("/specs/clusters/company-ca.crt", include_str!("ca.crt"))
            .with("/home/demo/.ssh/patch.yaml", "maxPods: 60\n")
    }
}

impl SpecFiles for Files {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        self.files.get(path).cloned().ok_or_else(|| "there is no such file".into())
    }

    fn home(&self) -> Option<PathBuf> {
        self.home.clone()
    }
}

pub fn load(text: &str) -> Result<Loaded, Problems> {
    load_with(text.as_bytes(), &Files::default())
}

pub fn load_with(bytes: &[u8], files: &Files) -> Result<Loaded, Problems> {
    spec::load(Path::new("clusters/ha.toml"), bytes, Path::new("/specs/clusters"), files)
}

/// Replaces a piece of a spec that is there exactly once.
pub fn edit(text: &str, from: &str, to: &str) -> String {
    assert_eq!(text.matches(from).count(), 1, "`{from}` must be there once");
    text.replace(from, to)
}

/// Problems of any outcome.
pub fn problems(outcome: Result<Loaded, Problems>) -> Problems {
    outcome.map_or_else(|problems| problems, |loaded| loaded.warnings)
}
