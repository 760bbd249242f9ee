//! The releases that a spec names in place of pinned ones.

use super::value;
use crate::cluster::releases::{HELM_SERVER, HelmRelease, NetworkRelease, Releases, RuntimeRelease};
use crate::spec::file::{ReleaseKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::charts::ChartVersion;

/// The first Helm that pulls charts from OCI registries.
const OLDEST_HELM: [u64; 2] = [3, 8];
/// The first containerd that tells the kubelet its cgroup driver.
const OLDEST_CONTAINERD: [u64; 2] = [2, 0];
/// The first runc that has a release for arm64.
const OLDEST_RUNC: [u64; 2] = [1, 1];

pub(super) fn build_releases(spec: &SpecFile, findings: &mut Findings) -> Releases {
    let Some(keys) = spec.releases.as_ref().map(|at| &at.value) else { return Releases::default() };
    Releases {
        pod_network: build_pod_network(spec, keys, findings),
        helm: build_helm(keys, findings),
        containerd: build_containerd(keys, findings),
        runc: build_runc(keys, findings),
    }
}

/// Gives the version without its `v`.
fn check_version(written: &At<ChartVersion>, program: &str, oldest: [u64; 2], findings: &mut Findings) -> String {
    let version = written.value.0.trim_start_matches('v').to_owned();
    if version.split('.').take(2).filter_map(|number| number.parse::<u64>().ok()).lt(oldest) {
        let [major, minor] = oldest;
        findings.error(&written.span, Fault::new(Code::Addon, format!("kubewright needs {program} {major}.{minor}.0 or newer")));
    }
    version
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
    Some(HelmRelease {
        version: check_version(keys.version.as_ref()?, "Helm", OLDEST_HELM, findings),
        mirror: value(&keys.mirror).map_or_else(|| HELM_SERVER.into(), |url| url.0),
        sha256_amd64: value(&keys.sha256_amd64)?.0,
        sha256_arm64: value(&keys.sha256_arm64)?.0,
    })
}

fn build_containerd(keys: &ReleaseKeys, findings: &mut Findings) -> Option<RuntimeRelease> {
    let keys = &keys.containerd.as_ref()?.value;
    let version = check_version(keys.version.as_ref()?, "containerd", OLDEST_CONTAINERD, findings);
    Some(RuntimeRelease { version, sha256_amd64: value(&keys.sha256_amd64)?.0, sha256_arm64: value(&keys.sha256_arm64)?.0 })
}

fn build_runc(keys: &ReleaseKeys, findings: &mut Findings) -> Option<RuntimeRelease> {
    let keys = &keys.runc.as_ref()?.value;
    let version = check_version(keys.version.as_ref()?, "runc", OLDEST_RUNC, findings);
    Some(RuntimeRelease { version, sha256_amd64: value(&keys.sha256_amd64)?.0, sha256_arm64: value(&keys.sha256_arm64)?.0 })
}
