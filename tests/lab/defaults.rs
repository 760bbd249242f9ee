//! README's first cluster: its commands, its permissions and all of its defaults.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::process::Stdio;
use std::time::{Duration, Instant};

use kubewright::cluster::pins::{CILIUM, CLOUD_CONTROLLER, CONTAINERD, DEFAULT_MINOR, EBS_DRIVER, HELM, RUNC};
use toml::{Table, Value};

use crate::lab::account::account;
use crate::lab::containerd::assert_runtimes;
use crate::lab::ingress::{assert_ingress_is_served, plant_foreign_records};
use crate::lab::minors::{Restored, VERSIONS, provide};
use crate::lab::workloads::shop;
use crate::support::beside::grow_first_cluster;
use crate::support::cluster::{Cluster, Done, PROGRAM};
use crate::support::lab::{Lab, wait};
use crate::support::machine::machines;
use crate::support::worker_rights;

const README: &str = include_str!("../../README.md");
const CREATE: &str = "kubewright create cluster dev";
/// On two processors, the create of `production.toml` takes more than a quarter of an hour.
const LONGEST: Duration = Duration::from_secs(2400);
/// What names a mirror, or a file on it. The lab builds Cilium, Helm and containerd itself, so their checksums differ too.
const MIRROR_KEYS: [&str; 13] = [
    "packages.containerd_mirror",
    "releases.containerd.sha256_amd64",
    "releases.containerd.sha256_arm64",
    "releases.runc.sha256_amd64",
    "releases.runc.sha256_arm64",
    "packages.mirror",
    "packages.signing_key",
    "registries",
    "releases.pod_network.url",
    "releases.pod_network.sha256",
    "releases.helm.mirror",
    "releases.helm.sha256_amd64",
    "releases.helm.sha256_arm64",
];

type Keys = BTreeMap<String, Value>;

/// `KUBEWRIGHT_LAB_KUBERNETES` names another of [`VERSIONS`], for a machine that has no time to build the default.
pub fn provide_default_minor(lab: &Lab) -> &'static str {
    let find = |wanted: String| VERSIONS.into_iter().find(|version| version.starts_with(&wanted));
    let named = std::env::var("KUBEWRIGHT_LAB_KUBERNETES").ok().and_then(find);
    let version = named.or_else(|| find(format!("1.{DEFAULT_MINOR}."))).expect("the default minor");
    provide(lab, version);
    version
}

/// No publisher answers in the lab, so a new spec keeps the pins of containerd and runc.
pub fn assert_warns_only_of_pins(plan: &Done) {
    assert_eq!(plan.out.matches("warning").count(), plan.out.matches("warning: later patches").count(), "{}", plan.out);
}

pub fn first_cluster(lab: &Lab) {
    let _restored = Restored(lab);
    let version = provide_default_minor(lab);
    let differences = list_differences(lab, version, &["--without-ingress"]);
    let mut cluster = Cluster::real(lab, "dev", false);
    grant_permissions(&mut cluster);
    let before = account(lab);

    let plan = type_from_readme(&cluster, CREATE, &[]);
    plan.says(&["USD a month"]);
    assert_warns_only_of_pins(&plan);
    let as_typed = type_from_readme(&cluster, CREATE, &["--dry-run"]).out;
    let differences: Vec<&str> = differences.iter().flat_map(|setting| ["--set", setting]).collect();
    type_from_readme(&cluster, &format!("{CREATE} --yes"), &differences).says(&["2 of 2 nodes joined"]);
    assert_only_the_lab_differs(&as_typed, &fs::read_to_string(cluster.path("dev.toml")).unwrap(), version);
    assert_works(&cluster, version);
    run_ballast(&cluster, "add");

    let etcd = kubewright::cluster::policy(version.parse().unwrap()).etcd;
    fs::write(cluster.path("shop.yaml"), include_str!("shop.yaml").replace("3.6.5-0", etcd)).unwrap();
    cluster.kubectl(&["apply", "-f", &cluster.path("shop.yaml")]);
    shop(&cluster, "put", r#"{"key": "b3JkZXI=", "value": "cGFpZA=="}"#, "revision");
    type_from_readme(&cluster, "kubewright update -f dev.toml", &[]).says(&["No changes"]);
    let rights = type_line(&cluster, "sh -c", &[worker_rights::SCRIPT]).expect(0).out;
    worker_rights::assert_only_listed_rights(&rights, &["kubelet", "cilium", "kube-proxy", "coredns", "ebs-csi-node"]);

    let old = machines(lab);
    type_from_readme(&cluster, "kubewright rolling-update", &["--all", "--yes"]);
    assert!(machines(lab).iter().all(|new| old.iter().all(|old| old.instance != new.instance)));
    assert_works(&cluster, version);
    shop(&cluster, "range", r#"{"key": "b3JkZXI="}"#, "cGFpZA==");
    run_ballast(&cluster, "check");

    type_from_readme(&cluster, "kubewright delete cluster dev", &["--volumes", "--yes"]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
    println!("{}", lab.ask(&["iam", "check", "--user", "alice"]));
}

fn run_ballast(cluster: &Cluster<'_>, verb: &str) {
    let kubeconfig = format!("KUBECONFIG={}", cluster.path("kubeconfig"));
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/lab/population/ballast.py");
    Done::of(cluster.lab.exec(&["env", &kubeconfig, "python3", "-B", script, verb])).expect(0).says(&["The cluster has"]);
}

pub fn grown_cluster(lab: &Lab) {
    let differences = list_differences(lab, &lab.kubernetes(), &[]);
    let differences: Vec<&str> = differences.iter().flat_map(|setting| ["--set", setting]).collect();
    let mut cluster = Cluster::real(lab, "dev", false);
    grant_permissions(&mut cluster);
    plant_foreign_records(lab);
    let list_resources = || account(lab).without("iam-user").without("iam-policy");
    let before = list_resources();
    type_from_readme(&cluster, &format!("{CREATE} --yes"), &differences).says(&["2 of 2 nodes joined"]);
    let old = machines(lab);
    // The lab has no GitHub, and a file in the machine's bundle takes the place of a download.
    let fetch = "curl -fsS --create-dirs -O --output-dir /var/lib/kubewright/bundle/manifests";
    for machine in &old {
        machine.sh(&format!("{fetch} https://packages.lab.internal/load-balancer-crds.yaml"));
    }

    let spec = cluster.path("dev.toml");
    fs::write(&spec, grow_first_cluster(&fs::read_to_string(&spec).unwrap())).unwrap();
    fs::write(cluster.path("iam.json"), cluster.ok(&["export", "iam-policy", "-f", &spec, "--user", "alice"]).out).unwrap();
    lab.ask(&["iam", "user", "alice", "--stack", &cluster.path("iam.json")]);
    type_from_readme(&cluster, "kubewright update -f dev.toml", &["--yes"]);
    type_from_readme(&cluster, "kubewright export kubeconfig", &[]);
    assert_ingress_is_served(&cluster);
    type_from_readme(&cluster, "kubewright validate --wait 10m", &[]);
    type_from_readme(&cluster, "kubewright update -f dev.toml", &[]).says(&["No changes"]);
    type_from_readme(&cluster, "kubectl get nodes", &["-l", "kubewright.io/instance-group=spot"]).says(&[" Ready "]);
    assert!(old.iter().all(|old| machines(lab).iter().any(|new| old.instance == new.instance)));
    assert_colleague_may_only_view(&cluster);

    type_from_readme(&cluster, "kubewright delete cluster dev", &["--yes"]).says(&["of external-dns", "0 remain"]);
    list_resources().assert_same_as(&before);
    println!("{}", lab.ask(&["iam", "check", "--user", "alice"]));
}

/// bob may only ask for tokens. He has a directory of his own, without the state.
pub fn add_colleague(lab: &Lab) -> Cluster<'_> {
    let mut colleague = Cluster::real(lab, "colleague", false);
    let policy =
        r#"{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:GetWebIdentityToken", "Resource": "*"}]}"#;
    fs::write(colleague.path("policy.json"), policy).unwrap();
    let keys = lab.json(&["iam", "user", "bob", "--policy", &colleague.path("policy.json")]);
    use_keys(&mut colleague, &keys);
    colleague
}

fn assert_colleague_may_only_view(cluster: &Cluster<'_>) {
    let colleague = add_colleague(cluster.lab);
    type_from_readme(cluster, "kubewright export kubeconfig", &["--login", "iam", "--kubeconfig", &colleague.path("kubeconfig")]);
    type_line(&colleague, "kubectl get ingresses", &[]).expect(0).says(&["web.apps.k8s.example.com"]);
    type_line(&colleague, "kubectl get secrets", &[]).expect(1).says(&["iam:user/bob", "forbidden"]);
}

/// Runs a line of README in a shell, with further arguments.
fn type_from_readme(cluster: &Cluster<'_>, line: &str, more: &[&str]) -> Done {
    assert!(README.lines().any(|written| written.split('#').next().unwrap().trim() == line), "README has no line `{line}`");
    type_line(cluster, line, more).expect(0)
}

pub fn type_line(cluster: &Cluster<'_>, line: &str, more: &[&str]) -> Done {
    let programs = std::path::Path::new(&*PROGRAM).parent().unwrap();
    let path = format!("PATH={}:{}/operator:/usr/bin:/bin", programs.display(), cluster.bundle().display());
    let kubeconfig = format!("KUBECONFIG={}", cluster.path("kubeconfig"));
    let script = format!("exec {line} \"$@\"");
    let mut command = cluster.lab.command(&["exec", "--", "env", &path, &kubeconfig, "sh", "-c", &script, "sh"]);
    command.args(more).envs(cluster.env.iter().cloned()).current_dir(cluster.folder.path());
    let [out, err] = ["out", "err"].map(|name| File::create(cluster.path(name)).unwrap());
    let begun = Instant::now();
    let status = wait(&mut command.stdin(Stdio::null()).stdout(out).stderr(err).spawn().unwrap(), LONGEST);
    println!("{line}: {:.0?}", begun.elapsed());
    let [out, err] = ["out", "err"].map(|name| fs::read_to_string(cluster.path(name)).unwrap());
    Done { code: status.code(), out, err }
}

/// The lab stands in for `aws cloudformation deploy`. From here on, it denies what those policies do not allow.
fn grant_permissions(cluster: &mut Cluster<'_>) {
    let export = include_str!("../../docs/aws.md").lines().find(|line| line.starts_with("kubewright export iam-policy dev"));
    type_line(cluster, export.and_then(|line| line.split('#').next()).expect("the manual's export").trim(), &[]).expect(0);
    deploy_stack(cluster);
}

/// `iam.json`, for the user alice, whose keys the cluster's commands then have.
pub fn deploy_stack(cluster: &mut Cluster<'_>) {
    let keys = cluster.lab.json(&["iam", "user", "alice", "--stack", &cluster.path("iam.json")]);
    use_keys(cluster, &keys);
}

pub fn use_keys(cluster: &mut Cluster<'_>, keys: &serde_json::Value) {
    cluster.env = vec![
        ("KUBEWRIGHT_LAB_KEYS".into(), "keep".into()),
        ("AWS_ACCESS_KEY_ID".into(), keys["access_key_id"].as_str().unwrap().into()),
        ("AWS_SECRET_ACCESS_KEY".into(), keys["secret_access_key"].as_str().unwrap().into()),
    ];
}

fn read_lab_settings() -> Keys {
    let mut settings = read_keys(include_str!("../../lab/settings.toml"));
    if !std::path::Path::new("/sys/fs/cgroup/cgroup.controllers").exists() {
        settings.extend(read_keys(include_str!("../../lab/settings-cgroup-v1.toml")));
    }
    settings
}

/// The values of `--set`. The first time, the mirror's programs are built, which takes many minutes.
pub fn list_differences(lab: &Lab, version: &str, mirror_flags: &[&str]) -> Vec<String> {
    let mirrors = lab.command(&["mirror", "--kubernetes", version]).args(mirror_flags).stderr(Stdio::inherit()).output().unwrap();
    let mut settings = vec![format!("kubernetes={version}")];
    settings.extend(Done::of(mirrors).expect(0).out.lines().map(str::to_owned));
    settings.extend(read_lab_settings().iter().map(|(key, value)| format!("{key}={value}")));
    settings
}

/// Every value of a TOML text by its dotted key.
fn read_keys(text: &str) -> Keys {
    let mut keys = Keys::new();
    let mut tables = vec![(String::new(), text.parse::<Table>().unwrap())];
    while let Some((above, table)) = tables.pop() {
        for (name, value) in table {
            let key = format!("{above}{}", toml_edit::Key::new(name));
            match value {
                Value::Table(below) => tables.push((format!("{key}."), below)),
                value => drop(keys.insert(key, value)),
            }
        }
    }
    keys
}

fn assert_only_the_lab_differs(as_typed: &str, applied: &str, version: &str) {
    let (mut expected, mut applied) = (read_keys(as_typed), read_keys(applied));
    assert!(!expected.contains_key("api.dns_zone"));
    let default = expected.insert("kubernetes".into(), version.into()).unwrap();
    assert!(default.as_str().unwrap().starts_with(&format!("1.{DEFAULT_MINOR}.")), "{default}");
    expected.insert("releases.pod_network.version".into(), CILIUM.for_minor(DEFAULT_MINOR).version.into());
    expected.insert("releases.helm.version".into(), HELM.newest().version.into());
    expected.insert("releases.containerd.version".into(), CONTAINERD.newest().version.into());
    expected.insert("releases.runc.version".into(), RUNC.newest().version.into());
    expected.extend(read_lab_settings());
    applied.retain(|key, _| !MIRROR_KEYS.contains(&key.as_str()));
    assert_eq!(applied, expected);
}

fn assert_works(cluster: &Cluster<'_>, version: &str) {
    type_from_readme(cluster, "kubewright validate --wait 10m", &[]);
    type_from_readme(cluster, "kubewright export kubeconfig", &[]);
    assert_eq!(type_from_readme(cluster, "kubectl get nodes", &[]).out.matches(" Ready ").count(), 2);
    for machine in machines(cluster.lab) {
        assert!(machine.sh("cat /etc/debian_version").starts_with("13"), "{}", machine.slot);
        assert!(machine.sh("dpkg-query --show kubelet").contains(version), "{}", machine.slot);
    }
    assert_runtimes(cluster, CONTAINERD.newest().version);
    let running = cluster.kubectl(&["get", "pods", "-A", "-o", "jsonpath={.items[*].spec.containers[*].image}"]);
    let cilium = CILIUM.for_minor(DEFAULT_MINOR).images.iter().map(|image| format!("{image}@sha256:"));
    let minor = version.parse::<kubewright::cluster::KubernetesVersion>().unwrap().minor;
    for image in cilium.chain([CLOUD_CONTROLLER.image(minor), EBS_DRIVER.image(minor)]) {
        assert!(running.contains(&image), "no pod runs {image}: {running}");
    }
}
