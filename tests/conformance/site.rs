//! A cluster for Kubernetes' own tests, and running them on it.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::cluster::{Cluster, Done, MINIMAL, Spec};
use crate::lab::{Lab, finish, until, wait};
use crate::machine::{machine, machines};
use crate::rack::{HOME_LAB, install, rack, rack_for_runtimes};
use crate::report::Part;

/// Where each part leaves what it said, `PART.log`, and its report, `PART.json`.
pub const LOGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/conformance");
/// Tests at once. They wait for pods more than they compute.
const AT_ONCE: u32 = 4;
/// Much longer than all conformance tests take together.
const LIMIT: Duration = Duration::from_secs(3 * 3600);

/// kubeadm does not choose among the sockets of several runtimes.
const SOCKET: &str =
    "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nnodeRegistration: {criSocket: 'unix:///dev/null'}";

pub struct Site<'a> {
    cluster: Cluster<'a>,
    /// What `lab conformance` made: programs, and archives of images.
    made: Vec<PathBuf>,
    plane: &'static str,
}

impl<'a> Site<'a> {
    /// One control plane and two workers.
    pub fn on_ec2(lab: &'a Lab) -> Self {
        let cluster = Cluster::real(lab, "conformance", false);
        let spec = cluster.spec(MINIMAL).count("nodes", 2);
        Self::new(cluster, &spec, "control-plane-us-east-1a-1")
    }

    /// The same, and etcd on the fourth host of the home lab. All have this runtime.
    pub fn on_hosts(lab: &'a Lab, runtime: &str) -> Self {
        let mut cluster = Cluster::real(lab, "conformance", false);
        let names = ["pi-1", "pi-2", "pi-3", "nuc"];
        if runtime == "containerd" {
            rack(&mut cluster, names);
        } else {
            let (hosts, sources) = rack_for_runtimes(&mut cluster, names);
            hosts.iter().for_each(|host| install(host, &sources, &[runtime]));
        }
        let spec = [("pi-2", "etcd"), ("pi-3", "node")].iter().fold(cluster.spec(HOME_LAB).0, |spec, (host, role)| {
            let line = format!("{{ name = \"{host}\"");
            spec.replace(&line, &format!("]\n[[instance_group]]\nname = '{role}'\nrole = '{role}'\nhosts = [\n{line}"))
        });
        Self::new(cluster, &Spec(spec.replace("\nhosts = [", &format!("\nruntime = '{runtime}'\nhosts = ["))), "pi-1")
    }

    /// With the images of the tests as if they had been pulled.
    fn new(cluster: Cluster<'a>, spec: &Spec, plane: &'static str) -> Self {
        let lab = cluster.lab;
        let made = made(lab, &version(&cluster));
        fs::create_dir_all(LOGS).expect("a folder for logs");
        let file = cluster.write("conformance.toml", spec);
        cluster.ok(&["create", "cluster", "-f", &file, "--yes"]);
        cluster.assert_ready(3);
        std::thread::scope(|scope| {
            for machine in machines(lab) {
                let archives = made.iter().filter(|path| path.extension().is_some_and(|ending| ending == "tar"));
                scope.spawn(move || archives.for_each(|archive| machine.import(archive)));
            }
        });
        Self { cluster, made, plane }
    }

    fn program(&self, name: &str) -> String {
        let found = self.made.iter().find(|path| path.ends_with(name));
        found.unwrap_or_else(|| panic!("`lab conformance` names no {name}: {:?}", self.made)).display().to_string()
    }

    /// The tests look for what `kubeadm init` leaves for machines that join. kubewright revokes its tokens and uploads no
    /// certificates, so both are made here.
    pub fn kubeadm(&self) -> Part {
        let plane = machine(self.cluster.lab, self.plane);
        plane.sh("kubeadm token create --ttl 1h");
        // The cluster's own configuration says which certificates of etcd belong to them.
        let config = self.cluster.kubectl(&[
            "-n",
            "kube-system",
            "get",
            "configmap",
            "kubeadm-config",
            "-o",
            "jsonpath={.data.ClusterConfiguration}",
        ]);
        plane.sh(&format!("kubeadm init phase upload-certs --upload-certs --config /dev/stdin <<'END'\n{config}\n{SOCKET}\nEND"));
        let signed = ["-n", "kube-public", "get", "configmap", "cluster-info", "-o", "jsonpath={.data}"];
        until("a signature by the token", Duration::from_secs(60), || {
            self.cluster.try_kubectl(&signed).out.contains("jws-kubeconfig-")
        });
        let report = format!("--ginkgo.json-report={LOGS}/kubeadm.json");
        self.run("kubeadm", &[&self.program("e2e_kubeadm.test"), &self.of_cluster(), &report])
    }

    /// The tests whose names match `focus`, those that want to be alone at the end.
    pub fn conformance(&self, focus: &str, left_out: &[(&str, &str)]) -> Part {
        let kubectl = self.cluster.bundle().join("operator/kubectl");
        let mut words = vec![
            self.program("ginkgo"),
            format!("--procs={AT_ONCE}"),
            "--no-color".into(),
            format!("--timeout={}s", LIMIT.as_secs()),
            format!("--output-dir={LOGS}"),
            "--json-report=conformance.json".into(),
            format!("--focus={focus}"),
        ];
        words.extend(left_out.iter().map(|(test, _)| format!("--skip={}", plain(test))));
        words.extend([
            self.program("e2e.test"),
            "--".into(),
            self.of_cluster(),
            "--provider=skeleton".into(),
            format!("--kubectl-path={}", kubectl.display()),
            "--allowed-not-ready-nodes=0".into(),
            "--non-blocking-taints=node-role.kubernetes.io/control-plane".into(),
        ]);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.run("conformance", &words)
    }

    /// How many conformance tests there are, by their own list.
    pub fn conformance_tests(&self) -> usize {
        let listed = Done::of(finish(Command::new(self.program("e2e.test")).arg("--list-conformance-tests"))).expect(0).out;
        listed.lines().filter(|line| line.trim_start_matches("- ").trim_start().starts_with("codename:")).count()
    }

    fn of_cluster(&self) -> String {
        format!("--kubeconfig={}", self.cluster.path("kubeconfig"))
    }

    /// Runs a program of tests in the lab. One that ends badly without a failed test failed itself.
    fn run(&self, name: &'static str, words: &[&str]) -> Part {
        let (log, report) = (format!("{LOGS}/{name}.log"), format!("{LOGS}/{name}.json"));
        fs::remove_file(&report).ok();
        let (start, file) = (Instant::now(), File::create(&log).expect("a log"));
        let mut command = self.cluster.lab.command(&[&[self.cluster.way, "--"], words].concat());
        command.stdin(Stdio::null()).stdout(file.try_clone().expect("a log")).stderr(file);
        let status = wait(&mut command.spawn().expect("the lab's program"), LIMIT + Duration::from_secs(120));
        let report = fs::read(report).ok().and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok()).unwrap_or_default();
        let mut part = Part { time: start.elapsed(), ..Part::of(name, &report) };
        if part.failed.is_empty() && (part.passed == 0 || !status.success()) {
            part.failed.push(format!("{name}: {status} after {} tests; {log} says more", part.seen()));
        }
        part
    }
}

/// Builds what is missing. Its progress is shown: the first time it takes minutes.
fn made(lab: &Lab, version: &str) -> Vec<PathBuf> {
    let mut command = lab.command(&["conformance", "--kubernetes", version]);
    let done = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output().expect("the lab's program");
    assert!(done.status.success(), "the lab could not make Kubernetes' own tests; what it said stands above");
    String::from_utf8(done.stdout).expect("paths").lines().map(PathBuf::from).collect()
}

fn version(cluster: &Cluster<'_>) -> String {
    fs::read_to_string(cluster.bundle().join("VERSION")).expect("the bundle's version").trim().to_owned()
}

/// A text as an expression that matches it and nothing else.
fn plain(text: &str) -> String {
    let quoted =
        |letter: char| if letter.is_alphanumeric() || letter == ' ' { letter.to_string() } else { format!("\\{letter}") };
    text.chars().map(quoted).collect()
}
