//! The runner, as other commands deal with it: `update` provides for it, and `status` and `validate` read its report.

mod program;
mod provision;
mod report;

pub use program::RELEASE_MARK;
pub(crate) use provision::{gather_findings, provide, stop_runner, store_program};
pub use report::{RunnerCondition, RunnerStatus, check_runner, repair_as_runner};
