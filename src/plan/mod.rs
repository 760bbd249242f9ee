//! Desired, observed and recorded, compared: an inert value that apply runs without a choice of its own.

pub mod action;
mod action_id;
pub(crate) mod aws;
mod builder;
pub mod checks;
pub(crate) mod deletion;
pub mod document;
mod drift;
pub mod found;
pub mod limited;
pub mod limited_workers;
pub(crate) mod nodes;
pub mod planner;
pub mod power;
pub(crate) mod refusals;
mod request;

pub use action::{Action, Behind, Call, Capacity, Dead, GroupSummary, PHASES, Plan, Totals, Until, Verb, Work};
pub use action_id::{ActionId, ActionKind};
pub use aws::firewall::words as rule_words;
pub use aws::machines::slot_of;
pub use aws::retag::suggest_tagging;
pub use aws::{balancer, etcd_volumes, failed_launches, images, new_subnets, runner, scaling, zone};
pub use builder::Input;
pub use deletion::blockers::{Blocker, blockers, foreign_rules};
pub use deletion::{InUse, delete, going};
pub use deletion::{external_records, leftovers};
pub use document::{Document, NoPlan};
pub use drift::Drift;
pub use nodes::departures::shrinks_to_other_type;
pub use nodes::leaving::retire;
pub use nodes::task as node_action;
pub use nodes::{addons, customization, etcd_recovery, hosts, migration, pod_network};
pub use planner::{plan, plan_with};
pub use refusals::values;
pub use request::{Findings, Options, unset_variable};
