//! The files of one machine, from the answer to [`crate::inspect::Query::ComparedFiles`].

use super::{decode, describe_setting, select_lines};
use crate::clean;
use crate::desired::settings::Difference;
use crate::inspect::differences::compare_settings;
use crate::inspect::look::extract_error;
use crate::observed::{Alteration, Damage, Effect, Subject};

const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";

/// Settings that depend on the release of kubeadm or kubewright which has written the file.
const OF_RELEASES: [&str; 4] = [
    ".startupProbe.failureThreshold",
    ".--shutdown-watch-termination-grace-period",
    "kubelet.--pod-infra-container-image",
    "kubelet.--container-runtime-endpoint",
];

/// The tables of the spec that have the flags of static pods.
const TABLES: [(&str, &str); 4] = [
    ("etcd", "etcd"),
    ("kube-apiserver", "api_server"),
    ("kube-controller-manager", "controller_manager"),
    ("kube-scheduler", "scheduler"),
];

/// The differences, in the order in which their components need each other.
pub fn judge_files(slot: &str, group: &str, answer: &str) -> Vec<Alteration> {
    let judge = |line: &str| {
        let [component, path, state, change, ref texts @ ..] = Vec::from_iter(line.split(' '))[..] else { return None };
        let fails = state == "fails";
        let (damage, keys) = match change {
            "deleted" => (Damage::Deleted, vec![]),
            "unreadable" => (Damage::Unreadable, vec![]),
            _ => describe_edit(component, path, texts, group, fails)?,
        };
        // CRI-O and Docker Engine may have the same settings from another file.
        let is_needed = component != "runtime" || path == CONTAINERD_CONFIG;
        let effect = if fails || (is_needed && !matches!(damage, Damage::Edited(_))) {
            Effect::Breaks(if fails { describe_failure(component, path, answer) } else { String::new() })
        } else if ["blocked", "cleared", "waits"].contains(&state) {
            Effect::Unknown
        } else {
            Effect::Works
        };
        let subject = Subject::File { slot: slot.into(), component: clean::line(component), path: clean::line(path) };
        Some(Alteration { subject, damage, effect, keys })
    };
    select_lines(answer, "file").filter_map(judge).collect()
}

fn describe_failure(component: &str, path: &str, answer: &str) -> String {
    let program = match component {
        "runtime" => "the container runtime".into(),
        "kubelet" => "the kubelet".into(),
        other => clean::line(other),
    };
    let why = select_lines(answer, "why").find_map(|line| line.strip_prefix(path)?.strip_prefix(' ')).map(extract_error);
    match why.filter(|why| !why.is_empty()) {
        Some(why) => format!("{program} does not work: {why}"),
        None => format!("{program} does not work"),
    }
}

/// Also returns the keys of the spec. `None`: only the layout differs.
fn describe_edit(component: &str, path: &str, texts: &[&str], group: &str, fails: bool) -> Option<(Damage, Vec<String>)> {
    let format = match path {
        KUBELET_CONFIG => "kubelet",
        "/var/lib/kubelet/kubeadm-flags.env" => "kubelet-flags",
        CONTAINERD_CONFIG => "containerd",
        _ if path.starts_with("/etc/kubernetes/manifests/") => component,
        _ => return Some((Damage::Edited(vec![]), vec![])),
    };
    let changes = match texts {
        [has, wanted] => decode(has).zip(decode(wanted)).and_then(|(has, wanted)| compare_settings(format, &wanted, &has)),
        _ => None,
    };
    let Some(mut changes) = changes else {
        // A kubelet reads these only when it starts. Of any other file, the component itself shows whether it can read it.
        return Some((if path.starts_with("/var/lib/kubelet/") { Damage::Unreadable } else { Damage::Edited(vec![]) }, vec![]));
    };
    // An upgrade may have given etcd a newer image. The machine names another one only if it lacks that.
    changes.retain(|change| !is_ignored(&change.key) || (fails && change.key == "etcd.image"));
    if changes.is_empty() {
        return None;
    }
    let name = |change: &Difference| change.key.split_once('.').map_or(change.key.clone(), |(_, name)| name.to_owned());
    let mut keys = Vec::from_iter(changes.iter().filter(|change| change.is.is_some()).map(|change| find_key(&change.key, group)));
    keys.dedup();
    Some((Damage::Edited(changes.iter().map(|change| describe_setting(&name(change), change)).collect()), keys))
}

fn is_ignored(key: &str) -> bool {
    crate::inspect::differences::IGNORED.contains(&key) || OF_RELEASES.iter().any(|ending| key.ends_with(ending))
}

fn find_key(setting: &str, group: &str) -> String {
    let (program, name) = setting.split_once('.').unwrap_or((setting, ""));
    let table = TABLES.iter().find(|(pod, _)| *pod == program).map(|(_, table)| table);
    match (table, name.strip_prefix("--")) {
        (Some(table), Some(flag)) => format!("{table}.extra_args.{flag}"),
        (Some(_), None) => "[[patches]]".into(),
        (None, Some(flag)) => format!("instance_group.{group}.kubelet_args.{flag}"),
        (None, None) if program == "kubelet" => setting.into(),
        (None, None) => "[containerd]".into(),
    }
}
