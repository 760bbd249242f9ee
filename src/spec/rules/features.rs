//! What features and add-ons need of other keys.

use std::collections::BTreeSet;

use crate::cluster::ECR_FLAGS;
use crate::desired::addons::list_containers;
use crate::spec::file::{AddonKeys, FeatureKeys, SpecFile};
use crate::spec::place::At;
use crate::spec::problem::{Code, Fault, Findings, quoted};
use crate::spec::read::List;
use crate::spec::values::components::FreeFields;

/// IAM allows a role 10,240 characters of inline policies, and the features need the rest.
const LONGEST_STATEMENTS: usize = 6000;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    if let Some(keys) = &spec.features {
        features(spec, &keys.value, findings);
        check_controllers(spec, &keys.value, findings);
    }
    let lists = spec.iam.iter().flat_map(|iam| [&iam.value.control_plane_statements, &iam.value.node_statements]);
    lists.flatten().for_each(|list| statements(list, findings));
    pod_roles(spec, findings);
    let mut names = BTreeSet::new();
    for addon in spec.addons.iter().flat_map(|list| &list.value.items) {
        if let Some(name) = addon.value.name.as_ref().filter(|name| !names.insert(&name.value.0)) {
            findings
                .error(&name.span, fault(&format!("a second add-on is called `{}`", name.value.0), "each needs a unique name"));
        }
        if addon.value.chart.is_none() {
            source(addon, findings);
        }
    }
}

#[track_caller]
fn fault(message: &str, help: &str) -> Fault {
    Fault::new(Code::Addon, message).help(help)
}

fn features(spec: &SpecFile, keys: &FeatureKeys, findings: &mut Findings) {
    let is = |key: &Option<At<bool>>, value| key.as_ref().is_some_and(|at| at.value == value);
    if let Some(snapshots) = keys.volume_snapshots.as_ref().filter(|at| at.value && is(&keys.volumes, false)) {
        findings.error(&snapshots.span, fault("VolumeSnapshots need the EBS CSI driver", "add volumes = true"));
    }
    let groups = spec.instance_group.iter().flat_map(|groups| groups.value.values());
    for (flag, _) in groups.flat_map(|group| &group.kubelet_args).flat_map(|args| &args.value.0) {
        let message = match flag.value.0.as_str() {
            "cloud-provider" if is(&keys.cloud_controller, true) => {
                "with `cloud-provider` new Nodes keep a taint: the controller of `cloud_controller` initialises no Nodes"
            }
            "root-dir" if is(&keys.volumes, true) => "the driver of `volumes` looks for the kubelet in /var/lib/kubelet",
            name if is(&keys.ecr, true) && ECR_FLAGS.iter().any(|(flag, _)| *flag == name) => "`ecr` sets this flag itself",
            _ => continue,
        };
        findings.error(&flag.span, fault(message, "remove the flag; or remove the feature, and install your own"));
    }
}

fn check_controllers(spec: &SpecFile, keys: &FeatureKeys, findings: &mut Findings) {
    let lacks_issuer = spec.iam.as_ref().is_some_and(|iam| iam.value.issuer.is_none());
    if let Some(key) = keys.pod_roles.as_ref().filter(|key| key.value && lacks_issuer) {
        findings.error(&key.span, Fault::new(Code::PodRole, "roles for controllers need `issuer = \"s3://BUCKET\"` in [iam]"));
    }
    for (container, flags) in keys.args.iter().flat_map(|args| &args.value.0) {
        let Some(image) = list_containers().find(|image| image.key() == container.value.0) else { continue };
        for (flag, _) in flags.value.0.iter().filter(|(flag, _)| image.reserves_flag(&flag.value.0)) {
            let message = format!("`{}` of {} cannot be changed: the feature depends on it", flag.value.0, image.key());
            findings.error(&flag.span, Fault::new(Code::Addon, message));
        }
    }
}

fn pod_roles(spec: &SpecFile, findings: &mut Findings) {
    let mut accounts = BTreeSet::new();
    let lacks_issuer = spec.iam.as_ref().is_some_and(|iam| iam.value.issuer.is_none());
    if let Some(key) = spec.iam.iter().flat_map(|iam| &iam.value.role_annotations).find(|key| key.value && lacks_issuer) {
        findings.error(&key.span, Fault::new(Code::PodRole, "`role_annotations` needs `issuer = \"s3://BUCKET\"` in [iam]"));
    }
    if lacks_issuer && let Some(key) = spec.iam.as_ref().and_then(|iam| iam.value.issuer_url.as_ref()) {
        findings.error(&key.span, Fault::new(Code::PodRole, "`issuer_url` needs `issuer = \"s3://BUCKET\"` in [iam]"));
    }
    for role in spec.pod_roles.iter().flat_map(|list| &list.value.items) {
        let has_permissions = role.value.policies.iter().any(|list| list.value.written > 0)
            || role.value.statements.iter().any(|list| list.value.written > 0);
        if let Some(arn) = role.value.role_arn.as_ref().filter(|_| has_permissions) {
            findings.error(&arn.span, Fault::new(Code::PodRole, "an existing role gets no `policies` and no `statements`"));
        }
        role.value.statements.iter().for_each(|list| statements(list, findings));
        let Some((namespace, name)) = role.value.namespace.as_ref().zip(role.value.service_account.as_ref()) else { continue };
        if !accounts.insert((&namespace.value.0, &name.value.0)) {
            findings.error(&name.span, Fault::new(Code::PodRole, "this service account has a role already"));
        } else if lacks_issuer && accounts.len() == 1 {
            findings.error(&name.span, Fault::new(Code::PodRole, "a role for pods needs `issuer = \"s3://BUCKET\"` in [iam]"));
        }
    }
}

/// IAM would refuse the policy only after the role exists.
fn statements(list: &At<List<FreeFields>>, findings: &mut Findings) {
    const FIELDS: [&str; 7] = ["Sid", "Effect", "Action", "NotAction", "Resource", "NotResource", "Condition"];
    let mut refuse = |span, message: String| findings.error(span, Fault::new(Code::InstanceProfile, message));
    for statement in &list.value.items {
        let field = |name: &str| statement.value.0.iter().find(|(key, _)| key.value == name).map(|(_, value)| value);
        let lacks =
            ["Action", "Resource"].into_iter().find(|name| field(name).is_some() == field(&format!("Not{name}")).is_some());
        if let Some((key, _)) = statement.value.0.iter().find(|(key, _)| !FIELDS.contains(&key.value.as_str())) {
            refuse(&key.span, format!("a statement of a role has no field {}", quoted(&key.value)));
        } else if !field("Effect").is_some_and(|effect| effect == "Allow" || effect == "Deny") {
            refuse(&statement.span, "the `Effect` of a statement must be Allow or Deny".into());
        } else if let Some(name) = lacks {
            refuse(&statement.span, format!("a statement needs either `{name}` or `Not{name}`"));
        }
    }
    let fields = list.value.values().flat_map(|statement| &statement.0);
    if fields.map(|(key, value)| key.value.len() + value.to_string().len() + 5).sum::<usize>() > LONGEST_STATEMENTS {
        refuse(&list.span, format!("statements have over {LONGEST_STATEMENTS} characters; use a managed policy"));
    }
}

fn source(addon: &At<AddonKeys>, findings: &mut Findings) {
    match (&addon.value.file, &addon.value.url, &addon.value.sha256) {
        (Some(_), None, None) | (None, Some(_), Some(_)) => {}
        (None, Some(url), None) => {
            let help = format!("`curl -fsSL {} | sha256sum` prints it", url.value.0);
            findings.error(&url.span, fault("a download needs its checksum in `sha256`", &help));
        }
        _ => findings.error(&addon.span, fault("an add-on has one source", "write `file`, `url` with `sha256`, or `chart`")),
    }
}
