//! A file or a script has one source, groups that exist, and a path or a name of its own.

use std::collections::BTreeMap;

use crate::cluster::{Role, When};
use crate::spec::file::SpecFile;
use crate::spec::nearest;
use crate::spec::place::{At, Span, value};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::read::List;
use crate::spec::values::names::GroupName;

/// Files and scripts together.
pub(in crate::spec) const MOST: usize = 200;
/// They come at the spec's version of Kubernetes.
const OWN_PACKAGES: [&str; 5] = ["kubelet", "kubeadm", "kubectl", "cri-tools", "kubernetes-cni"];
/// The shell that starts a script needs these as they are.
const OWN_VARIABLES: [&str; 3] = ["PATH", "HOME", "IFS"];

type Groups = Option<At<List<GroupName>>>;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let groups = || spec.instance_group.iter().flat_map(|groups| groups.value.values());
    let roles: BTreeMap<String, Option<Role>> =
        groups().filter_map(|group| Some((value(&group.name)?.0, value(&group.role)))).collect();
    let (files, scripts) = (items(&spec.files), items(&spec.scripts));
    if let Some(span) = files.iter().map(|at| &at.span).chain(scripts.iter().map(|at| &at.span)).nth(MOST) {
        return findings.error(span, fault(format!("a spec has at most {MOST} files and scripts")));
    }
    for (number, At { value: keys, span }) in files.iter().enumerate() {
        let sources = [keys.source.is_some(), keys.content.is_some(), keys.content_env.is_some()];
        one_source(&sources, "a file needs exactly one of `source`, `content` and `content_env`", span, findings);
        let when = value(&keys.when).map(|when| when.0);
        named(&keys.groups, when, &roles, findings);
        let Some(path) = &keys.path else { continue };
        // `kubeadm reset` empties that directory before a join is tried again.
        if path.value.0.starts_with("/var/lib/kubelet/") && when.is_some_and(|when| when < When::AfterJoin) {
            let message = "a file in the kubelet's directory must wait for the join";
            findings.error(&path.span, fault(message).help("write when = \"after-join\""));
        }
        let mut earlier = files.iter().take(number).filter(|other| overlap(&other.value.groups, &keys.groups));
        let clashes = |other: &str| {
            [(other, path.value.0.as_str()), (&path.value.0, other)]
                .iter()
                .any(|(a, b)| format!("{a}/").starts_with(&format!("{b}/")))
        };
        if earlier.any(|other| other.value.path.as_ref().is_some_and(|other| clashes(&other.value.0))) {
            findings.error(&path.span, fault("an earlier file of the same machines has this path, or one inside or above it"));
        }
    }
    for (number, At { value: keys, span }) in scripts.iter().enumerate() {
        one_source(&[keys.file.is_some(), keys.run.is_some()], "a script needs exactly one of `file` and `run`", span, findings);
        named(&keys.groups, value(&keys.when), &roles, findings);
        let is_taken =
            |name: &str| scripts.iter().take(number).any(|other| value(&other.value.name).is_some_and(|other| other.0 == name));
        if let Some(name) = keys.name.as_ref().filter(|name| is_taken(&name.value.0)) {
            findings.error(&name.span, fault(format!("a second script is called `{}`", name.value.0)));
        }
        for name in items(&keys.env).iter().filter(|name| OWN_VARIABLES.contains(&name.value.0.as_str())) {
            findings.error(&name.span, fault(format!("a script gets the machine's own {}", name.value.0)));
        }
    }
    let lists = groups().map(|group| &group.extra_packages).chain(spec.packages.iter().map(|keys| &keys.value.extra));
    for name in lists.flat_map(items).filter(|name| OWN_PACKAGES.contains(&name.value.0.as_str())) {
        findings.error(&name.span, fault(format!("kubewright installs {} itself", name.value.0)));
    }
    for group in groups().filter(|group| value(&group.role) == Some(Role::Bastion)) {
        let sysctls = group.sysctls.iter().flat_map(|map| &map.value.0).map(|(name, _)| &name.span);
        if let Some(span) = items(&group.extra_packages).iter().map(|name| &name.span).chain(sysctls).next() {
            findings.error(span, fault("a bastion gets no packages and no sysctls"));
        }
    }
}

fn items<T>(list: &Option<At<List<T>>>) -> &[At<T>] {
    list.as_ref().map_or(&[], |list| &list.value.items)
}

fn one_source(given: &[bool], message: &str, span: &Span, findings: &mut Findings) {
    if given.iter().filter(|is_given| **is_given).count() != 1 {
        findings.error(span, fault(message));
    }
}

fn overlap(one: &Groups, other: &Groups) -> bool {
    let is_in_other = |name: &At<GroupName>| items(other).iter().any(|other| other.value.0 == name.value.0);
    one.is_none() || other.is_none() || items(one).iter().any(is_in_other)
}

fn named(groups: &Groups, when: Option<When>, roles: &BTreeMap<String, Option<Role>>, findings: &mut Findings) {
    if let Some(list) = groups.as_ref().filter(|list| list.value.written == 0) {
        findings.error(&list.span, fault("`groups` is empty; without the key, it applies to all groups"));
    }
    for At { value: GroupName(name), span } in items(groups) {
        let meant = nearest(name, roles.keys().map(String::as_str))
            .map(|meant| format!("; did you mean \"{meant}\"?"))
            .unwrap_or_default();
        match roles.get(name) {
            Some(Some(Role::Bastion)) => findings.error(span, fault("a bastion gets no files and no scripts")),
            Some(_) => {}
            None if when == Some(When::BeforeLeave) => {
                findings.warning(
                    span,
                    fault(format!("there is no instance group {name}, so this applies only while it is removed{meant}")),
                );
            }
            None => findings.error(span, fault(format!("there is no instance group {name}{meant}"))),
        }
    }
}

fn fault(message: impl Into<String>) -> Fault {
    Fault::new(Code::Hook, message)
}
