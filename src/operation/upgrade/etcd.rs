//! The patch of etcd that a hop begins with where members lack it, and who has its image.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::cluster::policy::etcd::{Bridge, bridge, fitting, is_short};
use crate::cluster::policy::{EtcdVersion, etcd_version, policy};
use crate::cluster::{Cluster, KubernetesVersion, Packages};
use crate::diagnostic::Diagnostic;
use crate::recipe::Bundle;
use crate::rolling::View;

/// What a hop asks of etcd's members before their next minor.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Patch {
    /// What all of them need; `None`: nothing, or --force does without it.
    pub least: Option<EtcdVersion>,
    /// What is told of it, where some lack it.
    pub tells: Option<String>,
    /// Tag of the image that they get.
    pub tag: Option<String>,
    /// Nobody has that image.
    pub stop: Option<Diagnostic>,
    /// The version of the oldest member after the patch, if the members report their versions.
    pub oldest: Option<EtcdVersion>,
}

/// The patch of each hop; with `force` one that cannot be had is left out.
pub(crate) fn patches(
    view: &View,
    cluster: &Cluster,
    hops: &[KubernetesVersion],
    bundles: &BTreeMap<KubernetesVersion, PathBuf>,
    force: bool,
) -> Vec<Patch> {
    let mut members: Vec<EtcdVersion> = view.members.iter().flatten().filter_map(|member| member.version).collect();
    let of = |&to: &KubernetesVersion| {
        let patch = bridge(to).map(|bridge| {
            let short = members.iter().copied().filter(|has| is_short(*has, bridge.least)).min();
            let bundle = bundles.get(&to).filter(|_| matches!(cluster.packages, Packages::Bundle(_)));
            short.map_or(Patch { least: Some(bridge.least), ..Patch::default() }, |has| patch(to, &bridge, has, bundle, force))
        });
        let patch = patch.unwrap_or_default();
        let oldest = patch.tag.as_deref().and_then(etcd_version).or(members.iter().copied().min());
        // kubeadm takes none back.
        let after = etcd_version(policy(to).etcd);
        members.iter_mut().for_each(|member| *member = after.map_or(*member, |after| after.max(*member)));
        Patch { oldest, ..patch }
    };
    hops.iter().map(of).collect()
}

fn patch(to: KubernetesVersion, bridge: &Bridge, has: EtcdVersion, bundle: Option<&PathBuf>, force: bool) -> Patch {
    let text = |(major, minor, patch): EtcdVersion| format!("{major}.{minor}.{patch}");
    let (has, least) = (text(has), text(bridge.least));
    // A bundle that does not say what it holds may have it.
    let held = bundle.and_then(|bundle| Some((bundle, Bundle::images(bundle)?)));
    let tag = match &held {
        Some((_, images)) => fitting(images.iter().map(String::as_str), bridge.least),
        None => Some(bridge.tag),
    };
    match (tag, &held) {
        (None, Some((bundle, _))) if !force => {
            let what = format!(
                "etcd {has} needs {least} or newer before Kubernetes {to}, or {}; the bundle {} has no image of that",
                bridge.or,
                bundle.display()
            );
            let next = format!(
                "add an archive of registry.k8s.io/etcd:{} to its directory images, and to SHA256SUMS; --force continues \
                    without",
                bridge.tag
            );
            Patch { stop: Some(Diagnostic::new(what).next(next)), ..Patch::default() }
        }
        (None, _) => {
            let tells = format!("etcd: no image of {least} or newer, so its members upgrade from {has}: {}", bridge.or);
            Patch { tells: Some(tells), ..Patch::default() }
        }
        (Some(tag), _) => Patch {
            least: Some(bridge.least),
            tells: Some(format!("etcd: {has} -> {tag} first, one member at a time; without {least} or newer {}", bridge.or)),
            tag: Some(tag.to_owned()),
            ..Patch::default()
        },
    }
}
