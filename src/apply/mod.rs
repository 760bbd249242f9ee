//! Runs a plan: intents before calls, records after them, node tasks along the same graph.

pub mod call;
pub mod drain;
pub mod event;
mod executor;
mod fleet;
mod graph;
mod growth;
mod issuers;
mod launch_check;
mod nature;
pub mod record;
pub mod resume;
mod scaling;
mod task;
#[cfg(test)]
mod tests;
mod wait;
mod work;
pub mod world;

pub use event::{Event, Failure, Sink};
pub use executor::{Done, Failed, Outcome, PutOff, Skipped, run};
pub use fleet::{addresses, fleet_of, with_scaled};
pub use record::{Edit, MemoryRecord, Record};
pub use world::{Addresses, NodeInputs, World};
