//! The hosted zone and the cluster's records in it.

use crate::cloud::{CloudError, CloudReader, ErrorClass};
use crate::observed::{HostedZone, RecordSet, meant};

pub(super) async fn list_zones_and_records(
    cloud: &dyn CloudReader,
    zone: &str,
    zone_id: Option<String>,
    cluster: &str,
) -> Result<(Vec<HostedZone>, Vec<RecordSet>), CloudError> {
    let zones = if zone.is_empty() { vec![] } else { cloud.hosted_zones(zone).await? };
    // Where nobody knows which one is meant none is read: a policy for one of them does not show the others.
    let records = match zone_id.or_else(|| meant(&zones).map(|zone| zone.id.clone())) {
        Some(id) => match cloud.records(&id, cluster).await {
            // The zone itself may be gone; then so are its records.
            Err(error) if error.class == ErrorClass::NotFound => vec![],
            answer => answer?,
        },
        None => vec![],
    };
    Ok((zones, records))
}
