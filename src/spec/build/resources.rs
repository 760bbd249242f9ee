//! Requests and limits of a container.

use std::collections::BTreeMap;

use crate::cluster::Resources;
use crate::spec::file::{QuantityKeys, ResourceKeys};
use crate::spec::place::{At, Span, value};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::quantity::parse_quantity;

pub(super) fn build_resources(keys: &ResourceKeys) -> Resources {
    Resources { requests: build_quantities(keys.requests.as_ref()), limits: build_quantities(keys.limits.as_ref()) }
}

fn build_quantities(keys: Option<&At<QuantityKeys>>) -> BTreeMap<String, String> {
    let Some(keys) = keys else { return BTreeMap::new() };
    let cpu = value(&keys.value.cpu).map(|cpu| ("cpu".to_owned(), cpu.0));
    let memory = value(&keys.value.memory).map(|memory| ("memory".to_owned(), memory.0));
    cpu.into_iter().chain(memory).collect()
}

/// The API server refuses a request above its limit. `merged` includes the container's defaults.
pub(super) fn check_limits(merged: &Resources, span: &Span, findings: &mut Findings) {
    for (name, request) in &merged.requests {
        if let Some(limit) = merged.limits.get(name).filter(|limit| parse_quantity(limit) < parse_quantity(request)) {
            let message =
                format!("the request of {request} is above the limit of {limit}; set requests.{name} at or below limits.{name}");
            findings.error(span, Fault::new(Code::Component, message));
        }
    }
}
