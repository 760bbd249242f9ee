//! `[etcd.events]`, with its CA.

use std::collections::BTreeSet;

use super::Surroundings;
use super::authentication::read_ca;
use crate::cluster::events_etcd::{EventsEtcd, OVERRIDES_FLAG};
use crate::spec::file::{EventsEtcdKeys, SpecFile};
use crate::spec::problem::{Code, Fault, Findings, quoted};

/// `None` if the spec has no such table, or a problem was reported.
pub(super) fn build_events_etcd(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<EventsEtcd> {
    let keys = &spec.etcd.as_ref()?.value.events.as_ref()?.value;
    refuse_flags(spec, findings);
    let endpoints = read_endpoints(keys, findings);
    let ca = read_ca(keys.ca.as_ref()?, Code::Component, around, findings);
    Some(EventsEtcd { endpoints: endpoints?, ca: ca? })
}

fn read_endpoints(keys: &EventsEtcdKeys, findings: &mut Findings) -> Option<Vec<String>> {
    let list = keys.endpoints.as_ref()?;
    if list.value.written == 0 {
        findings.error(&list.span, Fault::new(Code::Component, "etcd.events needs at least one endpoint"));
    }
    let mut endpoints = BTreeSet::new();
    for url in &list.value.items {
        if !endpoints.insert(url.value.0.clone()) {
            findings.error(&url.span, Fault::new(Code::Component, format!("{} is listed twice", quoted(&url.value.0))));
        }
    }
    Some(endpoints.into_iter().collect())
}

fn refuse_flags(spec: &SpecFile, findings: &mut Findings) {
    let flags = spec.api_server.iter().flat_map(|keys| &keys.value.extra_args).flat_map(|flags| &flags.value.0);
    for (name, value) in flags {
        let message = match name.value.0.as_str() {
            OVERRIDES_FLAG if value.value.0.split(',').any(|entry| entry.trim().starts_with("/events#")) => {
                "etcd.events sets `/events` too; remove one of them".into()
            }
            flag @ ("etcd-cafile" | "etcd-certfile" | "etcd-keyfile") => format!("`{flag}` cannot be set beside etcd.events"),
            _ => continue,
        };
        findings.error(&name.span, Fault::new(Code::Component, message));
    }
}
