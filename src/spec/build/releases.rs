//! The releases that a spec names in place of pinned ones.

use super::value;
use crate::cluster::releases::{HELM_SERVER, HelmRelease, NetworkRelease, Releases};
use crate::spec::file::{ReleaseKeys, SpecFile};
use crate::spec::problem::{Code, Fault, Findings};

/// The first Helm that pulls charts from OCI registries.
const OLDEST_HELM: [u64; 2] = [3, 8];

pub(super) fn build_releases(spec: &SpecFile, findings: &mut Findings) -> Releases {
    let Some(keys) = spec.releases.as_ref().map(|at| &at.value) else { return Releases::default() };
    Releases { pod_network: build_pod_network(spec, keys, findings), helm: build_helm(keys, findings) }
}

fn build_pod_network(spec: &SpecFile, keys: &ReleaseKeys, findings: &mut Findings) -> Option<NetworkRelease> {
    let table = keys.pod_network.as_ref()?;
    let cni = value(&spec.network.as_ref()?.value.cni)?;
    let (version, sha256) = (value(&table.value.version)?, value(&table.value.sha256)?);
    let Some(published) = NetworkRelease::published(cni, &version.0, &sha256.0) else {
        let message = "with cni = \"none\" kubewright installs no pod network; remove `pod_network`";
        findings.error(&table.span, Fault::new(Code::Addon, message));
        return None;
    };
    Some(match value(&table.value.url) {
        Some(url) => NetworkRelease { url: url.0, ..published },
        None => published,
    })
}

fn build_helm(keys: &ReleaseKeys, findings: &mut Findings) -> Option<HelmRelease> {
    let keys = &keys.helm.as_ref()?.value;
    let written = keys.version.as_ref()?;
    let version = written.value.0.trim_start_matches('v').to_owned();
    if version.split('.').take(2).filter_map(|number| number.parse::<u64>().ok()).lt(OLDEST_HELM) {
        findings.error(&written.span, Fault::new(Code::Addon, "kubewright needs Helm 3.8.0 or newer"));
    }
    Some(HelmRelease {
        version,
        mirror: value(&keys.mirror).map_or_else(|| HELM_SERVER.into(), |url| url.0),
        sha256_amd64: value(&keys.sha256_amd64)?.0,
        sha256_arm64: value(&keys.sha256_arm64)?.0,
    })
}
