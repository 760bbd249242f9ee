//! Parsers for what publishers say about their releases.

use crate::cluster::KubernetesVersion;

/// The versions in an apt repository's file `Packages`.
pub fn list_kubeadm_versions(index: &str) -> Vec<KubernetesVersion> {
    let stanzas = index.split("\n\n").filter(|stanza| stanza.lines().any(|line| line == "Package: kubeadm"));
    stanzas.flat_map(str::lines).filter_map(|line| line.strip_prefix("Version: ")?.split('-').next()?.parse().ok()).collect()
}
