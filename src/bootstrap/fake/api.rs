//! A STAND-IN for the API server: it selects and pages objects as a real one does, and no controller acts on them.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::FakeNodes;
use crate::cluster::Cni;
use crate::inspect::Write;
use crate::inspect::objects::{Page, Replies, Reply, Request};
use crate::recipe::{Fleet, Machine};

/// An HTTP status with its body.
pub type Response = (u16, Value);

/// What tests have put in the place of the usual objects, by the plural of their kind.
#[derive(Clone, Default)]
pub(super) struct Shown {
    objects: BTreeMap<String, Result<Vec<Value>, String>>,
    /// By Node, what is merged into it.
    patches: BTreeMap<String, Value>,
    /// Statuses for the next requests of later pages.
    troubles: Vec<u16>,
    time: Option<Timestamp>,
    requests: Vec<(String, Request)>,
}

impl FakeNodes {
    /// From now on the API has exactly these objects of one kind, such as `pods`.
    pub fn show(&self, plural: &str, objects: impl IntoIterator<Item = Value>) {
        self.lock().shown.objects.insert(plural.into(), Ok(objects.into_iter().collect()));
    }

    /// From now on no object of this kind can be read.
    pub fn hide(&self, plural: &str, cause: &str) {
        self.lock().shown.objects.insert(plural.into(), Err(cause.into()));
    }

    /// Merges these fields into a Node from now on. `null` removes a field.
    pub fn patch_node(&self, name: &str, patch: Value) {
        self.lock().shown.patches.insert(name.into(), patch);
    }

    /// The next requests that continue a list get these statuses, one each.
    pub fn trouble_pages(&self, statuses: &[u16]) {
        self.lock().shown.troubles = statuses.iter().rev().copied().collect();
    }

    /// The clock of the control plane stands at this time.
    pub fn set_api_time(&self, time: Timestamp) {
        self.lock().shown.time = Some(time);
    }

    /// The requests to the API since the last call of this function, each with the slot that was asked.
    pub fn take_requests(&self) -> Vec<(String, Request)> {
        std::mem::take(&mut self.lock().shown.requests)
    }
}

impl Shown {
    /// `nodes` are those of the machines that have joined. None of them can be read by its name, so a drain has nothing to protect.
    pub fn answer(&mut self, requests: &[Request], slot: &str, fleet: &Fleet, nodes: &[Value]) -> Result<String, String> {
        let mut responses = vec![];
        for request in requests {
            self.requests.push((slot.into(), request.clone()));
            let mut segments = request.path.rsplit('/');
            let name = if request.page.is_none() { segments.next() } else { None };
            let plural = segments.next().unwrap_or_default();
            let usual = match (self.objects.get(plural), plural) {
                (Some(Err(cause)), _) => return Err(cause.clone()),
                (shown, "nodes") => {
                    let nodes = shown.and_then(|shown| shown.as_deref().ok()).unwrap_or(nodes);
                    nodes.iter().filter(|_| name.is_none()).map(|node| self.complete_node(node, fleet)).collect()
                }
                (None, _) => list_system_workloads(plural, fleet),
                (Some(Ok(_)), _) => vec![],
            };
            let objects = self.objects.get(plural).and_then(|shown| shown.as_ref().ok()).filter(|_| plural != "nodes");
            let mut selected = objects.unwrap_or(&usual).iter().filter(|object| is_selected(request, object));
            let continues = request.page.as_ref().is_some_and(|page| !page.token.is_empty());
            responses.push(match (name, self.troubles.pop_if(|_| continues)) {
                (_, Some(status)) => (status, json!({"kind": "Status", "message": "the stand-in was told to fail"})),
                (Some("version"), _) => (200, json!({})),
                (Some(name), _) => respond_with(selected.find(|object| read_field(object, "metadata.name") == name).cloned()),
                (None, _) => respond_with_page(request, selected),
            });
        }
        Ok(print_responses(self.time.unwrap_or_default(), &responses))
    }

    /// A Node has the labels that kubewright gives its machine, unless a test has given it some.
    fn complete_node(&self, node: &Value, fleet: &Fleet) -> Value {
        let (name, mut node) = (read_field(node, "metadata.name"), node.clone());
        if let Some(machine) = fleet.machines.values().find(|machine| machine.node == name)
            && node.pointer("/metadata/labels").is_none()
        {
            merge(&mut node, &json!({"metadata": {"labels": list_labels(machine, fleet)}}));
        }
        if let Some(patch) = self.patches.get(&name) {
            merge(&mut node, patch);
        }
        node
    }
}

fn list_labels(machine: &Machine, fleet: &Fleet) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    if let Some(group) = fleet.group_of(machine) {
        labels = group.marks_of(&machine.node).labels;
        labels.insert(format!("node-role.kubernetes.io/{}", group.role.as_str()), String::new());
    }
    labels.extend(machine.marks.labels.clone());
    labels.insert("kubewright.io/instance-group".into(), machine.group.clone());
    labels.insert("kubewright.io/slot".into(), machine.slot.clone());
    if machine.host.is_none() {
        labels.insert("topology.kubernetes.io/zone".into(), machine.zone.clone());
    }
    labels
}

/// kube-proxy, the pod network and CoreDNS, each with one Ready pod.
fn list_system_workloads(plural: &str, fleet: &Fleet) -> Vec<Value> {
    let network = match fleet.cluster.network.cni {
        Cni::Calico => Some(("kube-system", "calico-node")),
        Cni::Cilium => Some(("kube-system", "cilium")),
        Cni::Flannel => Some(("kube-flannel", "kube-flannel-ds")),
        Cni::None => None,
    };
    let names: Vec<_> = match plural {
        "daemonsets" => {
            network.into_iter().chain(fleet.cluster.network.kube_proxy.then_some(("kube-system", "kube-proxy"))).collect()
        }
        "deployments" => vec![("kube-system", "coredns")],
        _ => vec![],
    };
    let status = json!({"desiredNumberScheduled": 1, "numberReady": 1, "readyReplicas": 1});
    let build = |(namespace, name)| json!({"metadata": {"namespace": namespace, "name": name}, "spec": {"replicas": 1}, "status": status});
    names.into_iter().map(build).collect()
}

/// A JSON merge patch.
pub fn merge(object: &mut Value, patch: &Value) {
    match (object.as_object_mut(), patch.as_object()) {
        (Some(fields), Some(patch)) => {
            for (key, value) in patch {
                if value.is_null() {
                    fields.remove(key);
                } else {
                    merge(fields.entry(key).or_insert(Value::Null), value);
                }
            }
        }
        _ => *object = patch.clone(),
    }
}

fn read_field(object: &Value, field: &str) -> String {
    // The API server knows an Event's component under this name.
    let field = if field == "source" { "source.component" } else { field };
    object.pointer(&format!("/{}", field.replace('.', "/"))).and_then(Value::as_str).unwrap_or_default().to_owned()
}

/// Of label selectors it knows `KEY=VALUE`, `KEY` and `!KEY`.
fn is_selected(request: &Request, object: &Value) -> bool {
    let namespace = request.path.split_once("/namespaces/").and_then(|(_, rest)| rest.split_once('/'));
    let label = |key: &str| object.pointer("/metadata/labels").and_then(|labels| labels.get(key)?.as_str());
    let has_label = |term: &str| match (term.split_once('='), term.strip_prefix('!')) {
        (Some((key, value)), _) => label(key) == Some(value),
        (None, Some(key)) => label(key).is_none(),
        (None, None) => term.is_empty() || label(term).is_some(),
    };
    let has_field = |term: &str| match (term.split_once("!="), term.split_once('=')) {
        (Some((field, value)), _) => read_field(object, field) != value,
        (None, Some((field, value))) => read_field(object, field) == value,
        (None, None) => term.is_empty(),
    };
    namespace.is_none_or(|(namespace, _)| read_field(object, "metadata.namespace") == namespace)
        && request.label_selector.split(',').all(has_label)
        && request.field_selector.split(',').all(has_field)
}

pub fn respond_with(object: Option<Value>) -> Response {
    object.map_or_else(|| (404, json!({"kind": "Status", "reason": "NotFound"})), |object| (200, object))
}

/// The page that the request asks for. Its token is the number of objects before the next one.
pub fn respond_with_page<'a>(request: &Request, objects: impl Iterator<Item = &'a Value>) -> Response {
    let Page { limit, token } = request.page.clone().unwrap_or_default();
    let first = token.parse().unwrap_or(0);
    let mut rest = objects.skip(first);
    let reduce =
        |object: &Value| if request.is_metadata_enough { json!({"metadata": object.get("metadata")}) } else { object.clone() };
    let items: Vec<Value> = rest.by_ref().take(limit).map(reduce).collect();
    let token = rest.next().map(|_| (first + limit).to_string()).unwrap_or_default();
    (200, json!({"metadata": {"continue": token}, "items": items}))
}

pub fn print_responses(time: Timestamp, responses: &[Response]) -> String {
    let bodies: Vec<String> = responses.iter().map(|(_, body)| body.to_string()).collect();
    let replies = responses.iter().zip(&bodies).map(|((status, _), body)| Reply { status: *status, body }).collect();
    Replies { time, replies }.to_string()
}

/// The answer of a cluster that has no objects.
pub fn answer_without_objects(requests: &[Request]) -> String {
    let respond =
        |request: &Request| if request.page.is_some() { respond_with_page(request, [].iter()) } else { respond_with(None) };
    print_responses(Timestamp::UNIX_EPOCH, &requests.iter().map(respond).collect::<Vec<_>>())
}

/// The answer of a cluster that accepts everything.
pub fn accept_write(write: &Write) -> String {
    match write {
        Write::Edit { edits, .. } => "ok\n".repeat(edits.len()),
        Write::Probes(probes) => {
            let list =
                |n, name| format!("Pod {name} 10.0.0.{n} fd00::{n}\nService {name} 10.0.1.{n}\nService {name}-ipv6 fd01::{n}\n");
            (1..).zip(probes).map(|(n, (name, _))| list(n, name)).collect()
        }
        Write::Stamp(stamp) => stamp.clone(),
        Write::NewService => String::new(),
    }
}
