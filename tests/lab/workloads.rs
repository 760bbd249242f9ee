//! An application on the real cloud controller, EBS driver and metrics-server, with no other permissions than those of the control planes' role.

use std::time::{Duration, Instant};

use crate::lab::account::account;
use crate::lab::live::LONG;
use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machines};

const WAIT: Duration = Duration::from_secs(300);
const SNAPSHOT: &str = "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: data}, \
                        spec: {source: {persistentVolumeClaimName: data}}}";

/// Built the first time, which takes longer than other commands of the lab may.
fn bundle(lab: &Lab, version: &str) -> std::path::PathBuf {
    assert!(lab.command(&["bundle", "--kubernetes", version, "--addons"]).status().unwrap().success());
    lab.folder.join(format!("bundle-addons-{version}"))
}

fn timed(cluster: &Cluster<'_>, words: &[&str]) -> Done {
    let begun = Instant::now();
    let done = cluster.run_within(&[words, &["--yes"]].concat(), LONG).expect(0);
    println!("{}: {:.0?}", words[0], begun.elapsed());
    done
}

fn eventually(what: &str, mut so: impl FnMut() -> bool) {
    until(what, WAIT, || {
        so() || {
            std::thread::sleep(Duration::from_secs(2));
            false
        }
    });
}

fn field(cluster: &Cluster<'_>, object: &str, path: &str) -> String {
    cluster.try_kubectl(&["get", object, &format!("--output=jsonpath={{{path}}}")]).out
}

/// Through load balancer and web server to the database, whose keys and values are in base64.
pub fn shop(cluster: &Cluster<'_>, verb: &str, request: &str, answer: &str) {
    eventually(&format!("the shop's answer to {verb}"), || {
        let url = format!("http://{}/v3/kv/{verb}", field(cluster, "service/web", ".status.loadBalancer.ingress[0].hostname"));
        Done::of(cluster.lab.exec(&["curl", "-sm5", "--noproxy", "*", "-d", request, &url])).out.contains(answer)
    });
}

fn has_its_data(cluster: &Cluster<'_>) {
    shop(cluster, "range", r#"{"key": "b3JkZXI="}"#, "cGFpZA==");
    eventually("kubectl top", || cluster.try_kubectl(&["top", "nodes"]).out.matches("Mi").count() == 2);
    assert!(!cluster.ok(&["update", "--detailed-exitcode"]).out.contains("by hand"));
}

/// Opens the shop, does something to its cluster, finds the order again, and deletes everything.
fn survives(lab: &Lab, change: impl Fn(&Cluster<'_>, &Spec)) {
    let before = account(lab);
    let cluster = Cluster::real(lab, "shop", true);
    let spec = cluster.spec(include_str!("../../clusters/workloads.toml")).count("control-plane", 1).count("nodes", 1);
    let spec = spec.bundle(&bundle(lab, &lab.kubernetes())).set("[aws]", "zones", "[\"us-east-1a\"]").set(
        "[etcd]",
        "snapshots_kept",
        "1",
    );
    let spec = spec.set("[etcd]", "snapshot_every", "\"5m\"").0.replace("[kubelet]", "[kubelet]\nfailCgroupV1 = false");
    let spec = Spec(format!(
        "ignore_preflight_errors = [\"SystemVerification\"]\n{spec}\n[[addons]]\nname = \"shop\"\nfile = \"shop.yaml\"\n"
    ));
    std::fs::write(cluster.path("shop.yaml"), include_str!("shop.yaml")).unwrap();
    timed(&cluster, &["create", "-f", &cluster.write("shop.toml", &spec)]);
    cluster.assert_ready(2);
    shop(&cluster, "put", r#"{"key": "b3JkZXI=", "value": "cGFpZA=="}"#, "revision");
    has_its_data(&cluster);
    assert_ne!(field(&cluster, "service/network", ".status.loadBalancer.ingress"), "");
    pods_have_no_role(&machines(lab)[0]);
    change(&cluster, &spec);
    has_its_data(&cluster);
    claims_grow_and_have_snapshots(&cluster);

    let refused: Vec<String> = lab
        .ask(&["calls", "--each"])
        .lines()
        .filter(|call| call.contains("Denied") || call.contains("Unauthorized"))
        .map(Into::into)
        .collect();
    assert_eq!(refused, [""; 0]);
    cluster.ok(&["delete", "cluster", &cluster.name]).says(&[
        "2 GiB of PVC default/data",
        "of default/web",
        "of default/network",
    ]);
    timed(&cluster, &["delete", "cluster", &cluster.name, "--volumes", "--purge"]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
}

pub fn rolled(lab: &Lab) {
    survives(lab, |cluster, spec| {
        let first = scheduled(cluster);

        let without = cluster.write("without.toml", &spec.set("[features]", "cloud_controller", "false"));
        cluster.run(&["update", "-f", &without, "--yes"]).says(&["is still in use", "service default/web"]);
        let other = Spec(spec.0.replace("t3.large", "m5.large").replace("t3.medium", "t3.large"));
        cluster.ok(&["update", "-f", &cluster.write("shop.toml", &other), "--yes"]);
        timed(cluster, &["rolling-update"]);
        let calls = lab.calls();
        let last = |action: &str| calls.iter().rposition(|(_, made, _)| made == action).expect("a call");
        assert!(last("DetachVolume") < last("TerminateInstances"), "the worker ended with its volume attached");
        has_its_data(cluster);

        eventually("the next scheduled snapshot", || scheduled(cluster) != first);
        timed(cluster, &["etcd", "restore", &scheduled(cluster)]);
    });
}

pub fn upgraded(lab: &Lab) {
    let newer = bundle(lab, "1.35.4");
    survives(lab, |cluster, _| {
        timed(cluster, &["upgrade", "--to", "1.35.4", "--bundle", &newer.display().to_string()]);
        assert!(cluster.kubectl(&["get", "daemonsets", "-A", "-o", "wide"]).contains("cloud-controller-manager:v1.35"));
    });
}

/// By the script in docs/kops.md. A cluster of kubewright stands in for that of kops, so kops's own delete does not run.
pub fn moved(lab: &Lab) {
    let clusters = ["old", "new"].map(|name| Cluster::real(lab, name, true));
    for (cluster, cidr) in clusters.iter().zip(["'10.20.0.0/16'", "'10.21.0.0/16'"]) {
        let spec = cluster.spec(include_str!("../../clusters/workloads.toml")).count("control-plane", 1).count("nodes", 1);
        let spec =
            spec.bundle(&bundle(lab, &lab.kubernetes())).set("[aws]", "zones", "['us-east-1a']").set("[network]", "cidr", cidr);
        timed(cluster, &["create", "-f", &cluster.write("shop.toml", &spec)]);
        cluster.assert_ready(2);
    }
    let [old, new] = &clusters;
    let manifest = old.write("shop.yaml", &Spec(include_str!("shop.yaml").into()));
    old.kubectl(&["apply", "-f", &manifest]);
    shop(old, "put", r#"{"key": "b3JkZXI=", "value": "cGFpZA=="}"#, "revision");

    let script = include_str!("../../docs/kops.md").split("```sh\n").nth(1).unwrap().split("```").next().unwrap();
    let variables = format!(
        "export OLD={} NEW={} KUBECONFIG={}:{} PATH={}/bin:$PATH",
        old.name,
        new.name,
        old.path("kubeconfig"),
        new.path("kubeconfig"),
        old.bundle().display()
    );
    assert!(lab.command(&["exec", "--", "sh", "-ec", &format!("{variables}\n{script}")]).status().unwrap().success());
    timed(old, &["delete", "cluster", &old.name, "--volumes", "--purge"]);
    new.kubectl(&["apply", "-f", &manifest]);
    shop(new, "range", r#"{"key": "b3JkZXI="}"#, "cGFpZA==");
    timed(new, &["delete", "cluster", &new.name, "--volumes", "--purge"]);
}

/// By the commands of docs/backup-copies.md. The snapshot is older than the rotation, so it needs a key that no node has any more.
pub fn copied(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "shop", true);
    let spec = cluster.spec(include_str!("../../clusters/workloads.toml")).count("control-plane", 1).count("nodes", 1);
    let spec = spec.bundle(&bundle(lab, &lab.kubernetes())).set("[aws]", "zones", "['us-east-1a']");
    timed(&cluster, &["create", "-f", &cluster.write("shop.toml", &spec)]);
    cluster.assert_ready(2);
    cluster.kubectl(&["apply", "-f", &cluster.write("shop.yaml", &Spec(include_str!("shop.yaml").into()))]);
    cluster.kubectl(&["create", "secret", "generic", "order", "--from-literal=state=paid"]);
    shop(&cluster, "put", r#"{"key": "b3JkZXI=", "value": "cGFpZA=="}"#, "revision");
    cluster.ok(&["etcd", "snapshot"]);
    timed(&cluster, &["certs", "rotate", "encryption-key"]);
    let backup = "s3://kubewright-lab/backup";
    timed(&cluster, &["state", "copy", "--to", backup]).says(&["the copy decrypts the Secrets"]);
    timed(&cluster, &["delete", "cluster", &cluster.name, "--purge"]);

    cluster.state = backup.into();
    timed(&cluster, &["state", "activate"]);
    println!("{}", timed(&cluster, &["update"]).err);
    cluster.assert_ready(2);
    assert_eq!(field(&cluster, "secret/order", ".data.state"), "cGFpZA==");
    // Kubernetes waits up to six minutes before it detaches a volume from a Node that is gone.
    // The status of the Deployment proves nothing, because at first it is the snapshot's. Only a running pod has logs.
    let begun = Instant::now();
    until("the database", 2 * WAIT, || {
        std::thread::sleep(Duration::from_secs(5));
        cluster.try_kubectl(&["logs", "deployment/database", "--tail=1"]).code == Some(0)
    });
    println!("the database runs after {:.0?}", begun.elapsed());
    has_its_data(&cluster);
    timed(&cluster, &["delete", "cluster", &cluster.name, "--volumes", "--purge"]).says(&["0 remain"]);
}

/// The volume grows. Its file system does so only where the host has CAP_SYS_RESOURCE, and could not be mounted again elsewhere.
fn claims_grow_and_have_snapshots(cluster: &Cluster<'_>) {
    std::fs::write(cluster.path("snapshot.yaml"), format!("---\n{SNAPSHOT}")).unwrap();
    cluster.kubectl(&["apply", "-f", &cluster.path("snapshot.yaml")]);
    cluster.kubectl(&["patch", "pvc/data", "-p", r#"{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}"#]);
    eventually("a snapshot of the claim", || field(cluster, "volumesnapshot/data", ".status.readyToUse") == "true");
    eventually("a larger volume", || field(cluster, "pv", ".items[0].spec.capacity.storage") == "2Gi");
}

/// The lab's metadata service gives the machine a token, and the same request from a pod's network none.
fn pods_have_no_role(plane: &Machine) {
    let ask = "curl -sm3 --noproxy '*' -o /dev/null -w '%{num_connects} %{http_code}' -X PUT \
               -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' http://169.254.169.254/latest/api/token || true";
    assert_eq!(plane.sh(ask), "1 200");
    assert_eq!(plane.sh(&format!("nsenter -n -t $(pgrep -o snapshot-contr) {ask}")), "1 000");
}

/// Has the timer's service run now. Gives the one scheduled snapshot that is kept.
fn scheduled(cluster: &Cluster<'_>) -> String {
    machines(cluster.lab)[0].sh("systemctl start kubewright-snapshot || { journalctl -u kubewright-snapshot >&2; false; }");
    let listed = cluster.ok(&["etcd", "list"]).out;
    let ids: std::collections::BTreeSet<&str> = listed.split([' ', ':', '\n']).filter(|word| word.contains("Z-t")).collect();
    assert!(ids.len() == 1 && !listed.contains("damaged"), "{listed}");
    ids.into_iter().collect()
}

/// The user's own add-ons, on a cluster that has this spec: they come, trade objects, and go.
pub fn own_addons(cluster: &Cluster<'_>, spec: &Spec) {
    let map = |name: &str| {
        format!("---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: own, labels: {{of: own}}}}}}\n")
    };
    let space = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: own}}\n";
    let apply = |addons: &[(&str, String)]| {
        let mut text = spec.0.clone();
        for (name, manifest) in addons {
            std::fs::write(cluster.path(name), manifest).unwrap();
            text += &format!("\n[[addons]]\nname = \"{name}\"\nfile = \"{name}\"\n");
        }
        cluster.ok(&["update", "-f", &cluster.write("addons.toml", &Spec(text)), "--yes"]);
        cluster.kubectl(&[
            "get",
            "configmaps",
            "-n",
            "own",
            "-l",
            "of",
            "-o",
            "jsonpath={range .items[*]}{.metadata.name} {.metadata.uid},{end}",
        ])
    };
    let both = apply(&[("first", map("a") + &map("b") + space)]);
    assert_eq!(both.matches(',').count(), 2, "{both}");
    assert_eq!(apply(&[("first", space.into()), ("second", map("b"))]), both.split_once(',').unwrap().1);
    assert_eq!(apply(&[]), "");
    assert_eq!(field(cluster, "namespace/own", ".status.phase"), "Active");
}
