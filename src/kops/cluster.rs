//! The Cluster object, but for its network and its components: name, version, access, IAM, tags and add-ons.

use serde_json::{Map, Value, json};

use super::yaml::Node;
use super::{Import, Kind, Object, Options, is_among};
use crate::cluster::KubernetesVersion;
use crate::cluster::pins::DEFAULT_MINOR;
use crate::cluster::policy::newest;
use crate::spec::Draft;

const LONGEST_NAME: usize = 53;
/// As kops's autoscaler of CoreDNS has it.
const NODES_PER_DNS_REPLICA: u32 = 16;

/// `v1.32.0`, or `1.32` for its newest patch; without a text, the default. `None`: it is not a supported release.
pub fn version(text: Option<&str>) -> Option<KubernetesVersion> {
    let Some(text) = text.map(|text| text.trim_start_matches('v')) else { return newest(DEFAULT_MINOR) };
    let of_minor = || newest(text.strip_prefix("1.")?.parse().ok()?);
    text.parse::<KubernetesVersion>()
        .ok()
        .or_else(of_minor)
        .filter(|version| KubernetesVersion::SUPPORTED_MINORS.contains(&version.minor))
}

/// Switches on what every cluster of kops has.
pub fn always_on(draft: &mut Draft, state_is_bucket: bool) {
    draft.set("features.cloud_controller", true);
    draft.comment("features.cloud_controller", "Services of type LoadBalancer");
    draft.set("features.volumes", true);
    draft.comment("features.volumes", "PVCs on EBS");
    draft.set("etcd.snapshot_every", state_is_bucket.then_some("15m"));
    draft.set("etcd.snapshots_kept_for", state_is_bucket.then_some("90d"));
}

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>, options: &Options, keys: &[String]) {
    let spec = cluster.spec;
    import.draft.set("schema", 1);
    names(import, cluster);
    super::release::carry_over(import, cluster);
    import.draft.set("ssh.public_key", options.public_key.as_str());
    import.draft.set("ssh.private_key", options.private_key.as_deref());
    import.draft.set("ssh.authorized_keys", Vec::from_iter(keys.iter().map(|key| key.trim())));
    for (field, key) in
        [("kubernetesApiAccess", "api.access"), ("sshAccess", "ssh.access"), ("nodePortAccess", "node_ports.access")]
    {
        access(import, cluster, field, key);
    }
    if spec.get("api.loadBalancer").is_some() && spec.get("api.loadBalancer.type").is_none() {
        import.draft.set("api.load_balancer", "internal");
        import.note(
            Kind::Differs,
            cluster,
            "api.loadBalancer",
            "it has no type, so it is internal; api.load_balancer can be public",
        );
    }
    import.draft.set("api.load_balancer", spec.take("api.loadBalancer.type", Node::text).map(|kind| kind.to_lowercase()));
    if spec.take("api.loadBalancer.class", Node::text).is_some_and(|class| class != "Network") {
        import.note(Kind::Differs, cluster, "api.loadBalancer.class", "it becomes a Network Load Balancer");
    }
    import.draft.set("tags", tags(spec));
    take_policies(import, cluster);
    always_on(&mut import.draft, options.state_is_bucket);
    import.draft.set("dns.nodes_per_replica", NODES_PER_DNS_REPLICA);
    import.draft.set("registries", registries(spec));
    import.differs(
        "name",
        "while the kops cluster exists in the same account, choose another name: both would use the same tags and records",
    );
    super::defaults::note_differences(import, options.state_is_bucket);
}

fn names(import: &mut Import, cluster: Object<'_>) {
    let spec = cluster.spec;
    let whole = cluster.root.get("metadata.name").and_then(Node::text).unwrap_or_default();
    let surplus = whole.len().saturating_sub(LONGEST_NAME);
    let name = whole.get(surplus..).unwrap_or(&whole).trim_start_matches(['.', '-']);
    if surplus > 0 {
        let line = cluster.root.get("metadata.name").map_or(1, |node| node.line);
        import.note_at(
            Kind::Differs,
            cluster.file,
            line,
            "metadata.name",
            &format!("names have at most {LONGEST_NAME} characters: {name}"),
        );
    }
    import.draft.set("name", name);
    let dns = spec.take("topology.dns.type", |node| node.text().filter(|kind| is_among("Public None", kind))).unwrap_or_default();
    let has_dns = dns != "None" && !name.ends_with(".k8s.local");
    if !has_dns {
        spec.mark_fields("topology.dns.type");
    }
    let zone = spec.take("dnsZone", Node::text).filter(|_| has_dns);
    if zone.is_none() && has_dns {
        import.differs(
            "dnsZone",
            "the plan names the hosted zone that fits; write it as api.dns_zone, or the cluster has no DNS records",
        );
    }
    import.draft.set("api.dns_zone", zone.as_deref().map(|zone| zone.trim_end_matches('.')));
    let public = spec.take("masterPublicName", Node::text).filter(|public| *public != format!("api.{whole}"));
    if public.is_some() {
        import.note(
            Kind::Differs,
            cluster,
            "masterPublicName",
            "it is in the certificate, but kubewright creates no record for it",
        );
    }
    import
        .draft
        .set("api.sans", Vec::from_iter(public.into_iter().chain(spec.take("additionalSans", Node::texts).unwrap_or_default())));
}

fn access(import: &mut Import, cluster: Object<'_>, field: &str, key: &'static str) {
    let all = cluster.spec.take(field, Node::texts);
    if key == "ssh.access" && all.as_ref().is_some_and(Vec::is_empty) {
        let text =
            "it admits nobody, and kubewright needs SSH: import again with --tunnel, or write your network into ssh.access";
        return import.note(Kind::Missing, cluster, field, text);
    }
    let all = all.unwrap_or_default();
    let (kept, dropped): (Vec<String>, Vec<String>) = all.into_iter().partition(|range| range.parse::<ipnet::Ipv4Net>().is_ok());
    if !dropped.is_empty() {
        // Nobody is locked out while all of IPv4 has access.
        let kind = if kept.iter().any(|range| range == "0.0.0.0/0") { Kind::Differs } else { Kind::Missing };
        import.note(kind, cluster, field, format!("only IPv4 CIDRs are imported; left out: {}", dropped.join(", ")));
    }
    if kept.is_empty() && key != "node_ports.access" {
        let tunnel = if key == "ssh.access" { ", or import again with --tunnel" } else { "" };
        let text = format!("write your own network into {key}{tunnel}; the one there is an example");
        import.note(Kind::Differs, cluster, field, text);
        import.draft.comment(key, "an example: write your own network");
        return import.draft.set(key, json!(["203.0.113.0/24"]));
    }
    import.draft.set(key, kept);
}

/// Without those that kops adds itself.
pub(super) fn tags(spec: &Node) -> Map<String, Value> {
    let mut tags = spec.take("cloudLabels", Node::pairs).unwrap_or_default();
    tags.retain(|key, _| !key.starts_with("kubernetes.io/cluster/") && key != "KubernetesCluster");
    tags
}

pub(super) fn take_policies(import: &mut Import, cluster: Object<'_>) {
    let spec = cluster.spec;
    import.draft.set("iam.permissions_boundary", spec.take("iam.permissionsBoundary", Node::text));
    for (roles, ours) in [(["master", "control-plane"].as_slice(), "control_plane"), (&["node"], "node")] {
        let managed = roles.iter().filter_map(|role| spec.take(&format!("externalPolicies.{role}"), Node::texts));
        import.draft.set(&format!("iam.{ours}_policies"), managed.flatten().collect::<Vec<_>>());
        let statements = |node: &Node| serde_json::from_str::<Vec<Value>>(&node.text()?).ok();
        let inline = roles.iter().filter_map(|role| spec.take(&format!("additionalPolicies.{role}"), statements));
        import.draft.set(&format!("iam.{ours}_statements"), inline.flatten().collect::<Vec<_>>());
    }
}

pub(super) fn registries(spec: &Node) -> Vec<Value> {
    let mut registries = Map::new();
    registries.extend(spec.take("docker.registryMirrors", Node::texts).map(|mirrors| ("docker.io".to_owned(), mirrors.into())));
    // containerd's `*` has no counterpart, and stays unread.
    for (name, node) in spec.get("containerd.registryMirrors").iter().flat_map(|all| all.fields()).filter(|(name, _)| name != "*")
    {
        registries.extend(node.texts().inspect(|_| node.mark()).map(|mirrors| (name.clone(), mirrors.into())));
    }
    registries.into_iter().map(|(name, mirrors)| json!({"name": name, "mirrors": mirrors})).collect()
}
