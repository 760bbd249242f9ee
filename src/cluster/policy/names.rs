//! The flags, feature gates, admission plugins and fields that components accept in each minor. `lab tables` reads them from the source.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::LazyLock;

use serde_json::Value;

pub use self::{list_removed_flags as lost, list_unknown as unknown};
use super::fields::FieldTypes;
use super::{etcd_version, policy};
use crate::cluster::{Cluster, Fields, KubernetesVersion};

type Args = BTreeMap<String, String>;

/// Names that exist in the same range of minors.
struct Span {
    minors: RangeInclusive<u32>,
    names: BTreeSet<&'static str>,
}

/// The table, by keys such as `kubelet flags`.
static NAMES: LazyLock<BTreeMap<&'static str, Vec<Span>>> = LazyLock::new(|| parse_table(include_str!("names.txt")));

/// Flags that the kubelet lost before the table's oldest minor, and that people still write.
const ANCIENT_FLAGS: [&str; 3] = ["network-plugin", "cni-bin-dir", "container-runtime"];

/// Parses lines such as `kubelet flags 29-33: NAME NAME`.
fn parse_table(text: &'static str) -> BTreeMap<&'static str, Vec<Span>> {
    let mut all = BTreeMap::<&str, Vec<Span>>::new();
    let parse_line = |line: &'static str| {
        let (head, names) = line.split_once(": ")?;
        let (key, minors) = head.rsplit_once(' ')?;
        let (first, last) = minors.split_once('-')?;
        Some((key, Span { minors: first.parse().ok()?..=last.parse().ok()?, names: names.split(' ').collect() }))
    };
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(parse_line).for_each(|(key, span)| all.entry(key).or_default().push(span));
    all
}

/// Whether `name` is among `names`, in which `%s` is a wildcard: `audit-%s-mode`.
fn is_listed(names: &BTreeSet<&str>, name: &str) -> bool {
    let fits = |(before, after): (&str, &str)| name.strip_prefix(before).is_some_and(|rest| rest.ends_with(after));
    names.contains(name) || names.iter().filter_map(|known| known.split_once("%s")).any(fits)
}

/// Whether the table lists a name for this minor, or does not cover the minor and so cannot rule the name out.
fn may_accept(spans: &[Span], minor: u32, name: &str) -> bool {
    let (first, last) = (spans.iter().map(|span| span.minors.start()).min(), spans.iter().map(|span| span.minors.end()).max());
    let is_covered = first.zip(last).is_some_and(|(first, last)| (first..=last).contains(&&minor));
    !is_covered || spans.iter().any(|span| span.minors.contains(&minor) && is_listed(&span.names, name))
}

fn get_spans(key: &str) -> &'static [Span] {
    NAMES.get(key).map_or(&[], Vec::as_slice)
}

/// Lists the names of one minor, or of all minors for `None`.
pub(super) fn list_names(key: &str, minor: Option<u32>) -> Vec<&'static str> {
    let spans = get_spans(key).iter().filter(|span| minor.is_none_or(|minor| span.minors.contains(&minor)));
    spans.flat_map(|span| &span.names).copied().collect()
}

/// Whether a component of Kubernetes had a flag that it does not know any more.
pub fn is_gone(component: &str, version: KubernetesVersion, flag: &str) -> bool {
    let spans = get_spans(&format!("{component} flags"));
    let earlier = spans.iter().any(|span| *span.minors.end() < version.minor && is_listed(&span.names, flag));
    let long_ago = component == "kubelet" && ANCIENT_FLAGS.contains(&flag);
    component != "etcd" && (earlier || long_ago) && !may_accept(spans, version.minor, flag)
}

/// The flag of a component that differs from this name only in case and dashes: `oidcIssuerURL` is `oidc-issuer-url`.
pub fn flag_named(component: &str, version: KubernetesVersion, name: &str) -> Option<String> {
    let plain = |text: &str| text.replace('-', "").to_lowercase();
    let spans = get_spans(&format!("{component} flags")).iter().filter(|span| span.minors.contains(&version.minor));
    let flags = spans.flat_map(|span| &span.names).flat_map(|flag| ["log", "webhook"].map(|backend| flag.replace("%s", backend)));
    flags.into_iter().find(|flag| plain(flag) == plain(name))
}

pub fn has_feature_gate(minor: u32, name: &str) -> bool {
    may_accept(get_spans("kubernetes gates"), minor, name)
}

/// Whether the API server has this admission plugin.
pub fn has_plugin(minor: u32, name: &str) -> bool {
    may_accept(get_spans("kube-apiserver plugins"), minor, name)
}

/// Lists the flags that are removed between two versions, by component.
pub fn list_removed_flags(from: KubernetesVersion, to: KubernetesVersion) -> Vec<(&'static str, Vec<&'static str>)> {
    let list_for = |component: &'static str| {
        let spans = get_spans(&format!("{component} flags"));
        let had = spans.iter().filter(|span| span.minors.contains(&from.minor) && *span.minors.end() < to.minor);
        let removed = had.flat_map(|span| &span.names).copied().filter(|flag| !may_accept(spans, to.minor, flag));
        (component, Vec::from_iter(BTreeSet::from_iter(removed)))
    };
    let all = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"].map(list_for);
    all.into_iter().filter(|(_, flags)| !flags.is_empty()).collect()
}

/// Something that a spec sets and that its component does not know: it would not start.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unknown {
    /// `[api_server]`, `instance group nodes`
    pub place: String,
    /// `flag --max-podz of kubelet`
    pub what: String,
}

/// Lists the settings of a spec that the components of this version do not know.
pub fn list_unknown(cluster: &Cluster, version: KubernetesVersion) -> Vec<Unknown> {
    let parts = &cluster.components;
    let mut found = vec![];
    for (component, table, settings) in [
        ("kube-apiserver", "api_server", &parts.api_server),
        ("kube-controller-manager", "controller_manager", &parts.controller_manager),
        ("kube-scheduler", "scheduler", &parts.scheduler),
        ("etcd", "etcd", &parts.etcd),
    ] {
        check_args(&mut found, component, &settings.extra_args, &format!("[{table}]"), version);
    }
    check_fields(&mut found, "kubelet", &parts.kubelet, "[kubelet]", version);
    check_fields(&mut found, "kube-proxy", &parts.kube_proxy, "[kube_proxy]", version);
    for group in &cluster.groups {
        let place = format!("instance group {}", group.name);
        check_args(&mut found, "kubelet", &group.settings.kubelet_args, &place, version);
        check_fields(&mut found, "kubelet", &group.settings.kubelet, &place, version);
    }
    found
}

fn check_name(found: &mut Vec<Unknown>, component: &str, kind: &str, name: &str, place: &str, version: KubernetesVersion) {
    let minor = match component {
        "etcd" => etcd_version(policy(version).etcd).map_or(0, |(_, minor, _)| minor),
        _ => version.minor,
    };
    let owner = if component != "etcd" && kind == "gates" { "kubernetes" } else { component };
    if !may_accept(get_spans(&format!("{owner} {kind}")), minor, name) {
        let what = match kind {
            "flags" => format!("flag --{name}"),
            "plugins" => format!("admission plugin {name}"),
            _ => format!("feature gate {name}"),
        };
        found.push(Unknown { place: place.to_owned(), what: format!("{what} of {component}") });
    }
}

fn check_args(found: &mut Vec<Unknown>, component: &str, args: &Args, place: &str, version: KubernetesVersion) {
    for (flag, value) in args {
        check_name(found, component, "flags", flag, place, version);
        if flag.ends_with("-admission-plugins") {
            for plugin in value.split(',').filter(|plugin| !plugin.is_empty()) {
                check_name(found, component, "plugins", plugin, place, version);
            }
        }
        if flag == "feature-gates" {
            let gates = value.split(',').filter_map(|gate| gate.split('=').next());
            for gate in gates.map(str::trim).filter(|gate| !gate.is_empty()) {
                check_name(found, component, "gates", gate, place, version);
            }
        }
    }
}

fn check_fields(found: &mut Vec<Unknown>, component: &str, fields: &Fields, place: &str, version: KubernetesVersion) {
    let paths = FieldTypes::check(component, version.minor, fields).unknown.into_iter();
    found.extend(paths.map(|path| Unknown { place: place.to_owned(), what: format!("field {path} of {component}") }));
    for gate in fields.get("featureGates").and_then(Value::as_object).into_iter().flat_map(|gates| gates.keys()) {
        check_name(found, component, "gates", gate, place, version);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(minor: u32) -> KubernetesVersion {
        KubernetesVersion { major: 1, minor, patch: 0 }
    }

    #[test]
    fn every_component_is_told_of_every_supported_minor() {
        for minor in KubernetesVersion::SUPPORTED_MINORS {
            let flags = ["kube-apiserver flags", "kube-controller-manager flags", "kube-scheduler flags", "kubelet flags"];
            for key in flags.into_iter().chain(["kubernetes gates"]) {
                assert!(
                    !may_accept(get_spans(key), minor, "no-such") && !may_accept(get_spans(key), minor, "NoSuch"),
                    "{key} of 1.{minor}"
                );
            }
            for (key, name) in [
                ("kube-apiserver flags", "audit-log-maxage"),
                ("kube-apiserver flags", "audit-webhook-mode"),
                ("kube-apiserver flags", "default-not-ready-toleration-seconds"),
                ("kube-controller-manager flags", "concurrent-rc-syncs"),
                ("kube-scheduler flags", "leader-elect"),
                ("kubelet flags", "max-pods"),
                ("kubelet flags", "vmodule"),
                ("kubernetes gates", "AllAlpha"),
                ("kubernetes gates", "ContextualLogging"),
            ] {
                assert!(may_accept(get_spans(key), minor, name), "{name} among {key} of 1.{minor}");
            }
            // Its source declares it in a way of its own.
            assert_eq!(
                may_accept(get_spans("kubernetes gates"), minor, "SystemdWatchdog"),
                (32..=37).contains(&minor),
                "1.{minor}"
            );
            let (_, etcd, _) = etcd_version(policy(version(minor)).etcd).unwrap();
            let flags = get_spans("etcd flags");
            assert!(may_accept(flags, etcd, "data-dir") && !may_accept(flags, etcd, "no-such"), "etcd 3.{etcd}");
        }
    }

    #[test]
    fn what_went_is_known_by_the_minor_that_lacks_it() {
        let flags = |component: &str, minor: u32| {
            let lost = list_removed_flags(version(minor - 1), version(minor));
            lost.into_iter().find(|(of, _)| *of == component).map(|(_, flags)| flags).unwrap_or_default()
        };
        // Their changelogs.
        for (component, minor, gone) in [
            ("kubelet", 31, &["iptables-drop-bit", "iptables-masquerade-bit", "keep-terminated-pod-volumes"][..]),
            ("kubelet", 34, &["cloud-config", "register-schedulable"]),
            ("kubelet", 35, &["pod-infra-container-image"]),
            ("kube-apiserver", 33, &["cloud-config", "cloud-provider"]),
            ("kube-scheduler", 33, &[]),
        ] {
            assert_eq!(flags(component, minor), gone, "{component} 1.{minor}");
            for flag in gone {
                assert!(is_gone(component, version(minor), flag) && !is_gone(component, version(minor - 1), flag), "{flag}");
            }
        }
        assert!(is_gone("kubelet", version(29), "network-plugin") && !is_gone("kubelet", version(34), "max-podz"));
        assert_eq!(list_removed_flags(version(34), version(34)), []);
    }

    #[test]
    fn a_minor_beyond_the_table_may_know_anything() {
        let spans =
            &parse_table("# about\nx flags 29-30: old\nx flags 29-31: both audit-%s-mode\nx flags 31-31: new\n")["x flags"];
        for (minor, names) in [(29, ["old", "both"]), (30, ["old", "both"]), (31, ["new", "both"])] {
            for name in ["old", "new", "both", "none"] {
                assert_eq!(may_accept(spans, minor, name), names.contains(&name), "{minor} {name}");
            }
        }
        assert!(may_accept(spans, 28, "none") && may_accept(spans, 32, "none") && may_accept(&[], 30, "none"));
        assert!(may_accept(spans, 30, "audit-log-mode") && !may_accept(spans, 30, "audit-log"));
    }
}
