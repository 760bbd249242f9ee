//! `import kubeadm` on what the hosts of real kubeadm clusters have answered.

mod layouts;
mod refusals;
mod settings;

use kubewright::inspect::kubeadm::{KubeadmHost, parse_yaml};
use serde_json::{Value, json};

use crate::scenario::desk::Desk;
use crate::support::world::Ran;

/// Recordings, with the addresses of their hosts.
type Hosts = &'static [(&'static str, &'static str)];

const GUIDE: Hosts = &[("guide-master", "192.168.1.11"), ("guide-worker-1", "192.168.1.12"), ("guide-worker-2", "192.168.1.13")];
const COMPANY: Hosts = &[("company-cp-1", "192.168.2.11"), ("company-cp-2", "192.168.2.12"), ("company-cp-3", "192.168.2.13")];
const EXPIRED: Hosts = &[("expired-solo", "192.168.3.11")];

const API_SERVER: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const KUBELET: &str = "/var/lib/kubelet/config.yaml";
const CONTAINERD: &str = "/etc/containerd/config.toml";

fn read_recording(name: &str) -> String {
    std::fs::read_to_string(format!("tests/recorded/kubeadm/{name}.txt")).unwrap()
}

fn write_section(header: &str, text: &str) -> String {
    format!("== {header}\n|{}\n", text.replace('\n', "\n|"))
}

struct Site {
    desk: Desk,
    hosts: Hosts,
}

struct Import {
    text: String,
    spec: Value,
    /// Each as `KIND FIELD HOSTS TEXT`.
    notes: String,
}

impl Site {
    fn of(hosts: Hosts) -> Self {
        let site = Self { desk: Desk::new(), hosts };
        for (index, (name, _)) in hosts.iter().enumerate() {
            site.edit(index, |_| read_recording(name));
        }
        site
    }

    fn edit(&self, host: usize, edit: impl FnOnce(String) -> String) {
        self.desk.world.nodes.inner.edit_kubeadm(self.hosts[host].1, edit);
    }

    fn replace(&self, host: usize, from: &str, to: &str) {
        self.edit(host, |answer| {
            assert!(answer.contains(from), "{from}");
            answer.replace(from, to)
        });
    }

    fn set(&self, host: usize, header: &str, text: &str) {
        self.edit(host, |answer| answer + &write_section(header, text));
    }

    fn edit_yaml(&self, host: usize, path: &str, edit: impl FnOnce(&mut Value)) {
        self.edit(host, |answer| {
            let mut tree = parse_yaml(KubeadmHost::parse(&answer).file(path).unwrap()).unwrap();
            edit(&mut tree);
            answer + &write_section(&format!("file {path}"), &tree.to_string())
        });
    }

    /// Edits an object of the API, as the first host reads it.
    fn edit_object(&self, name: &str, edit: impl FnOnce(&mut Value)) {
        self.edit(0, |answer| {
            let mut object = KubeadmHost::parse(&answer).object(name);
            edit(&mut object);
            answer + &write_section(&format!("fact {name}"), &object.to_string())
        });
    }

    async fn run(&self, more: &str) -> Ran {
        self.desk.run(format!("import kubeadm admin@{} {more}", self.hosts[0].1).trim()).await
    }

    /// The spec has to load.
    async fn import(&self) -> Import {
        let result: Value = serde_json::from_str(&self.run("-o json").await.expect(0).out).unwrap();
        let show =
            |note: &Value| format!("{} {} {} {}\n", note["kind"], note["field"], note["hosts"], note["text"]).replace('"', "");
        let notes: String = result["notes"].as_array().unwrap().iter().map(show).collect();
        let text = result["spec"].as_str().unwrap().to_owned();
        assert!(!notes.contains("invalid spec"), "{notes}\n{text}");
        Import { spec: toml::from_str(&text).unwrap(), text, notes }
    }
}

#[tokio::test(start_paused = true)]
async fn recorded_clusters_give_their_specs_and_nothing_is_written() {
    for (name, hosts) in [("guide", GUIDE), ("company", COMPANY), ("expired", EXPIRED)] {
        let site = Site::of(hosts);
        let ran = site.run(&format!("--name {name}")).await.expect(0);
        let (path, shown) = (format!("tests/recorded/kubeadm/{name}.imported"), format!("{}\n{}", ran.out, ran.err));
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(&path, &shown).unwrap();
        }
        assert_eq!(shown, std::fs::read_to_string(path).unwrap());
        assert!(site.desk.world.dump().await.is_empty() && site.desk.world.nodes.inner.tasks().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn each_of_100_hosts_is_asked_once_like_each_of_3() {
    for count in [3, 100] {
        let desk = Desk::new();
        let hosts = Vec::from_iter((1..=count).map(|n| (format!("h{n}"), format!("10.1.0.{n}"))));
        let hosts = Vec::from_iter(hosts.iter().map(|(name, address)| (name.as_str(), address.as_str())));
        desk.world.nodes.inner.install_kubeadm(&hosts[..1], &hosts[1..]);
        let ran = desk.run("import kubeadm 10.1.0.1").await.expect(0).silent_about("before the spec loads");
        assert_eq!(ran.out.matches("private_address").count(), count);
        // One more lists the Nodes.
        assert_eq!(desk.world.nodes.inner.count_queries(), count + 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_node_is_named_and_can_be_given_by_another_address() {
    let site = Site::of(GUIDE);
    site.desk.world.nodes.inner.silence("worker-2");
    assert_eq!(site.run("").await.expect(1).says(&["Node worker-2 at 192.168.1.13 cannot be read", "USER@HOST"]).out, "");
    site.desk.world.nodes.inner.edit_kubeadm("cellar", |_| read_recording("guide-worker-2"));
    let host = r#"name = "worker-2", address = "cellar", private_address = "192.168.1.13", user = "pi", port = 2222, bastion = "me@gate""#;
    let _ = site.run("pi@cellar:2222 --bastion me@gate").await.expect(0).says(&[host]);
    for wrong in ["a@b@c", "host:port", "host:0", "--name UPPER"] {
        let _ = site.run(wrong).await.expect(64);
    }
}

#[tokio::test(start_paused = true)]
async fn without_the_api_nodes_are_found_in_the_file_of_etcd() {
    let site = Site::of(GUIDE);
    site.set(0, "fact nodes", "");
    site.set(0, "fact api_error", "connection refused");
    site.set(0, "fact stored_nodes", "worker-1 192.168.1.12\ngone 192.168.1.13\nworker-2 192.168.1.13");
    let import = site.import().await;
    assert_eq!(import.spec["instance_group"][1]["hosts"].as_array().unwrap().len(), 2);
    assert!(import.notes.contains("missing Node gone"), "{}", import.notes);
}

#[tokio::test(start_paused = true)]
async fn labels_taints_and_differences_make_groups() {
    let site = Site::of(GUIDE);
    site.edit_object("nodes", |nodes| {
        let node = &mut nodes["items"][2];
        node["metadata"]["labels"] =
            json!({"disk": "ssd", "topology.kubernetes.io/zone": "a", "topology.kubernetes.io/region": "b"});
        node["spec"]["taints"] =
            json!([{"key": "gpu", "effect": "NoSchedule"}, {"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"}]);
    });
    site.edit_yaml(2, KUBELET, |config| config["maxPods"] = 50.into());
    let Import { spec, notes, .. } = site.import().await;
    let group = &spec["instance_group"][2];
    let found = json!([group["labels"], group["taints"], group["kubelet"], group["hosts"][0]["zone"]]);
    assert_eq!(found, json!([{"disk": "ssd"}, ["gpu:NoSchedule"], {"maxPods": 50}, "a"]));
    assert!(notes.contains("[worker-2] other hosts differ in maxPods") && notes.contains("io/region [worker-2]"), "{notes}");
}

#[tokio::test(start_paused = true)]
async fn the_printed_spec_is_adopted_and_contradictions_are_refused() {
    let desk = Desk::new();
    let nodes = &desk.world.nodes.inner;
    nodes.install_kubeadm(&[("h1", "10.1.0.1")], &[("h2", "10.1.0.2")]);
    nodes.edit_kubeadm("10.1.0.1", |answer| answer.replace("|    - --allow-privileged=true\n", ""));
    let spec = desk.run("import kubeadm 10.1.0.1").await.expect(0).out;
    let adopt = async |text: &str| desk.run(&format!("adopt -f {} --yes", desk.world.spec(text))).await;
    for (from, to, reason) in [
        ("1.34.3", "1.34.2", "set it to 1.34.3"),
        ("10.244.", "10.245.", "network.pods"),
        ("h2", "h9", "set it to h2"),
        ("none", "flannel", "stays yours"),
    ] {
        let _ = adopt(&spec.replace(from, to)).await.expect(5).says(&[reason]);
    }
    let _ = adopt(&spec).await.expect(0).says(&["does not carry these over", "--allow-privileged"]);
    for command in ["update --yes", "update --detailed-exitcode", "update --set hardening.seccomp=true --yes"] {
        let _ = desk.run(command).await.expect(0);
    }
}
