//! What `create cluster` looks up in the account when flags leave it open.

use ipnet::Ipv4Net;

use crate::cloud::optional::if_allowed;
use crate::cloud::{Cloud, CloudError, ErrorClass, Scope};
use crate::desired::boundary;
use crate::diagnostic::Diagnostic;
use crate::observed::AccountPlan;
use crate::plan::aws::new_subnets::free_range;
use crate::run::{Env, OperationError};

/// Unknown without credentials, since a spec that is only printed needs none.
pub async fn account_plan(env: &Env, region: Option<&str>) -> AccountPlan {
    match env.account_in(region.map(str::to_owned)).await {
        Ok((cloud, _)) => cloud.account_plan().await.unwrap_or_default(),
        Err(_) => AccountPlan::Unknown,
    }
}

/// The first zones of the configured region that offer the instance type.
pub async fn zones(env: &Env, count: usize, machine_type: &str) -> Result<Vec<String>, OperationError> {
    let (cloud, _) = env.account_in(None).await?;
    let (mut zones, types) = (cloud.zones().await?, cloud.machine_types(&[machine_type.into()]).await?);
    let region = cloud.region();
    zones.retain(|zone| zone.len() == region.len() + 1 && types.iter().all(|offered| offered.zones.contains(zone)));
    zones.sort();
    zones.truncate(count);
    Ok(zones)
}

/// The hosted zone with the longest name that the cluster's name is in: its name, or its id if several have that name.
pub async fn hosted_zone(env: &Env, region: &str, cluster: &str, private: bool) -> Result<Option<String>, OperationError> {
    let (cloud, _) = env.account_in(Some(region.to_owned())).await?;
    Ok(find_hosted_zone(cloud.as_ref(), cluster, private).await?)
}

pub(crate) async fn find_hosted_zone(cloud: &dyn Cloud, cluster: &str, private: bool) -> Result<Option<String>, CloudError> {
    let suffixes = std::iter::successors(Some(cluster), |name| name.split_once('.').map(|(_, rest)| rest));
    for suffix in suffixes.filter(|suffix| suffix.contains('.')) {
        let zones = match cloud.hosted_zones(suffix).await {
            // Whoever may not use Route 53 needs no zone.
            Err(error) if error.class == ErrorClass::Denied => return Ok(None),
            zones => zones?,
        };
        let fitting: Vec<_> = zones.iter().filter(|zone| zone.private == private).collect();
        match fitting.as_slice() {
            [] => {}
            [only] if zones.len() > 1 => return Ok(Some(only.id.clone())),
            // Of several, the plan asks which one is meant.
            _ => return Ok(Some(suffix.to_owned())),
        }
    }
    Ok(None)
}

/// The range of a VPC, and a free part of it if that is needed.
pub async fn vpc(env: &Env, region: &str, id: &str, needs_range: bool) -> Result<(Ipv4Net, Option<Ipv4Net>), OperationError> {
    let (cloud, _) = env.account_in(Some(region.to_owned())).await?;
    let scope = Scope::Vpc(id.to_owned());
    let refuse = |what: String, next: String| OperationError::Refused(vec![Diagnostic::new(what).next(next)]);
    let Some(vpc) = cloud.vpcs(&scope).await?.pop() else {
        return Err(refuse(format!("there is no VPC {id} in {region}"), format!("aws ec2 describe-vpcs --region {region}")));
    };
    if !needs_range {
        return Ok((vpc.cidr, None));
    }
    let taken: Vec<Ipv4Net> = cloud.subnets(&scope).await?.iter().map(|subnet| subnet.cidr).collect();
    let free = free_range(vpc.cidr, &taken)
        .ok_or_else(|| refuse(format!("{id} has no free /24"), "name existing subnets with --subnets".into()))?;
    Ok((vpc.cidr, Some(free)))
}

/// The ARN of the boundary that `export iam-policy` prints; `None`: it does not exist, or the credentials may not see it.
pub async fn permissions_boundary(env: &Env, region: &str, cluster: &str) -> Result<Option<String>, OperationError> {
    let (cloud, account) = env.account_in(Some(region.to_owned())).await?;
    let arn = boundary::arn(cluster, &account.partition, &account.id);
    let exists = if_allowed(cloud.has_policy(&arn).await)?;
    Ok((exists == Some(true)).then_some(arn))
}
