//! An air-gapped bundle: a folder with `VERSION`, `SHA256SUMS`, `bin/`, `cni/`, `images/`, `manifests/`, `runtime/` and `systemd/`.
//!
//! What a machine needs of it is checked here before any of that is sent, and again there by the same checksums.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, OnceLock};

use super::archive::{Content, Entry, Packed, archive, copy_summed};
use super::cni::release;
use crate::cluster::policy::{EtcdVersion, etcd::fitting};
use crate::cluster::{Cni, KubernetesVersion, Role, policy};

/// Images that only control planes run, by the start of their archive's name.
const CONTROL_PLANE_IMAGES: [&str; 5] = ["control-plane-", "etcd", "kube-apiserver", "kube-controller", "kube-scheduler"];
pub const DIRECTORIES: [&str; 6] = ["bin", "cni", "images", "manifests", "runtime", "systemd"];

/// A bundle that names all that it has to.
#[derive(Clone, Debug)]
pub struct Bundle {
    root: PathBuf,
    files: Vec<BundleFile>,
    /// Images by the archive that holds them.
    images: BTreeMap<String, Vec<Image>>,
}

/// An image, as `docker save` describes it in an archive's `manifest.json`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Image {
    /// `sha256:...` of its configuration, which names its layers by their checksums: the same configuration is the same image.
    config: String,
    names: Vec<String>,
}

#[derive(Clone, Debug)]
struct BundleFile {
    /// Relative, below one of the folders.
    path: String,
    sum: String,
    packed: Arc<Packed>,
    checked: Arc<OnceLock<Result<(), String>>>,
}

impl Bundle {
    /// The bundle for a machine of this kind (`uname -m`). That for a second architecture lies inside of the first, in `arm64` or `amd64`.
    pub fn folder(root: &Path, arch: &str) -> PathBuf {
        Some(root.join(if arch == "aarch64" { "arm64" } else { "amd64" }))
            .filter(|own| own.is_dir())
            .unwrap_or_else(|| root.into())
    }

    /// The version that a bundle says it holds; nothing else of it is looked at.
    pub fn version(root: &Path) -> Result<KubernetesVersion, String> {
        let text = std::fs::read_to_string(root.join("VERSION"))
            .map_err(|error| format!("bundle {}: VERSION cannot be read: {error}", root.display()))?;
        text.trim().trim_start_matches('v').parse().map_err(|error| format!("bundle {}: {error}", root.display()))
    }

    /// Names of all images that a bundle holds; `None`: it does not tell.
    pub fn images(root: &Path) -> Option<Vec<String>> {
        let sums = std::fs::read_to_string(root.join("SHA256SUMS")).ok()?;
        let archives = sums.lines().filter_map(parse).filter(|file| file.path.starts_with("images/"));
        let named = archives.map(|file| images_of(&root.join(&file.path)).ok().filter(|images| !images.is_empty()));
        let images: Option<Vec<Vec<Image>>> = named.collect();
        Some(images?.into_iter().flatten().flat_map(|image| image.names).collect())
    }

    /// Checksums of the manifests that a bundle holds; `None`: it does not tell.
    pub fn manifests(root: &Path) -> Option<Vec<String>> {
        Some(Self::read_sums(root)?.into_iter().filter(|(path, _)| path.starts_with("manifests/")).map(|(_, sum)| sum).collect())
    }

    /// Whether a bundle names this file; `None`: it cannot be read.
    pub fn has(root: &Path, path: &str) -> Option<bool> {
        Some(Self::read_sums(root)?.contains_key(path))
    }

    /// The checksums of a bundle by path; `None`: it cannot be read.
    pub fn read_sums(root: &Path) -> Option<BTreeMap<String, String>> {
        let sums = std::fs::read_to_string(root.join("SHA256SUMS")).ok()?;
        Some(sums.lines().filter_map(parse).map(|file| (file.path, file.sum)).collect())
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Tag of the newest etcd that it holds and with which a member may go to its next minor.
    pub fn etcd(&self, least: EtcdVersion) -> Option<&str> {
        let names = self.images.values().flatten().flat_map(|image| &image.names);
        fitting(names.map(String::as_str), least)
    }

    /// Reads what a bundle names; [`Self::check`] looks at the files. Belongs on a blocking thread.
    pub fn load(root: &Path, version: KubernetesVersion, cni: Cni) -> Result<Self, String> {
        let read = |name: &str| {
            std::fs::read_to_string(root.join(name))
                .map_err(|error| format!("bundle {}: {name} cannot be read: {error}", root.display()))
        };
        let found = read("VERSION")?;
        let found = found.trim().trim_start_matches('v');
        if found != version.to_string() {
            let found = crate::clean::line(found);
            return Err(format!("bundle {} holds Kubernetes {found}, the cluster needs {version}", root.display()));
        }
        let mut files = Vec::new();
        for (number, line) in read("SHA256SUMS")?.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            let file = parse(line)
                .ok_or_else(|| format!("bundle {}: SHA256SUMS:{}: not a checksum and a path", root.display(), number + 1))?;
            if DIRECTORIES.iter().any(|folder| file.path.starts_with(&format!("{folder}/"))) {
                files.push(file);
            }
        }
        for wanted in ["bin/kubeadm", "bin/kubelet", "bin/kubectl", "systemd/kubelet.service"] {
            if !files.iter().any(|file| file.path == wanted) {
                return Err(format!("bundle {}: SHA256SUMS does not name {wanted}", root.display()));
            }
        }
        for wanted in release::bundled(cni) {
            if !files.iter().any(|file| file.path == wanted) {
                let (root, cni) = (root.display(), cni.as_str());
                return Err(format!("bundle {root}: SHA256SUMS does not name {wanted}, which the pod network `{cni}` needs"));
            }
        }
        let mut images = BTreeMap::new();
        for file in files.iter().filter(|file| file.path.starts_with("images/")) {
            let found = images_of(&root.join(&file.path))
                .map_err(|error| format!("bundle {}: {}: {error}", root.display(), file.path))?;
            images.insert(file.path.clone(), found);
        }
        Ok(Self { root: root.into(), files, images })
    }

    /// Refuses files that are not what `SHA256SUMS` says, among those of `wanted` that a machine does not have. Each is read once for all
    /// machines, and those that nobody needs are not: bundles are large. Belongs on a blocking thread.
    pub fn check(&self, wanted: &[String], have: &BTreeSet<String>) -> Result<(), String> {
        let root = &self.root;
        let look = |file: &BundleFile| match File::open(root.join(&file.path)).and_then(|file| copy_summed(file, &mut io::sink()))
        {
            Ok(sum) if sum == file.sum => Ok(()),
            Ok(_) => Err(format!("bundle {}: {} does not match its checksum in SHA256SUMS", root.display(), file.path)),
            Err(error) => Err(format!("bundle {}: {}: {error}", root.display(), file.path)),
        };
        self.missing(wanted, have).try_for_each(|file| file.checked.get_or_init(|| look(file)).clone())
    }

    fn missing<'a>(&'a self, wanted: &[String], have: &BTreeSet<String>) -> impl Iterator<Item = &'a BundleFile> + use<'a> {
        let missing: BTreeSet<String> = wanted.iter().filter(|line| !have.contains(*line)).cloned().collect();
        self.files.iter().filter(move |file| missing.contains(&format!("{}  {}", file.sum, file.path)))
    }

    /// A program that is for another kind of machine than `arch` (as `uname -m` says it), and for which.
    pub fn foreign(&self, arch: &str) -> io::Result<Option<(&str, &'static str)>> {
        for file in self.files.iter().filter(|file| file.path.starts_with("bin/") || file.path.starts_with("cni/")) {
            if let Some(other) = machine_of(&self.root.join(&file.path))?.filter(|other| *other != arch) {
                return Ok(Some((&file.path, other)));
            }
        }
        Ok(None)
    }

    /// Names of the images in the archives among `wanted`, as far as these say them.
    pub fn image_names(&self, wanted: &[String]) -> BTreeSet<&str> {
        let archives = wanted.iter().filter_map(|line| self.images.get(line.split_once("  ")?.1));
        archives.flatten().flat_map(|image| &image.names).map(String::as_str).collect()
    }

    /// Lines of `wanted` whose images the machine's container runtime has already: an AMI may bring them.
    pub fn present(&self, wanted: &[String], images: &BTreeSet<String>) -> BTreeSet<String> {
        let is_there = |image: &Image| images.contains(&image.config) && image.names.iter().all(|name| images.contains(name));
        let all_there = |line: &&String| {
            let archive = line.split_once("  ").and_then(|(_, path)| self.images.get(path));
            archive.is_some_and(|archive| !archive.is_empty() && archive.iter().all(is_there))
        };
        wanted.iter().filter(all_there).cloned().collect()
    }

    /// Lines of `wanted` of which the machine's container runtime lacks an image.
    pub fn lost(&self, wanted: &[String], images: &BTreeSet<String>) -> BTreeSet<String> {
        let present = self.present(wanted, images);
        let known = |line: &&String| {
            let archive = line.split_once("  ").and_then(|(_, path)| self.images.get(path));
            archive.is_some_and(|archive| !archive.is_empty()) && !present.contains(*line)
        };
        wanted.iter().filter(known).cloned().collect()
    }

    /// An image that a machine of this role needs, and that neither the bundle nor the machine has. Nothing where an archive
    /// does not say what it holds.
    pub fn lacking(&self, wanted: &[String], needed: &[String], images: &BTreeSet<String>) -> Option<String> {
        let mut archives = wanted.iter().filter_map(|line| self.images.get(line.split_once("  ")?.1));
        if archives.any(Vec::is_empty) {
            return None;
        }
        let mut names = self.image_names(wanted);
        names.extend(images.iter().map(String::as_str));
        let is_there = |image: &str| names.iter().any(|name| *name == image || image.ends_with(':') && name.starts_with(image));
        needed.iter().find(|image| !is_there(image)).cloned()
    }

    /// Lines `SUM  PATH` that a machine of this role needs, in the order of the bundle. The runtime has a step of its own.
    pub fn wanted(&self, role: Role) -> Vec<String> {
        let needed = |file: &&BundleFile| {
            let image = file.path.strip_prefix("images/").unwrap_or_default();
            // Pod networks are installed by a control plane.
            let network = file.path.starts_with("manifests/") || file.path == release::HELM_BUNDLED;
            let of_etcd = role == Role::Etcd && ["control-plane-", "etcd"].iter().any(|name| image.starts_with(name));
            role.serves_api() || of_etcd || !network && !CONTROL_PLANE_IMAGES.iter().any(|name| image.starts_with(name))
        };
        self.files
            .iter()
            .filter(|file| !file.path.starts_with("runtime/"))
            .filter(needed)
            .map(|file| format!("{}  {}", file.sum, file.path))
            .collect()
    }

    /// The checksum of a file of the bundle.
    pub fn sum(&self, path: &str) -> Option<&str> {
        self.files.iter().find(|file| file.path == path).map(|file| file.sum.as_str())
    }

    /// A tar stream of those of `wanted` that the machine does not have, each compressed where it has zstd, after `have` itself: the machine
    /// goes by that.
    pub fn stream(&self, wanted: &[String], have: &BTreeSet<String>, zstd: bool) -> Box<dyn Read + Send> {
        let lines = have.iter().map(|line| format!("{line}\n")).collect();
        let files = self.missing(wanted, have).map(|file| {
            let from = self.root.join(&file.path);
            let content = if zstd { Content::Packed(from, Arc::clone(&file.packed)) } else { Content::File(from) };
            Entry { path: file.path.clone(), content }
        });
        archive([Entry { path: "have".into(), content: Content::Text(lines) }].into_iter().chain(files).collect())
    }
}

/// Names of the images without which a machine of this role cannot work; one that ends in a colon stands for any tag.
pub fn needed_images(version: KubernetesVersion, role: Role) -> Vec<String> {
    let own = |name: &str| format!("registry.k8s.io/{name}:v{version}");
    let mut names = vec![policy(version).sandbox_image(), own("kube-proxy"), "registry.k8s.io/coredns/coredns:".into()];
    if role.serves_api() {
        names.extend(["kube-apiserver", "kube-controller-manager", "kube-scheduler"].map(own));
    }
    names.extend(role.has_static_pods().then(|| "registry.k8s.io/etcd:".into()));
    names
}

fn parse(line: &str) -> Option<BundleFile> {
    let (sum, path) = line.split_once(char::is_whitespace)?;
    let path = path.trim_start().trim_start_matches('*').trim_start_matches("./").trim_end();
    let plain = Path::new(path).components().all(|part| matches!(part, Component::Normal(_))) && !path.is_empty();
    let simple = path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-+@:".contains(&byte));
    let is_sum = sum.len() == 64 && sum.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    (plain && simple && is_sum).then(|| BundleFile {
        path: path.into(),
        sum: sum.into(),
        packed: Arc::new(Packed::new(sum)),
        checked: Arc::default(),
    })
}

/// Empty for an archive of another form than `docker save` writes: such a one is always sent.
fn images_of(path: &Path) -> io::Result<Vec<Image>> {
    let mut archive = tar::Archive::new(File::open(path)?);
    for entry in archive.entries_with_seek()? {
        // Compressed, or not an archive at all: the node's import will tell.
        let Ok(mut entry) = entry else { break };
        if entry.path()?.as_ref() != Path::new("manifest.json") || entry.size() > MANIFEST_LIMIT {
            continue;
        }
        let mut text = String::new();
        entry.read_to_string(&mut text)?;
        let parts: Vec<serde_json::Value> = serde_json::from_str(&text)?;
        return Ok(parts.iter().filter_map(image).collect());
    }
    Ok(vec![])
}

const MANIFEST_LIMIT: u64 = 1 << 20;

fn image(part: &serde_json::Value) -> Option<Image> {
    let config = part.get("Config")?.as_str()?.strip_suffix(".json")?;
    let names: Option<Vec<String>> =
        part.get("RepoTags")?.as_array()?.iter().map(|name| name.as_str().map(str::to_owned)).collect();
    let plain = |name: &String| name.bytes().all(|b| b.is_ascii_alphanumeric() || b"/._-:@".contains(&b));
    let names = names.filter(|names| !names.is_empty() && names.iter().all(plain))?;
    let is_sum = config.len() == 64 && config.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    is_sum.then(|| Image { config: format!("sha256:{config}"), names })
}

/// The kind of machine that an ELF program is for, in `uname -m`'s words; nothing for a script.
fn machine_of(path: &Path) -> io::Result<Option<&'static str>> {
    let mut head = Vec::new();
    File::open(path)?.take(20).read_to_end(&mut head)?;
    // ELF specification: the class is byte 4, the byte order byte 5, `e_machine` bytes 18 and 19.
    Ok(match head.as_slice() {
        [0x7f, b'E', b'L', b'F', 2, 1, .., 0x3e, 0] => Some("x86_64"),
        [0x7f, b'E', b'L', b'F', 2, 1, .., 0xb7, 0] => Some("aarch64"),
        [0x7f, b'E', b'L', b'F', ..] => Some("another architecture"),
        _ => None,
    })
}

#[cfg(test)]
mod tests;
