//! The order of the steps of an upgrade, and what they do with a bundle.

use std::path::Path;
use std::process::Command;

use super::super::kubeadm::Place;
use super::super::steps::Step;
use super::super::{Bundle, Machine};
use super::*;
use crate::cluster::{KubernetesVersion, Runtime};
use crate::recipe::scripts_tests::{render_for_stubs, run};

fn cluster(version: &str) -> Cluster {
    let mut cluster = crate::desired::fixture::cluster();
    cluster.kubernetes = version.parse().unwrap();
    cluster.network.cni = Cni::None;
    cluster.packages = Packages::Apt { mirror: None, signing_key: None, key_text: None };
    cluster
}

fn steps(cluster: &Cluster, role: Role, first: bool, bundle: Option<&Bundle>) -> Vec<Step> {
    let group = cluster.groups_of(role).next().unwrap();
    let machine = Machine {
        slot: "x-1".into(),
        group: group.name.clone(),
        node: "i-1".into(),
        instance: "i-1".into(),
        zone: "us-east-1a".into(),
        private_address: "10.20.0.4".into(),
        ..Default::default()
    };
    let mut list = List(vec![]);
    upgrade(&mut list, Place { cluster, group, machine: &machine }, bundle, first).unwrap();
    list.0
}

fn body_of(step: &Step) -> &str {
    match &step.work {
        Work::Now(body) | Work::Unit(body) | Work::Upload { body, .. } => body,
        _ => "",
    }
}

fn sh(script: &str) -> (bool, String) {
    let output = Command::new("sh").args(["-c", script]).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn in_kubeadms_order_the_kubelet_comes_last_and_another_version_is_another_step() {
    for (role, first) in [(Role::ControlPlane, true), (Role::ControlPlane, false), (Role::Node, false)] {
        let [old, new] = ["1.30.2", "1.31.4"].map(|version| steps(&cluster(version), role, first, None));
        let names: Vec<&str> = new.iter().map(|step| step.name.as_str()).collect();
        let order = ["packages", "kubelet", "upgrade", "programs", "ready"].map(|name| names.iter().position(|n| *n == name));
        assert!(order.iter().all(Option::is_some) && order.is_sorted(), "{names:?}");
        assert_eq!(names.contains(&"api"), role == Role::ControlPlane, "{names:?}");
        for (old, new) in old.iter().zip(&new).filter(|(old, _)| !["cri", "container-runtime"].contains(&old.name.as_str())) {
            assert_ne!(old.hash, new.hash, "{} is taken for done", new.name);
        }
        for step in &new {
            let (fine, said) = sh(&format!("set -n\n{}", body_of(step)));
            assert!(fine, "{}: {said}", step.name);
        }
        let text = new.iter().map(body_of).collect::<String>();
        assert_eq!(text.contains("run_kubeadm_upgrade apply"), first);
        assert_eq!(text.contains("run_kubeadm_upgrade node"), !first);
    }
}

#[test]
fn each_member_gets_its_raft_snapshot_before_etcd_3_7_and_no_other_machine_or_hop_does() {
    for minor in KubernetesVersion::SUPPORTED_MINORS {
        let stacked = cluster(&format!("1.{minor}.0"));
        let mut external = stacked.clone();
        let mut members = stacked.groups_of(Role::Node).next().unwrap().clone();
        (members.name, members.role) = ("etcd".parse().unwrap(), Role::Etcd);
        external.groups.push(members);
        for (cluster, role, upgrades_etcd) in [
            (&stacked, Role::ControlPlane, Some("static-pods")),
            (&stacked, Role::Node, None),
            (&external, Role::ControlPlane, None),
            (&external, Role::Etcd, Some("settings")),
        ] {
            let steps = steps(cluster, role, false, None);
            let position = |name: &str| steps.iter().position(|step| step.name == name);
            match upgrades_etcd.filter(|_| minor == 37) {
                Some(later) => assert!(position("raft-snapshot").unwrap() < position(later).unwrap(), "{role:?}"),
                None => assert_eq!(position("raft-snapshot"), None, "1.{minor} {role:?}"),
            }
        }
    }
}

#[test]
fn only_an_upgrade_of_cri_o_under_static_pods_restarts_them() {
    for runtime in [Runtime::Containerd, Runtime::UpstreamContainerd, Runtime::CriO, Runtime::Docker] {
        let mut cluster = cluster("1.34.2");
        let mut members = cluster.groups_of(Role::Node).next().unwrap().clone();
        (members.name, members.role) = ("etcd".parse().unwrap(), Role::Etcd);
        cluster.groups.push(members);
        cluster.groups.iter_mut().for_each(|group| group.settings.runtime = runtime);
        for group in &cluster.groups {
            let restarts = |steps: &[Step]| steps.iter().any(|step| body_of(step).contains("_under_static_pods"));
            let expected = runtime == Runtime::CriO && group.role != Role::Node;
            assert_eq!(restarts(&steps(&cluster, group.role, false, None)), expected, "{runtime:?} {:?}", group.role);
            assert!(!restarts(&super::super::system::system(&cluster, group).unwrap()));
        }
    }
}

#[test]
fn the_api_server_stops_before_another_minor_of_cri_o_starts_and_is_always_awaited() {
    let script = render_for_stubs("cri-o/crio-restart.sh.j2", json!({}));
    let calls = "begin_swaps wait_for_quorum stop_static_pod configure_runtime wait_for resume_api_server wait_for_api_server";
    let stubs = String::from_iter(calls.split(' ').map(|name| format!("{name}() {{ printf '{name} '; }}\n")));
    let without_stop = calls.replace("wait_for_quorum stop_static_pod ", "");
    for (crictl, expected) in [
        ("echo 'RuntimeVersion:  1.33.13'", calls),
        ("echo 'RuntimeVersion:  1.34.1'", without_stop.as_str()),
        ("exit 1", without_stop.as_str()),
    ] {
        let text = format!(
            "{script}{stubs}reconnect_kube_proxy() {{ :; }}\nruntime_version() {{ echo 'crio version 1.34.11'; }}\n\
             MANIFESTS=.\ntouch etcd.yaml kube-apiserver.yaml\nconfigure_runtime_under_static_pods"
        );
        assert_eq!(run(&[("crictl", crictl)], 1, &text), (true, format!("{expected} ")), "{crictl}");
    }
}

#[test]
fn a_kubelet_reads_the_name_servers_of_its_own_machine() {
    for (resolved, own, names) in
        [(true, false, Some("/run/systemd/resolve/resolv.conf")), (false, false, Some("/etc/resolv.conf")), (true, true, None)]
    {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().display().to_string();
        std::fs::create_dir_all(folder.path().join("run/systemd/resolve")).unwrap();
        if resolved {
            std::fs::write(folder.path().join("run/systemd/resolve/resolv.conf"), "nameserver 10.0.0.2\n").unwrap();
        }
        let mut cluster = cluster("1.34.2");
        if own {
            cluster.components.kubelet.insert("resolvConf".into(), "/etc/own".into());
        }
        let steps = steps(&cluster, Role::Node, false, None);
        let body = body_of(steps.iter().find(|step| step.name == "kubelet").unwrap());
        let (body, _) = body.split_once("  for program in").unwrap();
        let body = ["/run/systemd/", "/etc/systemd/"]
            .iter()
            .fold(body.to_owned(), |body, path| body.replace(path, &(root.clone() + path)));
        let put = "put() { mkdir -p \"${1%/*}\"; printf %s \"$3\" >\"$1\"; }";
        assert_eq!(sh(&format!("set -eu\n{put}\n{body}}}\nmain\n")), (true, String::new()));
        let unit = folder.path().join("etc/systemd/system/kubelet.service.d");
        let read = |name: &str| std::fs::read_to_string(unit.join(name)).ok();
        let flag = names.map(|names| format!("[Service]\nEnvironment=KUBELET_RESOLVER_ARGS=--resolv-conf={names}\n"));
        assert_eq!(read("30-resolver.conf").map(|text| text.replace(&root, "")), flag);
        // What the spec says of a group comes later, and wins.
        let start = read("10-kubeadm.conf").unwrap();
        assert!(start.contains("$KUBELET_CONFIG_ARGS $KUBELET_RESOLVER_ARGS $KUBELET_KUBEADM_ARGS"), "{start}");
    }
}

fn bundle(root: &Path, version: &str) -> Bundle {
    // `kubeadm version -o short` says nothing but the version.
    let program = format!("#!/bin/sh\n[ \"$1\" != version ] || exec echo v{version}\necho Kubernetes v{version}\n");
    let mut sums = String::new();
    for path in ["bin/kubeadm", "bin/kubelet", "bin/kubectl", "systemd/kubelet.service"] {
        let file = root.join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(&file, format!("{program}# {path}\n")).unwrap();
        let output = Command::new("sha256sum").arg(&file).output().unwrap();
        sums += &format!("{}  {path}\n", String::from_utf8_lossy(&output.stdout).split(' ').next().unwrap());
    }
    std::fs::write(root.join("VERSION"), version).unwrap();
    std::fs::write(root.join("SHA256SUMS"), sums).unwrap();
    let version: KubernetesVersion = version.parse().unwrap();
    assert_eq!(Bundle::version(root), Ok(version));
    Bundle::load(root, version, Cni::None).unwrap()
}

#[test]
fn what_was_unpacked_before_a_loss_of_power_is_not_believed() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().display().to_string();
    let incoming = folder.path().join("var/bundle/incoming");
    std::fs::create_dir_all(&incoming).unwrap();
    let bundle = bundle(&incoming, "1.35.4");
    let mut cluster = cluster("1.35.4");
    cluster.packages = Packages::Bundle(incoming.clone());
    let steps = steps(&cluster, Role::Node, false, Some(&bundle));
    let body = body_of(steps.iter().find(|step| step.name == "packages").unwrap());
    let body =
        ["/usr/bin/", "/etc/systemd/"].iter().fold(body.to_owned(), |body, path| body.replace(path, &(root.clone() + path)));
    let plain = std::fs::read(incoming.join("bin/kubeadm")).unwrap();
    for file in ["bin/kubeadm", "bin/kubelet", "bin/kubectl", "systemd/kubelet.service"] {
        let (from, to) = (incoming.join(file), incoming.join(format!("packed/{file}.zst")));
        std::fs::create_dir_all(to.parent().unwrap()).unwrap();
        std::fs::write(to, zstd::encode_all(std::fs::File::open(&from).unwrap(), 3).unwrap()).unwrap();
        std::fs::remove_file(from).unwrap();
    }
    let run =
        |lost: &str| sh(&format!("set -eu\nDIR={root}/var\nfail() {{ echo \"$*\" >&2; exit 1; }}\n{lost}\n{body}\nmain\n")).0;
    assert!(!run("chmod() { exit 1; }"), "the power goes when all is unpacked");
    std::fs::write(incoming.join("bin/kubeadm"), "half").unwrap();
    assert!(run(""));
    assert_eq!(std::fs::read(folder.path().join("usr/bin/kubeadm")).unwrap(), plain);
}

#[test]
fn the_kubelet_of_a_bundle_waits_until_kubeadm_is_through() {
    let folder = tempfile::tempdir().unwrap();
    let (machine, incoming) = (folder.path().join("machine"), folder.path().join("machine/var/bundle/incoming"));
    std::fs::create_dir_all(incoming.parent().unwrap()).unwrap();
    let bundle = bundle(&incoming, "1.35.4");
    let mut cluster = cluster("1.35.4");
    cluster.packages = Packages::Bundle(incoming);
    let steps = steps(&cluster, Role::Node, false, Some(&bundle));
    let run = |name: &str, from: &str, to: &str| {
        let step = steps.iter().find(|step| step.name == name).unwrap();
        let root = machine.display().to_string();
        let body = body_of(step).replace("/usr/bin/", &format!("{root}/usr/bin/")).replace(from, to);
        let body =
            ["/etc/systemd/", "/etc/kubernetes/"].iter().fold(body, |body, path| body.replace(path, &(root.clone() + path)));
        let tools = "fail() { echo \"$*\" >&2; exit 1; }\nput() { :; }\nctr() { return 1; }\n\
                     systemctl() { [ \"$1\" = enable ] || echo \"$@\" >>\"$DIR/calls\"; }\n";
        sh(&format!("set -eu\nDIR={root}/var\nPATH={root}/usr/bin:$PATH\n{tools}{body}\nmain\n"))
    };
    let has = |path: &str| machine.join(path).is_file();
    let is_old = |path: &str| std::fs::read_to_string(machine.join(path)).unwrap().contains("v1.34.2");
    for old in ["usr/bin/kubelet", "usr/bin/kubectl"] {
        std::fs::create_dir_all(machine.join("usr/bin")).unwrap();
        std::fs::write(machine.join(old), "#!/bin/sh\necho Kubernetes v1.34.2\n").unwrap();
        std::fs::set_permissions(machine.join(old), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    }
    for again in [false, true] {
        assert_eq!(run("packages", "v1.35.4", "v1.35.4"), (true, String::new()), "again: {again}");
        assert!(has("usr/bin/kubeadm") && has("etc/systemd/system/kubelet.service"));
        assert!(
            is_old("usr/bin/kubelet") && is_old("usr/bin/kubectl"),
            "the old kubelet may be started again before kubeadm is through"
        );
        assert!(has("var/bundle/held/kubelet") && has("var/bundle/held/kubectl"));
        assert_eq!(run("kubelet", "v1.35.4", "v1.35.4"), (true, String::new()), "the old kubelet still has to run");
        let (fine, said) = run("kubelet", "= 'v1.35.4' ] || fail \"kubelet", "= 'v1.36.0' ] || fail \"kubelet");
        assert!(!fine && said.contains("kubelet is v1.35.4, not"), "a wrong one is found before kubeadm runs: {said}");
    }
    for again in [false, true] {
        assert_eq!(run("programs", "v1.35.4", "v1.35.4"), (true, String::new()), "again: {again}");
        assert!(!is_old("usr/bin/kubelet") && !is_old("usr/bin/kubectl") && !has("var/bundle/held/kubelet"));
        assert_eq!(run("kubelet", "v1.35.4", "v1.35.4"), (true, String::new()), "a run that is gone on with");
    }
    let calls = std::fs::read_to_string(machine.join("var/calls")).unwrap();
    assert!(calls.starts_with("daemon-reload\nrestart kubelet\n"), "{calls}");
    let (fine, said) = run("programs", "v1.35.4", "v1.36.0");
    assert!(!fine && said.contains("kubelet is v1.35.4, not v1.36.0"), "{said}");
}
