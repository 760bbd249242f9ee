//! `lab`: an emulated AWS region on one Linux machine, with real Linux nodes.
//!
//! One supervisor process (`serve`) lives in a network namespace without uplink, the hub. It runs moto, the
//! proxy in front of it, the DNS server, and one node per running instance. Every other command is a short
//! process that enters the hub and asks the supervisor, or reads the state folder.

#![cfg(target_os = "linux")]

mod account;
mod bundle;
mod cache;
mod calls;
mod cgroups;
mod cli;
mod components;
mod conformance;
mod containerd;
mod control;
mod debian;
mod digest;
mod dns;
mod down;
mod emulator;
mod exec;
mod fault;
mod firewall;
mod http;
mod hub;
mod iam;
mod image;
mod issuer;
mod karpenter;
mod kernel;
mod kubernetes;
mod limits;
mod node;
mod packages;
mod pin_report;
#[allow(dead_code, reason = "kubewright uses the rest")]
#[path = "../../src/cluster/pins.rs"]
mod pins;
mod proxy;
mod requirements;
mod run;
mod serve;
mod state;
mod status;
mod sysctl;
mod tables;
mod up;
mod vm;
mod vpn;
mod world;

pub use cli::run as main;
