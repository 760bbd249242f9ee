//! Who keeps which connection, so that open files do not grow with the cluster and no wait for a connection is endless.
//!
//! A worker's line belongs to the tasks and questions that use it, and its connection closes with the last of them. Each open one has
//! a permit. Whoever has a permit waits for no other worker, so every permit comes back. The lines to the few control-plane nodes and
//! machines of etcd need no permit, and stay for the whole run.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::Semaphore;

use super::{Line, Target, locked};

/// Each takes two open files.
pub const DIRECT_WORKERS: usize = 32;
/// A bastion's sshd begins to refuse logins if ten are under way, and a proxy command is a process for each connection.
pub const INDIRECT_WORKERS: usize = 8;

/// A machine's instance, and the number of the line to it.
type Place = (String, usize);

pub(super) struct Lines {
    all: Mutex<BTreeMap<Place, Weak<Line>>>,
    lasting: Mutex<Vec<Arc<Line>>>,
    direct: Arc<Semaphore>,
    indirect: Arc<Semaphore>,
}

impl Default for Lines {
    fn default() -> Self {
        let [direct, indirect] = [DIRECT_WORKERS, INDIRECT_WORKERS].map(|permits| Arc::new(Semaphore::new(permits)));
        Self { all: Mutex::default(), lasting: Mutex::default(), direct, indirect }
    }
}

impl Lines {
    pub fn find(&self, place: &Place) -> Option<Arc<Line>> {
        locked(&self.all).get(place)?.upgrade()
    }

    pub fn choose_permits(&self, target: &Target) -> Arc<Semaphore> {
        let is_direct = target.through.is_none() && target.fallback.proxy.is_empty();
        Arc::clone(if is_direct { &self.direct } else { &self.indirect })
    }

    /// Returns the line that somebody else has made meanwhile, if there is one, so that one machine never takes two permits.
    pub fn share(&self, place: Place, line: Line) -> Arc<Line> {
        let mut all = locked(&self.all);
        if let Some(line) = all.get(&place).and_then(Weak::upgrade) {
            return line;
        }
        let line = Arc::new(line);
        all.insert(place, Arc::downgrade(&line));
        if !line.needs_permit() {
            locked(&self.lasting).push(Arc::clone(&line));
        }
        line
    }
}
