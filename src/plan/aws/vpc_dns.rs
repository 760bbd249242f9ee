//! Whether machines in a VPC of others will find the API by its name (Route 53 developer guide, "Considerations when working with a
//! private hosted zone").

use std::net::Ipv4Addr;

use super::zone;
use crate::plan::builder::Builder;

pub fn check(builder: &mut Builder<'_>) {
    let seen = &builder.input.observed.borrowed;
    let (Some(vpc), Some(dns), Some(zone)) = (seen.vpc(), &seen.dns, zone::of(builder)) else { return };
    let name = builder.input.cluster.api_internal_name();
    builder.plan.warnings.extend(dns.unknown.clone());
    if zone.private && !dns.hostnames {
        let what = format!("DNS hostnames are off in {}, so it does not resolve private hosted zone {}", vpc.id, zone.id);
        let fix = format!("aws ec2 modify-vpc-attribute --vpc-id {} --enable-dns-hostnames", vpc.id);
        // A cluster that exists must stay manageable.
        match builder.input.previous {
            None => builder.error_at("network.vpc", what, fix),
            Some(_) => builder.plan.warnings.push(format!("{what}; to enable them: {fix}")),
        }
    }
    let resolver = Ipv4Addr::from(u32::from(vpc.cidr.network()).saturating_add(2)).to_string();
    let is_amazons = |server: &&String| ["AmazonProvidedDNS", "169.254.169.253", &resolver].contains(&server.as_str());
    let own: Vec<&str> = dns.name_servers.iter().filter(|server| !is_amazons(server)).map(String::as_str).collect();
    if !own.is_empty() {
        let needs = if zone.private { format!("forward {} to {resolver}", zone.name) } else { "resolve public names".into() };
        let (id, own) = (&vpc.id, own.join(", "));
        let text = format!("the DHCP options of {id} name the DNS servers {own}; machines find {name} only if these {needs}");
        return builder.plan.warnings.push(text);
    }
    // The zone of the longest name answers. One of the same name is told with the hosted zone itself.
    let holds = |(_, other): &&(String, String)| name == *other || name.ends_with(&format!(".{other}"));
    let closest = dns.private_zones.iter().filter(holds).max_by_key(|(_, other)| other.len());
    let hides = |(_, other): &&(String, String)| *other != zone.name && (!zone.private || other.len() > zone.name.len());
    if let Some((id, other)) = closest.filter(hides) {
        let what =
            format!("machines in {} would not find {name}: private hosted zone {other} ({id}) answers for it there", vpc.id);
        builder.error_at(
            "api.dns_zone",
            what,
            format!("write dns_zone = \"{id}\" if that zone is yours, or use a name outside of {other}"),
        );
    }
}
