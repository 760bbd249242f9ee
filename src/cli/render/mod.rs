//! Values as people read them, and as machines do.

pub mod diagnostic;
mod entry;
pub mod etcd;
pub mod json;
pub mod metrics;
pub mod outcome;
pub mod plan;
pub mod rolling;
mod section;
pub mod stages;
pub mod table;
pub mod upgrade;
pub mod words;
