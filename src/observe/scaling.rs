//! Reads Auto Scaling groups. A cluster that has none makes none of these calls.

use std::collections::BTreeMap;

use crate::cloud::optional::{if_allowed, or_poorer};
use crate::cloud::{CloudError, CloudReader, Scope};
use crate::cluster::Cluster;
use crate::desired::{ResourceId, tags};
use crate::observed::{Account, Instance, KeyAccess, LaunchTemplate, SERVICE_ROLE, ScalingGroup, failed_launch};
use crate::recorded::State;

/// Whether a cluster wants such groups, or still has one.
fn has_any(state: &State) -> bool {
    state.model.scales() || state.model.runner.is_some() || state.resources.keys().any(ResourceId::is_of_auto_scaling)
}

/// Without a state they are looked for by whoever may: who may not has made none.
pub(super) async fn groups_and_templates(
    cloud: &dyn CloudReader,
    scope: &Scope,
    state: Option<&State>,
) -> Result<(Vec<ScalingGroup>, Vec<LaunchTemplate>), CloudError> {
    let both = async { futures::try_join!(cloud.scaling_groups(scope), cloud.launch_templates(scope)) };
    match state.filter(|state| !state.model.is_unknown()) {
        None => Ok(if_allowed(both.await)?.unwrap_or_default()),
        Some(state) if has_any(state) => both.await,
        Some(_) => Ok(Default::default()),
    }
}

/// The groups of workers.
pub async fn groups(cloud: &dyn CloudReader, state: &State) -> Result<Vec<ScalingGroup>, CloudError> {
    Ok(list_runners_and_groups(cloud, state).await?.1)
}

/// The runner's group, and those of workers.
pub async fn list_runners_and_groups(
    cloud: &dyn CloudReader,
    state: &State,
) -> Result<(Vec<ScalingGroup>, Vec<ScalingGroup>), CloudError> {
    let all = if has_any(state) { cloud.scaling_groups(&Scope::Uid(state.uid.clone())).await? } else { vec![] };
    Ok(all.into_iter().partition(ScalingGroup::is_of_runner))
}

/// The live instances that such groups have launched, but for those that kubewright has taken over.
pub async fn instances(cloud: &dyn CloudReader, state: &State) -> Result<Vec<Instance>, CloudError> {
    if !has_any(state) && !state.model.is_unknown() {
        return Ok(vec![]);
    }
    let all = cloud.instances(&Scope::Tag(tags::SCALED_IN.into(), state.uid.clone())).await?;
    Ok(all.into_iter().filter(|one| one.is_live() && !one.tags.contains_key(tags::CLUSTER_UID)).collect())
}

/// Running members of these groups that lack a tag by which they are found, with their instance groups.
/// More members than one page holds are not checked, so that a plan's calls do not grow with them.
pub async fn find_untagged(
    cloud: &dyn CloudReader,
    state: &State,
    groups: &[ScalingGroup],
) -> Result<Vec<(String, Instance)>, CloudError> {
    const PAGE: usize = 1000;
    let members = groups.iter().flat_map(|group| group.members.iter().map(move |member| (member, group.instance_group())));
    let mut unseen =
        BTreeMap::from_iter(members.filter(|(member, _)| member.serves()).map(|(member, group)| (&member.id, group)));
    if unseen.len() > PAGE {
        return Ok(vec![]);
    }
    let is_tagged = |one: &Instance, group: &str| {
        one.tags.get(tags::SCALED_IN) == Some(&state.uid) && one.tags.get(tags::GROUP).is_some_and(|own| own == group)
    };
    let wider = state.resources.get(&ResourceId::Vpc).map_or(Scope::Region, |vpc| Scope::Vpc(vpc.id.clone()));
    let mut untagged = vec![];
    // The second listing is needed only if the first lacks a member.
    for scope in [Scope::Tag(tags::SCALED_IN.into(), state.uid.clone()), wider] {
        if unseen.is_empty() {
            break;
        }
        for instance in cloud.instances(&scope).await? {
            let Some(group) = unseen.remove(&instance.id) else { continue };
            untagged.extend((instance.runs() && !is_tagged(&instance, group)).then(|| (group.to_owned(), instance)));
        }
    }
    Ok(untagged)
}

/// The launch templates that others have made for such instances.
pub async fn their_templates(cloud: &dyn CloudReader, state: &State) -> Result<Vec<LaunchTemplate>, CloudError> {
    let scope = Scope::Tag(tags::SCALED_IN.into(), state.uid.clone());
    if state.model.is_unknown() {
        return Ok(if_allowed(cloud.launch_templates(&scope).await)?.unwrap_or_default());
    }
    if has_any(state) { cloud.launch_templates(&scope).await } else { Ok(vec![]) }
}

/// For each group that lacks machines and whose last launch has failed: the instance group, and AWS's words.
pub async fn failed_launches(cloud: &dyn CloudReader, groups: &[ScalingGroup]) -> Result<Vec<(String, String)>, CloudError> {
    let mut failed = vec![];
    for group in groups.iter().filter(|group| group.serving() < group.desired) {
        let why = failed_launch(&cloud.activities(&group.name).await?).map(|failed| failed.explained(&cloud.region()));
        failed.extend(why.map(|why| (group.instance_group().to_owned(), why)));
    }
    Ok(failed)
}

/// The role in each instance profile that such a group names.
pub async fn profile_roles(cloud: &dyn CloudReader, cluster: &Cluster) -> Result<BTreeMap<String, Option<String>>, CloudError> {
    let mut roles = BTreeMap::new();
    for name in cluster.scaled_profiles() {
        roles.insert(name.to_owned(), cloud.profile(name).await?.and_then(|profile| profile.role));
    }
    Ok(roles)
}

/// The account's customer managed default key for EBS, if such a group names no key; and a warning if that may not be asked.
pub async fn default_key(cloud: &dyn CloudReader, cluster: &Cluster) -> Result<(Option<String>, Option<String>), CloudError> {
    let is_used = cluster.scaled().any(|(_, launch, _)| launch.volume.tuning.kms_key.is_none());
    if is_used { or_poorer(cloud.default_ebs_key().await) } else { Ok((None, None)) }
}

/// Whether EC2 Auto Scaling may use each KMS key that the volumes of such groups get.
pub async fn keys(
    cloud: &dyn CloudReader,
    cluster: &Cluster,
    account: &Account,
    default: Option<&String>,
) -> Result<BTreeMap<String, KeyAccess>, CloudError> {
    let role = format!("arn:{}:iam::{}:{SERVICE_ROLE}", account.partition, account.id);
    let names = cluster.scaled().filter_map(|(_, launch, _)| launch.volume.tuning.kms_key.as_ref().or(default).cloned());
    let mut all: BTreeMap<String, KeyAccess> = names.map(|name| (name, KeyAccess::Unknown)).collect();
    for (name, access) in &mut all {
        if let Some(key) = if_allowed(cloud.kms_key(name).await)? {
            *access = key.map_or(KeyAccess::Missing, |key| key.access_of(&role));
        }
    }
    Ok(all)
}
