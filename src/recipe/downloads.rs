//! What an air-gapped bundle for a cluster consists of, and where each part is published.

use super::cni::release::{HELM_BUNDLED, bundled_file, helm_archives};
use super::runtime::upstream;
use crate::cluster::{Chart, ChartSource, Cluster, Cni, Manifest, Runtime, pins};
use crate::desired::addons::wanted;

/// The kubelet's unit, as in the community's package. kubewright writes the drop-in itself.
pub const KUBELET_UNIT: &str = "[Unit]\nDescription=kubelet: The Kubernetes Node Agent\nWants=network-online.target\n\
    After=network-online.target\n\n[Service]\nExecStart=/usr/bin/kubelet\nRestart=always\nStartLimitInterval=0\nRestartSec=10\n\n\
    [Install]\nWantedBy=multi-user.target\n";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Download {
    pub url: String,
    /// `None`: the checksum is published at `<url>.sha256`.
    pub sha256: Option<String>,
    pub install: Install,
}

/// Where a download goes, relative to the bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Install {
    File(String),
    /// One member of a `.tar.gz`.
    Member {
        name: String,
        path: String,
    },
    /// All files of a `.tar.gz`, into this directory.
    Unpacked(&'static str),
}

/// A binary of Kubernetes. `arch` is `amd64` or `arm64`.
pub fn kubernetes(cluster: &Cluster, arch: &str, binary: &str) -> Download {
    let url = format!("https://dl.k8s.io/release/v{}/bin/linux/{arch}/{binary}", cluster.kubernetes);
    Download { url, sha256: None, install: Install::File(format!("bin/{binary}")) }
}

/// Everything except images.
pub fn files(cluster: &Cluster, arch: &str) -> Vec<Download> {
    let mut all: Vec<Download> = ["kubeadm", "kubelet", "kubectl"].map(|binary| kubernetes(cluster, arch, binary)).into();
    let mut add =
        |url: String, sha256: Option<&str>, install| all.push(Download { url, sha256: sha256.map(str::to_owned), install });
    let crictl = format!("v{}.0", cluster.kubernetes.minor_line());
    add(
        format!("https://github.com/kubernetes-sigs/cri-tools/releases/download/{crictl}/crictl-{crictl}-linux-{arch}.tar.gz"),
        None,
        Install::Member { name: "crictl".into(), path: "bin/crictl".into() },
    );
    let version = pins::CNI_PLUGINS.for_minor(cluster.kubernetes.minor).version;
    let plugins = format!("{version}/cni-plugins-linux-{arch}-{version}.tgz");
    add(format!("https://github.com/containernetworking/plugins/releases/download/{plugins}"), None, Install::Unpacked("cni"));
    if cluster.groups.iter().any(|group| group.settings.runtime == Runtime::Docker) {
        let (url, sha256) = super::runtime::docker::archive(cluster, arch);
        add(url, Some(&sha256), Install::Member { name: "cri-dockerd/cri-dockerd".into(), path: "bin/cri-dockerd".into() });
    }
    if upstream::is_used(cluster) {
        for download in upstream::list_downloads(cluster, arch) {
            add(download.url, download.sha256.as_deref(), download.install);
        }
    }
    if let Some((network, path)) = cluster.network_release().zip(bundled_file(cluster.network.cni)) {
        add(network.url, Some(&network.sha256), Install::File(path.into()));
    }
    if let Some(helm) = helm(cluster, arch).filter(|_| cluster.network.cni == Cni::Cilium || cluster.has_charts()) {
        add(helm.url, helm.sha256.as_deref(), helm.install);
    }
    for manifest in wanted(cluster, "").into_iter().flat_map(|addon| addon.manifests) {
        match manifest {
            Manifest::Url { url, sha256 } => add(url, Some(&sha256), Install::File(format!("manifests/{sha256:.12}.yaml"))),
            Manifest::Chart(chart) => {
                if let ChartSource::Url(url) = &chart.source {
                    add(url.clone(), Some(&chart.sha256), chart_file(&chart));
                }
            }
            Manifest::Text(_) => {}
        }
    }
    all
}

pub fn chart_file(chart: &Chart) -> Install {
    Install::File(format!("manifests/{:.12}.tgz", chart.sha256))
}

/// The charts that only `helm pull` finds.
pub fn pulled_charts(cluster: &Cluster) -> impl Iterator<Item = &Chart> {
    cluster.addons.iter().filter_map(|addon| match &addon.manifest {
        Manifest::Chart(chart) if matches!(chart.source, ChartSource::Pulled { .. }) => Some(&**chart),
        _ => None,
    })
}

/// Helm for a machine of this kind, and the program's path in that archive.
pub fn helm(cluster: &Cluster, arch: &str) -> Option<Download> {
    let helm = helm_archives(cluster).into_iter().find(|helm| helm.folder.ends_with(arch))?;
    let install = Install::Member { name: format!("{}/helm", helm.folder), path: HELM_BUNDLED.into() };
    Some(Download { url: helm.url, sha256: Some(helm.sha256), install })
}

/// The images of the features. Only kubeadm and the pod network's release can list their own.
pub fn images(cluster: &Cluster) -> Vec<String> {
    wanted(cluster, "").into_iter().flat_map(|addon| addon.images.into_values()).collect()
}

/// The path of an image's archive. It leaves out the registry, because the start of the name decides which machines get the archive.
pub fn archive(image: &str) -> String {
    let name = image.split_once('/').map_or(image, |(_, name)| name);
    format!("images/{}.tar", name.replace(['/', ':'], "-"))
}
