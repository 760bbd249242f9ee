//! What keeps the machines of an Auto Scaling group from joining by themselves, each with the way out.

use std::collections::BTreeSet;

use crate::cluster::rolling::resolve;
use crate::cluster::scaling::FIRST_MINOR;
use crate::cluster::{Image, Launch, Packages};
use crate::observed::KeyAccess;
use crate::plan::aws::images;
use crate::plan::builder::Builder;

const OR_COUNT: &str = "give the group a `count` instead of `scale`";

pub(super) fn check(builder: &mut Builder<'_>) {
    of_cluster(builder);
    pod_range(builder);
    let cluster = builder.input.cluster;
    for (group, launch, _) in cluster.scaled() {
        let images = cluster.launches_by_type().filter(|(of, _)| of.name == group.name);
        let architectures: BTreeSet<&str> = images
            .filter_map(|(_, launch)| Some(builder.plan.images.get(&images::key(&launch))?.architecture.as_str()))
            .collect();
        let rules = [
            (
                launch.metadata_hop_limit > 1,
                "a metadata_hop_limit above 1 lets every pod act as its Node",
                "remove `metadata_hop_limit`",
            ),
            (
                architectures.len() > 1,
                "its machine types have different architectures, and it has one image",
                "use one group for each architecture",
            ),
            (
                cluster.features.cluster_autoscaler && !super::fitting_autoscaler_tags(builder, group).1,
                "its labels and taints do not fit into the 50 tags by which cluster-autoscaler knows them",
                "use fewer tags, labels or taints, and keys of at most 82 characters",
            ),
        ];
        for (_, what, next) in rules.into_iter().filter(|(is, ..)| *is) {
            builder.error(format!("instance group {}: {what}", group.name), next);
        }
    }
}

fn of_cluster(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let rules = [
        (
            cluster.kubernetes.minor < FIRST_MINOR,
            format!("Kubernetes 1.{FIRST_MINOR} or newer"),
            format!("upgrade the cluster first, or {OR_COUNT}"),
        ),
        (
            matches!(cluster.packages, Packages::Bundle(_)),
            "an apt repository: a bundle does not reach their machines".into(),
            format!("use source = \"apt\" in [packages], or {OR_COUNT}"),
        ),
        (
            builder.input.findings.token_issuer.as_deref() == Some(""),
            "tokens of STS, and outbound identity federation is off in this account".into(),
            "enable it for the whole account:  aws iam enable-outbound-web-identity-federation".into(),
        ),
    ];
    for (_, what, next) in rules.into_iter().filter(|(is, ..)| *is) {
        builder.error(format!("groups with `scale` need {what}"), next);
    }
}

/// Each Node gets a range of pod addresses. Nobody is there to see that one has none.
fn pod_range(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    let flags = &cluster.components.controller_manager.extra_args;
    let mask = ["node-cidr-mask-size-ipv4", "node-cidr-mask-size"].iter().find_map(|flag| flags.get(*flag)?.parse().ok());
    let mask: u8 = mask.unwrap_or(24).min(32);
    let groups = cluster.groups.iter().filter(|group| group.role.joins());
    let surge = |group: &crate::cluster::InstanceGroup| {
        let (surge, unavailable) = resolve(group.most(), group.rolling_update.max_surge, group.rolling_update.max_unavailable);
        if group.scaling().is_some() { surge.saturating_add(unavailable).min(group.most()) } else { 0 }
    };
    let nodes: u64 = groups.map(|group| u64::from(group.most()) + u64::from(surge(group))).sum();
    let ipv6_mask = flags.get("node-cidr-mask-size-ipv6").and_then(|mask| mask.parse().ok()).unwrap_or(64);
    let ipv6 = cluster.network.ipv6.as_ref().map(|ranges| ("network.ipv6.pods", ipv6_mask, ranges.pods.prefix_len()));
    for (key, mask, prefix) in [("network.pods", mask, cluster.network.pods.prefix_len())].into_iter().chain(ipv6) {
        let room = 2_u64.saturating_pow(mask.saturating_sub(prefix).into());
        if nodes > room {
            let enough = u32::from(mask).saturating_sub(nodes.next_power_of_two().trailing_zeros());
            let what = format!("{key} has room for {room} nodes, and the groups may have {nodes} during a rolling update");
            builder.error_at(key, what, format!("lower `max`; in a new cluster, use a /{enough} or wider"));
        }
    }
}

/// EC2 Auto Scaling launches with its own role. What is not known of a key is a warning.
pub(super) fn key(builder: &mut Builder<'_>, group: &str, launch: &Launch) {
    const ROLE: &str = "the role AWSServiceRoleForAutoScaling";
    const OPERATIONS: &str =
        "Encrypt Decrypt ReEncryptFrom ReEncryptTo GenerateDataKey GenerateDataKeyWithoutPlaintext DescribeKey CreateGrant";
    let (key, kind) = match (&launch.volume.tuning.kms_key, &builder.input.findings.default_key) {
        (Some(key), _) => (key, "the KMS key"),
        (None, Some(key)) => (key, "the account's default KMS key for EBS"),
        (None, None) => return,
    };
    let region = builder.input.cluster.region();
    let (what, next) = match builder.input.findings.keys.get(key) {
        None | Some(KeyAccess::Allowed) => return,
        Some(KeyAccess::Unknown) => {
            let warning =
                format!("instance group {group}: it is not known whether {ROLE} may use {kind} {key}; if not, launches fail");
            return builder.plan.warnings.push(warning);
        }
        Some(KeyAccess::Missing) => {
            ("does not exist".to_owned(), format!("name one of these as volume.kms_key:  aws kms list-aliases --region {region}"))
        }
        Some(KeyAccess::Disabled(arn)) => (
            "is not enabled".to_owned(),
            format!(
                "enable it, or name another one; this shows its state:  aws kms describe-key --key-id {arn} --region {region}"
            ),
        ),
        Some(KeyAccess::Denied(arn, role)) => (
            format!("may not be used by {ROLE}, which launches the machines"),
            format!(
                "if the account has never had an Auto Scaling group, create that role first (`aws iam create-service-linked-role \
                 --aws-service-name autoscaling.amazonaws.com`); then allow it:  aws kms create-grant --key-id {arn} --region {region} \
                 --grantee-principal {role} --operations {OPERATIONS}"
            ),
        ),
    };
    let what = format!("instance group {group}: {kind} {key} {what}");
    match (&launch.image, &launch.volume.tuning.kms_key) {
        (Image::Ami(_), None) => {
            builder.plan.warnings.push(format!("{what}; launches fail unless its AMI is encrypted with another key; {next}"))
        }
        (Image::Ami(_) | Image::Alias(_), _) => builder.error(what, next),
    }
}
