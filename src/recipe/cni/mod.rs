//! The pod network: a pinned release, or the bundle's copy of it, with the cluster's settings laid over it on the first control plane.
//!
//! Nothing of a release is part of kubewright: the node downloads it and compares its checksum, and `kubectl` or `helm` merge.

mod model;
pub mod release;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod update_tests;

use serde_json::{Value, json};

use crate::cluster::releases::NetworkRelease;
use crate::cluster::{Cluster, Cni, Packages};
use crate::recipe::bundle::Bundle;
use crate::recipe::helm;
use crate::recipe::kubeadm::document;
use crate::recipe::secrets::Secrets;
use crate::recipe::template::render;
use release::{Helm, bundled_file, helm_archives};

/// Where the release and what belongs to it lie on the first control plane.
pub(crate) const FOLDER: &str = "/etc/kubernetes/kubewright/cni";
/// Name of a chart beside its values.
const CHART: &str = "chart.tgz";

/// Files of [`FOLDER`] beside the release itself, by name.
pub(crate) fn files(cluster: &Cluster) -> Result<Vec<(&'static str, String)>, String> {
    let kustomization = || document("cni/kustomization.yaml.j2", &model::kustomization(cluster));
    let mut files = match cluster.network.cni {
        Cni::Calico => vec![
            ("kustomization.yaml", kustomization()?),
            (model::SETTINGS, document("cni/calico.yaml.j2", &model::calico(cluster))?),
        ],
        Cni::Flannel => vec![
            ("kustomization.yaml", kustomization()?),
            (model::SETTINGS, document("cni/flannel.yaml.j2", &model::flannel(cluster)?)?),
        ],
        Cni::Cilium => vec![("values.yaml", document("cni/cilium.yaml.j2", &model::cilium(cluster))?)],
        Cni::None => vec![],
    };
    if let Some(patch) = model::underlay(cluster) {
        files.push((model::UNDERLAY, document("kubeadm/fields.yaml.j2", &patch)?));
    }
    Ok(files)
}

/// The step's command, as a user would recognise it, and its script; nothing where the user installs a network.
pub(crate) fn step(
    cluster: &Cluster,
    bundle: Option<&Bundle>,
    secrets: Secrets,
) -> Result<Option<(&'static str, String)>, String> {
    let Some((command, values)) = describe_step(cluster, bundle, secrets)? else { return Ok(None) };
    Ok(Some((command, render("steps/cni.sh.j2", values)?)))
}

/// The step's command, and the values of its template.
pub(super) fn describe_step(
    cluster: &Cluster,
    bundle: Option<&Bundle>,
    secrets: Secrets,
) -> Result<Option<(&'static str, Value)>, String> {
    let (Some(release), Some(path)) = (cluster.network_release(), bundled_file(cluster.network.cni)) else { return Ok(None) };
    let helm = helm_archives(cluster);
    let source = match (&cluster.packages, bundle) {
        (Packages::Apt { .. }, _) => Source::Download { release: &release, helm: &helm },
        (Packages::Bundle(path), None) => return Err(format!("the bundle {} is not loaded", path.display())),
        (Packages::Bundle(_), Some(bundle)) => {
            let sum = bundle.sum(path).ok_or_else(|| format!("the bundle does not hold {path}"))?;
            Source::Bundle { path, sum }
        }
    };
    let command = match cluster.network.cni {
        Cni::Cilium => "helm upgrade --install cilium",
        Cni::Calico | Cni::Flannel | Cni::None => "kubectl apply -k /etc/kubernetes/kubewright/cni",
    };
    Ok(Some((command, list_values(cluster, source, FOLDER, secrets)?)))
}

/// The values of the step's template for a machine that has the bundle's copy already, and has checked it then.
pub(super) fn describe_reinstall(cluster: &Cluster) -> Result<Value, String> {
    let (release, path) =
        cluster.network_release().zip(bundled_file(cluster.network.cni)).ok_or("the spec has no pod network")?;
    let source =
        if cluster.has_apt() { Source::Download { release: &release, helm: &[] } } else { Source::Bundle { path, sum: "" } };
    list_values(cluster, source, FOLDER, Secrets::Redacted)
}

/// Why the cluster's bundle cannot install the release that the spec names.
pub(crate) fn find_unbundled_release(cluster: &Cluster) -> Option<String> {
    let Packages::Bundle(directory) = &cluster.packages else { return None };
    let NetworkRelease { version, sha256, .. } = cluster.releases.pod_network.as_ref()?;
    let is_bundled = Bundle::manifests(directory)?.contains(sha256);
    (!is_bundled).then(|| format!("the bundle lacks release {version} of the pod network, with the checksum {sha256}"))
}

/// Where the release comes from.
#[derive(Clone, Copy)]
enum Source<'a> {
    Download {
        release: &'a NetworkRelease,
        helm: &'a [Helm],
    },
    /// What the step `packages` has put on the machine.
    Bundle {
        path: &'a str,
        sum: &'a str,
    },
}

fn list_values(cluster: &Cluster, source: Source<'_>, folder: &str, secrets: Secrets) -> Result<Value, String> {
    let chart = cluster.network.cni == Cni::Cilium;
    let (url, path, sum) = match source {
        Source::Download { release, .. } => (release.url.as_str(), "", release.sha256.as_str()),
        Source::Bundle { path, sum } => ("", path, sum),
    };
    let downloads = match source {
        Source::Download { helm, .. } => helm,
        Source::Bundle { .. } => &helm_archives(cluster),
    };
    let files: Vec<_> = files(cluster)?.into_iter().map(|(name, text)| json!({"name": name, "text": text})).collect();
    Ok(json!({
        "folder": folder,
        "file": if chart { CHART } else { model::MANIFEST },
        "url": url,
        "path": path,
        "sum": sum,
        "files": files,
        "chart": chart,
        "helm": helm::program(cluster, downloads),
        "values": cilium_values(cluster, secrets)?,
    }))
}

/// The spec's values. Most of them end up in a ConfigMap, which agents read only when they start.
pub(super) fn cilium_values(cluster: &Cluster, secrets: Secrets) -> Result<Vec<String>, String> {
    let own = helm::values(&cluster.cilium, secrets, "Cilium")?;
    let restarts = json!({"rollOutCiliumPods": true, "operator": {"rollOutPods": true}, "envoy": {"rollOutPods": true}});
    Ok((!own.is_empty()).then(|| format!("{restarts:#}\n")).into_iter().chain(own).collect())
}
