//! Further connections to a control-plane node, for the questions and edits of many drains.

use std::sync::{Mutex, MutexGuard, Once, PoisonError};

use tokio::sync::{Semaphore, SemaphorePermit};

use super::ssh::{Connection, SshError};

/// With the first connection, they stay far below the ten logins that sshd admits at once.
const SPARES: usize = 4;

pub(super) struct Spares {
    permits: Semaphore,
    allowed: Once,
    idle: Mutex<Vec<Connection>>,
}

pub(super) struct Spare<'a> {
    pub connection: Connection,
    _permit: SemaphorePermit<'a>,
}

impl Default for Spares {
    fn default() -> Self {
        Self { permits: Semaphore::new(0), allowed: Once::new(), idle: Mutex::default() }
    }
}

impl Spares {
    pub fn allow(&self) {
        self.allowed.call_once(|| self.permits.add_permits(SPARES));
    }

    /// It waits for none. After a login that has failed none is lent again, because a host may admit only one.
    pub async fn borrow<F: Future<Output = Result<Connection, SshError>>>(&self, open: impl FnOnce() -> F) -> Option<Spare<'_>> {
        let permit = self.permits.try_acquire().ok()?;
        let idle = self.lock().pop().filter(Connection::is_open);
        let connection = match idle {
            Some(connection) => connection,
            None => open().await.inspect_err(|_| self.permits.close()).ok()?,
        };
        Some(Spare { connection, _permit: permit })
    }

    /// If one is lost, the others probably are too, and the next attempt must not get one of them.
    pub fn give_back(&self, spare: Spare<'_>) {
        if spare.connection.is_open() { self.lock().push(spare.connection) } else { self.close_idle() }
    }

    pub fn close_idle(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
