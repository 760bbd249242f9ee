//! Fixtures that several suites share.

#![allow(dead_code, reason = "each binary uses a part")]

pub mod advice;
pub mod beside;
pub mod cluster;
pub mod control;
pub mod edits;
pub mod fleet;
pub mod inside;
pub mod kube;
pub mod lab;
pub mod long;
pub mod machine;
mod nodes;
pub mod racks;
mod ran;
pub mod recorded;
pub mod size;
mod specs;
pub mod suites;
pub mod sweep;
pub mod worker_rights;
pub mod world;
