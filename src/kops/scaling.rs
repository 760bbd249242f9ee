//! Auto Scaling groups and Spot Instances.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::groups::HOP_LIMIT;
use super::machines::Named;
use super::yaml::Node;
use super::{Import, Kind, Object};

const SPOT_LABEL: &str = "node-role.kubernetes.io/spot-worker";
const SHARE: &str = "mixedInstancesPolicy.onDemandAboveBase";

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, named: &[Named<'_>]) {
    let has_autoscaler = cluster.spec.get("clusterAutoscaler.enabled").and_then(Node::flag) == Some(true);
    let mut groups = import.list("instance_group").to_vec();
    for (keys, named) in groups.iter_mut().filter_map(Value::as_object_mut).zip(named) {
        scale_group(import, named, keys, has_autoscaler);
    }
    drop_hop_limits(import, named, &mut groups);
    heal_fixed_groups(import, named, &mut groups);
    for (_, named) in groups.iter().zip(named).filter(|(group, _)| group["scale"].is_object() && read_profile(group).is_some()) {
        let text = "its role was made for kops, so no machine could join; add what `export iam-policy --machines` prints";
        import.note(Kind::Missing, named.object, "iam.profile", text);
    }
    import.draft.set("instance_group", groups);
}

fn read_profile(group: &Value) -> Option<String> {
    group["instance_profile"].as_str().map(str::to_owned)
}

/// In kops every group is an Auto Scaling group. Those whose role pods still use keep their `count`.
fn heal_fixed_groups(import: &mut Import, named: &[Named<'_>], groups: &mut [Value]) {
    let lends_role = |group: &&Value| group["role"] == "node" && group["metadata_hop_limit"].is_u64();
    let lent = BTreeSet::from_iter(groups.iter().filter(lends_role).map(read_profile));
    for (group, named) in groups.iter_mut().zip(named).filter(|(_, named)| named.role == "node") {
        if lent.contains(&read_profile(group)) {
            let text = "pods use the workers' role, which `scale` forbids; so the group has a `count`, and `repair` heals it";
            import.note(Kind::Differs, named.object, "minSize", text);
        } else if let Some(keys) = group.as_object_mut()
            && let Some(count) = keys.remove("count")
        {
            keys.insert("scale".into(), json!({"min": count, "max": count}));
        }
    }
}

/// The role of a group with `scale` makes its holder a Node, and other workers may share that role.
fn drop_hop_limits(import: &mut Import, named: &[Named<'_>], groups: &mut [Value]) {
    let scaled = Vec::from_iter(groups.iter().filter(|group| group.get("scale").is_some()).map(read_profile));
    for (group, named) in
        groups.iter_mut().zip(named).filter(|(group, named)| named.role == "node" && scaled.contains(&read_profile(group)))
    {
        let limit = group.as_object_mut().and_then(|keys| keys.remove("metadata_hop_limit"));
        if limit.is_some_and(|limit| !limit.is_null()) {
            super::pod_roles::note_lost_role(import, named.object, HOP_LIMIT, "beside `scale` it is 1");
        }
    }
}

/// Gives workers `scale` in place of `count`, where they have a range, several types or Spot Instances.
fn scale_group(import: &mut Import, named: &Named<'_>, keys: &mut Map<String, Value>, has_autoscaler: bool) {
    let (object, spec) = (named.object, named.object.spec);
    let count = keys.get("count").and_then(Value::as_u64).unwrap_or_default();
    let mut max = spec.get("maxSize").and_then(Node::number).unwrap_or(count).max(count);
    if has_autoscaler && spec.take("autoscale", Node::flag) == Some(false) {
        max = count;
        import.note(
            Kind::Differs,
            object,
            "autoscale",
            format!("the group has exactly {count}, so the autoscaler leaves it alone"),
        );
    }
    let (types_field, types) = take_types(spec);
    if let Some(first) = types.first() {
        keys.insert("machine_type".into(), json!(first));
    }
    let obstacle = (named.role != "node").then_some("only workers can be an Auto Scaling group");
    take_spot(import, named, keys, max, obstacle);
    if let Some(why) = obstacle {
        for (_, field) in [(max != count, "maxSize"), (types.len() > 1, types_field)].into_iter().filter(|(is_lost, _)| *is_lost)
        {
            import.note(Kind::Missing, object, field, format!("{why}, so the group has {count} of one instance type"));
        }
        return;
    }
    if max == count && types.is_empty() && !keys.contains_key("spot") {
        return;
    }
    keys.remove("count");
    keys.insert("scale".into(), json!({"min": count, "max": max}));
    if !types.is_empty() {
        keys.remove("machine_type");
        keys.insert("machine_types".into(), types.into());
    }
}

/// The field that lists instance types, and its list. The list is empty for a plain `machineType`.
fn take_types(spec: &Node) -> (&'static str, Vec<String>) {
    const MIXED: &str = "mixedInstancesPolicy.instances";
    if let Some(types) = spec.take(MIXED, Node::texts).filter(|types| !types.is_empty()) {
        return (MIXED, types);
    }
    let listed = spec.get("machineType").and_then(Node::text).filter(|types| types.contains(','));
    ("machineType", listed.iter().flat_map(|types| types.split(',')).map(|name| name.trim().to_owned()).collect())
}

/// At no size does the group have fewer On-Demand Instances than with kops.
fn take_spot(import: &mut Import, named: &Named<'_>, keys: &mut Map<String, Value>, max: u64, obstacle: Option<&str>) {
    let (object, spec) = (named.object, named.object.spec);
    let has_price = spec.take("maxPrice", Node::text).is_some();
    let is_all_spot = has_price && spec.get("mixedInstancesPolicy").is_none();
    let share = spec.take(SHARE, Node::number).unwrap_or(if is_all_spot { 0 } else { 100 }).min(100);
    let base = spec.take("mixedInstancesPolicy.onDemandBase", Node::number).unwrap_or_default().min(max);
    let on_demand = base.saturating_add((max - base).saturating_mul(share).div_ceil(100));
    let lost = obstacle.filter(|_| share < 100 && on_demand > 0);
    if share == 100 || obstacle.is_some() {
        spec.mark_fields("mixedInstancesPolicy.spotAllocationStrategy mixedInstancesPolicy.spotInstancePools");
    }
    if let Some(why) = lost {
        return import.note(Kind::Missing, object, SHARE, format!("{why}, so all machines are On-Demand Instances"));
    }
    if share == 100 {
        if has_price {
            import.note(Kind::Differs, object, "maxPrice", "left out: mixedInstancesPolicy asks for no Spot Instances");
        }
        return;
    }
    if named.role == "control-plane" {
        let text = "the control plane is On-Demand: after an interruption it would be away until `repair` runs";
        return import.note(Kind::Differs, object, if has_price { "maxPrice" } else { SHARE }, text);
    }
    keys.insert("spot".into(), true.into());
    keys.insert("on_demand_base".into(), (on_demand > 0).then_some(on_demand).into());
    if named.role == "node" && on_demand == 0 {
        super::merge_tables(keys, Map::from_iter([("labels".into(), json!({SPOT_LABEL: "true"}))]));
    } else if named.role == "node" {
        import.differs(SPOT_LABEL, &format!("Nodes of {} lack this label; select kubewright.io/capacity-type=spot", named.name));
    }
    if has_price {
        import.note(
            Kind::Differs,
            object,
            "maxPrice",
            "Spot Instances cost at most the On-Demand price; there is no lower limit",
        );
    }
    if share > 0 {
        let text = format!("the first {on_demand} machines are On-Demand Instances, which is this share at the largest size");
        import.note(Kind::Differs, object, SHARE, text);
    }
}
