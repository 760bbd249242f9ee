//! Names, addresses and keys of machines that exist.

use std::net::Ipv4Addr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::names::{User, is_dns_name};
use super::{is_of, texts};
use crate::address::UrlParts;
use crate::cluster::ProxyCommand;
use crate::spec::problem::{Code, Fault};
use crate::spec::public_key::fields;
use crate::spec::read::Text;

fn not<T: Text>(text: &str) -> Fault {
    super::not::<T>(Code::Host, text)
}

texts! {
    Code::Login;
    CommandText, "a program and its arguments without quotes or shell syntax; write {instance_id} or {address} for %h, and {port} for %p", ProxyCommand::is_valid;
}

texts! {
    Code::Host;
    HostName, "a name in lower case, such as \"pi-1\"", is_dns_name;
    Unicast, "an IPv4 address that other machines reach, such as \"10.8.0.11\"", is_unicast;
    InterfaceName, "the name of an interface, such as \"wg0\"", is_interface;
    UnitName, "a unit of systemd, such as \"tailscaled.service\"", is_unit;
    RegistryUrl, "a URL without a user, such as \"https://mirror.example.com:5000\"", is_url;
}

texts! {
    Code::Component;
    EtcdUrl, "an https URL with a port, such as \"https://10.0.0.9:2379\"", is_etcd_url;
}

fn is_etcd_url(text: &str) -> bool {
    let Some(UrlParts { host, port: Some(port), path: "", .. }) = UrlParts::split_as("https", text) else { return false };
    !text.ends_with('/') && is_address(host) && host != "0.0.0.0" && !port.starts_with(['+', '0']) && port.parse::<u16>().is_ok()
}

pub(crate) fn is_address(text: &str) -> bool {
    let has_letter = text.bytes().any(|byte| byte.is_ascii_alphabetic());
    text.parse::<Ipv4Addr>().is_ok() || (has_letter && is_dns_name(text))
}

pub(crate) fn is_unicast(text: &str) -> bool {
    text.parse::<Ipv4Addr>()
        .is_ok_and(|one| !(one.is_loopback() || one.is_unspecified() || one.is_multicast() || one.is_broadcast()))
}

fn is_interface(text: &str) -> bool {
    text.len() <= 15 && is_of(text, "-_.")
}

fn is_unit(text: &str) -> bool {
    is_of(text, "-_.@:") && [".service", ".target", ".device", ".mount"].iter().any(|kind| text.ends_with(kind))
}

fn is_url(text: &str) -> bool {
    let url = UrlParts::split(text);
    matches!(url.scheme, Some("https" | "http")) && is_of(text, "-_.:/") && Socket::parse(url.authority).is_ok()
}

/// Where SSH reaches a host.
#[derive(Clone, Debug)]
pub(crate) struct Whereabouts(pub String);

impl Text for Whereabouts {
    const WHAT: &'static str = "a DNS name or an IPv4 address, such as \"192.168.1.11\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        match Jump::parse(text) {
            Ok(Jump { user: None, socket: Socket { address, port: None } }) => Ok(Self(address)),
            Ok(_) => Err(not::<Self>(text).help("a host has the keys `user` and `port` for the rest")),
            Err(_) => Err(not::<Self>(text)),
        }
    }
}

/// `ADDRESS[:PORT]`
#[derive(Clone, Debug)]
pub(crate) struct Socket {
    pub address: String,
    pub port: Option<u16>,
}

impl Socket {
    pub fn text(&self) -> String {
        self.port.map_or_else(|| self.address.clone(), |port| format!("{}:{port}", self.address))
    }
}

impl Text for Socket {
    const WHAT: &'static str = "a DNS name or an IPv4 address, with or without a port, such as \"example.com:8443\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let (address, port) =
            text.split_once(':').map_or((text, None), |(address, port)| (address, Some(port.parse().unwrap_or(0))));
        // DNS ignores case, and known_hosts has names in lower case.
        let address = address.to_ascii_lowercase();
        if is_address(&address) && port != Some(0) { Ok(Self { address, port }) } else { Err(not::<Self>(text)) }
    }
}

/// What `ssh -J` takes.
#[derive(Clone, Debug)]
pub(crate) struct Jump {
    pub user: Option<String>,
    pub socket: Socket,
}

impl Text for Jump {
    const WHAT: &'static str = "a bastion, such as \"admin@gate.example.com:22\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let (user, rest) = text.split_once('@').map_or((None, text), |(user, rest)| (Some(user), rest));
        let socket = Socket::parse(rest).map_err(|_| not::<Self>(text))?;
        Ok(Self { user: user.map(User::parse).transpose()?.map(|user| user.0), socket })
    }
}

/// `TYPE BASE64`, without what stood before and after it.
#[derive(Clone, Debug)]
pub(crate) struct HostKey(pub String);

impl Text for HostKey {
    const WHAT: &'static str = "a public host key of the type ed25519, ECDSA or RSA";

    fn parse(text: &str) -> Result<Self, Fault> {
        let is_key = |(kind, body): &(&str, &str)| match (*kind, fields(&STANDARD.decode(body).unwrap_or_default()).as_slice()) {
            ("ssh-ed25519", [inside, _])
            | ("ssh-rsa" | "ecdsa-sha2-nistp256" | "ecdsa-sha2-nistp384" | "ecdsa-sha2-nistp521", [inside, _, _]) => {
                *inside == kind.as_bytes()
            }
            _ => false,
        };
        let key = text.split_whitespace().zip(text.split_whitespace().skip(1)).find(is_key);
        // The text is not repeated: it may be the private key.
        key.map(|(kind, body)| Self(format!("{kind} {body}"))).ok_or_else(|| {
            Fault::new(Code::Host, format!("this is not {}", Self::WHAT))
                .help("the host has it in /etc/ssh/ssh_host_ed25519_key.pub")
        })
    }
}
