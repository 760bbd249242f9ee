//! Why pods do not start on a Node that is Ready, from the Events of their sandboxes.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::SeenPod;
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

struct Event<'a> {
    time: Timestamp,
    node: &'a str,
    message: &'a str,
}

/// The newest Event of each pod with this reason, by namespace and name.
fn read_events<'a>(text: &'a str, reason: &str) -> BTreeMap<(&'a str, &'a str), Event<'a>> {
    let mut events = Vec::from_iter(text.lines().filter_map(|line| {
        let [own, time, node, namespace, pod, message] = Vec::from_iter(line.splitn(6, ' '))[..] else { return None };
        let event = Event { time: time.parse().ok().filter(|_| own == reason)?, node, message };
        Some(((namespace, pod), event))
    }));
    events.sort_by_key(|(_, event)| event.time);
    let mut newest = BTreeMap::new();
    newest.extend(events);
    newest
}

/// Reads an answer to [`super::Query::Sandboxes`], and returns one failure for each Node that has any.
pub fn find_sandbox_failures(text: &str, pods: &[SeenPod]) -> Vec<SandboxFailure> {
    let Some(now) = text.lines().find_map(|line| line.strip_prefix("now ")?.parse::<Timestamp>().ok()) else { return vec![] };
    let (failed, pulling) = (read_events(text, "FailedCreatePodSandBox"), read_events(text, "Pulling"));
    let mut failures = Vec::from_iter(pods.iter().filter(|pod| pod.is_being_created()).filter_map(|pod| {
        let key = (pod.namespace.as_str(), pod.name.as_str());
        let event = failed.get(&key).filter(|event| event.node == pod.node && now.duration_since(event.time) < RECENT)?;
        // The first pods of every new Node fail until its pod network runs. One that pulls its image has got past that.
        pulling.get(&key).is_none_or(|pull| pull.time < event.time).then(|| explain(pod, event.message))
    }));
    failures.sort_by(|one, other| (&one.node, one.culprit).cmp(&(&other.node, other.culprit)));
    failures.dedup_by(|later, first| later.node == first.node);
    failures
}

fn explain(pod: &SeenPod, quoted: &str) -> SandboxFailure {
    let message = serde_json::from_str::<String>(quoted).unwrap_or_else(|_| quoted.to_owned());
    let lower = message.to_lowercase();
    let (culprit, cause) =
        SIGNS.iter().find(|(words, ..)| lower.contains(words)).map_or((Culprit::Unknown, ""), |sign| (sign.1, sign.2));
    // Each layer puts its own words in front.
    let end = ["failed (add): ", " desc = "]
        .iter()
        .find_map(|before| message.rsplit_once(*before))
        .map_or(message.as_str(), |(_, end)| end);
    let why = if cause.is_empty() { clean(end) } else { format!("{cause} ({})", clean(end)) };
    SandboxFailure { node: pod.node.clone(), namespace: pod.namespace.clone(), pod: pod.name.clone(), culprit, why }
}
