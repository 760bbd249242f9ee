//! `[login]`, with the CAs of its providers.

use x509_parser::pem::Pem;

use super::hooks::certificates;
use super::{Surroundings, sorted};
use crate::cluster::authentication::{Authentication, Binding, Oidc, Subject};
use crate::spec::file::{BindingKeys, IamLoginKeys, OidcKeys, SpecFile};
use crate::spec::place::{At, value};
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::values::machine::PathText;

/// The outer `None`: a problem was reported.
pub(super) fn build_login(
    spec: &SpecFile,
    around: &Surroundings,
    findings: &mut Findings,
) -> Option<Option<Box<Authentication>>> {
    let Some(At { value: keys, .. }) = &spec.login else { return Some(None) };
    let providers: Vec<_> = keys.oidc.as_ref()?.value.values().map(|keys| build_provider(keys, around, findings)).collect();
    let build_principal =
        |keys: &IamLoginKeys| Some((value(&keys.arn)?.0, sorted(&keys.groups, |group| &group.0).into_iter().collect()));
    Some(Some(Box::new(Authentication {
        iam: keys.iam.iter().flat_map(|list| list.value.values()).map(build_principal).collect::<Option<_>>()?,
        oidc: providers.into_iter().collect::<Option<_>>()?,
        bindings: keys.bindings.as_ref()?.value.values().map(build_binding).collect::<Option<_>>()?,
    })))
}

fn build_provider(keys: &OidcKeys, around: &Surroundings, findings: &mut Findings) -> Option<Oidc> {
    let ca = match &keys.ca {
        Some(path) => Some(read_ca(path, Code::Login, around, findings)?),
        None => None,
    };
    let required = keys.required_claims.as_ref()?.value.0.iter();
    Some(Oidc {
        issuer: value(&keys.issuer)?.0,
        client_id: value(&keys.client_id)?.0,
        username_claim: value(&keys.username_claim)?.0,
        username_prefix: value(&keys.username_prefix)?.0,
        groups_claim: value(&keys.groups_claim)?.0,
        groups_prefix: value(&keys.groups_prefix)?.0,
        required_claims: required.map(|(claim, text)| (claim.value.0.clone(), text.value.0.clone())).collect(),
        denied_users: sorted(&keys.denied_users, |user| &user.0).into_iter().collect(),
        ca,
        scopes: sorted(&keys.scopes, |scope| &scope.0),
    })
}

/// An API server does not start with a damaged certificate.
pub(super) fn read_ca(path: &At<PathText>, code: Code, around: &Surroundings, findings: &mut Findings) -> Option<String> {
    let text = certificates(path, code, around, findings)?;
    let blocks: Vec<_> = Pem::iter_from_buffer(text.as_bytes()).collect::<Result<_, _>>().unwrap_or_default();
    if blocks.is_empty() || blocks.iter().any(|block| block.parse_x509().is_err()) {
        findings.error(&path.span, Fault::new(code, format!("a certificate in {} is damaged", quoted(&path.value.0))));
        return None;
    }
    Some(text)
}

fn build_binding(keys: &BindingKeys) -> Option<Binding> {
    let subject = match value(&keys.group) {
        Some(group) => Subject::Group(group.0),
        None => Subject::User(value(&keys.user)?.0),
    };
    Some(Binding { subject, cluster_role: value(&keys.cluster_role)?.0, namespaces: sorted(&keys.namespaces, |name| &name.0) })
}
