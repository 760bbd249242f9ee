//! Reads the roles of pods and the OIDC providers that a cluster wants or had, by their names. Without a state IAM is listed.

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt, stream};

use crate::cloud::optional::if_allowed;
use crate::cloud::{CloudError, CloudReader};
use crate::cluster::pod_roles::Issuer;
use crate::desired::pod_roles::{arns, list_accounts, name, provider_arn};
use crate::desired::{ResourceId, tags};
use crate::observed::{IamRole, OidcProvider};
use crate::recorded::State;

pub(super) async fn roles_and_providers(
    cloud: &dyn CloudReader,
    cluster: &str,
    state: Option<&State>,
) -> Result<(Vec<IamRole>, Vec<OidcProvider>), CloudError> {
    let Some(state) = state.filter(|state| !state.model.is_unknown()) else {
        return futures::try_join!(find_roles(cloud, cluster), find_providers(cloud, cluster));
    };
    let iam = &state.model.iam;
    let wanted = list_accounts(&state.model).into_iter().map(ResourceId::PodRole);
    let wanted = wanted.chain(iam.issuer.iter().map(|issuer| ResourceId::OidcProvider(issuer.0.clone())));
    let wanted = wanted.chain(state.issuers.iter().cloned().map(ResourceId::OidcProvider));
    let had = state.resources.keys().filter(|one| matches!(one, ResourceId::PodRole(_) | ResourceId::OidcProvider(_)));
    let (mut names, mut providers) = (vec![], vec![]);
    for resource in wanted.chain(had.cloned()).collect::<BTreeSet<_>>() {
        match resource {
            ResourceId::PodRole(account) => names.push(name(&state.cluster, &state.region, &account)),
            ResourceId::OidcProvider(url) => {
                let issuer = Issuer(url);
                let Some(found) = cloud.provider(&provider_arn(&arns(&state.partition, &state.account), &issuer)).await? else {
                    continue;
                };
                let read = async |document| match cloud.issuer_document(&issuer, document).await {
                    Err(error) if error.is_missing_bucket() => Ok(None),
                    answer => answer,
                };
                let (discovery, keys) = (read(Issuer::DISCOVERY).await?, read(Issuer::KEYS).await?);
                providers.push(OidcProvider { discovery, has_keys: keys.is_some(), ..found });
            }
            _ => {}
        }
    }
    let roles: Vec<_> = stream::iter(names).map(|name| async move { cloud.role(&name).await }).buffered(8).try_collect().await?;
    Ok((roles.into_iter().flatten().collect(), providers))
}

/// IAM is global, and another region may have a cluster of this name. The digest in a role's name tells them apart.
async fn find_roles(cloud: &dyn CloudReader, cluster: &str) -> Result<Vec<IamRole>, CloudError> {
    let mut names = if_allowed(cloud.role_names().await)?.unwrap_or_default();
    names.retain(|name| name.contains(&format!(".{cluster:.20}-")));
    let each = stream::iter(names).map(|name| async move { if_allowed(cloud.role(&name).await) });
    let roles: Vec<_> = each.buffered(8).try_collect().await?;
    let is_own = |role: &IamRole| match role.tags.get(tags::RESOURCE).and_then(|text| text.parse().ok()) {
        Some(ResourceId::PodRole(account)) => role.name == name(cluster, &cloud.region(), &account),
        _ => false,
    };
    Ok(roles.into_iter().flatten().flatten().filter(is_own).collect())
}

/// The URL of an issuer's bucket has the region of its cluster. A policy for one provider shows no other one.
async fn find_providers(cloud: &dyn CloudReader, cluster: &str) -> Result<Vec<OidcProvider>, CloudError> {
    let mut arns = if_allowed(cloud.provider_arns().await)?.unwrap_or_default();
    let of_region = format!(".s3.{}.", cloud.region());
    arns.retain(|arn| arn.contains(&of_region) || !arn.contains(".amazonaws.com"));
    let each = stream::iter(arns).map(|arn| async move { if_allowed(cloud.provider(&arn).await) });
    let providers: Vec<_> = each.buffered(8).try_collect().await?;
    let is_own = |provider: &OidcProvider| {
        provider.tags.get(tags::CLUSTER).is_some_and(|name| name == cluster)
            && provider.tags.get(tags::RESOURCE).unwrap_or(&provider.id).contains(&of_region)
    };
    Ok(providers.into_iter().flatten().flatten().filter(is_own).collect())
}
