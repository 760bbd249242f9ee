//! Debian's Docker Engine, with cri-dockerd between it and the kubelet.

use serde_json::{Value, json};

use super::{DROP_IN, Mirrored, Setup, file};
use crate::cluster::{Cluster, InstanceGroup, pins, policy};
use crate::recipe::kubeadm::File;
use crate::recipe::template::render;

pub(super) const SETUP: Setup = Setup {
    socket: "unix:///run/cri-dockerd.sock",
    unit: "cri-docker.service",
    paths: "/etc/systemd/system/cri-docker.service /etc/systemd/system/docker.service.d /usr/bin/cri-dockerd /var/lib/cri-dockerd",
    follows_kubernetes: false,
    files,
    values,
    mirrors,
};

const VERSION: &str = pins::CRI_DOCKERD.newest().version;
const AMD64: &str = pins::CRI_DOCKERD.newest().sha256[0];
const ARM64: &str = pins::CRI_DOCKERD.newest().sha256[1];

const LAUNCHER: &str = "/usr/local/lib/kubewright/dockerd";
const ENGINE: &str = "/etc/systemd/system/docker.service.d/20-kubewright.conf";
const UNIT: &str = "/etc/systemd/system/cri-docker.service";
const MIRRORS: &str = "/var/lib/kubewright/docker-mirrors";

/// The URL and the SHA-256 of cri-dockerd's archive. `arch` is `amd64` or `arm64`.
pub(crate) fn archive(cluster: &Cluster, arch: &str) -> (String, String) {
    cluster.runtime_sources.cri_dockerd.clone().unwrap_or_else(|| {
        let url =
            format!("https://github.com/Mirantis/cri-dockerd/releases/download/v{VERSION}/cri-dockerd-{VERSION}.{arch}.tgz");
        (url, if arch == "arm64" { ARM64 } else { AMD64 }.into())
    })
}

fn files(cluster: &Cluster) -> Result<Vec<File>, String> {
    let engine = format!("{DROP_IN}ExecStart=\nExecStart={LAUNCHER} -H fd:// --containerd=/run/containerd/containerd.sock\n");
    // Its server for `kubectl exec` checks no credentials, and listens on all addresses unless it is told otherwise.
    let unit = format!(
        "# Written by kubewright; changes are overwritten.\n[Unit]\nDescription=The CRI of Docker Engine\n\
         Wants=docker.service\nAfter=docker.service\nStartLimitIntervalSec=0\n\n[Service]\nType=notify\n\
         ExecStart=cri-dockerd --container-runtime-endpoint={} --pod-infra-container-image={} --streaming-bind-addr=127.0.0.1\n\
         Restart=always\nRestartSec=2\n\n[Install]\nWantedBy=multi-user.target\n",
        SETUP.socket,
        policy(cluster.kubernetes).sandbox_image()
    );
    let launcher = render("docker/dockerd.sh.j2", json!({"mirrors": MIRRORS}))?;
    Ok(vec![file(LAUNCHER, "0755", launcher), file(ENGINE, "0644", engine), file(UNIT, "0644", unit)])
}

fn values(cluster: &Cluster, _: &InstanceGroup) -> Result<Value, String> {
    let [amd64, arm64] =
        ["amd64", "arm64"].map(|arch| archive(cluster, arch)).map(|(url, sum)| json!({"url": url, "sha256": sum}));
    Ok(json!({"amd64": amd64, "arm64": arm64, "launcher": LAUNCHER, "drop_in": ENGINE, "unit": UNIT}))
}

fn mirrors(registries: &[Mirrored<'_>]) -> Result<Vec<File>, String> {
    let lines: String = registries.iter().flat_map(|registry| &registry.urls).map(|url| format!("{url}\n")).collect();
    Ok(Vec::from_iter((!lines.is_empty()).then(|| file(MIRRORS, "0600", lines))))
}

#[cfg(test)]
mod tests {
    use crate::cluster::Runtime;
    use crate::recipe::downloads::files;

    #[test]
    fn a_bundle_gets_cri_dockerd_with_its_checksum_only_for_a_group_that_needs_it() {
        let mut cluster = crate::desired::fixture::cluster();
        for runtime in Runtime::ALL {
            cluster.groups[0].settings.runtime = runtime;
            for (arch, sum) in [("amd64", super::AMD64), ("arm64", super::ARM64)] {
                let found =
                    files(&cluster, arch).into_iter().find(|file| file.url.ends_with(&format!("{}.{arch}.tgz", super::VERSION)));
                assert_eq!(found.and_then(|file| file.sha256).as_deref(), (runtime == Runtime::Docker).then_some(sum));
            }
        }
    }
}
