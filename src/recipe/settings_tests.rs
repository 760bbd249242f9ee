//! The script that gives components other settings, on a machine whose tools work on a folder.

mod proof;
mod refusals;
mod tools;
mod upgrade;

use std::process::Command;

use self::tools::TOOLS;
use super::Machine;
use super::kubeadm::Place;
use super::steps::Work;
use crate::cluster::Role;
use crate::task::NodeTask;

static PKI: std::sync::LazyLock<crate::pki::Pki> =
    std::sync::LazyLock::new(|| crate::pki::Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap());
const PODS: [&str; 4] = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];

/// A control plane that runs, and what kubeadm would render for it now.
struct Plane(tempfile::TempDir);

impl Plane {
    fn new() -> Self {
        let plane = Self(tempfile::tempdir().unwrap());
        for folder in ["etc/manifests", "etc/pki", "kubelet", "pods", "render", "var"] {
            std::fs::create_dir_all(plane.0.path().join(folder)).unwrap();
        }
        for name in PODS {
            let own = if name == "etcd" { "    - --initial-cluster-state=existing\n    - --initial-cluster=a,b,c\n" } else { "" };
            let manifest = |image: &str, own: &str| {
                format!(
                    "spec:\n  containers:\n  - command:\n    - {name}\n{own}    - --leader-elect=true\n    - --v=1\n    image: {image}\n    port: 1\n"
                )
            };
            plane.write(&format!("etc/manifests/{name}.yaml"), &manifest(if name == "etcd" { "patched" } else { "x" }, own));
            let own = if name == "etcd" { "    - --initial-cluster=a\n" } else { "" };
            plane.write(&format!("render/{name}.yaml"), &manifest("x", own));
        }
        for (path, text) in [
            ("config.yaml", "healthzPort: 10248\nmaxPods: 110\n"),
            ("kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=\"--a=b --node-ip=1\"\n"),
        ] {
            plane.write(&format!("render/{path}"), text);
            plane
                .write(&format!("kubelet/{path}"), &text.replace(" --node-ip", " --register-with-taints=x:NoSchedule --node-ip"));
        }
        for (path, text) in [("names", "DNS:a, DNS:b\n"), ("proxy", "{\"config.conf\":\"old\"}\n")] {
            plane.write(&format!("render/{path}"), text);
        }
        plane.write("etc/pki/apiserver.crt", "DNS:b, DNS:a\n");
        plane.write("etc/pki/ca.crt", "");
        plane.write("etc/pki/ca.key", "");
        plane.write("proxy", "{\"config.conf\":\"old\"}\n");
        plane.write("proxy-before", "{\"config.conf\":\"old\"}\n");
        // What runs is older than anything that comes.
        assert_eq!(plane.sh("pods; for file in \"$ROOT/pods/\"*-running-*; do echo 1 >\"$file\"; done; rm \"$ROOT/did\"").0, 0);
        plane
    }

    fn write(&self, path: &str, text: &str) {
        std::fs::write(self.0.path().join(path), text).unwrap();
    }

    fn read(&self, path: &str) -> String {
        std::fs::read_to_string(self.0.path().join(path)).unwrap_or_default()
    }

    fn edit(&self, path: &str, from: &str, to: &str) {
        let text = self.read(path);
        assert!(text.contains(from), "{path}: {text}");
        self.write(path, &text.replace(from, to));
    }

    /// Exit code, and the last line of what was said.
    fn sh(&self, script: &str) -> (i32, String) {
        let script = format!("{}ROOT={}\n{TOOLS}\n{script}", super::scripts_tests::prelude(), self.0.path().display());
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        (output.status.code().unwrap(), said.lines().last().unwrap_or_default().to_owned())
    }

    /// Carries the step out; gives also what was restarted, in order.
    fn settle(&self) -> (i32, String, String) {
        self.settle_as(Role::ControlPlane, "")
    }

    /// `more` may define tools anew.
    fn settle_as(&self, role: Role, more: &str) -> (i32, String, String) {
        self.run_step(role, NodeTask::Configure, "settings", more)
    }

    fn run_step(&self, role: Role, task: NodeTask, name: &str, more: &str) -> (i32, String, String) {
        self.write("did", "");
        let mut cluster = crate::desired::fixture::cluster();
        if self.0.path().join("only").exists() {
            cluster.groups.iter_mut().for_each(|group| group.set_slot_count(1));
        }
        let group = &crate::cluster::InstanceGroup { role, ..cluster.groups_of(Role::ControlPlane).next().unwrap().clone() };
        let machine = Machine {
            trial: serde_json::from_str(&self.read("trial")).ok(),
            slot: "control-plane-us-east-1a-1".into(),
            group: group.name.clone(),
            node: "i-1".into(),
            instance: "i-1".into(),
            zone: "us-east-1a".into(),
            private_address: "10.0.0.1".into(),
            ..Machine::default()
        };
        let steps = super::node::steps(task, Place { cluster: &cluster, group, machine: &machine }, &PKI, None).unwrap();
        let Some(Work::Unit(body)) = steps.into_iter().find(|step| step.name == name).map(|step| step.work) else {
            panic!("no step")
        };
        // The tools stand for these.
        let own =
            ["in_etcd() {", "etcdctl() {", "here() {"].iter().fold(body, |body, name| body.replace(name, &format!("of_{name}")));
        let root = self.0.path().display().to_string();
        let body = own
            .replace("systemd-run", "systemd_run")
            .replace("env sleep", "sleep")
            .replace("/run/kubewright-", &format!("{root}/"))
            .replace("/etc/tmpfiles.d", &format!("{root}/tmpfiles.d"))
            .replace("/etc/kubernetes", &format!("{root}/etc"))
            .replace("/usr/bin/", &format!("{root}/bin/"))
            .replace("/var/lib/etcd", &format!("{root}/etcd"))
            .replace("/var/lib/kubelet", &format!("{root}/kubelet"));
        let (code, said) =
            self.sh(&format!("{body}\nwithin() {{ shift; \"$@\"; }}\nhere() {{ :; }}\netcdctl() {{ :; }}\n{more}\nmain"));
        assert!(!self.0.path().join("closed").exists(), "the API's port stays closed");
        assert_eq!(self.read("unprotected"), "", "a power cut would have left the node without these");
        assert_eq!(self.read("tmpfiles.d/kubewright-manifests.conf"), "", "a rule is left");
        (code, said, self.read("did").lines().collect::<Vec<_>>().join(", "))
    }

    fn is_at_rest(&self) {
        assert!(
            std::fs::read_dir(self.0.path().join("var/settings/kept")).map_or(0, Iterator::count) == 0
                && !self.0.path().join("var/settings/new").exists()
        );
        assert_eq!(self.settle(), (0, String::new(), "upload".into()), "nothing is left to be done");
    }
}

#[test]
fn what_does_not_differ_is_not_restarted() {
    Plane::new().is_at_rest();
}

#[test]
fn another_timeout_factor_alone_restarts_nothing() {
    for (has, renders, did) in [(24, 48, "upload"), (72, 48, "upload"), (24, 30, "start kube-scheduler, upload")] {
        let plane = Plane::new();
        for (path, threshold) in [("etc/manifests/kube-scheduler.yaml", has), ("render/kube-scheduler.yaml", renders)] {
            plane.write(path, &format!("{}    startupProbe:\n      failureThreshold: {threshold}\n", plane.read(path)));
        }
        plane.sh("pods");
        assert_eq!(plane.settle_as(Role::ControlPlane, "FACTOR=2").2, did);
    }
}

#[test]
fn the_grace_period_of_watches_comes_with_the_next_restart() {
    const FLAG: &str = "    - --shutdown-watch-termination-grace-period=2s\n";
    let plane = Plane::new();
    plane.write("render/kube-apiserver.yaml", &(plane.read("render/kube-apiserver.yaml") + FLAG));
    plane.is_at_rest();
    plane.edit("render/kube-apiserver.yaml", "--v=1", "--v=2");
    assert_eq!(plane.settle().2, "start kube-apiserver, upload");
    assert!(plane.read("etc/manifests/kube-apiserver.yaml").contains(FLAG));
}

#[test]
fn the_trial_of_a_controller_manager_passes_with_the_words_of_every_crictl() {
    for words in ["timeout 20s exceeded", "timed out after 20s", "command \"kube-controller-manager --v=4\" timed out"] {
        let plane = Plane::new();
        plane
            .write("render/kube-controller-manager.yaml", &(plane.read("render/kube-controller-manager.yaml") + "    - --v=4\n"));
        let trial = format!("with_command() {{ case $3 in crictl) echo '{words}'; return 1 ;; esac; }}");
        assert_eq!(plane.settle_as(Role::ControlPlane, &trial).0, 0, "{words}");
    }
}

#[test]
fn each_component_whose_file_differs_is_started_once_and_the_cluster_hears_of_it_last() {
    for (name, did) in [
        ("kube-apiserver", "start kube-apiserver, upload"),
        ("kube-controller-manager", "start kube-controller-manager, upload"),
        ("kube-scheduler", "start kube-scheduler, upload"),
        // Its API server is away meanwhile.
        ("etcd", "start etcd, start kube-apiserver, upload"),
    ] {
        let plane = Plane::new();
        plane.edit(&format!("render/{name}.yaml"), "--v=1", "--v=4");
        assert_eq!(plane.settle(), (0, String::new(), did.into()));
        assert!(plane.read(&format!("etc/manifests/{name}.yaml")).contains("--v=4"));
        plane.is_at_rest();
    }
    let plane = Plane::new();
    plane.edit("render/etcd.yaml", "--v=1", "--v=4");
    plane.settle();
    let etcd = plane.read("etc/manifests/etcd.yaml");
    assert!(
        etcd.contains("--initial-cluster-state=existing\n    - --initial-cluster=a,b,c\n") && etcd.contains("image: patched")
    );
}

#[test]
fn kubelet_certificate_and_kube_proxy_follow_too() {
    let plane = Plane::new();
    plane.edit("render/config.yaml", "110", "60");
    plane.write("render/names", "DNS:a, DNS:c\n");
    plane.write("render/proxy", "{\"config.conf\":\"new\"}\n");
    assert_eq!(plane.settle(), (0, String::new(), "restart kubelet, upload, restart kube-proxy".into()));
    assert_eq!(
        (plane.read("etc/pki/apiserver.crt"), plane.read("etc/pki/apiserver.key")),
        ("DNS:a, DNS:c\n".into(), "key\n".into())
    );
    assert!(plane.read("kubelet/config.yaml").contains("maxPods: 60"));
    plane.is_at_rest();
}

#[test]
fn a_flag_that_a_component_does_not_know_stops_nothing() {
    let plane = Plane::new();
    plane.edit("render/kube-apiserver.yaml", "--v=1", "--nonsense=1");
    let (code, said, did) = plane.settle();
    let why = "cause: kube-apiserver rejects its new settings, and nothing was restarted: Error: unknown flag: --nonsense";
    assert_eq!((code, said.as_str(), did.as_str()), (1, why, ""));
    plane.edit("render/kube-apiserver.yaml", "--nonsense=1", "--v=1");
    plane.is_at_rest();
}

#[test]
fn what_does_not_work_has_its_old_settings_again() {
    for (name, value, why) in [
        ("kube-apiserver", "--v=bad", "Error: bad is invalid"),
        ("kube-controller-manager", "--v=late", "Error: bad is invalid"),
        ("etcd", "--v=bad", "Error: bad is invalid"),
    ] {
        let plane = Plane::new();
        let before = PODS.map(|name| plane.read(&format!("etc/manifests/{name}.yaml")));
        plane.edit(&format!("render/{name}.yaml"), "--v=1", value);
        // It works by itself, and goes back with the other one.
        plane.edit("render/kube-scheduler.yaml", "--v=1", "--v=4");
        let (code, said, did) = plane.settle();
        let said_why = format!("cause: {name} did not work with its new settings, and was rolled back: {why}");
        assert_eq!((code, said), (1, said_why), "{did}");
        assert!(!did.contains("upload"), "{did}");
        assert_eq!(PODS.map(|name| plane.read(&format!("etc/manifests/{name}.yaml"))), before);
        plane.edit(&format!("render/{name}.yaml"), value, "--v=1");
        plane.edit("render/kube-scheduler.yaml", "--v=4", "--v=1");
        plane.is_at_rest();
    }
    let plane = Plane::new();
    let before = plane.read("kubelet/config.yaml");
    plane.edit("render/config.yaml", "maxPods", "bad");
    let (code, said, _) = plane.settle();
    let why = "cause: the kubelet did not work with its new settings, and was rolled back: E0101 unknown field \"bad\"";
    assert_eq!((code, said.as_str(), plane.read("kubelet/config.yaml")), (1, why, before));
}

#[test]
fn what_a_run_that_died_has_put_in_place_is_proven_by_the_next_or_taken_back() {
    for (value, code) in [("--v=4", 0), ("--v=bad", 1)] {
        let plane = Plane::new();
        let old = plane.read("etc/manifests/kube-apiserver.yaml");
        plane.edit("render/kube-apiserver.yaml", "--v=1", value);
        std::fs::create_dir_all(plane.0.path().join("var/settings/kept")).unwrap();
        plane.write("var/settings/kept/kube-apiserver.yaml", &old);
        plane.write("etc/manifests/kube-apiserver.yaml", &plane.read("render/kube-apiserver.yaml"));
        assert_eq!(plane.settle().0, code);
        let now = plane.read("etc/manifests/kube-apiserver.yaml");
        assert_eq!(now == old, code == 1, "{now}");
    }
}

#[test]
fn nothing_is_restarted_while_another_control_plane_does_not_work() {
    for name in PODS {
        let plane = Plane::new();
        plane.write("others", "i-2 Unknown 10.0.0.2\n");
        plane.edit(&format!("render/{name}.yaml"), "--v=1", "--v=4");
        let why = "cause: nothing is restarted on this node: control-plane node i-2 does not work";
        assert_eq!(plane.settle(), (1, why.into(), String::new()));
    }
}
