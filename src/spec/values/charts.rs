//! Names and versions of Helm charts, and paths of their values.

use super::names::is_label;
use super::{is_of, texts};
use crate::address::UrlParts;
use crate::spec::problem::{Code, Fault};
use crate::spec::read::Text;

texts! {
    Code::Addon;
    ChartName, "a chart: a name, an oci:// reference, or the https URL or the path of a .tgz", |text| ChartKind::of(text).is_some();
    ChartVersion, "an exact version, such as \"1.2.3\"", is_exact;
    Namespace, "the name of a namespace", is_label;
    ValuePath, "the path of a value, such as \"auth.password\"", |text: &str| text.len() <= 200 && text.split('.').all(|part| is_of(part, "-_"));
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChartKind {
    File,
    Url,
    Oci,
    Named,
}

impl ChartKind {
    pub fn of(text: &str) -> Option<Self> {
        let begins_plainly = |text: &str| text.starts_with(|c: char| c.is_ascii_alphanumeric());
        let url = UrlParts::split(text);
        match url.scheme.map(|scheme| (scheme, url.rest)) {
            Some(("https", rest)) => (begins_plainly(rest) && is_of(rest, "-_.:/+~%")).then_some(Self::Url),
            Some(("oci", rest)) => {
                rest.split_once('/').is_some_and(|(host, name)| is_of(host, "-.:") && is_of(name, "-_./")).then_some(Self::Oci)
            }
            Some(_) => None,
            None if text.ends_with(".tgz") || text.ends_with(".tar.gz") => Some(Self::File),
            None => (begins_plainly(text) && is_of(text, "-_.")).then_some(Self::Named),
        }
    }
}

/// Helm takes anything shorter than three numbers for a range.
fn is_exact(text: &str) -> bool {
    let numbers: Vec<&str> = text.trim_start_matches('v').split(['-', '+']).next().unwrap_or_default().split('.').collect();
    is_of(text, ".-+") && numbers.len() == 3 && numbers.iter().all(|number| number.parse::<u64>().is_ok())
}
