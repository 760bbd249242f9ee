//! What the answers of a cluster come to. Pure: answers in, problems out, the most fundamental first.

use std::collections::BTreeSet;

use super::NodeRow;
use crate::cluster::Cni;
use crate::diagnostic::Diagnostic;
use crate::inspect::etcdctl::format_command;
use crate::inspect::{AddOn, CLOCK_LIMIT, Leader, SeenNode, SeenPod, Vitals};
use crate::suggestion::Suggest;

/// Namespaces of what kubewright installs: kubeadm's pods, and those of pod networks.
pub const SYSTEM: [&str; 2] = ["kube-system", "kube-flannel"];
const STATIC: [&str; 4] = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
/// Age of a lease at which the machine is asked itself: the API calls a node NotReady no sooner.
const LATE: f64 = 40.0;
/// Pods named one by one.
const PODS_TOLD: usize = 5;

/// What a validation rests on.
pub struct Seen<'a> {
    pub cluster: &'a str,
    pub rows: &'a [NodeRow],
    pub pods: &'a [SeenPod],
    pub vitals: &'a Vitals,
    pub cni: Cni,
    pub has_kube_proxy: bool,
    /// The control plane that was asked.
    pub asked: &'a str,
    pub has_etcd_apart: bool,
    /// Workloads that were deleted or edited by hand. Whether the cluster needs their pods is judged already.
    pub altered: &'a [&'a str],
}

/// Namespace and DaemonSet of a pod network.
pub fn network(cni: Cni) -> Option<(&'static str, &'static str)> {
    match cni {
        Cni::Calico => Some(("kube-system", "calico-node")),
        Cni::Cilium => Some(("kube-system", "cilium")),
        Cni::Flannel => Some(("kube-flannel", "kube-flannel-ds")),
        Cni::None => None,
    }
}

/// Seconds by which a node's last lease is behind, where that is odd enough to ask the machine.
pub fn odd_lease(vitals: &Vitals, node: &str) -> Option<f64> {
    let age = vitals.leases.iter().find(|lease| lease.node == node)?.age;
    (!(-CLOCK_LIMIT..=LATE).contains(&age)).then_some(age)
}

/// Seconds since a kubelet last renewed its Lease, if it has stopped renewing it.
pub fn late_lease(vitals: &Vitals, node: &str) -> Option<f64> {
    odd_lease(vitals, node).filter(|age| *age > 0.0)
}

pub fn warn_of_nodes(seen: &[SeenNode], rows: &[NodeRow]) -> Vec<String> {
    let known = BTreeSet::from_iter(rows.iter().map(NodeRow::node));
    let warn = |node: &SeenNode| match &node.name {
        name if !node.ready && !known.contains(name.as_str()) => {
            Some(format!("the Node {name} is not Ready, and is no machine of the spec; delete it if its machine is gone"))
        }
        name => node.unschedulable.then(|| format!("the Node {name} is cordoned, and takes no new pods")),
    };
    seen.iter().filter_map(warn).collect()
}

/// Such a Node stays Ready.
pub fn diagnose_pressure(row: &NodeRow) -> Option<Diagnostic> {
    let what = format!("node {} ({}) has {}, so it evicts pods", row.slot, row.instance, row.pressure.join(" and "));
    (!row.pressure.is_empty()).then(|| Diagnostic::new(what).next(format!("kubectl describe node {}", row.node())))
}

impl Seen<'_> {
    fn row(&self, node: &str) -> Option<&NodeRow> {
        self.rows.iter().find(|row| row.node() == node)
    }

    /// Pods on such a node say nothing of their own.
    fn is_down(&self, node: &str) -> bool {
        self.row(node).is_some_and(|row| !row.ready || row.cause.is_some())
    }

    /// Everything but nodes.
    pub fn problems(&self) -> Vec<Diagnostic> {
        let mut problems = self.clocks();
        problems.extend(self.etcd());
        problems.extend(self.static_pods());
        problems.extend(self.leaders());
        let (addons, told) = self.addons();
        let proxy = if self.has_kube_proxy { "kube-proxy" } else { "cilium" };
        let blind = addons.iter().any(|(name, _)| ["coredns", proxy].contains(name));
        problems.extend(addons.into_iter().map(|(_, problem)| problem));
        problems.extend(self.dns().filter(|_| !blind));
        problems.extend(self.other_pods(&told));
        problems.extend(self.requests());
        problems
    }

    /// Nodes that look well by themselves, and yet date their leases into the future.
    fn clocks(&self) -> Vec<Diagnostic> {
        let rows = self.rows.iter().filter(|row| row.ready && row.cause.is_none());
        let ahead = rows.filter_map(|row| Some((row, odd_lease(self.vitals, row.node()).filter(|age| *age < 0.0)?)));
        ahead
            .map(|(row, age)| Diagnostic::new(format!("the clocks of {} and {} differ by {:.0} s", row.slot, self.asked, -age)))
            .collect()
    }

    fn etcd(&self) -> Vec<Diagnostic> {
        let Some(members) = self.vitals.etcd.as_ref().filter(|_| !self.has_etcd_apart) else { return vec![] };
        let mut problems = vec![];
        let control_planes: Vec<&NodeRow> = self.rows.iter().filter(|row| row.role.serves_api()).collect();
        let asked = control_planes.iter().find(|row| row.slot == self.asked).map(|row| row.node()).unwrap_or_default();
        for member in members {
            let owner = control_planes
                .iter()
                .find(|row| row.node() == member.name || member.name.is_empty() && row.address == member.address);
            let name = if member.name.is_empty() { &member.address } else { &member.name };
            match owner {
                None => problems.push(
                    Diagnostic::new(format!("etcd member {name} ({}) belongs to no machine of the cluster", member.id))
                        .next(remove(asked, &member.id)),
                ),
                Some(row) if self.is_down(row.node()) => {}
                Some(row) if member.name.is_empty() => {
                    problems.push(
                        Diagnostic::new(format!("etcd member {} of {} has never started", member.id, row.slot))
                            .next(remove(asked, &member.id)),
                    );
                }
                Some(row) if member.learner => {
                    problems.push(Diagnostic::new(format!("etcd of {} is a learner: it has no vote yet", row.slot)));
                }
                Some(row) if !member.healthy && !member.is_only_full() => {
                    problems.push(Diagnostic::new(format!("etcd of {} is not healthy: {}", row.slot, member.error)));
                }
                Some(_) => {}
            }
        }
        let is_in = |row: &NodeRow| members.iter().any(|member| member.name == row.node() || member.address == row.address);
        let lacking = control_planes.iter().filter(|row| row.ready && !is_in(row));
        problems.extend(lacking.map(|row| Diagnostic::new(format!("{} has no etcd member", row.slot))));
        problems
    }

    /// kubeadm's static pods, as the kubelets mirror them.
    fn static_pods(&self) -> Vec<Diagnostic> {
        let name = |part: &str, row: &NodeRow| format!("{part}-{}", row.node());
        let rows: Vec<&NodeRow> =
            self.rows.iter().filter(|row| row.role.serves_api() && row.ready && row.cause.is_none()).collect();
        let is = |pod: &SeenPod, wanted: &str| pod.namespace == "kube-system" && pod.name == wanted;
        // An API server without a single mirror pod does not show them.
        if !self.pods.iter().any(|pod| rows.iter().any(|row| STATIC.iter().any(|part| is(pod, &name(part, row))))) {
            return vec![];
        }
        let mut problems = vec![];
        for row in rows {
            for part in STATIC.into_iter().filter(|part| *part != "etcd" || !self.has_etcd_apart) {
                let wanted = name(part, row);
                match self.pods.iter().find(|pod| is(pod, &wanted)) {
                    None => problems.push(
                        Diagnostic::new(format!("{part} of {} is missing", row.slot))
                            .next(row.on(&format!("ls -l /etc/kubernetes/manifests/{part}.yaml"))),
                    ),
                    Some(pod) if !pod.ready && pod.reason == "Running" => problems.push(
                        Diagnostic::new(format!("{part} of {} runs, but is not ready", row.slot))
                            .next(format!("kubectl -n kube-system describe pod {wanted}")),
                    ),
                    Some(pod) if !pod.ready => problems.push(
                        Diagnostic::new(format!("{part} of {} does not run: {}", row.slot, pod.reason))
                            .next(format!("kubectl -n kube-system logs {wanted} --previous")),
                    ),
                    Some(_) => {}
                }
            }
        }
        problems
    }

    /// A component that waits for its Lease is Ready, and does nothing.
    fn leaders(&self) -> impl Iterator<Item = Diagnostic> {
        self.vitals.leaders.iter().filter(|leader| !leader.is_active()).map(|Leader { component, age }| {
            Diagnostic::new(format!("{component} has had no leader for {age:.0} s, so it does no work"))
                .next(format!("kubectl -n kube-system logs --selector component={component}"))
        })
    }

    /// DaemonSets and Deployments of the system, each by its name, and the pods that are told with them.
    fn addons(&self) -> (Vec<(&str, Diagnostic)>, BTreeSet<&str>) {
        let (mut problems, mut told) = (vec![], BTreeSet::new());
        let Some(addons) = &self.vitals.addons else { return (problems, told) };
        let proxy = self.has_kube_proxy.then_some(("kube-system", "kube-proxy"));
        let required = network(self.cni).into_iter().chain(proxy).chain([("kube-system", "coredns")]);
        for (namespace, name) in required.filter(|(_, name)| !self.altered.contains(name)) {
            if !addons.iter().any(|addon| (addon.namespace.as_str(), addon.name.as_str()) == (namespace, name)) {
                let problem = Diagnostic::new(format!("{name} is missing in the namespace {namespace}"));
                problems.push((name, problem.next(Suggest::Update.of(self.cluster).yes())));
            }
        }
        for addon in addons.iter().filter(|addon| SYSTEM.contains(&addon.namespace.as_str())) {
            let own: Vec<&SeenPod> = self.pods.iter().filter(|pod| !pod.ready && belongs(pod, addon)).collect();
            let excused = own.iter().filter(|pod| self.is_down(&pod.node)).count() as u64;
            told.extend(own.iter().map(|pod| pod.name.as_str()));
            let (kind, name) = (addon.kind.to_lowercase(), addon.name.as_str());
            if addon.wanted == 0 && addon.name == "coredns" && !self.altered.contains(&name) {
                problems.push((
                    name,
                    Diagnostic::new("coredns has no replicas, so cluster DNS does not work")
                        .next(format!("kubectl -n {} scale {kind}/{name} --replicas=2", addon.namespace)),
                ));
            } else if addon.wanted.saturating_sub(addon.ready) > excused {
                let why = own.iter().find(|pod| !self.is_down(&pod.node)).map(|pod| format!(": {} {}", pod.name, pod.reason));
                problems.push((
                    name,
                    Diagnostic::new(format!(
                        "{name}: {} of {} pods are ready{}",
                        addon.ready,
                        addon.wanted,
                        why.unwrap_or_default()
                    ))
                    .next(format!("kubectl -n {} describe {kind}/{name}", addon.namespace)),
                ));
            }
        }
        (problems, told)
    }

    fn dns(&self) -> Option<Diagnostic> {
        let dns = self.vitals.dns.as_ref().filter(|dns| !dns.answered)?;
        let what =
            format!("the cluster's DNS ({}) gives {} no address of kubernetes.default: {}", dns.server, self.asked, dns.error);
        Some(Diagnostic::new(what).next("kubectl -n kube-system logs deployment/coredns"))
    }

    fn other_pods(&self, told: &BTreeSet<&str>) -> Vec<Diagnostic> {
        let is_static =
            |pod: &SeenPod| pod.name.strip_suffix(&pod.node).is_some_and(|part| STATIC.contains(&part.trim_end_matches('-')));
        let pods = self.pods.iter().filter(|pod| {
            SYSTEM.contains(&pod.namespace.as_str())
                && !pod.ready
                && !told.contains(pod.name.as_str())
                && !self.is_down(&pod.node)
                && !is_static(pod)
        });
        let mut problems: Vec<Diagnostic> = pods
            .map(|pod| {
                Diagnostic::new(format!("pod {}/{} is not ready: {}", pod.namespace, pod.name, pod.reason))
                    .next(format!("kubectl -n {} describe pod/{}", pod.namespace, pod.name))
            })
            .collect();
        let more = problems.len().saturating_sub(PODS_TOLD);
        problems.truncate(PODS_TOLD);
        problems.extend((more > 0).then(|| Diagnostic::new(format!("{more} more pods are not ready"))));
        problems
    }

    fn requests(&self) -> Option<Diagnostic> {
        let [first, rest @ ..] = self.vitals.pending.as_slice() else { return None };
        let more = if rest.is_empty() { String::new() } else { format!(", and {} more", rest.len()) };
        let what = format!("a CertificateSigningRequest is waiting for approval: {} of {}{more}", first.name, first.user);
        Some(Diagnostic::new(what).next(format!("kubectl certificate approve {}", first.name)))
    }
}

fn belongs(pod: &SeenPod, addon: &AddOn) -> bool {
    pod.namespace == addon.namespace && pod.name.strip_prefix(&addon.name).is_some_and(|rest| rest.starts_with('-'))
}

fn remove(asked: &str, member: &str) -> String {
    format_command(asked, &format!("member remove {member}"))
}
