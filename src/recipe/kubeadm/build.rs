//! From cluster and machine to kubeadm's files.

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

/// A folder that is not there.
const NO_CERTIFICATES: &str = "/etc/kubernetes/kubewright/no-certificates";

/// A machine in its place.
#[derive(Clone, Copy, Debug)]
pub struct Place<'a> {
    pub cluster: &'a Cluster,
    pub group: &'a InstanceGroup,
    pub machine: &'a Machine,
}

/// How a joining node finds and proves the cluster.
#[derive(Clone, Debug)]
pub struct Discovery {
    pub token: Secret,
    /// `sha256:...` of the CA's public key.
    pub ca_cert_hash: String,
}

/// `init.yaml`: Init, Cluster, Kubelet and KubeProxy configuration. Holds the token: for a file of mode 0600.
pub fn init_file(place: Place<'_>, token: &Secret) -> Result<Secret, String> {
    // Without one of ours kubeadm makes a token that lives for a day.
    let token = BootstrapToken {
        token: token.expose().into(),
        ttl: "20m0s",
        usages: ["signing", "authentication"],
        groups: ["system:bootstrappers:kubeadm:default-node-token"],
    };
    documents(place, vec![token], cert_sans(place, true)).map(Secret::new)
}

/// The same of a machine that has joined, from which kubeadm renders what its components are told. It holds no secret.
pub fn machine_file(place: Place<'_>) -> Result<String, String> {
    documents(place, vec![], cert_sans(place, true))
}

/// The same as the cluster keeps it, for machines to come: without the addresses of this one.
pub fn cluster_file(place: Place<'_>) -> Result<String, String> {
    documents(place, vec![], cert_sans(place, false))
}

/// The InitConfiguration alone, which has all that is particular to a machine.
pub fn init_document(place: Place<'_>, bootstrap_tokens: Vec<BootstrapToken>) -> Result<String, String> {
    let api = policy(place.cluster.kubernetes).kubeadm_api;
    let init = InitConfiguration {
        api_version: api.as_str(),
        kind: "InitConfiguration",
        bootstrap_tokens,
        local_api_endpoint: endpoint(place.machine),
        node_registration: registration(place, api),
        patches: patches_of(place),
        timeouts: super::timeouts::all(place.cluster),
    };
    document("kubeadm/init.yaml.j2", &init)
}

fn documents(place: Place<'_>, bootstrap_tokens: Vec<BootstrapToken>, cert_sans: Vec<String>) -> Result<String, String> {
    let api = policy(place.cluster.kubernetes).kubeadm_api;
    let documents = [
        init_document(place, bootstrap_tokens)?,
        document("kubeadm/cluster.yaml.j2", &cluster_configuration(place, api, cert_sans))?,
        document(
            "kubeadm/fields.yaml.j2",
            &with_settings(&build_kubelet_fields(place.cluster)?, &place.cluster.components.spelt_out().kubelet)?,
        )?,
        document(
            "kubeadm/fields.yaml.j2",
            &with_settings(&kube_proxy_configuration(place.cluster), &place.cluster.components.kube_proxy)?,
        )?,
    ];
    Ok(documents.join("---\n"))
}

/// `join.yaml`. Holds the token: for a file of mode 0600.
pub fn join_file(place: Place<'_>, discovery: &Discovery) -> Result<Secret, String> {
    let by = DiscoveryBy::BootstrapToken(TokenDiscovery {
        token: discovery.token.expose().into(),
        api_server_endpoint: control_plane_endpoint(place.cluster),
        ca_cert_hashes: vec![discovery.ca_cert_hash.clone()],
    });
    join_by(place, by)
}

/// The same of a machine that finds the cluster, and its own credential, in this kubeconfig.
pub fn join_file_without_token(place: Place<'_>, kubeconfig: &str) -> Result<Secret, String> {
    join_by(place, DiscoveryBy::File { kube_config_path: kubeconfig.into() })
}

fn join_by(place: Place<'_>, by: DiscoveryBy) -> Result<Secret, String> {
    let api = policy(place.cluster.kubernetes).kubeadm_api;
    let join = JoinConfiguration {
        api_version: api.as_str(),
        kind: "JoinConfiguration",
        discovery: JoinDiscovery { by, timeout: super::timeouts::discovery(place.cluster) },
        node_registration: registration(place, api),
        control_plane: place.group.role.serves_api().then(|| JoinControlPlane { local_api_endpoint: endpoint(place.machine) }),
        patches: patches_of(place),
        timeouts: super::timeouts::all(place.cluster),
    };
    document("kubeadm/join.yaml.j2", &join).map(Secret::new)
}

/// Ours, with the user's fields laid over them.
fn with_settings(ours: &impl serde::Serialize, theirs: &Fields) -> Result<Value, String> {
    let mut value = serde_json::to_value(ours).map_err(|error| error.to_string())?;
    if let Some(fields) = value.as_object_mut() {
        lay_over(fields, theirs);
    }
    Ok(value)
}

fn patches_of(place: Place<'_>) -> Option<Patches> {
    patches::has_any(place).then(|| Patches { directory: patches::folder() })
}

/// Host and port.
pub fn control_plane_endpoint(cluster: &Cluster) -> String {
    format!("{}:{API_PORT}", cluster.api_internal_name())
}

/// The API server of this machine, whatever the endpoint's name leads to.
pub fn own_server(machine: &Machine) -> String {
    format!("https://{}:{API_PORT}", machine.private_address)
}

/// Where clients reach the members at these addresses.
pub fn etcd_urls(addresses: &[String]) -> Vec<String> {
    addresses.iter().map(|address| format!("https://{address}:2379")).collect()
}

fn endpoint(machine: &Machine) -> LocalApiEndpoint {
    LocalApiEndpoint { advertise_address: machine.private_address.clone(), bind_port: API_PORT }
}

/// Taints are set at registration, so that no pod slips onto the node before; labels that a kubelet may not give itself come later.
fn registration(place: Place<'_>, api: KubeadmApi) -> NodeRegistration {
    let taints = place.group.marks().taints;
    let reserved = place.group.is_reserved().then(Taint::control_plane);
    let wanted = reserved.iter().chain(&taints).map(|taint| NodeTaint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint.effect.as_str().into(),
    });
    let mut args = vec![("node-ip", crate::recipe::ipv6::show_node_addresses(place))];
    match place.group.machines {
        Machines::Instances { .. } | Machines::AutoScaling { .. }
            if place.machine.instance.starts_with("i-") || place.machine.instance.starts_with('<') =>
        {
            args.push(("provider-id", format!("aws:///{}/{}", place.machine.zone, place.machine.instance)));
        }
        Machines::Instances { .. } | Machines::AutoScaling { .. } | Machines::Hosts(_) => {}
    }
    let ignored: std::collections::BTreeSet<String> = place
        .cluster
        .components
        .ignore_preflight_errors
        .iter()
        .chain(&place.group.settings.ignore_preflight_errors)
        .cloned()
        .collect();
    NodeRegistration {
        name: place.machine.node.clone(),
        cri_socket: crate::recipe::runtime::socket(place.group),
        image_pull_policy: "IfNotPresent",
        taints: wanted.collect(),
        kubelet_extra_args: ExtraArgs::new(api, args, &place.group.settings.kubelet_args),
        ignore_preflight_errors: ignored.into_iter().collect(),
    }
}

/// Names and addresses of the API server's certificate beside those that kubeadm adds itself (node name, service address, own address).
fn cert_sans(place: Place<'_>, own: bool) -> Vec<String> {
    let mut names = vec![place.cluster.api_name(), place.cluster.api_internal_name()];
    let addresses = std::iter::once(&place.machine.private_address).chain(&place.machine.public_address);
    for name in place.cluster.api.sans.iter().chain(addresses.filter(|_| own)) {
        if !names.contains(name) {
            names.push(name.clone());
        }
    }
    names.retain(|name| !name.is_empty());
    names
}

fn cluster_configuration(place: Place<'_>, api: KubeadmApi, cert_sans: Vec<String>) -> ClusterConfiguration {
    let off = || ("profiling", "false".to_string());
    let mut components = place.cluster.components.spelt_out();
    super::authentication::set_flag(place.cluster, &mut components.api_server.extra_args);
    components.api_server.extra_envs.extend(place.cluster.api_server_proxy());
    let wanted =
        |flags: Vec<(&'static str, String)>| Vec::from_iter(flags.into_iter().filter(|(name, _)| !components.omits(name)));
    ClusterConfiguration {
        api_version: api.as_str(),
        kind: "ClusterConfiguration",
        cluster_name: place.cluster.name.clone(),
        kubernetes_version: format!("v{}", place.cluster.kubernetes),
        // A node has the authority's certificate without its key, which kubeadm would take for an authority of somebody else's.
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
            component: Component::new(
                api,
                wanted(api_server::flags(&components)),
                api_server::volumes(&components),
                &components.api_server,
            ),
        },
        // CIS 1.3.1, 1.3.2, 1.4.1.
        controller_manager: Component::new(
            api,
            wanted(vec![off(), ("terminated-pod-gc-threshold", "1000".into())]),
            vec![],
            &components.controller_manager,
        ),
        scheduler: Component::new(api, wanted(vec![off()]), vec![], &components.scheduler),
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
