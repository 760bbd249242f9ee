//! Why a task stopped, before it is known of which machine.

use super::NodeError;
use crate::task::NodeTask;

/// Why a task stopped; what only the caller knows is added by [`Failure::into_error`].
#[derive(Clone, Debug, Default)]
pub(super) struct Failure {
    pub step: Box<str>,
    pub command: Option<&'static str>,
    pub exit: Option<i32>,
    pub stderr: Vec<String>,
    pub log: Vec<String>,
    pub cause: String,
    pub retryable: bool,
    /// As in [`NodeError`].
    pub here: bool,
}

impl Failure {
    pub fn plain(cause: String) -> Self {
        Self::at("plan", cause)
    }

    pub fn at(step: &str, cause: String) -> Self {
        Self { step: step.into(), cause, ..Self::default() }
    }

    pub fn within(self, step: &str) -> Self {
        Self { step: step.into(), ..self }
    }

    pub fn into_error(self, task: NodeTask, slot: &str, address: String, seconds: u64) -> NodeError {
        NodeError {
            slot: slot.into(),
            address,
            step: self.step.into(),
            command: self.command.map(Into::into),
            exit: self.exit,
            stderr: self.stderr,
            log: self.log,
            cause: self.cause,
            left: task.describe().left.into(),
            retryable: self.retryable,
            here: self.here,
            seconds,
        }
    }
}
