//! CoreDNS's scripts, run by a shell against a cluster of files.

use std::process::Command;

use serde_json::{Value, json};

use super::render_script;
use crate::recipe::template::render;

const COREFILE: &str = "# by hand {\nhome.example:53 {\n    forward . 10.9.9.9\n}\n\
    .:53 {\n    log\n    forward . /etc/resolv.conf {\n       max_concurrent 1000\n    }\n}";

struct Cluster(tempfile::TempDir);

impl Cluster {
    fn new() -> Self {
        let cluster = Self(tempfile::tempdir().unwrap());
        cluster.write("data.Corefile", COREFILE);
        for (field, value) in
            [("nodes", "9"), ("spec.replicas", "7"), ("status.readyReplicas", "7"), ("resources", "{}"), ("restarts", "")]
        {
            cluster.write(field, value);
        }
        cluster
    }

    fn write(&self, field: &str, value: &str) {
        std::fs::write(self.0.path().join(field), value).unwrap();
    }

    fn read(&self, field: &str) -> String {
        std::fs::read_to_string(self.0.path().join(field)).unwrap_or_default().trim_end().into()
    }

    fn run(&self, script: &str) -> Result<(), String> {
        let script =
            crate::recipe::scripts_tests::prelude() + include_str!("kubectl.sh") + &script.replace("/etc/systemd", "systemd");
        let done = Command::new("/bin/sh").args(["-c", &script]).current_dir(self.0.path()).output().unwrap();
        if done.status.success() { Ok(()) } else { Err(String::from_utf8(done.stderr).unwrap()) }
    }

    fn apply(&self, dns: Value) -> Result<(), String> {
        self.run(&(render_script(&serde_json::from_value(dns).unwrap(), true).unwrap() + "main"))
    }
}

#[test]
fn zones_come_and_go_beside_what_was_set_by_hand() {
    let cluster = Cluster::new();
    for _ in 0..2 {
        cluster.apply(json!({"forward": {".": ["10.0.0.1"], "example": ["10.0.0.2", "10.0.0.3:54"]}})).unwrap();
    }
    let corefile = cluster.read("data.Corefile");
    let added = corefile.strip_prefix(&COREFILE.replace("/etc/resolv.conf", "10.0.0.1")).unwrap();
    assert!(added.starts_with("\nexample:53 {") && added.contains("forward . 10.0.0.2 10.0.0.3:54 {"), "{added}");
    assert_eq!(cluster.read("restarts"), "restart");
    cluster.apply(json!({})).unwrap();
    let fields = ["data.Corefile", "spec.replicas", "resources", "data.zones"];
    assert_eq!(fields.map(|field| cluster.read(field)), [COREFILE, "7", "{}", ""]);

    cluster.apply(json!({"forward": {"home.example": ["10.0.0.2"]}})).unwrap();
    assert!(!cluster.read("data.Corefile").contains("10.9.9.9"));
    cluster.write("data.Corefile", ".:53 {\n}");
    assert!(cluster.apply(json!({"forward": {".": ["10.0.0.1"]}})).unwrap_err().contains("has no line"));
}

#[test]
fn replicas_follow_the_nodes_within_their_limits_until_the_key_is_removed() {
    let cluster = Cluster::new();
    let timer = render("scale-dns.sh.j2", json!({})).unwrap();
    cluster.apply(json!({"nodes_per_replica": 4, "max_replicas": 10})).unwrap();
    assert_eq!(cluster.read("spec.replicas"), "3");
    for (nodes, replicas) in [("1", "2"), ("16", "4"), ("17", "5"), ("500", "10")] {
        cluster.write("nodes", nodes);
        cluster.run(&timer).unwrap();
        assert_eq!(cluster.read("spec.replicas"), replicas);
    }
    cluster.write("nodes", "unknown");
    assert!(cluster.run(&timer).is_err());
    assert_eq!(cluster.read("spec.replicas"), "10");
    cluster.write("nodes", "500");
    cluster.apply(json!({})).unwrap();
    cluster.run(&timer).unwrap();
    assert_eq!(cluster.read("spec.replicas"), "2");
}

#[test]
fn settings_that_do_not_work_are_rolled_back_unless_nothing_worked_before() {
    let cluster = Cluster::new();
    let dns = json!({"replicas": 3, "resources": {"requests": {}, "limits": {"memory": "80Mi"}}, "forward": {"a": ["10.0.0.2"]}});
    cluster.write("broken", "");
    assert!(cluster.apply(dns.clone()).unwrap_err().contains("is rolled back: OOMKilled"));
    let fields = ["data.Corefile", "spec.replicas", "resources", "data.replicas"];
    assert_eq!(fields.map(|field| cluster.read(field)), [COREFILE, "7", "{}", ""]);
    cluster.write("status.readyReplicas", "");
    cluster.apply(dns).unwrap();
    assert!(cluster.read("resources").contains("80Mi"));
    cluster.apply(json!({})).unwrap();
    assert!(cluster.read("resources").contains("170Mi"));
}
