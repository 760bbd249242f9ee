//! Login for people: the mappings of aws-iam-authenticator, and the API server's OIDC settings.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::yaml::Node;
use super::{Import, Kind, Object};
use crate::cluster::authentication::RESERVED_PREFIXES;
use crate::cluster::scaling::FIRST_MINOR;

/// It takes the place of `system:masters`, whose rights cannot be revoked.
const ADMINS: &str = "kops:masters";
const MAPPINGS: &str = "authentication.aws.identityMappings";

/// On an older Kubernetes, OIDC stays in flags and IAM stays unread.
pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    if import.minor() < FIRST_MINOR {
        return;
    }
    take_iam(import, cluster);
    let provider = cluster.spec.get("kubeAPIServer").and_then(take_oidc);
    import.draft.set("login.oidc", Vec::from_iter(provider));
    if import.draft.get("login.oidc").is_some() && cluster.spec.take("kubeAPIServer.oidcCAFile", Node::text).is_some() {
        import.note(Kind::Missing, cluster, "kubeAPIServer.oidcCAFile", "name a copy of this file as `ca` of login.oidc");
    }
}

fn take_iam(import: &mut Import, cluster: Object<'_>) {
    let mut principals = BTreeMap::<String, BTreeSet<String>>::new();
    for mapping in cluster.spec.get(MAPPINGS).into_iter().flat_map(Node::items) {
        let Some(arn) = mapping.take("arn", Node::text) else { continue };
        let groups = mapping.take("groups", Node::texts).unwrap_or_default();
        let mut note_missing = |text: &str| import.note_at(Kind::Missing, cluster.file, mapping.line, MAPPINGS, text);
        if mapping.take("username", |node| node.text().filter(|name| name.contains("{{SessionName"))).is_some() {
            note_missing(super::rules::SHARED_NAME);
        }
        if groups.is_empty() {
            note_missing("left out: a login needs at least one group");
        }
        for group in groups {
            let group = if group == "system:masters" { ADMINS.to_owned() } else { group };
            if group.contains("{{") || RESERVED_PREFIXES.iter().any(|prefix| group.starts_with(prefix)) {
                note_missing(&format!("left out: no login can have the group {group}"));
            } else {
                principals.entry(arn.clone()).or_default().insert(group);
            }
        }
    }
    if principals.is_empty() {
        if let Some(section) = cluster.spec.get("authentication.aws") {
            section.mark();
            let text = "the file maps no user or role, so nobody logs in by IAM; list them in [[login.iam]]";
            import.note(Kind::Missing, cluster, "authentication.aws", text);
        }
        return;
    }
    if principals.values().any(|groups| groups.contains(ADMINS)) {
        import.draft.set("login.bindings", json!([{"group": ADMINS, "cluster_role": "cluster-admin"}]));
        import.note(
            Kind::Differs,
            cluster,
            MAPPINGS,
            format!("system:masters becomes {ADMINS}, which is bound to cluster-admin"),
        );
    }
    import.draft.set("login.iam", Vec::from_iter(principals.iter().map(|(arn, groups)| json!({"arn": arn, "groups": groups}))));
    // Other backends hold mappings that are not in the file.
    cluster.spec.take("authentication.aws.backendMode", |node| node.text().filter(|mode| mode == "CRD"));
    cluster.spec.mark_fields("authentication.aws.clusterID");
    let text = "no authenticator runs; people need a new kubeconfig from `export kubeconfig --login iam`";
    import.note(Kind::Differs, cluster, "authentication.aws", text);
}

/// Users and groups keep their names, so the defaults are those of the API server's flags.
fn take_oidc(server: &Node) -> Option<Value> {
    let issuer = server.get("oidcIssuerURL")?.text()?;
    let client_id = server.get("oidcClientID")?.text()?;
    let required_claims = server.get("oidcRequiredClaim").map_or(Some(None), |node| read_claims(node).map(Some))?;
    server.mark_fields("oidcIssuerURL oidcClientID oidcRequiredClaim");
    let take = |name| server.take(name, Node::text);
    let username_claim = take("oidcUsernameClaim").unwrap_or_else(|| "sub".into());
    let username_prefix = match take("oidcUsernamePrefix") {
        Some(prefix) if prefix != "-" => prefix,
        None if username_claim != "email" => format!("{issuer}#"),
        Some(_) | None => String::new(),
    };
    let groups_claim = take("oidcGroupsClaim");
    // Without a claim nobody had groups. Under kubewright's prefix they match no old binding.
    let groups_prefix = take("oidcGroupsPrefix").unwrap_or_default();
    Some(json!({
        "issuer": issuer, "client_id": client_id, "username_claim": username_claim, "username_prefix": username_prefix,
        "groups_claim": groups_claim, "groups_prefix": groups_claim.is_some().then_some(groups_prefix),
        "required_claims": required_claims,
    }))
}

fn read_claims(node: &Node) -> Option<Map<String, Value>> {
    let split = |pair: &String| pair.split_once('=').map(|(claim, value)| (claim.trim().to_owned(), value.trim().into()));
    node.texts()?.iter().map(split).collect()
}
