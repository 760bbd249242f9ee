//! What Kubernetes made, in the plan of a delete. Load balancers go once the machines have ended, so that no controller makes them anew.
//! Volumes hold data: they go only where that is asked for.

use std::collections::BTreeSet;

use crate::change::{Change, Tags};
use crate::desired::{Leftover, ResourceId, tags};
use crate::observed::{Around, Balancer, Claimed, is_made_in};
use crate::plan::ActionId;
use crate::plan::Blocker;
use crate::plan::action::{Action, Call, Plan, Verb, Work, delete_id};
use crate::recorded::State;

/// The VPC of a cluster that is deleted.
pub struct Premises<'a> {
    pub state: &'a State,
    pub vpc: &'a str,
    /// The VPC is the cluster's own.
    pub is_own: bool,
    /// Ids of the cluster's objects.
    pub own: &'a BTreeSet<String>,
    pub balancers: &'a [Balancer],
}

impl Premises<'_> {
    /// Controllers tag by the cluster's name, which another cluster in a shared VPC may have as well. There the uid or the targets have to tell.
    fn is_proven(&self, one: &Balancer) -> bool {
        let groups = self.balancers.iter().filter(|group| group.balancers.contains(&one.id));
        let mut targets = groups.chain([one]).flat_map(|of| &of.targets).peekable();
        let by_targets = targets.peek().is_some() && targets.all(|target| self.own.contains(target));
        is_made_in(&self.state.cluster, &one.tags)
            && (self.is_own || self.state.leftovers.contains(&one.id) || by_targets || self.has_uid(&one.tags))
    }

    fn has_uid(&self, of_object: &Tags) -> bool {
        of_object.get(tags::CLAIMED_IN) == Some(&self.state.uid)
    }

    /// A target group stays with a balancer that stays.
    fn goes(&self, one: &Balancer) -> bool {
        self.is_proven(one)
            && self.balancers.iter().filter(|user| one.balancers.contains(&user.id)).all(|user| self.is_proven(user))
    }
}

/// Adds balancers, target groups and their security groups to a plan, and takes them out of `around`. Gives what [`State::leftovers`] is to hold.
pub fn balancers(plan: &mut Plan, site: &Premises<'_>, around: &mut Around) -> BTreeSet<String> {
    let cluster = &site.state.cluster;
    let (going, staying): (Vec<&Balancer>, Vec<&Balancer>) = site.balancers.iter().partition(|one| site.goes(one));
    let mut proven = site.state.leftovers.clone();
    proven.extend(going.iter().flat_map(|one| [one.id.clone(), one.interfaces()].into_iter().chain(one.security_groups.clone())));
    let machines = ids(plan, |resource| matches!(resource, ResourceId::Instance(_)));
    let wait = |description: &str| Call::AwaitInterfaces { vpc: site.vpc.to_owned(), description: description.to_owned() };
    let (mut actions, mut awaited) = (vec![], BTreeSet::new());
    for one in going.iter().filter(|one| one.kind != Leftover::TargetGroup) {
        actions.push(action(
            one.kind,
            &one.name,
            vec![delete(one.kind, &one.id), wait(&one.interfaces())],
            whose(&one.tags),
            &machines,
        ));
        awaited.insert(one.interfaces());
    }
    let may_be_ours = site.is_own && (site.state.model.features.create_balancers() || site.state.model.is_unknown());
    for description in around.interfaces.iter().map(|interface| &interface.description) {
        let Some(name) = description.strip_prefix("ELB ") else { continue };
        let is_deleted = site.balancers.iter().all(|one| one.interfaces() != *description);
        if is_deleted && (may_be_ours || proven.contains(description)) && awaited.insert(description.clone()) {
            actions.push(action(Leftover::Balancer, name, vec![wait(description)], "is already terminating".into(), &machines));
        }
    }
    around.interfaces.retain(|interface| !awaited.contains(&interface.description));
    let ended: Vec<ActionId> = actions.iter().map(|action| action.id.clone()).chain(machines).collect();
    let groups = going.iter().filter(|one| one.kind == Leftover::TargetGroup);
    actions.extend(groups.map(|one| action(one.kind, &one.name, vec![delete(one.kind, &one.id)], whose(&one.tags), &ended)));
    // Rules of the cluster's own groups name these, and go with them.
    let unnamed = [ended, ids(plan, |resource| matches!(resource, ResourceId::SecurityGroup(_)))].concat();
    let unproven = "has the cluster's tag, but cannot be proven to belong to it";
    around.security_groups.retain(|group| {
        if !is_made_in(cluster, &group.tags) || group.tags.contains_key(tags::CLUSTER_UID) || site.own.contains(&group.id) {
            return true;
        }
        let mut holders = around.interfaces.iter().filter(|interface| interface.groups.contains(&group.id));
        let is_free = holders.all(|interface| interface.instance.as_ref().is_some_and(|instance| site.own.contains(instance)));
        let (kind, goes) =
            (Leftover::BalancerGroup, is_free && (site.is_own || proven.contains(&group.id) || site.has_uid(&group.tags)));
        if goes {
            actions.push(action(kind, &group.id, vec![delete(kind, &group.id)], group.name.clone(), &unnamed));
        } else if !site.is_own {
            plan.kept.push(kept(kind, &group.id, &group.id, unproven.into()));
        }
        !goes
    });
    let tagged = staying.into_iter().filter(|one| is_made_in(cluster, &one.tags));
    plan.kept.extend(tagged.map(|one| kept(one.kind, &one.name, &one.id, unproven.into())));
    before_network(plan, actions);
    proven
}

pub fn volumes(plan: &mut Plan, claimed: &[Claimed], deletes: bool) {
    let machines = ids(plan, |resource| matches!(resource, ResourceId::Instance(_)));
    for one in claimed {
        let about = format!("{} GiB {}", one.size_gib, whose(&one.tags)).trim_end().to_owned();
        // People hand a volume to another cluster, or share it, by this tag.
        let is_shared = |(key, value): &(&String, &String)| {
            key.strip_prefix(&tags::of_kubernetes("")).is_some_and(|owner| owner != plan.cluster || *value != "owned")
        };
        if let Some((key, value)) = one.tags.iter().find(is_shared) {
            plan.kept.push(kept(one.kind, &one.id, &one.id, format!("{about}, tagged {key}={value}")));
        } else if deletes {
            let action = action(one.kind, &one.id, vec![delete(one.kind, &one.id)], about, &machines);
            plan.actions.push(Action { disruptive: Some("its data is lost".into()), ..action });
        } else {
            plan.kept.push(kept(one.kind, &one.id, &one.id, about));
        }
    }
}

/// Subnets, gateway and VPC are the last of a plan.
fn before_network(plan: &mut Plan, actions: Vec<Action>) {
    let is_held =
        |action: &Action| matches!(action.resource, ResourceId::Subnet(..) | ResourceId::InternetGateway | ResourceId::Vpc);
    let first = plan.actions.iter().position(is_held).unwrap_or(plan.actions.len());
    for held in plan.actions.iter_mut().filter(|action| is_held(action)) {
        held.after.extend(actions.iter().map(|action| action.id.clone()));
    }
    plan.actions.splice(first..first, actions);
}

pub(crate) fn ids(plan: &Plan, wanted: fn(&ResourceId) -> bool) -> Vec<ActionId> {
    plan.actions.iter().filter(|action| wanted(&action.resource)).map(|action| action.id.clone()).collect()
}

pub(crate) fn delete(kind: Leftover, id: &str) -> Call {
    Call::Change(Change::DeleteLeftover { kind, id: id.to_owned() })
}

pub(crate) fn action(kind: Leftover, name: &str, calls: Vec<Call>, reason: String, after: &[ActionId]) -> Action {
    let resource = ResourceId::Leftover(kind, name.to_owned());
    Action {
        id: delete_id(&resource, None),
        verb: Verb::Delete,
        resource,
        reasons: Vec::from_iter((!reason.is_empty()).then_some(reason)),
        details: vec![],
        after: after.to_vec(),
        disruptive: None,
        work: Work::Calls(calls),
    }
}

/// The object of Kubernetes that it was made for.
fn whose(tags: &Tags) -> String {
    let of_claim = |part: &str| tags.get(&format!("kubernetes.io/created-for/pvc/{part}"));
    let service =
        ["kubernetes.io/service-name", "service.k8s.aws/stack", "ingress.k8s.aws/stack"].iter().find_map(|key| tags.get(*key));
    match (of_claim("namespace").zip(of_claim("name")), service) {
        (Some((namespace, name)), _) => format!("of PVC {namespace}/{name}"),
        (None, service) => service.map(|service| format!("of {service}")).unwrap_or_default(),
    }
}

fn kept(kind: Leftover, name: &str, id: &str, whose: String) -> Blocker {
    let command = match kind {
        Leftover::ClassicBalancer => "elb delete-load-balancer --load-balancer-name",
        Leftover::Balancer => "elbv2 delete-load-balancer --load-balancer-arn",
        Leftover::TargetGroup => "elbv2 delete-target-group --target-group-arn",
        Leftover::BalancerGroup => "ec2 delete-security-group --group-id",
        Leftover::Volume => "ec2 delete-volume --volume-id",
        Leftover::VolumeSnapshot => "ec2 delete-snapshot --snapshot-id",
    };
    Blocker { kind: kind.words(), id: name.to_owned(), whose, next: format!("aws {command} {id}") }
}
