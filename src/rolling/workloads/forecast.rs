//! What a dry run can know of the pods that it would evict: which could start nowhere else, which are lost, and which have a gap.

use std::collections::{BTreeMap, BTreeSet};

use super::placement::Misfit;
use super::{Node, Owner, Pod, PodKind, Resources};

/// Names that one warning lists before it counts the rest.
const NAMED: usize = 5;

/// A cluster before its drains.
#[derive(Clone, Debug, Default)]
pub struct Outlook {
    pub nodes: Vec<Node>,
    pub pods: Vec<Pod>,
    /// The Nodes that leave for good.
    pub leaving: BTreeSet<String>,
    /// The Nodes that are drained and come back.
    pub returning: BTreeSet<String>,
    /// The machines that the spec launches, each with how many there may be. An empty `allocatable` is not known.
    pub future: Vec<(Node, u32)>,
    /// The groups that move single replicas without a gap.
    pub surging: BTreeSet<String>,
}

pub fn list_warnings(outlook: &Outlook) -> Vec<String> {
    let is_drained = |pod: &&Pod| outlook.leaving.contains(&pod.node) || outlook.returning.contains(&pod.node);
    let drained = Vec::from_iter(outlook.pods.iter().filter(|pod| pod.serves() && !pod.is_exempt).filter(is_drained));
    let mut warnings = outlook.list_homeless(&drained);
    warnings.extend(outlook.warn_of_capacity());
    let bare = drained.iter().filter(|pod| pod.kind == PodKind::Bare).map(|pod| format!("{}/{}", pod.namespace, pod.name));
    warnings
        .extend(enumerate(bare).map(|pods| format!("these pods have no controller, so a drain deletes them for good: {pods}")));
    warnings.extend(outlook.list_gaps(&drained));
    warnings
}

/// `None`: there is no name.
fn enumerate(names: impl Iterator<Item = String>) -> Option<String> {
    let names = Vec::from_iter(BTreeSet::from_iter(names));
    let rest = names.len().saturating_sub(NAMED);
    let more = if rest > 0 { format!(" and {rest} more") } else { String::new() };
    (!names.is_empty()).then(|| format!("{}{more}", Vec::from_iter(names.into_iter().take(NAMED)).join(", ")))
}

fn name_workload(pod: &Pod) -> String {
    pod.guess_workload().map_or_else(|| format!("pod {}/{}", pod.namespace, pod.name), |owner| owner.to_string())
}

impl Outlook {
    fn list_remaining(&self) -> impl Iterator<Item = (&Node, u32)> {
        let staying = self.nodes.iter().filter(|node| node.is_ready && !self.leaving.contains(&node.name));
        self.future.iter().map(|(node, count)| (node, *count)).chain(staying.map(|node| (node, 1)))
    }

    fn list_homeless(&self, drained: &[&Pod]) -> Vec<String> {
        let groups = BTreeMap::from_iter(self.nodes.iter().map(|node| (&node.name, &node.group)));
        let (mut by_cause, mut judged) = (BTreeMap::<String, Vec<String>>::new(), BTreeMap::<_, Vec<&Pod>>::new());
        for pod in drained.iter().filter(|pod| self.leaving.contains(&pod.node)) {
            // Replicas mostly ask for the same, so a large cluster is compared once for each workload.
            let alike = judged.entry(&pod.controller).or_default();
            let is_judged = alike.iter().any(|other| other.placement == pod.placement && other.requests == pod.requests);
            let is_own_daemon = pod.kind == PodKind::Daemon && pod.placement.rules.is_empty();
            if is_judged || is_own_daemon || matches!(pod.kind, PodKind::Static | PodKind::Bare) {
                continue;
            }
            alike.push(pod);
            if let Some(cause) = self.explain_homeless(pod, groups.get(&pod.node).and_then(|group| group.as_deref())) {
                by_cause.entry(cause).or_default().push(name_workload(pod));
            }
        }
        let describe = |(cause, names): (String, Vec<String>)| {
            Some(format!("a pod of {} could start on no remaining machine, because {cause}", enumerate(names.into_iter())?))
        };
        by_cause.into_iter().filter_map(describe).collect()
    }

    /// The cause, with its cure.
    fn explain_homeless(&self, pod: &Pod, group: Option<&str>) -> Option<String> {
        let has_room = |node: &Node| find_shortage(&pod.requests, &node.allocatable).is_none();
        if self.list_remaining().any(|(node, _)| pod.placement.fits(node) && has_room(node)) {
            return None;
        }
        let mut nodes = Vec::from_iter(self.list_remaining().map(|(node, _)| node));
        nodes.sort_by_key(|node| (node.group.as_deref() != group, !node.is_worker));
        let heir = nodes.first()?.group.as_deref().filter(|_| nodes.first().is_some_and(|node| node.is_worker));
        let group = heir.map_or_else(|| "an instance group".into(), |name| format!("instance group {name}"));
        Some(match pod.placement.explain_homeless(&nodes) {
            // The check of local PVs has its own message.
            Some(Misfit::Volume(..)) if pod.placement.is_pinned_to(&pod.node) => return None,
            Some(misfit) if pod.placement.is_pinned_to(&pod.node) => format!("{misfit}; select a label of {group} instead"),
            Some(misfit @ Misfit::Label(needed))
                if matches!(needed.operator.as_str(), "In" | "Exists") && !is_given(&needed.key) =>
            {
                let value = needed.values.first().map_or("true", String::as_str);
                format!("{misfit}; unless a controller sets it, add `labels = {{ {:?} = {value:?} }}` to {group}", needed.key)
            }
            Some(misfit @ Misfit::Label(_)) => format!("{misfit}; change the pod, or keep such machines in the spec"),
            Some(misfit @ Misfit::Volume(..)) => format!("{misfit}; keep that zone in `zones` of {group}, with a machine in it"),
            Some(misfit @ Misfit::Taint(_)) => format!("{misfit}; give it a toleration, or keep a group without that taint"),
            None => {
                let fitting = nodes.iter().find(|node| pod.placement.fits(node))?;
                let resource = find_shortage(&pod.requests, &fitting.allocatable)?;
                format!("it requests more {resource} than any has; give {group} a larger `machine_type`")
            }
        })
    }

    /// Compares sums, so it misses a cluster that is only fragmented.
    fn warn_of_capacity(&self) -> Option<String> {
        let (mut needed, mut available) = (Resources::new(), Resources::new());
        let workers = BTreeSet::from_iter(self.nodes.iter().filter(|node| node.is_worker).map(|node| &node.name));
        let takes_pods = |node: &Node| node.is_worker || node.taints.is_empty();
        for pod in self.pods.iter().filter(|pod| workers.contains(&pod.node) && !pod.is_exempt && !pod.is_terminating) {
            if pod.kind == PodKind::Replica || !self.leaving.contains(&pod.node) {
                add(&mut needed, &pod.requests, 1);
            }
        }
        for (node, count) in self.list_remaining().filter(|(node, _)| takes_pods(node)) {
            if node.allocatable.is_empty() {
                return None;
            }
            add(&mut available, &node.allocatable, count);
        }
        let resource = find_shortage(&needed, &available).filter(|_| self.leaving.iter().any(|node| workers.contains(node)))?;
        Some(format!(
            "the pods request more {resource} than the remaining workers have together, so a drain will stop; \
             raise `count`, or choose a larger `machine_type`"
        ))
    }

    fn list_gaps(&self, drained: &[&Pod]) -> Vec<String> {
        let mut replicas = BTreeMap::<Owner, usize>::new();
        for owner in self.pods.iter().filter(|pod| pod.serves()).filter_map(Pod::guess_workload) {
            *replicas.entry(owner).or_default() += 1;
        }
        let failing = self.pods.iter().filter(|pod| !pod.serves() && !pod.is_terminating && !pod.node.is_empty());
        let half_broken = BTreeSet::from_iter(failing.filter_map(Pod::guess_workload));
        let nodes = BTreeMap::from_iter(self.nodes.iter().map(|node| (&node.name, node)));
        let open = Vec::from_iter(self.nodes.iter().filter(|node| node.is_ready && !node.is_cordoned));
        let (mut singles, mut movable, mut survivors, mut without_room) = (vec![], false, vec![], vec![]);
        for pod in drained.iter().filter(|pod| pod.kind == PodKind::Replica) {
            let Some(owner) = pod.guess_workload() else { continue };
            let may_surge = owner.kind == "Deployment" && pod.exclusive_claims.is_empty();
            let group = nodes.get(&pod.node).and_then(|node| node.group.as_ref());
            let surges = group.is_some_and(|group| self.surging.contains(group));
            let is_single = replicas.get(&owner) == Some(&1);
            if self.returning.contains(&pod.node) && !open.iter().any(|node| node.name != pod.node && pod.placement.fits(node)) {
                // One that is pinned beside its peers leaves them serving.
                if is_single || !pod.placement.is_pinned_to(&pod.node) {
                    without_room.push(owner.to_string());
                }
            } else if is_single && may_surge && half_broken.contains(&owner) {
                // The pods do not tell how many replicas their Deployment wants, nor its strategy.
                survivors.push(owner.to_string());
            } else if is_single && !(may_surge && surges) {
                movable |= may_surge;
                singles.push(owner.to_string());
            }
        }
        let cure = if movable { "; `rolling_update.single_replicas = \"surge\"` moves a Deployment without one" } else { "" };
        let singles = enumerate(singles.into_iter())
            .map(|all| format!("these have one replica that runs, and a gap while it moves: {all}{cure}"));
        let survivors = enumerate(survivors.into_iter()).map(|all| {
            format!("only one pod of these works, so they have a gap unless they have several replicas and can surge: {all}")
        });
        let without_room = enumerate(without_room.into_iter())
            .map(|all| format!("these fit on no other Node, so their pods are down until their machine is back: {all}"));
        singles.into_iter().chain(survivors).chain(without_room).collect()
    }
}

/// Whether Kubernetes or kubewright sets a label, so that the spec cannot.
fn is_given(key: &str) -> bool {
    ["kubernetes.io/", "topology.kubernetes.io/", "node.kubernetes.io/", "kubewright.io/"]
        .iter()
        .any(|start| key.starts_with(start))
}

/// Only CPU and memory, which a machine type tells.
fn find_shortage(needed: &Resources, available: &Resources) -> Option<&'static str> {
    let is_short = |name: &str| needed.get(name).zip(available.get(name)).is_some_and(|(needed, available)| needed > available);
    [("cpu", "CPU"), ("memory", "memory")].into_iter().find(|(name, _)| is_short(name)).map(|(_, word)| word)
}

fn add(sum: &mut Resources, more: &Resources, times: u32) {
    for (name, amount) in more {
        let total = sum.entry(name.clone()).or_default();
        *total = total.saturating_add(amount.saturating_mul(times.into()));
    }
}
