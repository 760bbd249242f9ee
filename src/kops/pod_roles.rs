//! The issuer of service-account tokens, and IAM roles for pods.

use serde_json::{Value, json};

use super::addons::take_enabled;
use super::yaml::Node;
use super::{Import, Kind, Object};
use crate::spec::Draft;

const STORE: &str = "serviceAccountIssuerDiscovery.discoveryStore";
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
    import.draft.set("pod_roles", Vec::from_iter(items.iter().filter_map(take_role)));
    if import.minor() >= FIRST_MUTATING_MINOR && take_enabled(import, cluster, "podIdentityWebhook").is_some() {
        import.draft.set("iam.role_annotations", true);
        let text = "the API server itself reads eks.amazonaws.com/role-arn, and none of the webhook's other annotations";
        import.note(Kind::Differs, cluster, "podIdentityWebhook", text);
    }
}

fn take_issuer(import: &mut Import, cluster: Object<'_>) {
    if cluster.spec.take(STORE, Node::text).is_none() {
        return;
    }
    let read_bucket = |field| Some(cluster.spec.get(field)?.text()?.strip_prefix("s3://")?.split('/').next()?.to_owned());
    // The issuer's bucket is public, and these hold the keys of kops's CAs.
    let secret = ["configBase", "configStore", "keyStore", "secretStore"].map(read_bucket);
    let bucket = read_bucket(STORE).filter(|name| !name.contains('.') && !secret.iter().flatten().any(|other| other == name));
    // The provider and the documents in the store itself are those of kops's cluster.
    let name = import.draft.get("name").and_then(Value::as_str).unwrap_or_default();
    // The placeholder is no valid name, because anybody could own a valid one.
    let issuer = format!("s3://{}/kubewright/{name}", bucket.as_deref().unwrap_or("YOUR_PUBLIC_BUCKET"));
    let text = match bucket {
        Some(_) => format!("the issuer is {issuer}, which has to be public; roles of your own need to trust it"),
        None => {
            import.draft.comment("iam.issuer", "an example: write your own bucket");
            "write a public S3 bucket into iam.issuer: one that holds no state, and has no dot in its name".into()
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
    import.has_pods_without_role = true;
    let text = format!("{why}, so pods cannot use the machine's role; the end of the spec shows how they get their own");
    import.note(Kind::Missing, group, field, text);
}

/// A comment with a role that has the workers' permissions. Only the user knows which service accounts need it.
pub(super) fn write_example(import: &Import) -> String {
    let mut example = Draft::default();
    let (policies, statements) = (import.list("iam.node_policies"), import.list("iam.node_statements"));
    example.set(
        "pod_roles",
        json!([{"namespace": "default", "service_account": "app", "policies": policies, "statements": statements}]),
    );
    let steps = [
        (
            true,
            "Pods that used their machine's role need this once for each service account. Keep only the permissions that it needs.",
        ),
        (
            import.draft.get("iam.issuer").is_none(),
            "Also set issuer = \"s3://BUCKET\" in [iam]; docs/pod-roles.md prepares the bucket.",
        ),
        (import.minor() < FIRST_MUTATING_MINOR, "Before Kubernetes 1.34, their manifests need the lines in docs/pod-roles.md."),
    ];
    let text = example.text();
    let lines = steps.into_iter().filter_map(|(is_due, step)| is_due.then_some(step)).chain(text.trim().lines());
    lines.fold("\n".to_owned(), |all, line| format!("{all}# {line}\n"))
}
