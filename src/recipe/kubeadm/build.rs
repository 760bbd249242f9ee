//! Builds kubeadm's configuration files for a machine.

use serde_json::Value;

use super::api_server::{self, CIPHERS};
use super::check::document;
use super::model::*;
use super::patches;
use crate::cluster::components::lay_over;
use crate::cluster::serving::CA_FILE;
use crate::cluster::{API_PORT, Cluster, Fields, InstanceGroup, KubeadmApi, Machines, Role, Taint, policy};
use crate::recipe::Machine;
use crate::secret::Secret;

/// A directory that does not exist.
const NO_CERTIFICATES: &str = "/etc/kubernetes/kubewright/no-certificates";

/// A machine with its instance group and its cluster.
#[derive(Clone, Copy, Debug)]
pub struct Place<'a> {
    pub cluster: &'a Cluster,
    pub group: &'a InstanceGroup,
    pub machine: &'a Machine,
}

/// How a joining node finds and verifies the cluster.
#[derive(Clone, Debug)]
pub struct Discovery {
    pub token: Secret,
    /// `sha256:...` of the CA's public key.
    pub ca_cert_hash: String,
}

/// `init.yaml`: Init, Cluster, Kubelet and KubeProxy configuration. It holds the token, so its mode must be 0600.
pub fn init_file(place: Place<'_>, token: &Secret) -> Result<Secret, String> {
    // Without this token, kubeadm would create one that is valid for a day.
    let token = BootstrapToken {
        token: token.expose().into(),
        ttl: "20m0s",
        usages: ["signing", "authentication"],
        groups: ["system:bootstrappers:kubeadm:default-node-token"],
    };
    render_documents(place, vec![token], list_machine_sans(place)).map(Secret::new)
}

/// The configuration of a machine that has joined, from which kubeadm renders its components' settings. It holds no secret.
pub fn machine_file(place: Place<'_>) -> Result<String, String> {
    render_documents(place, vec![], list_machine_sans(place))
}

/// The configuration that the cluster stores for future machines. Its certificate SANs omit this machine's addresses.
pub fn cluster_file(place: Place<'_>) -> Result<String, String> {
    render_documents(place, vec![], list_sans(place.cluster, &[]))
}

/// The InitConfiguration alone, which has all that is particular to a machine.
pub fn init_document(place: Place<'_>, bootstrap_tokens: Vec<BootstrapToken>) -> Result<String, String> {
    let api = policy(place.cluster.kubernetes).kubeadm_api;
    let init = InitConfiguration {
        api_version: api.as_str(),
        kind: "InitConfiguration",
        bootstrap_tokens,
        local_api_endpoint: build_local_endpoint(place.machine),
        node_registration: build_registration(place, api),
        patches: locate_patches(place),
        timeouts: super::timeouts::all(place.cluster),
    };
    document("kubeadm/init.yaml.j2", &init)
}

fn render_documents(place: Place<'_>, bootstrap_tokens: Vec<BootstrapToken>, cert_sans: Vec<String>) -> Result<String, String> {
    let api = policy(place.cluster.kubernetes).kubeadm_api;
    let components = &place.cluster.components;
    let render_fields = |fields: Value| document("kubeadm/fields.yaml.j2", &fields);
    let documents = [
        init_document(place, bootstrap_tokens)?,
        document("kubeadm/cluster.yaml.j2", &cluster_configuration(place, api, cert_sans))?,
        render_fields(merge_settings(&build_kubelet_fields(place.cluster)?, &components.spelt_out().kubelet)?)?,
        render_fields(merge_settings(&kube_proxy_configuration(place.cluster), &components.kube_proxy)?)?,
    ];
    Ok(documents.join("---\n"))
}

/// `join.yaml`. It holds the token, so its mode must be 0600.
pub fn join_file(place: Place<'_>, discovery: &Discovery) -> Result<Secret, String> {
    let by = DiscoveryBy::BootstrapToken(TokenDiscovery {
        token: discovery.token.expose().into(),
        api_server_endpoint: control_plane_endpoint(place.cluster),
        ca_cert_hashes: vec![discovery.ca_cert_hash.clone()],
    });
    render_join(place, by)
}

/// `join.yaml` for a machine that finds the cluster and its own credential in this kubeconfig.
pub fn join_file_without_token(place: Place<'_>, kubeconfig: &str) -> Result<Secret, String> {
    render_join(place, DiscoveryBy::File { kube_config_path: kubeconfig.into() })
}

fn render_join(place: Place<'_>, by: DiscoveryBy) -> Result<Secret, String> {
    let api = policy(place.cluster.kubernetes).kubeadm_api;
    let join = JoinConfiguration {
        api_version: api.as_str(),
        kind: "JoinConfiguration",
        discovery: JoinDiscovery { by, timeout: super::timeouts::discovery(place.cluster) },
        node_registration: build_registration(place, api),
        control_plane: place
            .group
            .role
            .serves_api()
            .then(|| JoinControlPlane { local_api_endpoint: build_local_endpoint(place.machine) }),
        patches: locate_patches(place),
        timeouts: super::timeouts::all(place.cluster),
    };
    document("kubeadm/join.yaml.j2", &join).map(Secret::new)
}

/// Returns `defaults` with the user's fields merged over them.
fn merge_settings(defaults: &impl serde::Serialize, overrides: &Fields) -> Result<Value, String> {
    let mut value = serde_json::to_value(defaults).map_err(|error| error.to_string())?;
    if let Some(fields) = value.as_object_mut() {
        lay_over(fields, overrides);
    }
    Ok(value)
}

fn locate_patches(place: Place<'_>) -> Option<Patches> {
    patches::has_any(place).then(|| Patches { directory: patches::folder() })
}

/// `HOST:PORT` at which nodes reach the API.
pub fn control_plane_endpoint(cluster: &Cluster) -> String {
    format!("{}:{API_PORT}", cluster.api_internal_name())
}

/// The API server of this machine, whatever the endpoint's name leads to.
pub fn own_server(machine: &Machine) -> String {
    format!("https://{}:{API_PORT}", machine.private_address)
}

/// The client URLs of the etcd members at these addresses.
pub fn etcd_urls(addresses: &[String]) -> Vec<String> {
    addresses.iter().map(|address| format!("https://{address}:2379")).collect()
}

fn build_local_endpoint(machine: &Machine) -> LocalApiEndpoint {
    LocalApiEndpoint { advertise_address: machine.private_address.clone(), bind_port: API_PORT }
}

/// Taints are set at registration, so that no pod slips onto the node before; labels that a kubelet may not give itself come later.
fn build_registration(place: Place<'_>, api: KubeadmApi) -> NodeRegistration {
    let taints = place.group.marks().taints;
    let reserved = place.group.is_reserved().then(Taint::control_plane);
    let wanted = reserved.iter().chain(&taints).map(|taint| NodeTaint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint.effect.as_str().into(),
    });
    let mut args = vec![("node-ip", crate::recipe::ipv6::show_node_addresses(place))];
    let Machine { instance, zone, .. } = place.machine;
    match place.group.machines {
        Machines::Instances { .. } | Machines::AutoScaling { .. } if instance.starts_with("i-") || instance.starts_with('<') => {
            args.push(("provider-id", format!("aws:///{zone}/{instance}")));
        }
        Machines::Instances { .. } | Machines::AutoScaling { .. } | Machines::Hosts(_) => {}
    }
    let ignored = place.cluster.components.ignore_preflight_errors.iter().chain(&place.group.settings.ignore_preflight_errors);
    let ignored: std::collections::BTreeSet<String> = ignored.cloned().collect();
    NodeRegistration {
        name: place.machine.node.clone(),
        cri_socket: crate::recipe::runtime::socket(place.group),
        image_pull_policy: "IfNotPresent",
        taints: wanted.collect(),
        kubelet_extra_args: ExtraArgs::new(api, args, &place.group.settings.kubelet_args),
        ignore_preflight_errors: ignored.into_iter().collect(),
    }
}

fn list_machine_sans(place: Place<'_>) -> Vec<String> {
    let addresses = std::iter::once(&place.machine.private_address).chain(&place.machine.public_address);
    list_sans(place.cluster, &Vec::from_iter(addresses))
}

/// The SANs of the API server's certificate, besides those that kubeadm adds itself (node name, service address, own address).
fn list_sans(cluster: &Cluster, addresses: &[&String]) -> Vec<String> {
    let mut names = vec![cluster.api_name(), cluster.api_internal_name()];
    for name in cluster.api.sans.iter().chain(addresses.iter().copied()) {
        if !names.contains(name) {
            names.push(name.clone());
        }
    }
    names.retain(|name| !name.is_empty());
    names
}

fn cluster_configuration(place: Place<'_>, api: KubeadmApi, cert_sans: Vec<String>) -> ClusterConfiguration {
    let no_profiling = || ("profiling", "false".to_string());
    let mut components = place.cluster.components.spelt_out();
    super::authentication::set_flag(place.cluster, &mut components.api_server.extra_args);
    components.api_server.extra_envs.extend(place.cluster.api_server_proxy());
    let wanted = |flags: Vec<(&'static str, _)>| Vec::from_iter(flags.into_iter().filter(|(name, _)| !components.omits(name)));
    let api_server_flags = wanted(api_server::flags(&components));
    // CIS 1.3.1, 1.3.2, 1.4.1.
    let controller_flags = wanted(vec![no_profiling(), ("terminated-pod-gc-threshold", "1000".into())]);
    ClusterConfiguration {
        api_version: api.as_str(),
        kind: "ClusterConfiguration",
        cluster_name: place.cluster.name.clone(),
        kubernetes_version: format!("v{}", place.cluster.kubernetes),
        // A worker has the CA's certificate without its key, which kubeadm would take for an external CA.
        certificates_dir: (place.group.role == Role::Node).then_some(NO_CERTIFICATES),
        control_plane_endpoint: control_plane_endpoint(place.cluster),
        image_repository: components.image_repository.clone(),
        networking: Networking {
            pod_subnet: show_pod_range(place.cluster),
            service_subnet: place.cluster.network.service_ranges().join(","),
            dns_domain: "cluster.local",
        },
        encryption_algorithm: (api == KubeadmApi::V1Beta4).then_some("ECDSA-P256"),
        api_server: ApiServer {
            timeout: super::timeouts::control_plane(place.cluster),
            cert_sans,
            component: Component::new(api, api_server_flags, api_server::volumes(&components), &components.api_server),
        },
        controller_manager: Component::new(api, controller_flags, vec![], &components.controller_manager),
        scheduler: Component::new(api, wanted(vec![no_profiling()]), vec![], &components.scheduler),
        proxy: (api == KubeadmApi::V1Beta4 && !place.cluster.network.kube_proxy).then_some(Disabled { disabled: true }),
        etcd: match place.group.role.serves_api() && place.cluster.has_etcd_apart() {
            true => Some(Etcd::External {
                endpoints: etcd_urls(&place.machine.peers.etcd),
                ca_file: "/etc/kubernetes/pki/etcd/ca.crt",
                cert_file: "/etc/kubernetes/pki/apiserver-etcd-client.crt",
                key_file: "/etc/kubernetes/pki/apiserver-etcd-client.key",
            }),
            false => Etcd::of(api, &components.etcd),
        },
    }
}

fn show_pod_range(cluster: &Cluster) -> String {
    if cluster.components.without_node_cidrs { String::new() } else { cluster.network.pod_ranges().join(",") }
}

fn build_kubelet_fields(cluster: &Cluster) -> Result<Value, String> {
    let mut value = serde_json::to_value(kubelet_configuration()).map_err(|error| error.to_string())?;
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|name, _| !cluster.components.omits(name));
    }
    Ok(value)
}

fn kubelet_configuration() -> KubeletConfiguration {
    KubeletConfiguration {
        api_version: "kubelet.config.k8s.io/v1beta1",
        kind: "KubeletConfiguration",
        cgroup_driver: "systemd",
        authentication: KubeletAuthentication {
            anonymous: Enabled { enabled: false },
            webhook: Enabled { enabled: true },
            x509: X509 { client_ca_file: CA_FILE },
        },
        authorization: KubeletAuthorization { mode: "Webhook" },
        read_only_port: 0,
        rotate_certificates: true,
        seccomp_default: true,
        pod_pids_limit: 4096,
        streaming_connection_idle_timeout: "5m0s",
        tls_cipher_suites: CIPHERS,
        tls_min_version: "VersionTLS12",
    }
}

fn kube_proxy_configuration(cluster: &Cluster) -> KubeProxyConfiguration {
    KubeProxyConfiguration {
        api_version: "kubeproxy.config.k8s.io/v1alpha1",
        kind: "KubeProxyConfiguration",
        cluster_cidr: show_pod_range(cluster),
        mode: "iptables",
        metrics_bind_address: "127.0.0.1:10249",
    }
}
