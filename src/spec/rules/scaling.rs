//! What the keys of an Auto Scaling group need of each other. What the group needs of its cluster is the plan's to refuse.

use std::collections::BTreeSet;

use crate::cluster::Role;
use crate::spec::file::{GroupKeys, SpecFile};
use crate::spec::place::Span;
use crate::spec::problem::{Code, Fault, Findings};

/// EC2 Auto Scaling API reference, `LaunchTemplate.Overrides`.
const MOST_TYPES: usize = 40;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    for keys in spec.instance_group.iter().flat_map(|groups| groups.value.values()) {
        let is_critical = keys.role.as_ref().is_some_and(|role| matches!(role.value, Role::ControlPlane | Role::Etcd));
        if let Some(spot) = keys.spot.as_ref().filter(|spot| spot.value && is_critical) {
            let message = "AWS may terminate all of these at once, with the API or etcd's data";
            findings.warning(&spot.span, Fault::new(Code::Scaling, message));
        }
        for (span, message) in mistakes(keys) {
            findings.error(span, Fault::new(Code::Scaling, message));
        }
    }
}

fn mistakes(keys: &GroupKeys) -> Vec<(&Span, &'static str)> {
    let spot = keys.spot.as_ref().filter(|at| at.value);
    let mut found = vec![];
    if let Some(types) = &keys.machine_types {
        let names: BTreeSet<&String> = types.value.values().map(|name| &name.0).collect();
        let message = match types.value.written {
            _ if keys.machine_type.is_some() => Some("a group has either `machine_type` or `machine_types`"),
            _ if keys.scale.is_none() && keys.count.is_some() => Some("`machine_types` needs `scale` instead of `count`"),
            0 => Some("`machine_types` is empty"),
            written if written > MOST_TYPES => Some("an Auto Scaling group takes at most 40 machine types"),
            _ if names.len() < types.value.items.len() => Some("`machine_types` names a type twice"),
            _ => None,
        };
        found.extend(message.map(|message| (&types.span, message)));
    }
    let base = keys.on_demand_base.as_ref().filter(|at| at.value.0 > 0 && keys.spot.as_ref().is_some_and(|at| !at.value));
    found.extend(base.map(|at| (&at.span, "`on_demand_base` needs `spot = true`")));
    let Some(scale) = &keys.scale else {
        let base = keys.on_demand_base.as_ref().filter(|at| at.value.0 > 0 && spot.is_some() && keys.count.is_some());
        found.extend(base.map(|at| (&at.span, "`on_demand_base` needs `scale` instead of `count`")));
        return found;
    };
    if keys.role.as_ref().is_some_and(|role| role.value != Role::Node) {
        found.push((&scale.span, "only workers can have `scale`; other roles need `count`"));
    } else if keys.count.is_some() {
        found.push((&scale.span, "a group has either `count` or `scale`"));
    }
    if let Some((min, _)) = scale.value.min.as_ref().zip(scale.value.max.as_ref()).filter(|(min, max)| min.value.0 > max.value.0)
    {
        found.push((&min.span, "`min` is greater than `max`"));
    }
    found
}
