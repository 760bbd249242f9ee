//! A STAND-IN for Kubernetes' scheduler, controllers and kubelets, second by second. It knows no network and no volume driver,
//! and its objects have only the fields that a drain reads. `tests/lab/pods.rs` has real ones.

mod api;
mod machines;

use std::collections::{BTreeMap, BTreeSet};

use kubewright::cloud::fake::FakeCloud;
use kubewright::rolling::workloads::Mark;
use tokio::time::Instant;

/// 2026-01-01, the first second of a stand-in.
const EPOCH: u64 = 1_767_225_600;
/// Seconds that a pod takes to terminate.
const STOP: u64 = 5;
/// Seconds after the loss of a machine at which its Node and its pods are marked as not Ready, and at which the pods are evicted.
const GRACE: u64 = 50;
const TOLERATION: u64 = GRACE + 300;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    #[default]
    Deployment,
    StatefulSet,
    DaemonSet,
    Job,
    Bare,
    /// An operator's object with the subresource `scale`.
    Scalable,
    /// One without it.
    Custom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Pull,
    /// It is Ready for ten seconds, and then crashes for good.
    Crash,
    /// It is Ready for twenty seconds and unready for ten, again and again.
    Flap,
    Unready,
}

#[derive(Clone, Debug, Default)]
pub struct App {
    pub name: String,
    pub kind: Kind,
    pub replicas: usize,
    /// Seconds from a pod's Node to its readiness.
    pub start: u64,
    pub startup_probe: u64,
    /// `minAvailable` of its PodDisruptionBudget.
    pub budget: Option<usize>,
    /// Another PodDisruptionBudget selects its pods too.
    pub has_second_budget: bool,
    pub selector: Option<(String, String)>,
    pub one_per_node: bool,
    pub tolerates_cordon: bool,
    pub prefers_old_nodes: bool,
    pub priority: i32,
    pub is_exempt: bool,
    /// All of its pods mount this ReadWriteOnce PVC.
    pub claim: Option<String>,
    pub cpus: u32,
    /// On Nodes that have joined or were changed after the stand-in began.
    pub fault: Option<Fault>,
    /// On every Node.
    pub is_broken: bool,
    /// Its controller replaces no pod.
    pub is_idle: bool,
    /// An admission rule denies its evictions until this second.
    pub denied_until: u64,
    /// All of its pods fail their readiness probe until this second.
    pub unready_until: u64,
    /// A finalizer keeps its pods after they have stopped.
    pub has_finalizer: bool,
    pub revision: u32,
}

impl App {
    pub fn new(name: &str, kind: Kind, replicas: usize) -> Self {
        Self { name: name.into(), kind, replicas, start: 20, ..Self::default() }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub labels: BTreeMap<String, String>,
    pub is_worker: bool,
    pub is_new: bool,
    pub is_down: bool,
    /// The second at which its machine has died. Kubernetes learns of that later.
    pub lost: Option<u64>,
    pub is_cordoned: bool,
    pub marks: BTreeSet<Mark>,
    created: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Pod {
    pub app: String,
    pub name: String,
    pub node: Option<String>,
    pub ready: Option<u64>,
    pub deleted: Option<u64>,
    pub is_released: bool,
    uid: u64,
    revision: u32,
    created: u64,
    /// When it got its Node and its volume.
    started: Option<u64>,
    fault: Option<Fault>,
}

impl Pod {
    pub fn serves(&self) -> bool {
        self.ready.is_some() && self.deleted.is_none()
    }
}

fn find_loss(nodes: &BTreeMap<String, Node>, pod: &Pod) -> Option<u64> {
    nodes.get(pod.node.as_ref()?)?.lost
}

pub struct Kube {
    pub now: u64,
    pub apps: BTreeMap<String, App>,
    pub nodes: BTreeMap<String, Node>,
    pub pods: Vec<Pod>,
    pub receipts: BTreeMap<String, String>,
    /// The pods that one Node takes, without those of DaemonSets.
    pub capacity: usize,
    /// The seconds that a machine takes to join, or to be changed in place.
    pub boot: u64,
    /// By workload, the fewest Ready pods that it has had on living machines.
    pub least: BTreeMap<String, usize>,
    /// `(second, Node, workload)` of every pod that was evicted or deleted.
    pub removed: Vec<(u64, String, String)>,
    /// Every path that was read.
    pub paths: Vec<String>,
    /// The API answers no drain before this second.
    pub silent_until: u64,
    /// The time that a call takes. The API server sees it halfway through.
    pub latency: std::time::Duration,
    /// So many calls from now, one is carried out and never answered: the place to kill a run.
    pub hang: Option<usize>,
    pub calls: usize,
    cloud: FakeCloud,
    begun: Instant,
    uids: u64,
}

impl Kube {
    pub fn new(cloud: FakeCloud) -> Self {
        Self {
            now: EPOCH,
            apps: BTreeMap::new(),
            nodes: BTreeMap::new(),
            pods: vec![],
            receipts: BTreeMap::new(),
            capacity: 110,
            boot: 0,
            least: BTreeMap::new(),
            removed: vec![],
            paths: vec![],
            silent_until: 0,
            latency: std::time::Duration::ZERO,
            hang: None,
            calls: 0,
            cloud,
            begun: Instant::now(),
            uids: 0,
        }
    }

    pub fn add_node(&mut self, name: &str, group: &str, zone: &str, is_worker: bool) {
        let role = if is_worker { "node-role.kubernetes.io/node" } else { "node-role.kubernetes.io/control-plane" };
        let labels = [
            ("kubewright.io/instance-group", group),
            ("topology.kubernetes.io/zone", zone),
            ("kubernetes.io/hostname", name),
            (role, ""),
        ];
        let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let node = Node { labels, is_worker, is_new: self.now > EPOCH, created: self.now, ..Node::default() };
        self.nodes.entry(name.into()).or_insert(node);
    }

    pub fn remove_node(&mut self, name: &str) {
        self.nodes.remove(name);
        self.pods.retain(|pod| pod.node.as_deref() != Some(name));
    }

    pub fn count_ready(&self, app: &str) -> usize {
        self.pods.iter().filter(|pod| pod.app == app && pod.serves()).count()
    }

    pub fn app(&mut self, name: &str) -> &mut App {
        self.apps.get_mut(name).unwrap()
    }

    /// Runs every second that has passed.
    pub fn catch_up(&mut self) {
        let groups =
            self.cloud.edit(|account| account.scaling.groups.values().map(|group| group.members.clone()).collect::<Vec<_>>());
        for member in groups.iter().flatten().filter(|member| member.serves()) {
            self.add_node(&member.id, "nodes", &member.zone, true);
        }
        while self.now < EPOCH + self.begun.elapsed().as_secs() {
            self.now += 1;
            let now = self.now;
            self.notice_lost_nodes();
            let is_kept =
                |pod: &Pod| self.apps.get(&pod.app).is_some_and(|app| app.has_finalizer) || find_loss(&self.nodes, pod).is_some();
            self.pods.retain(|pod| pod.deleted.is_none_or(|at| now < at + STOP) || is_kept(pod));
            for app in Vec::from_iter(self.apps.values().cloned()) {
                self.control(&app);
                self.schedule(&app);
                self.start(&app);
                self.note_least(&app.name);
            }
        }
    }

    fn notice_lost_nodes(&mut self) {
        for node in self.nodes.values_mut() {
            node.is_down |= node.lost.is_some_and(|lost| self.now >= lost + GRACE);
        }
        for pod in &mut self.pods {
            let Some(lost) = find_loss(&self.nodes, pod) else { continue };
            pod.ready = pod.ready.filter(|_| self.now < lost + GRACE);
            pod.deleted = pod.deleted.or((self.now >= lost + TOLERATION).then_some(self.now));
        }
    }

    /// Its Ready pods on living machines.
    pub fn count_serving(&self, app: &str) -> usize {
        self.pods.iter().filter(|pod| pod.app == app && pod.serves() && find_loss(&self.nodes, pod).is_none()).count()
    }

    fn note_least(&mut self, app: &str) {
        let ready = self.count_serving(app);
        self.least.entry(app.into()).and_modify(|least| *least = ready.min(*least)).or_insert(ready);
    }

    fn create(&mut self, app: &App, name: Option<String>, node: Option<String>) {
        self.uids += 1;
        let name = name.unwrap_or_else(|| format!("{}-x{}", app.name, self.uids));
        let (uid, revision, created) = (self.uids, app.revision, self.now);
        self.pods.push(Pod { app: app.name.clone(), name, node, uid, revision, created, ..Pod::default() });
    }

    fn control(&mut self, app: &App) {
        let own = Vec::from_iter(self.pods.iter().filter(|pod| pod.app == app.name && !pod.is_released).cloned());
        let mut living = Vec::from_iter(own.iter().filter(|pod| pod.deleted.is_none()));
        match app.kind {
            _ if app.is_idle => {}
            Kind::DaemonSet => {
                let lacks = |name: &&String| own.iter().all(|pod| pod.node.as_ref() != Some(*name));
                for node in Vec::from_iter(self.nodes.keys().filter(lacks).cloned()) {
                    self.create(app, None, Some(node));
                }
            }
            Kind::StatefulSet => {
                for name in (0..app.replicas).map(|n| format!("{}-{n}", app.name)) {
                    match own.iter().find(|pod| pod.name == name) {
                        Some(pod) if pod.serves() => continue,
                        Some(_) => break,
                        None => return self.create(app, Some(name), None),
                    }
                }
            }
            Kind::Scalable | Kind::Custom if own.len() > living.len() => {}
            _ => {
                // A rollout adds one pod of the new revision, and removes an old one when that is Ready.
                let is_rolling = living.iter().any(|pod| pod.revision != app.revision);
                let are_ready = living.iter().all(|pod| pod.serves());
                let wanted = app.replicas + usize::from(is_rolling && !(are_ready && living.len() > app.replicas));
                (living.len()..wanted).for_each(|_| self.create(app, None, None));
                living.sort_by_key(|pod| (pod.serves(), pod.revision));
                for surplus in living.iter().take(living.len().saturating_sub(wanted)) {
                    self.pods.iter_mut().filter(|pod| pod.uid == surplus.uid).for_each(|pod| pod.deleted = Some(self.now));
                }
            }
        }
    }

    fn schedule(&mut self, app: &App) {
        while let Some(place) =
            self.pods.iter().position(|pod| pod.app == app.name && pod.node.is_none() && pod.deleted.is_none())
        {
            let on = |name: &String| Vec::from_iter(self.pods.iter().filter(|pod| pod.node.as_ref() == Some(name)));
            let load = |name: &String| {
                on(name).iter().filter(|pod| self.apps.get(&pod.app).is_some_and(|app| app.kind != Kind::DaemonSet)).count()
            };
            let fits = |(name, node): &(&String, &Node)| {
                node.is_worker
                    && !node.is_down
                    && (app.tolerates_cordon || !(node.is_cordoned || node.marks.contains(&Mark::Failed)))
                    && app.selector.as_ref().is_none_or(|(key, value)| node.labels.get(key) == Some(value))
                    && !(app.one_per_node && on(name).iter().any(|pod| pod.app == app.name))
                    && load(name) < self.capacity
            };
            let avoids = |node: &Node| {
                if app.tolerates_cordon { app.prefers_old_nodes && node.is_new } else { node.marks.contains(&Mark::Outdated) }
            };
            let Some((name, _)) = self.nodes.iter().filter(fits).min_by_key(|(name, node)| (avoids(node), load(name))) else {
                return;
            };
            self.pods[place].node = Some(name.clone());
        }
    }

    fn start(&mut self, app: &App) {
        let mounted = self.pods.iter().find(|pod| pod.app == app.name && pod.started.is_some()).and_then(|pod| pod.node.clone());
        for pod in self.pods.iter_mut().filter(|pod| pod.app == app.name && pod.deleted.is_none()) {
            let Some(node) = pod.node.as_ref().and_then(|name| self.nodes.get(name)).filter(|node| node.lost.is_none()) else {
                continue;
            };
            if pod.started.is_none() && (app.claim.is_none() || mounted.is_none() || mounted == pod.node) {
                pod.started = Some(self.now);
            }
            // A pod that has started keeps running, except for that of a DaemonSet, which a machine's upgrade restarts.
            if pod.ready.is_none() || app.kind == Kind::DaemonSet {
                pod.fault = app.fault.filter(|_| node.is_new).or(app.is_broken.then_some(Fault::Pull));
            }
            let Some(ready) = pod.started.map(|at| at + app.start).filter(|at| self.now >= *at) else { continue };
            let works = match pod.fault {
                None => true,
                Some(Fault::Crash) => self.now < ready + 10,
                Some(Fault::Flap) => (self.now - ready) % 30 < 20,
                Some(Fault::Pull | Fault::Unready) => false,
            };
            pod.ready = (works && !node.is_down && self.now >= app.unready_until).then(|| pod.ready.unwrap_or(self.now));
        }
    }

    /// The error is the API's.
    pub fn evict(&mut self, uid: u64, is_deletion: bool) -> Result<(), String> {
        let Some(pod) = self.pods.iter().find(|pod| pod.uid == uid && pod.deleted.is_none()).cloned() else { return Ok(()) };
        if let Some(app) = self.apps.get(&pod.app).filter(|_| !is_deletion) {
            if self.now < app.denied_until {
                return Err("admission webhook \"policy\" denied the request".into());
            }
            if app.has_second_budget {
                return Err("This pod has more than one PodDisruptionBudget".into());
            }
            if pod.serves() && app.budget.is_some_and(|least| self.count_ready(&app.name) <= least) {
                return Err(format!("The disruption budget {} needs more healthy pods", app.name));
            }
        }
        self.pods.iter_mut().filter(|pod| pod.uid == uid).for_each(|pod| pod.deleted = Some(self.now));
        self.removed.push((self.now, pod.node.unwrap_or_default(), pod.app.clone()));
        self.note_least(&pod.app);
        Ok(())
    }

    /// The pods that `kubectl drain` would evict.
    pub fn list_evictable(&self, node: &str) -> Vec<u64> {
        let is_daemon = |pod: &Pod| self.apps.get(&pod.app).is_some_and(|app| app.kind == Kind::DaemonSet);
        self.pods.iter().filter(|pod| pod.node.as_deref() == Some(node) && !is_daemon(pod)).map(|pod| pod.uid).collect()
    }

    pub fn has(&self, uid: u64) -> bool {
        self.pods.iter().any(|pod| pod.uid == uid)
    }
}
