//! Autoscaling, Spot Instances and roles for pods.

use serde_json::{Value, json};

use super::yaml::Node;
use super::{Import, Kind, Object};
use crate::cluster::KubernetesVersion;
use crate::cluster::scaling::FIRST_MINOR;

/// Comes last, since the rest of the spec decides whether a group can scale.
pub(super) fn carry_over(import: &mut Import, of_cluster: Object<'_>, named: &[super::machines::Named<'_>]) {
    let mut groups = import.draft.get("instance_group").and_then(Value::as_array).cloned().unwrap_or_default();
    for (keys, named) in groups.iter_mut().filter_map(Value::as_object_mut).zip(named) {
        group(import, named.object, keys);
    }
    import.draft.set("instance_group", groups);
    cluster(import, of_cluster);
}

/// Gives a group of workers `scale` in place of its `count`, where it uses what only an Auto Scaling group has.
fn group(import: &mut Import, object: Object<'_>, keys: &mut serde_json::Map<String, Value>) {
    let spec = object.spec;
    let count = keys.get("count").and_then(Value::as_u64).unwrap_or_default();
    let max = spec.get("maxSize").and_then(Node::number).unwrap_or(count);
    let listed = spec.get("machineType").and_then(Node::text).filter(|types| types.contains(','));
    let is_mixed = ["maxPrice", "mixedInstancesPolicy"].iter().any(|field| spec.get(field).is_some());
    if max == count && !is_mixed && listed.is_none() {
        return;
    }
    if let Some(why) = obstacle(import, keys) {
        let fields = [(max != count, "maxSize"), (listed.is_some(), "machineType")];
        for (_, field) in fields.into_iter().filter(|(is, _)| *is) {
            import.note(Kind::Missing, object, field, format!("{why}, so the group has {count} of one instance type"));
        }
        return;
    }
    let listed = listed.map(|types| types.split(',').map(|name| name.trim().to_owned()).collect());
    let types = spec.take("mixedInstancesPolicy.instances", Node::texts).filter(|types| !types.is_empty()).or(listed);
    let share = spec.take("mixedInstancesPolicy.onDemandAboveBase", Node::number);
    let base = spec.take("mixedInstancesPolicy.onDemandBase", Node::number);
    let has_price = spec.take("maxPrice", Node::text).is_some();
    if has_price {
        import.note(
            Kind::Differs,
            object,
            "maxPrice",
            "Spot Instances cost at most the On-Demand price; there is no lower limit",
        );
    }
    if share.is_some_and(|share| (1..100).contains(&share)) {
        let text = "all machines above on_demand_base are Spot Instances; use a second group for a share of On-Demand ones";
        import.note(Kind::Differs, object, "mixedInstancesPolicy.onDemandAboveBase", text);
    }
    let spot = share.map_or(has_price, |share| share < 100);
    let mut added = vec![("scale", json!({"min": count, "max": max}))];
    added.extend(spot.then(|| ("spot", json!(true))));
    added.extend(base.filter(|base| spot && *base > 0).map(|base| ("on_demand_base", json!(base))));
    added.extend(types.map(|types| ("machine_types", json!(types))));
    let place = keys.keys().position(|key| key == "count").unwrap_or_default();
    for (key, value) in added.into_iter().rev() {
        keys.shift_insert(place, key.into(), value);
    }
    let has_types = keys.contains_key("machine_types");
    keys.retain(|key, _| key != "count" && (key != "machine_type" || !has_types));
}

/// Why a group cannot be an Auto Scaling group.
fn obstacle(import: &Import, keys: &serde_json::Map<String, Value>) -> Option<&'static str> {
    let has = |key: &str| keys.get(key).is_some_and(|value| !value.is_null());
    let version = import.draft.get("kubernetes").and_then(|text| text.as_str()?.parse::<KubernetesVersion>().ok());
    let flags = import.draft.get("api_server.extra_args").and_then(Value::as_object);
    // A note asks for the zone that kops finds by itself.
    let has_zone = import.draft.get("api.dns_zone").is_some() || import.notes.iter().any(|note| note.field == "dnsZone");
    let rules = [
        (keys.get("role").is_none_or(|role| role != "node"), "only workers have autoscaling"),
        (version.is_some_and(|version| version.minor < FIRST_MINOR), "autoscaling needs Kubernetes 1.30"),
        (!has_zone, "autoscaling needs a hosted zone"),
        (import.draft.get("proxy").is_some(), "there is no autoscaling behind a proxy"),
        (flags.is_some_and(|flags| flags.keys().any(|flag| flag.starts_with("oidc-"))), "autoscaling excludes the oidc flags"),
        (has("instance_profile"), "autoscaling needs the cluster's own instance profile"),
        (has("metadata_hop_limit"), "autoscaling needs a metadata hop limit of 1"),
    ];
    rules.into_iter().find(|(is, _)| *is).map(|(_, why)| why)
}

fn cluster(import: &mut Import, cluster: Object<'_>) {
    let spec = cluster.spec;
    let groups = import.draft.get("instance_group").and_then(Value::as_array);
    let scales = groups.is_some_and(|groups| groups.iter().any(|group| group.get("scale").is_some()));
    if spec.take("clusterAutoscaler.enabled", |node| node.flag().filter(|enabled| *enabled)).is_some() {
        import.draft.set("features.cluster_autoscaler", scales.then_some(true));
        if !scales {
            import.note(Kind::Differs, cluster, "clusterAutoscaler.enabled", "it is left out, since no group has `scale`");
        }
    }
    let Some(store) = spec.take("serviceAccountIssuerDiscovery.discoveryStore", Node::text) else { return };
    // The provider and the documents in that place are those of kops's cluster.
    let bucket = store.strip_prefix("s3://").and_then(|rest| rest.split('/').next()).filter(|name| !name.contains('.'));
    let name = import.draft.get("name").and_then(Value::as_str).unwrap_or_default();
    let issuer = format!("s3://{}/kubewright/{name}", bucket.unwrap_or("your-public-bucket"));
    let text = format!("the issuer is {issuer}, which has to be public; roles of your own need to trust it");
    import.note(Kind::Differs, cluster, "serviceAccountIssuerDiscovery.discoveryStore", text);
    import.draft.set("iam.issuer", issuer);
    let items = spec.get("iam.serviceAccountExternalPermissions").map(Node::items).unwrap_or_default();
    import.draft.set("pod_roles", items.iter().filter_map(pod_role).collect::<Vec<_>>());
}

/// One with a wildcard stays unread.
fn pod_role(item: &Node) -> Option<Value> {
    let plain = |field| item.get(field)?.text().filter(|text| !text.contains('*'));
    let statements = item.get("aws.inlinePolicy").map(|node| serde_json::from_str::<Vec<Value>>(&node.text()?).ok());
    let role = json!({
        "namespace": plain("namespace")?, "service_account": plain("name")?,
        "policies": item.get("aws.policyARNs").and_then(Node::texts), "statements": statements.map_or(Some(vec![]), |read| read)?,
    });
    item.mark();
    Some(role)
}
