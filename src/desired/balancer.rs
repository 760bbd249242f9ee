//! The load balancer of the API, and its target group.
//!
//! It has the security group of the control planes. That lets `api.access` reach port 6443 and its members reach each other, which is all
//! that a balancer needs. Machines keep using `api.internal`: a target that reaches itself through a balancer may get no answer.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, Scheme, Topology};
use crate::desired::machines::digest;
use crate::desired::{Audience, ResourceId};

/// The name of the balancer and of its target group: at most 32 characters, no dot, and no two hyphens in a row.
pub fn name(cluster: &str) -> String {
    let first: String = cluster.chars().take_while(|c| *c != '.').take(19).collect();
    let digest = format!("{:.8}", digest(cluster));
    let words: Vec<&str> = ["api"].into_iter().chain(first.split('-')).chain([digest.as_str()]).collect();
    words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-")
}

/// It has IPv6 addresses only if somebody may use them: other clients would try them in vain.
pub fn is_dual_stack(cluster: &Cluster) -> bool {
    cluster.api.load_balancer.is_some() && cluster.api.access.iter().any(|clients| clients.is_ipv6())
}

pub fn audience(cluster: &Cluster) -> Audience {
    let is_outside = cluster.api.load_balancer == Some(Scheme::Public) && cluster.network.topology != Topology::Public;
    if is_outside { Audience::Utility } else { Audience::Machines }
}

/// One in each zone: a balancer sends nothing to targets in other zones.
pub fn subnets(cluster: &Cluster) -> Vec<ResourceId> {
    let zones = cluster.zones().iter().filter(|_| cluster.api.load_balancer.is_some());
    zones.map(|zone| ResourceId::Subnet(audience(cluster), zone.clone())).collect()
}

/// How a balancer tells whether a target serves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HealthCheck {
    pub protocol: String,
    pub port: String,
    pub path: String,
    /// Seconds.
    pub interval: i32,
    pub timeout: i32,
    /// Answers in a row that make a target healthy, and unhealthy.
    pub thresholds: (i32, i32),
}

/// HTTPS is better: an API server that starts or ends takes connections, but is not ready.
/// But that check knows no TLS 1.3, and has no credentials.
pub fn health_check(cluster: &Cluster) -> HealthCheck {
    let has_flag = |name: &str, value: &str| cluster.components.api_server.extra_args.get(name).is_some_and(|set| set == value);
    let is_tcp =
        cluster.api.tcp_health_check || has_flag("tls-min-version", "VersionTLS13") || has_flag("anonymous-auth", "false");
    let (protocol, path) = if is_tcp { ("TCP", "") } else { ("HTTPS", "/readyz") };
    let port = "traffic-port".into();
    HealthCheck { protocol: protocol.into(), port, path: path.into(), interval: 5, timeout: 4, thresholds: (2, 2) }
}

/// Attributes of the target group. Others are left as they are.
pub fn attributes() -> BTreeMap<String, String> {
    let all = [
        // Clients would hang on a machine that is gone (cluster-api-provider-aws#5800).
        ("deregistration_delay.connection_termination.enabled", "true"),
        ("deregistration_delay.timeout_seconds", "30"),
        // A zone has no target while its control-plane node reboots.
        ("load_balancing.cross_zone.enabled", "true"),
        ("preserve_client_ip.enabled", "false"),
        // One failed check would reset every connection to that server (cluster-api-provider-aws#5475).
        ("target_health_state.unhealthy.connection_termination.enabled", "false"),
        ("target_health_state.unhealthy.draining_interval_seconds", "300"),
    ];
    all.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::name;

    #[test]
    fn names_are_such_as_aws_takes_and_differ_between_clusters() {
        let clusters = ["a.example.com", "a.example.org", "xn--bcher-kva.example.com", "eighteen-letters-x-and-more.example.com"];
        for name in clusters.map(name) {
            let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
            assert!(is_plain && name.len() <= 32 && !name.contains("--"), "{name}");
        }
        assert_ne!(name(clusters[0]), name(clusters[1]));
    }
}
