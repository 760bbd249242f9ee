//! The files of a pod network's release: their places in a bundle, the images that they name, and the Helm that installs a chart.

use std::collections::BTreeSet;
use std::io::Read;

use serde_json::Value;

use crate::cluster::{Cluster, Cni};

/// An archive of Helm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Helm {
    /// `uname -m`.
    pub machine: &'static str,
    /// The directory of the program in the archive.
    pub folder: &'static str,
    pub url: String,
    pub sha256: String,
}

/// In a bundle: the program itself.
pub const HELM_BUNDLED: &str = "bin/helm";
const LONGEST_VALUES: u64 = 4 << 20;

pub fn helm_archives(cluster: &Cluster) -> [Helm; 2] {
    let release = cluster.helm_release();
    let archives = [("x86_64", "linux-amd64", release.sha256_amd64), ("aarch64", "linux-arm64", release.sha256_arm64)];
    archives.map(|(machine, folder, sha256)| {
        let url = format!("{}/helm-v{}-{folder}.tar.gz", release.mirror.trim_end_matches('/'), release.version);
        Helm { machine, folder, url, sha256 }
    })
}

/// The manifest or the chart in a bundle. There the bundle's own checksum counts: the file may name images of another registry.
pub fn bundled_file(cni: Cni) -> Option<&'static str> {
    match cni {
        Cni::Calico => Some("manifests/calico.yml"),
        Cni::Cilium => Some("manifests/cilium.tgz"),
        Cni::Flannel => Some("manifests/flannel.yml"),
        Cni::None => None,
    }
}

/// Files that a bundle has to hold for a pod network.
pub(crate) fn bundled(cni: Cni) -> Vec<&'static str> {
    bundled_file(cni).into_iter().chain((cni == Cni::Cilium).then_some(HELM_BUNDLED)).collect()
}

/// The images that this manifest or chart runs. `None`: it is not a release of the pod network.
pub fn read_images(cni: Cni, file: &[u8]) -> Option<BTreeSet<String>> {
    if cni == Cni::Cilium {
        return read_chart_images(file);
    }
    let lines = std::str::from_utf8(file).ok()?.lines();
    let values = lines.filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("image: ")?.split_whitespace().next());
    let images: BTreeSet<String> = values.map(|image| image.trim_matches(['"', '\'']).to_owned()).collect();
    (!images.is_empty()).then_some(images)
}

fn read_chart_images(chart: &[u8]) -> Option<BTreeSet<String>> {
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(chart));
    let mut entries = archive.entries().ok()?.map_while(Result::ok);
    let entry = entries.find(|entry| *entry.path_bytes() == *b"cilium/values.yaml")?;
    let values: Value = serde_saphyr::from_str(&std::io::read_to_string(entry.take(LONGEST_VALUES)).ok()?).ok()?;
    let read_image = |(path, suffix): (&str, &str)| {
        let image = values.pointer(path)?;
        Some(format!("{}{suffix}:{}", image.get("repository")?.as_str()?, image.get("tag")?.as_str()?))
    };
    [("/image", ""), ("/envoy/image", ""), ("/operator/image", "-generic")].into_iter().map(read_image).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::KubernetesVersion;

    #[test]
    fn every_pin_is_a_checksum_of_an_address_that_names_the_version() {
        let mut cluster = crate::desired::fixture::cluster();
        let mut pins = Vec::from(helm_archives(&cluster).map(|helm| (helm.url, helm.sha256)));
        let all = KubernetesVersion::SUPPORTED_MINORS
            .flat_map(|minor| [Cni::Calico, Cni::Cilium, Cni::Flannel].map(|cni| (cni, minor)));
        for (cni, minor) in all {
            (cluster.network.cni, cluster.kubernetes.minor) = (cni, minor);
            let release = cluster.network_release().unwrap();
            assert!(release.url.contains(&release.version), "{release:?}");
            let images = cluster.network_pin().unwrap().images;
            assert!(images.iter().any(|image| image.ends_with(&format!(":v{}", release.version))), "{release:?}");
            assert!(bundled(cni)[0].starts_with(&format!("manifests/{}.", cni.as_str())), "{release:?}");
            pins.push((release.url, release.sha256));
        }
        for (url, sum) in pins {
            assert!(url.starts_with("https://"), "{url}");
            assert!(sum.len() == 64 && sum.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')), "{url}: {sum}");
        }
    }

    #[test]
    fn images_are_read_from_a_manifest_and_from_nothing_else() {
        let manifest = b"containers:\n- image: 'a/b:1' # first\n- name: c\n  image: a/c:2\n  #image: a/d:3\n";
        assert_eq!(read_images(Cni::Flannel, manifest), Some(["a/b:1".into(), "a/c:2".into()].into()));
        assert_eq!(read_images(Cni::Cilium, manifest), None);
        assert_eq!(read_images(Cni::Calico, b"<html>"), None);
    }
}
