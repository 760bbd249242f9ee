//! Settings on a machine with a full etcd, or with a copy of a manifest.

use super::{Plane, Role};

const FULL: &str = r#"database_size() { echo 2147483648; }
here() { case "$*" in 'alarm list') grep -q disarm "$ROOT/did" || echo NOSPACE ;; 'alarm disarm') echo disarm >>"$ROOT/did" ;; esac; }
take() { false; }"#;

#[test]
fn a_full_etcd_takes_a_higher_quota_and_no_other() {
    for (quota, cause, does) in
        [(1_u64 << 30, "needs a higher", ""), (2 << 30, "etcd is full", ""), (4 << 30, "", "start etcd, disarm, upload")]
    {
        let plane = Plane::new();
        plane.edit("render/etcd.yaml", "--v=1", &format!("--quota-backend-bytes={quota}"));
        let (code, said, did) = plane.settle_as(Role::ControlPlane, FULL);
        assert!((code == 0) == cause.is_empty() && said.contains(cause) && did == does, "{quota}: {said}: {did}");
    }
}

#[test]
fn nothing_is_restarted_beside_a_copy_of_a_manifest() {
    let plane = Plane::new();
    plane.write("etc/manifests/kube-apiserver.yaml.bak", "metadata:\n  name: kube-apiserver\n");
    plane.edit("render/kube-apiserver.yaml", "--v=1", "--v=2");
    let (code, said, did) = plane.settle();
    assert!(code == 1 && said.contains("yaml.bak") && did.is_empty(), "{said}: {did}");
}
