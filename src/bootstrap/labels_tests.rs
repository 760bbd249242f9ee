//! The step that marks a Node, run by a shell with a `kube` that writes down what it is asked.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::hostile::{cluster, machine};
use crate::cluster::{Cluster, Marks, Role, Taint, TaintEffect};
use crate::recipe::Machine;
use crate::recipe::kubeadm::Place;
use crate::recipe::node::labels;

fn marks(labels: &[(&str, &str)], taints: &[(&str, &str)]) -> Marks {
    let taint =
        |(key, value): &(&str, &str)| Taint { key: (*key).into(), value: (*value).into(), effect: TaintEffect::NoExecute };
    Marks {
        labels: labels.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect(),
        taints: taints.iter().map(taint).collect(),
        runs_workloads: false,
    }
}

/// Words that `kubectl` gets about marks of the group, where the Node was given others before.
fn sent(given: &Marks, wanted: &Marks) -> Vec<String> {
    let mut cluster: Cluster = serde_json::from_value(cluster()).unwrap();
    let group = cluster.groups.last_mut().unwrap();
    (group.labels, group.taints) = (wanted.labels.clone(), wanted.taints.clone());
    if given.runs_workloads || wanted.runs_workloads {
        (group.role, group.run_workloads) = (Role::ControlPlane, wanted.runs_workloads);
    }
    let place = Place {
        cluster: &cluster,
        group: cluster.groups.last().unwrap(),
        machine: &Machine { marks: given.clone(), ..machine("nodes") },
    };
    let asked = tempfile::NamedTempFile::new().unwrap();
    let stub = "set -eu\nkube() { case \"$*\" in *'get node'*) ;; *) printf '%s\\n' \"$@\" >>\"$ASKED\" ;; esac; }\n";
    let script = format!("{stub}{}\nmain </dev/null\n", labels(place, given).unwrap());
    let mut shell = Command::new("/bin/sh").arg("-s").env("ASKED", asked.path()).stdin(Stdio::piped()).spawn().unwrap();
    shell.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    assert!(shell.wait().unwrap().success());
    let words = std::fs::read_to_string(asked.path()).unwrap();
    let of_the_group = |word: &&str| {
        let reserved = ["node-role.kubernetes.io/control-plane", Marks::EXCLUDED];
        ["tier", "only", "start"].iter().chain(&reserved).any(|start| word.starts_with(start))
    };
    words.lines().filter(of_the_group).map(str::to_owned).collect()
}

#[test]
fn a_node_gets_what_changed_and_nothing_that_a_driver_may_have_taken_away() {
    let old = marks(&[("tier", "web"), ("tier2", "a")], &[("start", "up"), ("only", "gpu")]);
    assert_eq!(sent(&Marks::default(), &old), ["tier=web", "tier2=a", "start=up:NoExecute", "only=gpu:NoExecute"]);
    assert_eq!(sent(&old, &old), [""; 0]);
    let label = marks(&[("tier", "db"), ("tier2", "a")], &[("start", "up"), ("only", "gpu")]);
    assert_eq!(sent(&old, &label), ["tier=db"]);
    let taint = marks(&[("tier", "web")], &[("start", "up"), ("only", "cpu")]);
    assert_eq!(sent(&old, &taint), ["tier2-", "only=cpu:NoExecute"]);
    assert_eq!(sent(&old, &marks(&[("tier", "web"), ("tier2", "a")], &[("only", "gpu")])), ["start:NoExecute-"]);
}

#[test]
fn a_control_plane_node_that_runs_workloads_loses_the_taint_and_the_label_of_kubeadm() {
    let (reserved, open) = (Marks::default(), Marks { runs_workloads: true, ..Marks::default() });
    let (label, taint) = (Marks::EXCLUDED, "node-role.kubernetes.io/control-plane");
    assert_eq!(sent(&reserved, &open), [format!("{taint}="), format!("{label}-"), format!("{taint}:NoSchedule-")]);
    assert_eq!(sent(&open, &reserved), [format!("{taint}="), format!("{label}="), format!("{taint}=:NoSchedule")]);
    assert_eq!(sent(&open, &open), [format!("{taint}=")], "only the label of its role");
}

#[test]
fn a_node_keeps_its_capacity_type_when_only_the_spec_has_changed() {
    let cluster: Cluster = serde_json::from_value(cluster()).unwrap();
    for (spot, label) in [(None, "capacity-type=on-demand"), (Some(true), "capacity-type=spot")] {
        let place =
            Place { cluster: &cluster, group: cluster.groups.last().unwrap(), machine: &Machine { spot, ..machine("nodes") } };
        assert!(labels(place, &Marks::default()).unwrap().contains(label));
    }
}
