//! What every operation starts from: the store, the account, the registered cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::Mutex;

use super::guard::{self, GuardedNodes};
use crate::apply::{Edit, NodeInputs, Record, addresses, fleet_of};
use crate::bootstrap::{Connection, Consoles, Nodes, Permission};
use crate::clock::{Clock, Ids};
use crate::cloud::none::NoAccount;
use crate::cloud::{Cloud, CloudError};
use crate::cluster::Platform;
use crate::diagnostic::Diagnostic;
use crate::observed::{Account, Instance};
use crate::recorded::{Origin, Run, State};
use crate::run::{Here, OperationError, Resolver};
use crate::store::{ClusterStore, Held, Hold, Objects, Owner, Recorder, StoreError, clusters};

/// Opens the account in a region; `None`: the region of the environment.
pub type Connect = Arc<dyn Fn(Option<String>) -> BoxFuture<'static, Result<Arc<dyn Cloud>, CloudError>> + Send + Sync>;

/// Makes the SSH side of a run over an account; a run without a lock needs no permission, as it changes nothing.
pub type MakeNodes = Arc<dyn Fn(Arc<dyn Cloud>, Option<Permission>) -> Arc<dyn Nodes> + Send + Sync>;

/// Accounts that a command has opened, by region.
pub type Accounts = Arc<Mutex<BTreeMap<Option<String>, (Arc<dyn Cloud>, Account)>>>;

/// What a command does about a lock that another run holds.
#[derive(Clone)]
pub struct LockOptions {
    /// How long it waits for a holder that lives.
    pub wait: Duration,
    /// Receives one line for each wait, each takeover and each warning about the store.
    pub report: Arc<dyn Fn(&str) + Send + Sync>,
}

impl Default for LockOptions {
    /// Does not wait, and reports nothing.
    fn default() -> Self {
        Self { wait: Duration::ZERO, report: Arc::new(|_| {}) }
    }
}

/// The world that an operation works in.
#[derive(Clone)]
pub struct Env {
    pub objects: Arc<dyn Objects>,
    /// For [`Env::account_in`].
    pub connect: Connect,
    pub accounts: Accounts,
    /// Makes the SSH side of a run; it reads console output through the account.
    pub make_nodes: MakeNodes,
    pub resolver: Arc<dyn Resolver>,
    pub web: Arc<dyn super::web::Web>,
    pub clock: Arc<dyn Clock>,
    pub ids: Arc<dyn Ids>,
    /// `user@host`
    pub by: String,
    pub host: String,
    pub pid: u32,
    /// Whether a process of this host exists; `None`: it cannot be known.
    pub process_exists: fn(u32) -> Option<bool>,
    /// The command line, for the lock; it never holds a secret.
    pub command: String,
    /// Decides during which unfinished operations the command may run.
    pub kind: super::CommandKind,
    /// How long an object may be missing from a listing after it was made.
    pub settle: Duration,
    /// Machines worked on at the same time.
    pub node_limit: usize,
    /// Tests refuse a plan that has lost a dependency. For a user that may be harmless, so it is only logged.
    pub refuses_lost_dependencies: bool,
    pub lock: LockOptions,
    /// The lock under which this run changes anything.
    pub hold: Option<Hold>,
    /// Where the files of specs are with whoever runs this.
    pub here: Here,
}

impl Env {
    pub fn store(&self, cluster: &str) -> Result<ClusterStore, OperationError> {
        let mut store =
            ClusterStore::new(Arc::clone(&self.objects), cluster, Arc::clone(&self.clock), Arc::clone(&self.ids), &self.by)?;
        if let Some(hold) = &self.hold {
            hold.watch(&mut store);
        }
        Ok(store)
    }

    /// The SSH side of this run: machines are touched only while the lock is held.
    pub fn nodes(&self, cloud: Arc<dyn Cloud>) -> Arc<dyn Nodes> {
        match &self.hold {
            Some(hold) => GuardedNodes::by((self.make_nodes)(cloud, Some(guard::permission(hold.clone()))), hold.clone()),
            None => (self.make_nodes)(cloud, None),
        }
    }

    /// The recorded machines, at the addresses that these instances have now.
    pub fn reach(&self, cloud: Arc<dyn Cloud>, state: &State, inputs: &NodeInputs, instances: &[Instance]) -> Connection {
        let fleet = Arc::new(fleet_of(state, inputs, &addresses(state, instances)));
        Connection { nodes: self.nodes(cloud), fleet, clock: Arc::clone(&self.clock) }
    }

    /// The recorded hosts, which need no account.
    pub fn reach_hosts(&self, state: &State, inputs: &NodeInputs) -> Connection {
        self.reach(Arc::new(NoAccount), state, inputs, &[])
    }

    /// The account that a cluster on this platform has in `region`. Hosts have none.
    pub async fn account_of(&self, platform: &Platform, region: &str) -> Result<(Arc<dyn Cloud>, Account), CloudError> {
        match platform {
            Platform::Ec2(_) => self.account_in(Some(region.to_owned())).await,
            Platform::Hosts => Ok((Arc::new(NoAccount), Account::default())),
        }
    }

    /// The account in a region; `None`: the region of the environment. Each is opened once.
    pub async fn account_in(&self, region: Option<String>) -> Result<(Arc<dyn Cloud>, Account), CloudError> {
        let mut known = self.accounts.lock().await;
        if let Some((cloud, account)) = known.get(&region) {
            return Ok((Arc::clone(cloud), account.clone()));
        }
        let cloud = (self.connect)(region.clone()).await?;
        let account = cloud.account().await?;
        known.insert(region, (Arc::clone(&cloud), account.clone()));
        Ok((cloud, account))
    }

    pub fn owner(&self) -> Owner {
        Owner {
            by: self.by.clone(),
            host: self.host.clone(),
            pid: self.pid,
            command: self.command.clone(),
            started: self.clock.now(),
        }
    }

    /// A run that begins now, as the state keeps it.
    pub fn begin(&self, actions_total: u32) -> Run {
        let (by, command, started) = (self.by.clone(), self.command.clone(), self.clock.now().to_string());
        Run { by, command, started, finished: false, actions_done: None, actions_total }
    }

    /// A revision that this run stores now.
    pub fn origin(&self, revision: u32) -> Origin {
        Origin { revision, at: self.clock.now(), by: self.by.clone(), command: self.command.clone() }
    }

    /// The cluster that is meant: the given name, or the only one of the store.
    pub async fn name(&self, given: Option<&str>) -> Result<String, OperationError> {
        if let Some(name) = given {
            return Ok(name.to_owned());
        }
        let mut known = self.without_moved(clusters(self.objects.as_ref()).await?).await;
        match (known.pop(), known.is_empty()) {
            (Some(only), true) => Ok(only),
            (None, _) => Err(OperationError::NoClusters { location: self.objects.location() }),
            (Some(last), false) => {
                known.push(last);
                Err(OperationError::WhichCluster { known })
            }
        }
    }

    /// If all have moved they stay, so that the error says where to.
    async fn without_moved(&self, names: Vec<String>) -> Vec<String> {
        let mut here = vec![];
        for name in names.iter().filter(|_| names.len() > 1) {
            let Ok(store) = self.store(name) else { continue };
            if !store.load().await.is_err_and(|error| error.moved_to().is_some()) {
                here.push(name.clone());
            }
        }
        if here.is_empty() { names } else { here }
    }

    /// State of a registered cluster; an unknown name says which exist.
    pub async fn held(&self, name: &str) -> Result<(ClusterStore, Held), OperationError> {
        let store = self.store(name)?;
        match store.load().await? {
            Some(held) => Ok((store, held)),
            None => Err(self.unknown(name).await?),
        }
    }

    pub async fn unknown(&self, name: &str) -> Result<OperationError, OperationError> {
        let known = clusters(self.objects.as_ref()).await?;
        Ok(OperationError::UnknownCluster { name: name.to_owned(), location: self.objects.location(), known })
    }

    /// The error for a cluster of which only old revisions are left, so that `recover` is not suggested.
    pub async fn nowhere(&self, name: &str) -> Result<OperationError, OperationError> {
        let mut error = self.unknown(name).await?;
        if let OperationError::UnknownCluster { known, .. } = &mut error {
            known.retain(|other| other != name);
        }
        Ok(error)
    }

    /// The account of a registered cluster; credentials of another one are refused before anything is read.
    pub async fn cloud_of(&self, state: &State) -> Result<Arc<dyn Cloud>, OperationError> {
        let (cloud, account) = self.account_of(&state.model.platform, &state.region).await?;
        same_account(state, &account)?;
        Ok(cloud)
    }
}

/// Console output through the account.
pub struct CloudConsoles(pub Arc<dyn Cloud>);

#[async_trait::async_trait]
impl Consoles for CloudConsoles {
    async fn console(&self, instance: &str) -> Result<Option<String>, String> {
        self.0.console_output(instance).await.map_err(|error| error.to_string())
    }

    async fn is_late(&self, machine_type: &str) -> bool {
        let known = self.0.machine_types(&[machine_type.to_owned()]).await.unwrap_or_default();
        known.iter().any(|known| known.hypervisor.as_deref() == Some("xen"))
    }
}

pub fn same_account(state: &State, account: &Account) -> Result<(), OperationError> {
    if state.account == account.id && state.partition == account.partition {
        return Ok(());
    }
    Err(OperationError::OtherAccount {
        cluster: state.cluster.clone(),
        expected: state.account.clone(),
        found: account.id.clone(),
        arn: account.arn.clone(),
    })
}

fn unkept(error: &StoreError) -> Diagnostic {
    Diagnostic::new(error.what()).rows(error.rows()).maybe_next(error.next())
}

#[async_trait::async_trait]
impl Record for Recorder {
    fn state(&self) -> Arc<State> {
        Recorder::state(self)
    }

    async fn update(&self, edit: Edit) -> Result<(), Diagnostic> {
        Recorder::record(self, edit).await.map_err(|error| unkept(&error))
    }

    async fn flush(&self) -> Result<(), Diagnostic> {
        Recorder::flush(self).await.map_err(|error| unkept(&error))
    }
}
