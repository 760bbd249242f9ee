//! What controllers in a cluster make, and what outlives its machines.

use super::{Tags, interfaces_of};
use crate::desired::Leftover;

/// A load balancer of either generation, or a target group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Balancer {
    pub kind: Leftover,
    /// Its ARN; a classic one has only its name.
    pub id: String,
    pub name: String,
    pub security_groups: Vec<String>,
    /// Ids of instances, or addresses. A balancer that is not classic has them in its target groups.
    pub targets: Vec<String>,
    /// Ids of the balancers that use a target group.
    pub balancers: Vec<String>,
    pub tags: Tags,
}

impl Balancer {
    /// The description of a balancer's network interfaces.
    pub fn interfaces(&self) -> String {
        interfaces_of(&self.id)
    }
}

/// Whether tags are those that the cloud controller or the AWS Load Balancer Controller gives for a cluster.
pub fn is_made_in(cluster: &str, tags: &Tags) -> bool {
    let says = |key: &str, value: &str| tags.get(key).is_some_and(|said| said == value);
    says(&crate::desired::tags::of_kubernetes(cluster), "owned") || says("elbv2.k8s.aws/cluster", cluster)
}

/// The volume of a claim, or a snapshot of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimed {
    pub kind: Leftover,
    pub id: String,
    pub size_gib: u32,
    pub tags: Tags,
}
