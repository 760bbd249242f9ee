//! Exit codes of the program. docs/troubleshooting.md explains them.

pub const DONE: u8 = 0;
pub const ERROR: u8 = 1;
pub const CHANGES_PENDING: u8 = 2;
pub const BAD_SPEC: u8 = 3;
pub const REFUSED: u8 = 5;
pub const DELETE_BLOCKED: u8 = 6;
pub const NODE_FAILED: u8 = 7;
pub const USAGE: u8 = 64;
/// Stopped by a signal; what shells say of a process that SIGINT ended.
pub const INTERRUPTED: u8 = 130;
