//! containerd and runc from their projects' releases. They are configured as the distribution's containerd is.

use std::path::Path;

use serde_json::{Value, json};

use super::{Setup, containerd, file};
use crate::cluster::releases::RuntimeRelease;
use crate::cluster::{Cluster, InstanceGroup, Packages, Runtime};
use crate::diagnostic::Diagnostic;
use crate::recipe::Bundle;
use crate::recipe::downloads::{Download, Install};
use crate::recipe::steps::{List, MINUTE, Work, body};
use crate::suggestion::Suggest;

pub(super) const SETUP: Setup = Setup {
    paths: "/usr/local/bin/containerd /usr/local/bin/containerd-shim-runc-v2 /usr/local/bin/ctr /usr/local/sbin/runc \
        /etc/systemd/system/containerd.service",
    files: |_| Ok(vec![file("/etc/systemd/system/containerd.service", "0644", UNIT.into())]),
    values,
    ..containerd::SETUP
};

/// It overrides the unit of the distribution's package. The limit of open files and the proxy are drop-ins of both.
const UNIT: &str = "# Written by kubewright; changes are overwritten.
[Unit]
Description=containerd container runtime
After=network.target local-fs.target dbus.service

[Service]
Type=notify
ExecStartPre=-/sbin/modprobe overlay
ExecStart=/usr/local/bin/containerd
Delegate=yes
KillMode=process
Restart=always
RestartSec=5
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity
OOMScoreAdjust=-999

[Install]
WantedBy=multi-user.target
";

/// The step that uploads the two files of a bundle.
pub(crate) const UPLOAD_STEP: &str = "containerd-archive";
const BUNDLED_CONTAINERD: &str = "runtime/containerd.tar.gz";
const BUNDLED_RUNC: &str = "runtime/runc";

pub(crate) fn is_used(cluster: &Cluster) -> bool {
    cluster.groups.iter().any(|group| group.settings.runtime == Runtime::UpstreamContainerd)
}

pub(crate) fn locate_server(cluster: &Cluster) -> &str {
    cluster.runtime_sources.containerd_mirror.as_deref().unwrap_or("https://github.com")
}

pub(crate) fn name_archive(version: &str, arch: &str) -> String {
    format!("containerd-static-{version}-linux-{arch}.tar.gz")
}

/// containerd's archive and runc. The archive is the static one, because the other needs a newer glibc than Rocky Linux 9 has.
pub(crate) fn list_downloads(cluster: &Cluster, arch: &str) -> [Download; 2] {
    let server = locate_server(cluster);
    let download = |project: &str, release: &RuntimeRelease, name: String, bundled: &str| Download {
        url: format!("{server}/{project}/releases/download/v{}/{name}", release.version),
        sha256: Some(release.sha256(arch).into()),
        install: Install::File(bundled.into()),
    };
    let (containerd, runc) = (cluster.containerd_release(), cluster.runc_release());
    let archive = name_archive(&containerd.version, arch);
    [
        download("containerd/containerd", &containerd, archive, BUNDLED_CONTAINERD),
        download("opencontainers/runc", &runc, format!("runc.{arch}"), BUNDLED_RUNC),
    ]
}

fn values(cluster: &Cluster, group: &InstanceGroup) -> Result<Value, String> {
    let describe = |arch| {
        let [containerd, runc] = list_downloads(cluster, arch).map(|one| json!({"url": one.url, "sha256": one.sha256}));
        json!({"containerd": containerd, "runc": runc})
    };
    let mut values = (containerd::SETUP.values)(cluster, group)?;
    if let Some(values) = values.as_object_mut() {
        values.extend(["amd64", "arm64"].map(|arch| (arch.to_owned(), describe(arch))));
    }
    Ok(values)
}

/// The rest of a bundle follows the runtime, because only that knows which images the machine has.
pub(crate) fn upload_archives(
    list: &mut List,
    cluster: &Cluster,
    group: &InstanceGroup,
    bundle: Option<&Bundle>,
) -> Result<(), String> {
    let Some(bundle) = bundle.filter(|_| group.settings.runtime == Runtime::UpstreamContainerd) else { return Ok(()) };
    if let Some(problem) = check_bundle(cluster, bundle.root()) {
        return Err(format!("{}: {}", problem.what, problem.advice()));
    }
    let line = |path: &str| Some(format!("{}  {path}", bundle.sum(path)?));
    let wanted = Vec::from_iter([BUNDLED_CONTAINERD, BUNDLED_RUNC].into_iter().filter_map(line));
    let body = body("bundle", json!({"sums": wanted.join("\n") + "\n", "held": []}))?;
    list.add(UPLOAD_STEP, 15 * MINUTE, Work::Upload { wanted, body });
    Ok(())
}

/// Why the cluster's bundle cannot give its groups their containerd.
pub(crate) fn find_unbundled_runtime(cluster: &Cluster) -> Option<Diagnostic> {
    let Packages::Bundle(root) = &cluster.packages else { return None };
    let mut directories = ["x86_64", "aarch64"].into_iter().map(|arch| Bundle::folder(root, arch));
    directories.find_map(|directory| check_bundle(cluster, &directory)).filter(|_| is_used(cluster))
}

/// Without a release in the spec any is accepted, so that a bundle outlives the pins of the kubewright that made it.
fn check_bundle(cluster: &Cluster, root: &Path) -> Option<Diagnostic> {
    let sums = Bundle::read_sums(root)?;
    let releases = &cluster.releases;
    let both = [("containerd", BUNDLED_CONTAINERD, &releases.containerd), ("runc", BUNDLED_RUNC, &releases.runc)];
    let what = both.into_iter().find_map(|(program, path, named)| match (sums.get(path), named) {
        (None, _) => Some(format!("has no {program}, which runtime = \"containerd-upstream\" needs")),
        (Some(sum), Some(named)) if ![&named.sha256_amd64, &named.sha256_arm64].contains(&sum) => {
            Some(format!("has another {program} than {}, which [releases] names", named.version))
        }
        (Some(_), _) => None,
    })?;
    let next = format!(
        "create a new bundle from this spec:  {}",
        Suggest::BundleCreate.unnamed().option("-f", "FILE").option("--out", "DIR")
    );
    Some(Diagnostic::new(format!("the bundle {} {what}", root.display())).next(next))
}
