//! The one restart of an upgrade, and trials, on the same machine.

use super::{NodeTask, PODS, Plane, Role};

/// A kubelet is a file with its version. A `bad` etcd ruins its data, and no etcd answers with ruined data.
const TOOLS: &str = r#"
kubelet() { cat "$ROOT/bin/kubelet"; }
from_repository() { [ -e "$ROOT/installed" ] || echo 'Kubernetes v1.34.2' | tee "$ROOT/installed" >"$ROOT/bin/kubelet"; }
render() { case $1 in etcd) cp "$ROOT/render/etcd.yaml" "$NEW" ;; *) cp "$ROOT"/render/kube-*.yaml "$NEW" ;; esac; }
kubeadm() { case $1 in certs) echo renew >>"$ROOT/did" ;; upgrade) cp "$ROOT/render/config.yaml" "$ROOT/kubelet/" ;; esac; }
require_image() { :; }
has_mirror_pod() { :; }
sync() { :; }
last_lines() { [ "$1" != etcd ] || echo ruined >"$ROOT/etcd/member/db"; echo 'Error: bad'; }
here() { ! grep -q ruined "$ROOT/etcd/member/db" && echo 'https://10.0.0.1:2379 is healthy: successfully committed proposal'; }
"#;

fn with_versions(etcd: &str) -> Plane {
    let plane = Plane::new();
    plane.edit("etc/manifests/etcd.yaml", "patched", &format!("etcd:{etcd}-0"));
    plane.edit("render/etcd.yaml", "image: x", "image: etcd:3.6.5-0");
    for name in &PODS[1..] {
        plane.edit(&format!("etc/manifests/{name}.yaml"), "image: x", &format!("image: {name}:v1.33.4"));
        plane.edit(&format!("render/{name}.yaml"), "image: x", &format!("image: {name}:v1.34.2"));
    }
    plane.sh("cd $ROOT; mkdir -p bin etcd/member; echo 'Kubernetes v1.33.4' >bin/kubelet; echo objects >etcd/member/db; pods");
    plane
}

fn upgrade(plane: &Plane, more: &str) -> (i32, String, String) {
    plane.run_step(Role::ControlPlane, NodeTask::UpgradeFirst, "static-pods", &format!("{TOOLS}{more}"))
}

fn read_manifest(plane: &Plane, name: &str) -> String {
    plane.read(&format!("etc/manifests/{name}.yaml"))
}

fn assert_runs(plane: &Plane, kubernetes: &str, etcd: &str) {
    assert!(PODS[1..].iter().all(|name| read_manifest(plane, name).contains(kubernetes)), "{}", plane.read("did"));
    assert!(
        plane.read("bin/kubelet").contains(kubernetes) && read_manifest(plane, "etcd").contains(etcd),
        "{}",
        plane.read("did")
    );
    assert_eq!(plane.read("etcd/member/db"), "objects\n");
}

#[test]
fn each_component_starts_once_and_etcd_is_patched_first_but_never_downgraded() {
    for (before, patch, after) in [("3.5.21", "start etcd, ", "3.6.5"), ("3.5.32", "", "3.6.5"), ("3.6.13", "", "3.6.13")] {
        let plane = with_versions(before);
        let rest = "start etcd, start kube-apiserver, restart kubelet, start kube-controller-manager, start kube-scheduler";
        assert_eq!(upgrade(&plane, ""), (0, String::new(), format!("renew, {patch}restart kubelet, {rest}")));
        assert_runs(&plane, "1.34.2", after);
    }
}

#[test]
fn whatever_does_not_start_rolls_the_node_back_and_the_next_run_upgrades_it() {
    for (file, word) in PODS.map(|name| (name, "--v=1")).into_iter().chain([("config", "maxPods")]) {
        let (plane, path) = (with_versions("3.5.21"), format!("render/{file}.yaml"));
        plane.edit(&path, word, "bad");
        let (code, said, did) = upgrade(&plane, "");
        assert!(code == 1 && said.contains("did not start, and this node was rolled back"), "{file}: {said}: {did}");
        assert_runs(&plane, "1.33.4", if file.starts_with("kube-") { "3.6.5" } else { "3.5.21" });
        plane.edit(&path, "bad", word);
        assert_eq!(upgrade(&plane, "").0, 0, "{file}");
        assert_runs(&plane, "1.34.2", "3.6.5");
    }
}

/// The script is killed before its n-th rename, and the machine boots. The rig checks that no manifest was ever without protection.
#[test]
fn a_power_cut_at_any_rename_is_survived() {
    let mut cuts = 0;
    for point in (1..).step_by(if std::env::var("KUBEWRIGHT_POINTS").is_ok_and(|points| points == "more") { 1 } else { 4 }) {
        let plane = with_versions("3.5.21");
        let cut = format!(
            r#"set +e
            (set -e; count=0; mv() {{ count=$((count + 1)); [ $count != {point} ] || {{ trap - EXIT; exit 9; }}; command mv "$@"; }}; main)
            [ $? = 9 ] || exit 8
            set -e
            pods
            cat "$ROOT"/tmpfiles.d/* | while read -r kind path _ _ _ _ copy; do [ $kind != C ] || [ -e $path ] || cp $copy $path; done
            rm -f "$ROOT"/tmpfiles.d/* "$ROOT/closed""#
        );
        let (code, said, _) = upgrade(&plane, &cut);
        assert_runs(&plane, "1.34.2", "3.6.5");
        if code == 8 {
            break;
        }
        assert_eq!(code, 0, "{point}: {said}");
        cuts += 1;
    }
    assert!(cuts > 4, "{cuts}");
}

#[test]
fn an_abort_restores_the_manifests_exactly_also_without_any_api_server() {
    let plane = with_versions("3.6.5");
    upgrade(&plane, "");
    let before = PODS.map(|name| read_manifest(&plane, name));
    plane.write("trial", r#"{"kubernetes": "1.35.4", "since": "2026-01-01T00:00:00Z", "phase": "starting"}"#);
    for did in ["start kube-apiserver, start kube-scheduler, start kube-controller-manager", ""] {
        assert_eq!(plane.run_step(Role::ControlPlane, NodeTask::StartTrial, "trial", TOOLS), (0, String::new(), did.into()));
    }
    for name in &PODS[1..] {
        let manifest = read_manifest(&plane, name);
        assert!(manifest.contains(&format!("- {name}\n    - --emulated-version=1.34\n")) && manifest.contains(":v1.35.4\n"));
    }
    plane.write("others", "i-2 Unknown 10.0.0.2\n");
    plane.sh("rm $ROOT/pods/kube-apiserver-running-*");
    assert_eq!(plane.run_step(Role::ControlPlane, NodeTask::EndTrial, "trial", TOOLS).0, 0);
    assert_eq!(PODS.map(|name| read_manifest(&plane, name)), before);
}

#[test]
fn a_trial_is_refused_for_an_alpha_gate_an_unknown_flag_and_an_image_of_ones_own() {
    let metrics = r#"read_metrics() { metrics='kubernetes_feature_enabled{name="New",stage="ALPHA"} 1'; }"#;
    for (from, to, cause) in [
        ("--v=1", "--feature-gates=Old=true,New=false", ""),
        ("--v=1", "--feature-gates=Old=true,New=true", "the alpha feature gate New"),
        ("--v=1", "--nonsense", "unknown flag"),
        ("registry.k8s.io", "own.test", "which an abort would not bring back"),
    ] {
        let plane = Plane::new();
        plane.write("trial", r#"{"kubernetes": "1.35.4", "since": "2026-01-01T00:00:00Z", "phase": "starting"}"#);
        for name in &PODS[1..] {
            plane.edit(&format!("etc/manifests/{name}.yaml"), "image: x", &format!("image: registry.k8s.io/{name}:v1.34.2"));
        }
        plane.edit("etc/manifests/kube-scheduler.yaml", from, to);
        let (code, said, did) =
            plane.run_step(Role::ControlPlane, NodeTask::FetchTrial, "trial-check", &format!("{TOOLS}{metrics}"));
        assert!((code == 0) == cause.is_empty() && said.contains(cause) && did.is_empty(), "{to}: {said}");
    }
}

#[test]
fn a_kubelet_that_does_not_delete_the_old_pod_is_restarted() {
    for (has_sandbox, did) in [(true, "restart kubelet, start kube-scheduler, upload"), (false, "start kube-scheduler, upload")] {
        let plane = Plane::new();
        plane.edit("render/kube-scheduler.yaml", "--v=1", "--v=2");
        let kubelet = format!("find_pod_uid() {{ echo 1; }}; has_no_cgroup() {{ false; }}; has_sandbox() {{ {has_sandbox}; }}");
        assert_eq!(plane.settle_as(Role::ControlPlane, &kubelet).2, did);
    }
}

#[test]
fn kubeadms_test_job_is_ignored_only_if_no_node_can_run_it() {
    let cases = [
        ("", false),
        ("a:PreferNoSchedule", false),
        ("node-role.kubernetes.io/control-plane:NoSchedule", false),
        ("a:NoSchedule", true),
        ("a:NoExecute", true),
    ];
    for (taint, is_ignored) in cases {
        let nodes = format!("kube() {{ echo node node.kubernetes.io/unschedulable:NoSchedule; echo node {taint}; }}\n");
        let tools = nodes + "mkdir -p \"$DIR/run\"\nrun_kubeadm_upgrade() { echo \"$*\" >>\"$ROOT/did\"; }\n";
        let (code, _, did) = Plane::new().run_step(Role::ControlPlane, NodeTask::UpgradeFirst, "preflight", &tools);
        assert_eq!((code, did.contains("createjob")), (0, is_ignored), "{taint}: {did}");
    }
}

#[test]
fn a_worker_keeps_its_kubelet_while_it_has_a_removed_flag() {
    for (flag, kubelet) in
        [("--register-schedulable=true", "1.33.4"), ("--cloud-config x", "1.33.4"), ("--cloud-provider=external", "1.34.2")]
    {
        let plane = with_versions("3.5.32");
        plane.edit("kubelet/kubeadm-flags.env", "--a=b", flag);
        let (code, cause, _) = plane.run_step(Role::Node, NodeTask::Upgrade, "programs", TOOLS);
        assert!(plane.read("bin/kubelet").contains(kubelet) && (code == 0) == (kubelet == "1.34.2"), "{flag}: {cause}");
    }
}
