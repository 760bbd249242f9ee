//! Paths, modes and texts of files and scripts; packages, sysctls, the proxy, and where snapshots go.

use serde_json::{Value as Json, json};
use toml::Spanned;
use toml::de::DeValue;

use super::hosts::Socket;
use super::names::{is_dns_name, is_label};
use super::{is_of, not, texts};
use crate::address::UrlParts;
use crate::cluster::Bucket;
use crate::cluster::hooks::is_owned;
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::{Read, Text};

texts! {
    Code::Hook;
    ScriptName, "a short name in lower case, such as \"nfs-client\"", is_label;
    PackageName, "the name of a package, such as \"nfs-common\"", is_package;
}

texts! {
    Code::Proxy;
    NoProxy, "a name, a domain such as \".example.com\", an IPv4 address or a CIDR", is_destination;
}

/// apt would take a `-` at the end for the order to remove the package.
fn is_package(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !text.ends_with('-')
        && is_of(text, "+-.")
        && text == text.to_lowercase()
}

fn is_destination(text: &str) -> bool {
    text.parse::<ipnet::Ipv4Net>().is_ok() || is_dns_name(text.strip_prefix('.').unwrap_or(text))
}

fn is_plain_path(text: &str, more: &str) -> bool {
    let is_part = |part: &str| is_of(part, more) && part.len() <= 200 && part != "." && part != "..";
    text.len() <= 1024 && text.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_part))
}

/// A path on the machines that is the user's to write.
#[derive(Clone, Debug)]
pub(crate) struct FilePath(pub String);

impl Text for FilePath {
    const WHAT: &'static str = "an absolute path of letters, digits and `._-+@:`, such as \"/etc/motd\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let refusal = |why: &str| Err(Fault::new(Code::Hook, format!("{} {why}", quoted(text))));
        match text.strip_prefix("/var").filter(|rest| rest.starts_with("/run/")).unwrap_or(text).split('/').nth(1) {
            _ if !is_plain_path(text, "._-+@:") => Err(not::<Self>(Code::Hook, text)),
            Some("proc" | "sys" | "dev" | "run") => refusal("is not on a disk, so a reboot would lose it"),
            _ if is_owned(text) => refusal("is a path that kubewright or Kubernetes writes itself"),
            _ => Ok(Self(text.into())),
        }
    }
}

/// Four octal digits.
#[derive(Clone, Debug)]
pub(crate) struct FileMode(pub String);

impl Text for FileMode {
    const WHAT: &'static str = "a mode in octal, such as \"0644\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        match (3..=4).contains(&text.len()) && text.bytes().all(|digit| (b'0'..=b'7').contains(&digit)) {
            true => Ok(Self(format!("{text:0>4}"))),
            false => Err(not::<Self>(Code::Hook, text)),
        }
    }
}

/// A text that may have several lines. Its line ends do not depend on how the spec was saved.
#[derive(Clone, Debug)]
pub(crate) struct LongText(pub String);

impl Read for LongText {
    const WANTED: &'static str = "a text";

    fn schema() -> Json {
        json!({ "type": "string" })
    }

    fn read(key: &str, value: &Spanned<DeValue>, findings: &mut Findings) -> Option<Self> {
        let text = value.get_ref().as_str().map(|text| Self(text.replace("\r\n", "\n")));
        if text.is_none() {
            findings.error(&value.span(), wrong_type::<Self>(key, value));
        }
        text
    }
}

fn wrong_type<T: Read>(key: &str, value: &Spanned<DeValue>) -> Fault {
    Fault::new(Code::WrongType, format!("`{key}` must be {}, not of the type {}", T::WANTED, value.get_ref().type_str()))
}

#[derive(Clone, Debug)]
pub(crate) struct SysctlName(pub String);

impl Text for SysctlName {
    const WHAT: &'static str = "the name of a sysctl, such as \"vm.max_map_count\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let is_part = |part: &str| is_of(part, "_-") && !part.starts_with('-');
        match text {
            _ if text.len() > 200 || !text.contains('.') || !text.split('.').all(is_part) => Err(not::<Self>(Code::Hook, text)),
            "net.ipv4.ip_forward" | "net.bridge.bridge-nf-call-iptables" | "net.bridge.bridge-nf-call-ip6tables" => {
                Err(Fault::new(Code::Hook, format!("kubewright sets {text} to 1 itself, because pods need it")))
            }
            _ => Ok(Self(text.into())),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct SysctlValue(pub String);

impl Read for SysctlValue {
    const WANTED: &'static str = "a whole number or one line of text";

    fn schema() -> Json {
        json!({ "type": ["integer", "string"] })
    }

    fn read(key: &str, value: &Spanned<DeValue>, findings: &mut Findings) -> Option<Self> {
        let text = match value.get_ref() {
            DeValue::Integer(number) => {
                i128::from_str_radix(number.as_str(), number.radix()).ok().map(|number| number.to_string())
            }
            DeValue::String(text) => Some(text.trim().to_owned()),
            _ => {
                findings.error(&value.span(), wrong_type::<Self>(key, value));
                return None;
            }
        };
        let text = text.filter(|text| (1..=1024).contains(&text.len()) && !text.chars().any(crate::clean::is_unfit));
        if text.is_none() {
            findings.error(&value.span(), Fault::new(Code::Hook, format!("the value of a sysctl must be {}", Self::WANTED)));
        }
        text.map(Self)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ProxyUrl {
    pub host: String,
    pub port: u16,
}

impl Read for ProxyUrl {
    const WANTED: &'static str = "a proxy, such as \"http://proxy.example.com:3128\"";

    fn schema() -> Json {
        json!({ "type": "string" })
    }

    /// The text is never repeated: it may have a password in it.
    fn read(key: &str, value: &Spanned<DeValue>, findings: &mut Findings) -> Option<Self> {
        let Some(text) = value.get_ref().as_str() else {
            findings.error(&value.span(), wrong_type::<Self>(key, value));
            return None;
        };
        match UrlParts::split_as("http", text).map(|url| Socket::parse(url.rest.trim_end_matches('/'))) {
            Some(Ok(Socket { address, port: Some(port) })) => return Some(Self { host: address, port }),
            _ if text.contains('@') => {
                let message = "a password in the proxy's URL would be in the state; name its variable in `credentials_env`";
                findings.error_hidden(&value.span(), Fault::new(Code::Proxy, message));
            }
            _ => findings.error(&value.span(), Fault::new(Code::Proxy, format!("`{key}` must be {}", Self::WANTED))),
        }
        None
    }
}

#[derive(Clone, Debug)]
pub(crate) enum SnapshotPlace {
    Directory(String),
    Bucket(Bucket),
}

impl Text for SnapshotPlace {
    const WHAT: &'static str = "an absolute path or s3://BUCKET/PREFIX, of letters, digits and `._-`";

    fn parse(text: &str) -> Result<Self, Fault> {
        let path = text.trim_end_matches('/');
        match path.strip_prefix("s3:/") {
            Some(rest) if is_plain_path(rest, "._-") => {
                let mut parts = rest.split('/').skip(1);
                let name = parts.next().unwrap_or_default().to_owned();
                Ok(Self::Bucket(Bucket { name, prefix: parts.map(|part| format!("{part}/")).collect(), kms_key: None }))
            }
            None if is_plain_path(path, "._-") => FilePath::parse(path).map(|path| Self::Directory(path.0)),
            _ => Err(not::<Self>(Code::Path, text)),
        }
    }
}
