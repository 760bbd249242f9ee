//! The API server's flags for roles of pods. They are a patch, because kubeadm sorts repeated flags and the first issuer signs.

use serde_json::json;

use crate::cluster::{Cluster, Patch, PatchKind, PatchTarget};

/// `None`: the spec has no issuer.
pub(super) fn patch(cluster: &Cluster, signs: bool) -> Option<Patch> {
    let add =
        |place: &str, flag: String| json!({"op": "add", "path": format!("/spec/containers/0/command/{place}"), "value": flag});
    let issuer = format!("--service-account-issuer={}", cluster.iam.issuer.as_ref()?.url());
    let mut all = vec![add(if signs { "1" } else { "-" }, issuer)];
    // Otherwise every issuer is an audience of every token.
    if !cluster.components.api_server.extra_args.contains_key("api-audiences") {
        all.push(add("-", format!("--api-audiences={}", cluster.first_issuer())));
    }
    // Both flags add to those of the spec.
    if cluster.mutation_version() == Some("v1beta1") {
        all.push(add("-", "--feature-gates=MutatingAdmissionPolicy=true".into()));
        all.push(add("-", "--runtime-config=admissionregistration.k8s.io/v1beta1=true".into()));
    }
    Some(Patch { target: PatchTarget::ApiServer, kind: PatchKind::Json, text: json!(all).to_string() })
}

/// The spec with which an API server accepts the issuer's tokens, and still signs as before.
pub fn accepting(cluster: &Cluster) -> Cluster {
    let mut other = cluster.clone();
    other.components.patches.extend(patch(cluster, false));
    other.iam.issuer = None;
    other
}
