//! What a cluster and its machines say of themselves. [`objects`] has the types of the API, and the other modules reduce them.

use serde::Deserialize;

use crate::cluster::KubernetesVersion;

mod applied;
mod budgets;
pub mod cause;
mod certificates;
pub mod charts;
mod deprecated;
mod differences;
mod etcd;
mod etcd_space;
mod etcd_status;
pub mod etcdctl;
mod events_etcd;
mod flapping;
pub mod installed;
pub mod kubeadm;
mod look;
mod manifests;
mod news;
pub mod objects;
mod old_ca;
mod patches;
mod query;
mod refusals;
pub mod releases;
mod sandboxes;
pub mod secrets;
mod seen;
mod stuck;
mod vitals;
mod volumes;
pub mod workloads;

pub use applied::Applied;
pub use budgets::{Kept, list_exhausted_budgets};
pub use certificates::certificates;
pub use deprecated::{Api, Deprecated};
pub use differences::Differences;
pub use etcd::Etcd;
pub use etcd_space::{Space, full_etcd, quota_of};
pub use etcd_status::{Alarm, EtcdStatus, MemberStatus};
pub use etcdctl::Member;
pub use events_etcd::EventsHealth;
pub use flapping::{Flapping, find_flapping, list_kubelet_events};
pub use look::{CLOCK_LIMIT, CRASHES, Look};
pub use manifests::Manifests;
pub use news::News;
pub use old_ca::OldCa;
pub use patches::Patches;
pub use query::{Query, Write};
pub use refusals::{PodRefusal, find_undecided_dry_run, pod_refusals};
pub use sandboxes::{Culprit, SandboxEvents, SandboxFailure};
pub use seen::{SeenNode, SeenPod, list_node_labels, list_nodes};
pub use stuck::{Stuck, StuckLists};
pub use vitals::{AddOn, Dns, Leader, Lease, Request, VitalLists, Vitals};
pub use volumes::{DISPOSABLE, LocalVolume, VolumeLists};

pub const DUMP_MARK: &str = "== kubewright dump: ";

/// What [`Query::Version`] was answered with.
pub fn version(json: &str) -> Option<KubernetesVersion> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Answer {
        git_version: String,
    }
    release(&serde_json::from_str::<Answer>(json).ok()?.git_version)
}

/// The version as which an API server behaves and stores objects. One in a trial counts as `emulated`.
pub fn served_version(json: &str, emulated: KubernetesVersion) -> Option<KubernetesVersion> {
    let (binary, answer) = (version(json)?, serde_json::from_str::<serde_json::Value>(json).ok()?);
    let minor = answer.get("emulationMinor").and_then(|minor| minor.as_str()?.parse::<u32>().ok());
    Some(if binary.minor > emulated.minor && minor == Some(emulated.minor) { emulated } else { binary })
}

/// `v1.34.2`, also with what a builder appended: `v1.34.2+k3s1`.
pub fn release(text: &str) -> Option<KubernetesVersion> {
    text.trim().trim_start_matches('v').split(['-', '+']).next()?.parse().ok()
}
