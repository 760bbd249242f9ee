//! Where kubeadm, kubelet, kubectl and the images come from: a repository for apt or dnf, or a bundle.

use serde_json::json;

use super::bundle::{Bundle, needed_images};
use super::kubeadm::Place;
use super::steps::{Work, body, digest};
use crate::cluster::policy::REPOSITORY_KEY;
use crate::cluster::{Cluster, KubernetesVersion, Packages, Role};

/// Folder of the per-minor repository below a mirror, as the community lays it out.
pub(crate) fn repository(cluster: &Cluster, mirror: Option<&str>) -> String {
    folder(cluster.kubernetes.minor, mirror, "deb")
}

fn folder(minor: u32, mirror: Option<&str>, family: &str) -> String {
    let root = mirror.unwrap_or("https://pkgs.k8s.io").trim_end_matches('/');
    format!("{root}/core:/stable:/v1.{minor}/{family}/")
}

/// Folders whose key is asked for, one after the other: all of them are signed by the same key.
fn key_folders(cluster: &Cluster, mirror: Option<&str>, family: &str) -> Vec<String> {
    let minors = [*KubernetesVersion::SUPPORTED_MINORS.end(), cluster.kubernetes.minor];
    let mut folders = Vec::from(minors.map(|minor| folder(minor, mirror, family)));
    folders.dedup();
    folders
}

/// The line of `/etc/apt/sources.list.d/kubernetes.list`.
pub(crate) fn apt_source(cluster: &Cluster, mirror: Option<&str>) -> String {
    format!("deb [signed-by={APT_KEY}] {} /\n", repository(cluster, mirror))
}

const APT_KEY: &str = "/etc/apt/keyrings/kubernetes.gpg";

/// The last minor whose kubeadm wants conntrack. The kubelet's package no longer depends on it.
pub(crate) const LAST_WITH_CONNTRACK: u32 = 31;

/// Programs of one version.
pub(crate) const PROGRAMS: [&str; 3] = ["kubelet", "kubeadm", "kubectl"];

pub(crate) fn apt_packages(cluster: &Cluster, programs: &[&str]) -> Result<String, String> {
    let Packages::Apt { mirror, signing_key, key_text } = &cluster.packages else {
        return Err("packages come from a bundle".into());
    };
    let mirror = mirror.as_deref();
    // A key that the spec brings needs no fingerprint.
    let pinned = if key_text.is_some() { "" } else { REPOSITORY_KEY };
    let values = json!({
        "key": key_text,
        "conntrack": cluster.kubernetes.minor <= LAST_WITH_CONNTRACK,
        "programs": programs,
        "repository": repository(cluster, mirror),
        "keys": key_folders(cluster, mirror, "deb"),
        "rpm": {"repository": folder(cluster.kubernetes.minor, mirror, "rpm"), "folders": key_folders(cluster, mirror, "rpm")},
        "source": apt_source(cluster, mirror),
        "key_file": APT_KEY,
        "fingerprint": signing_key.as_deref().unwrap_or(pinned),
        "version": cluster.kubernetes.to_string(),
    });
    body("repository", values)
}

/// What of a bundle a machine of this role lacks, and its images. Programs that are held are put in place by a later step.
pub(crate) fn bundled(bundle: &Bundle, cluster: &Cluster, role: Role, held: &[&str]) -> Result<[Work; 2], String> {
    let wanted = bundle.wanted(role);
    let sums: String = wanted.iter().map(|line| format!("{line}\n")).collect();
    let install = body("bundle", json!({"sums": sums, "held": held}))?;
    let needed = needed_images(cluster.kubernetes, role);
    let pinned = body("images", json!({"names": bundle.image_names(&wanted), "needed": needed}))?;
    Ok([Work::Upload { wanted, body: install }, Work::Unit(pinned + &format!("# {}\n", digest(&sums)))])
}

pub(crate) fn pull(place: Place<'_>) -> Result<String, String> {
    body("pull", json!({"version": format!("v{}", place.cluster.kubernetes), "cri_socket": super::runtime::socket(place.group)}))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const OTHER: &str = "0123456789ABCDEF0123456789ABCDEF01234567";

    /// What a repository publishes, as `gpg --with-colons` shows it.
    fn key(fingerprint: &str, expired: bool) -> String {
        let validity = if expired { "e" } else { "-" };
        format!("pub:{validity}:2048:1:234654DA9A296436:1661429000:1798502400::-:::scSC:\nfpr:::::::::{fingerprint}:\n")
    }

    /// The step on Debian, up to where the key is installed; `published` by minor.
    fn key_step(version: &str, published: &[(u32, String)]) -> (bool, String, String) {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.kubernetes = version.parse().unwrap();
        let place = tempfile::tempdir().unwrap();
        for (minor, text) in published {
            std::fs::write(place.path().join(format!("v1.{minor}")), text).unwrap();
        }
        let body = apt_packages(&cluster, &PROGRAMS).unwrap();
        // The last word is the address, and the one before it the file.
        let tools = "fail() { echo \"$*\" >&2; exit 1; }\n\
                     curl() { for word; do file=${last:-} last=$word; done; last=${last#*stable:/}; cp \"$DIR/${last%%/*}\" \"$file\"; }\n\
                     gpg() { case \"$*\" in *show-keys*) for word; do :; done; cat \"$word\" ;; *) cat ;; esac; }\n\
                     install() { for word; do file=${last:-} last=$word; done; cat \"$file\"; exit; }\n\
                     conntrack() { :; }\n";
        let script = format!("set -eu\nFACTOR=1 DIR={}\noutside() {{ \"$@\"; }}\n{tools}{body}\nmain\n", place.path().display());
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        (output.status.success(), text(output.stdout), text(output.stderr))
    }

    #[test]
    fn a_key_that_an_old_repository_shows_as_expired_comes_from_the_newest_one() {
        let newest = *KubernetesVersion::SUPPORTED_MINORS.end();
        let (fresh, old) = (key(REPOSITORY_KEY, false), key(REPOSITORY_KEY, true));
        for minor in KubernetesVersion::SUPPORTED_MINORS.filter(|minor| *minor != newest) {
            let version = format!("1.{minor}.1");
            let (fine, installed, said) = key_step(&version, &[(minor, old.clone()), (newest, fresh.clone())]);
            assert!(fine && installed == fresh, "{version}: {said}");
            // A mirror that has only this minor, and one whose newest folder holds something else.
            for others in [vec![], vec![(newest, key(OTHER, false))], vec![(newest, fresh.clone() + &key(OTHER, false))]] {
                let (fine, installed, said) = key_step(&version, &[&[(minor, fresh.clone())], &others[..]].concat());
                assert!(fine && installed == fresh, "{version}: {said}");
                let (fine, installed, said) = key_step(&version, &[&[(minor, old.clone())], &others[..]].concat());
                let why = format!(
                    "the key that signs https://pkgs.k8s.io/core:/stable:/v1.{minor}/deb/, {REPOSITORY_KEY}, has expired on"
                );
                assert!(!fine && installed.is_empty() && said.contains(&why), "{version}: {said}");
            }
        }
        let (fine, _, said) = key_step(&format!("1.{newest}.0"), &[(newest, key(OTHER, false))]);
        assert!(!fine && said.matches("pinned is").count() == 1, "{said}");
    }
}
