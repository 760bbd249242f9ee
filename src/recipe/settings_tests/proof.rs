//! How long new settings are watched, and how a controller manager shows that it can lead.

use super::{Plane, Role};

/// The Lease of the controller manager. A process that starts takes it if it is free.
const LEASE: &str = r#"
sleep() { [ "${1%.*}" -lt 5 ] || echo "sleep $((($1 + 4) / 5 * 5))" >>"$ROOT/did"; }
give() { [ "$1" != kube-controller-manager ] || { echo "release $2" >>"$ROOT/did"; : >"$ROOT/holder"; }; }
print_holder() { [ -s "$ROOT/holder" ] || is_gone "$1" || echo new >"$ROOT/holder"; cat "$ROOT/holder"; }
echo old >"$ROOT/holder""#;

#[test]
fn only_the_only_controller_manager_gets_the_lease_of_the_one_before() {
    for (planes, did) in [
        ("i-1 True 10.0.0.1\n", "release old, start kube-controller-manager, sleep 10, upload"),
        (
            "i-1 True 10.0.0.1\ni-2 True 10.0.0.2\n",
            "start kube-controller-manager, sleep 15, release kubewright, sleep 30, upload",
        ),
    ] {
        let plane = Plane::new();
        plane.write("only", "");
        plane.write("others", planes);
        plane.edit("render/kube-controller-manager.yaml", "--v=1", "--v=4");
        assert_eq!(plane.settle_as(Role::ControlPlane, LEASE), (0, String::new(), did.into()));
    }
}

#[test]
fn the_only_controller_manager_is_rolled_back_if_it_exits_as_the_leader() {
    let exits = r#"sleep() { [ "${1%.*}" -lt 5 ] || rm "$ROOT"/pods/kube-controller-manager-running-*; }"#;
    let plane = Plane::new();
    plane.write("only", "");
    plane.write("others", "i-1 True 10.0.0.1\n");
    plane.edit("render/kube-controller-manager.yaml", "--v=1", "--v=4");
    let (code, said, _) = plane.settle_as(Role::ControlPlane, &format!("{LEASE}\n{exits}"));
    assert!(code == 1 && said.contains("was rolled back"), "{said}");
}

#[test]
fn a_member_that_ends_soon_after_its_first_answer_is_set_back_on_every_kind_of_machine() {
    for role in [Role::ControlPlane, Role::Etcd] {
        let plane = Plane::new();
        let before = plane.read("etc/manifests/etcd.yaml");
        plane.edit("render/etcd.yaml", "--v=1", "--v=2");
        let (code, said, _) = plane.settle_as(role, r#"sleep() { [ "${1%.*}" -lt 20 ] || rm "$ROOT"/pods/etcd-running-*; }"#);
        assert!(code == 1 && said.contains("was rolled back"), "{role:?}: {said}");
        assert_eq!(plane.read("etc/manifests/etcd.yaml"), before, "{role:?}");
    }
}
