//! `kubewright render`: the files that bootstrap writes, per node, without touching anything.

use std::collections::BTreeMap;

use super::cni;
use super::kubeadm::{self, Discovery, Place};
use super::packages;
use super::runtime::{self, containerd};
use super::steps;
use super::{Fleet, Machine, addons};
use crate::cluster::{Cluster, Image, Machines, Packages, Runtime};
use crate::pki;
use crate::secret::Secret;

/// Files by path, `SLOT/etc/...`; what only AWS can say of a machine that is not there yet is a hole, `<instance id>`.
///
/// `ca_cert` is the cluster's CA if it was made already. No secret is ever part of the result: tokens are `<token>`.
pub fn render(cluster: &Cluster, machines: &[Machine], ca_cert: Option<&str>) -> Result<BTreeMap<String, Vec<u8>>, String> {
    let ca_cert_hash = match ca_cert {
        Some(cert) => pki::ca_cert_hash(cert)?,
        None => "<sha256 of the cluster's CA>".into(),
    };
    let mut files = BTreeMap::new();
    let mut first = true;
    for machine in machines {
        let Some(group) = cluster.group(&machine.group).filter(|group| group.role.has_kubelet()) else { continue };
        let mut put = |path: &str, text: &str| drop(files.insert(format!("{}/{path}", machine.slot), text.as_bytes().to_vec()));
        let machine = &with_holes(machine);
        let place = Place { cluster, group, machine };
        let control_plane = group.role.serves_api();
        if control_plane && cluster.has_authentication_file() {
            let unknown = crate::cluster::Federation { issuer: "<issuer of the account>".into(), ..Default::default() };
            let file = kubeadm::authentication::file(cluster, machine.federation.as_ref().unwrap_or(&unknown))?;
            put(file.path.trim_start_matches('/'), file.text.expose());
        }
        if control_plane && first {
            first = false;
            put("etc/kubernetes/kubewright/init.yaml", kubeadm::init_file(place, &steps::redacted())?.expose());
            for (name, text) in addons::rendered(cluster)? {
                put(&format!("var/lib/kubewright/addons/{name}"), &text);
            }
            for (name, text) in cni::files(cluster)? {
                put(&format!("{}/{name}", cni::FOLDER.trim_start_matches('/')), &text);
            }
        } else if !group.role.joins() {
            put("etc/kubernetes/kubewright/settings.yaml", &kubeadm::machine_file(place)?);
        } else {
            let discovery = Discovery { token: steps::redacted(), ca_cert_hash: ca_cert_hash.clone() };
            put("etc/kubernetes/kubewright/join.yaml", kubeadm::join_file(place, &discovery)?.expose());
        }
        put("etc/systemd/system/containerd.service.d/20-kubewright.conf", &containerd::containerd_limits());
        match group.machines {
            Machines::Instances { .. } | Machines::AutoScaling { .. } => {
                put("var/lib/cloud/instance/user-data.txt", &super::user_data(cluster, group)?)
            }
            Machines::Hosts(_) => {}
        }
        if group.settings.runtime.is_containerd() {
            let [version_2, version_3, version_4] =
                containerd::containerd_configs(cluster, &cluster.containerd(group), group.settings.gpu)?;
            if group.settings.runtime == Runtime::Containerd {
                put("etc/containerd/config.toml (containerd 1)", &version_2);
            }
            put("etc/containerd/config.toml (containerd 2)", &version_3);
            put("etc/containerd/config.toml (containerd 2.3 and newer)", &version_4);
        }
        for file in (runtime::setup(group.settings.runtime).files)(cluster)? {
            put(file.path.trim_start_matches('/'), file.text.expose());
        }
        put("etc/systemd/system/kubelet.service.d/10-kubeadm.conf", steps::KUBELET_DROP_IN);
        put("etc/systemd/system/kubelet.service.d/20-kubewright.conf", &steps::kubelet_order(group.settings.runtime));
        put("etc/modules-load.d/kubewright.conf", steps::MODULES);
        put("etc/sysctl.d/99-kubewright.conf", steps::SYSCTLS);
        for (path, text) in super::customization::rendered(place)? {
            put(path.trim_start_matches('/'), &text);
        }
        let mut hosts = steps::own_name(machine) + "\n";
        for file in kubeadm::patch_files(place)? {
            put(file.path.trim_start_matches('/'), file.text.expose());
        }
        if control_plane {
            let own = kubeadm::api_server_files(&pki::Keyring::of(Secret::new("<key>")))?;
            for file in own.into_iter().chain(kubeadm::component_files(cluster)) {
                put(file.path.trim_start_matches('/'), file.text.expose());
            }
            hosts += &(steps::endpoint(cluster, machine) + "\n");
        }
        hosts.extend(machine.peers.planes.iter().map(|address| format!("{address} {}\n", cluster.api_internal_name())));
        put("etc/hosts (added)", &hosts);
        let has_dnf = group.launch().is_some_and(|launch| matches!(launch.image, Image::Alias(alias) if alias.is_rpm()));
        if let (Packages::Apt { mirror, .. }, false) = (&cluster.packages, has_dnf) {
            put("etc/apt/sources.list.d/kubernetes.list", &packages::apt_source(cluster, mirror.as_deref()));
        }
    }
    Ok(files)
}

/// As [`render`], for all machines that exist.
pub fn render_fleet(fleet: &Fleet) -> Result<BTreeMap<String, Vec<u8>>, String> {
    let machines: Vec<Machine> = fleet.machines.values().cloned().collect();
    render(&fleet.cluster, &machines, Some(&fleet.pki.signers.ca_cert))
}

fn with_holes(machine: &Machine) -> Machine {
    let hole = |text: &str, hole: &str| if text.is_empty() { hole.to_string() } else { text.to_string() };
    Machine {
        node: hole(&machine.node, "<instance id>"),
        instance: hole(&machine.instance, "<instance id>"),
        private_address: hole(&machine.private_address, "<private address>"),
        ..machine.clone()
    }
}
