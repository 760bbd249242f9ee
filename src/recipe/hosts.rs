//! Steps of a machine that stays: a host is claimed, refreshed and reset, and any machine is patched.

use std::collections::BTreeSet;

use serde_json::json;

use super::kubeadm::{Place, own_server};
use super::runtime::{InstalledRelease, upstream};
use super::settings::configure;
use super::steps::{List, MINUTE, Work, body, identity};
use super::system::system;
use super::template::render;
use super::{Bundle, Fleet, members};
use crate::cluster::{Cluster, Cni, Role};
use crate::pki::Pki;

/// What steps, kubeadm, the kubelet and pod networks write. A reset makes each what it was.
const PATHS: &str = "/etc/kubernetes /etc/cni /etc/crictl.yaml /etc/containerd/config.toml /etc/containerd/certs.d \
    /etc/modules-load.d/kubewright.conf /etc/sysctl.d/99-kubewright.conf /etc/sysctl.d/99-zzz-override_cilium.conf \
    /etc/systemd/system/kubelet.service.d /etc/systemd/system/containerd.service.d/20-kubewright.conf \
    /etc/apt/sources.list.d/kubernetes.list /etc/apt/keyrings/kubernetes.gpg /opt/cni /opt/containerd /usr/local/lib/kubewright /usr/libexec/kubernetes \
    /var/lib/kubelet /var/lib/etcd /var/lib/cni /var/lib/calico /var/log/pods /var/log/containers /var/log/kubernetes /var/log/calico \
    /run/flannel /run/calico /run/nodeagent /run/cilium /.kube /etc/sysctl.d/99-kubewright-ipv6.conf \
    /etc/sysctl.d/99-kubewright-apparmor.conf";

/// What steps, the kubelet, kube-proxy, Calico and Cilium set.
const SYSCTLS: &str = "net.ipv4.ip_forward net.ipv4.conf.all.route_localnet net.bridge.bridge-nf-call-iptables \
    net.bridge.bridge-nf-call-ip6tables fs.inotify.max_user_instances fs.inotify.max_user_watches vm.overcommit_memory vm.panic_on_oom \
    kernel.panic kernel.panic_on_oops net.netfilter.nf_conntrack_max net.netfilter.nf_conntrack_tcp_timeout_established \
    net.netfilter.nf_conntrack_tcp_timeout_close_wait net.ipv4.conf.all.rp_filter net.ipv4.fib_multipath_use_neigh \
    kernel.timer_migration net.netfilter.nf_conntrack_acct kernel.apparmor_restrict_unprivileged_unconfined";

fn reset_program(cluster: &Cluster) -> Result<String, String> {
    Ok(super::steps::program(cluster, "/dev/null")? + &render("reset.sh.j2", json!({}))?)
}

pub(super) fn claim(list: &mut List, fleet: &Fleet, place: Place<'_>, bundle: Option<&Bundle>) -> Result<(), String> {
    let installed = |line: String| match line.split_once("  ")?.1.split('/').collect::<Vec<_>>().as_slice() {
        ["bin", name, ..] => Some(format!("/usr/bin/{name}")),
        ["systemd", name, ..] => Some(format!("/etc/systemd/system/{name}")),
        _ => None,
    };
    let bundled = bundle.into_iter().flat_map(|bundle| bundle.wanted(place.group.role)).filter_map(installed);
    let general = PATHS.split(' ').chain(super::runtime::setup(place.group.settings.runtime).paths.split_whitespace());
    let paths: BTreeSet<String> = general.chain(super::customization::PATHS).map(str::to_owned).chain(bundled).collect();
    let values = json!({
        "identity": identity(place.cluster, &fleet.pki)?, "uid": fleet.uid, "node": place.machine.node, "paths": paths,
        "sysctls": Vec::from_iter(SYSCTLS.split(' ')), "reset": reset_program(place.cluster)?,
    });
    list.add("claim", 5 * MINUTE, Work::Now(body("claim", values)?));
    Ok(())
}

pub(super) fn reset(list: &mut List, place: Place<'_>, pki: &Pki) -> Result<(), String> {
    let Place { cluster, machine, .. } = place;
    let values = json!({"identity": identity(cluster, pki)?, "node": machine.node, "reset": reset_program(cluster)?});
    list.named("reset", 15 * MINUTE, "sh /var/lib/kubewright/reset", Work::Reset(body("reset", values)?));
    Ok(())
}

/// Ends with the kubelet and the static pods on the new runtime.
pub(super) fn change_runtime(list: &mut List, place: Place<'_>, bundle: Option<&Bundle>) -> Result<(), String> {
    let Place { cluster, group, .. } = place;
    super::virtual_ip::hand_over(list, place)?;
    // Those of an earlier version know only containerd.
    super::timers::timers(list, cluster, group.role)?;
    upstream::upload_archives(list, cluster, group, bundle)?;
    super::system::runtime(list, cluster, group, InstalledRelease::Replaced)?;
    super::prepare::kubelet_and_images(list, place, bundle)?;
    list.add("resume-kubelet", 10 * MINUTE, Work::Now(super::runtime::script("resume-kubelet", cluster, group)?));
    static_pods_answer(list, place)
}

pub(super) fn refresh(list: &mut List, place: Place<'_>) -> Result<(), String> {
    super::virtual_ip::hand_over(list, place)?;
    list.0.extend(system(place.cluster, place.group)?);
    super::ipv6::prepare_machine(list, place)?;
    list.add("checkpoints", MINUTE, Work::Now(body("checkpoints", json!({}))?));
    configure(list, place)?;
    reboot(list, place)
}

pub(super) fn patch(list: &mut List, place: Place<'_>) -> Result<(), String> {
    super::virtual_ip::hand_over(list, place)?;
    list.add("patch", 60 * MINUTE, Work::Unit(body("patch", json!({}))?));
    reboot(list, place)
}

/// Only if the machine needs it. It is healthy afterwards.
fn reboot(list: &mut List, place: Place<'_>) -> Result<(), String> {
    list.add("reboot", 20 * MINUTE, Work::Reboot(body("reboot", json!({}))?));
    static_pods_answer(list, place)?;
    if place.group.role.joins() {
        list.add("ready", 10 * MINUTE, Work::Registered { ready: place.cluster.network.cni != Cni::None, version: None });
    }
    Ok(())
}

fn static_pods_answer(list: &mut List, place: Place<'_>) -> Result<(), String> {
    match place.group.role {
        Role::Etcd => members::ready(list, place)?,
        Role::ControlPlane => list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": own_server(place.machine)}))?)),
        Role::Node | Role::Bastion | Role::Runner => {}
    }
    Ok(())
}
