//! Why pods do not start on a Node that is Ready, from the Events of their sandboxes.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::SeenPod;
use super::objects::{Event, Listing, Reading};
use crate::clean::line as clean;

/// The kubelet records an Event that keeps repeating only every five minutes.
const RECENT: SignedDuration = SignedDuration::from_mins(7);

/// Whose fault it is that a sandbox cannot be created. A Node's most telling failure is the one with the first of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Culprit {
    Node,
    /// Its pods may have problems of their own, which then say more.
    PodNetwork,
    /// It may be the pod's own fault, such as a RuntimeClass that the Node lacks.
    Unknown,
}

const NO_ADDRESSES: &str = "it has no free pod addresses";

/// The first entry whose words are in the message holds. They are in lower case.
const SIGNS: &[(&str, Culprit, &str)] = &[
    ("no ip addresses available", Culprit::Node, NO_ADDRESSES),
    ("range is full", Culprit::Node, NO_ADDRESSES),
    ("no space left on device", Culprit::Node, "its disk is full, or it has no cgroups left"),
    ("too many open files", Culprit::Node, "it has no file descriptors or inotify instances left"),
    ("failed to get sandbox image", Culprit::Node, "it cannot pull the sandbox image"),
    // Multus fails for a network that the pod itself asks for.
    ("multus", Culprit::Unknown, ""),
    ("failed to setup network for sandbox", Culprit::PodNetwork, "its pod network fails"),
    ("failed to create pod network sandbox", Culprit::PodNetwork, "its pod network fails"),
    ("networkplugin cni failed", Culprit::PodNetwork, "its pod network fails"),
];

/// A pod that still waits for its sandbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SandboxFailure {
    pub node: String,
    pub namespace: String,
    pub pod: String,
    pub culprit: Culprit,
    /// The cause if it is known, and the end of the runtime's message.
    pub why: String,
}

impl SeenPod {
    /// It has a Node, and no container yet.
    pub fn is_being_created(&self) -> bool {
        ["ContainerCreating", "PodInitializing"].contains(&self.reason.as_str())
    }
}

/// The Events of pods whose sandbox could not be created, and of those that have one and pull an image.
pub struct SandboxEvents {
    failed: Listing<Report>,
    pulling: Listing<Report>,
}

struct Report {
    /// Its namespace and its name.
    pod: (String, String),
    time: Timestamp,
    node: String,
    message: String,
}

impl SandboxEvents {
    /// Only the Events of those pods that are being created are kept.
    pub fn about(pods: &[SeenPod]) -> Self {
        let list = |reason: &str| {
            let created = pods.iter().filter(|pod| pod.is_being_created());
            let wanted: BTreeSet<_> = created.map(|pod| (pod.namespace.clone(), pod.name.clone())).collect();
            let read = move |event: Event| {
                let pod = (event.involved_object.namespace, event.involved_object.name);
                wanted.contains(&pod).then_some(Report {
                    pod,
                    time: event.last_timestamp?,
                    node: event.source.host,
                    message: event.message,
                })
            };
            Listing::all("/api/v1/events", read).with_fields(format!("reason={reason}"))
        };
        Self { failed: list("FailedCreatePodSandBox"), pulling: list("Pulling") }
    }

    pub fn readings(&mut self) -> Vec<&mut dyn Reading> {
        vec![&mut self.failed, &mut self.pulling]
    }

    /// Returns one failure for each Node that has any.
    pub fn find_failures(&self, pods: &[SeenPod]) -> Vec<SandboxFailure> {
        let (now, failed, pulling) = (self.failed.time, keep_newest(&self.failed.items), keep_newest(&self.pulling.items));
        let mut failures = Vec::from_iter(pods.iter().filter_map(|pod| {
            let key = (pod.namespace.clone(), pod.name.clone());
            let event = failed.get(&key).filter(|event| event.node == pod.node && now.duration_since(event.time) < RECENT)?;
            // The first pods of every new Node fail until its pod network runs. One that pulls its image has got past that.
            pulling.get(&key).is_none_or(|pull| pull.time < event.time).then(|| explain(pod, &event.message))
        }));
        failures.sort_by(|one, other| (&one.node, one.culprit).cmp(&(&other.node, other.culprit)));
        failures.dedup_by(|later, first| later.node == first.node);
        failures
    }
}

/// The newest report of each pod.
fn keep_newest(reports: &[Report]) -> BTreeMap<&(String, String), &Report> {
    let mut sorted = Vec::from_iter(reports);
    sorted.sort_by_key(|report| report.time);
    sorted.into_iter().map(|report| (&report.pod, report)).collect()
}

fn explain(pod: &SeenPod, message: &str) -> SandboxFailure {
    let lower = message.to_lowercase();
    let (culprit, cause) =
        SIGNS.iter().find(|(words, ..)| lower.contains(words)).map_or((Culprit::Unknown, ""), |sign| (sign.1, sign.2));
    // Each layer puts its own words in front.
    let end =
        ["failed (add): ", " desc = "].iter().find_map(|before| message.rsplit_once(*before)).map_or(message, |(_, end)| end);
    let why = if cause.is_empty() { clean(end) } else { format!("{cause} ({})", clean(end)) };
    SandboxFailure { node: pod.node.clone(), namespace: pod.namespace.clone(), pod: pod.name.clone(), culprit, why }
}
