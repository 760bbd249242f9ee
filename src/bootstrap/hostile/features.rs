//! Hostile strings in the scripts that only some clusters get.

use super::*;

#[test]
fn every_string_of_a_spec_goes_through_the_scripts_for_auto_scaling_groups() {
    let pki = Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap();
    let mut spec = cluster();
    spec["groups"][1]["scaling"] = json!(Scaling::default());
    spec["api"]["dns_zone"] = json!("");
    for text in HOSTILE {
        spec["groups"][1]["labels"]["team"] = json!(text);
        spec["hooks"][0]["action"]["file"]["content"]["text"] = json!(text);
        let cluster: Cluster = serde_json::from_value(spec.clone()).unwrap();
        let federation = Some(Federation {
            issuer: text.into(),
            role: text.into(),
            vpc: Some(text.into()),
            own_roles: [(text.into(), text.into())].into(),
        });
        let machine = Machine { federation, ..machine("control-plane") };
        let machines = [(machine.slot.clone(), machine.clone())].into();
        let (etcd_machines, iam_arns) = Default::default();
        let fleet = Fleet {
            etcd_machines,
            iam_arns,
            uid: text.into(),
            cluster,
            pki: pki.clone(),
            machines,
            ready_control_planes: vec![],
        };
        let place = Place { cluster: &fleet.cluster, group: &fleet.cluster.groups[0], machine: &machine };
        let steps = [NodeTask::Prepare, NodeTask::BootstrapData].map(|task| steps_of(task, &fleet, place, None).unwrap());
        let steps: Vec<_> = steps.iter().flatten().collect();
        assert!(["admission", "bootstrap-data"].iter().all(|name| steps.iter().any(|step| step.name == *name)));
        assert!(steps.iter().all(|step| sh(&["-n"], script(step)).0), "{text:?}");
    }
}

#[test]
fn the_scripts_of_a_recovery_are_valid_and_install_no_pod_network() {
    let (pki, mut spec) = (Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap(), cluster());
    spec["etcd_volume"] = json!({"size_gib": 20, "kind": "gp3"});
    let cluster: Cluster = serde_json::from_value(spec).unwrap();
    let machine = Machine { restores_etcd: true, ..machine("control-plane") };
    let place = Place { cluster: &cluster, group: &cluster.groups[0], machine: &machine };
    let steps =
        [NodeTask::Prepare, NodeTask::Init].map(|task| crate::recipe::node::steps(task, place, &pki, None).unwrap()).concat();
    assert!(steps.iter().any(|step| step.name == "etcd-volume") && steps.iter().all(|step| step.name != "cni"));
    assert!(steps.iter().all(|step| sh(&["-n"], script(step)).0));
}
