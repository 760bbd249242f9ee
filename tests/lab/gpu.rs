//! A host with `gpu`. Kubernetes and containerd are real. The driver, the toolkit and the device plugin are stand-ins.

use crate::lab::hosts::{applied, two_hosts};
use crate::lab::rack::rack;
use crate::support::cluster::{Cluster, Spec};
use crate::support::edits;
use crate::support::lab::Lab;

const INSTALL: &str = r#"cd /usr/bin
printf '%s\n' '#!/bin/sh' 'echo GPU 0: stand-in' >nvidia-smi
printf '%s\n' '#!/bin/sh' 'echo "$@" >>/run/nvidia.log' 'exec runc "$@"' >nvidia-container-runtime
chmod 755 nvidia-smi nvidia-container-runtime"#;

pub fn on_a_host(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "home", false);
    let [_plane, worker] = rack(&mut cluster, ["pi-1", "nuc"]);
    let plain = two_hosts(&cluster);
    let parsed = edits::Spec::parse(&plain.0);
    let version = parsed.0["kubernetes"].as_str().expect("a version").parse().expect("a version");
    let pause = kubewright::cluster::policy(version).sandbox_image();
    let edit = format!("@nodes.gpu = 'nvidia'; features.images.k8s-device-plugin = '{pause}'");
    let spec = Spec(parsed.edited(&edit).expect("a group of workers").text());
    let refuses = |verb: &str| {
        let done = cluster.run(&[verb, "-f", &cluster.write("spec.toml", &spec), "--yes"]);
        done.expect(7).says(&["lacks NVIDIA's driver (nvidia-smi)"]);
    };
    refuses("create");
    worker.sh("test ! -e /etc/kubernetes/kubelet.conf");

    worker.sh(INSTALL);
    applied(&cluster, "update", &spec, &[]);
    cluster.assert_ready(2);
    let read_taints = || cluster.kubectl(&["get", "node", "nuc", "-o", "jsonpath={.spec.taints[*].key}"]);
    assert_eq!(read_taints().trim(), "nvidia.com/gpu");
    assert!(cluster.kubectl(&["get", "daemonsets", "-A", "-o", "json"]).contains("--pass-device-specs=true"));
    let class = r#"--overrides={"spec": {"runtimeClassName": "nvidia"}}"#;
    cluster.kubectl(&["run", "try", &format!("--image={pause}"), class]);
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/try", "--timeout=90s"]);
    let id = cluster.kubectl(&["get", "pod", "try", "-o", "jsonpath={.status.containerStatuses[0].containerID}"]);
    assert!(worker.sh("cat /run/nvidia.log").contains(id.trim().trim_start_matches("containerd://")));
    cluster.ok(&["update", "--detailed-exitcode"]);

    // A pod can still be deleted after its handler has gone.
    applied(&cluster, "update", &plain, &[]);
    cluster.kubectl(&["delete", "pod", "try", "--timeout=90s"]);
    assert!(!cluster.kubectl(&["get", "runtimeclasses,daemonsets", "-A", "-o", "name"]).contains("nvidia"));

    worker.sh("rm /usr/bin/nvidia-smi");
    refuses("update");
    assert!(!read_taints().contains("nvidia") && !worker.sh("containerd config dump").contains("nvidia"));

    // NVIDIA's operator makes a RuntimeClass of the same name.
    worker.sh(INSTALL);
    let theirs = "{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: nvidia}, handler: nvidia}";
    cluster.kubectl(&["create", "-f", &cluster.write("theirs.yaml", &Spec(format!("---\n{theirs}")))]);
    cluster.update().expect(7).says(&["somebody else has created: RuntimeClass nvidia"]);
    applied(&cluster, "update", &plain, &[]);
    cluster.kubectl(&["delete", "runtimeclass", "nvidia"]);
    applied(&cluster, "update", &spec, &[]).says(&["+ instance_group.gpu"]);
    assert_eq!(read_taints().trim(), "nvidia.com/gpu");
}
