//! CRI-O and Docker Engine on real Kubernetes.

use std::path::Path;

use crate::lab::hosts::{applied, done, restores, two_hosts};
use crate::lab::minors::{self, Restored, apply_flannel, provide};
use crate::lab::rack::{install, rack_for_runtimes};
use crate::lab::settings::with;
use crate::lab::upgrade::UPGRADE;
use crate::support::cluster::{Cluster, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::Machine;

/// The spec with these runtimes, in the order of its groups.
fn on(spec: &Spec, runtimes: &[&str]) -> Spec {
    let mut parts = spec.0.split("[[instance_group]]\n");
    let head = parts.next().expect("a spec").to_owned();
    Spec(
        head + &parts
            .zip(runtimes)
            .map(|(part, name)| format!("[[instance_group]]\nruntime = '{name}'\n{part}"))
            .collect::<String>(),
    )
}

fn assert_runs(cluster: &Cluster<'_>, plane: &str, worker: &str) {
    cluster.ok(&["validate", "--wait", "5m", "--network"]).says(&["Pods reach each other"]);
    for (node, runtime) in [("pi-1", plane), ("nuc", worker)] {
        let has = cluster.kubectl(&["get", "node", node, "-o", "jsonpath={.status.nodeInfo.containerRuntimeVersion}"]);
        assert!(has.starts_with(&format!("{runtime}://")), "{node}: {has}");
        assert_starts(cluster, node, "lab.local/toolbox:1");
    }
    cluster.ok(&["update", "--detailed-exitcode"]);
}

/// A pod of this image runs there, and answers `kubectl exec`.
fn assert_starts(cluster: &Cluster<'_>, node: &str, image: &str) {
    let place = format!(r#"--overrides={{"spec": {{"nodeName": "{node}", "terminationGracePeriodSeconds": 0}}}}"#);
    cluster.kubectl(&["run", "try", &format!("--image={image}"), &place, "--", "sleep"]);
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/try", "--timeout=90s"]);
    assert_eq!(cluster.kubectl(&["exec", "try", "--", "toolbox", "echo", "hello"]).trim(), "hello");
    cluster.kubectl(&["delete", "pod", "try"]);
}

fn rolls(cluster: &Cluster<'_>, spec: &Spec, kills: &[&str]) {
    applied(cluster, "update", spec, &[]).says(&["runtime "]);
    done(cluster, &["rolling-update"], kills);
}

/// What a reset has to restore.
fn state(host: &Machine) -> String {
    host.sh("dpkg-query --show; find /etc/crio /etc/containers /etc/docker /etc/apt /etc/systemd/system /usr/bin /usr/local 2>&1 | sort; \
             systemctl is-active crio cri-docker docker; docker ps -aq; docker images -q; \
             grep -so '\"names\":[^]]*' /var/lib/containers/storage/overlay-*/*.json; pgrep -l 'kube|etcd|conmon|pause'; true")
}

/// The runtimes are the owner's, and the images are the bundle's. External etcd makes the API's node run `etcdctl` outside of a pod.
pub fn from_a_bundle(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "home", false);
    let (hosts, sources) = rack_for_runtimes(&mut cluster, ["pi-1", "nuc", "store"]);
    let member = "[[instance_group]]\nname = 'etcd'\nrole = 'etcd'\nhosts = [{ name = 'store', address = '192.168.1.13' }]\n";
    let spec = Spec(two_hosts(&cluster).0 + member);
    let first = on(&spec, &["cri-o", "docker", "cri-o"]);
    let create = ["create", "-f", &cluster.write("spec.toml", &first), "--yes"];
    cluster.run(&create).expect(5).says(&["CRI-O is missing", "Docker Engine is missing", "cri-dockerd is neither"]);
    hosts.iter().for_each(|host| install(host, &sources, &["cri-o", "docker"]));
    let before = hosts.each_ref().map(state);

    applied(&cluster, "create", &first, &["step images"]).says(&["2 of 2 nodes joined"]);
    cluster.assert_ready(2);
    assert_runs(&cluster, "cri-o", "docker");
    let [plane, worker, _] = &hosts;
    plane.sh("crictl inspecti lab.local/toolbox:1 | grep -q '\"pinned\": true'");
    worker.sh("crictl rmi lab.local/toolbox:1; docker image inspect lab.local/toolbox:1 && ! ss -Hltnp | grep cri-dockerd | grep -v 127.0.0.1");
    let setting = |spec: &Spec, level: u8| with(spec, "[api_server]", &format!("extra_args = {{ v = '{level}' }}"));
    let wrong = cluster.write("spec.toml", &with(&first, "[api_server]", "extra_args = { v = 'many' }"));
    cluster
        .run_within(&["update", "-f", &wrong, "--yes"], UPGRADE)
        .expect(7)
        .says(&["invalid argument", "nothing was restarted"]);
    applied(&cluster, "update", &setting(&first, 1), &[]);
    restores(&cluster, &[]);

    // What CRI-O may do by itself after a loss of power.
    plane.sh("systemctl stop kubelet; crictl -t 30s rmp -fa; crictl rmi -a; systemctl restart crio; systemctl start kubelet");
    until("the API", UPGRADE, || cluster.try_kubectl(&["get", "--raw", "/readyz"]).code == Some(0));
    assert_runs(&cluster, "cri-o", "docker");

    let second = setting(&on(&spec, &["docker", "cri-o", "docker"]), 1);
    rolls(&cluster, &second, &["step images"]);
    assert_runs(&cluster, "docker", "cri-o");
    cluster.kubectl(&["delete", "secret", "kept"]);
    restores(&cluster, &[]);
    done(&cluster, &["certs", "renew"], &[]);
    rolls(&cluster, &setting(&on(&spec, &["docker", "containerd", "docker"]), 1), &[]);
    assert_runs(&cluster, "docker", "containerd");

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["3 hosts released, 0 remain"]);
    assert_as_before(&hosts, &before);
}

fn assert_as_before(hosts: &[Machine], before: &[String]) {
    for (host, before) in hosts.iter().zip(before) {
        let now = state(host);
        let only =
            |one: &str, other: &str| Vec::from_iter(one.lines().filter(|line| !other.lines().any(|it| it == *line))).join("\n");
        assert!(now == *before, "{} has\n{}\nand lost\n{}", host.slot, only(&now, before), only(before, &now));
    }
}

fn push(gate: &Machine, archive: &Path) {
    std::fs::copy(archive, gate.file("/var/tmp/image.tar")).expect("a copy");
    gate.sh("cd /var/tmp; for name in $(tar -xOf image.tar manifest.json | python3 -c 'import json, sys; \
             print(*(name for image in json.load(sys.stdin) for name in image[\"RepoTags\"]))'); do \
             skopeo copy -q --dest-tls-verify=false docker-archive:image.tar:$name docker://lab.local/${name#*/} || exit; done");
}

pub fn from_apt(lab: &Lab) {
    const FROM: &str = "1.33.4";
    let (lab, to) = (Restored(lab), lab.kubernetes());
    let lab = lab.0;
    provide(lab, FROM);
    let mut cluster = Cluster::real(lab, "home", false);
    let (hosts, sources) = rack_for_runtimes(&mut cluster, ["pi-1", "nuc", "gate"]);
    let [plane, worker, gate] = &hosts;
    gate.sh(include_str!("registries.sh"));
    minors::images(&cluster, FROM).iter().for_each(|archive| push(gate, archive));
    std::fs::copy(gate.file("/srv/ca.crt"), cluster.path("ca.crt")).expect("a copy");
    // The proxy is the only way out.
    for host in [plane, worker] {
        host.sh("iptables -A OUTPUT -d 203.0.113.20 -j REJECT; update-ca-certificates --fresh");
    }
    let before = [plane, worker].map(state);

    let mut spec = minors::from_apt(lab, &two_hosts(&cluster)).set("schema", "kubernetes", &format!("{FROM:?}"));
    spec.0.extend(sources.as_object().expect("keys").iter().map(|(key, value)| format!("{key} = {value}\n")));
    spec.0 += "[proxy]\nurl = 'http://192.168.1.13:3128'\nca = 'ca.crt'\n\
               [[registries]]\nname = 'docker.io'\nmirrors = ['https://mirror.acme.example']\n";
    let first = on(&spec, &["cri-o", "docker"]);
    let other = |key: &str, digits: usize| first.set("[packages]", key, &format!("'{}'", "1".repeat(digits)));
    let wrong = other("cri_o_signing_key", 40).set("[packages]", "cri_dockerd_sha256", &format!("'{}'", "1".repeat(64)));
    let create = ["create", "-f", &cluster.write("spec.toml", &wrong), "--yes"];
    cluster.run_within(&create, UPGRADE).expect(7).says(&["has the fingerprint", "has the checksum"]);
    applied(&cluster, "update", &first, &[]);
    apply_flannel(&cluster);
    assert_runs(&cluster, "cri-o", "docker");
    gate.sh(
        "skopeo copy -q --src-tls-verify=false --dest-tls-verify=false docker://lab.local/toolbox:1 docker://lab.local/a/b:1",
    );
    for node in ["pi-1", "nuc"] {
        assert_starts(&cluster, node, "docker.io/a/b:1");
    }

    provide(lab, &to);
    minors::images(&cluster, &to).iter().for_each(|archive| push(gate, archive));
    done(&cluster, &["upgrade", "--to", &to], &[]);
    assert_runs(&cluster, "cri-o", "docker");
    assert!(plane.sh("crictl version").contains("RuntimeVersion:  1.34."));

    // Without Docker Engine a mirror may have a password.
    cluster.env.push(("MIRROR".into(), "ci:open-sesame".into()));
    spec = spec.set("schema", "kubernetes", &format!("{to:?}"));
    spec.0 +=
        "[[registries]]\nname = 'quay.io'\nmirrors = ['https://mirror.acme.example:5000/v2/a']\ncredentials_env = 'MIRROR'\n";
    rolls(&cluster, &on(&spec, &["cri-o", "cri-o"]), &["step container-runtime"]);
    assert_runs(&cluster, "cri-o", "cri-o");
    for node in ["pi-1", "nuc"] {
        assert_starts(&cluster, node, "quay.io/b:1");
    }

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["2 hosts released, 0 remain"]);
    assert_as_before(&hosts, &before);
}
