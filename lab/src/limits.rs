//! `lab limits`: what the account may run.

use anyhow::Result;
use clap::Args;
use hyper::Method;
use serde::Serialize;

use crate::http::{self, CONTROL};
use crate::state::Lab;

#[derive(Args, Serialize)]
pub struct Limits {
    /// vCPUs of running machines, as the quota "Running On-Demand Standard instances" counts them; a new account has 5
    #[arg(long, value_name = "NUMBER")]
    vcpus: Option<u32>,
    /// The account is on AWS's free plan, which has few machine types
    #[arg(long)]
    free_plan: bool,
    /// The quota of Spot vCPUs; it is reported, and not enforced
    #[arg(long, value_name = "NUMBER")]
    spot_vcpus: Option<u32>,
    /// The quota of Elastic IPs; it is reported, and not enforced
    #[arg(long, value_name = "NUMBER")]
    elastic_ips: Option<u32>,
    /// The quota of VPCs; it is reported, and not enforced
    #[arg(long, value_name = "NUMBER")]
    vpcs: Option<u32>,
    /// The mode of VPC Block Public Access; it is reported, and not enforced
    #[arg(long, value_parser = ["block-ingress", "block-bidirectional"])]
    block_public_access: Option<String>,
}

pub fn run(lab: &Lab, limits: &Limits) -> Result<()> {
    lab.enter_hub()?;
    http::block_on(http::json(CONTROL, Method::PUT, "/limits", &serde_json::to_value(limits)?))?;
    Ok(())
}
