//! The issuer of service-account tokens, and IAM roles for pods.

use serde_json::{Value, json};

use super::addons::take_enabled;
use super::yaml::Node;
use super::{Import, Kind, Note, Object};
use crate::address::UrlParts;
use crate::spec::Draft;

const STORE: &str = "serviceAccountIssuerDiscovery.discoveryStore";
/// It is no valid name, because anybody could own a valid one.
const PLACEHOLDER: &str = "YOUR_PUBLIC_BUCKET";
const OWN_BUCKET: &str = "write a public S3 bucket into iam.issuer: one that holds no state, and has no dot in its name";
/// From this minor on, an admission policy puts roles into pods.
pub(super) const FIRST_MUTATING_MINOR: u32 = 34;

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    let spec = cluster.spec;
    take_issuer(import, cluster);
    if import.draft.get("iam.issuer").is_none() {
        return;
    }
    import.draft.set("features.pod_roles", spec.take("iam.useServiceAccountExternalPermissions", Node::flag));
    spec.take("serviceAccountIssuerDiscovery.additionalAudiences", |node| {
        node.texts().filter(|all| *all == ["sts.amazonaws.com"])
    });
    let items = spec.get("iam.serviceAccountExternalPermissions").map(Node::items).unwrap_or_default();
    let mut roles = Vec::from_iter(items.iter().filter_map(take_role));
    for (namespace, name) in import.service_accounts.iter().filter_map(|account| account.split_once('/')) {
        if !roles.iter().any(|role| role["namespace"] == namespace && role["service_account"] == name) {
            roles.push(copy_worker_role(import, namespace, name));
        }
    }
    import.draft.set("pod_roles", roles);
    if import.minor() >= FIRST_MUTATING_MINOR && take_enabled(import, cluster, "podIdentityWebhook").is_some() {
        import.draft.set("iam.role_annotations", true);
        let text = "the API server itself reads eks.amazonaws.com/role-arn, and none of the webhook's other annotations";
        import.note(Kind::Differs, cluster, "podIdentityWebhook", text);
    }
}

fn take_issuer(import: &mut Import, cluster: Object<'_>) {
    let of_kops = cluster.spec.take(STORE, Node::text);
    // The provider and the documents in the store itself are those of kops's cluster.
    let name = import.draft.get("name").and_then(Value::as_str).unwrap_or_default();
    if let Some(store) = &import.discovery_store {
        return import.draft.set("iam.issuer", format!("{}/kubewright/{name}", store.trim_end_matches('/')));
    }
    if of_kops.is_none() {
        return;
    }
    let read_bucket = |field| Some(UrlParts::split_as("s3", &cluster.spec.get(field)?.text()?)?.authority.to_owned());
    // The issuer's bucket is public, and these hold the keys of kops's CAs.
    let secret = ["configBase", "configStore", "keyStore", "secretStore"].map(read_bucket);
    let bucket = read_bucket(STORE).filter(|name| !name.contains('.') && !secret.iter().flatten().any(|other| other == name));
    let issuer = format!("s3://{}/kubewright/{name}", bucket.as_deref().unwrap_or(PLACEHOLDER));
    let text = match bucket {
        Some(_) => format!("the issuer is {issuer}, which has to be public; roles of your own need to trust it"),
        None => {
            import.draft.comment("iam.issuer", "an example: write your own bucket");
            OWN_BUCKET.into()
        }
    };
    import.note(Kind::Differs, cluster, STORE, text);
    import.draft.set("iam.issuer", issuer);
}

/// One with a wildcard stays unread.
fn take_role(item: &Node) -> Option<Value> {
    let plain = |field| item.get(field)?.text().filter(|text| !text.contains('*'));
    let (namespace, name) = (plain("namespace")?, plain("name")?);
    // Statements that cannot be read may deny what the managed policies allow.
    let statements = match item.get("aws.inlinePolicy") {
        Some(node) => serde_json::from_str::<Vec<Value>>(&node.text()?).ok()?,
        None => vec![],
    };
    item.mark_fields("namespace name aws.inlinePolicy");
    let policies = item.take("aws.policyARNs", Node::texts);
    Some(json!({"namespace": namespace, "service_account": name, "policies": policies, "statements": statements}))
}

pub(super) fn note_lost_role(import: &mut Import, group: Object<'_>, field: &str, why: &str) {
    if !import.service_accounts.is_empty() {
        let text = format!("{why}, so only the pods of --service-account get the workers' policies, by roles of their own");
        return import.note(Kind::Differs, group, field, text);
    }
    import.has_pods_without_role = true;
    let text = format!(
        "{why}, so pods cannot use the machine's role; --service-account gives them their own, as the end of the spec shows"
    );
    import.note(Kind::Missing, group, field, text);
}

/// A comment with a role that has the workers' permissions. Only the user knows which service accounts need it.
pub(super) fn write_example(import: &Import) -> String {
    let mut example = Draft::default();
    example.set("pod_roles", vec![copy_worker_role(import, "default", "app")]);
    let steps = [
        (
            true,
            "Pods that used their machine's role need this once for each service account. Keep only the permissions that it needs.",
        ),
        (
            import.draft.get("iam.issuer").is_none(),
            "Also set issuer = \"s3://BUCKET\" in [iam]; docs/pod-roles.md prepares the bucket.",
        ),
    ];
    let text = example.text();
    let lines = steps.into_iter().filter_map(|(is_due, step)| is_due.then_some(step)).chain(text.trim().lines());
    lines.fold("\n".to_owned(), |all, line| format!("{all}# {line}\n"))
}

fn copy_worker_role(import: &Import, namespace: &str, name: &str) -> Value {
    let (policies, statements) = (import.list("iam.node_policies"), import.list("iam.node_statements"));
    json!({"namespace": namespace, "service_account": name, "policies": policies, "statements": statements})
}

/// Replaces the errors that follow from the placeholder by one that says what to do.
pub(super) fn explain_placeholder(notes: &mut Vec<Note>) {
    let Some(error) = notes.iter_mut().find(|note| note.kind == Kind::Invalid && note.text.contains(PLACEHOLDER)) else { return };
    error.text = format!("{OWN_BUCKET}; or import again with --discovery-store s3://BUCKET");
    notes.retain(|note| note.text != OWN_BUCKET && !(note.kind == Kind::Invalid && note.text.contains("`issuer = ")));
}
