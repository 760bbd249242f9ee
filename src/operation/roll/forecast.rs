//! The warnings of a dry run about the pods that its drains would evict. It takes the pods of the whole cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::clean;
use crate::cluster::rolling::SingleReplicas;
use crate::cluster::scaling::{CAPACITY_TYPE, name_capacity_type};
use crate::cluster::{Cluster, InstanceGroup, Role};
use crate::desired::machines::node_name;
use crate::diagnostic::join_names;
use crate::inspect::objects::{Budget, Listing, Pod, Volume};
use crate::inspect::workloads::{self as parse, VolumeRules};
use crate::observed::{MachineType, Observed};
use crate::recorded::State;
use crate::rolling::workloads::forecast::{Outlook, list_warnings};
use crate::rolling::workloads::{Node, PodKind, Resources, Taint};
use crate::run::Env;
use crate::run::control_plane::{connect, open_api};

const ZONE: &str = "topology.kubernetes.io/zone";
const MACHINE_TYPE: &str = "node.kubernetes.io/instance-type";
/// Labels that the kubelet or a common controller gives every new Node.
const AUTOMATIC: [&str; 7] = [
    "kubernetes.io/",
    "beta.kubernetes.io/",
    "topology.",
    "failure-domain.",
    "feature.node.kubernetes.io/",
    "k8s.io/",
    "nvidia.com/",
];

/// The machines that a command drains, by instance or by Node.
#[derive(Default)]
pub(crate) struct Drained {
    pub leaving: BTreeSet<String>,
    pub returning: BTreeSet<String>,
}

/// `spec` is the cluster afterwards.
pub(crate) async fn warn_of_drains(
    env: &Env,
    state: &State,
    observed: &Observed,
    spec: &Cluster,
    drained: Drained,
) -> Vec<String> {
    if (drained.leaving.is_empty() && drained.returning.is_empty()) || !state.has_run() {
        return vec![];
    }
    match Box::pin(read_outlook(env, state, observed, spec, drained)).await {
        Ok((outlook, budgets)) => [warn_of_overlaps(&outlook, &budgets), list_warnings(&outlook)].concat(),
        Err(why) => vec![format!("it is not known whether the pods of the drained machines can start elsewhere: {why}")],
    }
}

async fn read_outlook(
    env: &Env,
    state: &State,
    observed: &Observed,
    spec: &Cluster,
    drained: Drained,
) -> Result<(Outlook, Vec<Budget>), String> {
    let api = open_api(&connect(env, state, Some(observed)).await?, Some(observed), 120).await?;
    let mut pods = api.list(Listing::all(Pod::PATH, parse::read_pod)).await.map_err(|error| error.cause)?;
    if pods.is_empty() {
        return Ok(Default::default());
    }
    let mut nodes = parse::list_nodes();
    let mut volumes = Listing::all(Volume::PATH, |volume: Volume| {
        let rules = VolumeRules::read(&volume);
        Some(((volume.spec.claim_ref.namespace, volume.spec.claim_ref.name), rules))
    });
    let mut budgets = Listing::all(Budget::PATH, Some);
    api.read(vec![&mut nodes, &mut volumes, &mut budgets]).await.map_err(|error| error.cause)?;
    let by_claim = BTreeMap::from_iter(volumes.items);
    for pod in &mut pods {
        for claim in pod.claims.clone() {
            if let Some(rules) = by_claim.get(&(pod.namespace.clone(), claim.clone())) {
                rules.add_to(pod, &claim);
            }
        }
    }
    let name_nodes = |instances: BTreeSet<String>| BTreeSet::from_iter(instances.iter().map(|one| node_name(one).to_owned()));
    let surging = spec.groups.iter().filter(|group| group.rolling_update.single_replicas == SingleReplicas::Surge);
    let mut outlook = Outlook {
        nodes: nodes.items,
        pods,
        leaving: name_nodes(drained.leaving),
        returning: name_nodes(drained.returning),
        future: vec![],
        surging: surging.map(|group| group.name.clone()).collect(),
    };
    let is_new = |name: &String| outlook.nodes.iter().all(|node| node.labels.get(MACHINE_TYPE) != Some(name));
    let names = Vec::from_iter(spec.launches().map(|(_, launch)| launch.machine_type.clone()).filter(is_new));
    // Without these facts, requests are not compared.
    let types = match env.cloud_of(state).await {
        Ok(cloud) if !names.is_empty() => cloud.machine_types(&names).await.unwrap_or_default(),
        _ => vec![],
    };
    let groups = spec.groups.iter().filter(|group| group.role.joins());
    outlook.future = groups.flat_map(|group| predict_nodes(group, &outlook, &types)).collect();
    Ok((outlook, budgets.items))
}

/// The API server evicts no pod that several PodDisruptionBudgets select, whatever each of them allows.
fn warn_of_overlaps(outlook: &Outlook, budgets: &[Budget]) -> Vec<String> {
    let mut by_namespace = BTreeMap::<&str, Vec<&Budget>>::new();
    budgets.iter().for_each(|budget| by_namespace.entry(&budget.metadata.namespace).or_default().push(budget));
    let mut overlaps = BTreeMap::<_, Vec<&str>>::new();
    for pod in &outlook.pods {
        let is_drained = outlook.leaving.contains(&pod.node) || outlook.returning.contains(&pod.node);
        if !is_drained || matches!(pod.kind, PodKind::Daemon | PodKind::Static) {
            continue;
        }
        let selects = |budget: &&&Budget| budget.spec.selector.as_ref().is_some_and(|selector| selector.selects(&pod.labels));
        let selecting = by_namespace.get(pod.namespace.as_str()).into_iter().flatten().filter(selects);
        let names = Vec::from_iter(selecting.map(|budget| budget.metadata.name.as_str()));
        if names.len() > 1 {
            overlaps.entry((&pod.namespace, names)).or_default().push(&pod.name);
        }
    }
    let describe = |((namespace, names), pods): ((&String, Vec<&str>), Vec<&str>)| {
        let (names, pods) = (join_names(&names), join_names(&pods));
        clean::whole_line(&format!(
            "the PodDisruptionBudgets {names} in {namespace} all select {pods}; Kubernetes evicts no such pod, so leave only one of them"
        ))
    };
    overlaps.into_iter().map(describe).collect()
}

/// The Nodes that a group gets in addition to those that stay, each with how many of them there may be.
fn predict_nodes(group: &InstanceGroup, outlook: &Outlook, types: &[MachineType]) -> Vec<(Node, u32)> {
    let is_own = |node: &&Node| node.group.as_ref() == Some(&group.name);
    let model = outlook.nodes.iter().find(is_own).or(outlook.nodes.iter().find(|node| node.is_worker)).or(outlook.nodes.first());
    let Some(launch) = group.launch() else {
        let new = group.hosts().iter().filter(|host| outlook.nodes.iter().all(|node| node.name != host.name));
        return new.map(|host| (predict_node(group, &host.name, model), 1)).collect();
    };
    let staying = Vec::from_iter(outlook.nodes.iter().filter(is_own).filter(|node| !outlook.leaving.contains(&node.name)));
    let wanted = group.scaling().map_or(group.slot_count(), |scaling| scaling.max);
    let zones = u32::try_from(launch.zones.len()).unwrap_or(u32::MAX).max(1);
    let alike = outlook.nodes.iter().find(|node| node.labels.get(MACHINE_TYPE) == Some(&launch.machine_type));
    let sold = types.iter().find(|one| one.name == launch.machine_type);
    let predict = |(zone, place): (&String, u32)| {
        let there = staying.iter().filter(|node| node.labels.get(ZONE) == Some(zone)).count();
        let count = (wanted / zones + u32::from(place < wanted % zones)).saturating_sub(u32::try_from(there).unwrap_or(u32::MAX));
        let mut node = predict_node(group, "", alike.or(model));
        // A CSI driver repeats the zone under a key of its own.
        let old_zone = node.labels.insert(ZONE.into(), zone.clone());
        node.labels.values_mut().filter(|value| Some(&**value) == old_zone.as_ref()).for_each(|value| value.clone_from(zone));
        node.labels.insert(MACHINE_TYPE.into(), launch.machine_type.clone());
        node.labels.insert(CAPACITY_TYPE.into(), name_capacity_type(group.uses_spot()).into());
        if let Some(sold) = sold {
            let architecture = if sold.architectures.iter().any(|one| one == "arm64") { "arm64" } else { "amd64" };
            node.labels.insert("kubernetes.io/arch".into(), architecture.into());
        }
        node.allocatable = alike.map(|alike| alike.allocatable.clone()).or(sold.map(estimate_allocatable)).unwrap_or_default();
        (count > 0).then_some((node, count))
    };
    launch.zones.iter().zip(0..).filter_map(predict).collect()
}

fn predict_node(group: &InstanceGroup, name: &str, model: Option<&Node>) -> Node {
    let marks = group.marks_of(name);
    let is_automatic = |key: &str| AUTOMATIC.iter().any(|start| key.starts_with(start));
    let mut labels = BTreeMap::from_iter(model.iter().flat_map(|node| node.labels.clone()).filter(|(key, _)| is_automatic(key)));
    labels.insert("kubernetes.io/hostname".into(), name.into());
    labels.insert(format!("node-role.kubernetes.io/{}", group.role.as_str()), String::new());
    labels.insert("kubewright.io/instance-group".into(), group.name.clone());
    labels.extend(marks.labels);
    let taints = marks.taints.into_iter().chain(group.is_reserved().then(crate::cluster::Taint::control_plane));
    let taints = taints.map(|one| Taint { key: one.key, value: one.value, effect: one.effect.as_str().into() });
    Node {
        name: name.into(),
        group: Some(group.name.clone()),
        is_worker: group.role == Role::Node,
        is_ready: true,
        labels,
        taints: taints.filter(|taint| taint.effect != "PreferNoSchedule").collect(),
        ..Node::default()
    }
}

/// The kernel and the kubelet's eviction threshold take about a twentieth of the memory.
fn estimate_allocatable(sold: &MachineType) -> Resources {
    let bytes = u128::from(sold.memory_mib) * 1024 * 1024 / 20 * 19;
    [("cpu".into(), u128::from(sold.vcpus) * 1000), ("memory".into(), bytes * 1000)].into()
}
