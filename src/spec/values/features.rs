//! Settings of the built-in controllers.

use serde_json::{Value as Json, json};
use toml::Spanned;
use toml::de::DeValue;

use super::components::FlagValue;
use super::names::{dns_fault, is_dns_name};
use crate::desired::addons::{Image, list_containers};
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::{List, Read, Text};

/// A container of a feature, by the key of its image.
#[derive(Clone, Debug)]
pub(crate) struct FeatureContainer(pub String);

impl Text for FeatureContainer {
    const WHAT: &'static str = "a program of a feature, such as \"cluster-autoscaler\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        let keys: Vec<&str> = list_containers().map(Image::key).collect();
        if !keys.contains(&text) {
            return Err(Fault::new(Code::Addon, format!("no feature runs {}; they run {}", quoted(text), keys.join(", "))));
        }
        Ok(Self(text.to_owned()))
    }
}

/// The values of a flag, which is written once for each.
#[derive(Clone, Debug)]
pub(crate) struct FlagValues(pub Vec<String>);

impl Read for FlagValues {
    const WANTED: &'static str = "a string, or a list of strings";

    fn schema() -> Json {
        json!({ "type": ["string", "array"], "items": { "type": "string" } })
    }

    fn read(key: &str, value: &Spanned<DeValue>, findings: &mut Findings) -> Option<Self> {
        if value.get_ref().as_array().is_none() {
            return Some(Self(vec![FlagValue::read(key, value, findings)?.0]));
        }
        let list = List::<FlagValue>::read(key, value, findings)?;
        Some(Self(list.values().map(|value| value.0.clone()).collect()))
    }
}

/// A DNS name, which stands for the names below it too.
#[derive(Clone, Debug)]
pub(crate) struct Domain(pub String);

impl Text for Domain {
    const WHAT: &'static str = "a domain, such as \"apps.example.com\"";

    fn parse(text: &str) -> Result<Self, Fault> {
        if is_dns_name(text) { Ok(Self(text.to_owned())) } else { Err(dns_fault(Code::DnsZone, text)) }
    }
}
