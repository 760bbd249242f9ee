//! A trial upgrade: the next minor's control plane emulates the present one (KEP-4330), so that it can still be rolled back.

use std::path::PathBuf;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::policy::names::list_unknown;
use super::{Cluster, KubernetesVersion};

/// The oldest minor that may be emulated.
pub const FROM_MINOR: u32 = 33;

/// Flags that a trial sets, or that would change what the API server stores.
const RESERVED_FLAGS: [&str; 3] = ["emulated-version", "emulation-forward-compatible", "min-compatibility-version"];

/// It stands beside the spec, which keeps the emulated version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    pub kubernetes: KubernetesVersion,
    /// The bundle with its images, if the cluster installs from one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<PathBuf>,
    pub since: Timestamp,
    pub phase: TrialPhase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrialPhase {
    /// Some control-plane nodes may still have the old version.
    Starting,
    Running,
    /// Some may still have the new one.
    Aborting,
    /// No node emulates any more, and the upgrade is in progress.
    Finishing,
}

/// Settings of the spec with which the control plane of this version cannot emulate the spec's.
pub fn list_conflicts(cluster: &Cluster, to: KubernetesVersion) -> Vec<String> {
    let of = &cluster.components;
    let tables =
        [("[api_server]", &of.api_server), ("[controller_manager]", &of.controller_manager), ("[scheduler]", &of.scheduler)];
    let unknown_before = list_unknown(cluster, cluster.kubernetes);
    let removed = Vec::from_iter(list_unknown(cluster, to).into_iter().filter(|name| !unknown_before.contains(name)));
    let mut conflicts = vec![];
    for (table, component) in tables {
        for flag in RESERVED_FLAGS.into_iter().filter(|flag| component.extra_args.contains_key(*flag)) {
            conflicts.push(format!("{table} sets --{flag}, which a trial has to decide"));
        }
        for name in removed.iter().filter(|name| name.place == table) {
            conflicts.push(format!("the trial's Kubernetes {to} has no {}, and {table} sets it", name.what));
        }
    }
    let apis = of.api_server.extra_args.get("runtime-config").into_iter().flat_map(|list| list.split(','));
    for api in apis.filter(|api| (api.contains("alpha") || api.starts_with("api/all")) && !api.ends_with("=false")) {
        conflicts.push(format!("[api_server] enables alpha APIs with {api}, and Kubernetes does not emulate those"));
    }
    conflicts
}
