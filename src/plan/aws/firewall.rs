//! Security groups and their rules.

use std::collections::BTreeMap;

use crate::change::{Change, Ref, Tags};
use crate::cluster::Role;
use crate::desired::firewall::{ROOM, SecurityGroup, allow_outbound, count_inbound, is_of_earlier_version};
use crate::desired::{Peer, Protocol, ResourceId, Rule};
use crate::plan::action::Call;
use crate::plan::builder::{Builder, create, create_id, update};
use crate::plan::drift::{BY_HAND, BY_SPEC, BY_VERSION, Drift};
use crate::plan::{ActionId, ActionKind};

/// `kubernetes.io/cluster/<name> = owned` stands on the groups of Kubernetes machines only, and each machine has exactly one
/// group: the AWS cloud controller adds its rules there and refuses to choose between two.
pub fn group_tags(builder: &Builder<'_>, resource: &ResourceId) -> Tags {
    let key = crate::desired::tags::of_kubernetes(&builder.input.cluster.name);
    match resource {
        ResourceId::SecurityGroup(Role::Bastion | Role::Runner) => builder.tags(resource, &[]),
        _ => builder.tags(resource, &[(&key, "owned")]),
    }
}

pub fn groups(builder: &mut Builder<'_>) {
    for group in &builder.desired.security_groups {
        let resource = ResourceId::SecurityGroup(group.role);
        if builder.exists(&resource) {
            continue;
        }
        let call = Change::CreateSecurityGroup {
            vpc: builder.id_of(&ResourceId::Vpc),
            name: group.name.clone(),
            description: group.description.clone(),
            tags: group_tags(builder, &resource),
        };
        builder.add(create(resource, vec![Call::Change(call)], super::network::vpc_ready(builder)));
    }
}

/// Id of the action that sets a group's rules.
pub fn rules_id(role: Role) -> ActionId {
    ActionKind::Rules.of(&ResourceId::SecurityGroup(role))
}

pub fn rules(builder: &mut Builder<'_>) {
    let roles: BTreeMap<String, Role> = builder
        .found
        .security_groups
        .iter()
        .filter_map(|(resource, twins)| match resource {
            ResourceId::SecurityGroup(role) => Some((twins.first()?.id.clone(), *role)),
            _ => None,
        })
        .collect();
    let vpc_has_ipv6 = builder.input.cluster.network.is_dual_stack()
        || builder.input.observed.borrowed.vpc().is_some_and(|vpc| vpc.ipv6.is_some());
    for group in &builder.desired.security_groups {
        let resource = ResourceId::SecurityGroup(group.role);
        let observed = builder.found.security_groups.get(&resource).and_then(|twins| twins.first());
        let is_new = observed.is_none();
        // A new group lets everything out, by rules without a description (EC2 user guide, "Default security groups").
        let have = observed.map_or_else(|| allow_outbound(vpc_has_ipv6, ""), |group| named_peers(&group.rules, &roles));
        let (add, remove) = difference(group, &have);
        let earlier = |rule: &Rule| is_of_earlier_version(&have, rule);
        let drift = observed.map_or_else(Vec::new, |observed| {
            let mut drift = drift(builder, &resource, group.role, &observed.id, &add, &remove);
            drift.retain(|(rule, _)| !earlier(rule));
            drift
        });
        let by_hand = |rule: &Rule| drift.iter().any(|(changed, _)| changed == rule);
        let access = |rule: &Rule| Rule { description: String::new(), ..rule.clone() };
        // What the spec lets in as well is no access that somebody gained; to take it away first would cut off others.
        let widens = |rule: &Rule| !group.rules.iter().any(|wanted| wanted.covers(rule));
        let widened = |rule: &Rule| by_hand(rule) && widens(rule);
        let (gained, remove): (Vec<Rule>, Vec<Rule>) = remove.into_iter().partition(widened);
        if !gained.is_empty() {
            let mut action =
                update(ActionKind::Revoke, resource.clone(), calls(builder, &resource, &gained, true), BY_HAND.into());
            action.details = gained.iter().map(|rule| format!("- {}", words(rule))).collect();
            action.disruptive = Some("connections that the removed rules allowed are dropped".to_owned());
            builder.drifted(
                &mut action,
                drift.iter().filter(|(rule, _)| gained.contains(rule)).map(|(_, drift)| drift.clone()).collect(),
            );
            builder.revoked.push(action);
        }
        if add.is_empty() && remove.is_empty() {
            continue;
        }
        let inward = count_inbound(&group.rules);
        if inward > ROOM {
            builder.plan.warnings.push(format!(
                "security group {} gets {inward} inbound rules, and the default quota is {ROOM} (L-0EA8095F): \
                    shorten the lists of `access`, or request a quota increase first",
                group.role.as_str()
            ));
        }
        // Revoked last, so that nobody is cut off in between; but first where a group has no room for both, and what differs in its
        // description only: to AWS the new one is a duplicate while the old one stands.
        let crowded = have.len() + add.len() > ROOM;
        let stands = |rule: &Rule| add.iter().any(|new| access(new) == access(rule));
        let (first, last): (Vec<Rule>, Vec<Rule>) = remove.iter().cloned().partition(|rule| crowded || stands(rule));
        let mut all = calls(builder, &resource, &first, true);
        all.extend(calls(builder, &resource, &add, false));
        all.extend(calls(builder, &resource, &last, true));
        let mut action = update(ActionKind::Rules, resource, all, String::new());
        action.reasons = match is_new {
            true => vec!["new group".into()],
            false => reasons(builder, &add, &remove, |rule| match rule {
                rule if by_hand(rule) => BY_HAND,
                rule if earlier(rule) => BY_VERSION,
                _ => "differs in the account",
            }),
        };
        action.after = builder.desired.security_groups.iter().map(|g| create_id(&ResourceId::SecurityGroup(g.role))).collect();
        if !is_new {
            action.details = add.iter().map(|rule| format!("+ {}", words(rule))).collect();
            action.details.extend(remove.iter().map(|rule| format!("- {}", words(rule))));
            action.disruptive =
                remove.iter().any(widens).then(|| "connections that the removed rules allowed are dropped".to_owned());
        }
        builder
            .drifted(&mut action, drift.into_iter().filter(|(rule, _)| !gained.contains(rule)).map(|(_, drift)| drift).collect());
        builder.add(action);
    }
}

/// Calls that revoke or authorise these rules, each direction at once.
fn calls(builder: &Builder<'_>, resource: &ResourceId, rules: &[Rule], revoke: bool) -> Vec<Call> {
    let mut calls = vec![];
    for egress in [false, true] {
        let rules: Vec<Rule> = rules.iter().filter(|rule| rule.egress == egress).cloned().collect();
        if rules.is_empty() {
            continue;
        }
        let groups = peers(builder, &rules);
        let group = builder.id_of(resource);
        calls.push(Call::Change(if revoke {
            Change::RevokeRules { group, egress, rules, groups }
        } else {
            Change::AuthorizeRules { group, egress, rules, groups }
        }));
    }
    calls
}

/// Rules that no applied spec explains: there, and never asked for; or asked for once, and not there any more.
fn drift(
    builder: &Builder<'_>,
    resource: &ResourceId,
    role: Role,
    id: &str,
    add: &[Rule],
    remove: &[Rule],
) -> Vec<(Rule, Drift)> {
    if !builder.was_finished(resource) {
        return vec![];
    }
    let previous = builder.input.previous.map(crate::desired::firewall::security_groups).unwrap_or_default();
    let of = |rule: &Rule, is: &str, was: &str| {
        let words = words(rule).split_whitespace().collect::<Vec<_>>().join(" ");
        (rule.clone(), Drift::new(resource, id, words, is, was))
    };
    let lost = |rule: &&Rule| previous.iter().any(|group| group.role == role && group.rules.contains(rule));
    let gained = remove.iter().filter(|rule| !builder.had_rule(role, rule)).map(|rule| of(rule, "there", "not there"));
    add.iter().filter(lost).map(|rule| of(rule, "not there", "there")).chain(gained).collect()
}

/// Why rules come and go, each reason once; `other` tells it of those that the spec does not explain.
fn reasons(builder: &Builder<'_>, add: &[Rule], remove: &[Rule], other: impl Fn(&Rule) -> &'static str) -> Vec<String> {
    let before = builder.input.previous.map(crate::desired::firewall::security_groups);
    let had = |rule: &Rule| before.as_ref().map(|groups| groups.iter().any(|group| group.rules.contains(rule)));
    let came = add.iter().map(|rule| (rule, had(rule) == Some(false)));
    let went = remove.iter().map(|rule| (rule, had(rule) == Some(true)));
    let mut reasons: Vec<String> = vec![];
    for (rule, of_the_spec) in came.chain(went) {
        let reason = if of_the_spec { BY_SPEC } else { other(rule) };
        if !reasons.iter().any(|known| known == reason) {
            reasons.push(reason.to_owned());
        }
    }
    reasons
}

/// Rules to add and to remove. Rules that the cluster's own controllers made stay: their peer is a group that is not the
/// cluster's, or their description is in a controller's words.
fn difference(group: &SecurityGroup, have: &[Rule]) -> (Vec<Rule>, Vec<Rule>) {
    let add = group.rules.iter().filter(|rule| !have.contains(rule)).cloned().collect();
    let controllers = ["kubernetes.io/", "elbv2.k8s.aws/"];
    let ours = |rule: &&Rule| {
        let group = matches!(&rule.peer, Peer::Foreign(id) if id.starts_with("sg-")) && !rule.description.ends_with(".access");
        !group && !controllers.iter().any(|words| rule.description.starts_with(words))
    };
    let remove = have.iter().filter(|rule| !group.rules.contains(rule)).filter(ours).cloned().collect();
    (add, remove)
}

fn named_peers(rules: &[Rule], roles: &BTreeMap<String, Role>) -> Vec<Rule> {
    rules
        .iter()
        .cloned()
        .map(|mut rule| {
            if let Peer::Foreign(id) = &rule.peer
                && let Some(role) = roles.get(id)
            {
                rule.peer = Peer::Group(*role);
            }
            rule
        })
        .collect()
}

/// Group ids that rules refer to, by role name.
pub fn peers(builder: &Builder<'_>, rules: &[Rule]) -> BTreeMap<String, Ref> {
    rules
        .iter()
        .filter_map(|rule| match rule.peer {
            Peer::Group(role) => Some((role.as_str().to_owned(), builder.id_of(&ResourceId::SecurityGroup(role)))),
            Peer::Cidr(_) | Peer::Foreign(_) => None,
        })
        .collect()
}

/// `tcp 6443 from 198.51.100.0/24        API server, api.access`
pub fn words(rule: &Rule) -> String {
    let protocol = match rule.protocol {
        Protocol::Other(number) => &format!("protocol {number}"),
        Protocol::All => "all",
        Protocol::Tcp => "tcp",
        Protocol::Udp => "udp",
        Protocol::Icmp => "icmp",
        Protocol::Icmpv6 => "icmpv6",
        Protocol::IpInIp => "ip-in-ip",
    };
    let ports = match rule.ports {
        None => String::new(),
        Some((kind, u16::MAX)) if rule.protocol.is_icmp() => format!(" type {kind}"),
        Some((kind, code)) if rule.protocol.is_icmp() => format!(" type {kind} code {code}"),
        Some((first, last)) if first == last => format!(" {first}"),
        Some((first, last)) => format!(" {first}-{last}"),
    };
    let direction = if rule.egress { "to" } else { "from" };
    let peer = match &rule.peer {
        Peer::Cidr(cidr) => cidr.to_string(),
        Peer::Group(role) => format!("{} machines", role.as_str()),
        Peer::Foreign(id) => id.clone(),
    };
    let description = if rule.description.is_empty() { "no description" } else { &rule.description };
    format!("{:<42} {description}", format!("{protocol}{ports} {direction} {peer}"))
}
