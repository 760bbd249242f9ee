//! Values that Kubernetes or a machine would reject. The plan refuses them, not the loader, so that a stored spec always opens.

mod containerd;

use std::path::Path;

use crate::cluster::components::AUDIT_LOGS;
use crate::cluster::policy::fields::FieldTypes;
use crate::cluster::policy::names::list_unknown;
use crate::cluster::trial::list_conflicts;
use crate::cluster::{Cluster, Hardening, HookAction, PatchTarget, Role};
use crate::plan::builder::Builder;

/// Files of the packages kubelet and kubeadm, which overwrite the spec's or are overwritten by them.
const PACKAGED_FILES: [&str; 4] = [
    "/etc/default/kubelet",
    "/etc/sysconfig/kubelet",
    "/lib/systemd/system/kubelet.service.d/10-kubeadm.conf",
    "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf",
];

#[derive(PartialEq)]
struct WrongValue {
    what: String,
    advice: String,
}

/// A value that the cluster already runs with gets only a warning.
pub(crate) fn refuse_wrong(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let minor = cluster.kubernetes.minor_line().to_string();
    let applied = builder.input.previous.map(|previous| find_wrong(previous, &minor)).unwrap_or_default();
    for wrong in find_wrong(cluster, &minor) {
        if applied.contains(&wrong) {
            builder.plan.warnings.push(wrong.what);
        } else {
            builder.error(wrong.what, wrong.advice);
        }
    }
    let trial = builder.input.recorded.wanted_trial();
    for conflict in trial.map(|trial| list_conflicts(cluster, trial.kubernetes)).unwrap_or_default() {
        builder.error(conflict, "remove it, or abort the trial first");
    }
    builder.plan.warnings.extend(containerd::warn_of_ignored_fields(cluster));
}

/// For an adoption, whose spec counts as applied from then on.
pub fn warn_of_wrong_values(cluster: &Cluster) -> Vec<String> {
    let wrong = find_wrong(cluster, &cluster.kubernetes.minor_line().to_string());
    wrong.into_iter().map(|wrong| format!("{}; {}", wrong.what, wrong.advice)).collect()
}

/// `minor` is only for the messages, which have to be equal before and after an upgrade.
fn find_wrong(cluster: &Cluster, minor: &str) -> Vec<WrongValue> {
    let unknown_names = list_unknown(cluster, cluster.kubernetes).into_iter().map(|name| WrongValue {
        what: format!("Kubernetes {minor} has no {}, which {} sets", name.what, name.place),
        advice: "correct it, or remove it".into(),
    });
    let mut all = Vec::from_iter(unknown_names);
    all.extend(check_field_types(cluster));
    all.extend(check_anonymous_auth(cluster));
    all.extend(check_audit_log(cluster));
    all.extend(check_file_paths(cluster));
    all.extend(check_hop_limits(cluster));
    all.extend(containerd::find_wrong(cluster));
    all
}

fn check_field_types(cluster: &Cluster) -> Vec<WrongValue> {
    let tables = [
        ("kubelet", "[kubelet]".to_owned(), &cluster.components.kubelet),
        ("kube-proxy", "[kube_proxy]".to_owned(), &cluster.components.kube_proxy),
    ];
    let of_groups =
        cluster.groups.iter().map(|group| ("kubelet", format!("instance group {}", group.name), &group.settings.kubelet));
    let mut all = vec![];
    for (component, place, fields) in tables.into_iter().chain(of_groups) {
        for (path, wanted) in FieldTypes::check(component, cluster.kubernetes.minor, fields).mistyped {
            let what = format!("{component} cannot read the value of {path}, which {place} sets");
            all.push(WrongValue { what, advice: format!("write {wanted}") });
        }
    }
    all
}

fn check_anonymous_auth(cluster: &Cluster) -> Option<WrongValue> {
    let value = cluster.components.api_server.extra_args.get("anonymous-auth")?;
    let is_off = ["false", "f", "0"].contains(&value.to_ascii_lowercase().as_str());
    (is_off && !is_patched(cluster, "Probe")).then(|| WrongValue {
        what: "with anonymous-auth=false in [api_server], the kubelet's probes fail and it keeps restarting the API server"
            .into(),
        advice: "remove the flag; RBAC shows anonymous users only health, version and cluster-info".into(),
    })
}

fn check_audit_log(cluster: &Cluster) -> Option<WrongValue> {
    let server = &cluster.components.api_server;
    let path = server.extra_args.get("audit-log-path")?;
    // `-` is the standard output, and an empty path turns the log off.
    if ["", "-", "/dev/stdout", "/dev/stderr", "/dev/null"].contains(&path.as_str()) || is_patched(cluster, "volumeMounts") {
        return None;
    }
    let mounts = server.extra_volumes.iter().map(|volume| (volume.mount_path.as_str(), volume.read_only));
    let own = cluster.components.has(Hardening::AuditLog).then_some((AUDIT_LOGS, false));
    let above = own.into_iter().chain(mounts).filter(|(mount, _)| Path::new(path).starts_with(mount));
    let innermost = above.max_by_key(|(mount, _)| mount.len());
    innermost.is_none_or(|(_, read_only)| read_only).then(|| WrongValue {
        what: format!("audit-log-path {path:?} is on no writable mount of the API server, so no log would reach the machine"),
        advice: format!(
            "choose a file in {AUDIT_LOGS}, or mount its directory in api_server.extra_volumes with read_only = false"
        ),
    })
}

/// Whether a patch of the API server's pod has this word. Only kubeadm can tell what such a patch does.
fn is_patched(cluster: &Cluster, word: &str) -> bool {
    let of_groups = cluster.groups_of(Role::ControlPlane).flat_map(|group| &group.settings.patches);
    let mut patches = cluster.components.patches.iter().chain(of_groups);
    patches.any(|patch| patch.target == PatchTarget::ApiServer && patch.text.contains(word))
}

fn check_file_paths(cluster: &Cluster) -> Vec<WrongValue> {
    let mut all = vec![];
    for hook in &cluster.hooks {
        let HookAction::File(file) = &hook.action else { continue };
        let path = Path::new(&file.path);
        if PACKAGED_FILES.iter().any(|packaged| path.starts_with(packaged) || Path::new(packaged).starts_with(path)) {
            all.push(WrongValue {
                what: format!("[[files]] writes {}, which belongs to the packages of Kubernetes", file.path),
                advice: "set flags in kubelet_args of the instance group, or add a file to /etc/systemd/system/kubelet.service.d"
                    .into(),
            });
        }
    }
    all
}

/// The API server takes every instance with the role of an Auto Scaling group for a Node, also one of a group with a `count`.
fn check_hop_limits(cluster: &Cluster) -> Vec<WrongValue> {
    let workers = cluster.launches().filter(|(group, _)| group.role == Role::Node && group.scaling().is_none());
    let open_to_pods = workers.filter(|(_, launch)| launch.metadata_hop_limit > 1);
    open_to_pods
        .filter_map(|(group, launch)| {
            let (scaled, ..) = cluster.scaled().find(|(_, other, _)| other.instance_profile == launch.instance_profile)?;
            Some(WrongValue {
                what: format!(
                    "instance group {}: a metadata_hop_limit above 1 lets every pod act as its Node, because the group shares its role with {}",
                    group.name, scaled.name
                ),
                advice: "remove `metadata_hop_limit`, or give the group its own `instance_profile`".into(),
            })
        })
        .collect()
}
