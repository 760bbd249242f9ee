//! The file paths in a spec, as they are written there. They resolve differently for each user.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::file::{AddonKeys, PatchKeys, SpecFile};
use super::place::{At, value};
use super::problem::Findings;
use super::read::List;
use super::source;
use super::table::Ground;
use super::values::machine::KeyText;

/// The unresolved file paths in a spec, with the cluster's name and platform.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpecPaths {
    pub cluster: Option<String>,
    pub is_on_hosts: bool,
    /// `None`: the spec holds the key itself.
    pub public_key: Option<String>,
    /// `None`: the agent is used.
    pub private_key: Option<String>,
    /// `None`: packages come from apt.
    pub bundle: Option<String>,
    pub signing_key: Option<String>,
    /// The patches of the whole cluster, in the order of the spec.
    pub patches: Vec<String>,
    /// The patches of each instance group, by its name.
    pub group_patches: BTreeMap<String, Vec<String>>,
    /// The files of the API server, the controller manager and the scheduler, by their names in the pod.
    pub files: [BTreeMap<String, String>; 3],
    /// Manifests and packaged charts, by add-on.
    pub addons: BTreeMap<String, String>,
    /// Values files, by add-on.
    pub values: BTreeMap<String, String>,
    pub cilium_values: Option<String>,
    /// The sources of files by their paths, and those of scripts by their names.
    pub hooks: BTreeMap<String, String>,
    pub proxy_ca: Option<String>,
    pub events_ca: Option<String>,
    /// The CAs of OIDC providers, by issuer.
    pub oidc_cas: BTreeMap<String, String>,
}

impl SpecPaths {
    /// Reads the paths without validating the spec, so an invalid spec gives them too. Returns `None` if it cannot be parsed.
    pub fn of(bytes: &[u8]) -> Option<Self> {
        let text = source::text("", bytes).ok()?;
        let mut findings = Findings::new(&text);
        let spec =
            source::parse(&text, &mut findings, |tree, whole, findings| whole.then(|| SpecFile::read_root(tree, findings)))?;
        let ssh = &spec.ssh.as_ref()?.value;
        let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
        let addons = || spec.addons.iter().flat_map(|addons| addons.value.values());
        let source = |keys: &AddonKeys| value(&keys.file).map(|path| path.0).or_else(|| Some(value(&keys.chart)?.0));
        let own_files = spec.files.iter().flat_map(|list| list.value.values());
        let own_files = own_files.filter_map(|keys| Some((value(&keys.path)?.0, value(&keys.source)?.0)));
        let scripts = spec.scripts.iter().flat_map(|list| list.value.values());
        let providers = spec.login.iter().flat_map(|keys| &keys.value.oidc).flat_map(|list| list.value.values());
        Some(Self {
            cluster: spec.name.as_ref().map(|name| name.value.0.clone()),
            is_on_hosts: findings.ground == Ground::Hosts,
            public_key: ssh.public_key.as_ref().and_then(|key| match &key.value {
                KeyText::File(path) => Some(path.0.clone()),
                KeyText::Line(_) => None,
            }),
            private_key: ssh.private_key.as_ref().map(|path| path.value.0.clone()),
            bundle: spec.packages.as_ref().and_then(|keys| keys.value.bundle.as_ref()).map(|path| path.value.0.clone()),
            files: [&spec.api_server, &spec.controller_manager, &spec.scheduler].map(|keys| {
                let files = keys.iter().flat_map(|keys| &keys.value.files).flat_map(|files| &files.value.0);
                files.map(|(name, path)| (name.value.0.clone(), path.value.0.clone())).collect()
            }),
            signing_key: spec.packages.as_ref().and_then(|keys| value(&keys.value.signing_key_file)).map(|path| path.0),
            patches: list_files(&spec.patches),
            addons: addons().filter_map(|keys| Some((value(&keys.name)?.0, source(keys)?))).collect(),
            values: addons().filter_map(|keys| Some((value(&keys.name)?.0, value(&keys.values_file)?.0))).collect(),
            cilium_values: spec.cilium.as_ref().and_then(|keys| value(&keys.value.values_file)).map(|path| path.0),
            hooks: own_files.chain(scripts.filter_map(|keys| Some((value(&keys.name)?.0, value(&keys.file)?.0)))).collect(),
            events_ca: spec.etcd.as_ref().and_then(|keys| value(&keys.value.events.as_ref()?.value.ca)).map(|path| path.0),
            oidc_cas: providers.filter_map(|keys| Some((value(&keys.issuer)?.0, value(&keys.ca)?.0))).collect(),
            proxy_ca: spec.proxy.as_ref().and_then(|keys| value(&keys.value.ca)).map(|path| path.0),
            group_patches: groups
                .filter_map(|keys| Some((keys.name.as_ref()?.value.0.clone(), list_files(&keys.patches))))
                .collect(),
        })
    }
}

fn list_files(patches: &Option<At<List<PatchKeys>>>) -> Vec<String> {
    let patches = patches.iter().flat_map(|patches| patches.value.values());
    // A patch with `content` keeps its position, with an empty name.
    patches.map(|patch| value(&patch.file).map(|file| file.0).unwrap_or_default()).collect()
}

/// Resolves a path from a spec: `~` is `home`, and a relative path starts at `directory`. Returns `None` if the path needs a home
/// directory and none is known.
pub fn place(path: &str, directory: &Path, home: Option<&Path>) -> Option<PathBuf> {
    match path.strip_prefix('~') {
        None => Some(directory.join(path)),
        Some(rest) => home.map(|home| home.join(rest.trim_start_matches('/'))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPEC: &str = r#"
kubernetes = "0.0.1"   # which nobody knows any more
name = "demo.k8s.example.com"
ssh.public_key = "~/.ssh/id.pub"
ssh.private_key = '~/.ssh/id'
packages = { source = "bundle", bundle = "../b" }
patches = [{ target = "etcd", file = "etcd.yaml" }]
[[instance_group]]
name = "nodes"
[[instance_group.patches]]
target = "kubeletconfiguration"
file = "kubelet.yaml"
"#;

    #[test]
    fn names_are_found_however_the_spec_is_laid_out_and_whatever_else_is_wrong_with_it() {
        let expected = SpecPaths {
            cluster: Some("demo.k8s.example.com".into()),
            public_key: Some("~/.ssh/id.pub".into()),
            private_key: Some("~/.ssh/id".into()),
            bundle: Some("../b".into()),
            patches: vec!["etcd.yaml".into()],
            group_patches: [("nodes".to_owned(), vec!["kubelet.yaml".to_owned()])].into(),
            ..SpecPaths::default()
        };
        assert_eq!(SpecPaths::of(SPEC.as_bytes()), Some(expected));
        assert_eq!(SpecPaths::of(b"ssh = 1"), None);
        assert_eq!(SpecPaths::of(b"\xff"), None);
    }

    #[test]
    fn each_path_has_its_own_start() {
        let at = |typed: &str, home: Option<&str>| place(typed, Path::new("/specs"), home.map(Path::new));
        assert_eq!(at("~/.ssh/id", Some("/home/a")), Some("/home/a/.ssh/id".into()));
        assert_eq!(at("~", Some("/home/a")), Some("/home/a/".into()));
        assert_eq!(at("~/x", None), None);
        assert_eq!(at("../b", None), Some("/specs/../b".into()));
        assert_eq!(at("/b", Some("/home/a")), Some("/b".into()));
    }
}
