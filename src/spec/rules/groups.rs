//! Instance groups: names, counts, what each role may have.

use std::collections::BTreeSet;

use crate::cluster::{Amount, Role, UpgradeBy};
use crate::spec::file::{GroupKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::read::List;
use crate::spec::table::Ground;

/// Machines of one cluster (kubernetes.io/docs/setup/best-practices/cluster-large).
const MOST_MACHINES: u64 = 5000;
/// AWS allows 50 tags on a resource; ten are for kubewright, Kubernetes and what else writes tags.
const MOST_TAGS: usize = 40;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(groups) = &spec.instance_group else { return };
    names(&groups.value, findings);
    quorum(groups, Role::ControlPlane, findings);
    quorum(groups, Role::Etcd, findings);
    total(&groups.value, findings);
    for group in &groups.value.items {
        bastion(&group.value, findings);
        etcd(&group.value, findings);
        taints(&group.value, findings);
        workloads(&group.value, findings);
        rolling_update(&group.value, findings);
        tags(spec, &group.value, findings);
    }
}

fn names(groups: &List<GroupKeys>, findings: &mut Findings) {
    let mut seen = BTreeSet::new();
    for name in groups.values().filter_map(|keys| keys.name.as_ref()) {
        if !seen.insert(&name.value.0) {
            let fault = Fault::new(Code::DuplicateGroup, format!("a second instance group is called `{}`", name.value.0));
            findings.error(&name.span, fault.help("each group needs a unique name"));
        }
    }
}

impl GroupKeys {
    /// How many machines it has at most, and where that is said.
    pub(crate) fn size(&self) -> Option<At<u32>> {
        let listed = self.hosts.as_ref().and_then(|at| Some((u32::try_from(at.value.written).ok()?, &at.span)));
        let most = self.count.as_ref().or_else(|| self.scale.as_ref()?.value.max.as_ref());
        let (value, span) = most.map(|at| (at.value.0, &at.span)).or(listed)?;
        Some(At { value, span: span.clone() })
    }
}

/// etcd needs a majority of its members, which are the control planes unless it has machines of its own.
fn quorum(groups: &At<List<GroupKeys>>, role: Role, findings: &mut Findings) {
    let all_read = groups.value.items.len() == groups.value.written && groups.value.values().all(|keys| keys.role.is_some());
    let sizes: Option<Vec<At<u32>>> = groups.value.values().filter(|keys| is(keys, role)).map(GroupKeys::size).collect();
    let Some(sizes) = sizes.filter(|_| all_read) else { return };
    let fault = |message: String| Fault::new(Code::Quorum, message);
    let Some(last) = sizes.last() else {
        if role == Role::ControlPlane {
            let size = if findings.ground == Ground::Ec2 { "count = 1, 3 or 5" } else { "1, 3 or 5 hosts" };
            let help = format!("add an [[instance_group]] with role = \"control-plane\" and {size}");
            findings.error(&groups.span, fault("there is no control-plane node".into()).help(help));
        }
        return;
    };
    let what = if role == Role::Etcd { "etcd machine" } else { "control-plane node" };
    let count: u64 = sizes.iter().map(|size| u64::from(size.value)).sum();
    let why = if count == 2 { "lose quorum when one fails" } else { "tolerate no more failures than one fewer" };
    let fault = match count {
        0 => fault(format!("there is no {what}; use 1, 3 or 5")),
        _ if role != Role::Etcd && groups.value.values().any(|keys| is(keys, Role::Etcd)) => return,
        8.. => fault(format!("{count} {what}s are too many: etcd gets slower with each; use 1, 3 or 5, at most 7")),
        1 | 3 | 5 | 7 => return,
        // Two are the way from three to three, where the same host leaves and comes back.
        _ if findings.ground == Ground::Hosts => {
            return findings.warning(&last.span, fault(format!("{count} {what}s {why}; use 1, 3 or 5")));
        }
        _ if sizes.len() == 1 => fault(format!("{count} {what}s {why}; use 1, 3 or 5")),
        // What is right here depends on the other groups.
        _ => {
            let (here, all) = if count < 6 { (last.value + 1, count + 1) } else { (last.value.saturating_sub(1), count - 1) };
            fault(format!("{count} {what}s {why}")).help(format!("with count = {here} in this group there are {all}"))
        }
    };
    findings.error(&last.span, fault);
}

fn workloads(keys: &GroupKeys, findings: &mut Findings) {
    let is_other = keys.role.as_ref().is_some_and(|role| role.value != Role::ControlPlane);
    if let Some(key) = keys.run_workloads.as_ref().filter(|key| key.value && is_other) {
        let fault = Fault::new(Code::Taint, "`run_workloads` is for groups with the role control-plane");
        findings.error(&key.span, fault.help("leave it out"));
    }
}

/// A machine of etcd is no Kubernetes node.
fn etcd(keys: &GroupKeys, findings: &mut Findings) {
    let said = [
        ("labels", keys.labels.as_ref().filter(|at| !at.value.0.is_empty()).map(|at| &at.span)),
        ("taints", keys.taints.as_ref().filter(|at| at.value.written > 0).map(|at| &at.span)),
        ("kubelet_args", keys.kubelet_args.as_ref().filter(|at| !at.value.0.is_empty()).map(|at| &at.span)),
    ];
    for (key, span) in said.into_iter().filter_map(|(key, span)| Some((key, span?))).filter(|_| is(keys, Role::Etcd)) {
        let fault = Fault::new(Code::Component, "an etcd machine is not a Kubernetes node");
        findings.error(span, fault.help(format!("leave `{key}` out")));
    }
}

fn total(groups: &List<GroupKeys>, findings: &mut Findings) {
    let mut sum = 0;
    for count in groups.values().filter_map(GroupKeys::size) {
        let before = sum;
        sum += u64::from(count.value);
        if before <= MOST_MACHINES && sum > MOST_MACHINES {
            let message =
                format!("with this group the cluster has more than {MOST_MACHINES} machines, the most that Kubernetes supports");
            findings.error(&count.span, Fault::new(Code::OutOfRange, message));
        }
    }
}

/// A bastion is no Kubernetes node.
fn bastion(keys: &GroupKeys, findings: &mut Findings) {
    if !is(keys, Role::Bastion) {
        return;
    }
    #[track_caller]
    fn fault(message: &str, help: &str) -> Fault {
        Fault::new(Code::Bastion, message).help(help)
    }
    if let Some(count) = keys.count.as_ref().filter(|count| count.value.0 == 0) {
        findings.error(
            &count.span,
            fault("a bastion group without machines would cut off SSH", "set count = 1, or remove the group"),
        );
    }
    if let Some(labels) = keys.labels.as_ref().filter(|labels| !labels.value.0.is_empty()) {
        findings.error(&labels.span, fault("a bastion is not a Kubernetes node and has no labels", "leave `labels` out"));
    }
    if let Some(taints) = keys.taints.as_ref().filter(|taints| taints.value.written > 0) {
        findings.error(&taints.span, fault("a bastion is not a Kubernetes node and has no taints", "leave `taints` out"));
    }
}

fn taints(keys: &GroupKeys, findings: &mut Findings) {
    let mut seen = BTreeSet::new();
    for taint in keys.taints.iter().flat_map(|taints| &taints.value.items) {
        if !seen.insert((&taint.value.key, taint.value.effect)) {
            let message = format!("a second taint has the key `{}` and this effect", taint.value.key);
            findings
                .error(&taint.span, Fault::new(Code::Taint, message).help("Kubernetes keeps one value for each key and effect"));
        }
    }
}

fn rolling_update(keys: &GroupKeys, findings: &mut Findings) {
    let Some(rolling) = keys.rolling_update.as_ref() else { return };
    let replaced = rolling.value.upgrade.as_ref().filter(|upgrade| upgrade.value == UpgradeBy::Replace);
    if let Some(upgrade) = replaced.filter(|_| is(keys, Role::ControlPlane)) {
        let message = "control-plane nodes are upgraded in place: one that joins takes the version of the cluster's kubeadm \
            configuration, which only `kubeadm upgrade apply` on a control-plane node moves";
        let fault = Fault::new(Code::RollingUpdate, message);
        findings.error(&upgrade.span, fault.help("leave `upgrade` out, or write \"in-place\""));
    }
    if let Some(upgrade) = replaced.filter(|_| is(keys, Role::Etcd)) {
        findings.error(&upgrade.span, Fault::new(Code::RollingUpdate, "etcd is upgraded in place").help("leave `upgrade` out"));
    }
    let (Some(surge), Some(unavailable)) = (&rolling.value.max_surge, &rolling.value.max_unavailable) else { return };
    let none = |amount: Amount| matches!(amount, Amount::Count(0) | Amount::Percent(0));
    if none(surge.value) && none(unavailable.value) {
        let fault =
            Fault::new(Code::RollingUpdate, "with neither `max_surge` nor `max_unavailable` no machine could ever be replaced");
        findings.error(&surge.span, fault.help("set one of them to 1"));
    }
    let one_at_most = |amount: Amount| matches!(amount, Amount::Count(0 | 1));
    for amount in [surge, unavailable].into_iter().filter(|amount| is(keys, Role::ControlPlane) && !one_at_most(amount.value)) {
        let fault =
            Fault::new(Code::RollingUpdate, "control-plane nodes are replaced one at a time, or etcd could lose its quorum");
        findings.error(&amount.span, fault.help("write 0 or 1"));
    }
}

/// Machines carry the tags of the cluster and of their group.
fn tags(spec: &SpecFile, group: &GroupKeys, findings: &mut Findings) {
    let own = group.tags.as_ref();
    let maps = [spec.tags.as_ref(), own];
    let keys: BTreeSet<&str> =
        maps.into_iter().flatten().flat_map(|map| &map.value.0).map(|(key, _)| key.value.0.as_str()).collect();
    let place = own.filter(|own| !own.value.0.is_empty()).or(spec.tags.as_ref());
    if let Some(place) = place.filter(|_| keys.len() > MOST_TAGS) {
        let message = format!("{} tags are too many; the limit is {MOST_TAGS} for cluster and group together", keys.len());
        findings.error(&place.span, Fault::new(Code::Tag, message));
    }
}

fn is(keys: &GroupKeys, role: Role) -> bool {
    keys.role.as_ref().is_some_and(|at| at.value == role)
}
