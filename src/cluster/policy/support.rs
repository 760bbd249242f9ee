//! Whether a minor of Kubernetes still gets security fixes, and whether it has run with kubewright.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;

use crate::cluster::pins::{CONTAINERD, DEFAULT_MINOR, KUBERNETES, Pin, REFRESHED, RUNC};
use crate::cluster::releases::RuntimeRelease;
use crate::cluster::{Cluster, KubernetesVersion, Runtime};
use crate::suggestion::Suggest;

pub const UNKNOWN_PATCH: &str = "kubewright knows no patch after";
const NOTICE_DAYS: i32 = 90;

fn find_past_end(pin: &Pin, now: Timestamp) -> Option<Date> {
    pin.end_of_life.filter(|end| *end < Offset::UTC.to_datetime(now).date())
}

/// The pins of containerd and runc, and the patches before them, lack security fixes of later patches, whose checksums only their publishers have.
pub fn warn_of_advisories(cluster: &Cluster) -> Option<String> {
    let used = [("containerd", cluster.containerd_release(), &CONTAINERD), ("runc", cluster.runc_release(), &RUNC)];
    let affected = used.into_iter().filter(|(_, release, project)| {
        let [own, pin] =
            [&release.version, &RuntimeRelease::pinned(project).version].map(|text| text.parse::<KubernetesVersion>().ok());
        own.zip(pin).is_some_and(|(own, pin)| (own.major, own.minor) == (pin.major, pin.minor) && own.patch <= pin.patch)
    });
    let pinned = Vec::from_iter(affected.map(|(name, release, _)| format!("{name} {}", release.version))).join(" and ");
    let is_used = cluster.groups.iter().any(|group| group.settings.runtime == Runtime::UpstreamContainerd);
    let advice = match cluster.has_apt() {
        true => "`outdated --write` puts them into the spec's file",
        false => "name them in [releases], and create the bundle again",
    };
    (is_used && !pinned.is_empty()).then(|| format!("later patches fix known vulnerabilities of {pinned}; {advice}"))
}

/// A warning with the way to a maintained minor, if that of the cluster is past its end of life.
pub fn warn_of_end_of_life(cluster: &Cluster, is_new: bool, now: Timestamp) -> Option<String> {
    let end = find_past_end(&KUBERNETES.for_minor(cluster.kubernetes.minor), now).filter(|_| !cluster.is_unknown())?;
    // An upgrade takes the shortest way.
    let oldest = if is_new { DEFAULT_MINOR } else { cluster.kubernetes.minor };
    let maintained = KUBERNETES.pins.iter().find(|pin| pin.from_minor >= oldest && find_past_end(pin, now).is_none());
    let advice = match maintained.map(|pin| pin.version) {
        None => "a newer kubewright knows the maintained minors".to_owned(),
        Some(version) if !cluster.has_apt() => format!("{version} is maintained, and needs another bundle"),
        Some(version) if is_new => format!("write kubernetes = \"{version}\""),
        Some(version) => format!("`{}` shows the upgrade", Suggest::Upgrade.of(&cluster.name).option("--to", version)),
    };
    let minor = cluster.kubernetes.minor_line();
    Some(format!("Kubernetes {minor} reached its end of life on {end}, and gets no security fixes; {advice}"))
}

/// A warning for a minor that is offered on the strength of its source alone, and for a patch that may be mistyped.
pub fn warn_of_untested_version(version: KubernetesVersion) -> Option<String> {
    let minor = version.minor_line();
    if version.minor > DEFAULT_MINOR {
        return Some(format!("Kubernetes {minor} has not run in kubewright's tests; 1.{DEFAULT_MINOR} has"));
    }
    let known = super::newest(version.minor).filter(|known| version > *known)?;
    Some(format!("{UNKNOWN_PATCH} {known}; check that {version} is released"))
}

/// Warnings that come with time alone: of an end of life that is near or past, and of old pins.
pub fn list_ageing(cluster: &Cluster, now: Timestamp) -> Vec<String> {
    let (today, mut warnings) = (Offset::UTC.to_datetime(now).date(), Vec::from_iter(warn_of_end_of_life(cluster, false, now)));
    if let Some(end) = KUBERNETES.for_minor(cluster.kubernetes.minor).end_of_life
        && (0..NOTICE_DAYS).contains(&(end - today).get_days())
    {
        warnings.push(format!("Kubernetes {} reaches its end of life on {end}", cluster.kubernetes.minor_line()));
    }
    if (today - REFRESHED).get_days() > NOTICE_DAYS {
        warnings.push(format!("this kubewright pins the add-ons of {REFRESHED}; a newer release may have security fixes"));
    }
    warnings
}
