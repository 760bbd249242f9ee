//! What a plan refuses or warns of, without any action.

pub(crate) mod controllers;
pub(crate) mod idle;
pub(crate) mod immutable;
pub(crate) mod proxy;
pub(crate) mod runner;
pub(crate) mod ssh_route;
pub mod values;
pub(crate) mod versions;
