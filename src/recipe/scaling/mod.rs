//! Bootstrap data: the steps of a worker, as a Secret from which the machines of an Auto Scaling group run them by themselves.
//!
//! The cluster's CA signs it, so that whoever may write Secrets cannot run code on new machines by that.

pub(super) mod programs;
pub(super) mod revision;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::kubeadm::{self, FOLDER, File, Place};
use super::steps::{List, MINUTE, Step, Work, body, digest, files};
use super::timers::ADDRESS;
use super::{Fleet, Machine, steps_of};
use crate::cluster::{Cluster, Cni, DrainEnd, InstanceGroup, policy};
use crate::desired::tags;
use crate::secret::Secret;
use crate::task::NodeTask;

const NAME: &str = "kubewright-auto-scaling";
/// Every object has it, with the revision that it is of.
const LABEL: &str = "kubewright.io/bootstrap-data";

fn secret_name(group: &InstanceGroup) -> String {
    format!("kubewright-bootstrap-{}", group.name)
}

/// The task of a control-plane node that stores the data of all groups.
pub(super) fn steps(fleet: &Fleet) -> Result<Vec<Step>, String> {
    let wanted = revision::bootstrap_revision(&fleet.cluster).unwrap_or_default();
    let sign = |text: &[u8]| fleet.pki.sign(text);
    let objects = match fleet.cluster.scales() {
        true => json!({"apiVersion": "v1", "kind": "List", "items": objects(fleet, &wanted, sign)?}).to_string(),
        false => String::new(),
    };
    let classes = Vec::from_iter(fleet.cluster.scaled().map(|(group, ..)| {
        let (key, value) = crate::desired::scaling::build_drift_tag(&fleet.cluster, group);
        json!({"selector": format!("{}={}", tags::GROUP, group.name), "patch": json!({"spec": {"tags": {key: value}}}).to_string()})
    }));
    let script = body(
        "bootstrap-data",
        json!({"objects": objects, "classes": classes, "outdated": format!("{LABEL},{LABEL}!={wanted}")}),
    )?;
    let mut list = List(vec![]);
    list.named("bootstrap-data", 5 * MINUTE, "kubectl apply --server-side", Work::Unit(script));
    list.known_by(&wanted);
    Ok(list.0)
}

fn objects(fleet: &Fleet, wanted: &str, sign: impl Fn(&[u8]) -> Result<Vec<u8>, String>) -> Result<Vec<Value>, String> {
    const RBAC: &str = "rbac.authorization.k8s.io";
    let cluster = &fleet.cluster;
    let about = |name: &str| json!({"name": name, "namespace": "kube-system", "labels": {LABEL: wanted}});
    let groups = || cluster.scaled().map(|(group, ..)| group);
    let labels: serde_json::Map<_, _> = groups().map(|group| (group.name.clone(), labels(cluster, group))).collect();
    let mut settings =
        json!({"region": cluster.region(), "uid": fleet.uid, "groups": labels, "has_network": cluster.network.cni != Cni::None});
    if let Some(settings) = settings.as_object_mut().filter(|_| cluster.network.is_dual_stack()) {
        settings.insert("is_dual_stack".into(), true.into());
    }
    let names: Vec<String> = groups().map(secret_name).collect();
    let mut all = vec![
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": about(NAME), "data": {"settings": settings.to_string()}}),
    ];
    // Machines that joined before the cluster got its hosted zone still read the endpoints.
    let readable =
        [("kube-system", "", "secrets", names), ("default", "discovery.k8s.io", "endpointslices", vec!["kubernetes".into()])];
    for (namespace, api_group, resource, names) in readable {
        let metadata = json!({"name": NAME, "namespace": namespace, "labels": {LABEL: wanted}});
        all.push(json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": "Role", "metadata": metadata,
            "rules": [{"apiGroups": [api_group], "resources": [resource], "resourceNames": names, "verbs": ["get"]}],
        }));
        all.push(json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": "RoleBinding", "metadata": metadata,
            "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": NAME},
            "subjects": [{"apiGroup": RBAC, "kind": "Group", "name": "system:nodes"}],
        }));
    }
    for group in groups() {
        let text = data(fleet, group)?.to_string();
        let data = json!({"signature": STANDARD.encode(sign(text.as_bytes())?), "data": STANDARD.encode(text)});
        all.push(json!({"apiVersion": "v1", "kind": "Secret", "metadata": about(&secret_name(group)), "data": data}));
    }
    Ok(all)
}

fn labels(cluster: &Cluster, group: &InstanceGroup) -> Value {
    let own =
        [("node-role.kubernetes.io/node", ""), (tags::GROUP, &group.name), ("topology.kubernetes.io/region", cluster.region())];
    own.into_iter().chain(group.labels.iter().map(|(key, value)| (key.as_str(), value.as_str()))).collect()
}

/// `templates/scaling/join.py` reads this, also that of an earlier version in a launch template: fields may be added, and no more.
fn data(fleet: &Fleet, group: &InstanceGroup) -> Result<Value, String> {
    let cluster = &fleet.cluster;
    let [instance, private_address, zone] = ["instance", "address", "zone"].map(|hole| format!("<kubewright:{hole}>"));
    // The fleet of a digest has no machine, so the key is empty there.
    let find_key = |_| fleet.machines.values().find_map(|machine| machine.runner_key.clone()).unwrap_or_default();
    let (node, runner_key) = (instance.clone(), cluster.runner.as_ref().map(find_key));
    let machine = Machine { group: group.name.clone(), node, instance, zone, private_address, runner_key, ..Machine::default() };
    let place = Place { cluster, group, machine: &machine };
    let mut join = List(steps_of(NodeTask::Prepare, fleet, place, None)?);
    let baked = baked(&join.0);
    join.add("join-files", MINUTE, Work::Now(files(None, join_files(place, &fleet.pki.ca_bundle())?)?));
    super::ipv6::fill_join_file(&mut join, place)?;
    join.0.extend(steps_of(NodeTask::JoinWorker, fleet, place, None)?);
    let described =
        |steps: Vec<Step>| steps.iter().filter_map(|step| described(cluster, step).transpose()).collect::<Result<Vec<_>, _>>();
    let fence = json!({"step": "join", "hash": "", "run": digest(&fleet.uid), "take": "yes", "factor": cluster.timeout_factor});
    Ok(json!({
        "name": secret_name(group),
        "user": cluster.login_user(group),
        "prelude": body("prelude", fence)? + "own\nlock\n",
        "join": described(join.0)?,
        "bake": baked,
        "bake_only": described(pulls(cluster)?)?,
        "leave": described(steps_of(NodeTask::BeforeLeave, fleet, place, None)?)?,
        "drain_timeout": group.rolling_update.drain_timeout,
        "force": group.rolling_update.on_drain_timeout == DrainEnd::Force,
    }))
}

/// The names of the steps that an image can hold. The spec's files and scripts of `before-join` may depend on the machine.
fn baked(steps: &[Step]) -> Vec<String> {
    let is_late = |place: usize| steps.iter().take(place).any(|step| step.name == "packages");
    let held = steps.iter().enumerate().filter(|(place, step)| !step.name.contains(':') || !is_late(*place));
    // Each machine checks its own GPUs and interfaces.
    let own = [super::gpu::STEP, super::ipv6::STEP];
    held.map(|(_, step)| step.name.clone()).filter(|name| !own.contains(&name.as_str())).collect()
}

/// Pulls the images without which no worker is Ready.
fn pulls(cluster: &Cluster) -> Result<Vec<Step>, String> {
    let mut own = vec![policy(cluster.kubernetes).sandbox_image()];
    own.extend(cluster.network.kube_proxy.then(|| format!("registry.k8s.io/kube-proxy:v{}", cluster.kubernetes)));
    let network = cluster.network_pin().map_or(&[][..], |pin| pin.images);
    let images: Vec<&str> = own.iter().map(String::as_str).chain(network.iter().copied()).collect();
    let mut list = List(vec![]);
    list.add("bake-images", 10 * MINUTE, Work::Unit(body("bake-images", json!({"images": images}))?));
    Ok(list.0)
}

/// `None`: a control-plane node does this for the machine.
fn described(cluster: &Cluster, step: &Step) -> Result<Option<Value>, String> {
    let (name, seconds) = (&step.name, step.limit.as_secs() * u64::from(cluster.timeout_factor));
    Ok(match &step.work {
        Work::Now(script) | Work::Unit(script) | Work::Join(script) => {
            let script = body("turn", json!({"mark": "", "step": name, "hash": step.hash}))? + script + "turn\n";
            Some(
                json!({"name": name, "hash": step.hash, "seconds": seconds, "own": script.contains("<kubewright:"), "script": script}),
            )
        }
        Work::Registered { ready, .. } => {
            let serving = cluster.components.asks_for_serving_certificates();
            Some(json!({"name": name, "seconds": seconds, "ready": ready, "serving": serving, "label": ADDRESS}))
        }
        Work::Elsewhere(_) | Work::LabelIpv6 => None,
        _ => return Err(format!("the step {name} needs SSH, which the machines of an Auto Scaling group do not get")),
    })
}

/// The machine's credential is a program that asks STS for a token.
fn join_files(place: Place<'_>, ca: &str) -> Result<Vec<File>, String> {
    let path = format!("{FOLDER}/discovery.conf");
    let server = format!("https://{}", kubeadm::control_plane_endpoint(place.cluster));
    let exec = json!({
        "apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
        "command": "/usr/bin/python3", "args": ["-B", format!("{}/join.py", programs::DIRECTORY), "token"],
    });
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "join",
        "clusters": [{"name": "join", "cluster": {"server": server, "certificate-authority-data": STANDARD.encode(ca)}}],
        "users": [{"name": "join", "user": {"exec": exec}}],
        "contexts": [{"name": "join", "context": {"cluster": "join", "user": "join"}}],
    });
    Ok(vec![
        File { path: format!("{FOLDER}/join.yaml"), mode: "0600", text: kubeadm::join_file_without_token(place, &path)? },
        File { path, mode: "0600", text: Secret::new(kubeconfig.to_string()) },
    ])
}
