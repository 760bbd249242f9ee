//! A line to one machine that mends itself: waits while the machine boots, opens the connection again when it was lost.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use tokio::sync::{Mutex, Notify, OwnedSemaphorePermit, Semaphore};

use super::spares::Spares;
use super::ssh::{AGENT_NOT_CONNECTED, Call, Connection, Heard, Limits, Output, SshError, Stdin, Target};
use super::{Permission, Refusal};
use crate::clock::Clock;

/// How long a machine may take to let us in.
pub(super) const BOOT_LIMIT: Duration = Duration::from_secs(600);
const DOWN_AFTER: Duration = Duration::from_secs(20);
/// How long a login may take while the machine's SSM agent is not connected. An agent that was denied once sleeps for up to 30 minutes.
const AGENT_LIMIT: Duration = Duration::from_secs(35 * 60);
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Runs the script on its stdin as root, or as the login user where `sudo -n` is refused (the facts script then says so).
pub(super) const PROBE: &str =
    "if [ \"$(id -u)\" -ne 0 ] && sudo -n true; then exec sudo -n /bin/sh -s; else exec /bin/sh -s; fi";
/// Runs the script on its stdin as root.
pub(super) const ROOT: &str = "if [ \"$(id -u)\" = 0 ]; then exec /bin/sh -s; else exec sudo -n /bin/sh -s; fi";
/// Unpacks the tar stream on its stdin into the folder where a bundle arrives, without what an upload left there that was cut off (if that still
/// writes, its files are replaced one by one); in large pieces, since tar would write 10 KiB at a time.
pub(super) const UNPACK: &str = "if [ \"$(id -u)\" = 0 ]; then s=; else s='sudo -n'; fi; exec $s /bin/sh -c '\
     d=/var/lib/kubewright/bundle/incoming; rm -rf $d; mkdir -p $d && \
     exec tar --extract --blocking-factor=512 --file=- --directory=$d --no-same-owner'";

/// Unpacks the tar stream on its stdin into the folder where parts of a snapshot arrive.
pub(super) const RECEIVE: &str = "set -e; umask 077; d=/var/lib/kubewright/etcd/incoming; \
     if [ \"$(id -u)\" = 0 ]; then s=; else s='sudo -n'; fi; \
     $s mkdir -p -m 0700 $d; exec $s tar --extract --file=- --directory=$d --no-same-owner --overwrite";

/// Told what is being waited for.
pub(super) type Waiting<'a> = &'a (dyn Fn(String) + Send + Sync);

pub(super) struct Line {
    pub target: Target,
    /// Told of each failed connection, once the machine has not answered for [`DOWN_AFTER`].
    pub unreachable: Notify,
    limits: Limits,
    clock: Arc<dyn Clock>,
    /// Bounds the connections to workers.
    permits: Option<Arc<Semaphore>>,
    permission: Option<Permission>,
    /// Multiplies every time limit.
    factor: u32,
    open: Mutex<Option<Open>>,
    spares: Spares,
}

#[derive(Clone)]
struct Open {
    connection: Arc<Connection>,
    _permit: Option<Arc<OwnedSemaphorePermit>>,
}

impl Line {
    pub fn new(target: Target, limits: Limits, clock: Arc<dyn Clock>, permits: Option<Arc<Semaphore>>) -> Self {
        let (open, spares, unreachable) = Default::default();
        Self { target, limits, clock, permits, permission: None, factor: 1, open, spares, unreachable }
    }

    /// For a machine that is so many times slower.
    pub fn slower(self, factor: u32) -> Self {
        Self { limits: self.limits.times(factor), factor, ..self }
    }

    /// Asks before each command, but for [`PROBE`], which changes nothing.
    pub fn with_permission(self, permission: Option<Permission>) -> Self {
        Self { permission, ..self }
    }

    pub fn needs_permit(&self) -> bool {
        self.permits.is_some()
    }

    /// The machine's host key, once connected.
    pub async fn host_key(&self, waiting: Waiting<'_>) -> Result<String, SshError> {
        Ok(self.connection(waiting).await?.connection.host_key().to_string())
    }

    /// Logs in on a new connection with this public key alone.
    pub async fn prove(&self, public_key: &str) -> Result<(), SshError> {
        Connection::open(self.target.only_with(public_key), self.limits).await.map(drop)
    }

    /// One attempt to connect, without waiting for a machine that boots.
    pub async fn try_open(&self) -> Result<(), SshError> {
        let mut slot = self.open.lock().await;
        if slot.as_ref().is_none_or(|open| !open.connection.is_open()) {
            *slot = None;
            let permit = self.permit().await;
            let connection = Arc::new(Connection::open(self.target.clone(), self.limits).await?);
            *slot = Some(Open { connection, _permit: permit });
        }
        Ok(())
    }

    async fn permit(&self) -> Option<Arc<OwnedSemaphorePermit>> {
        match &self.permits {
            Some(permits) => permits.clone().acquire_owned().await.ok().map(Arc::new),
            None => None,
        }
    }

    /// One attempt at a command. A lost connection is an error here: only the caller knows whether to repeat.
    pub async fn call(&self, call: Call, waiting: Waiting<'_>) -> Result<Output, SshError> {
        let open = self.connection(waiting).await?;
        self.call_on(&open.connection, call).await
    }

    /// From now on, [`Self::call_beside`] may open further connections. Each costs a login, so short runs keep to one.
    pub fn allow_spares(&self) {
        if !self.needs_permit() {
            self.spares.allow();
        }
    }

    /// As [`Self::call`], for a command that need not wait for earlier ones. A connection runs one command at a time.
    pub async fn call_beside(&self, call: Call, waiting: Waiting<'_>) -> Result<Output, SshError> {
        let is_busy = self.open.lock().await.as_ref().is_some_and(|open| Arc::strong_count(&open.connection) > 1);
        if is_busy && let Some(spare) = self.spares.borrow(|| Connection::open(self.target.clone(), self.limits)).await {
            let output = self.call_on(&spare.connection, call).await;
            self.spares.give_back(spare);
            return output;
        }
        self.call(call, waiting).await
    }

    /// It asks for permission after the wait for the machine, not before it.
    async fn call_on(&self, connection: &Connection, call: Call) -> Result<Output, SshError> {
        if let Some(permission) = self.permission.as_ref().filter(|_| call.command != PROBE) {
            permission().await.map_err(|Refusal { cause, retryable }| SshError::NotAllowed { cause, retryable })?;
        }
        connection.call(Call { limit: call.limit.saturating_mul(self.factor), ..call }).await
    }

    /// Runs a script that may be repeated, again after a lost connection.
    pub async fn script(
        &self,
        command: &'static str,
        script: &str,
        limit: Duration,
        waiting: Waiting<'_>,
    ) -> Result<Output, SshError> {
        self.told_script(command, script, limit, waiting, None).await
    }

    /// Runs a repeatable script, again after a lost connection, and passes the stderr of each attempt to `heard`.
    pub async fn told_script(
        &self,
        command: &'static str,
        script: &str,
        limit: Duration,
        waiting: Waiting<'_>,
        heard: Option<Heard>,
    ) -> Result<Output, SshError> {
        let deadline = self.after(BOOT_LIMIT);
        loop {
            let stdin = Stdin::Bytes(script.as_bytes().to_vec());
            match self.call(Call { command, stdin, limit, heard: heard.clone() }, waiting).await {
                Err(error @ SshError::Lost { .. }) if self.clock.now() < deadline => {
                    waiting(format!("{error}; connecting again"));
                    self.clock.wait(FIRST_PAUSE).await;
                }
                other => return other,
            }
        }
    }

    /// Gives the connection up; the next call opens a new one.
    pub async fn close(&self) {
        *self.open.lock().await = None;
        self.spares.close_idle();
    }

    async fn connection(&self, waiting: Waiting<'_>) -> Result<Open, SshError> {
        let mut slot = self.open.lock().await;
        if let Some(open) = slot.as_ref().filter(|open| open.connection.is_open()) {
            return Ok(open.clone());
        }
        // The permit of a connection that was lost goes back first, or the last one would be waited for forever.
        *slot = None;
        let permit = self.permit().await;
        let (of_boot, of_agent) = (self.after(BOOT_LIMIT), self.after(AGENT_LIMIT));
        let deadline = |error: &SshError| if error.to_string().contains(AGENT_NOT_CONNECTED) { of_agent } else { of_boot };
        let (mut pause, down_at) = (FIRST_PAUSE, self.after(DOWN_AFTER));
        loop {
            match Connection::open(self.target.clone(), self.limits).await {
                Ok(connection) => {
                    let open = Open { connection: Arc::new(connection), _permit: permit };
                    *slot = Some(open.clone());
                    return Ok(open);
                }
                Err(error) if error.is_retryable() && self.clock.now() < deadline(&error) => {
                    waiting(format!("SSH: {error}"));
                    if self.clock.now() >= down_at {
                        self.unreachable.notify_waiters();
                    }
                    self.clock.wait(pause).await;
                    pause = (pause * 2).min(LONGEST_PAUSE);
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn after(&self, duration: Duration) -> Timestamp {
        let duration = SignedDuration::try_from(duration.saturating_mul(self.factor)).unwrap_or(SignedDuration::MAX);
        self.clock.now().checked_add(duration).unwrap_or(Timestamp::MAX)
    }
}
