//! The words for things that every view shares.

use crate::desired::{Audience, ResourceId, Slot};
use crate::plan::{Action, ActionKind, Call, Verb, Work};
use crate::task::{NodeTask, Tense};

/// `subnet us-east-1a`
pub fn resource(id: &ResourceId) -> String {
    match id {
        ResourceId::Vpc => "VPC".into(),
        ResourceId::InternetGateway => "internet gateway".into(),
        ResourceId::EgressOnlyGateway => "egress-only gateway".into(),
        ResourceId::Subnet(Audience::Machines, zone) => format!("subnet {zone}"),
        ResourceId::Subnet(Audience::Utility, zone) => format!("utility subnet {zone}"),
        ResourceId::NatAddress(zone) => format!("NAT address {zone}"),
        ResourceId::NatGateway(zone) => format!("NAT gateway {zone}"),
        ResourceId::PublicRouteTable => "route table public".into(),
        ResourceId::PrivateRouteTable(zone) => format!("route table {zone}"),
        ResourceId::SecurityGroup(role) => format!("security group {}", role.as_str()),
        ResourceId::DefaultSecurityGroup => "security group default".into(),
        ResourceId::KeyPair => "key pair".into(),
        ResourceId::Instance(slot) if Slot::is_host(slot) => format!("host {slot}"),
        ResourceId::Instance(slot) => format!("instance {slot}"),
        ResourceId::Records => "DNS records".into(),
        ResourceId::ExternalRecords(zone) => format!("DNS records in {zone}"),
        ResourceId::ZoneAssociation => "zone association".into(),
        ResourceId::LoadBalancer => "API load balancer".into(),
        ResourceId::TargetGroup => "API target group".into(),
        ResourceId::IamRole(role) => format!("IAM role {}", role.as_str()),
        ResourceId::InstanceProfile(role) => format!("instance profile {}", role.as_str()),
        ResourceId::PodRole(account) => format!("pod role {account}"),
        ResourceId::OidcProvider(_) => "OIDC provider".into(),
        ResourceId::ScalingGroup(group) => format!("Auto Scaling group {group}"),
        ResourceId::LaunchTemplate(name) => format!("launch template {name}"),
        ResourceId::Runner => "runner".into(),
        ResourceId::RunnerTemplate(name) => format!("launch template {name}"),
        ResourceId::Leftover(kind, name) => format!("{} {name}", kind.words()),
    }
}

/// What an action works on: a resource, or a node.
pub fn subject(action: &Action) -> String {
    match &action.work {
        Work::Node { task: NodeTask::Init, slot, .. } => format!("cluster on {slot}"),
        Work::Node { task: NodeTask::RestoreEtcd | NodeTask::InitEtcd | NodeTask::JoinEtcd, slot, .. } => {
            format!("etcd on {slot}")
        }
        Work::Node { task, .. } if task.applies_addons() => "add-ons".into(),
        Work::Node { task: NodeTask::BootstrapData, .. } => "bootstrap data".into(),
        Work::Node { slot, .. } => format!("node {slot}"),
        Work::Calls(_) => resource(&action.resource),
    }
}

pub fn tense(action: &Action) -> Tense {
    let of = |now, done, passive| Tense { now, done, passive };
    match (&action.work, action.verb) {
        (Work::Node { task, .. }, _) => task.describe().words,
        (Work::Calls(calls), _) if matches!(calls[..], [Call::Pause(_)]) => {
            of("waiting for clients of", "waited for clients of", "waited for")
        }
        (Work::Calls(calls), _) if matches!(calls[..], [Call::AwaitGroup { .. }]) => of("waiting for", "waited for", "filled"),
        (Work::Calls(_), _) if action.id == ActionKind::Detach.of(&action.resource) => of("detaching", "detached", "detached"),
        (Work::Calls(calls), Verb::Create) if *calls == [Call::Complete] => of("adding", "added", "added"),
        (Work::Calls(calls), _) if *calls == [Call::Retire] => of("retiring", "retired", "retired"),
        (Work::Calls(calls), _) if *calls == [Call::Release] => of("releasing", "released", "released"),
        (Work::Calls(_), Verb::Create) => of("creating", "created", "created"),
        (Work::Calls(_), Verb::Update | Verb::Node) => of("changing", "changed", "changed"),
        (Work::Calls(_), Verb::Delete) if action.empties_group() => of("emptying", "emptied", "emptied"),
        (Work::Calls(_), Verb::Delete) => of("deleting", "deleted", "deleted"),
    }
}
