//! What CRI-O and Docker Engine cannot be combined with.

use crate::cluster::{Image, Role, Runtime};
use crate::spec::file::{GroupKeys, PackageKeys, SpecFile};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::words::Source;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
    let groups: Vec<&GroupKeys> =
        groups.filter(|group| group.role.as_ref().is_some_and(|role| role.value != Role::Bastion)).collect();
    groups.iter().for_each(|group| of_group(group, findings));
    let is_used = |runtime: &Runtime| groups.iter().flat_map(|group| &group.runtime).any(|at| at.value == *runtime);
    let used: Vec<Runtime> = Runtime::ALL.into_iter().filter(is_used).collect();
    for keys in spec.registries.iter().flat_map(|list| list.value.values()) {
        let Some(name) = &keys.name else { continue };
        for url in keys.mirrors.iter().flat_map(|list| &list.value.items) {
            let refuses = |runtime: &Runtime| {
                let why = runtime.refuses_mirror(&name.value.text(), &url.value.0, keys.credentials_env.is_some())?;
                Some(format!("{} {why}", runtime.title()))
            };
            if let Some(message) = used.iter().find_map(refuses) {
                findings.error(&url.span, Fault::new(Code::Registry, message).help("remove this mirror, or use containerd"));
            }
        }
    }
    if let Some(packages) = &spec.packages {
        sources(&packages.value, findings);
    }
}

fn of_group(group: &GroupKeys, findings: &mut Findings) {
    let Some(runtime) = group.runtime.as_ref().filter(|at| !at.value.is_containerd()) else { return };
    let title = runtime.value.title();
    if let Some(Image::Alias(alias)) = group.image.as_ref().map(|at| &at.value)
        && let Some(wanted) = runtime.value.needs((*alias).into())
    {
        let message = format!("kubewright sets up {title} on {wanted} only, and this group has {}", alias.as_str());
        findings.error(&runtime.span, Fault::new(Code::Component, message).help("write image = \"debian-13\" in this group"));
    }
    if let Some(fields) = group.containerd.as_ref().filter(|at| !at.value.0.is_empty()) {
        let message = format!("this group runs {title}, which does not read the settings of containerd");
        findings.error(&fields.span, Fault::new(Code::Component, message).help("remove this"));
    }
}

fn sources(keys: &PackageKeys, findings: &mut Findings) {
    let is_bundle = keys.source.as_ref().is_some_and(|source| source.value == Source::Bundle);
    let (mirror, key) = (keys.cri_o_mirror.as_ref().map(|at| &at.span), keys.cri_o_signing_key.as_ref().map(|at| &at.span));
    let (url, sum) = (keys.cri_dockerd_url.as_ref().map(|at| &at.span), keys.cri_dockerd_sha256.as_ref().map(|at| &at.span));
    let faults = [
        (mirror.filter(|_| is_bundle), "with a bundle the machines have their own CRI-O", "remove this"),
        (key.filter(|_| mirror.is_none()), "CRI-O's repository is signed by its own key", "remove this"),
        (url.filter(|_| sum.is_none()), "the archive of cri-dockerd has no checksum", "add cri_dockerd_sha256"),
        (sum.filter(|_| url.is_none()), "there is no `cri_dockerd_url` for this checksum", "remove this"),
    ];
    for (span, message, help) in faults {
        span.into_iter().for_each(|span| findings.error(span, Fault::new(Code::Packages, message).help(help)));
    }
}
