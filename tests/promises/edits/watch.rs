//! Machines that check who logs in, and what must hold of them at every moment.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use kubewright::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes};
use kubewright::change::{Change, Ref};
use kubewright::cli::outside::Outside;
use kubewright::clock::Clock;
use kubewright::cloud::fake::{Call, FakeCloud, Fault};
use kubewright::cluster::Role;
use kubewright::inspect::Query;
use kubewright::pki::{CaPhase, Pki};
use kubewright::recipe::{Fleet, Machine};
use kubewright::run::{Env, OperationError};
use kubewright::store::Location;
use kubewright::task::NodeTask;

use crate::support::world::{KEY, Strict, World};

/// What goes wrong during the first `update --yes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failing {
    Launch,
    Join,
}

pub const NEW_CAS_ONLY: u8 = 4;

/// How far these keys are in the first rotation of the CAs. Machines trust each other while they are at most one step apart.
fn ca_step(pki: &Pki) -> u8 {
    match pki.ca_phase() {
        None if pki.generation() == 1 => 0,
        Some(CaPhase::Add) => 1,
        Some(CaPhase::Promote | CaPhase::Wait) => 2,
        Some(CaPhase::Serve) => 3,
        Some(CaPhase::Retire) | None => NEW_CAS_ONLY,
    }
}

/// The machines as they are, by instance. Nothing here is read from kubewright's state.
#[derive(Clone, Default)]
pub struct Truth {
    /// The login user, and the keys that open it.
    pub logins: BTreeMap<String, (String, BTreeSet<String>)>,
    /// Workers that have joined, with their groups.
    workers: BTreeMap<String, String>,
    cordoned: BTreeSet<String>,
    members: BTreeSet<String>,
    gone: BTreeSet<String>,
    /// The [`ca_step`] of the keys that a machine got last.
    cas: BTreeMap<String, u8>,
    /// The fewest Ready workers that a group may have; the empty name stands for the cluster.
    pub floors: BTreeMap<String, usize>,
    pub failing: Option<Failing>,
    /// Whether a launch or a join was asked for.
    pub has_grown: bool,
    pub violations: BTreeSet<String>,
}

impl Truth {
    pub fn is_live(&self, instance: &str) -> bool {
        !self.gone.contains(instance)
    }

    /// Ready workers of a group, or of the cluster.
    pub fn ready(&self, group: &str) -> usize {
        let ready = self.workers.iter().filter(|(instance, _)| self.is_live(instance) && !self.cordoned.contains(*instance));
        ready.filter(|(_, of)| group.is_empty() || *of == group).count()
    }

    pub fn ca_steps(&self) -> BTreeSet<u8> {
        self.cas.iter().filter(|(instance, _)| self.is_live(instance)).map(|(_, step)| *step).collect()
    }

    fn check(&mut self, after: &str) {
        let steps = self.ca_steps();
        if steps.first().zip(steps.last()).is_some_and(|(first, last)| last - first > 1) {
            self.violations.insert(format!("machines are at the steps {steps:?} of the CAs' rotation after {after}"));
        }
        for (group, floor) in self.floors.clone() {
            let ready = self.ready(&group);
            if ready < floor {
                self.violations.insert(format!("{ready} Ready workers in `{group}` after {after}; {floor} are promised"));
            }
        }
        let live = self.members.iter().filter(|member| self.is_live(member)).count();
        if !self.floors.is_empty() && live * 2 <= self.members.len() {
            self.violations.insert(format!("etcd has {live} of {} members after {after}", self.members.len()));
        }
    }

    /// A task counts against the cluster from its start, and for it from its end.
    fn begin(&mut self, task: NodeTask, machine: &Machine, fleet: &Fleet) {
        if task.cordons() || task.takes_out() || task == NodeTask::Forget {
            self.cordoned.insert(machine.instance.clone());
        }
        let begins_etcd = task == NodeTask::InitEtcd || (task == NodeTask::Init && !fleet.cluster.has_etcd_apart());
        if begins_etcd && !self.members.is_empty() {
            self.violations.insert(format!("{} begins an empty etcd", machine.slot));
        }
        if task == NodeTask::Reset {
            self.gone.insert(machine.instance.clone());
        }
        self.check(&format!("{} {}", task.as_str(), machine.slot));
    }

    fn end(&mut self, task: NodeTask, machine: &Machine, fleet: &Fleet) {
        let (instance, role) = (machine.instance.clone(), fleet.group_of(machine).map(|group| group.role));
        if task.joins() || task == NodeTask::Uncordon {
            self.cordoned.remove(&instance);
            self.gone.remove(&instance);
        }
        if task.joins() || task == NodeTask::RotateCa {
            self.cas.insert(instance.clone(), ca_step(&fleet.pki));
        }
        match task {
            NodeTask::JoinWorker | NodeTask::Label if role == Some(Role::Node) => {
                drop(self.workers.insert(instance, machine.group.clone()))
            }
            NodeTask::RemoveMember => drop(self.members.remove(&instance)),
            NodeTask::Authorize | NodeTask::Prepare => {
                let ssh = &fleet.cluster.ssh;
                let Some((_, keys)) = self.logins.get_mut(&instance) else { return };
                if task == NodeTask::Authorize && machine.host.is_none() {
                    keys.retain(|key| machine.login.keys.iter().all(|old| old.public != *key));
                    keys.insert(bare(&ssh.public_key));
                }
                keys.retain(|key| !key.starts_with("authorized "));
                keys.extend(ssh.authorized_keys.iter().map(|key| format!("authorized {key}")));
            }
            _ if task.joins() && role == Some(fleet.cluster.etcd_role()) => drop(self.members.insert(instance)),
            _ => {}
        }
        self.check(&format!("{} {}", task.as_str(), machine.slot));
    }
}

/// A world whose machines are watched.
pub struct Watched {
    pub world: World,
    pub machines: Machines,
}

#[derive(Clone)]
pub struct Machines {
    pub truth: Arc<Mutex<Truth>>,
    inner: Strict,
    cloud: FakeCloud,
}

/// Type and key of an OpenSSH line.
pub fn bare(line: &str) -> String {
    line.split(' ').take(2).collect::<Vec<_>>().join(" ")
}

impl Watched {
    pub fn new(world: World, truth: Truth) -> Self {
        let machines = Machines { truth: Arc::new(Mutex::new(truth)), inner: world.nodes.clone(), cloud: world.cloud.clone() };
        let truth = Arc::clone(&machines.truth);
        world.cloud.fail_with(move |call: &Call| {
            let mut truth = truth.lock().unwrap();
            match &call.change {
                Some(Change::TerminateInstance { instance: Ref::Known(id) }) => {
                    truth.gone.insert(id.clone());
                    truth.check("a termination");
                }
                Some(Change::RunInstance { .. }) if truth.failing == Some(Failing::Launch) => {
                    return Some(Fault::refused("Unsupported", "The requested configuration is currently not supported."));
                }
                _ => {}
            }
            None
        });
        Self { world, machines }
    }
}

impl Machines {
    /// Whether one of the ways that the fleet knows opens the machine. Hosts let `admin` in with [`KEY`].
    pub fn opens(&self, fleet: &Fleet, machine: &Machine) -> bool {
        let launched = self.cloud.edit(|account| {
            let instance = account.instances.get(&machine.instance)?;
            let image = account.catalogue.images.iter().find(|image| image.id == instance.seen.image)?;
            let user = ["ubuntu", "rocky"].into_iter().find(|user| image.name.to_lowercase().contains(user)).unwrap_or("admin");
            Some((user.to_owned(), BTreeSet::from([bare(&instance.public_key)])))
        });
        let mut truth = self.truth.lock().unwrap();
        let first = || launched.unwrap_or_else(|| ("admin".into(), [bare(KEY)].into()));
        let (user, keys) = truth.logins.entry(machine.instance.clone()).or_insert_with(first);
        let ssh = &fleet.cluster.ssh;
        match &machine.host {
            Some(host) => host.ssh.user == *user && keys.contains(&bare(&ssh.public_key)),
            None => {
                let users = fleet.users(machine);
                let mut offered = machine.login.keys.iter().cloned().chain([ssh.key()]);
                users.contains(user) && offered.any(|key| keys.contains(&key.public))
            }
        }
    }

    /// Logs in to a machine, through its bastion.
    async fn enter(&self, slot: &str, fleet: &Fleet) -> Result<(), NodeError> {
        let Some(machine) = fleet.machines.get(slot) else { return Ok(()) };
        let is_live = |machine: &Machine| machine.host.is_some() || self.truth.lock().unwrap().is_live(&machine.instance);
        match fleet.bastion_of(machine).into_iter().chain([machine]).find(|hop| !is_live(hop) || !self.opens(fleet, hop)) {
            Some(hop) => Err(NodeError { here: true, ..failure(slot, &format!("{} does not let the user in", hop.slot)) }),
            None => Ok(()),
        }
    }
}

fn failure(slot: &str, cause: &str) -> NodeError {
    NodeError { retryable: false, ..NodeError::lost(slot, "", "ssh".into(), cause.into(), 0) }
}

#[async_trait]
impl Nodes for Machines {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.enter(slot, &fleet).await?;
        self.inner.write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        let machine = fleet.machines.get(slot).ok_or_else(|| failure(slot, "there is no machine in this slot"))?;
        if task.is_on_machine() {
            self.enter(slot, &fleet).await?;
        }
        if let Some(asked) = fleet.ready_control_planes.iter().find(|other| *other != slot).filter(|_| !task.asks_nobody()) {
            self.enter(asked, &fleet).await?;
        }
        {
            let mut truth = self.truth.lock().unwrap();
            truth.has_grown |= task.joins();
            if task.joins() && truth.failing == Some(Failing::Join) {
                return Err(failure(slot, "the join fails"));
            }
            truth.begin(task, machine, &fleet);
        }
        self.inner.run(task, slot, Arc::clone(&fleet), events).await?;
        self.truth.lock().unwrap().end(task, machine, &fleet);
        Ok(())
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.enter(slot, &fleet).await?;
        self.inner.etcd(work, slot, fleet, events).await
    }
}

#[async_trait]
impl NodeReader for Machines {
    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.enter(slot, &fleet).await?;
        self.inner.ask(query, slot, fleet).await
    }
}

#[async_trait]
impl Outside for Watched {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let machines = self.machines.clone();
        Ok(Env { make_nodes: Arc::new(move |_, _| Arc::new(machines.clone())), ..self.world.env(state, command).await? })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.world.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.world.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.world.variable(name)
    }

    async fn interrupted(&self) {
        self.world.interrupted().await;
    }
}
