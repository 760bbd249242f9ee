//! What the store tells of a lock and of an earlier state. Errors hold both.

use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;

use super::objects::Version;

/// A lock that somebody holds, with ages by the store's clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LockStatus {
    pub by: String,
    pub host: String,
    pub pid: u32,
    pub command: String,
    /// When the run began, by its own clock.
    pub started: Option<Timestamp>,
    /// When the lock was acquired, by the store's clock.
    pub since: Option<Timestamp>,
    pub age: Option<Duration>,
    pub heartbeat_age: Duration,
    /// No heartbeat for [`super::lock::STALE`].
    pub stale: bool,
    /// Taken on this very machine, by a process that can be seen from here if it exists.
    pub here: bool,
    /// The process that took it does not exist any more, on the host of whoever asks; the store cannot know.
    pub gone: bool,
    /// kubewright wrote it, in a format that this build knows. Any other lock is left to people.
    pub readable: bool,
    /// The write that was looked at: another one after it means that the holder lives.
    #[serde(skip)]
    pub(super) version: Version,
}

/// A whole state that another one has replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Earlier {
    pub serial: u64,
    /// By its writer's clock.
    pub written: Timestamp,
    /// `user@host`.
    pub writer: String,
}
