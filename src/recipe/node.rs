//! What a task does on a Node, step by step: written once, in order.

use serde_json::json;

use super::bundle::Bundle;
use super::certificates::{encrypt, identify, rekey, renew, serving};
use super::kubeadm::{self, Discovery, Place};
use super::secrets::Secrets;
use super::settings::{configure, network};
use super::steps::{List, MINUTE, Step, Work, body, drain, endpoint, init_files, redacted};
use super::timers::{ADDRESS, maintain};
use super::upgrade::{fetch, patch, preinstall, upgrade};
use super::{adoption, authentication, cas, cni, customization, hosts, peers, prepare, registries, trial, virtual_ip};
use crate::cluster::scaling::{CAPACITY_TYPE, name_capacity_type};
use crate::cluster::{Cni, Marks, Role, Taint, When};
use crate::pki::Pki;
use crate::task::NodeTask;

/// The steps of a task on a machine. `bundle` is there if the cluster's packages come from one.
#[allow(clippy::too_many_lines, reason = "one arm for each task")]
pub(crate) fn steps(task: NodeTask, place: Place<'_>, pki: &Pki, bundle: Option<&Bundle>) -> Result<Vec<Step>, String> {
    let cluster = place.cluster;
    let mut list = List(Vec::new());
    let socket = super::runtime::socket(place.group);
    match task {
        NodeTask::Prepare if !place.group.role.has_kubelet() => {}
        NodeTask::Prepare => prepare::steps(&mut list, place, pki, bundle)?,
        NodeTask::Init if place.machine.restores_etcd => super::etcd_recovery::init(&mut list, place)?,
        NodeTask::Init => {
            authentication::write_file(&mut list, place)?;
            let values = json!({
                "cri_socket": socket, "etcd_apart": cluster.has_etcd_apart(), "kube_proxy": cluster.network.kube_proxy,
            });
            let command = "kubeadm init --config /etc/kubernetes/kubewright/init.yaml";
            list.named("init", 10 * MINUTE, command, Work::Init(body("init", values)?));
            list.mix(init_files(place, &redacted())?.expose());
            list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": kubeadm::own_server(place.machine)}))?));
            if let Some((command, script)) = cni::step(cluster, bundle, Secrets::Read)? {
                list.named("cni", 10 * MINUTE, command, Work::Unit(script));
                list.known_by(&cni::step(cluster, bundle, Secrets::Redacted)?.unwrap_or_default().1);
                // Not every network is told the CIDR; each of them lives by it.
                list.mix(&cluster.network.pods.to_string());
            }
            // Without crictl the next control plane's join asks etcd through this kubelet.
            if bundle.is_some_and(|bundle| bundle.sum("bin/crictl").is_none()) {
                serving(&mut list, place)?;
            }
            super::coredns::follow_kubeadm(&mut list, place)?;
        }
        NodeTask::JoinControlPlane | NodeTask::JoinWorker => {
            authentication::write_file(&mut list, place)?;
            let control_plane = place.group.role.serves_api();
            let server = format!("https://{}", kubeadm::control_plane_endpoint(cluster));
            let own = kubeadm::own_server(place.machine);
            let values = json!({
                "cri_socket": socket, "control_plane": control_plane, "server": server, "own": own, "node": place.machine.node,
                "etcd_apart": control_plane && cluster.has_etcd_apart(),
            });
            list.named("join", 15 * MINUTE, "kubeadm join --config /etc/kubernetes/kubewright/join.yaml", {
                Work::Join(body("join", values)?)
            });
            let discovery = Discovery { token: redacted(), ca_cert_hash: pki.first_ca_hash()? };
            list.mix(kubeadm::join_file(place, &discovery)?.expose());
            if control_plane {
                list.add("api", 5 * MINUTE, Work::Now(body("api", json!({"own": kubeadm::own_server(place.machine)}))?));
                let values = json!({"name": cluster.api_internal_name(), "lines": endpoint(cluster, place.machine)});
                list.add("endpoint", MINUTE, Work::Now(body("endpoint", values)?));
            }
            // A control plane's come with `Ready`: the next one waits for this task.
            if !control_plane {
                settled(&mut list, place)?;
            }
        }
        NodeTask::Ready => settled(&mut list, place)?,
        NodeTask::Maintain => {
            maintain(&mut list, place)?;
            // The API server reads its changed authentication file without a restart.
            super::scaling::programs::admission(&mut list, place)?;
        }
        NodeTask::Customize => customization::all(&mut list, place)?,
        NodeTask::BeforeLeave => customization::at(&mut list, place, When::BeforeLeave)?,
        NodeTask::VirtualIp => virtual_ip::steps(&mut list, place)?,
        NodeTask::Authorize => super::logins::authorize(&mut list, place)?,
        NodeTask::Point => peers::point(&mut list, place)?,
        NodeTask::Divert => peers::planes(&mut list, place, false)?,
        NodeTask::Registries => registries::write(&mut list, "registries", cluster, None)?,
        NodeTask::Login => authentication::reload_file(&mut list, place)?,
        NodeTask::ChangeRuntime => hosts::change_runtime(&mut list, place, bundle)?,
        NodeTask::Refresh => hosts::refresh(&mut list, place)?,
        NodeTask::Patch => hosts::patch(&mut list, place)?,
        NodeTask::Adopt => adoption::adopt(&mut list, place, pki)?,
        NodeTask::Migrate => adoption::migrate(&mut list, place)?,
        NodeTask::Unmanage => adoption::unmanage(&mut list, place, pki)?,
        NodeTask::Reset => hosts::reset(&mut list, place, pki)?,
        NodeTask::InitEtcd | NodeTask::JoinEtcd => return Err("an etcd member needs the addresses of the others".into()),
        NodeTask::Renew => renew(&mut list, cluster, place.group.role)?,
        NodeTask::Identify => identify(&mut list),
        NodeTask::Rekey => rekey(&mut list, place.cluster, &pki.encryption)?,
        NodeTask::RotateCa => cas::rotate(&mut list, place, pki)?,
        NodeTask::PublishCa => cas::publish(&mut list, cluster, pki)?,
        NodeTask::Encrypt => encrypt(&mut list, &pki.encryption)?,
        NodeTask::Network => network(&mut list, cluster, bundle)?,
        NodeTask::Configure => configure(&mut list, place)?,
        NodeTask::AcceptIssuer => configure(&mut list, Place { cluster: &kubeadm::issuer::accepting(cluster), ..place })?,
        NodeTask::SignKubelet => configure(&mut list, Place { cluster: &cluster.without_verified_kubelets(), ..place })?,
        NodeTask::Label => list.add("labels", MINUTE, Work::Elsewhere(labels(place, &place.machine.marks)?)),
        NodeTask::Register => register(&mut list, place)?,
        NodeTask::RestoreFiles => super::installed::restore_files(&mut list, place)?,
        NodeTask::RestoreObjects => super::installed::restore_objects(&mut list, place)?,
        NodeTask::Forget => drain::forget(&mut list, place)?,
        NodeTask::Cordon => drain::mark(&mut list, place, "cordon")?,
        NodeTask::Uncordon => drain::mark(&mut list, place, "uncordon")?,
        NodeTask::Evict | NodeTask::DeletePods => drain::evict(&mut list, place, task == NodeTask::DeletePods)?,
        NodeTask::Drain => drain::leave(&mut list, place)?,
        NodeTask::Addons | NodeTask::AllAddons => return Err("add-ons are the cluster's, not a machine's".into()),
        NodeTask::BootstrapData => return Err("bootstrap data is the cluster's, not a machine's".into()),
        // Its bytes go to whoever asks, piece by piece: `EtcdWork`.
        NodeTask::Snapshot | NodeTask::RestoreEtcd => return Err("a snapshot is not a step of one machine".into()),
        NodeTask::MoveLeader => {
            let body = body("leader", json!({"address": place.machine.private_address}))?;
            list.named("leader", 2 * MINUTE, "etcdctl move-leader", Work::Elsewhere(body));
        }
        NodeTask::RemoveMember => {
            let values = json!({"instance": place.machine.node, "address": place.machine.private_address});
            list.named("member", 2 * MINUTE, "etcdctl member remove", Work::Elsewhere(body("member", values)?));
        }
        NodeTask::Fetch => fetch(&mut list, place, bundle)?,
        NodeTask::Preinstall => preinstall(&mut list, place)?,
        NodeTask::PatchEtcd => patch(&mut list, place, bundle)?,
        NodeTask::Upgrade => upgrade(&mut list, place, bundle, false)?,
        NodeTask::UpgradeFirst => upgrade(&mut list, place, bundle, true)?,
        NodeTask::FetchTrial => trial::fetch(&mut list, place, bundle)?,
        NodeTask::StartTrial => trial::start(&mut list, place)?,
        NodeTask::EndTrial => trial::end(&mut list, place)?,
    }
    Ok(list.0)
}

/// The Node has its labels and is Ready, and CoreDNS finds it: kubeadm starts all of CoreDNS on the first control plane, and nothing moves it from there.
fn settled(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let ready = place.cluster.network.cni != Cni::None;
    // `kubeadm join` ends when the kubelet has its certificate; its Node comes later.
    list.add("registered", 10 * MINUTE, Work::Registered { ready: false, version: None });
    list.add("labels", MINUTE, Work::Elsewhere(labels(place, &Marks::default())?));
    list.add("ready", 10 * MINUTE, Work::Registered { ready, version: None });
    serving(list, place)?;
    // A taint of the group's own would keep CoreDNS away from here.
    if ready && place.group.taints.is_empty() {
        list.add("dns", 2 * MINUTE, Work::Elsewhere(body("dns", json!({"node": place.machine.node}))?));
    }
    maintain(list, place)
}

/// The labels come after the taints, because they are the sign that nothing is left to do.
fn register(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let Place { group, machine, .. } = place;
    list.add("register", 4 * MINUTE, Work::Now(body("register", json!({}))?));
    list.add("registered", 10 * MINUTE, Work::Registered { ready: false, version: None });
    let reserved = group.is_reserved().then(Taint::control_plane);
    let taints: Vec<String> = group.taints.iter().chain(&reserved).map(taint_argument).collect();
    let values = json!({"node": machine.node, "taints": taints, "excluded": reserved.map_or("", |_| Marks::EXCLUDED)});
    list.add("first-taints", MINUTE, Work::Elsewhere(body("first-taints", values)?));
    super::ipv6::label_node(list, place);
    let without_labels = Marks { labels: Default::default(), ..machine.marks.clone() };
    list.add("labels", MINUTE, Work::Elsewhere(labels(place, &without_labels)?));
    Ok(())
}

fn taint_argument(taint: &Taint) -> String {
    format!("{}={}:{}", taint.key, taint.value, taint.effect.as_str())
}

/// Labels and taints, as `kubectl` takes them. A kubelet may not give itself most of them, so a control plane does. What the Node `has` from its
/// group is not sent again: a taint that a driver has taken away since must not come back.
pub(crate) fn labels(place: Place<'_>, has: &Marks) -> Result<String, String> {
    let (cluster, group, machine) = (place.cluster, place.group, place.machine);
    let role = match group.role {
        Role::ControlPlane => "control-plane",
        Role::Node | Role::Bastion | Role::Etcd | Role::Runner => "node",
    };
    let own = [
        (format!("node-role.kubernetes.io/{role}"), String::new()),
        ("kubewright.io/instance-group".into(), group.name.clone()),
        ("kubewright.io/slot".into(), machine.slot.clone()),
        (ADDRESS.into(), machine.private_address.clone()),
    ];
    let of_ec2 = group.launch().map(|launch| {
        [
            ("topology.kubernetes.io/region".into(), cluster.region().to_owned()),
            ("topology.kubernetes.io/zone".into(), machine.zone.clone()),
            ("node.kubernetes.io/instance-type".into(), launch.machine_type.clone()),
            (CAPACITY_TYPE.into(), name_capacity_type(machine.spot.unwrap_or(launch.spot)).into()),
        ]
    });
    let own = own.into_iter().chain(of_ec2.into_iter().flatten());
    let marks = group.marks_of(&machine.node);
    let wanted = marks.labels.iter().filter(|(key, value)| has.labels.get(*key) != Some(*value));
    let wanted = wanted.map(|(key, value)| (key.clone(), value.clone()));
    let (mut lost_labels, mut lost_taints) = machine.marks.lost(&marks);
    // kubeadm gives these to every control-plane node.
    let reserved = Taint::control_plane();
    if marks.runs_workloads && !has.runs_workloads {
        lost_labels.push(Marks::EXCLUDED);
        lost_taints.push((&reserved.key, reserved.effect));
    }
    let is_reserved_again = machine.marks.runs_workloads && group.is_reserved();
    let wanted = wanted.chain(is_reserved_again.then(|| (Marks::EXCLUDED.to_owned(), String::new())));
    let mut labels: Vec<String> = own.chain(wanted).map(|(key, value)| format!("{key}={value}")).collect();
    labels.extend(lost_labels.into_iter().map(|key| format!("{key}-")));
    let lost_taints: Vec<String> = lost_taints.into_iter().map(|(key, effect)| format!("{key}:{}-", effect.as_str())).collect();
    let new = group.taints.iter().filter(|taint| !has.taints.contains(taint)).chain(is_reserved_again.then_some(&reserved));
    let taints: Vec<String> = new.map(taint_argument).collect();
    body("labels", json!({"node": machine.node, "labels": labels, "taints": taints, "lost_taints": lost_taints}))
}
