//! Changes of the API's load balancer and of its target group.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Ref, Tags};
use crate::cluster::{Scheme, is_default};
use crate::desired::balancer::HealthCheck;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Elb {
    /// One that is made without a security group can never get one.
    CreateBalancer {
        name: String,
        scheme: Scheme,
        #[serde(default, skip_serializing_if = "is_default")]
        dual_stack: bool,
        subnets: Vec<Ref>,
        security_group: Ref,
        tags: Tags,
    },
    /// Its listeners go with it.
    DeleteBalancer(Ref),
    SetSubnets {
        balancer: Ref,
        subnets: Vec<Ref>,
    },
    SetSecurityGroup {
        balancer: Ref,
        security_group: Ref,
    },
    SetDualStack {
        balancer: Ref,
        dual_stack: bool,
    },
    /// TCP, at the API's port.
    CreateListener {
        balancer: Ref,
        group: Ref,
    },
    DeleteListener(String),
    /// For instances, at the API's port.
    CreateGroup {
        name: String,
        vpc: Ref,
        check: HealthCheck,
        tags: Tags,
    },
    DeleteGroup(Ref),
    SetCheck {
        group: Ref,
        check: HealthCheck,
    },
    SetAttributes {
        group: Ref,
        attributes: BTreeMap<String, String>,
    },
    /// The instances must run.
    Register {
        group: Ref,
        instances: Vec<Ref>,
    },
    Deregister {
        group: Ref,
        instance: String,
    },
    Tag {
        resource: Ref,
        tags: Tags,
    },
    Untag {
        resource: Ref,
        keys: Vec<String>,
    },
}

impl Elb {
    pub(super) fn action(&self) -> &'static str {
        match self {
            Self::CreateBalancer { .. } => "CreateLoadBalancer",
            Self::DeleteBalancer(_) => "DeleteLoadBalancer",
            Self::SetSubnets { .. } => "SetSubnets",
            Self::SetSecurityGroup { .. } => "SetSecurityGroups",
            Self::SetDualStack { .. } => "SetIpAddressType",
            Self::CreateListener { .. } => "CreateListener",
            Self::DeleteListener(_) => "DeleteListener",
            Self::CreateGroup { .. } => "CreateTargetGroup",
            Self::DeleteGroup(_) => "DeleteTargetGroup",
            Self::SetCheck { .. } => "ModifyTargetGroup",
            Self::SetAttributes { .. } => "ModifyTargetGroupAttributes",
            Self::Register { .. } => "RegisterTargets",
            Self::Deregister { .. } => "DeregisterTargets",
            Self::Tag { .. } => "AddTags",
            Self::Untag { .. } => "RemoveTags",
        }
    }

    pub(super) fn refs_mut(&mut self) -> Vec<&mut Ref> {
        match self {
            Self::DeleteListener(_) => vec![],
            Self::DeleteBalancer(one)
            | Self::DeleteGroup(one)
            | Self::SetDualStack { balancer: one, .. }
            | Self::CreateGroup { vpc: one, .. }
            | Self::SetCheck { group: one, .. }
            | Self::SetAttributes { group: one, .. }
            | Self::Deregister { group: one, .. }
            | Self::Tag { resource: one, .. }
            | Self::Untag { resource: one, .. } => vec![one],
            Self::SetSecurityGroup { balancer, security_group: other } | Self::CreateListener { balancer, group: other } => {
                vec![balancer, other]
            }
            Self::CreateBalancer { security_group: one, subnets: many, .. }
            | Self::SetSubnets { balancer: one, subnets: many }
            | Self::Register { group: one, instances: many } => std::iter::once(one).chain(many).collect(),
        }
    }
}
