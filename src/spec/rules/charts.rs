//! Each kind of chart has the keys that pin it, and no others.

use crate::cluster::Cni;
use crate::spec::file::{AddonKeys, SpecFile};
use crate::spec::place::{At, Span, value};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::values::charts::ChartKind;

/// Helm's limit.
const LONGEST_RELEASE: usize = 53;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let cni = spec.network.as_ref().and_then(|network| value(&network.value.cni));
    if let Some(table) = spec.cilium.as_ref().filter(|_| cni.is_some_and(|cni| cni != Cni::Cilium)) {
        findings.error(&table.span, Fault::new(Code::Addon, "[cilium] needs cni = \"cilium\" in [network]"));
    }
    for keys in spec.addons.iter().flat_map(|list| list.value.values()) {
        let kind = keys.chart.as_ref().and_then(|chart| ChartKind::of(&chart.value.0));
        if let Some((span, message)) = misplaced(keys, kind).or_else(|| lacking(keys, kind?, cni)) {
            findings.error(span, Fault::new(Code::Addon, message));
        }
    }
}

fn span<T>(key: &Option<At<T>>) -> Option<&Span> {
    key.as_ref().map(|at| &at.span)
}

fn misplaced(keys: &AddonKeys, kind: Option<ChartKind>) -> Option<(&Span, String)> {
    // An add-on without any source is reported as that.
    let is_manifest = kind.is_none() && (keys.file.is_some() || keys.url.is_some());
    let is_other = |kinds: &[ChartKind]| is_manifest || kind.is_some_and(|kind| !kinds.contains(&kind));
    let all = [
        ("file", span(&keys.file), kind.is_some(), "a manifest"),
        ("url", span(&keys.url), kind.is_some(), "a manifest"),
        ("repository", span(&keys.repository), is_other(&[ChartKind::Named]), "a chart that is given by its name"),
        ("version", span(&keys.version), is_other(&[ChartKind::Named, ChartKind::Oci]), "a chart of a repository or a registry"),
        ("namespace", span(&keys.namespace), is_manifest, "a chart"),
        ("values", span(&keys.values), is_manifest, "a chart"),
        ("values_file", span(&keys.values_file), is_manifest, "a chart"),
        ("values_env", span(&keys.values_env), is_manifest, "a chart"),
    ];
    all.into_iter()
        .find_map(|(key, span, is_wrong, owner)| Some((span.filter(|_| is_wrong)?, format!("`{key}` is only for {owner}"))))
}

fn lacking(keys: &AddonKeys, kind: ChartKind, cni: Option<Cni>) -> Option<(&Span, String)> {
    let (chart, name) = (span(&keys.chart)?, keys.name.as_ref()?);
    let (span, message) = match kind {
        ChartKind::Named if keys.repository.is_none() => {
            (chart, "a chart's name needs `repository`; a local chart is a .tgz, as `helm package` writes it")
        }
        ChartKind::Named | ChartKind::Oci if keys.version.is_none() => (chart, "this chart needs its exact `version`"),
        _ if kind != ChartKind::File && keys.sha256.is_none() => {
            (chart, "this chart needs `sha256`: the checksum of the .tgz that `helm pull` downloads")
        }
        _ if name.value.0.len() > LONGEST_RELEASE => (&name.span, "the name of a Helm release has at most 53 characters"),
        _ if name.value.0 == "cilium" && cni == Some(Cni::Cilium) => {
            (&name.span, "the pod network is already the release `cilium`; its values belong in [cilium]")
        }
        _ => return None,
    };
    Some((span, message.into()))
}
