//! What keeps objects from being deleted: finalizers, and APIServices that do not answer.

use jiff::{SignedDuration, Timestamp};

use super::objects::{ApiService, Claim, Listing, Metadata, Named, Namespace, Node, Pod, Reading, Volume, find_condition};
use crate::clean::line as clean;
use crate::diagnostic::Diagnostic;
use crate::shell::word;

/// A controller needs minutes to release a load balancer or a volume.
const SLOW: SignedDuration = SignedDuration::from_mins(5);
/// A Node has no such work left when kubewright deletes it.
const SLOW_NODE: SignedDuration = SignedDuration::from_mins(1);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stuck {
    pub api_services: Vec<Diagnostic>,
    /// The DaemonSets count such a Node as one that lacks their pods.
    pub nodes: Vec<Diagnostic>,
    pub others: Vec<Diagnostic>,
}

/// The objects that are being deleted.
pub struct StuckLists(Vec<Listing<Terminating>>);

struct Terminating {
    kind: &'static str,
    namespace: String,
    name: String,
    since: Timestamp,
    reason: Option<String>,
}

impl Stuck {
    /// The APIServices that are not available.
    pub fn list_api_services() -> Listing<Diagnostic> {
        Listing::all("/apis/apiregistration.k8s.io/v1/apiservices", |service: ApiService| {
            let why = &find_condition(&service.status.conditions, "Available").filter(|available| !available.is_true())?.message;
            let name = clean(&service.metadata.name);
            let what = format!("the APIService {name} is not available, so no namespace can be deleted: {}", clean(why));
            Some(Diagnostic::new(what).next(format!("kubectl describe apiservice {}", word(name))))
        })
    }

    pub fn add_objects(&mut self, StuckLists(lists): &StuckLists) {
        for (now, object) in lists.iter().flat_map(|list| list.items.iter().map(|object| (list.time, object))) {
            let (found, limit) = if object.kind == "Node" { (&mut self.nodes, SLOW_NODE) } else { (&mut self.others, SLOW) };
            if now.duration_since(object.since) >= limit {
                found.push(object.diagnose());
            }
        }
    }
}

impl Default for StuckLists {
    fn default() -> Self {
        let list = |kind, path| Listing::all(path, move |one: Named| Terminating::read(kind, &one.metadata)).only_metadata();
        let namespaces = Listing::all("/api/v1/namespaces", |namespace: Namespace| {
            let terminating = Terminating::read("Namespace", &namespace.metadata)?;
            let because = namespace.status.conditions.iter().find(|condition| condition.is_true());
            Some(Terminating { reason: terminating.reason.or(because.map(|because| clean(&because.message))), ..terminating })
        });
        Self(vec![
            list("Node", Node::PATH),
            namespaces,
            list("PersistentVolume", Volume::PATH),
            list("PersistentVolumeClaim", Claim::PATH),
            list("Service", "/api/v1/services"),
            list("Pod", Pod::PATH),
        ])
    }
}

impl StuckLists {
    pub fn readings(&mut self) -> Vec<&mut dyn Reading> {
        self.0.iter_mut().map(|list| list as _).collect()
    }
}

impl Terminating {
    fn read(kind: &'static str, metadata: &Metadata) -> Option<Self> {
        let since = metadata.deletion_timestamp?;
        let finalizers = clean(&metadata.finalizers.join(", "));
        let reason = (!finalizers.is_empty()).then(|| format!("it waits for the finalizer {finalizers}"));
        Some(Self { kind, namespace: clean(&metadata.namespace), name: clean(&metadata.name), since, reason })
    }

    fn diagnose(&self) -> Diagnostic {
        let Self { kind, namespace, name, reason, .. } = self;
        let (shown, option) = match namespace.as_str() {
            "" => (name.clone(), String::new()),
            _ => (format!("{namespace}/{name}"), format!(" -n {}", word(namespace))),
        };
        let reason = reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        let next = format!("kubectl{option} describe {} {}", kind.to_lowercase(), word(name));
        Diagnostic::new(format!("the {kind} {shown} is stuck in Terminating{reason}")).next(next)
    }
}
