//! Which release the script of a live cluster chooses, by the one that runs.

use crate::cluster::releases::{HelmRelease, NetworkRelease};
use crate::cluster::{Cni, pins};
use crate::desired::fixture;
use crate::recipe::downloads;
use crate::recipe::steps::{List, Work};

#[test]
fn a_live_cluster_changes_its_minor_only_if_the_spec_names_the_next_one() {
    let [older, newer] = [29, 33].map(|minor| format!("/cilium-{}.tgz", pins::CILIUM.for_minor(minor).version));
    for (cni, named, runs, expected) in [
        (Cni::Cilium, None, "v1.19.6", older.as_str()),
        (Cni::Cilium, None, "v1.20.0", &newer),
        (Cni::Cilium, None, "v1.18.3", "another minor"),
        (Cni::Cilium, None, "v1.19.99", "is newer than"),
        (Cni::Cilium, Some("1.20.9"), "v1.19.6", "/cilium-1.20.9.tgz"),
        (Cni::Cilium, Some("1.20.1"), "v1.20.9", "/cilium-1.20.1.tgz"),
        (Cni::Cilium, Some("1.21.0"), "v1.19.6", "another minor"),
        (Cni::Cilium, Some("1.21.0"), "latest", "another minor"),
        (Cni::Calico, Some("3.33.0"), "v3.31.7", "/v3.33.0/"),
        (Cni::Calico, Some("3.33.0"), "v3.29.7", "another minor"),
        (Cni::Flannel, None, "v0.20.0", "/kube-flannel.yml"),
    ] {
        let mut cluster = fixture::cluster();
        cluster.network.cni = cni;
        cluster.releases.pod_network = named.and_then(|version| NetworkRelease::published(cni, version, "00"));
        let mut list = List(vec![]);
        crate::recipe::settings::network(&mut list, &cluster, None).unwrap();
        let Work::Unit(script) = list.0.remove(0).work else { panic!("no unit") };
        let stubs = r#"exec 2>&1; kube() { echo "r:5000/x:$0@sha256:0"; }; apply_release() { echo "$release_url"; exit; }"#;
        let script = format!("{}{script}\n{stubs}\nmain", crate::recipe::scripts_tests::prelude());
        let output = std::process::Command::new("sh").args(["-c", &script, runs]).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected), "{named:?} over {runs}: {output:?}");
    }
}

#[test]
fn named_releases_are_what_machines_and_bundles_download() {
    let mut cluster = fixture::cluster();
    cluster.network.cni = Cni::Cilium;
    cluster.releases.pod_network = NetworkRelease::published(Cni::Cilium, "v9.8.7", "chart-sum");
    let (version, mirror) = ("3.99.0".into(), "https://example.com/helm/".into());
    cluster.releases.helm = Some(HelmRelease { version, mirror, sha256_amd64: "amd-sum".into(), sha256_arm64: "arm-sum".into() });
    let (_, script) = super::step(&cluster, None, super::Secrets::Read).unwrap().unwrap();
    let bundle = format!("{:?}", downloads::files(&cluster, "arm64"));
    for part in ["/cilium-9.8.7.tgz", "chart-sum", "https://example.com/helm/helm-v3.99.0-linux-arm64.tar.gz", "arm-sum"] {
        assert!(script.contains(part) && bundle.contains(part), "{part}");
    }
}
