//! What cannot be adopted, and why.

use std::collections::{BTreeMap, BTreeSet};

use super::{KubeadmCluster, KubeadmMachine, join_names};
use crate::clean;
use crate::cluster::policy::{EtcdVersion, etcd_version};
use crate::cluster::{KubernetesVersion, policy};
use crate::diagnostic::Diagnostic;
use crate::import::Imported;
use crate::inspect::kubeadm::{
    API_SERVER, COMPONENTS, CONTROLLER_MANAGER, KUBELET_CONFIG, KubeadmHost, MANIFESTS, parse_yaml, text,
};
use crate::spec::Code;

const MOVE: &str = "create a new cluster with kubewright, and move the workloads there";
const MANAGED: &str = "the provider runs the control plane of a managed cluster, and keeps its keys";
const OWN_LAYOUT: &str = "its programs, keys and etcd are not where plain kubeadm has them";

/// A path that only this installer makes, its name, and why its clusters are refused.
const INSTALLERS: [(&str, &str, &str); 12] = [
    ("/var/lib/rancher/k3s/agent", "k3s", OWN_LAYOUT),
    ("/var/lib/rancher/rke2/agent", "RKE2", OWN_LAYOUT),
    ("/var/lib/k0s", "k0s", OWN_LAYOUT),
    ("/var/snap/microk8s/current", "MicroK8s", OWN_LAYOUT),
    ("/var/lib/minikube", "minikube", OWN_LAYOUT),
    ("/etc/machine-config-daemon", "OpenShift", OWN_LAYOUT),
    ("/opt/kops", "kops", OWN_LAYOUT),
    ("/etc/kubernetes/kubelet.env", "kubespray", OWN_LAYOUT),
    ("/etc/kubernetes/ssl/ca.crt", "kubespray", OWN_LAYOUT),
    ("/etc/eks", "Amazon EKS", MANAGED),
    ("/home/kubernetes/bin", "GKE", MANAGED),
    ("/etc/kubernetes/azure.json", "AKS", MANAGED),
];

/// Flags that kubewright's own steps rely on: the component, the flag and its value.
const FIXED_FLAGS: [(&str, &str, &str); 7] = [
    (API_SERVER, "secure-port", "6443"),
    (API_SERVER, "client-ca-file", "/etc/kubernetes/pki/ca.crt"),
    (API_SERVER, "service-account-signing-key-file", "/etc/kubernetes/pki/sa.key"),
    (API_SERVER, "tls-cert-file", "/etc/kubernetes/pki/apiserver.crt"),
    (API_SERVER, "etcd-cafile", "/etc/kubernetes/pki/etcd/ca.crt"),
    ("etcd", "trusted-ca-file", "/etc/kubernetes/pki/etcd/ca.crt"),
    ("etcd", "data-dir", "/var/lib/etcd"),
];

fn refuse(what: impl AsRef<str>, why: &str, next: &str) -> Diagnostic {
    Diagnostic::new(clean::line(what.as_ref())).row("why", why).next(next)
}

/// Hosts may belong to the kubewright cluster with `own_identity`, whose adoption is being continued.
pub fn list_refusals(cluster: &KubeadmCluster, own_identity: Option<&str>) -> Vec<Diagnostic> {
    let strangers = check_each(cluster, |machine| Vec::from_iter(check_installer(&machine.read, own_identity)));
    if !strangers.is_empty() {
        return strangers;
    }
    let mut all = check_each(cluster, |machine| [check_control_plane(machine), check_kubelet(&machine.read)].concat());
    if cluster.control_planes().next().is_none() {
        let server = clean::line(cluster.machines.first().map_or("", |machine| machine.read.server()));
        let why = format!("the kubelet uses the API at {server}; a managed control plane cannot be adopted");
        all.push(refuse("none of the hosts is a control-plane node", &why, "name a control-plane node"));
    }
    all.extend(check_agreement(cluster));
    all.extend(refuse_shared_addresses(cluster));
    all
}

fn refuse_shared_addresses(cluster: &KubeadmCluster) -> Vec<Diagnostic> {
    let mut names = std::collections::BTreeMap::<&str, Vec<&str>>::new();
    for (name, node) in cluster.nodes.iter().flatten() {
        let mut addresses = node.pointer("/status/addresses").and_then(|list| list.as_array()).into_iter().flatten();
        if let Some(address) = addresses.find(|one| one["type"] == "InternalIP").and_then(|one| one["address"].as_str()) {
            names.entry(address).or_default().push(name);
        }
    }
    let why = "a kubelet takes the address of the default route, which hosts with NAT may share";
    let next = "on each host, add --node-ip=ADDRESS to KUBELET_EXTRA_ARGS in /etc/default/kubelet, and restart the kubelet; \
                delete a Node whose host is gone";
    let shared = names.into_iter().filter(|(_, names)| names.len() > 1);
    shared
        .map(|(address, names)| refuse(format!("the Nodes {} share the address {address}", names.join(", ")), why, next))
        .collect()
}

/// The errors of an imported spec that no edit can fix, because `adopt` would demand the cluster's own value back.
pub fn list_unloadable(imported: &Imported) -> Vec<Diagnostic> {
    let explain = |(code, message): &(Code, String)| {
        let next = match code {
            Code::Cidr | Code::CidrSize | Code::CidrOverlap => format!("a running cluster keeps its ranges, so {MOVE}"),
            Code::Quorum => "remove control-plane nodes with kubeadm first".into(),
            // A shorter name of the group fixes that one.
            Code::Host if !message.contains("names of group and host") => {
                "reset that node, and join it again with kubeadm under another name or address".into()
            }
            _ => return None,
        };
        Some(refuse("the cluster cannot be adopted, because no spec can describe it", message, &next))
    };
    imported.errors.iter().filter_map(explain).collect()
}

/// A reason that several hosts share is given once.
fn check_each(cluster: &KubeadmCluster, check: impl Fn(&KubeadmMachine) -> Vec<Diagnostic>) -> Vec<Diagnostic> {
    let mut found = BTreeMap::<String, (Diagnostic, Vec<&str>)>::new();
    for machine in &cluster.machines {
        let name = if machine.name.is_empty() { &machine.host.ssh.address } else { &machine.name };
        for refusal in check(machine) {
            found.entry(refusal.what.clone()).or_insert((refusal, vec![])).1.push(name);
        }
    }
    let name_hosts = |(refusal, hosts): (Diagnostic, Vec<&str>)| Diagnostic {
        what: format!("{}: {}", join_names(&hosts), refusal.what),
        ..refusal
    };
    found.into_values().map(name_hosts).collect()
}

fn check_installer(host: &KubeadmHost, own_identity: Option<&str>) -> Option<Diagnostic> {
    if !host.owner().is_empty() && Some(host.owner()) != own_identity {
        let next = "name its state store with --state; if that is lost, see `recover` in docs/recovery.md";
        return Some(refuse("kubewright already manages this cluster", "two states would undo each other's changes", next));
    }
    // A node of kubeadm may have leftovers of an earlier installer. Only kubespray runs kubeadm itself.
    let has_joined = !host.server().is_empty() && host.file(KUBELET_CONFIG).is_some();
    let installer = INSTALLERS.iter().find(|(path, name, _)| host.has_path(path) && (!has_joined || *name == "kubespray"));
    if let Some((path, name, why)) = installer {
        return Some(refuse(format!("a cluster of {name} cannot be adopted"), &format!("{path} exists; {why}"), MOVE));
    }
    let why = format!("/etc/kubernetes/kubelet.conf or {KUBELET_CONFIG} is missing");
    (!has_joined).then(|| refuse("this is not a node of a kubeadm cluster", &why, "name only hosts that have joined the cluster"))
}

fn check_control_plane(machine: &KubeadmMachine) -> Vec<Diagnostic> {
    let host = &machine.read;
    if !host.is_control_plane() {
        return vec![];
    }
    if host.file(&format!("{MANIFESTS}etcd.yaml")).is_none() {
        return vec![refuse("etcd is external", "only etcd that kubeadm runs on the control-plane nodes can be adopted", MOVE)];
    }
    if let Some(name) = COMPONENTS.into_iter().find(|name| host.container(name)["command"][0] != *name) {
        let why = format!("it is missing, is not YAML, or has no container that runs {name} directly");
        return vec![refuse(format!("{MANIFESTS}{name}.yaml cannot be read"), &why, "correct the file")];
    }
    let mut all = [check_keys(host), check_flags(machine)].concat();
    all.extend(check_encryption(host));
    all.extend(check_etcd_version(host));
    for (path, content) in host.files_below(MANIFESTS) {
        if COMPONENTS.iter().any(|name| path == format!("{MANIFESTS}{name}.yaml")) {
            continue;
        }
        if parse_yaml(content).is_some_and(|pod| COMPONENTS.contains(&text(&pod["metadata"]["name"]))) {
            let what = format!("{path} is a second manifest of a control-plane component");
            all.push(refuse(what, "the kubelet may run either of them", "move it out of that directory"));
        }
    }
    if !host.has_path("/etc/kubernetes/admin.conf") {
        let what = "/etc/kubernetes/admin.conf is missing";
        all.push(refuse(what, "kubewright uses it on each control-plane node", "copy it from another one"));
    }
    all
}

fn check_keys(host: &KubeadmHost) -> Vec<Diagnostic> {
    let keys =
        [("ca", "the CA"), ("etcd/ca", "etcd's CA"), ("front-proxy-ca", "the front proxy's CA"), ("sa", "service accounts")];
    let mut all = vec![];
    for (name, owner) in keys {
        let path = format!("/etc/kubernetes/pki/{name}.key");
        if !host.has_path(&path) {
            let why = "kubewright needs it to add nodes and to renew certificates, so an external CA cannot be adopted";
            all.push(refuse(format!("the key of {owner} is missing"), why, &format!("copy the key to {path}")));
        }
    }
    all
}

fn check_flags(machine: &KubeadmMachine) -> Vec<Diagnostic> {
    let host = &machine.read;
    let mut all = vec![];
    for (component, flag, wanted) in FIXED_FLAGS.into_iter().chain([("etcd", "name", machine.name.as_str())]) {
        let value = host.flag(component, flag).unwrap_or_default();
        // After a restore by hand, often only the volume leads elsewhere.
        let on_host = host.host_path(component, &value).filter(|_| value == wanted).unwrap_or(value);
        if on_host != wanted {
            let what = format!("{component} uses {on_host:?} for --{flag}, not {wanted}");
            all.push(refuse(what, "upgrades, renewals and restores rely on kubeadm's default", "change it to the default first"));
        }
    }
    if host.flag(API_SERVER, "bind-address").is_some_and(|address| !["0.0.0.0", "::"].contains(&address.as_str())) {
        all.push(refuse(
            "the API server listens on one address only",
            "kubewright also asks it at 127.0.0.1",
            "remove --bind-address from its manifest",
        ));
    }
    if host.version(API_SERVER).is_none() {
        all.push(refuse(
            "the API server's image has no release as its tag",
            "the spec needs a version",
            "use an image of a release",
        ));
    }
    let ranges =
        [(API_SERVER, "service-cluster-ip-range"), (API_SERVER, "advertise-address"), (CONTROLLER_MANAGER, "cluster-cidr")];
    if ranges.iter().filter_map(|(component, flag)| host.flag(component, flag)).any(|range| range.contains(':')) {
        all.push(refuse("the cluster uses IPv6 or dual stack", "kubewright adopts only IPv4 clusters", MOVE));
    }
    all
}

/// The first update keeps etcd's image, under the flags and probes that kubeadm writes for its own.
fn check_etcd_version(host: &KubeadmHost) -> Option<Diagnostic> {
    /// From this minor on, kubeadm probes `/livez` and `/readyz`, which etcd has from this release on.
    const NEW_PROBES: (u32, EtcdVersion) = (31, (3, 5, 11));
    let kubernetes = host.version(API_SERVER).filter(|version| KubernetesVersion::SUPPORTED_MINORS.contains(&version.minor))?;
    let (_, tag) = text(&host.container("etcd")["image"]).split('@').next()?.rsplit_once(':')?;
    let expected = policy(kubernetes).etcd;
    let (has, wanted) = (etcd_version(tag.trim_start_matches('v'))?, etcd_version(expected)?);
    if has.1 == wanted.1 && (kubernetes.minor < NEW_PROBES.0 || has >= NEW_PROBES.1) {
        return None;
    }
    let next = match has > wanted {
        true => "upgrade Kubernetes with kubeadm first, to a minor that has this etcd",
        false => {
            "remove etcd's imageTag from the ConfigMap kubeadm-config, and repeat `kubeadm upgrade` with --etcd-upgrade=true"
        }
    };
    let why = format!("kubeadm writes the flags and probes of etcd {expected}, with which this one may not stay up");
    Some(refuse(format!("etcd {tag} does not suit Kubernetes {kubernetes}"), &why, next))
}

fn check_encryption(host: &KubeadmHost) -> Option<Diagnostic> {
    let path = host.flag(API_SERVER, "encryption-provider-config").filter(|path| !path.is_empty())?;
    let providers: Vec<&str> = host.fact("encryption").lines().skip(1).collect();
    if providers.is_empty() {
        let what = format!("the encryption configuration {path} cannot be read");
        return Some(refuse(what, "without its keys, Secrets would be lost", "restore the file, or its volume in the manifest"));
    }
    let why = "the state store cannot hold its key, so new control-plane nodes and restores could not read Secrets";
    let next = "rewrite all Secrets with the provider secretbox, and then remove the KMS provider";
    providers.contains(&"kms").then(|| refuse("Secrets are encrypted by a KMS provider", why, next))
}

fn check_kubelet(host: &KubeadmHost) -> Vec<Diagnostic> {
    if !host.kubelet_config().is_object() {
        return vec![refuse(format!("{KUBELET_CONFIG} cannot be read"), "it is not YAML", "correct the file")];
    }
    let mut all = vec![];
    if let Some(path) = host.kubelet_flags().get("config").filter(|path| *path != KUBELET_CONFIG) {
        let next = format!("move its settings to {KUBELET_CONFIG}");
        all.push(refuse(format!("the kubelet reads {path}"), "kubeadm does not write that file", &next));
    }
    if host.kubelet_setting("cgroup-driver", "cgroupDriver") != "systemd" || super::containerd::uses_cgroupfs(host) {
        let why = "kubewright uses the systemd driver, and a change restarts every pod";
        let next = "drain each node, and change its kubelet and its container runtime to the systemd driver";
        all.push(refuse("the kubelet or containerd uses the cgroupfs driver", why, next));
    }
    let domain = host.kubelet_setting("cluster-domain", "clusterDomain");
    if domain != "cluster.local" {
        all.push(refuse(format!("the DNS domain is {domain:?}"), "kubewright supports only cluster.local", MOVE));
    }
    if host.runtime().is_none() {
        let why = "kubewright knows containerd, CRI-O and cri-dockerd, each at its default socket";
        all.push(refuse("the container runtime is not known", why, "change the node to one of them"));
    }
    if !["/usr/bin/kubelet", "/bin/kubelet", "/usr/sbin/kubelet"].contains(&host.fact("kubelet_path")) {
        let what = format!("the kubelet is {:?}, not /usr/bin/kubelet", host.fact("kubelet_path"));
        all.push(refuse(
            what,
            "an upgrade would not replace it",
            "move kubelet, kubeadm and kubectl to /usr/bin, and correct the kubelet's unit",
        ));
    }
    if host.fact("kubectl_path").is_empty() {
        all.push(refuse("kubectl is missing", "kubewright uses it on every node", "install it in the kubelet's version"));
    }
    if host.kubelet_version().is_none() {
        let what = format!("`kubelet --version` reports {:?}", host.fact("kubelet_version"));
        all.push(refuse(what, "only releases of upstream Kubernetes can be adopted", "install the community's packages"));
    }
    all
}

/// The names of the hosts, by the values that they have.
fn group_hosts<T: IntoIterator<Item: Ord>>(
    cluster: &KubeadmCluster,
    read: impl Fn(&KubeadmMachine) -> T,
) -> BTreeMap<T::Item, Vec<&str>> {
    let mut groups = BTreeMap::<_, Vec<&str>>::new();
    for machine in &cluster.machines {
        for value in read(machine) {
            let hosts = groups.entry(value).or_default();
            hosts.push(&machine.name);
            hosts.dedup();
        }
    }
    groups
}

fn check_agreement(cluster: &KubeadmCluster) -> Vec<Diagnostic> {
    let mut all = Vec::from_iter(check_minors(cluster));
    let cas = group_hosts(cluster, |machine| [machine.read.ca_cert().trim().to_owned()]);
    let keys =
        group_hosts(cluster, |machine| machine.read.is_control_plane().then(|| machine.read.fact("encryption").to_owned()));
    for (groups, what, next) in [
        (cas, "the hosts trust different CAs", "name the hosts of one cluster, and finish any rotation of its CA"),
        (
            keys,
            "the API servers have different encryption configurations",
            "give all the same file, with every key that is in use",
        ),
    ] {
        if groups.len() > 1 {
            let sides = Vec::from_iter(groups.values().map(|hosts| join_names(hosts)));
            all.push(refuse(what, &format!("these differ: {}", sides.join("; ")), next));
        }
    }
    let mut names = BTreeSet::new();
    if let Some(twice) = cluster.machines.iter().find(|machine| !names.insert(&machine.name)) {
        all.push(refuse(
            format!("two of the hosts are the Node {}", twice.name),
            "two addresses lead to one machine",
            "name it once",
        ));
    }
    let is_deleted = |name: &&String| cluster.nodes.as_ref().is_some_and(|nodes| !nodes.contains_key(*name));
    let deleted = Vec::from_iter(cluster.machines.iter().map(|machine| &machine.name).filter(is_deleted));
    if !deleted.is_empty() {
        let what = format!("{}: the cluster has no such Node", join_names(&deleted));
        all.push(refuse(what, "it was deleted, or belongs to another cluster", "leave that host out"));
    }
    all
}

fn check_minors(cluster: &KubeadmCluster) -> Option<Diagnostic> {
    let minors = group_hosts(cluster, |machine| {
        let running =
            text(&cluster.node(&machine.name)["status"]["nodeInfo"]["kubeletVersion"]).trim_start_matches('v').parse().ok();
        let pods = [API_SERVER, CONTROLLER_MANAGER, "kube-scheduler"].map(|name| machine.read.version(name));
        pods.into_iter().chain([machine.read.kubelet_version(), running]).flatten().map(|version| version.minor)
    });
    if minors.len() > 1 {
        let each = Vec::from_iter(minors.iter().map(|(minor, hosts)| format!("1.{minor} on {}", join_names(hosts))));
        return Some(refuse("the cluster runs mixed minors of Kubernetes", &each.join("; "), "finish the upgrade with kubeadm"));
    }
    let supported = KubernetesVersion::SUPPORTED_MINORS;
    let minor = minors.keys().find(|minor| !supported.contains(minor))?;
    let why = format!("kubewright supports 1.{} to 1.{}", supported.start(), supported.end());
    let next = if minor < supported.start() { "upgrade the cluster with kubeadm first" } else { "use a newer kubewright" };
    Some(refuse(format!("Kubernetes 1.{minor} is not supported"), &why, next))
}
