//! Tags of what exists: those that are missing or differ are set again, those that the spec no longer has are taken away.
//!
//! Attempt and launch settings belong to the moment of creation. Tags that nobody asked for are somebody else's and stay.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::change::{Asg, Change, Elb, Iam, Ref, Tags};
use crate::cluster::{Cluster, InstanceGroup};
use crate::desired::scaling::AUTOSCALER;
use crate::desired::{ResourceId, tags};
use crate::plan::ActionKind;
use crate::plan::action::{Call, Verb};
use crate::plan::aws::{firewall, network, roles, scaling};
use crate::plan::builder::{Builder, update};
use crate::plan::drift::{BY_HAND, Drift};

pub fn existing(builder: &mut Builder<'_>) {
    let (mut actions, mut warnings) = (vec![], vec![]);
    // The registered revision too: a run that did not finish may have set its tags.
    let before: Vec<&Cluster> = builder.input.previous.into_iter().chain([&builder.input.recorded.model]).collect();
    let mut groups_before = BTreeMap::<&str, Vec<&InstanceGroup>>::new();
    for group in before.iter().flat_map(|cluster| &cluster.groups) {
        groups_before.entry(&group.name).or_default().push(group);
    }
    let deleted: BTreeSet<ResourceId> =
        builder.plan.actions.iter().filter(|action| action.verb == Verb::Delete).map(|action| action.resource.clone()).collect();
    for (resource, id, have, twin) in builder.found.all() {
        // What is replaced gets its tags with its new object.
        if twin || deleted.contains(resource) || builder.has(&ActionKind::Replace.of(resource)) {
            continue;
        }
        let shared = match resource {
            ResourceId::Vpc => Cow::Owned(network::vpc_tags(builder)),
            ResourceId::Subnet(..) => Cow::Owned(network::subnet_tags(builder, resource)),
            ResourceId::SecurityGroup(_) => Cow::Owned(firewall::group_tags(builder, resource)),
            ResourceId::Instance(slot) => builder.live_tags(slot),
            ResourceId::IamRole(_) | ResourceId::InstanceProfile(_) | ResourceId::PodRole(_) | ResourceId::OidcProvider(_) => {
                Cow::Owned(tags::for_iam(&builder.shared_tags(&[])))
            }
            ResourceId::LoadBalancer | ResourceId::TargetGroup => Cow::Owned(tags::plain(&builder.shared_tags(&[]))),
            ResourceId::ScalingGroup(name) => match builder.input.cluster.group(name) {
                Some(group) => Cow::Owned(scaling::group_tags(builder, group)),
                None => continue,
            },
            _ => Cow::Owned(builder.shared_tags(&[])),
        };
        let own = builder.own_tags(resource);
        let want = || {
            let own = own.iter().map(|(key, value)| (*key, value));
            shared.iter().map(|(key, value)| (key.as_str(), value)).chain(own)
        };
        let group = have.get(tags::GROUP).filter(|_| matches!(resource, ResourceId::Instance(_) | ResourceId::ScalingGroup(_)));
        let of_group: Vec<&InstanceGroup> =
            group.and_then(|name| groups_before.get(name.as_str())).into_iter().flatten().copied().collect();
        let of_spec: BTreeSet<&String> = before
            .iter()
            .flat_map(|cluster| cluster.tags.keys())
            .chain(of_group.iter().filter_map(|group| group.launch()).flat_map(|launch| launch.tags.keys()))
            .chain(have.keys().filter(|key| matches!(resource, ResourceId::ScalingGroup(_)) && key.starts_with(AUTOSCALER)))
            .collect();
        let surplus: Vec<String> =
            of_spec.into_iter().filter(|key| have.contains_key(*key) && !want().any(|(name, _)| name == *key)).cloned().collect();
        let missing: Tags = want()
            .filter(|(key, value)| have.get(*key) != Some(value))
            .map(|(key, value)| (key.to_owned(), value.clone()))
            .collect();
        if missing.is_empty() && surplus.is_empty() {
            continue;
        }
        let mut details: Vec<String> = missing
            .iter()
            .map(|(key, value)| match have.get(key) {
                Some(old) => format!("~ tag {key}: {old} -> {value}"),
                None => format!("+ tag {key}: {value}"),
            })
            .collect();
        details.extend(surplus.iter().map(|key| format!("- tag {key}")));
        let drift = if builder.was_finished(resource) { drift(builder, resource, id, have, &missing) } else { vec![] };
        let all_by_hand = !drift.is_empty() && drift.len() == missing.len() && surplus.is_empty();
        // The instance comes last: its tags tell the next plan that all are done.
        let instance = builder.found.instances.get(resource).and_then(|twins| twins.first()).filter(|_| !all_by_hand);
        let attached = instance.iter().flat_map(|instance| &instance.attached).map(String::as_str);
        let calls = attached.chain([id]).flat_map(|id| calls(builder, resource, id, missing.clone(), surplus.clone())).collect();
        if missing.contains_key(tags::CLUSTER_UID)
            && !limits_characters(resource)
            && !matches!(resource, ResourceId::ScalingGroup(_) | ResourceId::Runner)
        {
            warnings.push(warn_of_lost_tag(&builder.plan.region, resource, id, &missing));
        }
        let reason = if all_by_hand { BY_HAND } else { "tags differ" };
        let mut action = update(ActionKind::Tag, resource.clone(), calls, reason.into());
        action.details = details;
        actions.push((action, drift));
    }
    for (mut action, drift) in actions {
        builder.drifted(&mut action, drift);
        builder.add(action);
    }
    builder.plan.warnings.extend(warnings);
    unreached(builder);
}

pub(super) fn warn_of_lost_tag(region: &str, resource: &ResourceId, id: &str, missing: &Tags) -> String {
    format!(
        "{resource} ({id}) has lost the tag by which exported IAM policies allow changes; if they deny this plan, an administrator runs:  {}",
        suggest_tagging(region, id, missing)
    )
}

/// The command that gives EC2 resources those of the tags by which they are found.
pub fn suggest_tagging(region: &str, ids: &str, all: &Tags) -> String {
    let keys =
        [tags::CLUSTER, tags::CLUSTER_UID, tags::SCALED_IN, tags::ATTEMPT, tags::RESOURCE, tags::GROUP, "kubewright.io/role"];
    // kubewright's own values need no quotes, and others are left out.
    let is_plain = |value: &&String| value.chars().all(|c| c.is_ascii_alphanumeric() || ".-/".contains(c));
    let pairs = keys.into_iter().filter_map(|key| Some(format!("Key={key},Value={}", all.get(key).filter(is_plain)?)));
    format!("aws ec2 create-tags --region {region} --resources {ids} --tags {}", Vec::from_iter(pairs).join(" "))
}

/// Says where the spec's tags do not go, when they or the resources are new.
fn unreached(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let is_edited = builder.input.previous.is_none_or(|previous| previous.tags != cluster.tags);
    let is_due = |exists: bool, is_kind: fn(&ResourceId) -> bool| {
        (exists && is_edited)
            || builder.plan.actions.iter().any(|action| action.verb == Verb::Create && is_kind(&action.resource))
    };
    let roles = is_due(!builder.found.roles.is_empty(), |resource| matches!(resource, ResourceId::IamRole(_)));
    let balancer = is_due(cluster.api.load_balancer.is_some(), |resource| *resource == ResourceId::LoadBalancer);
    let plain = "only letters, digits, spaces and _.:/=+-@ are sent there";
    let places = [
        (roles, tags::for_iam(&cluster.tags), format!("IAM roles: {plain}, and IAM ignores the case of keys")),
        (balancer, tags::plain(&cluster.tags), format!("the API's load balancer: {plain}")),
    ];
    for (_, reaching, place) in places.into_iter().filter(|(is_due, ..)| *is_due) {
        let left: Vec<&str> = cluster.tags.keys().filter(|key| !reaching.contains_key(*key)).map(String::as_str).collect();
        builder.plan.warnings.extend((!left.is_empty()).then(|| format!("the tags {} do not reach {place}", left.join(", "))));
    }
    if builder
        .input
        .previous
        .is_some_and(|previous| is_edited && (previous.features.volumes || previous.features.cloud_controller))
    {
        builder
            .plan
            .warnings
            .push("the volumes of PVCs and the load balancers of Services keep their tags: Kubernetes created them".into());
    }
}

fn calls(builder: &Builder<'_>, resource: &ResourceId, id: &str, tags: Tags, keys: Vec<String>) -> Vec<Call> {
    // Removal comes first: to IAM, a key in another case is the same key.
    let needed = [!keys.is_empty(), !tags.is_empty()];
    let iam = |edits: [Iam; 2]| edits.map(|edit| Change::Iam { name: roles::name_of(builder, resource), edit });
    let this = || Ref::Known(id.to_owned());
    let changes = match resource {
        ResourceId::IamRole(_) | ResourceId::PodRole(_) => iam([Iam::UntagRole(keys), Iam::TagRole(tags)]),
        ResourceId::OidcProvider(_) => {
            [Iam::UntagProvider(keys), Iam::TagProvider(tags)].map(|edit| Change::Iam { name: id.to_owned(), edit })
        }
        ResourceId::InstanceProfile(_) => iam([Iam::UntagProfile(keys), Iam::TagProfile(tags)]),
        ResourceId::LoadBalancer | ResourceId::TargetGroup => {
            [Elb::Untag { resource: this(), keys }, Elb::Tag { resource: this(), tags }].map(|edit| Change::Elb { edit })
        }
        ResourceId::ScalingGroup(_) | ResourceId::Runner => {
            [Asg::Untag(keys), Asg::Tag(tags)].map(|edit| Change::Asg { name: id.to_owned(), edit })
        }
        _ => [Change::DeleteTags { resource: this(), keys }, Change::CreateTags { resource: this(), tags }],
    };
    changes.into_iter().zip(needed).filter(|(_, needed)| *needed).map(|(change, _)| Call::Change(change)).collect()
}

/// Those of the tags to be set that no applied spec explains.
fn drift(builder: &Builder<'_>, resource: &ResourceId, id: &str, have: &Tags, missing: &Tags) -> Vec<Drift> {
    let text = |value: Option<&String>| value.map_or_else(|| "nothing".to_owned(), Clone::clone);
    let applied = builder.applied();
    let mut all = vec![];
    for (key, want) in missing.iter().filter(|(key, _)| !key.starts_with(AUTOSCALER)) {
        let is = have.get(key);
        // Released versions sent only ASCII to IAM and ELB.
        if is.is_none() && !(key.is_ascii() && want.is_ascii()) && limits_characters(resource) {
            continue;
        }
        // Released versions gave an Auto Scaling group only the cluster's tags.
        let is_as_released = |cluster: &&Cluster| cluster.tags.get(key) == is && !tags::is_reserved(key);
        if matches!(resource, ResourceId::ScalingGroup(_)) && applied.iter().any(is_as_released) {
            continue;
        }
        // What the spec says of this tag, in each that may have been applied; ours were always as they are.
        let was: Vec<Option<&String>> = match tags::is_reserved(key) {
            true => vec![Some(want)],
            false => applied.iter().map(|cluster| of_spec(cluster, resource, have, key)).collect(),
        };
        if !was.contains(&is) {
            let was = was.first().copied().flatten();
            all.push(Drift::new(resource, id, format!("tag {key}"), text(is), text(was)));
        }
    }
    all
}

fn limits_characters(resource: &ResourceId) -> bool {
    use ResourceId::{IamRole, InstanceProfile, LoadBalancer, OidcProvider, PodRole, TargetGroup};
    matches!(resource, IamRole(_) | InstanceProfile(_) | PodRole(_) | OidcProvider(_) | LoadBalancer | TargetGroup)
}

fn of_spec<'c>(cluster: &'c Cluster, resource: &ResourceId, have: &Tags, key: &str) -> Option<&'c String> {
    let group = match resource {
        ResourceId::Instance(_) | ResourceId::ScalingGroup(_) => have.get(tags::GROUP).and_then(|name| cluster.group(name)),
        _ => None,
    };
    group.and_then(|group| group.launch()?.tags.get(key)).or_else(|| cluster.tags.get(key))
}
