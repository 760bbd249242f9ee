//! kops's `create cluster --set spec.FIELD=VALUE`. The fields are imported like those of a file.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::cluster::take_policies;
use super::rules::{OWN_IMAGE, SHARED_NAME};
use super::{Import, Kind, Note, Object, carry_over_settings, insert_at, is_among, unread, yaml};
use crate::spec::{Assignment, Draft};

/// The other sections have flags of their own.
const SECTIONS: &str = "authentication awsLoadBalancerController certManager cloudConfig cloudControllerManager clusterAutoscaler \
    externalDns iam kubeAPIServer kubeControllerManager kubeDNS kubeProxy kubeScheduler kubelet metricsServer networking \
    nodeTerminationHandler podIdentityWebhook serviceAccountIssuerDiscovery snapshotController";

/// `--set` has the names of kops's internal API, and files have those of v1alpha2.
const RENAMED: [(&str, &str); 9] = [
    ("cloudProvider.aws.loadBalancerController", "awsLoadBalancerController"),
    ("cloudProvider.aws.ebsCSIDriver", "cloudConfig.awsEBSCSIDriver"),
    ("cloudProvider.aws.", ""),
    ("externalDNS", "externalDns"),
    ("authentication.oidc.issuerURL", "kubeAPIServer.oidcIssuerURL"),
    ("authentication.oidc.clientID", "kubeAPIServer.oidcClientID"),
    ("authentication.oidc.username", "kubeAPIServer.oidcUsername"),
    ("authentication.oidc.groupsClaims", "kubeAPIServer.oidcGroupsClaim"),
    ("authentication.oidc.groupsPrefix", "kubeAPIServer.oidcGroupsPrefix"),
];

/// Their items are separated by commas.
const LISTS: &str = "admissionControl allowedUnsafeSysctls appendAdmissionPlugins disableAdmissionPlugins enableAdmissionPlugins \
    nameservers oidcRequiredClaim tlsCipherSuites upstreamNameservers";

/// Applies the edits that name fields of kops, and removes them from `edits`. What an import would call missing is refused.
pub fn apply_edits(draft: Draft, edits: &mut Vec<Assignment>) -> Result<(Draft, Vec<Note>), String> {
    let mut typed = BTreeMap::<String, Vec<String>>::new();
    for (field, value) in edits.iter().filter_map(split_edit) {
        typed.entry(field).or_default().push(value);
    }
    edits.retain(|edit| split_edit(edit).is_none());
    let mut fields = Map::new();
    for (field, values) in typed {
        if !is_among(SECTIONS, field.split('.').next().unwrap_or_default()) {
            return Err(format!("--set spec.{field}: use a flag, or a key that `kubewright schema` lists"));
        }
        insert_at(&mut fields, &field, read_value(&field, &values));
    }
    let documents = yaml::documents(&Value::from(fields).to_string()).map_err(|(_, why)| format!("--set: {why}"))?;
    let mut import = Import { draft, is_from_flags: true, ..Import::default() };
    for spec in &documents {
        let cluster = Object { file: "--set", root: spec, spec };
        take_policies(&mut import, cluster);
        carry_over_settings(&mut import, cluster);
        unread::report(&mut import, cluster, &[]);
    }
    // Released versions took these two with a note.
    let is_tolerated = |note: &Note| [OWN_IMAGE, SHARED_NAME].contains(&note.text.as_str());
    match import.notes.iter().find(|note| note.kind < Kind::Differs && !is_tolerated(note)) {
        Some(note) => Err(format!("--set spec.{}: {}", note.field, note.text)),
        None => Ok((import.draft, import.notes)),
    }
}

fn split_edit(edit: &Assignment) -> Option<(String, String)> {
    let text = edit.to_string();
    let (field, value) = text.trim_start_matches("cluster.").strip_prefix("spec.")?.split_once('=')?;
    let renamed = RENAMED.iter().find_map(|(internal, of_file)| Some(format!("{of_file}{}", field.strip_prefix(internal)?)));
    Some((renamed.unwrap_or_else(|| field.to_owned()), value.to_owned()))
}

/// Lists add up. Of other values the last counts, and it may be JSON.
fn read_value(field: &str, values: &[String]) -> Value {
    let last = values.last().map_or("", String::as_str);
    if is_among(LISTS, field.rsplit('.').next().unwrap_or_default()) && !last.starts_with('[') {
        return values.iter().flat_map(|value| value.split(',')).collect();
    }
    // A long id such as `123456789012345678901` must not be rounded.
    serde_json::from_str::<Value>(last).ok().filter(|value| !value.is_f64()).unwrap_or_else(|| last.into())
}
