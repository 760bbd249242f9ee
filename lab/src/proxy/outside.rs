//! Stand-ins for services that moto lacks: checkip.amazonaws.com, the account's plan, Service Quotas, VPC Block Public Access,
//! and the Price List Query API with a few prices of us-east-1.
//!
//! They are not calls to the account, so they are neither logged nor given faults.

use hyper::StatusCode;
use hyper::http::request::Parts;
use serde_json::{Value, json};

use crate::http::{self, Answer};
use crate::hub::OPERATOR;

pub const CHECKIP: &str = "/-/checkip";

/// Service, a filter that the product needs, usage type, USD.
const PRICES: [(&str, &str, &str, &str); 10] = [
    ("AmazonEC2", "m5.large", "BoxUsage:m5.large", "0.096"),
    ("AmazonEC2", "t3.micro", "BoxUsage:t3.micro", "0.0104"),
    ("AmazonEC2", "t3.small", "BoxUsage:t3.small", "0.0208"),
    ("AmazonEC2", "t3.medium", "BoxUsage:t3.medium", "0.0416"),
    ("AmazonEC2", "t3.large", "BoxUsage:t3.large", "0.0832"),
    ("AmazonEC2", "t3.xlarge", "BoxUsage:t3.xlarge", "0.1664"),
    ("AmazonEC2", "gp3", "EBS:VolumeUsage.gp3", "0.08"),
    ("AmazonEC2", "NAT Gateway", "NatGateway-Hours", "0.045"),
    ("AmazonVPC", "us-east-1", "USE1-PublicIPv4:InUseAddress", "0.005"),
    ("AWSELB", "Load Balancer-Network", "LoadBalancerUsage", "0.0225"),
];

pub fn answer(parts: &Parts, body: &[u8], limits: &Value) -> Option<Answer> {
    if parts.uri.path() == CHECKIP {
        return Some(http::answer(StatusCode::OK, "text/plain", format!("{OPERATOR}\n")));
    }
    const BLOCK: &str = "DescribeVpcBlockPublicAccessOptions";
    if body.starts_with(format!("Action={BLOCK}").as_bytes()) {
        let mode = format!(
            "<internetGatewayBlockMode>{}</internetGatewayBlockMode>",
            limits["block_public_access"].as_str().unwrap_or("off")
        );
        let text =
            format!("<{BLOCK}Response><vpcBlockPublicAccessOptions>{mode}</vpcBlockPublicAccessOptions></{BLOCK}Response>");
        return Some(http::answer(StatusCode::OK, "text/xml", text));
    }
    let target = parts.headers.get("x-amz-target")?;
    if target == "ServiceQuotasV20190624.GetServiceQuota" {
        let key = match serde_json::from_slice::<Value>(body).ok()?["QuotaCode"].as_str()? {
            "L-1216C47A" => "vcpus",
            "L-34B43A08" => "spot_vcpus",
            "L-0263D0A3" => "elastic_ips",
            "L-F678F1CE" => "vpcs",
            _ => "",
        };
        let quota = json!({"Quota": {"Value": limits[key].as_f64().unwrap_or(100_000.0)}});
        return Some(http::answer(StatusCode::OK, "application/x-amz-json-1.1", quota.to_string()));
    }
    if target == "AWSFreeTierService.GetAccountPlanState" {
        let plan = if limits["free_plan"] == true { "FREE" } else { "PAID" };
        let state = json!({"accountId": "123456789012", "accountPlanType": plan, "accountPlanStatus": "ACTIVE"});
        return Some(http::answer(StatusCode::OK, "application/x-amz-json-1.0", state.to_string()));
    }
    if target != "AWSPriceListService.GetProducts" {
        return None;
    }
    let asked: Value = serde_json::from_slice(body).ok()?;
    let has =
        |value: &str| asked["Filters"].as_array().is_some_and(|filters| filters.iter().any(|filter| filter["Value"] == value));
    let fitting =
        PRICES.iter().filter(|(service, filter, ..)| asked["ServiceCode"] == *service && has(filter) && has("us-east-1"));
    let products = fitting.map(|(.., usage, usd)| {
        let terms = json!({"OnDemand": {"SKU.TERM": {"priceDimensions": {"SKU.TERM.RATE": {"pricePerUnit": {"USD": usd}}}}}});
        json!({"product": {"attributes": {"usagetype": usage}}, "terms": terms}).to_string()
    });
    let list = json!({"FormatVersion": "aws_v1", "PriceList": products.collect::<Vec<_>>()});
    Some(http::answer(StatusCode::OK, "application/x-amz-json-1.1", list.to_string()))
}
