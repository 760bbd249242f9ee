//! The entries of `[login]` do not repeat or contradict each other.

use std::collections::BTreeSet;

use crate::cluster::scaling::FIRST_MINOR;
use crate::spec::file::{LoginKeys, SpecFile};
use crate::spec::place::Span;
use crate::spec::problem::{Code, Fault, Findings, quoted};

/// Each list becomes one CEL expression, and the API server takes those up to 100,000 characters.
const LONGEST_LIST: usize = 40_000;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(login) = &spec.login else { return };
    if spec.kubernetes.as_ref().is_some_and(|version| version.value.minor < FIRST_MINOR) {
        refuse(findings, &login.span, &format!("[login] needs Kubernetes 1.{FIRST_MINOR} or newer"));
    }
    check_iam(&login.value, findings);
    check_oidc(&login.value, findings);
    check_bindings(&login.value, findings);
    warn_of_missing_prefixes(&login.value, findings);
    warn_of_shared_names(&login.value, findings);
}

fn refuse(findings: &mut Findings, span: &Span, message: &str) {
    findings.error(span, Fault::new(Code::Login, message));
}

fn check_iam(login: &LoginKeys, findings: &mut Findings) {
    let (mut arns, mut size) = (BTreeSet::new(), 0);
    for keys in login.iam.iter().flat_map(|list| list.value.values()) {
        let Some((arn, groups)) = keys.arn.as_ref().zip(keys.groups.as_ref()) else { continue };
        if !arns.insert(arn.value.0.to_ascii_lowercase()) {
            refuse(findings, &arn.span, "this user or role is listed twice; give one entry all its groups");
        }
        if groups.value.written == 0 {
            refuse(findings, &groups.span, "a login needs at least one group");
        }
        size += arn.value.0.len() + groups.value.values().map(|group| group.0.len() + 3).sum::<usize>();
        if size > LONGEST_LIST {
            return refuse(findings, &arn.span, "login.iam is too long for the API server; let people share roles");
        }
    }
}

fn check_oidc(login: &LoginKeys, findings: &mut Findings) {
    let (mut issuers, mut prefixes) = (BTreeSet::new(), BTreeSet::new());
    for keys in login.oidc.iter().flat_map(|list| list.value.values()) {
        let Some((issuer, prefix)) = keys.issuer.as_ref().zip(keys.username_prefix.as_ref()) else { continue };
        if !issuers.insert(&issuer.value.0) {
            refuse(findings, &issuer.span, "this issuer is listed twice");
        } else if !prefixes.insert(&prefix.value.0) {
            refuse(
                findings,
                &issuer.span,
                "this provider could name the users of another one; give it its own `username_prefix`",
            );
        }
        let Some(denied) = &keys.denied_users else { continue };
        if denied.value.values().map(|user| 2 * user.0.len() + prefix.value.0.len() + 3).sum::<usize>() > LONGEST_LIST {
            refuse(findings, &denied.span, "this list is too long for the API server; remove users whose tokens have expired");
        }
    }
}

fn check_bindings(login: &LoginKeys, findings: &mut Findings) {
    // A name that was refused looks like none.
    let has_errors = findings.has_errors();
    for binding in login.bindings.iter().flat_map(|list| &list.value.items) {
        let keys = &binding.value;
        if keys.group.is_some() == keys.user.is_some() && (keys.group.is_some() || !has_errors) {
            refuse(findings, &binding.span, "a binding needs either `group` or `user`");
        }
        if let Some(namespaces) = keys.namespaces.as_ref().filter(|list| list.value.written == 0) {
            refuse(findings, &namespaces.span, "no namespace is listed; without this key the role holds in the whole cluster");
        }
    }
}

/// It is no error, because certificates have groups too.
fn warn_of_missing_prefixes(login: &LoginKeys, findings: &mut Findings) {
    let providers = login.oidc.iter().flat_map(|list| list.value.values());
    let prefixes: Vec<&String> = providers.flat_map(|keys| &keys.groups_prefix).map(|prefix| &prefix.value.0).collect();
    let Some(first) = prefixes.first() else { return };
    let lists = login.iam.iter().flat_map(|list| list.value.values()).flat_map(|keys| &keys.groups);
    let of_iam: BTreeSet<&String> = lists.flat_map(|list| list.value.values()).map(|group| &group.0).collect();
    for group in login.bindings.iter().flat_map(|list| list.value.values()).flat_map(|keys| &keys.group) {
        let name = &group.value.0;
        if !of_iam.contains(name) && !prefixes.iter().any(|prefix| name.starts_with(*prefix)) {
            let message = format!("no login has this group; a provider's group would be {}", quoted(&format!("{first}{name}")));
            findings.warning(&group.span, Fault::new(Code::Login, message));
        }
    }
}

/// A provider can claim every name that begins with its prefix. It is no error, because two providers may share their groups on purpose.
fn warn_of_shared_names(login: &LoginKeys, findings: &mut Findings) {
    let providers = Vec::from_iter(login.oidc.iter().flat_map(|list| list.value.values()));
    let lists = login.iam.iter().flat_map(|list| list.value.values()).flat_map(|keys| &keys.groups);
    let of_iam = Vec::from_iter(lists.flat_map(|list| list.value.values()));
    for (index, keys) in providers.iter().enumerate() {
        let (Some(issuer), Some(users), Some(groups)) = (&keys.issuer, &keys.username_prefix, &keys.groups_prefix) else {
            continue;
        };
        let (users, groups) = (&users.value.0, &groups.value.0);
        let others = || providers.iter().enumerate().filter(|(other, _)| *other != index).map(|(_, other)| other);
        // Equal prefixes of users are an error.
        let names_users = others()
            .flat_map(|other| &other.username_prefix)
            .any(|other| other.value.0 != *users && other.value.0.starts_with(users));
        let names_groups = others().flat_map(|other| &other.groups_prefix).any(|other| other.value.0.starts_with(groups));
        let names_iam_groups = of_iam.iter().any(|group| group.0.starts_with(groups));
        let cases = [
            (names_users, "the users of another one", "username_prefix"),
            (names_groups, "the groups of another one", "groups_prefix"),
            (names_iam_groups, "groups of login.iam", "groups_prefix"),
        ];
        for (_, whose, key) in cases.into_iter().filter(|(applies, ..)| *applies) {
            let message = format!("this provider could name {whose}; give it a `{key}` with which those do not begin");
            findings.warning(&issuer.span, Fault::new(Code::Login, message));
        }
    }
}
