//! Whether the world asks the hosted zone for the cluster's names, as a resolver sees it.

use std::collections::BTreeSet;

use crate::clean::line as clean;
use crate::cloud::calls::GET_HOSTED_ZONE;
use crate::cloud::optional::unknown_without;
use crate::observed::HostedZone;
use crate::run::Resolver;

/// A warning where the zone's names would not be seen, or where that is not known.
pub async fn warning(resolver: &dyn Resolver, zone: &HostedZone) -> Option<String> {
    if zone.private {
        return None;
    }
    if zone.name_servers.is_empty() {
        return unknown_without(&GET_HOSTED_ZONE.name());
    }
    let plain = |name: &String| name.trim_end_matches('.').to_ascii_lowercase();
    let ours: BTreeSet<String> = zone.name_servers.iter().map(plain).collect();
    let words = |names: &BTreeSet<String>| names.iter().cloned().collect::<Vec<_>>().join(", ");
    match resolver.name_servers(&zone.name).await {
        Ok(servers) => {
            let seen: BTreeSet<String> = servers.iter().map(plain).collect();
            if !seen.is_disjoint(&ours) {
                return None;
            }
            let who = if seen.is_empty() { "nobody".to_owned() } else { words(&seen) };
            Some(format!(
                "hosted zone {} is not delegated: resolvers are referred to {who}, not to {}; names of the cluster will \
                    not be found until the parent zone has these NS records",
                zone.name,
                words(&ours)
            ))
        }
        Err(error) => Some(format!("the delegation of hosted zone {} could not be checked: {}", zone.name, clean(&error))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::FakeResolver;

    #[tokio::test]
    async fn a_zone_that_is_not_delegated_to_its_own_servers_is_warned_of() {
        let zone = |private| HostedZone {
            id: "Z1".into(),
            name: "k8s.example.com".into(),
            private,
            name_servers: vec!["ns-1.awsdns-01.com".into(), "ns-2.awsdns-02.net".into()],
            vpcs: None,
        };
        let ask = |answer: Result<&[&str], &str>| {
            FakeResolver(answer.map(|names| names.iter().map(ToString::to_string).collect()).map_err(str::to_owned))
        };
        assert_eq!(warning(&ask(Ok(&["NS-2.awsdns-02.net."])), &zone(false)).await, None);
        assert_eq!(warning(&ask(Ok(&[])), &zone(true)).await, None);
        let elsewhere = warning(&ask(Ok(&["ns.other.example."])), &zone(false)).await.unwrap();
        assert!(elsewhere.contains("referred to ns.other.example, not to ns-1.awsdns-01.com"), "{elsewhere}");
        assert!(warning(&ask(Ok(&[])), &zone(false)).await.unwrap().contains("referred to nobody"));
        let unseen = HostedZone { name_servers: vec![], ..zone(false) };
        assert!(warning(&ask(Ok(&[])), &unseen).await.unwrap().contains("route53:GetHostedZone"));
        assert!(warning(&ask(Err("refused\u{1b}[31m")), &zone(false)).await.unwrap().ends_with("could not be checked: refused"));
    }
}
