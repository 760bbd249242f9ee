//! Lenient access to the objects of the Kubernetes API: what is missing, or of another type, is empty.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::rolling::workloads::Requirement;

pub(super) fn text<'a>(object: &'a Value, path: &str) -> &'a str {
    object.pointer(path).and_then(Value::as_str).unwrap_or_default()
}

pub(super) fn list<'a>(object: &'a Value, path: &str) -> &'a [Value] {
    object.pointer(path).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

pub(super) fn name(object: &Value) -> &str {
    text(object, "/metadata/name")
}

pub(super) fn number(object: &Value, path: &str) -> Option<u64> {
    object.pointer(path)?.as_u64()
}

/// In seconds since 1970.
pub(super) fn time(object: &Value, path: &str) -> Option<u64> {
    u64::try_from(text(object, path).parse::<jiff::Timestamp>().ok()?.as_second()).ok()
}

pub(super) fn map(object: &Value, path: &str) -> BTreeMap<String, String> {
    let entries = object.pointer(path).and_then(Value::as_object).into_iter().flatten();
    entries.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect()
}

pub(super) fn annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object.pointer("/metadata/annotations")?.get(key)?.as_str()
}

pub(super) fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    list(object, "/status/conditions").iter().find(|condition| text(condition, "/type") == kind)
}

/// The requirements of a label selector, or of one term of a node affinity.
pub(super) fn requirements(selector: &Value) -> Vec<Requirement> {
    let expressions = list(selector, "/matchExpressions").iter().chain(list(selector, "/matchFields")).map(|one| Requirement {
        key: text(one, "/key").into(),
        operator: text(one, "/operator").into(),
        values: list(one, "/values").iter().filter_map(Value::as_str).map(Into::into).collect(),
    });
    require_labels(map(selector, "/matchLabels")).into_iter().chain(expressions).collect()
}

pub(super) fn require_labels(labels: BTreeMap<String, String>) -> Vec<Requirement> {
    labels.into_iter().map(|(key, value)| Requirement { key, operator: "In".into(), values: vec![value] }).collect()
}
