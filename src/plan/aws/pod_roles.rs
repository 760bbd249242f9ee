//! IAM roles of pods, the OIDC provider that they trust, and the issuer's documents.

use crate::change::{Change, Iam, Ref};
use crate::cluster::pod_roles::Issuer;
use crate::desired::pod_roles::{arns, discovery, find_controller, list_accounts, path, provider_arn};
use crate::desired::{ResourceId, tags};
use crate::observed::Observed;
use crate::plan::action::{Action, Call, Verb};
use crate::plan::aws::roles;
use crate::plan::builder::{Builder, create, create_id, update};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::State;

pub(crate) fn follow(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    if let Some(was) = builder.input.previous.and_then(|previous| previous.iam.issuer.as_ref())
        && cluster.iam.issuer.as_ref() != Some(was)
    {
        let what = "iam.issuer cannot be changed or removed in a live cluster: the tokens of running pods would be rejected";
        let url =
            if was.is_private() { format!("with iam.issuer_url = \"{}\"", was.url()) } else { "without iam.issuer_url".into() };
        return builder.error_at("iam.issuer", what, format!("revert it to \"s3://{}/{}\", {url}", was.bucket(), was.key("")));
    }
    let mut unpublished = vec![];
    for action in unpublish(state, builder.input.observed, cluster.iam.issuer.as_ref()) {
        unpublished.push(action.id.clone());
        builder.add(action);
    }
    let Some(issuer) = &cluster.iam.issuer else { return };
    let is_applied = builder.input.previous.is_some_and(|previous| previous.iam.issuer.is_some());
    let is_new = !is_applied && !builder.exists(&ResourceId::OidcProvider(issuer.0.clone()));
    if is_new && builder.input.findings.state_bucket.as_deref() == Some(issuer.bucket()) {
        let what = "iam.issuer names the state's bucket: an issuer is public, and the state holds the keys of the CAs";
        return builder.error_at("iam.issuer", what, "give the issuer a bucket of its own; docs/pod-roles.md has the commands");
    }
    if builder.input.findings.lacks_issuer_bucket {
        let what = format!("iam.issuer names the bucket {}, which does not exist in {}", issuer.bucket(), cluster.region());
        let next = "deploy the stack of docs/production.md, or create it; docs/pod-roles.md has the commands";
        // A bucket that was deleted later must not hold up other changes.
        match is_new {
            true => builder.error_at("iam.issuer", what, next),
            false => builder.plan.warnings.push(format!("{what}; {next}")),
        }
    }
    let arns = arns(&state.partition, &state.account);
    // After a change of iam.issuer_url alone, the old documents are where the new ones go.
    let is_in_the_way = |old: &String| old.split('@').next() == issuer.0.split('@').next();
    let after = if state.issuers.iter().any(is_in_the_way) { unpublished } else { vec![] };
    provider(builder, issuer, &provider_arn(&arns, issuer), after);
    check_existing_roles(builder, issuer, &arns);
    for account in list_accounts(cluster) {
        let resource = ResourceId::PodRole(account.clone());
        if builder.exists(&resource) {
            roles::follow(builder, resource, vec![]);
            continue;
        }
        // IAM may refuse a trust policy whose provider does not exist.
        roles::new_role(builder, resource, issuer_ready(builder));
        if find_controller(cluster, &account).is_none() {
            warn_of_old_kubernetes(builder, &account, &format!("{arns}{}", path(cluster, &account)));
        }
    }
}

fn warn_of_old_kubernetes(builder: &mut Builder<'_>, account: &str, arn: &str) {
    if builder.input.cluster.mutation_version().is_none() {
        builder.plan.warnings.push(format!(
            "before Kubernetes 1.34 the pods of {account} need a token and AWS_ROLE_ARN={arn} in their own manifests; \
             docs/pod-roles.md has the lines"
        ));
    }
}

/// kubewright may not read these roles, so the plan that first names one says what it has to trust.
fn check_existing_roles(builder: &mut Builder<'_>, issuer: &Issuer, arns: &str) {
    let (cluster, previous) = (builder.input.cluster, builder.input.previous.map(|previous| &previous.iam));
    let mut is_new = cluster.iam.role_annotations && previous.is_none_or(|iam| !iam.role_annotations);
    if cluster.iam.role_annotations && cluster.mutation_version().is_none() {
        builder.error_at("iam.role_annotations", "iam.role_annotations needs Kubernetes 1.34", "remove it, or upgrade first");
    }
    let own =
        builder.input.recorded.resources.keys().filter_map(|id| if let ResourceId::PodRole(of) = id { Some(of) } else { None });
    let own = Vec::from_iter(own.map(|account| format!("{arns}{}", path(cluster, account))));
    for role in &cluster.iam.pod_roles {
        let (account, Some(arn)) = (&role.account, &role.role_arn) else { continue };
        if find_controller(cluster, account).is_some() || own.contains(arn) {
            let what = format!("role_arn of {account} cannot name or replace a role that this cluster manages");
            builder.error_at("pod_roles", what, "give that entry `policies` or `statements` instead");
        } else if previous.is_none_or(|iam| !iam.pod_roles.contains(role)) {
            warn_of_old_kubernetes(builder, account, arn);
            is_new = true;
        }
    }
    let provider = provider_arn(arns, issuer);
    builder
        .plan
        .warnings
        .extend(is_new.then(|| format!("your own roles for pods have to trust {provider}; docs/pod-roles.md has the statement")));
}

fn provider(builder: &mut Builder<'_>, issuer: &Issuer, arn: &str, after: Vec<ActionId>) {
    let (resource, text) = (ResourceId::OidcProvider(issuer.0.clone()), discovery(issuer, builder.input.uid));
    // The discovery document is last: it tells the next plan that both are there.
    let documents =
        [document(issuer, Issuer::KEYS, Some(Ref::Keys)), document(issuer, Issuer::DISCOVERY, Some(Ref::Known(text.clone())))];
    let details = vec![issuer.url()];
    match builder.input.observed.providers.iter().find(|have| have.id == arn) {
        Some(_) if !builder.exists(&resource) => {
            let what = format!("the OIDC provider of {} exists and is not this cluster's", issuer.url());
            builder.error_at("iam.issuer", what, "give each cluster a prefix of its own");
        }
        Some(have) if have.has_keys && have.discovery.as_ref() == Some(&text) => {}
        Some(have) => {
            let is_own = have.has_keys && have.discovery.as_ref().is_some_and(|text| text.contains(builder.input.uid));
            let reason = match is_own {
                true => "its discovery document is out of date".into(),
                false => "its documents are missing, not public, or not this cluster's".into(),
            };
            builder.add(Action { details, ..update(ActionKind::Publish, resource, documents.into(), reason) });
        }
        None => {
            let edit = Iam::CreateProvider { url: issuer.url(), tags: tags::for_iam(&builder.tags(&resource, &[])) };
            // IAM reads the documents during this call.
            let calls = documents.into_iter().chain([Call::Change(Change::Iam { name: arn.to_owned(), edit })]).collect();
            builder.add(Action { details, ..create(resource, calls, after) });
        }
    }
}

fn document(issuer: &Issuer, name: &str, text: Option<Ref>) -> Call {
    Call::Change(Change::PublicObject {
        bucket: issuer.bucket().to_owned(),
        key: issuer.key(name),
        text,
        is_private: issuer.is_private(),
    })
}

/// The actions after which STS can check tokens.
pub(crate) fn issuer_ready(builder: &Builder<'_>) -> Vec<ActionId> {
    let resource = builder.input.cluster.iam.issuer.iter().map(|issuer| ResourceId::OidcProvider(issuer.0.clone()));
    resource.flat_map(|resource| [create_id(&resource), ActionKind::Publish.of(&resource)]).collect()
}

/// An API server that does not know an issuer answers 401 to the tokens that another one signs.
pub(crate) fn needs_two_rounds(builder: &Builder<'_>) -> bool {
    let is_new = builder.input.previous.is_none_or(|previous| previous.iam.issuer.is_none());
    is_new && builder.input.cluster.iam.issuer.is_some() && builder.control_planes().len() > 1
}

/// The provider goes last: it is how the next run finds the documents.
pub(crate) fn deletion(issuer: &str, arn: &str) -> Vec<Call> {
    delete_documents(issuer)
        .into_iter()
        .chain([Call::Change(Change::Iam { name: arn.to_owned(), edit: Iam::DeleteProvider })])
        .collect()
}

/// The keys are published first and deleted last: [`State::issuers`] follows them.
fn delete_documents(issuer: &str) -> [Call; 2] {
    [Issuer::DISCOVERY, Issuer::KEYS].map(|name| document(&Issuer(issuer.to_owned()), name, None))
}

/// Deletes the documents of issuers that never got their provider. Where there is one, they are its owner's.
pub(crate) fn unpublish(state: &State, observed: &Observed, kept: Option<&Issuer>) -> Vec<Action> {
    let arns = arns(&state.partition, &state.account);
    let mut actions = vec![];
    for issuer in state.issuers.iter().cloned().map(Issuer) {
        let has_provider = observed.providers.iter().any(|have| have.id == provider_arn(&arns, &issuer));
        if !has_provider && kept != Some(&issuer) {
            let calls = delete_documents(&issuer.0).into();
            let reason = format!("only its documents exist, at {}", issuer.url());
            actions.push(Action {
                verb: Verb::Delete,
                ..update(ActionKind::Delete, ResourceId::OidcProvider(issuer.0), calls, reason)
            });
        }
    }
    actions
}
