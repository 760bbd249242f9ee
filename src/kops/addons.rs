//! kops's managed add-ons: controllers with their flags and resources, CoreDNS and cert-manager.

use std::net::{Ipv4Addr, SocketAddrV4};

use serde_json::{Map, Value, json};

use super::components::format_flag;
use super::yaml::Node;
use super::{Import, Kind, Object};
use crate::cluster::pins::CERT_MANAGER;

/// `FIELD=FLAG`
const AUTOSCALER_FLAGS: &str = "awsUseStaticInstanceList=aws-use-static-instance-list \
    balanceSimilarNodeGroups=balance-similar-node-groups cordonNodeBeforeTerminating=cordon-node-before-terminating \
    emitPerNodegroupMetrics=emit-per-nodegroup-metrics ignoreDaemonSetsUtilization=ignore-daemonsets-utilization \
    maxNodeProvisionTime=max-node-provision-time newPodScaleUpDelay=new-pod-scale-up-delay \
    scaleDownDelayAfterAdd=scale-down-delay-after-add scaleDownUnneededTime=scale-down-unneeded-time \
    scaleDownUnreadyTime=scale-down-unready-time scaleDownUtilizationThreshold=scale-down-utilization-threshold \
    skipNodesWithCustomControllerPods=skip-nodes-with-custom-controller-pods \
    skipNodesWithLocalStorage=skip-nodes-with-local-storage skipNodesWithSystemPods=skip-nodes-with-system-pods";

const RESOURCES: [(&str, &str); 4] = [
    ("cpuRequest", "requests.cpu"),
    ("memoryRequest", "requests.memory"),
    ("cpuLimit", "limits.cpu"),
    ("memoryLimit", "limits.memory"),
];

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    let spec = cluster.spec;
    import.draft.set("features.volumes", spec.take("cloudConfig.awsEBSCSIDriver.enabled", Node::flag));
    import.draft.set("features.ecr", spec.take("iam.allowContainerRegistry", Node::flag).filter(|enabled| *enabled));
    for (section, key) in [("metricsServer", "features.metrics_server"), ("snapshotController", "features.volume_snapshots")] {
        if take_enabled(import, cluster, section).is_some() {
            import.draft.set(key, true);
        }
    }
    if let Some(section) = spec.get("cloudControllerManager") {
        tune_container(import, section, "cloud-controller-manager", "logLevel=v concurrentNodeSyncs=concurrent-node-syncs");
    }
    if let Some(section) = take_enabled(import, cluster, "awsLoadBalancerController") {
        import.draft.set("features.load_balancer_controller", true);
        tune_container(import, section, "aws-load-balancer-controller", "");
        let text = "it serves Ingresses, and only those Services that ask for it; the cloud controller keeps the others";
        import.note(Kind::Differs, cluster, "awsLoadBalancerController", text);
    }
    take_autoscaler(import, cluster);
    take_external_dns(import, cluster);
    take_cert_manager(import, cluster);
    if let Some(section) = spec.get("kubeDNS") {
        take_coredns(import, section);
    }
}

/// The section of an add-on that is off by default, if it is on.
pub(super) fn take_enabled<'a>(import: &mut Import, cluster: Object<'a>, name: &str) -> Option<&'a Node> {
    let section = cluster.spec.get(name)?;
    if section.get("enabled").is_none() && !section.fields().is_empty() {
        import.note(Kind::Differs, cluster, name, "left out, because it lacks `enabled: true`");
    } else if section.take("enabled", Node::flag)? {
        return Some(section);
    }
    section.mark();
    None
}

fn tune_container(import: &mut Import, section: &Node, container: &str, flags: &str) {
    for (field, flag) in flags.split_whitespace().filter_map(|pair| pair.split_once('=')) {
        import.set_below("features.args", &format!("{container}.{flag}"), section.take(field, Node::text));
    }
    for (field, path) in RESOURCES {
        import.set_below("features.resources", &format!("{container}.{path}"), section.take(field, Node::text));
    }
}

fn take_autoscaler(import: &mut Import, cluster: Object<'_>) {
    let Some(section) = take_enabled(import, cluster, "clusterAutoscaler") else { return };
    let has_range = |group: &Value| group.pointer("/scale/min") != group.pointer("/scale/max");
    if !import.is_from_flags && !import.list("instance_group").iter().any(has_range) {
        section.mark();
        let text = "it is left out with its settings, since no group has a range";
        return import.note(Kind::Differs, cluster, "clusterAutoscaler.enabled", text);
    }
    import.draft.set("features.cluster_autoscaler", true);
    // kops's defaults. With kubewright's, it would remove Nodes that these keep.
    for flag in ["skip-nodes-with-local-storage", "skip-nodes-with-system-pods"] {
        import.set_below("features.args", &format!("cluster-autoscaler.{flag}"), (!import.is_from_flags).then_some("true"));
    }
    tune_container(import, section, "cluster-autoscaler", AUTOSCALER_FLAGS);
    // Priorities are in a ConfigMap, by the names of kops's Auto Scaling groups.
    let expander = section.take("expander", |node| node.text().filter(|name| !name.contains("priority")));
    import.set_below("features.args", "cluster-autoscaler.expander", expander);
}

fn take_external_dns(import: &mut Import, cluster: Object<'_>) {
    let Some(section) = cluster.spec.get("externalDns") else { return };
    let provider = section.get("provider").and_then(Node::text).unwrap_or_default();
    if section.take("disable", Node::flag) == Some(true) || provider == "none" {
        return section.mark();
    }
    let watches_ingresses = section.get("watchIngress").and_then(Node::flag);
    if provider != "external-dns" && watches_ingresses != Some(true) {
        return;
    }
    // The id of a zone has no dot.
    let names = ["api.dns_zone", "name"].map(|key| import.draft.get(key).and_then(Value::as_str).unwrap_or_default());
    let Some(domain) = names.into_iter().find(|name| name.contains('.') && !name.ends_with(".k8s.local")) else { return };
    let text = format!("external-dns writes names below {domain}, and leaves the records of the kops cluster alone");
    import.draft.set("features.external_dns", json!([domain]));
    import.note(Kind::Differs, cluster, "externalDns", text);
    section.take("provider", |node| node.text().filter(|name| name == "external-dns"));
    if section.take("watchIngress", Node::flag) == Some(false) {
        import.set_below("features.args", "external-dns.source", "service");
    }
    tune_container(import, section, "external-dns", "watchNamespace=namespace");
}

fn take_cert_manager(import: &mut Import, cluster: Object<'_>) {
    let Some(section) = take_enabled(import, cluster, "certManager") else { return };
    if section.take("managed", Node::flag) == Some(false) {
        section.mark();
        return import.note(Kind::Differs, cluster, "certManager.managed", "install it yourself, as before; no feature needs it");
    }
    let pin = CERT_MANAGER.for_minor(import.minor());
    let issuer = section.take("defaultIssuer", Node::text);
    let servers = section.take("nameservers", Node::texts).filter(|servers| !servers.is_empty());
    let values = json!({
        "crds": {"enabled": true},
        "featureGates": section.take("featureGates", format_flag),
        "ingressShim": issuer.map(|name| {
            json!({"defaultIssuerName": name, "defaultIssuerKind": "ClusterIssuer", "defaultIssuerGroup": "cert-manager.io"})
        }),
        "podDnsPolicy": servers.is_some().then_some("None"),
        "podDnsConfig": servers.map(|servers| json!({"nameservers": servers})),
    });
    let addon = json!({
        "name": "cert-manager", "chart": "cert-manager", "repository": "https://charts.jetstack.io", "version": pin.version,
        "sha256": pin.sha256[0], "namespace": "cert-manager", "values": values,
    });
    import.draft.set("addons", vec![addon]);
    let text =
        "it is a Helm chart in [[addons]], which you upgrade; Secrets of ClusterIssuers belong in the namespace cert-manager";
    import.note(Kind::Differs, cluster, "certManager", text);
    if let Some((first, last)) = pin.tested.filter(|(first, last)| !(*first..=*last).contains(&import.minor())) {
        let text = format!("{} supports Kubernetes 1.{first} to 1.{last}; choose one of these, or another chart", pin.version);
        import.note(Kind::Differs, cluster, "certManager", text);
    }
}

fn take_coredns(import: &mut Import, section: &Node) {
    import.draft.set("dns.replicas", section.take("replicas", Node::number).filter(|replicas| *replicas > 0));
    for (field, path) in RESOURCES {
        import.set_below("dns.resources", path, section.take(field, Node::text));
    }
    let zones =
        section.get("stubDomains").into_iter().flat_map(Node::fields).map(|(zone, node)| (zone.trim_end_matches('.'), node));
    let is_ipv4 = |server: &String| server.parse::<Ipv4Addr>().is_ok() || server.parse::<SocketAddrV4>().is_ok();
    let mut forward = Map::new();
    for (zone, node) in zones.chain(section.get("upstreamNameservers").map(|node| (".", node))) {
        if let Some(servers) = node.texts().filter(|servers| !servers.is_empty() && servers.iter().all(is_ipv4)) {
            node.mark();
            forward.insert(zone.to_owned(), servers.into());
        }
    }
    import.draft.set("dns.forward", forward);
}
