//! One of several people who work with a cluster: with a home, keys and variables of his own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use kubewright::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes};
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::cluster::{Packages, SshAuth};
use kubewright::inspect::Query;
use kubewright::recipe::Fleet;
use kubewright::run::{Env, OperationError};
use kubewright::store::Location;
use kubewright::task::NodeTask;

use crate::support::world::*;

/// Names all kinds of files.
pub const WITH_FILES: &str = r#"schema = 1
name = "demo.k8s.example.com"
kubernetes = "1.34.2"
aws = { region = "us-east-1", zones = ["us-east-1a"] }
api = { dns_zone = "k8s.example.com", access = ["203.0.113.0/24"] }

[ssh]
public_key = "~/.ssh/id_ed25519.pub"
private_key = "~/.ssh/id_ed25519"
access = ["203.0.113.0/24"]

[packages]
source = "bundle"
bundle = "../bundle"

[[instance_group]]
name = "control-plane"
role = "control-plane"
count = 1
machine_type = "t3.medium"
image = "debian-12"

[[instance_group]]
name = "nodes"
role = "node"
count = 1
machine_type = "t3.large"
image = "debian-12"
[[instance_group.patches]]
target = "kubeletconfiguration"
file = "kubelet.yaml"
"#;

/// One person at a machine of his own.
pub struct Person<'a> {
    world: &'a World,
    pub home: tempfile::TempDir,
    pub variables: BTreeMap<&'static str, String>,
    /// Private keys with which machines were reached, and bundles from which they were made.
    used: Arc<Mutex<BTreeSet<PathBuf>>>,
    /// How machines were reached, by slot, as a person would type it.
    pub ways: Arc<Mutex<BTreeMap<String, String>>>,
}

/// Insists that what is needed is there.
struct Checked {
    nodes: Arc<dyn Nodes>,
    used: Arc<Mutex<BTreeSet<PathBuf>>>,
    ways: Arc<Mutex<BTreeMap<String, String>>>,
}

impl Checked {
    fn look(&self, fleet: &Fleet, task: Option<NodeTask>) {
        let key = match &fleet.cluster.ssh.auth {
            SshAuth::KeyFile(key) => Some(key.clone()),
            SshAuth::Agent => None,
        };
        let bundle = match (&fleet.cluster.packages, task) {
            (Packages::Bundle(folder), Some(NodeTask::Prepare | NodeTask::Init)) => Some(folder.join("VERSION")),
            _ => None,
        };
        for file in key.into_iter().chain(bundle) {
            assert!(file.is_file(), "{} is not here", file.display());
            self.used.lock().unwrap().insert(std::fs::canonicalize(file).unwrap());
        }
    }
}

#[async_trait]
impl Nodes for Checked {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.look(&fleet, None);
        self.nodes.write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        self.look(&fleet, Some(task));
        let way = self.nodes.way_to(&fleet, &fleet.machines[slot]);
        self.ways.lock().unwrap().insert(slot.to_owned(), way);
        self.nodes.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.look(&fleet, None);
        self.nodes.etcd(work, slot, fleet, events).await
    }
}

#[async_trait]
impl NodeReader for Checked {
    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.look(&fleet, None);
        self.nodes.ask(query, slot, fleet).await
    }
}

#[async_trait]
impl Outside for Person<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let mut env = self.world.env(state, command).await?;
        let (make, used, ways) = (Arc::clone(&env.make_nodes), Arc::clone(&self.used), Arc::clone(&self.ways));
        env.make_nodes = Arc::new(move |cloud, permission| {
            Arc::new(Checked { nodes: make(cloud, permission), used: Arc::clone(&used), ways: Arc::clone(&ways) })
                as Arc<dyn Nodes>
        });
        Ok(env)
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.world.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        Some(self.home.path().to_owned())
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.variables.get(name).cloned()
    }

    async fn interrupted(&self) {
        self.world.interrupted().await;
    }
}

impl<'a> Person<'a> {
    /// With a key of that content, and a checkout in `~/clusters` beside the bundle.
    pub fn new(world: &'a World, public_key: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        let person = Self { world, home, variables: BTreeMap::new(), used: Arc::default(), ways: Arc::default() };
        person.has(".ssh/id_ed25519", "a key");
        person.has(".ssh/id_ed25519.pub", public_key);
        person.has("bundle/VERSION", "v1.34.2\n");
        person.has("clusters/kubelet.yaml", "maxPods: 60\n");
        person.has("clusters/demo.toml", WITH_FILES);
        person
    }

    pub fn at(&self, path: &str) -> PathBuf {
        self.home.path().join(path)
    }

    pub fn has(&self, path: &str, text: &str) {
        std::fs::create_dir_all(self.at(path).parent().unwrap()).unwrap();
        std::fs::write(self.at(path), text).unwrap();
    }

    pub fn lacks(&self, path: &str) {
        std::fs::remove_file(self.at(path)).unwrap();
    }

    /// `SPEC` is the spec of this person.
    pub async fn types(&self, args: &[&str]) -> Ran {
        let spec = self.at("clusters/demo.toml");
        let args: Vec<&str> = args.iter().map(|word| if *word == "SPEC" { spec.to_str().unwrap() } else { word }).collect();
        let (streams, captured) = Streams::captured();
        let code = kubewright::cli::run(&args, streams, self).await;
        Ran::of(args.join(" "), code, &captured)
    }

    /// What was used since the last question, by its path in this home.
    pub fn used(&self) -> Vec<String> {
        let home = std::fs::canonicalize(self.home.path()).unwrap();
        let used = std::mem::take(&mut *self.used.lock().unwrap());
        used.iter().map(|file| file.strip_prefix(&home).unwrap_or(file).display().to_string()).collect()
    }
}
