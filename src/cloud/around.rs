//! Lists everything in a VPC, to find what blocks its deletion.

use crate::cloud::optional::{or_poorer, together};
use crate::cloud::{Cloud, CloudError, Scope};
use crate::observed::{Around, GuestKind};

/// Everything in a VPC, whoever made it; and what nobody knows because a policy refuses a listing.
pub async fn around(cloud: &dyn Cloud, vpc: &str, cluster: &str) -> Result<(Around, Option<String>), CloudError> {
    let scope = Scope::Vpc(vpc.to_owned());
    let guests = GuestKind::ALL.map(|kind| async move { or_poorer(cloud.guests(kind, vpc).await) });
    let ((interfaces, unknown), security_groups, subnets, route_tables, guests) = futures::try_join!(
        async { or_poorer(cloud.network_interfaces(vpc).await) },
        cloud.security_groups(&scope),
        cloud.subnets(&scope),
        cloud.route_tables(&scope),
        futures::future::try_join_all(guests),
    )?;
    let (guests, more): (Vec<_>, Vec<_>) = guests.into_iter().unzip();
    let unknown: Vec<String> = unknown.into_iter().chain(more.into_iter().flatten()).collect();
    let around = Around { interfaces, security_groups, subnets, route_tables, guests: guests.concat() };
    Ok((around.without_balancer_of(cluster), together(&unknown)))
}
