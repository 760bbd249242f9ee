//! The load balancer of the API, and its target group.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Tags;
use crate::desired::balancer::HealthCheck;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadBalancer {
    /// Its ARN.
    pub id: String,
    pub name: String,
    pub internal: bool,
    #[serde(default, skip_serializing_if = "crate::cluster::is_default")]
    pub dual_stack: bool,
    /// Lower case; an alias names it together with its hosted zone.
    pub dns_name: String,
    pub dns_zone: String,
    /// Sorted, both.
    pub subnets: Vec<String>,
    pub security_groups: Vec<String>,
    /// The one at the API's port.
    pub listener: Option<Listener>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    pub id: String,
    /// The target group that it passes TCP to; `None`: it does something else.
    pub group: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetGroup {
    /// Its ARN.
    pub id: String,
    pub name: String,
    pub check: HealthCheck,
    pub attributes: BTreeMap<String, String>,
    /// Sorted; without those that are leaving.
    pub targets: Vec<Target>,
    pub tags: Tags,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub instance: String,
    /// Why it gets no connections, in AWS's words. Not stored: nobody sets it.
    #[serde(skip)]
    pub unwell: Option<String>,
}

impl LoadBalancer {
    pub fn leads_to(&self, group: &str) -> bool {
        self.listener.as_ref().is_some_and(|listener| listener.group.as_deref() == Some(group))
    }
}

/// The description of the network interfaces of the balancer with this ARN or, if it is a classic one, this name.
pub fn interfaces_of(balancer: &str) -> String {
    format!("ELB {}", balancer.rsplit(":loadbalancer/").next().unwrap_or_default())
}
