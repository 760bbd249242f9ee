//! The first update of an adopted cluster. Every host learns the API's internal name before any component is told to use it.

use crate::cluster::Role;
use crate::desired::settings::{Difference, is_lasting};
use crate::diagnostic::Diagnostic;
use crate::plan::action::Action;
use crate::plan::builder::Builder;
use crate::plan::nodes::task;
use crate::recorded::Migration;
use crate::suggestion::Suggest;
use crate::task::NodeTask;

/// Settings that a running cluster has to keep, by the start and the end of their keys, and what would happen otherwise.
const FIXED: [(&str, &[&str], &str); 8] = [
    (
        "kube-apiserver",
        &["--service-account-issuer", "--api-audiences", "--service-account-key-file", "--service-account-signing-key-file"],
        "existing service-account tokens would be rejected",
    ),
    ("kube-apiserver", &["--client-ca-file", "--tls-cert-file"], "existing kubeconfigs would stop working"),
    ("kube-apiserver", &["--etcd-prefix"], "API servers would not find the stored objects"),
    (
        "kube-controller-manager",
        &["--node-cidr-mask-size", "--node-cidr-mask-size-ipv4"],
        "the pod CIDRs of old and new nodes would overlap",
    ),
    (
        "etcd",
        &["--name", "--data-dir", "--initial-advertise-peer-urls", "etcd-data.hostPath.path"],
        "etcd would lose this member",
    ),
    (
        "containerd",
        &["containerd.root", "containerd.state", "containerd.snapshotter", "images.snapshotter"],
        "containerd would lose its containers",
    ),
    ("containerd", &["cni.conf_dir"], "new pods would get no network"),
    ("kubelet", &["kubelet.program", "--kubeconfig", "--config", "--cert-dir"], "the kubelet would not find its files"),
];

/// The differences of a host that no update may remove.
pub fn list_contradictions(slot: &str, differences: &[Difference]) -> Vec<Diagnostic> {
    let refuse = |change: &Difference| {
        let (why, next) = judge(change).or_else(|| judge_probe(change, differences))?;
        Some(Diagnostic::new(format!("host {slot}: the spec contradicts what runs there, and {why}: {change}")).next(next))
    };
    differences.iter().filter_map(refuse).collect()
}

/// What would happen, and what to do.
fn judge(change: &Difference) -> Option<(&'static str, &'static str)> {
    const KEEP: &str =
        "write the running value into the spec, as `import kubeadm` does; if the spec has no key for it, change the host";
    if change.component() == "certificate" {
        let advice = ("kubeconfigs with this name would stop working", "add it to api.sans; remove it after the first update");
        return change.is.is_none().then_some(advice);
    }
    if change.key == "kube-apiserver.--kubelet-certificate-authority" && change.was.is_none() {
        return Some((
            "API servers would refuse the kubelets",
            "set verify_kubelets = false in [hardening] until after the first update",
        ));
    }
    if is_lasting(&change.key.replace("kubelet.--", "kubelet_args.")) {
        return Some(("the kubelet would not start with its running pods", KEEP));
    }
    let has_key = |endings: &[&str]| endings.iter().any(|ending| change.key.ends_with(ending));
    FIXED.iter().find(|(program, endings, _)| *program == change.component() && has_key(endings)).map(|(.., why)| (*why, KEEP))
}

/// The import leaves out a header that holds a token.
fn judge_probe(change: &Difference, all: &[Difference]) -> Option<(&'static str, &'static str)> {
    let (probe, _) = change.key.split_once(".httpHeaders.Authorization").filter(|_| change.is.is_none())?;
    let is_replaced = all.iter().any(|other| other.key == format!("{probe}.path") || other.key.ends_with("--anonymous-auth"));
    (!is_replaced).then_some((
        "the kubelet's probe would lose its token",
        "remove anonymous-auth from the spec; or change the manifest to a probe without a token, such as tcpSocket, and import again",
    ))
}

impl Builder<'_> {
    pub(crate) fn migration(&self, slot: &str) -> Option<Migration> {
        self.input.recorded.nodes.get(slot)?.migration
    }
}

/// A snapshot, then the control-plane nodes, then the workers. All later tasks wait for them.
pub(crate) fn migrate_hosts(builder: &mut Builder<'_>) {
    if !builder.input.recorded.is_migrating() {
        return;
    }
    refuse_obstacles(builder);
    let name = builder.input.cluster.api_internal_name();
    let planes = builder.control_planes();
    if let Some(first) = planes.first().filter(|first| builder.migration(&first.name) == Some(Migration::All)) {
        let save = Action { reasons: vec![ADOPTED.into()], ..task(NodeTask::Snapshot, &first.name, builder.members.clone()) };
        builder.way_in.push(save.id.clone());
        builder.add(save);
    }
    for role in [Role::ControlPlane, Role::Node] {
        let files = if role.serves_api() { "the API's certificate, admin.conf" } else { "kubelet.conf" };
        let details = vec![
            format!("{files} and /etc/hosts get the name {name}"),
            "crictl is installed if it is missing; kernel modules, forwarding and inotify's limits are set; KUBELET_EXTRA_ARGS gives way to the spec".to_owned(),
        ];
        let mut added = vec![];
        for machine in builder.desired.machines.iter().filter(|machine| machine.role == role) {
            if builder.migration(&machine.name) == Some(Migration::All) {
                let action = task(NodeTask::Migrate, &machine.name, vec![]);
                added.push(action.id.clone());
                builder.add(Action { details: details.clone(), reasons: vec![ADOPTED.into()], ..action });
            }
        }
        builder.way_in.extend(added);
    }
}

const ADOPTED: &str = "the cluster was adopted";

/// kube-proxy gets the new name on all Nodes at once, so no host can be left out.
fn refuse_obstacles(builder: &mut Builder<'_>) {
    let name = &builder.input.cluster.name;
    for (slot, seen) in &builder.input.observed.hosts {
        builder.plan.errors.extend(list_contradictions(slot, &seen.differences));
        if builder.migration(slot) != Some(Migration::All) {
            continue;
        }
        match (builder.is_wanted(slot), builder.is_dead(slot)) {
            (true, true) => builder.error(
                format!("the first update of an adopted cluster needs every host, and {slot} does not answer"),
                "bring it back, or remove it from the spec",
            ),
            (false, false) => builder.error(
                format!("host {slot} cannot leave in the first update of an adopted cluster"),
                "keep it in the spec, and remove it with the next update",
            ),
            (true, false) if seen.is_api_silent => builder.error(
                format!("the API does not answer on host {slot}"),
                format!("if its certificates have expired:  {}", Suggest::CertsRenew.of(name).yes()),
            ),
            (true, false) | (false, true) => {}
        }
    }
}

/// Fills in the action that gives an adopted host its settings.
pub(crate) fn describe_settings(builder: &Builder<'_>, slot: &str, role: Role, action: &mut Action) {
    let differences = builder.input.observed.hosts.get(slot).map(|seen| seen.differences.as_slice()).unwrap_or_default();
    action.reasons = vec![ADOPTED.into()];
    action.details = differences.iter().map(ToString::to_string).collect();
    let mut restarts = "restarts containerd and the kubelet; pods keep running".to_owned();
    if role.serves_api() {
        let name = builder.input.cluster.api_internal_name();
        action.details.push(format!(
            "the ConfigMaps of kubeadm, the kubelet and kube-proxy, and cluster-info, follow the spec and name {name}"
        ));
        restarts =
            "restarts containerd, the kubelet, kube-proxy and each static pod whose manifest differs; other pods keep running"
                .into();
        if builder.control_planes().len() == 1 {
            restarts += "; the API does not answer meanwhile, as there is one control-plane node";
        }
    }
    action.disruptive = Some(restarts);
}
