//! One thin file per command: arguments, one operation, one view, the exit code.

pub mod bundle;
pub mod certs;
pub mod change;
mod create;
pub mod delete;
pub mod dump;
pub mod edit;
pub mod etcd;
pub mod export;
pub mod get;
pub mod history;
pub mod import;
mod interrupt;
pub mod lock;
pub mod power;
pub mod recording;
pub mod recover;
pub mod render;
pub mod rolling;
pub mod saved;
pub mod set;
pub mod ssh;
pub mod status;
pub mod upgrade;
pub mod validate;
pub mod version;
