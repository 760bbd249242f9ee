//! Programs of a machine that kubeadm misses, or that its makers advise against.

use super::Facts;
use crate::cluster::policy::{containerd_of, containerd_recommended};
use crate::cluster::{Cluster, InstanceGroup, Runtime};
use crate::diagnostic::Diagnostic;
use crate::suggestion::Suggest;

/// Program, the last minor whose kubeadm wants it, and the Debian package that has it (`addExecChecks` in `cmd/kubeadm/app/preflight` of each minor). Of
/// the others every Debian has all.
const WANTED: [(&str, u32, &str); 3] = [
    ("conntrack", crate::recipe::packages::LAST_WITH_CONNTRACK, "conntrack"),
    ("iptables", 32, "iptables"),
    ("crictl", 30, "cri-tools"),
];

/// What neither the machine nor its bundle has. With apt, the step `packages` installs all of them.
pub fn missing(facts: &Facts, cluster: &Cluster, group: &InstanceGroup, brings: impl Fn(&str) -> bool) -> Vec<Diagnostic> {
    let version = cluster.kubernetes;
    let is_wanted = |(program, last, _): &&(&str, u32, &str)| {
        let accepted = cluster.ignores(group, &format!("FileExisting-{program}"));
        version.minor <= *last && !accepted && facts.lacks.iter().any(|lacks| lacks == program) && !brings(program)
    };
    let problem = |(program, _, package): &(&str, u32, &str)| {
        Diagnostic::new(format!("{program} is missing, which kubeadm {} requires", version.minor_line())).next(
            super::system_with(
                cluster,
                &format!("the package {package}, or add the program to the bundle's directory bin and to its SHA256SUMS"),
            ),
        )
    };
    let lacks_shim = facts.lacks.iter().any(|program| program == "cri-dockerd") && !brings("cri-dockerd");
    let shim = (group.settings.runtime == Runtime::Docker && lacks_shim).then(|| {
        Diagnostic::new("cri-dockerd is neither in the bundle nor on the machine, and Docker Engine needs it")
            .next(format!("create the bundle again from this spec: {}", Suggest::BundleCreate.unnamed().option("-f", "FILE")))
    });
    WANTED.iter().filter(is_wanted).map(problem).chain(shim).chain(missing_tar(facts, "a bundle")).collect()
}

/// A minimal Rocky Linux or AlmaLinux has none.
pub fn missing_tar(facts: &Facts, user: &str) -> Option<Diagnostic> {
    let lacks = facts.lacks.iter().any(|program| program == "tar");
    lacks.then(|| Diagnostic::new(format!("tar is missing, which {user} needs")).next("install the package tar on the machine"))
}

/// A runtime of another version than recommended; what an alias brings is in the plan already, unless the machine runs since an older version.
pub fn advice(facts: &Facts, cluster: &Cluster, group: &InstanceGroup, is_new: bool) -> Option<String> {
    let has = facts.runtime_numbers();
    match group.settings.runtime {
        Runtime::Containerd => {}
        Runtime::CriO if !cluster.has_apt() && *has.get(1)? != cluster.kubernetes.minor => {
            let wanted = cluster.kubernetes.minor_line();
            return Some(format!("CRI-O {} is of another minor than Kubernetes; install CRI-O {wanted}", facts.runtime_version));
        }
        Runtime::UpstreamContainerd | Runtime::CriO | Runtime::Docker => return None,
    }
    let (major, minor, patch) = containerd_recommended(cluster.kubernetes.minor)?;
    let known = group.image_alias().and_then(containerd_of).is_some();
    let is_old = has.len() == 3 && has < vec![major, minor, patch];
    (is_old && !(is_new && known)).then(|| {
        format!(
            "containerd {} is older than its maintainers recommend for Kubernetes {}: {major}.{minor}.{patch} or newer; \
                runtime = \"containerd-upstream\" installs one",
            facts.runtime_version,
            cluster.kubernetes.minor_line()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Image;
    use crate::cluster::ImageAlias;
    use crate::desired::fixture;

    fn of(version: &str, text: &str) -> (Facts, Cluster, InstanceGroup) {
        let mut cluster = fixture::cluster();
        cluster.kubernetes = version.parse().unwrap();
        let group = cluster.groups.remove(0);
        (Facts::parse(text, 0.0), cluster, group)
    }

    #[test]
    fn each_minor_wants_the_programs_of_its_own_preflight() {
        for (version, wants) in [
            ("1.30.14", &["conntrack", "iptables", "crictl"][..]),
            ("1.31.14", &["conntrack", "iptables"]),
            ("1.32.13", &["iptables"]),
            ("1.33.13", &[]),
        ] {
            let (facts, mut cluster, group) = of(version, "fact lacks crictl iptables conntrack \n");
            let told = |problems: Vec<Diagnostic>| problems.into_iter().map(|problem| problem.what).collect::<Vec<_>>();
            let all = told(missing(&facts, &cluster, &group, |_| false));
            assert_eq!(all.len(), wants.len(), "{version}: {all:?}");
            assert!(all.iter().zip(wants).all(|(what, program)| what.starts_with(&format!("{program} is missing"))), "{all:?}");
            // The bundle has it, or the spec does not mind.
            assert_eq!(told(missing(&facts, &cluster, &group, |program| wants.contains(&program))), Vec::<String>::new());
            cluster.components.ignore_preflight_errors = wants.iter().map(|program| format!("fileexisting-{program}")).collect();
            assert_eq!(told(missing(&facts, &cluster, &group, |_| false)), Vec::<String>::new());
        }
        let (facts, cluster, group) = of("1.29.15", "fact lacks \n");
        assert_eq!(missing(&facts, &cluster, &group, |_| false), []);
    }

    #[test]
    fn no_bundle_can_bring_the_tar_that_unpacks_it() {
        let (facts, cluster, group) = of("1.34.2", "fact lacks tar \n");
        assert_eq!(missing(&facts, &cluster, &group, |_| true)[0].what, "tar is missing, which a bundle needs");
    }

    #[test]
    fn an_old_containerd_is_told_where_no_plan_could_know_it() {
        for (version, containerd, is_old) in [
            ("1.34.2", "1.6.20~ds1", false),
            ("1.35.4", "1.6.20~ds1", true),
            ("1.35.4", "1.7.28", false),
            ("1.36.3", "v2.1.9", true),
            ("1.36.3", "2.2.0", false),
            ("1.37.0", "", false),
            ("1.37.0", "unknown", false),
        ] {
            let (facts, cluster, mut group) = of(version, &format!("fact runtime_version {containerd}\n"));
            for (image, plan_knows) in [(Image::Alias(ImageAlias::Debian12), true), (Image::Ami("ami-1".into()), false)] {
                group.launch_mut().unwrap().image = image;
                assert_eq!(advice(&facts, &cluster, &group, true).is_some(), is_old && !plan_knows, "{version} {containerd}");
                assert_eq!(advice(&facts, &cluster, &group, false).is_some(), is_old, "{version} {containerd}");
            }
        }
    }
}
