//! The release of Kubernetes. The cluster is new anyway, so it gets the needed features and, if its minor has to change, security fixes.

use super::yaml::Node;
use super::{Import, Kind, Object, version};
use crate::cluster::pins::{CERT_MANAGER, DEFAULT_MINOR};
use crate::cluster::policy::newest;
use crate::cluster::scaling::FIRST_MINOR;

const FIELD: &str = "kubernetesVersion";

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    let text = cluster.spec.take(FIELD, Node::text);
    // kops also takes the URL of a build, which ends with its version.
    let of_url = text.as_deref().and_then(|url| Some(url.trim_end_matches('/').rsplit_once('/')?.1));
    if of_url.is_some() {
        import.note(Kind::Missing, cluster, FIELD, "machines get the community's build; name your own in [packages]");
    }
    let given = version(of_url.or(text.as_deref()));
    import.had_unsupported_version = given.is_none();
    let (mut minor, mut why) = given.map_or((DEFAULT_MINOR, Some("that release is not supported")), |given| (given.minor, None));
    for (first, last, need) in list_needs(import, cluster.spec, minor) {
        // Workloads may need what an older minor lacks.
        let nearest = if given.is_some() && text.is_some() { minor.max(first) } else { minor.max(first).min(last) };
        if nearest != minor {
            (minor, why) = (nearest, if given.is_some() { Some(need) } else { why });
        }
    }
    if why.is_some() {
        let last = list_needs(import, cluster.spec, minor).iter().map(|(_, last, _)| *last).fold(DEFAULT_MINOR, u32::min);
        minor = minor.max(last);
    }
    let chosen = if why.is_some() { newest(minor) } else { given };
    if let Some((why, chosen)) = why.zip(chosen) {
        import.has_other_version = true;
        import.note(Kind::Differs, cluster, FIELD, format!("{why}; the spec has {chosen}"));
    }
    import.draft.set("kubernetes", chosen.map(|version| version.to_string()));
}

/// Each with its oldest and its newest minor.
fn list_needs(import: &Import, spec: &Node, minor: u32) -> Vec<(u32, u32, &'static str)> {
    let read_flag = |field| spec.get(field).and_then(Node::flag);
    let mut needs = vec![(FIRST_MINOR, u32::MAX, "Auto Scaling groups and login by IAM need a newer release")];
    if import.needs_pod_roles || read_flag("podIdentityWebhook.enabled") == Some(true) {
        needs.push((super::pod_roles::FIRST_MUTATING_MINOR, u32::MAX, "putting roles into pods needs a newer release"));
    }
    if read_flag("certManager.enabled") == Some(true) && read_flag("certManager.managed") != Some(false) {
        needs.extend(
            CERT_MANAGER.for_minor(minor).tested.map(|(first, last)| (first, last, "cert-manager needs another release")),
        );
    }
    needs
}
