//! Finds the hosted zones of external-dns's domains.

use std::collections::{BTreeMap, BTreeSet};

use crate::cloud::{CloudError, CloudReader};
use crate::desired::dns::is_within;

/// By the id of each hosted zone, its names that are in these domains. None of them is below another.
pub async fn find_zones(
    cloud: &dyn CloudReader,
    domains: &BTreeSet<String>,
) -> Result<BTreeMap<String, Vec<String>>, CloudError> {
    if domains.is_empty() {
        return Ok(BTreeMap::new());
    }
    let is_outermost = |domain: &&String| domains.iter().all(|other| other == *domain || !is_within(domain, other));
    let list_names = |zone: String| {
        if domains.iter().any(|domain| is_within(&zone, domain)) {
            return vec![zone];
        }
        domains.iter().filter(is_outermost).filter(|domain| is_within(domain, &zone)).cloned().collect()
    };
    Ok(cloud.hosted_zone_names().await?.into_iter().map(|(id, zone)| (id, list_names(zone))).collect())
}

/// Asks only about domains that external-dns has not had before.
pub async fn warn_of_missing_zones(
    cloud: &dyn CloudReader,
    wanted: &[String],
    had: &BTreeSet<String>,
) -> Result<Vec<String>, CloudError> {
    let mut new: Vec<&String> = wanted.iter().filter(|domain| !had.contains(*domain)).collect();
    if !new.is_empty() {
        let zones = cloud.hosted_zone_names().await?;
        new.retain(|domain| !zones.values().any(|zone| is_within(domain, zone) || is_within(zone, domain)));
    }
    Ok(new
        .iter()
        .map(|domain| format!("the account has no hosted zone for {domain}, so external-dns creates no records there"))
        .collect())
}
