//! Subnets, the VPC and the pod network.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::Ipv4Net;

use super::yaml::Node;
use super::{Import, Kind, Object};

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
    pub is_private: bool,
    /// The ids in `network.subnets`.
    pub shared: Vec<String>,
}

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, groups: &[Object<'_>]) -> Layout {
    let spec = cluster.spec;
    let subnet = |node: &Node| {
        let kind = node.take("type", Node::text).unwrap_or_default();
        let (is_private, is_utility) = (kind == "Private" || kind == "DualStack", kind == "Utility");
        let subnet = Subnet { zone: node.take("zone", Node::text)?, id: node.take("id", Node::text), is_private, is_utility };
        Some((node.take("name", Node::text).unwrap_or_else(|| subnet.zone.clone()), subnet))
    };
    let subnets: BTreeMap<String, Subnet> = spec.get("subnets").iter().flat_map(|list| list.items()).filter_map(subnet).collect();
    let is_bastion = |group: &&Object<'_>| group.spec.get("role").and_then(Node::text).is_some_and(|role| role == "Bastion");
    let named: BTreeSet<String> = groups
        .iter()
        .filter(|group| !is_bastion(group))
        .filter_map(|group| group.spec.get("subnets")?.texts())
        .flatten()
        .collect();
    let is_private = subnets.iter().any(|(name, subnet)| subnet.is_private && (named.is_empty() || named.contains(name)));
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
    let shared = one_in_each_zone(&|subnet| subnet.is_private == is_private && !subnet.is_utility);
    let (vpc, range) = (spec.take("networkID", Node::text), spec.take("networkCIDR", Node::text));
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
    cni(import, cluster);
    Layout { subnets, zones, is_private, shared }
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

fn cni(import: &mut Import, cluster: Object<'_>) {
    let chosen = cluster.spec.get("networking").and_then(|networking| networking.fields().first());
    let name = chosen.map_or("kubenet", |(name, _)| name.as_str());
    let cni = match name {
        "calico" | "cilium" | "flannel" => name,
        "cni" => "none",
        _ => {
            let (kind, why) = if name == "amazonvpc" {
                (Kind::Missing, "pods get no VPC addresses")
            } else {
                (Kind::Differs, "it is not supported")
            };
            import.note(kind, cluster, &format!("networking.{name}"), format!("{why}; the spec has Cilium"));
            chosen.iter().for_each(|(_, node)| node.mark());
            "cilium"
        }
    };
    // Options stay unread.
    chosen.iter().filter(|(_, node)| node.fields().is_empty()).for_each(|(_, node)| node.mark());
    import.draft.set("network.cni", cni);
}
