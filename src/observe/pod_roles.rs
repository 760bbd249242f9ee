//! Reads the roles of pods and the OIDC providers that a cluster wants or had, by their names.

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt, stream};

use crate::cloud::{Cloud, CloudError};
use crate::cluster::pod_roles::Issuer;
use crate::desired::ResourceId;
use crate::desired::pod_roles::{arns, name, provider_arn};
use crate::observed::{IamRole, OidcProvider};
use crate::recorded::State;

pub(super) async fn roles_and_providers(
    cloud: &dyn Cloud,
    state: Option<&State>,
) -> Result<(Vec<IamRole>, Vec<OidcProvider>), CloudError> {
    let Some(state) = state else { return Ok(Default::default()) };
    let iam = &state.model.iam;
    let wanted = iam.pod_roles.iter().map(|role| ResourceId::PodRole(role.account.clone()));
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
                let read = async |document| cloud.public_object(issuer.bucket(), &issuer.key(document)).await;
                let (discovery, keys) = (read(Issuer::DISCOVERY).await?, read(Issuer::KEYS).await?);
                providers.push(OidcProvider { discovery, has_keys: keys.is_some(), ..found });
            }
            _ => {}
        }
    }
    let roles: Vec<_> = stream::iter(names).map(|name| async move { cloud.role(&name).await }).buffered(8).try_collect().await?;
    Ok((roles.into_iter().flatten().collect(), providers))
}
