//! Whether a machine can have the container runtime of its group.

use super::{Facts, system_with};
use crate::cluster::runtime::System;
use crate::cluster::{Cluster, InstanceGroup, Runtime, policy};
use crate::diagnostic::Diagnostic;

impl Facts {
    pub(super) fn is_debian_13(&self) -> bool {
        self.os_id == "debian" && self.os_version.parse().is_ok_and(|version: u32| version >= 13)
    }

    /// The first numbers of the runtime's version.
    pub(super) fn runtime_numbers(&self) -> Vec<u32> {
        let numbers = self.runtime_version.trim_start_matches('v').split(|c: char| !c.is_ascii_digit());
        numbers.take(3).map_while(|number| number.parse().ok()).collect()
    }
}

/// Why the runtime cannot be set up.
pub(super) fn unavailable(facts: &Facts, cluster: &Cluster, group: &InstanceGroup) -> Option<Diagnostic> {
    let (runtime, title) = (group.settings.runtime, group.settings.runtime.title());
    let system = match facts {
        _ if facts.is_rpm() => System::Rpm,
        _ if facts.is_debian_13() => System::Debian13,
        _ => System::OtherDeb,
    };
    if let Some(wanted) = runtime.needs(system) {
        let fix = format!("{}, or remove `runtime` from the group {}", system_with(cluster, wanted), group.name);
        return Some(
            Diagnostic::new(format!("kubewright sets up {title} on {wanted} only, and this is {}", facts.os_name)).next(fix),
        );
    }
    let packages = match runtime {
        Runtime::Containerd => "the package containerd",
        Runtime::UpstreamContainerd => return None,
        Runtime::CriO => "the packages cri-o and skopeo",
        Runtime::Docker => "the packages docker.io and docker-cli",
    };
    let lacks_skopeo = runtime == Runtime::CriO && facts.lacks.iter().any(|program| program == "skopeo");
    let missing = if facts.runtime_version.is_empty() { Some(title) } else { lacks_skopeo.then_some("skopeo") };
    let missing = missing.filter(|_| !cluster.has_apt())?;
    Some(
        Diagnostic::new(format!("{missing} is missing and an air-gapped bundle does not bring it"))
            .next(system_with(cluster, packages)),
    )
}

/// Why the version that the machine has does not go with the cluster's Kubernetes.
pub(super) fn unfit(facts: &Facts, cluster: &Cluster, group: &InstanceGroup) -> Option<Diagnostic> {
    let (numbers, kubernetes, runtime) = (facts.runtime_numbers(), cluster.kubernetes, group.settings.runtime);
    let has = (*numbers.first()?, *numbers.get(1)?);
    let (least_major, least_minor, _) = policy(kubernetes).containerd_minimum;
    let (wrong, wanted) = match runtime {
        Runtime::Containerd if has < (least_major, least_minor) => ("is too old", format!("{least_major}.{least_minor}")),
        // With apt it gets the right one. With a bundle one minor of difference lets its owner upgrade it before or after.
        Runtime::CriO if !cluster.has_apt() && has.1.abs_diff(kubernetes.minor) > 1 => ("does not fit", kubernetes.minor_line()),
        Runtime::Containerd | Runtime::UpstreamContainerd | Runtime::CriO | Runtime::Docker => return None,
    };
    let what = format!("{} {} {wrong}; Kubernetes {kubernetes} needs {wanted}", runtime.title(), facts.runtime_version);
    Some(Diagnostic::new(what).next(system_with(cluster, &format!("{} {wanted}", runtime.title()))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Packages;

    #[test]
    fn with_a_bundle_cri_o_may_be_one_minor_away_and_apt_installs_the_right_one() {
        let mut cluster = crate::desired::fixture::cluster();
        let mut group = cluster.groups.remove(0);
        (cluster.kubernetes.minor, group.settings.runtime) = (34, Runtime::CriO);
        let bundled = Cluster { packages: Packages::Bundle("/b".into()), ..cluster.clone() };
        for minor in 31..=37 {
            let facts = Facts::parse(&format!("fact runtime_version 1.{minor}.2\n"), 0.0);
            assert_eq!(unfit(&facts, &bundled, &group).is_none(), (33..=35).contains(&minor), "{minor}");
            assert_eq!(super::super::advice(&facts, &bundled, &group, true).is_none(), minor == 34, "{minor}");
            assert_eq!(unfit(&facts, &cluster, &group), None);
        }
    }
}
