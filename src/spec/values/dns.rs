//! Zones and name servers of `dns.forward`.

use super::hosts::{Socket, is_unicast};
use super::names::is_dns_name;
use super::texts;
use crate::cluster::dns::ROOT_ZONE;
use crate::spec::problem::{Code, Fault};
use crate::spec::read::Text;

texts! {
    Code::Component;
    ForwardedZone, "\".\" or a zone in lower case without a final dot, such as \"corp.example.com\"", is_zone;
    NameServer, "an IPv4 address that pods reach, such as \"10.0.0.2\" or \"10.0.0.2:5353\"", is_server;
}

/// Zones of services have underscores, as Active Directory's `_msdcs`.
fn is_zone(text: &str) -> bool {
    text == ROOT_ZONE || is_dns_name(&text.replace('_', "a"))
}

fn is_server(text: &str) -> bool {
    Socket::parse(text).is_ok_and(|socket| is_unicast(&socket.address) && socket.text() == text)
}
