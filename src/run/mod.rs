//! What a command runs in: its environment, the cluster that it has opened, the lock, and the guards that stop it once the lock is lost.

pub(crate) mod control_plane;
mod env;
mod error;
pub mod exit;
pub(crate) mod files;
mod guard;
pub(crate) mod here;
pub(crate) mod keys;
pub(crate) mod lock;
pub(crate) mod locked;
mod log;
pub(crate) mod opened;
mod order;
pub(crate) mod outdated;
mod resolver;
mod stamp;
pub(crate) mod unfinished;
pub mod web;

pub(crate) use env::same_account;
pub use env::{CloudConsoles, Connect, Env, LockOptions, MakeNodes};
pub use error::OperationError;
pub use files::{SpecFile, list_named_files, registered_files};
pub use guard::{Ask, Guarded};
pub use here::Here;
pub use order::{CommandKind, Operation, Verdict};
#[cfg(any(test, feature = "stand-ins"))]
pub use resolver::FakeResolver;
pub use resolver::{Resolver, SystemResolver};
pub use unfinished::Unfinished;
