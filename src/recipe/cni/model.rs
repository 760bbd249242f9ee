//! What is laid over a release: a kustomization with patches, or the values of a chart.

use serde::Serialize;
use serde_json::{Value, json};

use crate::cluster::{API_PORT, Cluster, Cni, Packages, Platform, Underlay};
use crate::recipe::confinement;

/// Name of the release's manifest beside the kustomization, which may name nothing outside of its folder.
pub(crate) const MANIFEST: &str = "release.yaml";
pub(crate) const SETTINGS: &str = "settings.yaml";
pub(crate) const UNDERLAY: &str = "underlay.yaml";
/// Bytes that VXLAN takes of each packet.
const VXLAN: u32 = 50;
/// Bytes by which the header of IPv6 is longer than that of IPv4.
const LONGER_HEADER: u32 = 20;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Kustomization {
    api_version: &'static str,
    kind: &'static str,
    resources: [&'static str; 1],
    patches: Vec<Patch>,
}

/// Merged into the object of its name; without one of that name nothing is applied.
#[derive(Serialize)]
struct Patch {
    path: &'static str,
}

pub(crate) fn kustomization(cluster: &Cluster) -> Kustomization {
    Kustomization {
        api_version: "kustomize.config.k8s.io/v1beta1",
        kind: "Kustomization",
        resources: [MANIFEST],
        patches: [SETTINGS].into_iter().chain(underlay(cluster).map(|_| UNDERLAY)).map(|path| Patch { path }).collect(),
    }
}

/// A strategic merge patch.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Settings {
    api_version: &'static str,
    kind: &'static str,
    metadata: Name,
    #[serde(flatten)]
    rest: Rest,
}

#[derive(Serialize)]
struct Name {
    name: &'static str,
    namespace: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum Rest {
    Data(Value),
    Spec(Value),
}

/// Flannel's configuration is JSON in one string of a ConfigMap.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct NetConf {
    network: String,
    #[serde(rename = "EnableIPv6", skip_serializing_if = "Option::is_none")]
    enable_ipv6: Option<bool>,
    #[serde(rename = "IPv6Network", skip_serializing_if = "Option::is_none")]
    ipv6_network: Option<String>,
    #[serde(rename = "EnableNFTables")]
    enable_nftables: bool,
    backend: Backend,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Backend {
    #[serde(rename = "Type")]
    kind: &'static str,
    #[serde(rename = "MTU", skip_serializing_if = "Option::is_none")]
    mtu: Option<u32>,
}

pub(crate) fn flannel(cluster: &Cluster) -> Result<Settings, String> {
    let ipv6 = cluster.network.ipv6.as_deref();
    // Flannel tunnels IPv6 over IPv6, but subtracts only the headers of IPv4.
    let mtu = cluster.network.underlay.mtu.map(|mtu| mtu.saturating_sub(ipv6.map_or(0, |_| LONGER_HEADER)));
    let conf = NetConf {
        network: cluster.network.pods.to_string(),
        enable_ipv6: ipv6.map(|_| true),
        ipv6_network: ipv6.map(|ranges| ranges.pods.to_string()),
        enable_nftables: false,
        backend: Backend { kind: "vxlan", mtu },
    };
    let conf = serde_json::to_string(&conf).map_err(|error| error.to_string())?;
    Ok(Settings {
        api_version: "v1",
        kind: "ConfigMap",
        metadata: Name { name: "kube-flannel-cfg", namespace: "kube-flannel" },
        rest: Rest::Data(json!({"net-conf.json": conf})),
    })
}

pub(crate) fn calico(cluster: &Cluster) -> Settings {
    let mut env = vec![
        json!({"name": "CALICO_IPV4POOL_CIDR", "value": cluster.network.pods.to_string()}),
        // The release says CrossSubnet. Packets of pods that leave a machine as they are fail AWS's source/destination check.
        json!({"name": "CALICO_IPV4POOL_VXLAN", "value": "Always"}),
        // Otherwise the first interface that looks right counts.
        json!({"name": "IP_AUTODETECTION_METHOD", "value": "kubernetes-internal-ip"}),
    ];
    env.push(json!({"name": "FELIX_MTUIFACEPATTERN", "value": match_interfaces(&cluster.network.underlay)}));
    if cluster.has_proxy_mode("nftables") {
        // Only from 3.32 on does Calico follow kube-proxy by itself.
        env.push(json!({"name": "FELIX_NFTABLESMODE", "value": "Enabled"}));
    }
    if cluster.network.underlay.is_tailscale() {
        // Tailscale has the packet marks 0x00ff0000, and kube-proxy 0xc000.
        env.extend(["FELIX_IPTABLESMARKMASK", "FELIX_NFTABLESMARKMASK"].map(|name| json!({"name": name, "value": "0xff003fff"})));
    }
    Settings {
        api_version: "apps/v1",
        kind: "DaemonSet",
        metadata: Name { name: "calico-node", namespace: "kube-system" },
        rest: Rest::Spec(json!({"template": {"spec": {"containers": [{"name": "calico-node", "env": env}]}}})),
    }
}

/// The interfaces whose smallest MTU Felix takes. Its own pattern lacks tunnels, `enX0` of Xen and `end0` of boards.
fn match_interfaces(underlay: &Underlay) -> String {
    // Of the characters of such a name, only a dot means more.
    let quote = |name: &String| name.replace('.', "\\.");
    if let Some(name) = &underlay.interface {
        return format!("^{}$", quote(name));
    }
    let is_plain = |name: &&String| name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    let found: String = underlay.found.iter().filter(is_plain).map(|name| format!("|{}$", quote(name))).collect();
    format!("^((en|wl|ww|sl|ib)[PXcdopsvx]|eth|wlan|wwan{found})")
}

/// A second patch, for the network between hosts. Flannel would take the interface of the default route.
pub(crate) fn underlay(cluster: &Cluster) -> Option<Settings> {
    let env = json!([{"name": "FLANNELD_IFACE", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}]);
    let may_have_several_interfaces = match cluster.platform {
        Platform::Ec2(_) => false,
        Platform::Hosts => true,
    };
    match (cluster.network.cni, cluster.network.underlay.mtu) {
        (Cni::Flannel, _) if may_have_several_interfaces => Some(Settings {
            api_version: "apps/v1",
            kind: "DaemonSet",
            metadata: Name { name: "kube-flannel-ds", namespace: "kube-flannel" },
            rest: Rest::Spec(json!({"template": {"spec": {"containers": [{"name": "kube-flannel", "env": env}]}}})),
        }),
        (Cni::Calico, Some(mtu)) => Some(Settings {
            api_version: "v1",
            kind: "ConfigMap",
            metadata: Name { name: "calico-config", namespace: "kube-system" },
            rest: Rest::Data(json!({"veth_mtu": mtu.saturating_sub(VXLAN).to_string()})),
        }),
        _ => None,
    }
}

/// Values of Cilium's chart.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CiliumValues {
    kube_proxy_replacement: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    k8s_service_host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    k8s_service_port: Option<u16>,
    routing_mode: &'static str,
    tunnel_protocol: &'static str,
    tunnel_port: u16,
    /// Each machine's pods have the addresses that its Node object was given out of the pods' CIDR.
    ipam: Ipam,
    cni: Chaining,
    k8s: K8s,
    #[serde(skip_serializing_if = "Option::is_none")]
    ipv6: Option<Enabled>,
    /// Its port is not open between machines.
    hubble: Enabled,
    image: Image,
    envoy: Envoy,
    operator: Operator,
    #[serde(rename = "MTU", skip_serializing_if = "Option::is_none")]
    mtu: Option<u32>,
}

/// Beside kube-proxy, Cilium leaves `hostPort` to the plugin portmap.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Chaining {
    chaining_mode: &'static str,
}

#[derive(Serialize)]
struct Ipam {
    mode: &'static str,
}

#[derive(Serialize)]
struct K8s {
    #[serde(rename = "requireIPv4PodCIDR")]
    require_ipv4_pod_cidr: bool,
    #[serde(rename = "requireIPv6PodCIDR", skip_serializing_if = "Option::is_none")]
    require_ipv6_pod_cidr: Option<bool>,
}

#[derive(Serialize)]
struct Enabled {
    enabled: bool,
}

/// An archive of a bundle has the names of its images, and seldom the digests under which a registry knows them.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
struct Image {
    use_digest: bool,
}

#[derive(Serialize)]
struct Envoy {
    image: Image,
}

#[derive(Serialize)]
struct Operator {
    /// Two never share a machine, and the control plane may shrink to one. Nodes get their pod ranges without it.
    replicas: u32,
    image: Image,
    /// It reads all Secrets, so it runs on no worker.
    #[serde(rename = "nodeSelector")]
    node_selector: serde_json::Value,
    tolerations: serde_json::Value,
}

pub(crate) fn cilium(cluster: &Cluster) -> CiliumValues {
    let image = Image { use_digest: matches!(cluster.packages, Packages::Apt { .. }) };
    let is_dual_stack = cluster.network.is_dual_stack();
    let replaces_proxy = !cluster.network.kube_proxy;
    let uses_api_name = cluster.bypasses_api_service();
    CiliumValues {
        kube_proxy_replacement: replaces_proxy,
        k8s_service_host: uses_api_name.then(|| cluster.api_internal_name()),
        k8s_service_port: uses_api_name.then_some(API_PORT),
        routing_mode: "tunnel",
        tunnel_protocol: "vxlan",
        tunnel_port: 8472,
        ipam: Ipam { mode: "kubernetes" },
        cni: Chaining { chaining_mode: if replaces_proxy { "none" } else { "portmap" } },
        k8s: K8s { require_ipv4_pod_cidr: true, require_ipv6_pod_cidr: is_dual_stack.then_some(true) },
        ipv6: is_dual_stack.then_some(Enabled { enabled: true }),
        hubble: Enabled { enabled: false },
        image,
        envoy: Envoy { image },
        operator: Operator {
            replicas: 1,
            image,
            node_selector: confinement::select_control_plane(),
            tolerations: confinement::list_operator_tolerations(cluster),
        },
        mtu: cluster.network.underlay.mtu,
    }
}
