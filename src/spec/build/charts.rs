//! Helm charts and their values, with the local files that they name.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::components::{fields, text, yaml};
use super::features::LONGEST;
use super::{Surroundings, value};
use crate::cluster::{Chart, ChartSource, Fields, Values};
use crate::digest::sha256;
use crate::spec::file::{AddonKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::Map;
use crate::spec::values::charts::{ChartKind, ChartName, ValuePath};
use crate::spec::values::components::{EnvName, FreeFields};
use crate::spec::values::machine::PathText;

const GZIP: [u8; 2] = [0x1f, 0x8b];

pub(super) fn chart(keys: &AddonKeys, around: &Surroundings, findings: &mut Findings) -> Option<Chart> {
    let values = values(&keys.values_file, &keys.values, &keys.values_env, around, findings);
    let (at, mut sum) = (keys.chart.as_ref()?, value(&keys.sha256).map(|sum| sum.0));
    let source = match ChartKind::of(&at.value.0)? {
        ChartKind::File => {
            let bytes = archive(at, sum.as_deref(), around, findings)?;
            sum = Some(sha256(&bytes));
            ChartSource::Archive(STANDARD.encode(bytes))
        }
        ChartKind::Url => ChartSource::Url(at.value.0.clone()),
        ChartKind::Oci | ChartKind::Named => ChartSource::Pulled {
            reference: at.value.0.clone(),
            repository: value(&keys.repository).map(|url| url.0),
            version: value(&keys.version)?.0,
        },
    };
    let namespace = value(&keys.namespace).map_or_else(|| "default".into(), |name| name.0);
    Some(Chart { source, sha256: sum?, namespace, values: values? })
}

fn archive(at: &At<ChartName>, pinned: Option<&str>, around: &Surroundings, findings: &mut Findings) -> Option<Vec<u8>> {
    let reason = match around.files.read(&super::resolve_content(&PathText(at.value.0.clone()), &at.span, around, findings)?) {
        Ok(bytes) if !bytes.starts_with(&GZIP) => "it is not a packaged chart, as `helm package` writes it".into(),
        Ok(bytes) if bytes.len() > LONGEST => "it has more than 256 KiB; name its repository or its URL instead".into(),
        Ok(bytes) if pinned.is_some_and(|sum| sum != sha256(&bytes)) => format!("its checksum is {}", sha256(&bytes)),
        Ok(bytes) => return Some(bytes),
        Err(reason) => reason,
    };
    findings.error(&at.span, Fault::new(Code::Addon, format!("the chart {} cannot be used: {reason}", quoted(&at.value.0))));
    None
}

pub(super) fn cilium(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<Values> {
    let Some(At { value: keys, .. }) = &spec.cilium else { return Some(Values::default()) };
    values(&keys.values_file, &keys.values, &keys.values_env, around, findings)
}

fn values(
    file: &Option<At<PathText>>,
    inline: &Option<At<FreeFields>>,
    env: &Option<At<Map<ValuePath, EnvName>>>,
    around: &Surroundings,
    findings: &mut Findings,
) -> Option<Values> {
    let own = fields(inline).unwrap_or_default();
    if let Some((at, reason)) = inline.as_ref().zip(secret(&own)) {
        findings.error_hidden(&at.span, Fault::new(Code::Addon, reason));
    }
    let file = match file {
        Some(at) => Some(values_file(at, around, findings)?),
        None => None,
    };
    let env = env.iter().flat_map(|map| &map.value.0).map(|(path, name)| (path.value.0.clone(), name.value.0.clone()));
    Some(Values { file, inline: own, env: env.collect() })
}

fn values_file(at: &At<PathText>, around: &Surroundings, findings: &mut Findings) -> Option<String> {
    let read = text(&super::resolve_content(&at.value, &at.span, around, findings)?, LONGEST, around).and_then(|text| {
        let refusal = match yaml(&text)?.as_slice() {
            [] | [Value::Null] => None,
            [Value::Object(values)] => secret(values),
            _ => Some("it is not one table of values".into()),
        };
        refusal.map_or(Ok(text), Err)
    });
    let fault = |reason| Fault::new(Code::Addon, format!("the values file {} cannot be used: {reason}", quoted(&at.value.0)));
    read.map_err(|reason| findings.error(&at.span, fault(reason))).ok()
}

/// Why values must not go into the state.
fn secret(values: &Fields) -> Option<String> {
    values.iter().find_map(|(key, value)| match value {
        Value::Object(below) => secret(below),
        Value::String(text)
            if text.contains("PRIVATE KEY-----") || !text.is_empty() && key.to_lowercase().ends_with("password") =>
        {
            Some(format!("the value {} would be readable in the state; pass it by `values_env`", quoted(key)))
        }
        _ => None,
    })
}
