//! Subnets, the VPC and the pod network.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::Ipv4Net;

use super::yaml::Node;
use super::{Import, Kind, Object, is_among};

/// `FIELD=VALUE`: options of kops that are values of Cilium's chart.
const CILIUM_VALUES: &str = "agentPodAnnotations=podAnnotations agentPrometheusPort=prometheus.port \
    cpuRequest=resources.requests.cpu debug=debug.enabled enableL7Proxy=l7Proxy \
    enablePolicy=policyEnforcementMode enablePrometheusMetrics=prometheus.enabled hubble.enabled=hubble.enabled \
    hubble.enabled=hubble.relay.enabled hubble.metrics=hubble.metrics.enabled memoryRequest=resources.requests.memory \
    operatorPodAnnotations=operator.podAnnotations";

pub(super) struct Subnet {
    pub zone: String,
    pub id: Option<String>,
    pub is_private: bool,
    is_utility: bool,
}

/// What groups have to know of the network.
pub(super) struct Layout {
    /// By name.
    pub subnets: BTreeMap<String, Subnet>,
    pub zones: Vec<String>,
    /// Some machines get no public address.
    pub is_private: bool,
    /// Some of kops's machines are in private subnets.
    pub has_private_subnets: bool,
    /// The ids in `network.subnets`.
    pub shared: Vec<String>,
    has_public_control_plane: bool,
}

impl Layout {
    pub fn keeps_public_address(&self, group: &Node, role: &str) -> bool {
        has_public_address(&self.subnets, group) && (role != "control-plane" || self.has_public_control_plane)
    }
}

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, groups: &[Object<'_>], wants_cilium: bool) -> Layout {
    let spec = cluster.spec;
    let subnet = |node: &Node| {
        let kind = node.take("type", |node| node.text().filter(|kind| is_among("Public Utility Private DualStack", kind)));
        let is_utility = kind.as_deref() == Some("Utility");
        let is_private = is_private_subnet(node);
        let zone = node.take("zone", Node::text)?;
        let id = spec.get("networkID").and_then(|_| node.take("id", Node::text));
        if id.is_some() {
            node.mark_fields("cidr egress");
        }
        let subnet = Subnet { zone, id, is_private, is_utility };
        Some((node.take("name", Node::text).unwrap_or_else(|| subnet.zone.clone()), subnet))
    };
    let subnets: BTreeMap<String, Subnet> = spec.get("subnets").iter().flat_map(|list| list.items()).filter_map(subnet).collect();
    let is_bastion =
        |group: &Node| group.get("role").and_then(Node::text).is_some_and(|role| role.eq_ignore_ascii_case("bastion"));
    let nodes = Vec::from_iter(groups.iter().map(|group| group.spec).filter(|group| !is_bastion(group)));
    let has_private_subnets = uses_private_subnets(spec, &subnets, &nodes);
    let topologies = ["topology.masters", "topology.nodes"].map(|field| spec.take(field, Node::text));
    // kops goes by the types of the subnets, and no longer reads these fields.
    let is_public = |subnet: &Node| subnet.get("type").and_then(Node::text).is_some_and(|kind| kind == "Public");
    let has_only_public = spec.get("subnets").is_some_and(|list| !list.items().is_empty() && list.items().iter().all(is_public));
    let asks_for_private =
        !has_only_public && topologies.iter().flatten().any(|topology| !topology.eq_ignore_ascii_case("public"));
    let is_private = has_private_subnets || asks_for_private || nodes.iter().any(|group| refuses_public_address(group));
    let zones = Vec::from_iter(subnets.values().map(|subnet| subnet.zone.clone()).collect::<BTreeSet<_>>());
    let draft = &mut import.draft;
    draft.set("aws.region", zones.first().map(|zone| zone.trim_end_matches(|c: char| c.is_ascii_lowercase())));
    draft.set("aws.zones", zones.clone());
    draft.set("network.topology", is_private.then_some("private"));
    let one_in_each_zone = |is_meant: &dyn Fn(&Subnet) -> bool| {
        let of_zone =
            |zone: &String| subnets.values().filter(|one| one.zone == *zone && is_meant(one)).find_map(|one| one.id.clone());
        Vec::from_iter(zones.iter().filter_map(of_zone))
    };
    let shared = one_in_each_zone(&|subnet| subnet.is_private == has_private_subnets && !subnet.is_utility);
    let (vpc, range) = (spec.take("networkID", Node::text), spec.take("networkCIDR", Node::text));
    if vpc.is_some() {
        spec.mark_fields("additionalNetworkCIDRs");
    }
    ranges(import, cluster, range.as_ref().and_then(|range| range.parse().ok()));
    let draft = &mut import.draft;
    match vpc {
        None => draft.set("network.cidr", range),
        Some(vpc) if shared.is_empty() => {
            draft.set("network.vpc", vpc);
            let last_quarter = range
                .and_then(|range| range.parse::<Ipv4Net>().ok())
                .and_then(|all| all.subnets((all.prefix_len() + 2).clamp(16, 24)).ok()?.last());
            draft.set("network.cidr", last_quarter.map(|range| range.to_string()));
            import.note(
                Kind::Differs,
                cluster,
                "networkID",
                "new subnets are created in network.cidr; if that is taken, the plan names a free range",
            );
        }
        Some(vpc) => {
            draft.set("network.vpc", vpc);
            draft.set("network.subnets", shared.clone());
            draft.set("network.utility_subnets", one_in_each_zone(&|subnet| is_private && !subnet.is_private));
        }
    }
    cni(import, cluster, wants_cilium);
    let is_worker = |group: &Node| group.get("role").and_then(Node::text).is_none_or(|role| role.eq_ignore_ascii_case("node"));
    let has_public_control_plane = nodes.iter().all(|group| is_worker(group) || has_public_address(&subnets, group));
    Layout { subnets, zones, is_private, has_private_subnets, shared, has_public_control_plane }
}

/// A type that cannot be read must not give machines public addresses.
fn is_private_subnet(subnet: &Node) -> bool {
    subnet.get("type").is_some_and(|kind| !is_among("Public Utility", &kind.text().unwrap_or_default()))
}

/// A group whose subnets are not known may be in any of them.
fn uses_private_subnets(spec: &Node, subnets: &BTreeMap<String, Subnet>, groups: &[&Node]) -> bool {
    // The list also has subnets without a zone.
    let mut listed = spec.get("subnets").into_iter().flat_map(Node::items);
    listed.any(is_private_subnet) && (groups.is_empty() || !groups.iter().all(|group| has_public_subnets(subnets, group)))
}

fn has_public_subnets(subnets: &BTreeMap<String, Subnet>, group: &Node) -> bool {
    let names = group.get("subnets").and_then(Node::texts).unwrap_or_default();
    !names.is_empty() && names.iter().all(|name| subnets.get(name).is_some_and(|subnet| !subnet.is_private))
}

fn has_public_address(subnets: &BTreeMap<String, Subnet>, group: &Node) -> bool {
    has_public_subnets(subnets, group) && !refuses_public_address(group)
}

pub(super) fn refuses_public_address(group: &Node) -> bool {
    group.get("associatePublicIp").is_some_and(|node| node.flag() != Some(true))
}

/// kops gives pods the second half of `nonMasqueradeCIDR`, and Services its first eighth.
fn ranges(import: &mut Import, cluster: Object<'_>, vpc: Option<Ipv4Net>) {
    let whole = cluster.spec.take("nonMasqueradeCIDR", |node| node.text()?.parse::<Ipv4Net>().ok());
    // With the VPC CNI it is the VPC's own range, which an overlay network cannot share.
    let whole = whole.filter(|whole| Some(*whole) != vpc).or("100.64.0.0/10".parse().ok());
    let part = |bits: u8, nth| Some(whole?.subnets(whole?.prefix_len() + bits).ok()?.nth(nth)?.to_string());
    let given = |field| cluster.spec.take(field, |node| node.text().filter(|text| text.parse::<Ipv4Net>().is_ok()));
    import.draft.set("network.pods", given("podCIDR").or_else(|| part(1, 1)));
    import.draft.set("network.services", given("serviceClusterIPRange").or_else(|| part(3, 0)));
}

fn cni(import: &mut Import, cluster: Object<'_>, wants_cilium: bool) {
    let chosen = cluster.spec.get("networking").and_then(|networking| networking.fields().first());
    let name = chosen.map_or("kubenet", |(name, _)| name.as_str());
    let cni = match name {
        "calico" | "flannel" if wants_cilium => {
            let text = "the spec has Cilium, which enforces Kubernetes' NetworkPolicies, and no other network's own policies";
            import.note(Kind::Differs, cluster, &format!("networking.{name}"), text);
            "cilium"
        }
        "calico" | "cilium" | "flannel" => name,
        "cni" | "external" => "none",
        _ => {
            let (kind, why) = if is_among("amazonvpc amazonVPC lyftvpc", name) {
                (Kind::Missing, "pods get no VPC addresses")
            } else {
                (Kind::Differs, "it is not supported")
            };
            import.note(kind, cluster, &format!("networking.{name}"), format!("{why}; the spec has Cilium"));

            "cilium"
        }
    };
    // Options stay unread.
    chosen.iter().filter(|(_, node)| node.fields().is_empty()).for_each(|(_, node)| node.mark());
    import.draft.set("network.cni", cni);
}

pub(super) fn tune_pod_network(import: &mut Import, cluster: Object<'_>) {
    let spec = cluster.spec;
    let cni = import.draft.get("network.cni").and_then(|cni| cni.as_str()).unwrap_or_default().to_owned();
    if is_among("cilium none", &cni) && spec.take("kubeProxy.enabled", Node::flag) == Some(false) {
        import.draft.set("network.kube_proxy", false);
        spec.mark_fields("kubeProxy networking.cilium.enableNodePort");
    }
    let Some(cilium) = spec.get("networking.cilium").filter(|_| cni == "cilium") else { return };
    for (field, path) in CILIUM_VALUES.split_whitespace().filter_map(|pair| pair.split_once('=')) {
        import.set_below("cilium.values", path, cilium.take(field, |node| Some(node.json()).filter(|value| value != "")));
    }
}
