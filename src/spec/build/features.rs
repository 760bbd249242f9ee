//! Features, roles, and the manifests of add-ons.

use std::collections::BTreeMap;

use serde_json::Value;

use super::components::text;
use super::resources::{build_resources, check_limits};
use super::{Surroundings, sorted, value};
use crate::cluster::pod_roles::{Issuer, PodRole};
use crate::cluster::{Addon, Destination, Features, Iam, Manifest, Schedule, TakeOver};
use crate::spec::file::{AddonKeys, EtcdKeys, FeatureKeys, PodRoleKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::{List, Map};
use crate::spec::values::components::{FlagName, FreeFields};
use crate::spec::values::features::FlagValues;
use crate::spec::values::hooks::SnapshotPlace;

/// The text is in every write of the state.
pub(super) const LONGEST: usize = 256 * 1024;

pub(super) fn of(keys: &FeatureKeys, findings: &mut Findings) -> Option<Features> {
    let resources = keys.resources.as_ref()?.value.0.iter();
    for (name, keys) in resources.clone() {
        let written = build_resources(&keys.value);
        if written != written.clone().without_none() {
            findings.error(&name.span, Fault::new(Code::Component, "\"none\" is only for dns.resources; remove that key"));
        }
        check_limits(&written.without_none(), &name.span, findings);
    }
    Some(Features {
        cloud_controller: value(&keys.cloud_controller)?,
        volumes: value(&keys.volumes)?,
        volume_snapshots: value(&keys.volume_snapshots)?,
        metrics_server: value(&keys.metrics_server)?,
        take_over: value(&keys.take_over)?,
        ecr: value(&keys.ecr)?,
        cluster_autoscaler: value(&keys.cluster_autoscaler)?,
        load_balancer_controller: value(&keys.load_balancer_controller)?,
        external_dns: sorted(&keys.external_dns, |domain| &domain.0),
        pod_roles: value(&keys.pod_roles)?,
        args: keys.args.as_ref()?.value.0.iter().map(|(name, flags)| (name.value.0.clone(), build_flags(&flags.value))).collect(),
        resources: resources.map(|(name, keys)| (name.value.0.clone(), build_resources(&keys.value))).collect(),
        local_volumes: value(&keys.local_volumes)?.then_some(value(&keys.local_volumes_path)?.0),
        images: keys.images.as_ref()?.value.0.iter().map(|(name, image)| (name.value.0.clone(), image.value.0.clone())).collect(),
    })
}

fn build_flags(flags: &Map<FlagName, FlagValues>) -> BTreeMap<String, Vec<String>> {
    flags.0.iter().map(|(name, values)| (name.value.0.clone(), values.value.0.clone())).collect()
}

pub(super) fn schedule(keys: &EtcdKeys) -> Option<Schedule> {
    let to = value(&keys.snapshot_to).and_then(|place| match place {
        SnapshotPlace::Directory(path) => Some(Destination::Directory(path)),
        SnapshotPlace::Bucket(bucket) => Some(Destination::S3 {
            bucket,
            endpoint: value(&keys.snapshot_endpoint).map(|url| url.0.trim_end_matches('/').to_owned()),
            region: value(&keys.snapshot_region).map_or_else(|| "us-east-1".into(), |region| region.0),
            credentials_env: value(&keys.snapshot_credentials_env)?.0,
        }),
    });
    Some(Schedule { every: value(&keys.snapshot_every)?.0, bucket: None, to })
}

pub(super) fn iam(spec: &SpecFile) -> Option<Iam> {
    let keys = &spec.iam.as_ref()?.value;
    let region = spec.aws.as_ref().and_then(|aws| value(&aws.value.region));
    let role = |keys: &PodRoleKeys| {
        Some(PodRole {
            account: format!("{}/{}", value(&keys.namespace)?.0, value(&keys.service_account)?.0),
            role_arn: value(&keys.role_arn).map(|arn| arn.0),
            policies: sorted(&keys.policies, |arn| &arn.0),
            statements: statements(&keys.statements),
        })
    };
    let mut pod_roles = spec.pod_roles.iter().flat_map(|list| list.value.values()).map(role).collect::<Option<Vec<_>>>()?;
    pod_roles.sort_by(|one, other| one.account.cmp(&other.account));
    Some(Iam {
        issuer: value(&keys.issuer).zip(region).map(|(place, region)| {
            Issuer::new(&place.0.name, &place.0.prefix, &region.0).served_at(value(&keys.issuer_url).map(|url| url.0))
        }),
        role_path: value(&keys.role_path).map(|path| path.0),
        pod_roles,
        role_annotations: value(&keys.role_annotations)?,
        permissions_boundary: value(&keys.permissions_boundary).map(|arn| arn.0),
        control_plane_policies: sorted(&keys.control_plane_policies, |arn| &arn.0),
        node_policies: sorted(&keys.node_policies, |arn| &arn.0),
        control_plane_statements: statements(&keys.control_plane_statements),
        node_statements: statements(&keys.node_statements),
    })
}

fn statements(list: &Option<At<List<FreeFields>>>) -> Vec<Value> {
    let table =
        |fields: &FreeFields| Value::Object(fields.0.iter().map(|(name, value)| (name.value.clone(), value.clone())).collect());
    list.iter().flat_map(|list| list.value.values()).map(table).collect()
}

/// All files are looked at, so that all problems are told.
pub(super) fn addons(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<Vec<Addon>> {
    let one = |keys: &AddonKeys| {
        let manifest = manifest(keys, around, findings)?;
        let take_over = TakeOver { objects: value(&keys.take_over)?, crds: value(&keys.take_over_crds)? };
        Some(Addon { name: value(&keys.name)?.0, manifest, take_over })
    };
    let all: Vec<_> = spec.addons.as_ref()?.value.values().map(one).collect();
    all.into_iter().collect()
}

fn manifest(keys: &AddonKeys, around: &Surroundings, findings: &mut Findings) -> Option<Manifest> {
    if keys.chart.is_some() {
        return super::charts::chart(keys, around, findings).map(|chart| Manifest::Chart(Box::new(chart)));
    }
    let Some(at) = &keys.file else { return Some(Manifest::Url { url: value(&keys.url)?.0, sha256: value(&keys.sha256)?.0 }) };
    let read = text(&super::resolve_content(&at.value, &at.span, around, findings)?, LONGEST, around).and_then(|text| {
        let documents = super::components::yaml(&text)?;
        let objects: Vec<&Value> = documents.iter().filter(|document| !document.is_null()).collect();
        if objects.is_empty() {
            return Err("it contains no Kubernetes object".into());
        }
        objects.into_iter().try_for_each(object).map(|()| Manifest::Text(text))
    });
    let fault =
        |reason: String| Fault::new(Code::Addon, format!("the manifest {} cannot be used", quoted(&at.value.0))).help(reason);
    read.map_err(|reason| findings.error(&at.span, fault(reason))).ok()
}

fn object(value: &Value) -> Result<(), String> {
    if let Some(items) = value.get("items").and_then(Value::as_array) {
        return items.iter().try_for_each(object);
    }
    let has = |key: &str| value.get(key).and_then(Value::as_object).is_some_and(|entries| !entries.is_empty());
    match ["/apiVersion", "/kind", "/metadata/name"].map(|path| value.pointer(path).and_then(Value::as_str)) {
        [_, Some("Secret"), _] if has("data") || has("stringData") => {
            Err("a Secret with data would be readable in the state: use kubectl".into())
        }
        [Some(_), Some(_), Some(_)] => Ok(()),
        _ => Err("an object in it lacks `apiVersion`, `kind` or `metadata.name`".into()),
    }
}
