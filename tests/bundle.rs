//! `bundle create` against a mirror in a directory. Helm, skopeo and kubeadm are STAND-INS; `tests/lab/bundle.rs` has the real
//! skopeo and kubeadm.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use kubewright::cluster::{Cni, Role};
use kubewright::digest::sha256;
use kubewright::recipe::Bundle;

const KUBEADM: &str = "#!/bin/sh\nfor name in kube-apiserver kube-proxy; do echo registry.k8s.io/$name:$5; done; echo registry.k8s.io/etcd:3.6.5-0\n";
const SKOPEO: &str = r#"#!/bin/sh
[ "$1" != --version ] || exit 0
for last; do :; done
target=${last#docker-archive:}
[ "${target#*:}" != "${MISSING-}" ] || { echo 'manifest unknown' >&2; exit 1; }
printf '[{"Config": "%064d.json", "RepoTags": ["%s"], "Layers": []}]' 0 "${target#*:}" >manifest.json
tar -cf "${target%%:*}" manifest.json
"#;

struct Mirror {
    directory: tempfile::TempDir,
    /// The published files.
    files: Vec<PathBuf>,
}

fn executable(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

impl Mirror {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let at = |path: &str| directory.path().join(path);
        executable(&at("path/skopeo"), SKOPEO);
        let arch = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        let mut files = ["kubeadm", "kubelet", "kubectl"]
            .map(|name| at(&format!("mirror/dl.k8s.io/release/v1.34.3/bin/linux/{arch}/{name}")))
            .to_vec();
        files.iter().for_each(|file| executable(file, KUBEADM));
        for (archive, member) in [
            (format!("kubernetes-sigs/cri-tools/releases/download/v1.34.0/crictl-v1.34.0-linux-{arch}.tar.gz"), "crictl"),
            (format!("containernetworking/plugins/releases/download/v1.7.1/cni-plugins-linux-{arch}-v1.7.1.tgz"), "bridge"),
        ] {
            let archive = at(&format!("mirror/github.com/{archive}"));
            executable(&archive, "");
            executable(&at(member), member);
            assert!(
                Command::new("tar").arg("-czf").arg(&archive).arg(member).current_dir(&directory).status().unwrap().success()
            );
            files.push(archive);
        }
        for file in &files {
            fs::write(format!("{}.sha256", file.display()), format!("{}  name\n", sha256(fs::read(file).unwrap()))).unwrap();
        }
        let mut releases = String::new();
        for (program, version, path) in [
            (
                "containerd",
                "2.4.3",
                format!("containerd/containerd/releases/download/v2.4.3/containerd-static-2.4.3-linux-{arch}.tar.gz"),
            ),
            ("runc", "1.5.4", format!("opencontainers/runc/releases/download/v1.5.4/runc.{arch}")),
        ] {
            let (file, sum) = (at(&format!("mirror/github.com/{path}")), sha256(program));
            executable(&file, program);
            files.push(file);
            releases += &format!("[releases.{program}]\nversion = '{version}'\nsha256_amd64 = '{sum}'\nsha256_arm64 = '{sum}'\n");
        }
        files.push(at("mirror/example.com/own.yaml"));
        executable(&files[7], "kind: Namespace");
        let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl";
        let spec = include_str!("../clusters/minimal.toml").replace("1.37.4", "1.34.3").replace("~/.ssh/id_ed25519.pub", key);
        let spec = spec
            .lines()
            .map(|line| if line.starts_with("cni =") { "cni = \"none\"" } else { line })
            .collect::<Vec<_>>()
            .join("\n");
        let addon = |name: &str| {
            format!(
                "[[addons]]\nname = \"{name}\"\nurl = \"https://example.com/own.yaml\"\nsha256 = \"{}\"\n",
                sha256("kind: Namespace")
            )
        };
        let more = "[packages]\nsource = \"bundle\"\nbundle = \"a bundle\"\n[features]\nmetrics_server = true\n";
        fs::write(at("spec.toml"), format!("{spec}\n{more}{releases}{}{}", addon("one"), addon("two"))).unwrap();
        Self { directory, files }
    }

    fn bundle(&self) -> PathBuf {
        self.directory.path().join("a bundle")
    }

    /// The exit code, and stderr on one line.
    fn create(&self, words: &[&str], missing_image: &str) -> (i32, String) {
        let root = self.directory.path();
        let done = Command::new(env!("CARGO_BIN_EXE_kubewright"))
            .args(["bundle", "create", "-f", "spec.toml", "--mirror", &format!("file://{}/mirror", root.display())])
            .args(["--arch", if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" }])
            .args(words)
            .current_dir(root)
            .env("PATH", format!("{}/path:{}", root.display(), std::env::var("PATH").unwrap()))
            .envs([("HOME", root.to_str().unwrap()), ("MISSING", missing_image), ("COLUMNS", "400")])
            .output()
            .unwrap();
        (done.status.code().unwrap(), String::from_utf8_lossy(&done.stderr).split_whitespace().collect::<Vec<_>>().join(" "))
    }
}

#[cfg(target_os = "linux")]
#[test]
fn the_bundle_has_what_the_spec_needs_and_is_never_overwritten() {
    let mirror = Mirror::new();
    let (code, said) = mirror.create(&["--image", "docker.io/library/nginx:1.29", "--image", "quay.io/library/nginx:1.29"], "");
    assert_eq!(code, 0, "{said}");
    let bundle = Bundle::load(&mirror.bundle(), "1.34.3".parse().unwrap(), Cni::None).unwrap();
    let [of_control_plane, of_worker] = [Role::ControlPlane, Role::Node].map(|role| bundle.wanted(role));
    bundle.check(&of_control_plane, &Default::default()).unwrap();
    for (path, program) in [("runtime/containerd.tar.gz", "containerd"), ("runtime/runc", "runc")] {
        assert_eq!(bundle.sum(path), Some(sha256(program).as_str()));
    }
    for (image, on_workers) in [
        ("kube-apiserver:v1.34.3", false),
        ("etcd:", false),
        ("kube-proxy:", true),
        ("pause:", true),
        ("metrics-server:", true),
        ("docker.io/library/nginx", true),
        ("quay.io/library/nginx", true),
    ] {
        let has = |files: &[String]| bundle.image_names(files).iter().any(|name| name.contains(image));
        assert_eq!((has(&of_control_plane), has(&of_worker)), (true, on_workers), "{image}");
    }
    assert_eq!(Bundle::manifests(&mirror.bundle()), Some(vec![sha256("kind: Namespace")]));
    assert!(["bin/crictl", "cni/bridge"].iter().all(|file| of_worker.iter().any(|line| line.ends_with(file))));
    assert!(!mirror.directory.path().join("a bundle.partial").exists());
    let (code, said) = mirror.create(&[], "");
    assert!(code == 1 && said.contains("is not an empty directory"), "{said}");
}

#[cfg(target_os = "linux")]
#[test]
fn every_damaged_or_missing_file_stops_it_and_the_next_run_continues() {
    let mirror = Mirror::new();
    let mut first = true;
    for file in &mirror.files {
        let content = fs::read(file).unwrap();
        let name = file.file_name().unwrap().to_str().unwrap();
        fs::write(file, "other").unwrap();
        let (code, said) = mirror.create(&[], "");
        assert!(code == 1 && said.contains(&format!("{name} does not match its checksum")), "{said}");
        assert!(first || said.matches("downloading").count() <= 2, "verified files were downloaded again: {said}");
        fs::remove_file(file).unwrap();
        let (code, said) = mirror.create(&[], "");
        assert!(code == 1 && said.contains(&format!("{name} cannot be downloaded")), "{said}");
        assert!(!mirror.bundle().exists());
        fs::write(file, content).unwrap();
        first = false;
    }
    let (code, said) = mirror.create(&[], "registry.k8s.io/kube-proxy:v1.34.3");
    assert!(code == 1 && said.contains("cannot be pulled why manifest unknown"), "{said}");
    assert_eq!(mirror.create(&[], "").0, 0);
}

#[test]
fn bad_arguments_are_refused_before_any_download() {
    let mirror = Mirror::new();
    for image in ["nginx", "library/nginx:1", "docker.io/nginx", "docker.io/a@sha256:0", "docker.io/a b:1", "/a.b/c:1"] {
        let (code, said) = mirror.create(&["--image", image], "");
        assert!(code == 1 && said.contains("cannot go into a bundle"), "{said}");
    }
    assert_eq!(mirror.create(&["--kubernetes", "1.20.0"], "").0, 64);
    assert!(!mirror.directory.path().join("a bundle.partial").exists());
}

#[cfg(target_os = "linux")]
#[test]
fn any_directory_name_works_and_other_files_beside_the_downloads_stay() {
    let mirror = Mirror::new();
    for name in ["a:b", "-dash", "new/nested"] {
        let own = mirror.directory.path().join(format!("{name}.partial/own"));
        executable(&own, "kept");
        let (code, said) = mirror.create(&[&format!("--out={name}")], "");
        assert_eq!(code, 0, "{name}: {said}");
        assert!(mirror.directory.path().join(name).join("SHA256SUMS").is_file(), "{name}");
        assert!(own.is_file() && !own.with_file_name("downloads").exists(), "{name}");
    }
    for name in [".", "new/.."] {
        let (code, said) = mirror.create(&["--out", name], "");
        assert!(code == 1 && said.contains("does not end with a directory's name"), "{name}: {said}");
    }
}

/// Nothing but the real archive has Helm's pinned checksum. So the stand-in is put where an earlier run leaves a verified download.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn charts_of_every_source_go_into_the_bundle_only_with_their_checksum() {
    let mirror = Mirror::new();
    let at = |path: &str| mirror.directory.path().join(path);
    let helm = kubewright::recipe::downloads::helm(&kubewright::cluster::Cluster::unknown(""), "amd64").unwrap();
    executable(&at("linux-amd64/helm"), "#!/bin/sh\nprintf '%s' \"$*\" >chart.tgz\n");
    let archive = at(&format!("a bundle.partial/downloads/{}", sha256(format!("{} {:?}", helm.url, helm.sha256))));
    executable(&archive, "");
    assert!(Command::new("tar").arg("-czf").arg(&archive).arg("linux-amd64").current_dir(at("")).status().unwrap().success());
    executable(&at("mirror/example.com/shop.tgz"), "by its URL");
    let charts = [
        ("chart = 'https://example.com/shop.tgz'", "by its URL"),
        ("chart = 'oci://example.com/shop'\nversion = '1.0.0'", "pull oci://example.com/shop --version=1.0.0"),
        (
            "chart = 'shop'\nversion = '2.0.0'\nrepository = 'https://example.com'",
            "pull shop --version=2.0.0 --repo=https://example.com",
        ),
    ];
    let plain = fs::read_to_string(at("spec.toml")).unwrap();
    let create = |wrong: Option<usize>| {
        let addons = charts.iter().enumerate().map(|(number, (keys, content))| {
            let sum = sha256(if wrong == Some(number) { "other" } else { content });
            format!("[[addons]]\nname = 'chart-{number}'\n{keys}\nsha256 = '{sum}'\n")
        });
        fs::write(at("spec.toml"), plain.clone() + &addons.collect::<String>()).unwrap();
        mirror.create(&[], "")
    };
    for number in 0..charts.len() {
        let (code, said) = create(Some(number));
        assert!(code == 1 && said.contains("does not match its checksum") && !mirror.bundle().exists(), "{number}: {said}");
    }
    let (code, said) = create(None);
    assert_eq!(code, 0, "{said}");
    let sums = Bundle::manifests(&mirror.bundle()).unwrap();
    assert!(charts.iter().all(|(_, content)| sums.contains(&sha256(content))), "{sums:?}");
    assert_eq!(Bundle::has(&mirror.bundle(), "bin/helm"), Some(true));
}
