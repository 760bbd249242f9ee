//! What EBS allows of a volume's speed (EBS user guide, "Amazon EBS volume types").

use crate::cluster::Volume;
use crate::spec::file::{SpecFile, VolumeKeys};
use crate::spec::problem::{Code, Fault, Findings};

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    for group in spec.instance_group.iter().flat_map(|groups| groups.value.values()) {
        if let (Some(volume), Some(role)) = (&group.volume, &group.role) {
            check_speed(&volume.value, role.value.default_volume_gib(), findings);
        }
    }
    if let Some(volume) = spec.etcd.as_ref().and_then(|etcd| etcd.value.volume.as_ref()) {
        check_speed(&volume.value, Volume::ETCD_GIB, findings);
    }
}

fn check_speed(volume: &VolumeKeys, default_gib: u32, findings: &mut Findings) {
    let Some(kind) = volume.kind.as_ref().map(|at| at.value.0.as_str()) else { return };
    let size = volume.size_gib.as_ref().map_or(default_gib, |at| at.value.0);
    let allowed = match kind {
        "gp3" => Some((3000, (500 * size).min(80_000))),
        "io1" => Some((100, (50 * size).min(64_000))),
        "io2" => Some((100, (1000 * size).min(256_000))),
        _ => None,
    };
    let iops = volume.iops.as_ref().map(|at| (at.value.0, &at.span));
    let throughput = volume.throughput.as_ref().map(|at| (at.value.0, &at.span));
    let most = (kind == "gp3").then(|| (125, iops.map_or(3000, |(iops, _)| iops.max(3000)) / 4));
    for (key, given, allowed, by) in [("iops", iops, allowed, "size_gib"), ("throughput", throughput, most, "iops")] {
        let Some((value, span)) = given else { continue };
        let fault = match allowed {
            None => Fault::new(Code::Volume, format!("a {kind} volume has no `{key}`")).help("leave it out"),
            Some((least, most)) if (least..=most).contains(&value) => continue,
            Some((least, most)) => {
                Fault::new(Code::Volume, format!("`{key}` of this {kind} volume is {least} to {most}, not {value}"))
                    .help(format!("the upper limit grows with `{by}`"))
            }
        };
        findings.error(span, fault);
    }
}
