//! `bundle create`: downloads an air-gapped bundle with curl, tar and skopeo, which know proxies, logins and registry mirrors.
//!
//! It is assembled in `<directory>.partial` and renamed when it is complete. A second run reuses what the first has verified.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::address::UrlParts;
use crate::clean;
use crate::cluster::{Chart, Cluster};
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::recipe::bundle::DIRECTORIES;
use crate::recipe::cni::release::{bundled_file, read_images};
use crate::recipe::downloads::{self, Download, Install, KUBELET_UNIT};
use crate::recipe::{Bundle, copy_summed};
use crate::shell::word;

const AGAIN: &str = "fix that, then run the same command again; finished downloads are kept";

pub struct BundleRequest<'a> {
    pub cluster: &'a Cluster,
    pub directory: &'a Path,
    /// `amd64` or `arm64`.
    pub arch: &'a str,
    /// A server that has `https://HOST/PATH` at `<mirror>/HOST/PATH`.
    pub mirror: Option<&'a str>,
    pub extra_images: &'a [String],
}

/// Returns the bundle's files. `progress` gets the name of each download as it begins.
pub fn create_bundle(request: &BundleRequest<'_>, progress: &dyn Fn(&str)) -> Result<Vec<String>, Diagnostic> {
    let BundleRequest { cluster, directory, arch, .. } = *request;
    let mut images = downloads::images(cluster);
    images.extend_from_slice(request.extra_images);
    refuse_early(directory, &images)?;
    // tar takes a relative path with a colon for a remote file.
    let absolute = std::path::absolute(directory).map_err(|error| unwritable(directory, &error))?;
    let partial = PathBuf::from(format!("{}.partial", absolute.components().collect::<PathBuf>().display()));
    let work = Work { request, cache: partial.join("downloads"), root: partial.join("bundle"), progress };
    let left = |problem: Diagnostic| problem.row("left", partial.display().to_string());
    work.assemble(images).map_err(left)?;
    let files = work.describe().map_err(left)?;
    let bundle = Bundle::load(&work.root, cluster.kubernetes, cluster.network.cni).map_err(|why| left(Diagnostic::new(why)))?;
    if let Ok(Some((file, other))) = bundle.foreign(if arch == "arm64" { "aarch64" } else { "x86_64" }) {
        return Err(left(Diagnostic::new(format!("{file} is for {other}, not for {arch}")).next(AGAIN)));
    }
    fs::rename(&work.root, directory).map_err(|error| left(unwritable(directory, &error)))?;
    fs::remove_dir_all(&work.cache).map_err(|error| unwritable(&work.cache, &error))?;
    // It stays if it holds files of the user's.
    fs::remove_dir(&partial).ok();
    Ok(files)
}

fn refuse_early(directory: &Path, images: &[String]) -> Result<(), Diagnostic> {
    if directory.file_name().is_none() {
        let what = format!("{} does not end with a directory's name", word(directory.display()));
        return Err(Diagnostic::new(what).row("left", "nothing was changed").next("name a new directory with --out DIR"));
    }
    if directory.exists() && !fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_none()) {
        let what = format!("{} exists and is not an empty directory", directory.display());
        return Err(Diagnostic::new(what).row("left", "nothing was changed").next("choose another directory with --out DIR"));
    }
    if let Some(image) = images.iter().find(|image| !is_tagged(image)) {
        return Err(Diagnostic::new(format!("the image `{}` cannot go into a bundle", clean::line(image)))
            .next("write it with its registry and tag, and without a digest, such as docker.io/library/nginx:1.29"));
    }
    if !cfg!(target_os = "linux") {
        return Err(Diagnostic::new("a bundle can only be created on Linux").row("why", "kubeadm has to run, to list its images"));
    }
    let is_missing = |tool: &&str| Command::new(tool).arg("--version").stdin(Stdio::null()).output().is_err();
    match ["curl", "tar", "skopeo"].into_iter().filter(is_missing).collect::<Vec<_>>().join(" ") {
        missing if missing.is_empty() => Ok(()),
        missing => Err(Diagnostic::new(format!("these commands are needed and not installed: {missing}"))
            .next(format!("on Debian and Ubuntu:  sudo apt-get install {missing}"))),
    }
}

fn is_tagged(image: &str) -> bool {
    let is_plain = image.starts_with(|c: char| c.is_ascii_alphanumeric())
        && image.chars().all(|c| c.is_ascii_alphanumeric() || "._-/:".contains(c));
    let has_registry = image.split_once('/').is_some_and(|(host, _)| host.contains(['.', ':']) || host == "localhost");
    is_plain && has_registry && image.rsplit('/').next().is_some_and(|last| last.contains(':'))
}

struct Work<'a> {
    request: &'a BundleRequest<'a>,
    /// Verified downloads, each under a digest of its address.
    cache: PathBuf,
    root: PathBuf,
    progress: &'a dyn Fn(&str),
}

impl Work<'_> {
    fn assemble(&self, mut images: Vec<String>) -> Result<(), Diagnostic> {
        let BundleRequest { cluster, arch, .. } = *self.request;
        if self.root.exists() {
            fs::remove_dir_all(&self.root).map_err(|error| unwritable(&self.root, &error))?;
        }
        for directory in DIRECTORIES.iter().map(|name| self.root.join(name)).chain([self.cache.clone()]) {
            fs::create_dir_all(&directory).map_err(|error| unwritable(&directory, &error))?;
        }
        for download in downloads::files(cluster, arch) {
            self.install(&self.fetch(&download)?, &download.install)?;
        }
        images.extend(self.read_network_images()?);
        let own_arch = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        for chart in downloads::pulled_charts(cluster) {
            self.install(&self.pull_chart(chart, own_arch)?, &downloads::chart_file(chart))?;
        }
        let kubeadm = self.fetch(&downloads::kubernetes(cluster, own_arch, "kubeadm"))?;
        let version = format!("v{}", cluster.kubernetes);
        let listed =
            run("kubeadm cannot list its images", &kubeadm, ["config", "images", "list", "--kubernetes-version", &version])?;
        let listed = listed.lines().filter(|line| is_tagged(line)).map(str::to_owned);
        // The runtime's sandbox image follows the minor, and kubeadm's may follow the patch.
        let sandbox = crate::cluster::policy(cluster.kubernetes).sandbox_image();
        for image in listed.chain([sandbox]).chain(images).collect::<BTreeSet<_>>() {
            let mut path = downloads::archive(&image);
            if self.root.join(&path).exists() {
                path = path.replace(".tar", &format!("-{:.8}.tar", sha256(&image)));
            }
            self.install(&self.pull(&image)?, &Install::File(path))?;
        }
        Ok(())
    }

    fn fetch(&self, download: &Download) -> Result<PathBuf, Diagnostic> {
        let url = match self.request.mirror {
            Some(mirror) => format!("{}/{}", mirror.trim_end_matches('/'), UrlParts::strip_scheme("https", &download.url)),
            None => download.url.clone(),
        };
        self.cached(&format!("{} {:?}", download.url, download.sha256), &url, |part| {
            let curl = |url: &str, more: &[&OsStr]| {
                let options =
                    "--fail --silent --show-error --location --proto-redir =https --retry 3 --connect-timeout 20 --speed-time 60";
                let words = options.split(' ').chain(["--url", url]).map(OsStr::new).chain(more.iter().copied());
                run(&format!("{url} cannot be downloaded"), "curl", words)
            };
            let expected = match &download.sha256 {
                Some(pinned) => pinned.clone(),
                None => {
                    let published = curl(&format!("{url}.sha256"), &["--max-filesize".as_ref(), "4096".as_ref()])?;
                    published.split_whitespace().next().unwrap_or_default().to_lowercase()
                }
            };
            curl(&url, &["--output".as_ref(), part.as_os_str()])?;
            verify(&url, &expected, part)?;
            fs::set_permissions(part, fs::Permissions::from_mode(0o755)).map_err(|error| unwritable(part, &error))
        })
    }

    /// skopeo verifies each layer against the image's manifest.
    fn pull(&self, image: &str) -> Result<PathBuf, Diagnostic> {
        let arch = self.request.arch;
        self.cached(&format!("{image} {arch}"), image, |part| {
            // skopeo takes the first colon for the end of the path, so it gets only the file's name.
            let target = format!("docker-archive:{}:{image}", part.file_name().unwrap_or_default().display());
            let mut skopeo = Command::new("skopeo");
            skopeo.current_dir(&self.cache).args(["--override-os", "linux", "--override-arch", arch, "copy", "--quiet"]);
            output(&format!("{image} cannot be pulled"), skopeo.args([format!("docker://{image}"), target])).map(drop)
        })
    }

    fn read_network_images(&self) -> Result<Vec<String>, Diagnostic> {
        let cni = self.request.cluster.network.cni;
        let Some(path) = bundled_file(cni).map(|file| self.root.join(file)) else { return Ok(vec![]) };
        let images = std::fs::read(&path).ok().and_then(|file| read_images(cni, &file));
        images.map(Vec::from_iter).ok_or_else(|| {
            Diagnostic::new(format!("{} names no images of {}", path.display(), cni.as_str()))
                .next("check `releases.pod_network` in the spec")
        })
    }

    /// With the cluster's Helm, and with the logins of the user's own.
    fn pull_chart(&self, chart: &Chart, own_arch: &str) -> Result<PathBuf, Diagnostic> {
        let helm = downloads::helm(self.request.cluster, own_arch)
            .ok_or_else(|| Diagnostic::new(format!("there is no Helm for {own_arch}")))?;
        let (archive, words) = (self.fetch(&helm)?, chart.source.pull());
        let name = words.first().cloned().unwrap_or_default();
        self.cached(&chart.sha256, &name, |part| {
            let directory = tempfile::tempdir_in(&self.cache).map_err(|error| unwritable(&self.cache, &error))?;
            let unpack = [
                OsStr::new("--strip-components=1"),
                "-xzf".as_ref(),
                archive.as_os_str(),
                "-C".as_ref(),
                directory.path().as_os_str(),
            ];
            run("an archive cannot be unpacked", "tar", unpack)?;
            let mut pull = Command::new(directory.path().join("helm"));
            output(
                &format!("the chart {name} cannot be downloaded"),
                pull.current_dir(directory.path()).arg("pull").args(&words),
            )?;
            let entries = fs::read_dir(directory.path()).into_iter().flatten().flatten().map(|entry| entry.path());
            let file = entries.filter(|path| path.extension() == Some("tgz".as_ref())).last().unwrap_or_default();
            verify(&name, &chart.sha256, &file)?;
            fs::rename(&file, part).map_err(|error| unwritable(part, &error))
        })
    }

    fn cached(&self, key: &str, name: &str, get: impl FnOnce(&Path) -> Result<(), Diagnostic>) -> Result<PathBuf, Diagnostic> {
        let (path, part) = (self.cache.join(sha256(key)), self.cache.join("incomplete"));
        if !path.exists() {
            (self.progress)(name);
            if part.exists() {
                fs::remove_file(&part).map_err(|error| unwritable(&part, &error))?;
            }
            get(&part)?;
            fs::rename(&part, &path).map_err(|error| unwritable(&path, &error))?;
        }
        Ok(path)
    }

    fn install(&self, file: &Path, install: &Install) -> Result<(), Diagnostic> {
        let unpack = |directory: &Path, member: Option<&str>| {
            let words = [OsStr::new("--no-same-owner"), "-xzf".as_ref(), file.as_os_str(), "-C".as_ref(), directory.as_os_str()];
            run("an archive cannot be unpacked", "tar", words.into_iter().chain(member.map(OsStr::new)))
        };
        let (from, path) = match install {
            Install::Unpacked(directory) => return unpack(&self.root.join(directory), None).map(drop),
            Install::Member { name, path } => unpack(&self.cache, Some(name)).map(|_| (self.cache.join(name), path))?,
            Install::File(path) => (file.to_owned(), path),
        };
        let to = self.root.join(path);
        // Two add-ons may name the same manifest, and a copy onto a link of itself would empty both.
        if to.exists() {
            return Ok(());
        }
        fs::hard_link(&from, &to).or_else(|_| fs::copy(&from, &to).map(drop)).map_err(|error| unwritable(&to, &error))
    }

    /// Writes the kubelet's unit, `VERSION` and `SHA256SUMS`, and returns the files that have a checksum.
    fn describe(&self) -> Result<Vec<String>, Diagnostic> {
        let write = |name: &str, text: &str| {
            fs::write(self.root.join(name), text).map_err(|error| unwritable(&self.root.join(name), &error))
        };
        write("systemd/kubelet.service", KUBELET_UNIT)?;
        write("VERSION", &format!("{}\n", self.request.cluster.kubernetes))?;
        let mut files = vec![];
        for directory in DIRECTORIES {
            let entries = fs::read_dir(self.root.join(directory)).map_err(|error| unwritable(&self.root, &error))?.flatten();
            let names = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file())).map(|entry| entry.file_name());
            files.extend(names.map(|name| format!("{directory}/{}", name.display())));
        }
        files.sort();
        let lines = files.iter().map(|file| Ok(format!("{}  {file}\n", sum_of(&self.root.join(file))?)));
        write("SHA256SUMS", &lines.collect::<Result<String, Diagnostic>>()?)?;
        Ok(files)
    }
}

fn verify(name: &str, expected: &str, file: &Path) -> Result<(), Diagnostic> {
    let found = sum_of(file)?;
    if found == expected {
        return Ok(());
    }
    let what = format!("{name} does not match its checksum");
    Err(Diagnostic::new(what).row("expected", clean::line(expected)).row("found", found).next(AGAIN))
}

fn sum_of(path: &Path) -> Result<String, Diagnostic> {
    let sum = fs::File::open(path).and_then(|file| copy_summed(file, &mut std::io::sink()));
    sum.map_err(|error| Diagnostic::new(format!("{} cannot be read", path.display())).row("why", error.to_string()))
}

fn unwritable(path: &Path, error: &std::io::Error) -> Diagnostic {
    Diagnostic::new(format!("{} cannot be written", word(path.display()))).row("why", error.to_string()).next(AGAIN)
}

fn run(
    failure: &str,
    program: impl AsRef<OsStr>,
    words: impl IntoIterator<Item = impl AsRef<OsStr>>,
) -> Result<String, Diagnostic> {
    output(failure, Command::new(program).args(words))
}

fn output(failure: &str, command: &mut Command) -> Result<String, Diagnostic> {
    let why = match command.stdin(Stdio::null()).output() {
        Ok(done) if done.status.success() => return Ok(String::from_utf8_lossy(&done.stdout).into_owned()),
        Ok(done) => clean::last_lines(&done.stderr, 1, &[]).pop().unwrap_or_else(|| done.status.to_string()),
        Err(error) => error.to_string(),
    };
    Err(Diagnostic::new(failure).row("why", why).next(AGAIN))
}
