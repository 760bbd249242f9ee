//! `hosts_from`: the hosts of a group, read from what `terraform output -json` has printed.
//!
//! They are put into the TOML tree as `hosts`, at the place of `hosts_from`. Every rule about hosts then applies, and points there.

use serde_json::{Map, Value, json};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::build::Surroundings;
use super::place::Span;
use super::problem::{Code, Fault, Findings, quoted};
use super::{draft, nearest, place};

/// For each group that has `hosts_from`: its index, the key's place, and its hosts as TOML. `None`: a problem was reported.
pub(super) fn read(tree: &DeTable, around: &Surroundings, findings: &mut Findings) -> Option<Vec<(usize, Span, String)>> {
    let groups = tree.get("instance_group").and_then(|groups| groups.get_ref().as_array()).into_iter().flatten();
    let each = groups.enumerate().filter_map(|(index, group)| {
        let at = group.get_ref().get("hosts_from")?;
        let read = match (at.get_ref().as_str()?, group.get_ref().get("hosts")) {
            (_, Some(_)) => Err("the group also has `hosts`".to_owned()),
            (source, None) => hosts(source, around),
        };
        let fault = |why: String| Fault::new(Code::Host, why);
        Some(read.map(|text| (index, at.span(), text)).map_err(|why| findings.error(&at.span(), fault(why))).ok())
    });
    each.collect::<Vec<_>>().into_iter().collect()
}

pub(super) fn insert<'i>(tree: &mut DeTable<'i>, groups: &'i [(usize, Span, String)]) {
    let Some(DeValue::Array(all)) = tree.get_mut("instance_group").map(Spanned::get_mut) else { return };
    for (index, span, text) in groups {
        if let (Some(DeValue::Table(group)), Ok(hosts)) = (all.get_mut(*index).map(Spanned::get_mut), DeValue::parse(text)) {
            group.insert(Spanned::new(span.clone(), "hosts".into()), moved(hosts.into_inner(), span));
        }
    }
}

fn moved<'i>(value: DeValue<'i>, span: &Span) -> Spanned<DeValue<'i>> {
    let value = match value {
        DeValue::Array(list) => DeValue::Array(list.into_iter().map(|item| moved(item.into_inner(), span)).collect()),
        DeValue::Table(table) => {
            let each = table
                .into_iter()
                .map(|(key, item)| (Spanned::new(span.clone(), key.into_inner()), moved(item.into_inner(), span)));
            DeValue::Table(each.collect())
        }
        plain => plain,
    };
    Spanned::new(span.clone(), value)
}

fn hosts(source: &str, around: &Surroundings) -> Result<String, String> {
    let (file, name) = source.rsplit_once('#').ok_or("write it as FILE#OUTPUT")?;
    let path = place(file, around.base, around.files.home().as_deref()).ok_or("no home directory is known")?;
    let bytes = around.files.read(&path).map_err(|why| format!("{} cannot be read: {why}", quoted(file)))?;
    let text = String::from_utf8_lossy(&bytes);
    let outputs: Map<String, Value> =
        serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|_| "the file is not from `terraform output -json`")?;
    let output = outputs.get(name).and_then(|output| output.get("value")).ok_or_else(|| {
        let near = nearest(name, outputs.keys().map(String::as_str)).map(|near| format!("; it has {}", quoted(near)));
        format!("the file has no output {}{}", quoted(name), near.unwrap_or_default())
    })?;
    let named = |(name, host): (&String, &Value)| match host {
        Value::Object(fields) => Value::Object([("name".to_owned(), json!(name))].into_iter().chain(fields.clone()).collect()),
        address => json!({"name": name, "address": address}),
    };
    match output {
        Value::Array(hosts) if hosts.iter().all(Value::is_object) => Ok(draft::inline(output)),
        Value::Object(by_name) => Ok(draft::inline(&by_name.iter().map(named).collect())),
        _ => Err("the output is neither a map by name nor a list of objects".into()),
    }
}
