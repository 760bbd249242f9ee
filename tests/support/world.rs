//! One user's machine, store and account, and the commands that are typed there.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::Semaphore;

use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::{Clock, CountingIds, VirtualClock};
use kubewright::cloud::fake::{Call, FakeCloud};
use kubewright::cloud::{Cloud, CloudError};
use kubewright::observed::InstanceState;
use kubewright::run::{Env, Here, LockOptions, OperationError};
use kubewright::store::{FileObjects, Location, MemoryObjects, Objects};

#[allow(unused_imports, reason = "each binary uses a part")]
pub use super::{
    nodes::Strict,
    ran::{Ran, flat},
    specs::{EXAMPLES, LARGE, PRIVATE, SMALL, with_etcd_volume},
};

pub const NAME: &str = "demo.k8s.example.com";
pub const ZONE: &str = "k8s.example.com";
pub const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f demo@example";
pub const OTHER_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPIdMxaDYhlCwc8ZfbIQVEJxpL0IX39CPxuS0Bg5dCu5 ops";

pub enum Store {
    Memory(Arc<MemoryObjects>),
    Folder(Arc<FileObjects>, tempfile::TempDir),
}

pub struct World {
    pub store: Store,
    pub cloud: FakeCloud,
    pub nodes: Strict,
    pub clock: Arc<VirtualClock>,
    pub ids: Arc<CountingIds>,
    pub home: tempfile::TempDir,
    pub interrupts: Arc<Semaphore>,
    /// The account cannot be opened.
    pub no_account: Mutex<Option<CloudError>>,
}

#[async_trait]
impl Outside for World {
    async fn env(&self, _: &Location, command: &str) -> Result<Env, OperationError> {
        let objects: Arc<dyn Objects> = match &self.store {
            Store::Memory(objects) => objects.clone(),
            Store::Folder(objects, _) => objects.clone(),
        };
        let (cloud, nodes, closed) = (self.cloud.clone(), self.nodes.clone(), self.no_account.lock().unwrap().clone());
        Ok(Env {
            objects,
            connect: Arc::new(move |_| {
                let answer = closed.clone().map_or_else(|| Ok(Arc::new(cloud.clone()) as Arc<dyn Cloud>), Err);
                Box::pin(async move { answer })
            }),
            accounts: Default::default(),
            make_nodes: Arc::new(move |_, _| Arc::new(nodes.clone())),
            web: Arc::new(kubewright::run::web::Offline),
            resolver: Arc::new(kubewright::run::FakeResolver(Ok(vec!["ns-0.awsdns-fake.example.".into()]))),
            clock: self.clock.clone(),
            ids: self.ids.clone(),
            by: "ops@build-7".into(),
            host: "build-7".into(),
            pid: 42,
            process_exists: |pid| Some(pid != 43),
            command: command.into(),
            settle: Duration::from_secs(10),
            node_limit: 8,
            refuses_lost_dependencies: true,
            lock: LockOptions::default(),
            kind: Default::default(),
            hold: None,
            here: Here::default(),
        })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.clock.clone()
    }

    fn home(&self) -> Option<PathBuf> {
        Some(self.home.path().to_owned())
    }

    fn variable(&self, name: &str) -> Option<String> {
        (name == "EDITOR").then(|| "true".into())
    }

    fn locate_program(&self) -> Option<PathBuf> {
        Some(self.home.path().join(".local/bin/kubewright"))
    }

    async fn interrupted(&self) {
        self.interrupts.acquire().await.unwrap().forget();
    }
}

impl World {
    pub fn new() -> Self {
        Self::with(|clock| Store::Memory(Arc::new(MemoryObjects::new(clock))))
    }

    /// The state in a folder.
    pub fn on_disk() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self::with(|clock| Store::Folder(Arc::new(FileObjects::new(folder.path(), clock).unwrap()), folder))
    }

    fn with(store: impl FnOnce(Arc<dyn Clock>) -> Store) -> Self {
        let clock = Arc::new(VirtualClock::new());
        let cloud = FakeCloud::default();
        cloud.plant_zone(ZONE, false);
        let home = tempfile::tempdir().unwrap();
        for (path, text) in [
            (".ssh/id_ed25519.pub", KEY),
            (".local/bin/kubewright", &make_program()),
            (".lab/bundle/VERSION", "v1.34.2\n"),
            ("clusters/patch.yaml", "maxPods: 60\n"),
            ("other/VERSION", "v1.34.2\n"),
        ] {
            let path = home.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Self {
            store: store(clock.clone()),
            cloud,
            nodes: Strict::default(),
            clock,
            ids: Arc::default(),
            home,
            interrupts: Arc::new(Semaphore::new(0)),
            no_account: Mutex::default(),
        }
    }

    /// A spec in the folder `clusters`, as an argument; `~` is this world's home.
    pub fn spec(&self, text: &str) -> String {
        let path = self.home.path().join("clusters/spec.toml");
        std::fs::write(&path, text.replace("~/", &format!("{}/", self.home.path().display()))).unwrap();
        path.to_str().unwrap().to_owned()
    }

    /// The spec that flags write for a cluster without a hosted zone, as an argument.
    pub async fn starter(&self, name: &str) -> String {
        let key = self.home.path().join(".ssh/id_ed25519.pub");
        let flags = format!("--zones us-east-1a --admin-access 203.0.113.0/24 --ssh-public-key {} --dry-run", key.display());
        let (streams, captured) = Streams::captured();
        let words = Vec::from_iter(["create", "cluster", name].into_iter().chain(flags.split(' ')));
        assert_eq!(kubewright::cli::run(&words, streams, self).await, 0, "{}", captured.err.text());
        self.spec(&captured.out.text())
    }

    /// With this spec applied.
    pub async fn of(text: &str) -> Self {
        let world = Self::new();
        world.create(text).await;
        world
    }

    pub async fn create(&self, text: &str) {
        let ran = self.run_alone(&["create", "cluster", "-f", &self.spec(text), "--yes"]).await.expect(0);
        // Most tests start here and get the same advice, so only `./test slow` follows it for each.
        if !super::size::is_sampled() {
            super::advice::follow(self, &ran);
        }
    }

    pub async fn run(&self, args: &[&str]) -> Ran {
        let ran = self.run_alone(args).await;
        super::advice::follow(self, &ran);
        ran
    }

    /// A command line whose words have no spaces.
    pub async fn enter(&self, line: &str) -> Ran {
        self.run(&Vec::from_iter(line.split(' '))).await
    }

    pub async fn update(&self, spec: &str) -> Ran {
        self.run(&["update", "-f", &self.spec(spec), "--yes"]).await.expect(0)
    }

    /// A copy of the account and the machines, with an empty store.
    pub fn fork(&self) -> Self {
        Self { cloud: self.cloud.fork(), ids: self.ids.clone(), nodes: self.nodes.fork(), ..Self::new() }
    }

    /// A copy with the store as well.
    pub async fn duplicate(&self) -> Self {
        let world = self.fork();
        world.restore(&self.dump().await).await;
        world
    }

    /// Its advice is not followed.
    pub async fn run_alone(&self, args: &[&str]) -> Ran {
        let (streams, captured) = Streams::captured();
        let code = kubewright::cli::run(args, streams, self).await;
        let ran = Ran::of(args.join(" "), code, &captured);
        if std::env::var_os("KUBEWRIGHT_TRACE").is_some() {
            eprintln!("{ran}");
        }
        ran.is_decent(
            args.contains(&"-o")
                || matches!(args, ["schema" | "completion", ..] | ["get", "spec", ..] | ["export", "iam-policy", ..]),
        );
        ran
    }

    /// All objects of the store.
    pub async fn dump(&self) -> BTreeMap<String, Vec<u8>> {
        match &self.store {
            Store::Memory(objects) => objects.dump(),
            Store::Folder(objects, _) => {
                let mut all = BTreeMap::new();
                for key in objects.list("").await.unwrap() {
                    let bytes = objects.get(&key).await.unwrap().unwrap().bytes;
                    all.insert(key, bytes);
                }
                all
            }
        }
    }

    pub fn memory(&self) -> &MemoryObjects {
        match &self.store {
            Store::Memory(objects) => objects,
            Store::Folder(..) => panic!("this world has a folder"),
        }
    }

    pub fn folder(&self) -> &Path {
        match &self.store {
            Store::Memory(_) => panic!("this world has no folder"),
            Store::Folder(_, folder) => folder.path(),
        }
    }

    /// Account and store, whole.
    pub async fn everything(&self) -> (String, BTreeMap<String, Vec<u8>>) {
        (self.cloud.snapshot(), self.dump().await)
    }

    /// What the account holds, without ids: kinds and counts.
    pub fn shape(&self) -> BTreeMap<String, usize> {
        let mut shape = BTreeMap::new();
        for line in self.cloud.snapshot().lines() {
            *shape.entry(line.split_whitespace().next().unwrap_or_default().to_owned()).or_default() += 1;
        }
        shape
    }

    /// The whole account, but for what differs from run to run: ids, addresses, attempts, and digests that cover the uid.
    pub fn account(&self) -> Vec<String> {
        let plain = |word: &str| match word.split_once('=') {
            Some(("kubewright.io/attempt", _)) => String::new(),
            Some((key @ "kubewright.io/content", _)) => key.to_owned(),
            Some((key, value)) => format!("{key}={}", without_ids(value)),
            None if word.split(',').all(|part| part.parse::<std::net::Ipv4Addr>().is_ok()) => "address".into(),
            None => without_ids(word),
        };
        let snapshot = self.cloud.snapshot();
        let mut lines = Vec::from_iter(snapshot.lines().map(|line| line.split(' ').map(plain).collect::<Vec<_>>().join(" ")));
        lines.sort();
        lines
    }

    /// `update` has nothing to do for the registered spec. A roll may.
    #[track_caller]
    pub fn settled(&self) -> impl Future<Output = Ran> {
        let at = std::panic::Location::caller();
        async move {
            let ran = self.run(&["update", "--detailed-exitcode"]).await;
            let code = if flat(&ran.err).contains("that need an update") { 2 } else { 0 };
            assert!(ran.code == code && ran.out.contains("No changes"), "{at}: there is more to do\n{ran}");
            ran
        }
    }

    pub fn state(&self) -> kubewright::recorded::State {
        self.state_if_any().expect("a state")
    }

    pub fn state_if_any(&self) -> Option<kubewright::recorded::State> {
        let bytes = self.memory().dump().remove(&format!("{NAME}/state.json"))?;
        let document: serde_json::Value = serde_json::from_slice(&bytes).unwrap();
        serde_json::from_value(document["state"].clone()).unwrap()
    }

    pub fn instance(&self, slot: &str) -> String {
        self.state().nodes[slot].instance.clone()
    }

    /// Something becomes of a machine outside of kubewright; gives its instance.
    pub fn lose(&self, slot: &str, how: Loss) -> String {
        let id = self.instance(slot);
        self.nodes.inner.silence(&id);
        self.cloud.edit(|account| match how {
            Loss::Terminated => account.instances.get_mut(&id).unwrap().seen.state = InstanceState::ShuttingDown,
            Loss::Stopped => account.stop_since(&id, "2025-12-31T23:00:00Z"),
            // Longer ago than anybody waits.
            Loss::Unreachable => drop(account.silent.insert(id.clone(), "2025-12-31T23:00:00Z".into())),
        });
        id
    }
}

/// What passes for this release on Linux on x86_64, whose number in ELF's header is the `>`.
pub fn make_program() -> String {
    format!("\x7fELF{:14}>\0{}", "", kubewright::operation::runner::RELEASE_MARK)
}

/// How a machine is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    Terminated,
    Stopped,
    /// It runs, and answers nothing.
    Unreachable,
}

pub const LOSSES: [Loss; 3] = [Loss::Terminated, Loss::Stopped, Loss::Unreachable];

/// One more of nearly everything that an update can do.
pub fn changed() -> String {
    let text = edit(PRIVATE, "team = \"blue\"", "owner = \"ops\"");
    let text = edit(&text, "per-zone", "one");
    let text = edit(&text, "count = 2", "count = 1");
    edit(&text, KEY, OTHER_KEY)
}

/// Replaces a piece of a spec that is there exactly once.
#[track_caller]
pub fn edit(text: &str, from: &str, to: &str) -> String {
    assert_eq!(text.matches(from).count(), 1, "`{from}` must be there once");
    text.replace(from, to)
}

pub fn reads(calls: &[Call]) -> usize {
    calls.iter().filter(|call| call.is_read() && !call.action.starts_with("sts:")).count()
}

pub fn changes(calls: &[Call]) -> Vec<String> {
    calls.iter().filter(|call| !call.is_read()).map(|call| call.action.clone()).collect()
}

pub fn write(path: &Path, bytes: &[u8]) {
    std::fs::write(path, bytes).unwrap();
}

/// The cluster's name in a spec.
pub fn name_of(text: &str) -> &str {
    text.lines().find_map(|line| line.strip_prefix("name = \"")?.split('"').next()).unwrap()
}

impl World {
    /// Makes the store what another one was.
    pub async fn restore(&self, stored: &BTreeMap<String, Vec<u8>>) {
        for (key, bytes) in stored {
            self.memory().put(key, bytes.clone(), kubewright::store::Condition::Always).await.unwrap();
        }
    }
}

/// `vpc-00000000000000001` becomes `vpc-#`.
fn without_ids(word: &str) -> String {
    let mut out = String::new();
    let mut run = String::new();
    for c in word.chars().chain(['\0']) {
        if c.is_ascii_hexdigit() {
            run.push(c);
            continue;
        }
        out.push_str(if run.len() >= 17 { "#" } else { &run });
        run.clear();
        out.extend((c != '\0').then_some(c));
    }
    out
}
