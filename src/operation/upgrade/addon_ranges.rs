//! Add-ons that may not work with the version of a hop. They only warn, since a running release is not removed.

use std::collections::BTreeSet;

use crate::cluster::pins::{AUTOSCALER, CERT_MANAGER, CLOUD_CONTROLLER};
use crate::cluster::{Cluster, KubernetesVersion, Manifest};
use crate::inspect::charts;

/// `answer` is that to [`crate::inspect::Query::Charts`], or why there is none.
pub(crate) fn list_warnings(cluster: &Cluster, answer: &Result<String, String>, to: KubernetesVersion) -> Vec<String> {
    let mut warnings =
        Vec::from_iter(answer.as_ref().err().map(|why| format!("the kubeVersion of Helm charts is not checked: {why}")));
    let mut unknown = BTreeSet::from_iter(cluster.addons.iter().map(|addon| addon.name.clone()));
    for (name, range) in charts::parse(answer.as_deref().unwrap_or_default()) {
        match charts::allows(&range, to) {
            Some(true) => {}
            Some(false) => {
                warnings.push(format!("warning: the chart of {name} allows Kubernetes {range}, not {to}; upgrade it first"))
            }
            None => {
                unknown.insert(name);
                continue;
            }
        }
        unknown.remove(&name);
    }
    let pin = CERT_MANAGER.newest();
    let has_pin = cluster
        .addons
        .iter()
        .any(|addon| matches!(&addon.manifest, Manifest::Chart(chart) if pin.sha256.contains(&chart.sha256.as_str())));
    if has_pin && let Some((_, last)) = pin.tested.filter(|(_, last)| to.minor > *last) {
        warnings.push(format!("warning: cert-manager {} supports Kubernetes up to 1.{last}; upgrade it first", pin.version));
    }
    for (is_on, project) in
        [(cluster.features.cloud_controller, CLOUD_CONTROLLER), (cluster.features.cluster_autoscaler, AUTOSCALER)]
    {
        if is_on && project.newest().from_minor < to.minor {
            warnings.push(format!("warning: {} is made for an older minor, and no newer one is pinned", project.image(to.minor)));
        }
    }
    if !unknown.is_empty() {
        warnings.push(format!(
            "add-ons that name no range of Kubernetes, and are not checked: {}",
            Vec::from_iter(unknown).join(", ")
        ));
    }
    warnings
}
