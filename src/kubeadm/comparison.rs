//! Where a spec contradicts the cluster in a way that no update can resolve.

use ipnet::Ipv4Net;

use super::{KubeadmCluster, join_names};
use crate::clean;
use crate::cluster::{Cluster, Role};
use crate::diagnostic::Diagnostic;
use crate::inspect::kubeadm::{API_SERVER, CONTROLLER_MANAGER, items};

/// `found` was read from the hosts of `spec`.
pub fn compare_with_spec(found: &KubeadmCluster, spec: &Cluster) -> Vec<Diagnostic> {
    let mut all = vec![];
    if spec.network.is_dual_stack() {
        all.push(Diagnostic::new("network.ipv6 is only for a new cluster").next("remove it from the spec"));
    }
    let mut compare = |key: &str, written: &str, actual: Option<String>| {
        if let Some(actual) = actual.filter(|actual| actual != written).map(|actual| clean::line(&actual)) {
            let what = format!("{key} is {written} in the spec, but {actual} in the cluster");
            all.push(Diagnostic::new(what).next(format!("set it to {actual}")));
        }
    };
    compare("kubernetes", &spec.kubernetes.to_string(), found.version().map(|version| version.to_string()));
    compare("network.pods", &spec.network.pods.to_string(), found.pod_range().map(|range| range.to_string()));
    let has_node_cidrs = !spec.components.without_node_cidrs;
    compare("network.node_cidrs", &has_node_cidrs.to_string(), Some(found.pod_range().is_some().to_string()));
    compare("network.services", &spec.network.services.to_string(), found.service_range().map(|range| range.to_string()));
    compare("network.kube_proxy", &spec.network.kube_proxy.to_string(), found.has_kube_proxy().map(|has| has.to_string()));
    for (group, host) in spec.hosts() {
        let Some(machine) = found.machines.iter().find(|machine| machine.host.name == host.name) else { continue };
        let key = |name: &str| format!("the {name} of host {}", host.name);
        let role = if machine.read.is_control_plane() { Role::ControlPlane } else { Role::Node };
        compare(&key("name"), &host.name, Some(machine.name.clone()));
        compare(&key("role"), group.role.as_str(), Some(role.as_str().into()));
        compare(&key("runtime"), group.settings.runtime.as_str(), machine.read.runtime().map(|runtime| runtime.as_str().into()));
        let address = host.private_address.as_ref().unwrap_or(&host.ssh.address);
        compare(&key("private_address"), address, found.private_address(machine));
    }
    if spec.network.cni != crate::cluster::Cni::None {
        all.push(Diagnostic::new("the pod network of an adopted cluster stays yours").next("set cni = \"none\" in [network]"));
    }
    let unread = Vec::from_iter(found.list_unread().into_keys());
    if found.nodes.is_some() && !unread.is_empty() {
        let what = format!("the spec lacks Nodes of the cluster: {}", join_names(&unread));
        all.push(Diagnostic::new(what).next("add their hosts, or delete those Nodes with kubectl"));
    }
    all
}

impl KubeadmCluster {
    /// `None`: Kubernetes assigns no pod CIDRs to Nodes.
    pub(super) fn pod_range(&self) -> Option<Ipv4Net> {
        Some(self.flag(CONTROLLER_MANAGER, "cluster-cidr")?.parse::<Ipv4Net>().ok()?.trunc())
    }

    pub(super) fn service_range(&self) -> Option<Ipv4Net> {
        Some(self.flag(API_SERVER, "service-cluster-ip-range")?.parse::<Ipv4Net>().ok()?.trunc())
    }

    /// `None`: the API did not say.
    pub(super) fn has_kube_proxy(&self) -> Option<bool> {
        self.object("kube-proxy-pods").get("items").map(|list| !items(list).is_empty())
    }

    /// Null if no host could read it from the API.
    pub(super) fn object(&self, name: &str) -> serde_json::Value {
        self.control_planes().map(|machine| machine.read.object(name)).find(|object| !object.is_null()).unwrap_or_default()
    }
}
