//! The suites of ordinary tests that need no lab.

mod bootstrap;
mod bundle;
mod cli;
mod fuzz;
mod rolling;
mod scenario;
mod spec;
mod support;
