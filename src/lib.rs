//! kubewright: a declarative provisioner for Kubernetes on AWS. This library serves the program and its tests. The interface for users is the command line.
//!
//! The data flow, and the modules in its order:
//!
//! *spec file -> [`cluster`] -> [`desired`] + [`observed`] (+ [`recorded`]) -> [`plan`] -> [`apply`] -> [`bootstrap`] -> [`report`]*
//!
//! [`spec`] reads the TOML file and reports every problem with its place; [`cluster`] is the validated model. [`desired`]
//! computes the resources that the cluster calls for, [`observed`] is what the account holds, [`recorded`] what the state
//! store remembers. [`plan`] compares the three and yields an inert, printable value. [`apply`] runs it: intents first, then
//! calls through [`cloud`], then records through [`store`]; node tasks go to [`bootstrap`], which brings machines over SSH what
//! [`recipe`] has for them. [`rolling`] decides the next step of a rolling update. [`observe`] reads the world, [`run`] holds the lock and
//! the environment, [`operation`] has whole commands, and [`cli`] one thin file.
//!
//! Invariants, kept by `tests/architecture`: `spec`, `cluster`, `desired`, `observed`, `recorded`, `plan`, `rolling` and `ownership` contain no
//! `async`, no clock and no file access, and import nothing from the modules below them.

#![forbid(unsafe_code)]
// Input, network and disk are answered with errors.
#![cfg_attr(
    not(test),
    warn(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::panic,
        clippy::unreachable,
        clippy::indexing_slicing,
        clippy::string_slice
    )
)]
#![cfg_attr(not(test), warn(clippy::too_many_lines))]

pub mod address;
pub mod apply;
pub mod bootstrap;
pub mod change;
pub mod clean;
pub mod cli;
pub mod clock;
pub mod cloud;
pub mod cluster;
pub mod cost;
pub mod desired;
pub mod diagnostic;
pub mod digest;
pub mod health;
pub mod import;
pub mod inspect;
pub mod kops;
pub mod kubeadm;
pub mod observe;
pub mod observed;
pub mod operation;
pub mod ownership;
pub mod pki;
pub mod plan;
pub mod recipe;
pub mod recorded;
pub mod remedy;
pub mod report;
pub mod rolling;
pub mod run;
pub mod secret;
pub mod shell;
pub mod spec;
pub mod store;
pub mod suggestion;
pub mod task;
