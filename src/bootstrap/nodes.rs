//! The real [`Nodes`]: finds out how to reach a machine, and runs a task's steps on it.

mod bastions;
mod bundles;
mod control;
mod lines;
mod logins;
mod proxy_command;
mod questions;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::OnceCell;

use self::lines::Lines;
pub(super) use self::lines::{DIRECT_WORKERS, INDIRECT_WORKERS};
use super::console::Watch;
use super::failure::Failure;
use super::line::Line;
use super::run::Run;
use super::ssh::{Address, Known, Limits, SshError, Target, usable};
use super::{Barred, Consoles, EtcdWork, Events, NodeError, NodeEvent, NodeReader, Nodes, Permission, UNPINNED};
use crate::clock::{Clock, Ids};
use crate::cluster::{HostKeys, Role, Ssh, SshAddress};
use crate::inspect::{Query, Write};
use crate::recipe::bundle::Bundle;
use crate::recipe::kubeadm::Place;
use crate::recipe::{Fleet, Machine, steps_of};
use crate::secret::Secret;
use crate::task::NodeTask;

/// Connections to a control plane that is asked on behalf of others: each carries one call at a time, and every join asks for a token, labels
/// and the Node's state. Through a bastion there is one, because its sshd limits the logins that are under way.
const TO_CONTROL_PLANE: usize = 4;
/// For an agent to say which keys it has: it may ask its owner first.
const AGENT_LIMIT: Duration = Duration::from_secs(20);

/// Carries tasks out over SSH. One value serves one run of kubewright.
pub struct SshNodes {
    consoles: Watch,
    pub(super) clock: Arc<dyn Clock>,
    ids: Arc<dyn Ids>,
    limits: Limits,
    passphrase: Option<Secret>,
    allowed_proxy: String,
    /// On the runner, its key. It reaches every machine at its private address, without a bastion or a proxy command.
    runner_key: Option<PathBuf>,
    /// Resolves hosts as `ssh` would; `None`: they are taken as the spec has them.
    openssh: Option<super::ssh::OpenSsh>,
    permission: Option<Permission>,
    /// Owner of the nodes' fences.
    pub(super) run: String,
    lines: Lines,
    host_keys: Mutex<BTreeMap<String, Vec<String>>>,
    /// Where bastions answer, by public and private address.
    doors: Mutex<BTreeMap<(String, String), Address>>,
    /// For a list of bastions, the index of the one that has answered.
    bastions: Mutex<BTreeMap<Vec<String>, Arc<OnceCell<usize>>>>,
    learning: tokio::sync::Mutex<()>,
    /// Counts the tasks that ask a control plane.
    asked: AtomicUsize,
    /// The instances whose last connection has failed.
    unreached: Mutex<BTreeSet<String>>,
    /// By folder.
    bundles: Mutex<BTreeMap<PathBuf, Arc<OnceCell<Arc<Bundle>>>>>,
}

impl SshNodes {
    /// Takes the passphrase of key files from `KUBEWRIGHT_SSH_PASSPHRASE`.
    pub fn new(consoles: Arc<dyn Consoles>, clock: Arc<dyn Clock>, ids: Arc<dyn Ids>) -> Self {
        let run = ids.fresh();
        Self {
            consoles: Watch::new(consoles, clock.clone()),
            clock,
            ids,
            limits: Limits::default(),
            passphrase: std::env::var("KUBEWRIGHT_SSH_PASSPHRASE").ok().filter(|phrase| !phrase.is_empty()).map(Secret::new),
            allowed_proxy: std::env::var(proxy_command::ALLOW).unwrap_or_default(),
            runner_key: std::env::var_os(crate::cluster::runner::KEY_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from),
            permission: None,
            openssh: None,
            run,
            lines: Lines::default(),
            host_keys: Mutex::default(),
            doors: Mutex::default(),
            bastions: Mutex::default(),
            learning: tokio::sync::Mutex::default(),
            asked: AtomicUsize::new(0),
            unreached: Mutex::default(),
            bundles: Mutex::default(),
        }
    }

    /// Other time limits of connections.
    pub fn with_limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// Follows the configuration of OpenSSH's client for hosts.
    pub fn with_openssh(self, openssh: super::ssh::OpenSsh) -> Self {
        Self { openssh: Some(openssh), ..self }
    }

    /// Asks before each script that may change a machine.
    pub fn with_permission(self, permission: Option<Permission>) -> Self {
        Self { permission, ..self }
    }

    /// The line to a machine; learns its host keys first where they are not known.
    pub(super) async fn line(&self, fleet: &Fleet, machine: &Machine, events: &Events) -> Result<Arc<Line>, Failure> {
        self.nth_line(fleet, machine, events, 0).await
    }

    async fn nth_line(&self, fleet: &Fleet, machine: &Machine, events: &Events, nth: usize) -> Result<Arc<Line>, Failure> {
        let place = (machine.instance.clone(), nth);
        if let Some(line) = self.lines.find(&place) {
            return Ok(line);
        }
        let is_worker = !fleet.group_of(machine).is_some_and(|group| group.role.has_static_pods());
        let build_line = |target: Target| {
            let permits = is_worker.then(|| self.lines.choose_permits(&target));
            let line = Line::new(target, self.limits, self.clock.clone(), permits);
            line.with_permission(self.permission.clone()).slower(fleet.cluster.timeout_factor)
        };
        if let Some(host) = &machine.host {
            let target = self.host_target(host, &fleet.cluster.ssh).await.map_err(|cause| Failure::at("ssh", cause))?;
            return Ok(self.lines.share(place, build_line(target)));
        }
        let group = fleet.group_of(machine).ok_or_else(|| Failure::plain(format!("no instance group `{}`", machine.group)))?;
        let bastion = self.choose_bastion(fleet, machine).await;
        let mut target = self.target(fleet, machine, bastion.is_some(), events, true).await?;
        if let Some(bastion) = bastion {
            let mut jump = self.target(fleet, bastion, false, events, false).await?;
            if matches!(jump.known, Known::FirstUse) {
                jump.known = Known::Keys(self.first_use(bastion, &jump, events).await?);
            }
            if group.role == Role::Runner {
                // It has no agent of Session Manager.
                target.fallback.proxy.clear();
            }
            target.through = Some(Box::new(jump));
        }
        let line = build_line(target);
        if fleet.cluster.ssh.host_keys == HostKeys::TrustOnFirstUse && machine.host_keys.is_empty() {
            let key = line.host_key(&|text| events(NodeEvent::Waiting(text))).await?;
            locked(&self.host_keys).insert(machine.instance.clone(), vec![key.clone()]);
            events(NodeEvent::HostKeys(vec![key]));
        }
        Ok(self.lines.share(place, line))
    }

    async fn target(
        &self,
        fleet: &Fleet,
        machine: &Machine,
        private: bool,
        events: &Events,
        own: bool,
    ) -> Result<Target, Failure> {
        let ssh = &fleet.cluster.ssh;
        let group = fleet.group_of(machine).ok_or_else(|| Failure::plain(format!("no instance group `{}`", machine.group)))?;
        let address = match &machine.public_address {
            _ if self.runner_key.is_some() => machine.private_address.as_str().into(),
            Some(public) if group.role == Role::Bastion => self.door(public, &machine.private_address),
            Some(public) if ssh.address == SshAddress::Public && !private => public.as_str().into(),
            _ => machine.private_address.as_str().into(),
        };
        let known = self.known(fleet, machine, events, own).await?;
        let (user, login, fallback) = self.instance_logins(&machine.login, fleet.users(machine), ssh);
        let target = Target { address, port: ssh.port, user, login, known, fallback, through: None };
        Ok(self.add_proxy(target, &fleet.cluster, &machine.instance)?)
    }

    /// A bastion is reached from anywhere at its public address, and through a VPN perhaps only at the private one.
    fn door(&self, public: &str, private: &str) -> Address {
        let (public, private) = (public.to_owned(), private.to_owned());
        let other = Some(private.clone()).filter(|address| !address.is_empty());
        let address = Address::new(public.clone(), other);
        locked(&self.doors).entry((public, private)).or_insert(address).clone()
    }

    async fn known(&self, fleet: &Fleet, machine: &Machine, events: &Events, own: bool) -> Result<Known, Failure> {
        // Many tasks need the same bastion's keys at once: one asks.
        let _one_at_a_time = match own {
            true => None,
            false => Some(self.learning.lock().await),
        };
        let learnt = locked(&self.host_keys).get(&machine.instance).cloned();
        let pinned = Some(machine.host_keys.clone()).filter(|keys| !keys.is_empty()).or(learnt);
        match (pinned, fleet.cluster.ssh.host_keys) {
            (Some(keys), _) => Ok(Known::Keys(keys)),
            (None, HostKeys::TrustOnFirstUse) => Ok(Known::FirstUse),
            (None, HostKeys::Console) => {
                let waiting = |text| events(NodeEvent::Waiting(text));
                let machine_type =
                    fleet.group_of(machine).and_then(|group| group.launch()).map_or("", |launch| launch.machine_type.as_str());
                let keys = self.consoles.host_keys(&machine.instance, machine_type, &waiting).await;
                let keys = keys.map_err(|error| Failure::at("host-keys", error))?;
                locked(&self.host_keys).insert(machine.instance.clone(), keys.clone());
                // Those of a bastion are recorded when it is prepared itself.
                if own {
                    events(NodeEvent::HostKeys(keys.clone()));
                }
                Ok(Known::Keys(keys))
            }
        }
    }

    /// Believes the first key of a bastion, once per run: everything after it is pinned.
    async fn first_use(&self, bastion: &Machine, target: &Target, events: &Events) -> Result<Vec<String>, Failure> {
        let _one_at_a_time = self.learning.lock().await;
        if let Some(keys) = locked(&self.host_keys).get(&bastion.instance) {
            return Ok(keys.clone());
        }
        let line = Line::new(target.clone(), self.limits, self.clock.clone(), None);
        let keys = vec![line.host_key(&|text| events(NodeEvent::Waiting(text))).await?];
        locked(&self.host_keys).insert(bastion.instance.clone(), keys.clone());
        Ok(keys)
    }

    async fn attempt(&self, task: NodeTask, machine: &Machine, fleet: &Fleet, events: &Events) -> Result<(), Failure> {
        let group = fleet.group_of(machine).ok_or_else(|| Failure::plain(format!("no instance group `{}`", machine.group)))?;
        let place = Place { cluster: &fleet.cluster, group, machine };
        let bundle = async {
            match task.installs() && group.role.has_kubelet() {
                // `Init` installs the pod network.
                true => self.bundle(task, fleet, machine, events).await,
                false => Ok(None),
            }
        };
        let others = fleet.ready_control_planes.iter().any(|slot| *slot != machine.slot);
        let line = async {
            match task {
                _ if task.is_about_machine() => Ok(None),
                _ if matches!(task, NodeTask::Maintain | NodeTask::BeforeLeave) || task.points() => {
                    self.near(fleet, machine, events).await.map(Some)
                }
                _ => self.line(fleet, machine, events).await.map(Some),
            }
        };
        // The bundle is read while the machine boots.
        let (bundle, line) = tokio::try_join!(bundle, line)?;
        let control = match task {
            _ if task.asks_nobody() => None,
            _ if !group.role.joins() && task.is_on_machine() => None,
            _ if task.asks_own_api_server() && group.role.serves_api() => None,
            // The only one drains itself, and is asked about itself while it is upgraded.
            _ if !others && task.comes_back() && group.role.serves_api() => {
                Some((machine, self.line(fleet, machine, events).await?))
            }
            _ => Some(self.control(fleet, machine).await?),
        };
        let serving = fleet.ready_control_planes.iter().filter_map(|slot| fleet.machines.get(slot));
        let mut run = Run {
            clock: &*self.clock,
            ids: &*self.ids,
            run: &self.run,
            pki: &fleet.pki,
            place,
            line: line.as_deref(),
            control: control.as_ref().map(|(machine, line)| (*machine, &**line)),
            bundle: bundle.as_deref(),
            members: serving.chain([machine]).map(|machine| machine.private_address.as_str()).collect(),
            events,
            take: true,
        };
        let steps = steps_of(task, fleet, place, bundle.as_deref());
        let result = tokio::select! {
            biased;
            result = run.task(task, steps.map_err(Failure::plain)?) => result,
            // The journal lets the task continue where it was.
            lost = self.await_loss(fleet, machine, control.as_ref()) => {
                events(NodeEvent::Warning(format!("{lost} no longer answers, so another machine takes over its part")));
                return Box::pin(self.attempt(task, machine, fleet, events)).await;
            }
        };
        // A new runtime has no images yet, and those of a trial are in another bundle.
        if result.is_ok() && machine.trial.is_some() && matches!(task, NodeTask::Prepare | NodeTask::ChangeRuntime) {
            return Box::pin(self.attempt(NodeTask::FetchTrial, machine, fleet, events)).await;
        }
        result
    }
}

#[async_trait]
impl Nodes for SshNodes {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.work_on_etcd(work, slot, &fleet, &events).await
    }

    async fn write(&self, write: Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.answer(&fleet, slot, |machine| questions::script_write(write, machine, &fleet)).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        let begun = self.clock.now();
        let result = match fleet.machines.get(slot) {
            Some(machine) => self.attempt(task, machine, &fleet, &events).await,
            None => Err(Failure::plain(format!("there is no machine in slot {slot}"))),
        };
        let seconds = u64::try_from(self.clock.now().duration_since(begun).as_secs()).unwrap_or_default();
        result.map_err(|failure| {
            let address = fleet.machines.get(slot).map(|machine| machine.private_address.clone()).unwrap_or_default();
            failure.into_error(task, slot, address, seconds)
        })
    }
}

#[async_trait]
impl NodeReader for SshNodes {
    fn was_unreachable(&self, machine: &Machine) -> bool {
        self.unreached.lock().unwrap_or_else(PoisonError::into_inner).contains(&machine.instance)
    }

    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.answer(&fleet, slot, |machine| questions::script_query(query, machine, &fleet)).await
    }

    async fn barred(&self, ssh: &Ssh) -> Option<Barred> {
        // The spec's key and proxy command are the operator's.
        if self.runner_key.is_some() {
            return None;
        }
        if let Some(Err(error)) = ssh.proxy_command.as_ref().map(|command| self.check_proxy(command)) {
            return Some(Barred { only_new: false, cause: error.to_string() });
        }
        let (login, public_key) = (self.login(&ssh.key()), ssh.public_key.clone());
        let tried = tokio::task::spawn_blocking(move || usable(&login, &public_key));
        let error = tokio::select! {
            tried = tried => tried.ok()?.err()?,
            () = self.clock.wait(AGENT_LIMIT) => SshError::NoAgent { detail: format!("it has not answered for {AGENT_LIMIT:?}") },
        };
        Some(Barred { only_new: matches!(error, SshError::OtherPair { .. }), cause: error.to_string() })
    }

    async fn login_to(&self, slot: &str, fleet: Arc<Fleet>) -> Result<Target, String> {
        let machine = fleet.machines.get(slot).ok_or("there is no such machine")?;
        self.known_line(&fleet, machine, &silent()).await.map(|line| line.target.clone()).map_err(|failure| failure.cause)
    }

    fn reached_at(&self, bastion: &Machine) -> String {
        match &bastion.public_address {
            Some(public) => self.door(public, &bastion.private_address).to_string(),
            None => bastion.private_address.clone(),
        }
    }
}

impl From<SshError> for Failure {
    fn from(error: SshError) -> Self {
        if let SshError::Unpinned { line, .. } = &error {
            return Self { stderr: vec![crate::clean::line(line)], ..Self::at(UNPINNED, error.to_string()) };
        }
        if let SshError::HostKey { key, .. } = &error {
            return Self { stderr: vec![crate::clean::line(key)], ..Self::at(super::OTHER_KEY, error.to_string()) };
        }
        if let SshError::Oversized { .. } = &error {
            return Self::at(super::OVERSIZED, error.to_string());
        }
        Self { retryable: error.is_retryable(), here: error.is_here(), ..Self::at("ssh", error.to_string()) }
    }
}

fn silent() -> Events {
    Arc::new(|_| {})
}

fn locked<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
