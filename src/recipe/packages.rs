//! Where kubeadm, kubelet, kubectl and the images come from: a repository for apt or dnf, or a bundle.

use serde_json::{Value, json};

use super::bundle::{Bundle, needed_images};
use super::kubeadm::Place;
use super::steps::{Work, body, digest, merge_values};
use crate::cluster::policy::REPOSITORY_KEY;
use crate::cluster::{Cluster, KubernetesVersion, Packages, Role};

/// Folder of the per-minor repository below a mirror, as the community lays it out.
pub(crate) fn repository(cluster: &Cluster, mirror: Option<&str>) -> String {
    locate_repository(cluster.kubernetes.minor, mirror, "deb")
}

pub fn locate_repository(minor: u32, mirror: Option<&str>, family: &str) -> String {
    let root = mirror.unwrap_or("https://pkgs.k8s.io").trim_end_matches('/');
    format!("{root}/core:/stable:/v1.{minor}/{family}/")
}

/// Machines look for copies of a repository's key in all later minors up to this one, and then until a minor is missing.
pub(super) const NEWEST_MINOR: u32 = *KubernetesVersion::SUPPORTED_MINORS.end();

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
    if !cluster.has_apt() {
        return Err("packages come from a bundle".into());
    }
    body("repository", add_repository_values(cluster, programs, json!({}))?)
}

/// Adds the values of `lib/kubernetes-packages`, which scripts include unless the packages come from a bundle.
pub(super) fn add_repository_values(cluster: &Cluster, programs: &[&str], own: Value) -> Result<Value, String> {
    let Packages::Apt { mirror, signing_key, key_text } = &cluster.packages else { return Ok(own) };
    let mirror = mirror.as_deref();
    // A key that the spec brings needs no fingerprint.
    let pinned = if key_text.is_some() { "" } else { REPOSITORY_KEY };
    let values = json!({
        "key": key_text,
        "conntrack": cluster.kubernetes.minor <= LAST_WITH_CONNTRACK,
        "programs": programs,
        "repository": repository(cluster, mirror),
        "rpm_repository": locate_repository(cluster.kubernetes.minor, mirror, "rpm"),
        "newest_minor": NEWEST_MINOR,
        "source": apt_source(cluster, mirror),
        "key_file": APT_KEY,
        "fingerprint": signing_key.as_deref().unwrap_or(pinned),
        "package_version": cluster.kubernetes.to_string(),
    });
    merge_values(own, values)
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
    let (version, repository) = (format!("v{}", place.cluster.kubernetes), &place.cluster.components.image_repository);
    body("pull", json!({"version": version, "repository": repository, "cri_socket": super::runtime::socket(place.group)}))
}
