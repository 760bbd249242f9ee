//! Parsers for what publishers say about their releases.

use crate::cluster::KubernetesVersion;

/// The versions in an apt repository's file `Packages`.
pub fn list_kubeadm_versions(index: &str) -> Vec<KubernetesVersion> {
    let stanzas = index.split("\n\n").filter(|stanza| stanza.lines().any(|line| line == "Package: kubeadm"));
    stanzas.flat_map(str::lines).filter_map(|line| line.strip_prefix("Version: ")?.split('-').next()?.parse().ok()).collect()
}

/// The checksum of a file in the output of `sha256sum`, which may be signed inline.
pub fn find_checksum(listing: &str, file: &str) -> Option<String> {
    let (sum, _) =
        listing.lines().filter_map(|line| line.split_once(' ')).find(|(_, name)| name.trim_matches([' ', '*']) == file)?;
    (sum.len() == 64 && sum.chars().all(|c| c.is_ascii_hexdigit())).then(|| sum.to_lowercase())
}
