//! What a user of kops types, from flags to the delete, on a cluster without a hosted zone.

use std::time::Duration;

use serde_json::Value;

use crate::lab::account::account;
use crate::lab::hosts::{done, restores};
use crate::support::cluster::{Cluster, Done};
use crate::support::lab::{Lab, finish, until};
use crate::support::machine::{machine, machines};

const WORKER: &str = "nodes-us-east-1a-1";

/// What only the lab's machines need, as `lab/settings.toml` and `lab/packages.toml` have it.
fn create(cluster: &Cluster<'_>, more: &[&str]) {
    let (version, bundle) = (cluster.lab.kubernetes(), format!("packages.bundle={}", cluster.bundle().display()));
    let mut words = vec!["create", "cluster", &cluster.name, "--zones", "us-east-1a", "--kubernetes-version", &version];
    words.extend(["--networking", "flannel", "--image", "debian-12", "--unset", "features", "--unset", "etcd"]);
    for setting in [
        "packages.source=bundle",
        &bundle,
        "kube_proxy.conntrack.maxPerCore=0",
        "kubelet.imageGCHighThresholdPercent=100",
        "kubelet.evictionHard={ 'nodefs.available' = '0%', 'nodefs.inodesFree' = '0%', 'imagefs.available' = '0%' }",
    ] {
        words.extend(["--set", setting]);
    }
    words.extend(more);
    cluster.ok(&words).says(&["from 203.0.113.10", "USD a month"]);
    done(cluster, &words, &[]).says(&["2 of 2 nodes joined"]);
}

/// `ssh`, `logs` and `proxy`, with OpenSSH's client. `client` is a shell command that succeeds through the tunnel.
fn is_reached(cluster: &Cluster<'_>, client: &str) {
    let worker = machine(cluster.lab, WORKER);
    let said = cluster.run(&["ssh", &worker.instance, "--", "id -un;", "hostname;", "exit 3"]).expect(3).out;
    assert_eq!(said, format!("admin\n{}\n", worker.instance));
    assert_eq!(cluster.ok(&["ssh", "nodes", "--", "printf 'a\\033[2Jb'"]).out, format!("{WORKER}: ab\n"));
    cluster.run(&["ssh", "nodes", "--", "false"]).expect(7).says(&["exit code 1"]);
    assert_eq!(cluster.ok(&["logs", WORKER, "containerd", "-n", "3"]).out.lines().count(), 3);
    cluster.run(&["logs", WORKER, "no'ne"]).expect(1).says(&["named no'ne"]);

    cluster.kubeconfig();
    let tunnel = cluster.start(&["proxy", "--port", "18443"]);
    until("the tunnel", Duration::from_secs(60), || cluster.lab.exec(&["sh", "-c", client]).status.success());
    finish(std::process::Command::new("kill").arg(tunnel.id().to_string()));
    until("the end of the tunnel", Duration::from_secs(30), || !cluster.lab.reaches("127.0.0.1", 18443));
}

/// With stand-ins for Kubernetes.
pub fn private(lab: &Lab) {
    let before = account(lab);
    let mut cluster = Cluster::new(lab, "dev", false);
    cluster.name = "dev".into();
    create(&cluster, &["--topology", "private", "--unset", "api.load_balancer"]);
    // The stand-in kubectl has no --server.
    is_reached(&cluster, "curl --silent --insecure --max-time 5 https://127.0.0.1:18443/readyz");
    let worker = machine(lab, WORKER);
    worker.sh("rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh");
    cluster.run(&["ssh", WORKER, "--", "true"]).expect(255).says(&["Host key verification failed"]);
    done(&cluster, &["delete", "cluster", "dev"], &[]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
}

pub fn live(lab: &Lab) {
    let before = account(lab);
    let cluster = Cluster::real(lab, "daily", false);
    create(&cluster, &["--dns", "none", "--set", "features.ecr=true"]);
    cluster.assert_ready(2);
    let kubectl = format!("{} --kubeconfig {}", cluster.bundle().join("operator/kubectl").display(), cluster.path("kubeconfig"));
    is_reached(&cluster, &format!("{kubectl} --server https://127.0.0.1:18443 --tls-server-name api.{} get nodes", cluster.name));
    cluster.ok(&["logs", "control-plane", "etcd"]).says(&["\"level\":"]);
    cluster.ok(&["export", "kubeconfig", "--auth-plugin", "--kubeconfig", &cluster.path("kubeconfig")]);
    assert!(cluster.kubectl(&["auth", "whoami"]).contains("kubernetes-admin"));
    pulls_with_a_token(&cluster);
    dumps_no_secret(&cluster);

    let plane = machine(lab, "control-plane-us-east-1a-1");
    done(&cluster, &["delete", "instance", &plane.instance], &[]).says(&["export kubeconfig"]);
    cluster.assert_ready(2);
    restores(&cluster, &[]);

    done(&cluster, &["stop"], &[]);
    cluster.run(&["update", "--yes"]).expect(5);
    done(&cluster, &["start"], &[]).says(&["works: 2 nodes Ready"]);
    cluster.assert_ready(2);

    done(&cluster, &["update", "--set", "api.dns_zone=k8s.example.com"], &[]);
    assert_eq!(machine(lab, WORKER).sh("grep -c api.internal /etc/hosts || true").trim(), "0");
    cluster.ok(&["validate", "--wait", "3m", "--network"]);
    done(&cluster, &["delete", "cluster", &cluster.name], &[]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
}

/// The lab has no ECR registry, so the pull itself fails. The kubelet asks the provider first.
fn pulls_with_a_token(cluster: &Cluster<'_>) {
    let (worker, registry) = (machine(cluster.lab, WORKER), "123456789012.dkr.ecr.us-east-1.amazonaws.com");
    let provider = format!("{}/kubewright-ecr", kubewright::cluster::ECR_DIRECTORY);
    let ask = format!("echo '{{\"image\":\"{registry}/shop:1\"}}' | systemd-run --quiet --pipe --wait {provider}");
    let answer: Value = serde_json::from_str(&worker.sh(&ask)).expect("JSON");
    assert_eq!(answer["auth"][registry]["username"], "AWS", "{answer}");
    let tokens = || cluster.lab.calls().iter().filter(|(service, ..)| service == "ecr").count();
    let asked = tokens();
    cluster.kubectl(&["run", "shop", &format!("--image={registry}/shop:1")]);
    until("the kubelet to ask for a token", Duration::from_secs(60), || tokens() > asked);
    cluster.kubectl(&["delete", "pod", "shop"]);
    assert_eq!(worker.sh("journalctl -u kubelet | grep -ci 'credential provider plugin' || true").trim(), "0");
}

/// Every private key, token and encryption key that the machines have, also after somebody has logged them.
fn dumps_no_secret(cluster: &Cluster<'_>) {
    let list = "cat $(find /etc/kubernetes/pki /var/lib/kubelet/pki -name '*.key' -o -name 'kubelet-*.pem') | sed -n '/BEGIN.*PRIVATE/,/END/p'; \
                find /var/lib/kubelet/pods -name token -type f -exec awk 1 {} +; \
                grep -rhoE '\"?secret\"?: .*' /etc/kubernetes --include='*encryption*' | tr -d '\",' | cut -d' ' -f2";
    let secrets: String = machines(cluster.lab)
        .iter()
        .map(|machine| machine.sh(&format!("({list}) | tee /tmp/secrets; logger -f /tmp/secrets")))
        .collect();
    cluster.ok(&["dump", "--out", "dump.tar.zst"]).says(&["2 machines"]);
    let archive = zstd::decode_all(std::fs::File::open(cluster.path("dump.tar.zst")).expect("an archive")).expect("zstd");
    let text = String::from_utf8_lossy(&archive);
    assert!(["kube-apiserver.log", "nodes.txt", "Started kubelet", "[secret]"].iter().all(|part| text.contains(part)));
    let lines: Vec<&str> = secrets.lines().filter(|line| line.len() >= 32 && !line.starts_with("-----")).collect();
    assert!(lines.len() > 40, "{}", lines.len());
    assert_eq!(lines.iter().filter(|line| text.contains(**line)).count(), 0);
}

/// OpenTofu owns the network and the state bucket, and kubewright the rest.
pub fn terraform(lab: &Lab) {
    let prefix = lab.folder.join("cache/opentofu");
    if !prefix.join("bin/tofu").exists() {
        let mut install = std::process::Command::new("micromamba");
        install.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge", "--prefix"]).arg(&prefix);
        Done::of(finish(install.args(["opentofu", "terraform-provider-aws"]))).expect(0);
        // conda-forge files the provider under Terraform's registry.
        std::fs::rename(prefix.join("plugins/registry.terraform.io"), prefix.join("plugins/registry.opentofu.org"))
            .expect("a provider");
    }
    let mut cluster = Cluster::new(lab, "tofu", false);
    cluster.state = "s3://tofu-state".into();
    let spec = cluster.spec(crate::support::cluster::PRIVATE).count("control-plane", 1).count("nodes", 1).set(
        "schema",
        "prevent_destroy",
        "false",
    );
    let spec = spec.set("[aws]", "zones", r#"["us-east-1a", "us-east-1b"]"#).set("[network]", "nat", r#""one""#);
    let lines = cluster.ok(&["export", "terraform", "-f", &cluster.write("own.toml", &spec), "--out", "network"]).out;
    let (program, directory) = (prefix.join("bin/tofu").display().to_string(), format!("-chdir={}", cluster.path("network")));
    let tofu = |words: &[&str]| {
        // S3 Control puts the account id before its host name, so the emulator is also the proxy.
        let script = "TF_VAR_state_bucket=tofu-state HTTP_PROXY=$AWS_ENDPOINT_URL \
                      AWS_ENDPOINT_URL_S3_CONTROL=http://s3-control.us-east-1.amazonaws.com exec \"$@\"";
        let environment = ["sh", "-c", script, "sh", &program, &directory];
        Done::of(lab.exec(&[environment.as_slice(), words].concat())).expect(0)
    };
    tofu(&["init", &format!("-plugin-dir={}", prefix.join("plugins").display())]);
    tofu(&["apply", "-auto-approve"]);
    // The emulator ignores the tags of CreateBucket.
    tofu(&["apply", "-auto-approve", "-target=aws_s3_bucket.state"]);

    let kept: Vec<&str> = spec.0.lines().filter(|line| !line.starts_with("cidr =") && !line.starts_with("nat =")).collect();
    let using = crate::support::cluster::Spec(kept.join("\n").replace("[network]\n", &format!("[network]\n{lines}")));
    let file = cluster.write("using.toml", &using);
    let name = cluster.name.as_str();
    for words in [
        &["create", "cluster", "-f", &file][..],
        &["rolling-update", "--all", "--ig", "nodes"],
        &["delete", "cluster", name, "--purge"],
    ] {
        done(&cluster, words, &[]);
        tofu(&["plan", "-detailed-exitcode"]);
    }
}
