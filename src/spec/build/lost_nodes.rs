//! `[lost_nodes]`: two times, from which follow six settings of three components that only work together.

use std::ops::RangeInclusive;

use crate::cluster::Components;
use crate::spec::file::SpecFile;
use crate::spec::place::Span;
use crate::spec::problem::{Code, Fault, Findings};

/// Seconds. A kubelet's own heartbeat comes every ten, also while only the control planes have a new value.
const NOTICED: RangeInclusive<u32> = 20..=1800;

pub(super) fn spell_out(spec: &SpecFile, components: &mut Components, findings: &mut Findings) {
    let Some(keys) = spec.lost_nodes.as_ref().map(|at| &at.value) else { return };
    if let Some(at) = &keys.noticed_after {
        let seconds = at.value.0;
        if !NOTICED.contains(&seconds) {
            let fault = Fault::new(Code::Period, "`noticed_after` is not from 20 s to 30 min");
            findings.error(&at.span, fault.help("with less, one late heartbeat makes a healthy node NotReady"));
        }
        for (flag, value) in [("node-monitor-grace-period", seconds), ("node-monitor-period", (seconds / 8).min(5))] {
            if components.controller_manager.extra_args.insert(flag.into(), format!("{value}s")).is_some() {
                twice(&at.span, flag, findings);
            }
        }
        // A kubelet renews its Lease after a quarter of its duration: at least four heartbeats have to be missed.
        let lease = seconds.min(40);
        for (field, value) in
            [("nodeLeaseDurationSeconds", lease.into()), ("nodeStatusUpdateFrequency", format!("{}s", lease / 4).into())]
        {
            let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
            let mut own = groups.flat_map(|group| &group.kubelet).flat_map(|fields| &fields.value.0);
            if components.kubelet.insert(field.into(), value).is_some() || own.any(|(name, _)| name.value == field) {
                twice(&at.span, field, findings);
            }
        }
    }
    if let Some(at) = &keys.evicted_after {
        for flag in ["default-not-ready-toleration-seconds", "default-unreachable-toleration-seconds"] {
            if components.api_server.extra_args.insert(flag.into(), at.value.0.to_string()).is_some() {
                twice(&at.span, flag, findings);
            }
        }
    }
}

pub(super) fn twice(span: &Span, name: &str, findings: &mut Findings) {
    let fault = Fault::new(Code::Component, format!("this sets `{name}`, which the spec sets as well"));
    findings.error(span, fault.help("keep one of the two"));
}
