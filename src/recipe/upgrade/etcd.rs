//! What a member of etcd needs before its next minor: a newer patch, and for 3.7 a raft snapshot.
//!
//! kubeadm's own way, `etcd.local.imageTag`, would be a setting of the whole cluster: an upgrade that finds it keeps that etcd for ever. The image in
//! the manifest is this machine's alone, and the next `kubeadm upgrade` writes the file anew.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::policy::etcd::bridge;
use crate::recipe::bundle::Bundle;
use crate::recipe::kubeadm::{self, Place};
use crate::recipe::steps::{List, MINUTE, Work, add_restart_values, body};

/// `None`: the version needs no patch, or `--force` does without one that the bundle is known to lack.
pub(super) fn describe_available_patch(cluster: &Cluster, bundle: Option<&Bundle>) -> Option<Value> {
    let least = bridge(cluster.kubernetes)?.least;
    let is_lacking = bundle.is_some_and(|bundle| bundle.etcd(least).is_none() && Bundle::images(bundle.root()).is_some());
    describe_patch(cluster, bundle).filter(|_| !is_lacking)
}

fn describe_patch(cluster: &Cluster, bundle: Option<&Bundle>) -> Option<Value> {
    let bridge = bridge(cluster.kubernetes)?;
    let tag = bundle.and_then(|bundle| bundle.etcd(bridge.least)).unwrap_or(bridge.tag);
    let (major, minor, patch) = bridge.least;
    Some(json!({
        "least": format!("{major}.{minor}.{patch}"), "tag": tag, "pull": bundle.is_none().to_string(),
        "needs_raft_snapshot": bridge.needs_raft_snapshot,
    }))
}

pub fn patch(list: &mut List, place: Place<'_>, bundle: Option<&Bundle>) -> Result<(), String> {
    let Some(values) = describe_patch(place.cluster, bundle) else { return Ok(()) };
    list.add("etcd-patch", 20 * MINUTE, Work::Unit(body("etcd-patch", add_restart_values(place.cluster, values)?)?));
    if place.group.role.serves_api() {
        list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": kubeadm::own_server(place.machine)}))?));
    }
    Ok(())
}

/// The member's version does not tell whether it has the snapshot, so this is a step of every member's upgrade.
pub fn write_raft_snapshot(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let is_needed = bridge(place.cluster.kubernetes).is_some_and(|bridge| bridge.needs_raft_snapshot);
    if !is_needed || place.group.role != place.cluster.etcd_role() {
        return Ok(());
    }
    let values = add_restart_values(place.cluster, json!({"serves": place.group.role.serves_api()}))?;
    list.add("raft-snapshot", 20 * MINUTE, Work::Unit(body("raft-snapshot", values)?));
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::recipe::scripts_tests::render_for_stubs;

    const MANIFEST: &str = "spec:\n  containers:\n  - command:\n    - etcd\n    image: registry.k8s.io/etcd:TAG\n    imagePullPolicy: IfNotPresent\n";

    const SWAP: &str = "wait_for_quorum() { :; }; begin_swaps() { :; }; answers() { :; }; resume_api_server() { :; }; wait_for_api_server() { echo api; }\n\
                        reconnect_kube_proxy() { :; }; swap_static_pod() { echo swap; cp \"$2\" \"$manifest\"; }\n";

    /// What becomes of a machine whose etcd is of this tag and whose containerd has these images: whether it went well, the tag in the manifest,
    /// and what was done or said. `starts`: etcd runs with the image that the manifest names then.
    fn patched(tag: &str, has: &[&str], pull: bool, starts: bool) -> (bool, String, String) {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().display().to_string();
        std::fs::create_dir_all(folder.path().join("run")).unwrap();
        std::fs::write(folder.path().join("etcd.yaml"), MANIFEST.replace("TAG", tag)).unwrap();
        let images: String = has.iter().map(|tag| format!("registry.k8s.io/etcd:{tag}\\n")).collect();
        let runs = if starts { "$(sed -n 's/.*etcd:\\([0-9.]*\\).*/\\1/p' \"$manifest\")" } else { "3.5.24" };
        let prelude = crate::recipe::scripts_tests::prelude() + &body("runtime", json!({})).unwrap();
        let tools = format!(
            "{prelude}DIR={root}\n{SWAP}\
             ctr() {{ printf '{images}'; }}\ncrictl() {{ echo \"$*\" >&2; }}\n\
             here() {{ [ \"$2\" = health ] || echo \"[{{\\\"Status\\\":{{\\\"version\\\":\\\"{runs}\\\"}}}}]\"; }}\n"
        );
        let values = json!({"least": "3.5.26", "tag": "3.5.32-0", "pull": pull.to_string(), "needs_raft_snapshot": false});
        let script = render_for_stubs("steps/etcd-patch.sh.j2", values);
        let script = script.replace("/etc/kubernetes/manifests", &root).replace("/etc/kubernetes", &root);
        let output = Command::new("sh").args(["-c", &format!("{tools}{script}main 2>&1\n")]).output().unwrap();
        let text = std::fs::read_to_string(folder.path().join("etcd.yaml")).unwrap();
        let line = text.lines().find_map(|line| line.strip_prefix("    image: registry.k8s.io/etcd:")).unwrap();
        assert_eq!(text.replace(line, "TAG"), MANIFEST, "nothing else changes");
        (output.status.success(), line.to_owned(), String::from_utf8(output.stdout).unwrap().trim().to_owned())
    }

    #[test]
    fn a_member_that_is_too_old_gets_the_image_and_another_one_is_left_alone() {
        let did = |done, tag: &str, said: &str| (done, tag.to_owned(), said.to_owned());
        assert_eq!(patched("3.5.24-0", &["3.5.24-0", "3.5.32-0"], false, true), did(true, "3.5.32-0", "swap"));
        let pulled = "pull registry.k8s.io/etcd:3.5.32-0\nswap";
        assert_eq!(patched("3.5.9-0", &["3.5.9-0"], true, true), did(true, "3.5.32-0", pulled));
        // By a run that died after it, or by kubeadm since.
        for tag in ["3.5.26-0", "3.5.32-0", "3.6.5-0"] {
            assert_eq!(patched(tag, &[], false, true), did(true, tag, ""));
        }
    }

    #[test]
    fn without_the_image_etcd_is_not_stopped_and_where_it_does_not_start_it_has_the_old_one_again() {
        let (done, tag, said) = patched("3.5.24-0", &["3.5.24-0"], false, true);
        assert!(
            !done && tag == "3.5.24-0" && said.contains("etcd:3.5.32-0 is neither in the bundle nor on this machine"),
            "{said}"
        );
        let (done, tag, said) = patched("3.5.24-0", &["3.5.32-0"], false, false);
        assert!(!done && tag == "3.5.24-0" && said.contains("has its old image again"), "{said}");
    }

    /// The part of a `.snap` file that has the cluster's version, as etcd 3.5.12 and 3.6.13 write it.
    const SNAPSHOT: &str = "\0\"Path\":\"/0/version\",\"CreatedIndex\":3,\"ModifiedIndex\":3,\"ExpireTime\":\"0001-01-01T00:00:00Z\",\
                            \"Value\":\"VERSION\",\"Children\":null}}}";

    /// Runs a step on a member with this image and raft snapshots of these versions. With `writes`, a restart with the lower count adds one.
    /// Returns whether the step passed, the manifest's `--snapshot-count`, and the output.
    fn run_on_member(step: &str, tag: &str, snapshots: &[&str], writes: bool) -> (bool, String, String) {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().display().to_string();
        let write = |path: &str, text: &str| std::fs::write(directory.path().join(path), text).unwrap();
        for path in ["run", "member/snap"] {
            std::fs::create_dir_all(directory.path().join(path)).unwrap();
        }
        let flags = format!("    - etcd\n    - --data-dir={root}\n    - --snapshot-count=10000\n");
        let manifest = MANIFEST.replace("TAG", tag).replace("    - etcd\n", &flags);
        write("etcd.yaml", &manifest);
        for (index, version) in snapshots.iter().enumerate() {
            write(&format!("member/snap/{:016x}-{:016x}.snap", 2, index + 9), &SNAPSHOT.replace("VERSION", version));
        }
        write("next", &SNAPSHOT.replace("VERSION", "3.6.0"));
        let prelude = crate::recipe::scripts_tests::prelude() + &body("runtime", json!({})).unwrap();
        let tools = format!(
            "{prelude}DIR={root}\n{SWAP}\
             sleep() {{ skipped=$((skipped + 10)); ! {writes} || ! grep -q 'count=100$' \"$manifest\" || cp \"$DIR/next\" \"$DIR/member/snap/ffff.snap\"; }}\n\
             ctr() {{ echo registry.k8s.io/etcd:3.6.13-0; }}\nhere() {{ echo '\"version\":\"3.6.13\"'; }}\n"
        );
        let values = json!({
            "least": "3.6.11", "tag": "3.6.13-0", "pull": "false", "serves": true, "needs_raft_snapshot": true,
        });
        let script = render_for_stubs(&format!("steps/{step}.sh.j2"), values)
            .replace("/etc/kubernetes/manifests", &root)
            .replace("/etc/kubernetes", &root);
        let output = Command::new("sh").args(["-c", &format!("{tools}{script}main 2>&1\n")]).output().unwrap();
        let text = std::fs::read_to_string(directory.path().join("etcd.yaml")).unwrap();
        let rest =
            |text: &str| text.lines().filter(|line| !line.contains("count=") && !line.contains("image:")).collect::<String>();
        assert_eq!(rest(&text), rest(&manifest), "nothing else changes");
        let count = text.lines().filter_map(|line| line.strip_prefix("    - --snapshot-count=")).collect();
        (output.status.success(), count, String::from_utf8(output.stdout).unwrap().trim().to_owned())
    }

    #[test]
    fn a_member_writes_a_raft_snapshot_unless_its_newest_is_from_etcd_3_6() {
        let passed = |count: &str, output: &str| (true, count.to_owned(), output.to_owned());
        for old in [&[][..], &["3.5.0"], &["3.6.0", "3.5.0"]] {
            assert_eq!(run_on_member("etcd-patch", "3.6.8-0", old, true), passed("100", "swap"), "{old:?}");
            assert_eq!(run_on_member("raft-snapshot", "3.6.13-0", old, true), passed("100", "swap\napi"), "{old:?}");
            // kubeadm has upgraded it in a run that was interrupted.
            assert_eq!(run_on_member("raft-snapshot", "3.7.0-0", old, true), passed("10000", ""), "{old:?}");
        }
        for new in [&["3.6.0"][..], &["3.5.0", "3.6.0"]] {
            assert_eq!(run_on_member("etcd-patch", "3.6.8-0", new, true), passed("10000", "swap"), "{new:?}");
            assert_eq!(run_on_member("raft-snapshot", "3.6.13-0", new, true), passed("10000", ""), "{new:?}");
        }
    }

    #[test]
    fn a_member_that_writes_no_raft_snapshot_stops_the_upgrade_and_gets_its_manifest_back() {
        let (passed, count, output) = run_on_member("raft-snapshot", "3.6.13-0", &["3.5.0"], false);
        assert!(!passed && count == "10000" && output.ends_with("has its old manifest again: it has written none"), "{output}");
    }
}
