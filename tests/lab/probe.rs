//! Somebody who asks ten times a second, in a process of its own, while something is done to the cluster.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::prelude::*;
use serde_json::Value;

use crate::support::cluster::Cluster;
use crate::support::lab::until;
use crate::support::machine::Machine;

const PROBE: [&str; 5] = ["python3", "-c", include_str!("../../lab/probe.py"), "--per-second=10", "--timeout=2"];

pub struct Probe {
    pub what: &'static str,
    child: Child,
    log: PathBuf,
}

/// One question, times in seconds since 1970.
pub struct Asked {
    pub begun: f64,
    pub ended: f64,
    /// Somebody answered.
    pub answered: bool,
    /// The first one who took the connection did.
    pub at_once: bool,
    pub why: String,
}

pub fn now() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("a time").as_secs_f64()
}

fn enter_network(machine: &Machine) -> Command {
    let mut command = Command::new("nsenter");
    command.args(["-t", &machine.first_process(), "-n", "--"]);
    command
}

impl Probe {
    /// Reads an object through the API's public name; the API server has to ask etcd for it.
    pub fn api(cluster: &Cluster<'_>) -> Self {
        Self::ask_api(cluster, cluster.lab.command(&["exec", "--"]), "/api/v1/namespaces/default", &[])
    }

    /// Asks for the API's version from a machine's own network, with these flags of `lab/probe.py`.
    pub fn version(cluster: &Cluster<'_>, from: &Machine, flags: &[&str]) -> Self {
        Self::ask_api(cluster, enter_network(from), "/version", flags)
    }

    fn ask_api(cluster: &Cluster<'_>, mut command: Command, path: &str, flags: &[&str]) -> Self {
        cluster.kubeconfig();
        let config: Value = serde_json::from_str(&cluster.kubectl(&["config", "view", "--raw", "-o", "json"])).expect("JSON");
        let (server, user) = (&config["clusters"][0]["cluster"], &config["users"][0]["user"]);
        let write = |name: &str, parts: &[&Value]| {
            let decode = |part: &&Value| BASE64_STANDARD.decode(part.as_str().expect("a text")).expect("base64");
            fs::write(cluster.path(name), Vec::from_iter(parts.iter().flat_map(decode))).expect("a file");
            cluster.path(name)
        };
        command.args(PROBE).args(flags).arg(format!("{}{path}", server["server"].as_str().expect("a URL")));
        command.args(["--ca", &write("probe-ca.pem", &[&server["certificate-authority-data"]])]);
        command.args(["--client", &write("probe.pem", &[&user["client-certificate-data"], &user["client-key-data"]])]);
        Self::start("the API", command, cluster.folder.path().join("probe-api.log"))
    }

    /// Asks a service by its address in the cluster, from a machine's own network: through that machine's kube-proxy.
    pub fn service(cluster: &Cluster<'_>, from: &Machine, name: &str) -> Self {
        let address = cluster.kubectl(&["get", "service", name, "-o", "jsonpath={.spec.clusterIP}"]);
        let start = || {
            let mut command = enter_network(from);
            command.args(PROBE).arg(format!("http://{address}/"));
            Self::start("the service", command, cluster.folder.path().join("probe-service.log"))
        };
        // kube-proxy refuses connections for up to a second after a new Service's pods are Ready. Those must not count.
        let first = start();
        until("a first answer of the service", Duration::from_secs(20), || first.answered_between(0.0, now()));
        drop(first);
        start()
    }

    fn start(what: &'static str, mut command: Command, log: PathBuf) -> Self {
        // An earlier probe may still write to its file of this name.
        let _ = fs::remove_file(&log);
        let child = command.stdin(Stdio::null()).stdout(fs::File::create(&log).expect("a log")).spawn().expect("python3");
        Self { what, child, log }
    }

    /// All questions that have ended.
    pub fn asked(&self) -> Vec<Asked> {
        let text = fs::read_to_string(&self.log).unwrap_or_default();
        let whole = text.rfind('\n').map_or("", |end| &text[..end]);
        let read = |line: &str| {
            let mut words = line.splitn(5, ' ').skip(1);
            let (word, begun, ended) = (words.next()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?);
            let why = words.next().unwrap_or_default().to_owned();
            Some(Asked { begun, ended, answered: word != "no", at_once: word == "yes", why })
        };
        whole.lines().map(|line| read(line).unwrap_or_else(|| panic!("{}: {line}", self.what))).collect()
    }

    /// Whether a question was answered that began and ended between two moments.
    pub fn answered_between(&self, from: f64, to: f64) -> bool {
        self.between(from, to).iter().any(|asked| asked.answered)
    }

    pub fn between(&self, from: f64, to: f64) -> Vec<Asked> {
        self.asked().into_iter().filter(|asked| asked.begun >= from && asked.ended <= to).collect()
    }

    /// Questions from one moment to another, and how many of them kubectl would have reported as failed.
    fn counts(&self, from: f64, to: f64) -> (usize, usize) {
        let all = self.between(from, to);
        (all.len(), all.iter().filter(|asked| !asked.at_once).count())
    }

    /// What it was like from one moment to another, in one line.
    pub fn figures(&self, from: f64, to: f64) -> String {
        let all = self.between(from, to);
        let refused = all.iter().filter(|asked| !asked.at_once).count();
        let nobody = all.iter().filter(|asked| !asked.answered).count();
        let mut gap = (0.0, from);
        let mut last = from;
        for asked in all.iter().filter(|asked| asked.at_once) {
            if asked.ended - last > gap.0 {
                gap = (asked.ended - last, last);
            }
            last = asked.ended;
        }
        format!(
            "{}: {} questions in {:.0} s, {refused} failed, {nobody} of them at every address, longest time without an answer {:.1} s",
            self.what,
            all.len(),
            to - from,
            gap.0
        )
    }

    /// Each kind of failure since a moment, with its first and last time, so that the command's log shows which step has caused it.
    fn failures(&self, from: f64) -> Vec<String> {
        let mut found: BTreeMap<String, Vec<f64>> = BTreeMap::new();
        for asked in self.asked().into_iter().filter(|asked| asked.begun >= from && !asked.at_once) {
            let why = format!("{}{}", if asked.answered { "" } else { "nobody: " }, asked.why);
            found.entry(why).or_default().push(asked.begun);
        }
        let format_time = |seconds: f64| jiff::Timestamp::from_second(seconds as i64).expect("a time");
        let describe = |(why, times): (String, Vec<f64>)| {
            format!("{} x {why}, from {} to {}", times.len(), format_time(times[0]), format_time(times[times.len() - 1]))
        };
        found.into_iter().map(describe).collect()
    }
}

/// Prints what several saw from one moment to another; more than one failed question in a hundred is too many.
pub fn assert_few_failed(probes: &[&Probe], from: f64, to: f64) {
    assert_failed_at_most(1, probes, from, to);
}

pub fn assert_none_failed(probes: &[&Probe], from: f64, to: f64) {
    assert_failed_at_most(0, probes, from, to);
}

fn assert_failed_at_most(percent: usize, probes: &[&Probe], from: f64, to: f64) {
    for probe in probes {
        println!("    {}", probe.figures(from, to));
        probe.failures(from).iter().for_each(|line| println!("        {line}"));
    }
    for probe in probes {
        let (asked, failed) = probe.counts(from, to);
        assert!(asked > 0 && failed * 100 <= asked * percent, "{}: {failed} of {asked} questions failed", probe.what);
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
