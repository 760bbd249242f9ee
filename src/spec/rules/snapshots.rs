//! Scheduled snapshots of etcd have a period, and on hosts a place.

use crate::spec::file::SpecFile;
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::table::Ground;
use crate::spec::values::hooks::SnapshotPlace;

/// Seconds.
const SHORTEST_SCHEDULE: u32 = 300;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(keys) = spec.etcd.as_ref().map(|etcd| &etcd.value) else { return };
    if let Some(every) = keys.snapshot_every.as_ref().filter(|every| every.value.0 < SHORTEST_SCHEDULE) {
        findings.error(&every.span, Fault::new(Code::Period, "snapshots are at least 5 minutes apart").help("write \"5m\""));
    }
    let (endpoint, credentials) = (keys.snapshot_endpoint.as_ref(), keys.snapshot_credentials_env.as_ref());
    let of_bucket =
        endpoint.map(|at| &at.span).or(credentials.map(|at| &at.span)).or(keys.snapshot_region.as_ref().map(|at| &at.span));
    let is_bucket = keys.snapshot_to.as_ref().is_some_and(|to| matches!(to.value, SnapshotPlace::Bucket(_)));
    let with_path = endpoint.filter(|url| url.value.0.trim_end_matches('/').matches('/').count() > 2);
    let (span, message) = match (&keys.snapshot_every, &keys.snapshot_to, of_bucket, with_path) {
        (Some(every), None, ..) if findings.ground == Ground::Hosts => {
            (&every.span, "on hosts, `snapshot_every` needs `snapshot_to`")
        }
        (None, Some(to), ..) => (&to.span, "`snapshot_to` needs `snapshot_every`"),
        (_, Some(to), ..) if is_bucket && credentials.is_none() => (&to.span, "a bucket needs `snapshot_credentials_env`"),
        (_, _, Some(span), _) if !is_bucket => (span, "this key needs a bucket in `snapshot_to`"),
        (.., Some(url)) => (&url.span, "an endpoint has no path; the bucket belongs in `snapshot_to`"),
        _ => return,
    };
    findings.error(span, Fault::new(Code::Path, message));
}
