//! `clusters/company.toml` on real Kubernetes: a proxy as the only way out, a CA, a registry with a password, a chart, local volumes.

use std::fs;

use crate::lab::hosts::{applied, done};
use crate::lab::rack::{assert_as_before, inventory, rack};
use crate::support::cluster::{Cluster, Spec};
use crate::support::lab::Lab;
use crate::support::machine::Machine;

const COMPANY: &str = include_str!("../../clusters/company.toml");
const SECRETS: [(&str, &str); 3] =
    [("PROXY_LOGIN", "ops:gate-Word"), ("REGISTRY_LOGIN", "ci:open-sesame"), ("SHOP_PASSWORD", "p'$x")];

/// Gives hosts the lab's repository of Debian's packages.
pub fn with_debian(lab: &Lab, hosts: &[Machine]) {
    let line = lab.ask(&["packages"]);
    hosts.iter().for_each(|host| drop(host.sh(&format!("echo '{}' >/etc/apt/sources.list.d/debian.list", line.trim()))));
}

pub fn behind_a_proxy(lab: &Lab) {
    let version = lab.kubernetes();
    assert!(lab.command(&["bundle", "--kubernetes", &version, "--company"]).status().expect("the lab").success());
    let bundle = lab.folder.join(format!("bundle-company-{version}"));
    let mut cluster = Cluster::real(lab, "shop", false);
    cluster.env.extend(SECRETS.map(|(name, value)| (name.into(), value.into())));
    let hosts = rack(&mut cluster, ["one", "two", "gate"]);
    let [plane, worker, gate] = &hosts;
    with_debian(lab, &hosts);
    fs::copy(bundle.join("bin/helm"), gate.file("/usr/local/bin/helm")).expect("a copy");
    gate.sh(include_str!("gate.sh"));
    cluster.env.push(("ACME_CA".into(), gate.sh("cat /srv/ca.crt")));
    for host in [plane, worker] {
        host.sh("iptables -A OUTPUT -d 203.0.113.20 -j REJECT; update-ca-certificates --fresh");
    }
    let before = [plane, worker]
        .map(|host| host.sh("cat /etc/ssl/certs/ca-certificates.crt | cksum; dpkg-query --show; sysctl net.core.somaxconn"));
    let untouched = inventory(plane);
    let sum = |version: &str| format!("{:?}", gate.sh(&format!("sha256sum /srv/charts/shop-{version}.tgz | cut -c 1-64")).trim());
    let spec = cluster.spec(COMPANY).bundle(&bundle).set("[[addons]]", "sha256", &sum("1.0.0"));

    applied(&cluster, "create", &spec, &["step proxy", "step add-ons"]).says(&["2 of 2 nodes joined"]);
    cluster.assert_ready(2);
    let shop = |words: &[&str]| cluster.kubectl(&[&["-n", "shop"], words].concat());
    let text = || shop(&["get", "secret", "shop", "-o", "go-template={{.data.text | base64decode}}"]);
    assert_eq!(text(), "hello p'$x");
    assert_eq!(shop(&["get", "pods", "-o", "jsonpath={.items[*].status.phase}"]), "Running");
    assert_eq!(
        worker.sh("cat /etc/motd; tree --version >/dev/null; ls /opt/local-path-provisioner | grep -c _shop_shop"),
        format!("two of {}\n1\n", cluster.name)
    );
    cluster.ok(&["update", "--detailed-exitcode"]);
    plane.sh("! grep -rli '_proxy' /etc/kubernetes/manifests && ! systemctl show containerd | grep gate-Word");
    assert!(!cluster.kubectl(&["get", "ds", "-A", "-o", "yaml"]).to_lowercase().contains("http_proxy"));
    let asked = gate.sh("sed -n 's/.*Request (file descriptor [0-9]*): [A-Z]* \\([^ ]*\\).*/\\1/p' /srv/proxy.log | sort -u");
    assert_eq!(asked, "kubewright.invalid:443\npackages.lab.internal:443\nregistry.acme.example:443\n");

    let wrong = cluster.write("spec.toml", &spec.set("[proxy]", "credentials_env", "\"REGISTRY_LOGIN\""));
    cluster.run(&["update", "-f", &wrong, "--yes"]).expect(7).says(&["the proxy refuses the credentials"]);

    // A release as a killed Helm leaves it gets the next version, from a repository.
    shop(&["label", "--overwrite", "secret", "sh.helm.release.v1.shop.v1", "status=pending-install"]);
    let volume = || shop(&["get", "pvc", "shop", "-o", "jsonpath={.spec.volumeName}"]);
    let first = volume();
    let named = "\"shop\"\nrepository = \"http://charts.acme.example\"";
    let spec = spec.set("[[addons]]", "chart", named).set("[[addons]]", "version", "\"2.0.0\"").set(
        "[[addons]]",
        "values",
        "{ greeting = 'hi' }",
    );
    let spec = spec.set("[proxy]", "url", "\"http://192.168.1.13:3128\"\nno_proxy = [\"mirror.acme.example\"]");
    let other = cluster.write("spec.toml", &spec.set("[[addons]]", "sha256", &format!("\"{}\"", "1".repeat(64))));
    cluster.run_within(&["update", "-f", &other, "--yes"], crate::lab::upgrade::UPGRADE).expect(7).says(&["has the checksum"]);
    let spec = spec.set("[[addons]]", "sha256", &sum("2.0.0"));
    applied(&cluster, "update", &spec, &[]);
    let crd = || cluster.kubectl(&["get", "crd", "orders.acme.example", "-o", "jsonpath={.metadata.labels.chart}"]);
    assert_eq!((text().as_str(), crd().as_str(), volume()), ("hi p'$x", "2.0.0", first.clone()));
    worker.sh("grep -aq mirror.acme.example /proc/$(systemctl show containerd -p MainPID --value)/environ");

    fs::copy(gate.file("/srv/charts/shop-1.0.0.tgz"), cluster.path("shop.tgz")).expect("a copy");
    let is_pin = |line: &&str| ["repository", "version", "sha256"].iter().any(|key| line.starts_with(key));
    let local = Spec(spec.0.lines().filter(|line| !is_pin(line)).map(|line| format!("{line}\n")).collect());
    applied(&cluster, "update", &local.set("[[addons]]", "chart", "\"shop.tgz\""), &[]);
    assert_eq!(crd(), "1.0.0");

    worker.sh("touch /run/reboot-required");
    done(&cluster, &["rolling-update"], &[]).says(&["1 host refreshed"]);
    assert_eq!(worker.sh("sysctl -n net.core.somaxconn"), "8192\n");
    shop(&["rollout", "status", "deployment/shop", "--timeout=180s"]);

    restores_from_the_directory(&cluster, plane);

    let (head, rest) = spec.0.split_once("[[addons]]").expect("an add-on");
    applied(&cluster, "update", &Spec(format!("{head}{}", &rest[rest.find("[[instance_group]]").expect("a group")..])), &[]);
    assert_eq!((shop(&["get", "deployments,secrets", "-o", "name"]).as_str(), crd().as_str(), volume()), ("", "1.0.0", first));
    assert!(
        !lab.exec(&["grep", "-rE", "gate-Word|open-sesame|p'.x", &cluster.path("")]).status.success(),
        "in the state or the output"
    );

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[])
        .says(&["2 hosts released", "what the script banner has done"]);
    let after = [plane, worker]
        .map(|host| host.sh("cat /etc/ssl/certs/ca-certificates.crt | cksum; dpkg-query --show; sysctl net.core.somaxconn"));
    assert_eq!(after, before);
    plane.sh("rm -r /srv/backup");
    assert_as_before_but_for_the_banner(plane, untouched);
}

fn assert_as_before_but_for_the_banner(host: &Machine, mut before: std::collections::BTreeSet<String>) {
    host.sh("rm /etc/motd");
    before.retain(|line| !line.split(' ').any(|word| word == "/etc/motd"));
    assert_as_before(host, &before);
}

fn restores_from_the_directory(cluster: &Cluster<'_>, plane: &Machine) {
    plane.sh("systemctl start kubewright-snapshot || journalctl -u kubewright-snapshot >&2; ls /srv/backup/*/etcd/*.json");
    let copied = cluster.lab.exec(&["cp", "-r", &plane.file("/srv/backup"), &cluster.path("backup")]);
    assert!(copied.status.success(), "{copied:?}");
    cluster.ok(&["etcd", "import", &format!("file://{}", cluster.path("backup"))]).says(&["Imported snapshot"]);
    cluster.ok(&["etcd", "restore", "latest"]).says(&["Z-t"]);
}
