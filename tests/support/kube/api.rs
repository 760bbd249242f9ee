//! What the stand-in answers.

use kubewright::bootstrap::fake::api::{merge, print_responses, respond_with, respond_with_page};
use kubewright::inspect::objects::{Replies, Request};
use kubewright::rolling::workloads::{Edit, Mark, Released};
use serde_json::{Value, json};

use super::{App, Fault, Kind, Kube, Node, Pod};

const CUSTOM: &str = "example.com/v1";

fn time(second: u64) -> String {
    jiff::Timestamp::from_second(second as i64).unwrap().to_string()
}

fn list(items: impl Iterator<Item = Value>) -> Value {
    json!({"items": Vec::from_iter(items)})
}

fn owned_by(api: &str, kind: &str, name: &str) -> Value {
    json!([{"apiVersion": api, "kind": kind, "name": name, "controller": true}])
}

impl Kube {
    /// `usual` is the answer of the fake machines. It stands for the kinds that the stand-in does not have.
    pub fn answer(&mut self, requests: &[Request], usual: &str) -> String {
        self.paths.extend(requests.iter().map(Request::to_string));
        let usual = Replies::parse(usual, requests.len()).unwrap().replies;
        let responses = Vec::from_iter(requests.iter().zip(usual).map(|(request, reply)| {
            let usual: Value = reply.body.parse().unwrap();
            match self.get(request, &usual) {
                None => (reply.status, usual),
                Some(list) if request.page.is_some() => respond_with_page(request, list["items"].as_array().unwrap().iter()),
                Some(object) => respond_with(Some(object).filter(|object| !object.is_null())),
            }
        }));
        print_responses(time(self.now).parse().unwrap(), &responses)
    }

    /// `node` is that of the edits' slot.
    pub fn make_edits(&mut self, edits: &[Edit], node: &str) -> String {
        edits.iter().map(|edit| self.edit(edit, node).map_or_else(|why| format!("refused {why}\n"), |()| "ok\n".into())).collect()
    }

    /// The fake machines know the versions and the labels of kubewright, and which kubelets a test has stopped.
    fn list_nodes(&self, usual: &Value) -> Value {
        let usual = usual["items"].as_array().unwrap();
        let own = self.nodes.iter().map(|(name, node)| {
            let mut shown = show_node(name, node);
            if let Some(known) = usual.iter().find(|known| known["metadata"]["name"] == *name) {
                shown["metadata"]["labels"]["kubewright.io/slot"] = name.clone().into();
                merge(&mut shown["status"], &json!({"nodeInfo": known["status"]["nodeInfo"]}));
                if known["status"]["conditions"][0]["status"] == "Unknown" {
                    shown["status"]["conditions"] = known["status"]["conditions"].clone();
                }
            }
            shown
        });
        list(own)
    }

    fn edit(&mut self, edit: &Edit, node: &str) -> Result<(), String> {
        let mut release = |one: &Released, is_released| {
            self.pods.iter_mut().filter(|pod| pod.name == one.pod).for_each(|pod| pod.is_released = is_released);
        };
        match edit {
            Edit::Release(one) => release(one, true),
            Edit::Restore(one) => release(one, false),
            Edit::Save { node, receipt } => drop(self.receipts.insert(node.clone(), serde_json::to_string(receipt).unwrap())),
            Edit::Close { node } => drop(self.receipts.remove(node)),
            Edit::Cordon => self.nodes.get_mut(node).unwrap().is_cordoned = true,
            Edit::Evict { uid, .. } => return self.evict(uid.parse().unwrap(), false),
            Edit::Delete { uid, .. } => return self.evict(uid.parse().unwrap(), true),
            Edit::Mark(mark, names) | Edit::Unmark(mark, names) => {
                for (_, node) in self.nodes.iter_mut().filter(|(name, _)| names.contains(name)) {
                    node.marks.retain(|other| other != mark);
                    node.marks.extend(matches!(edit, Edit::Mark(..)).then_some(*mark));
                }
            }
        }
        Ok(())
    }

    /// `Null`: the object does not exist.
    fn get(&self, request: &Request, usual: &Value) -> Option<Value> {
        let pods =
            |is_meant: &dyn Fn(&Pod) -> bool| list(self.pods.iter().filter(|pod| is_meant(pod)).map(|pod| self.show_pod(pod)));
        let (node, app) = (request.field_selector.strip_prefix("spec.nodeName="), request.label_selector.strip_prefix("app="));
        Some(match Vec::from_iter(request.path.split('/').skip(1)).as_slice() {
            ["api", "v1", "nodes"] => self.list_nodes(usual),
            ["api", "v1", "nodes", name] => self.nodes.get(*name).map_or(Value::Null, |node| show_node(name, node)),
            ["api", "v1", "pods"] => pods(&|pod| node.is_none_or(|node| pod.node.as_deref().unwrap_or_default() == node)),
            ["api", "v1", "namespaces", "shop", "pods"] => pods(&|pod| app.is_none_or(|app| pod.app == app)),
            [.., "kube-node-lease", "leases"] => list(self.nodes.iter().filter_map(|(name, node)| self.show_lease(name, node))),
            [.., "configmaps", "kubewright-drains"] => json!({"data": self.receipts}),
            [.., "persistentvolumeclaims", name] => json!({"spec": {"volumeName": name}}),
            [.., "persistentvolumes", _] => json!({"spec": {"accessModes": ["ReadWriteOnce"]}}),
            [.., "poddisruptionbudgets"] => self.list_budgets(),
            ["apis", "example.com", "v1"] => json!({"resources": [
                {"name": "scalables", "kind": "Scalable", "namespaced": true},
                {"name": "scalables/scale", "kind": "Scale", "namespaced": true},
                {"name": "customs", "kind": "Custom", "namespaced": true},
            ]}),
            [.., "replicasets", name] => {
                json!({"metadata": {"namespace": "shop", "ownerReferences": owned_by("apps/v1", "Deployment", name.rsplit_once('-').unwrap().0)}})
            }
            [.., "scalables", name, "scale"] => self.apps.get(*name).map_or(
                Value::Null,
                |app| json!({"spec": {"replicas": app.replicas}, "status": {"selector": format!("app={name}")}}),
            ),
            [.., "deployments" | "statefulsets" | "daemonsets" | "scalables" | "customs", name] => {
                self.apps.get(*name).map_or(Value::Null, |app| self.show_owner(app))
            }
            _ => return None,
        })
    }

    /// A kubelet creates its Lease ten seconds after its start, and its Node is Ready in half of that time.
    fn show_lease(&self, name: &str, node: &Node) -> Option<Value> {
        let alive = node.lost.unwrap_or(self.now);
        let renewed = alive - alive.checked_sub(node.created + 5)? % 10;
        Some(
            json!({"metadata": {"name": name, "managedFields": [{"time": time(renewed)}]}, "spec": {"leaseDurationSeconds": 40}}),
        )
    }

    fn list_budgets(&self) -> Value {
        let second = self.apps.values().filter(|app| app.has_second_budget).map(|app| (app, format!("{}-again", app.name)));
        list(self.apps.values().map(|app| (app, app.name.clone())).chain(second).filter_map(|(app, name)| {
            let ready = self.count_ready(&app.name);
            let status = json!({"disruptionsAllowed": ready.saturating_sub(app.budget?), "currentHealthy": ready, "expectedPods": app.replicas});
            Some(json!({"metadata": {"name": name, "namespace": "shop"}, "spec": {"selector": {"matchLabels": {"app": app.name}}}, "status": status}))
        }))
    }

    fn show_owner(&self, app: &App) -> Value {
        let living = self.pods.iter().filter(|pod| pod.app == app.name && pod.deleted.is_none()).count();
        json!({
            "metadata": {"name": app.name, "annotations": {"kubewright.io/wait": (!app.is_exempt).to_string()}},
            "spec": {
                "replicas": app.replicas,
                "selector": {"matchLabels": {"app": app.name}},
                "template": {},
                "strategy": {"rollingUpdate": {"maxSurge": "25%"}},
                "podManagementPolicy": (app.kind == Kind::StatefulSet).then_some("OrderedReady"),
            },
            "status": {"replicas": living, "readyReplicas": self.count_ready(&app.name)},
        })
    }

    fn show_pod(&self, pod: &Pod) -> Value {
        let app = self.apps.get(&pod.app).cloned().unwrap_or_default();
        let hash = format!("r{}", pod.revision);
        let owners = match app.kind {
            _ if pod.is_released => json!([]),
            Kind::Bare => json!([]),
            Kind::Deployment => owned_by("apps/v1", "ReplicaSet", &format!("{}-{hash}", pod.app)),
            Kind::Job => owned_by("batch/v1", "Job", &pod.app),
            Kind::Scalable | Kind::Custom => owned_by(CUSTOM, &format!("{:?}", app.kind), &pod.app),
            kind => owned_by("apps/v1", &format!("{kind:?}"), &pod.app),
        };
        let mut shown = json!({
            "metadata": {
                "name": pod.name, "namespace": "shop", "uid": pod.uid.to_string(), "creationTimestamp": time(pod.created),
                "labels": {"app": pod.app}, "ownerReferences": owners,
            },
            "spec": {
                "nodeName": pod.node.clone().unwrap_or_default(),
                "restartPolicy": if app.kind == Kind::Job { "Never" } else { "Always" },
                "priority": app.priority,
                "nodeSelector": serde_json::Map::from_iter(app.selector.map(|(key, value)| (key, value.into()))),
                "volumes": [{"persistentVolumeClaim": {"claimName": app.claim}}],
                "containers": [{
                    "startupProbe": {"failureThreshold": app.startup_probe, "periodSeconds": 1},
                    "resources": {"requests": {"cpu": app.cpus.to_string()}},
                }],
            },
            "status": self.show_status(pod, app.start, app.startup_probe),
        });
        if app.kind == Kind::Deployment && !pod.is_released {
            shown["metadata"]["labels"]["pod-template-hash"] = hash.into();
        }
        if let Some(at) = pod.deleted {
            shown["metadata"]["deletionTimestamp"] = time(at).into();
            if self.now >= at + super::STOP {
                shown["metadata"]["finalizers"] = json!(["example.com/backup"]);
                shown["status"] = json!({"phase": "Succeeded"});
            }
        }
        shown
    }

    fn show_status(&self, pod: &Pod, start: u64, startup_probe: u64) -> Value {
        let container = |phase: &str, status: Value| json!({"phase": phase, "containerStatuses": [status]});
        let running = |started: bool| container("Running", json!({"name": "main", "started": started, "state": {"running": {}}}));
        match (&pod.node, pod.ready, pod.started, pod.fault) {
            (None, ..) => json!({"phase": "Pending", "conditions": [{
                "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0 nodes are available",
                "lastTransitionTime": time(pod.created),
            }]}),
            (_, Some(since), ..) => {
                json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": time(since)}]})
            }
            (_, _, None, _) => {
                container("Pending", json!({"name": "main", "state": {"waiting": {"reason": "ContainerCreating"}}}))
            }
            _ if super::find_loss(&self.nodes, pod).is_some() => container("Running", json!({"name": "main", "ready": true})),
            (.., Some(Fault::Pull)) => container(
                "Pending",
                json!({"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff", "message": "no such host"}}}),
            ),
            (_, _, Some(at), Some(Fault::Crash)) if self.now > at + start => container(
                "Running",
                json!({"name": "main", "restartCount": 3, "lastState": {"terminated": {"exitCode": 1, "reason": "Error", "finishedAt": time(self.now)}}}),
            ),
            _ => running(startup_probe == 0),
        }
    }
}

fn show_node(name: &str, node: &Node) -> Value {
    let taints = node.marks.iter().filter_map(|mark| Some(json!({"key": mark.key(), "effect": mark.taint_effect()?})));
    let reserved = (!node.is_worker).then(|| json!({"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}));
    let annotations =
        node.marks.iter().filter(|mark| mark.taint_effect().is_none()).map(|mark: &Mark| (mark.key().into(), "true".into()));
    json!({
        "kind": "Node",
        "metadata": {
            "name": name, "labels": node.labels, "annotations": serde_json::Map::from_iter(annotations), "creationTimestamp": time(node.created),
        },
        "spec": {"unschedulable": node.is_cordoned, "taints": Vec::from_iter(taints.chain(reserved))},
        "status": {"conditions": [{"type": "Ready", "status": if node.is_down { "Unknown" } else { "True" }}], "allocatable": {"cpu": "2"}},
    })
}
