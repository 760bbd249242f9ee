//! Whether new machines will find Kubernetes' packages, and trust them. Only the repository for apt is read.

use jiff::Timestamp;

use super::{Finding, Pending, Subject};
use crate::cluster::policy::REPOSITORY_KEY;
use crate::cluster::{Image, ImageAlias, KubernetesVersion, Packages};
use crate::inspect::releases::list_kubeadm_versions;
use crate::recipe::locate_repository;
use crate::run::Env;

pub(super) fn list_checks(subject: Subject<'_>) -> Pending<'_> {
    let mut pending: Pending<'_> = vec![];
    if let Packages::Apt { mirror, signing_key, key_text } = &subject.cluster.packages
        && subject.adds_machines()
    {
        pending.push((
            crate::plan::checks::PACKAGES,
            Box::pin(check_version(subject.env, subject.cluster.kubernetes, mirror.as_deref())),
        ));
        if key_text.is_none() {
            let pinned = signing_key.as_deref().unwrap_or(REPOSITORY_KEY);
            pending.push(("their signing key", Box::pin(check_key(subject, mirror.as_deref(), pinned))));
        }
    }
    pending
}

pub(super) async fn check_version(env: &Env, wanted: KubernetesVersion, mirror: Option<&str>) -> Finding {
    let url = locate_repository(wanted.minor, mirror, "deb");
    let versions = list_kubeadm_versions(&env.web.get(&format!("{url}Packages")).await?.unwrap_or_default());
    let newest = versions.iter().max().ok_or_else(|| format!("{url} has no plain index that lists kubeadm"))?;
    Ok((!versions.contains(&wanted))
        .then(|| format!("no machine could install Kubernetes {wanted}: {url} has no kubeadm {wanted}; its newest is {newest}")))
}

/// As on the machines, a copy in the repository of a later minor may extend the key.
async fn check_key(Subject { env, cluster, .. }: Subject<'_>, mirror: Option<&str>, pinned: &str) -> Finding {
    let (mut expired, mut other) = (None, None);
    for minor in cluster.kubernetes.minor..=*KubernetesVersion::SUPPORTED_MINORS.end() {
        let Some(key) = env.web.get(&format!("{}Release.key", locate_repository(minor, mirror, "deb"))).await? else { continue };
        let listing = env.web.describe_key(&key).await?;
        let read_field = |record, index| listing.lines().find(|line| line.starts_with(record))?.split(':').nth(index);
        let fingerprint = read_field("fpr:", 9).ok_or("gpg finds no key in Release.key")?;
        match read_field("pub:", 6).and_then(|seconds| Timestamp::from_second(seconds.parse().ok()?).ok()) {
            _ if fingerprint != pinned => other = Some(crate::clean::line(fingerprint)),
            Some(expiry) if expiry <= env.clock.now() => expired = expired.max(Some(expiry)),
            _ => return Ok(None),
        }
    }
    // The apt of Debian 13 asks only whether the key was valid when the index was signed.
    let mut nodes = cluster.launches().filter(|(group, _)| group.role.has_kubelet());
    match (expired, other) {
        (Some(_), _) if nodes.all(|(_, launch)| launch.image == Image::Alias(ImageAlias::Debian13)) => Ok(None),
        (Some(expiry), _) => Ok(Some(format!(
            "the key of Kubernetes' packages expired on {}, and no extension was found; use image = \"debian-13\", or a bundle",
            expiry.strftime("%F")
        ))),
        (None, Some(other)) => Ok(Some(format!(
            "the repository's key is {other}, and machines trust {pinned}; if your mirror signs with it, set packages.signing_key"
        ))),
        (None, None) => Err("the repository publishes no Release.key".into()),
    }
}
