//! Rules between keys. Each rule looks only at keys that were read without a problem, so that one mistake is reported once.

use super::file::SpecFile;
use super::problem::Findings;
use super::table::Ground;

mod access;
mod authentication;
mod charts;
pub(super) mod components;
mod dns;
mod existing;
mod features;
mod gpu;
mod groups;
pub(super) mod hooks;
mod hosts;
mod ipv6;
mod kube_proxy;
mod login;
mod network;
mod registries;
mod runtime;
mod scaling;
mod snapshots;
mod volume;
mod zones;

pub(crate) fn check(spec: &SpecFile, findings: &mut Findings) {
    zones::check(spec, findings);
    network::check(spec, findings);
    ipv6::check(spec, findings);
    kube_proxy::check(spec, findings);
    match findings.ground {
        Ground::Ec2 => access::check(spec, findings),
        Ground::Hosts => hosts::check(spec, findings),
    }
    registries::check(spec, findings);
    login::check(spec, findings);
    authentication::check(spec, findings);
    groups::check(spec, findings);
    scaling::check(spec, findings);
    components::check(spec, findings);
    dns::check(spec, findings);
    runtime::check(spec, findings);
    gpu::check(spec, findings);
    existing::check(spec, findings);
    features::check(spec, findings);
    charts::check(spec, findings);
    hooks::check(spec, findings);
    snapshots::check(spec, findings);
    volume::check(spec, findings);
}
