//! List prices, from the Price List Query API. They only inform, so a failure is neither retried nor reported.

use std::time::Duration;

use aws_config::Region;
use aws_config::retry::RetryConfig;
use aws_sdk_pricing::Client;
use aws_sdk_pricing::types::{Filter, FilterType};
use serde_json::Value;

use super::connect::{Connection, timeouts};
use crate::cost::Item;

/// Its endpoint there has the prices of all regions of the partition `aws`.
const REGION: &str = "us-east-1";
const LIMIT: Duration = Duration::from_secs(5);
/// Pages of 100 products that are searched for one item.
const PAGES: usize = 3;

/// USD, in the order of the items.
pub async fn prices(connection: &Connection, items: &[Item]) -> Vec<Option<f64>> {
    let region = &connection.region;
    if region.starts_with("cn-") || region.matches('-').count() != 2 {
        return vec![None; items.len()];
    }
    let config = aws_sdk_pricing::config::Builder::from(&connection.sdk).region(Region::new(REGION));
    let client = Client::from_conf(config.retry_config(RetryConfig::disabled()).timeout_config(timeouts(LIMIT)).build());
    futures::future::join_all(items.iter().map(|item| price(&client, region, item))).await
}

async fn price(client: &Client, region: &str, item: &Item) -> Option<f64> {
    // Usage types begin with a code of the region.
    let (service, usage, terms): (&str, &str, Vec<(&str, &str)>) = match item {
        Item::Instance(kind) => {
            let plain =
                [("operatingSystem", "Linux"), ("tenancy", "Shared"), ("preInstalledSw", "NA"), ("capacitystatus", "Used")];
            (
                "AmazonEC2",
                "BoxUsage",
                plain.into_iter().chain([("instanceType", kind.as_str()), ("marketoption", "OnDemand")]).collect(),
            )
        }
        Item::Volume(kind) => ("AmazonEC2", "EBS:VolumeUsage", vec![("productFamily", "Storage"), ("volumeApiName", kind)]),
        Item::PublicAddress => ("AmazonVPC", "PublicIPv4:InUseAddress", vec![]),
        Item::NatGateway => ("AmazonEC2", "NatGateway-Hours", vec![("productFamily", "NAT Gateway")]),
        Item::LoadBalancer => ("AWSELB", "LoadBalancerUsage", vec![("productFamily", "Load Balancer-Network")]),
    };
    let filter =
        |(field, value): (&str, &str)| Filter::builder().r#type(FilterType::TermMatch).field(field).value(value).build().ok();
    let filters = terms.into_iter().chain([("regionCode", region)]).map(filter).collect();
    let mut pages = client.get_products().service_code(service).set_filters(filters).max_results(100).into_paginator().send();
    for _ in 0..PAGES {
        let page = pages
            .next()
            .await?
            .inspect_err(|error| tracing::info!("no price of {item}: {}", super::classify::causes(error)))
            .ok()?;
        if let Some(price) = page.price_list().iter().find_map(|product| on_demand(product, usage)) {
            return Some(price);
        }
    }
    None
}

/// The price of a product whose usage type is `[REGION-]USAGE[:.DETAIL]`. Outposts and Local Zones have longer prefixes.
fn on_demand(product: &str, usage: &str) -> Option<f64> {
    let product: Value = serde_json::from_str(product).ok()?;
    let (prefix, _) = product.pointer("/product/attributes/usagetype")?.as_str()?.split_once(usage)?;
    let first = |map: &Value| map.as_object()?.values().next().cloned();
    let dimension = first(first(product.pointer("/terms/OnDemand")?)?.get("priceDimensions")?)?;
    let is_plain = prefix.is_empty() || prefix.len() <= 5 && prefix.find('-') == Some(prefix.len() - 1) && prefix != "TS-";
    dimension
        .pointer("/pricePerUnit/USD")?
        .as_str()?
        .parse()
        .ok()
        .filter(|price: &f64| is_plain && price.is_finite() && *price > 0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plain_usage_type_of_a_region_counts() {
        let product = |usage: &str| {
            let terms = serde_json::json!({"OnDemand": {"A.B": {"priceDimensions": {"A.B.C": {"pricePerUnit": {"USD": "0.0450000000"}}}}}});
            serde_json::json!({"product": {"attributes": {"usagetype": usage}}, "terms": terms}).to_string()
        };
        for (usage, counts) in
            [("", true), ("EUN1-", true), ("EU-", true), ("EUN1-Outposts-", false), ("Regional", false), ("EUN1-Regional", false)]
        {
            assert_eq!(
                on_demand(&product(&format!("{usage}NatGateway-Hours")), "NatGateway-Hours"),
                counts.then_some(0.045),
                "{usage}"
            );
        }
        assert_eq!(on_demand("{", "NatGateway-Hours"), None);
    }
}
