//! The words for things that every view shares.

use crate::desired::{Audience, ResourceId, Slot};
use crate::plan::{Action, ActionKind, Call, Verb, Work};
use crate::task::NodeTask;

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
        ResourceId::Leftover(kind, name) => format!("{} {name}", kind.words()),
    }
}

/// What an action works on: a resource, or a node.
pub fn subject(action: &Action) -> String {
    match &action.work {
        Work::Node { task: NodeTask::Init, slot, .. } => format!("cluster on {slot}"),
        Work::Node { task: NodeTask::InitEtcd | NodeTask::JoinEtcd, slot, .. } => format!("etcd on {slot}"),
        Work::Node { task, .. } if task.applies_addons() => "add-ons".into(),
        Work::Node { task: NodeTask::BootstrapData, .. } => "bootstrap data".into(),
        Work::Node { slot, .. } => format!("node {slot}"),
        Work::Calls(_) => resource(&action.resource),
    }
}

/// `creating`, `created`, `create`.
pub struct Tense {
    pub now: &'static str,
    pub done: &'static str,
    /// As in `cannot be created`.
    pub passive: &'static str,
}

pub fn tense(action: &Action) -> Tense {
    let of = |now, done, passive| Tense { now, done, passive };
    match (&action.work, action.verb) {
        (Work::Node { task: NodeTask::Prepare, .. }, _) => of("preparing", "prepared", "prepared"),
        (Work::Node { task: NodeTask::Init | NodeTask::InitEtcd | NodeTask::JoinEtcd, .. }, _) => {
            of("starting", "started", "started")
        }
        (Work::Node { task: NodeTask::JoinControlPlane | NodeTask::JoinWorker, .. }, _) => of("joining", "joined", "joined"),
        (Work::Node { task: NodeTask::Ready, .. }, _) => of("waiting for", "Ready", "seen Ready"),
        (Work::Node { task: NodeTask::Register, .. }, _) => of("registering", "registered", "registered"),
        (Work::Node { task: NodeTask::Label, .. }, _) => of("labelling", "labelled", "labelled"),
        (Work::Node { task: NodeTask::Authorize, .. }, _) => {
            of("updating SSH keys of", "updated SSH keys of", "given its SSH keys")
        }
        (Work::Calls(calls), _) if matches!(calls[..], [Call::Pause(_)]) => {
            of("waiting for clients of", "waited for clients of", "waited for")
        }
        (Work::Node { task: NodeTask::SignKubelet, .. }, _) => {
            of("signing the kubelet of", "signed the kubelet of", "given a signed kubelet")
        }
        (Work::Node { task: NodeTask::Adopt, .. }, _) => of("adopting", "adopted", "adopted"),
        (Work::Node { task: NodeTask::Migrate, .. }, _) => of("migrating", "migrated", "migrated"),
        (Work::Node { task: NodeTask::Unmanage, .. }, _) => of("leaving", "left", "left to kubeadm"),
        (Work::Node { task: NodeTask::Maintain, .. }, _) => of("maintaining", "maintained", "maintained"),
        (Work::Node { task: NodeTask::Configure, .. }, _) => of("configuring", "configured", "given its settings"),
        (Work::Node { task: NodeTask::Renew | NodeTask::Identify, .. }, _) => of("renewing", "renewed", "given new certificates"),
        (Work::Node { task: NodeTask::AcceptIssuer, .. }, _) => {
            of("adding the issuer to", "added the issuer to", "given the issuer")
        }
        (Work::Node { task: NodeTask::RotateCa, .. }, _) => of("rotating", "rotated", "given its CAs"),
        (Work::Node { task: NodeTask::PublishCa, .. }, _) => of("publishing", "published", "asked to publish the CAs"),
        (Work::Node { task: NodeTask::Rekey, .. }, _) => of("rekeying", "rekeyed", "given its encryption keys"),
        (Work::Node { task: NodeTask::Encrypt, .. }, _) => {
            of("encrypting Secrets on", "encrypted Secrets on", "used to encrypt Secrets")
        }
        (Work::Node { task: NodeTask::Network, .. }, _) => {
            of("updating the pod network from", "updated the pod network from", "used to update the pod network")
        }
        (Work::Node { task: NodeTask::Addons | NodeTask::AllAddons, .. }, _) => of("applying", "applied", "applied"),
        (Work::Node { task: NodeTask::BootstrapData, .. }, _) => of("storing", "stored", "stored"),
        (Work::Calls(calls), _) if matches!(calls[..], [Call::AwaitGroup { .. }]) => of("waiting for", "waited for", "filled"),
        (Work::Calls(_), _) if action.id == ActionKind::Detach.of(&action.resource) => of("detaching", "detached", "detached"),
        (Work::Node { task: NodeTask::Drain, .. }, _) => of("draining", "drained", "drained"),
        (Work::Node { task: NodeTask::Forget, .. }, _) => of("forgetting", "forgot", "forgotten"),
        (Work::Node { task: NodeTask::Cordon, .. }, _) => of("cordoning", "cordoned", "cordoned"),
        (Work::Node { task: NodeTask::Uncordon, .. }, _) => of("uncordoning", "uncordoned", "uncordoned"),
        (Work::Node { task: NodeTask::Evict, .. }, _) => of("draining", "drained", "drained"),
        (Work::Node { task: NodeTask::DeletePods, .. }, _) => of("deleting pods of", "deleted pods of", "cleared of its pods"),
        (Work::Node { task: NodeTask::Snapshot, .. }, _) => {
            of("saving etcd before", "saved etcd before", "preceded by a snapshot")
        }
        (Work::Node { task: NodeTask::MoveLeader, .. }, _) => {
            of("moving etcd leader from", "moved etcd leader from", "relieved of the leadership")
        }
        (Work::Node { task: NodeTask::RemoveMember, .. }, _) => {
            of("removing member of", "removed member of", "removed from etcd")
        }
        (Work::Node { task: NodeTask::Fetch, .. }, _) => {
            of("fetching packages for", "fetched packages for", "given its packages")
        }
        (Work::Node { task: NodeTask::PatchEtcd, .. }, _) => of("patching etcd of", "patched etcd of", "given a newer etcd"),
        (Work::Node { task: NodeTask::Upgrade | NodeTask::UpgradeFirst, .. }, _) => of("upgrading", "upgraded", "upgraded"),
        (Work::Node { task: NodeTask::Point | NodeTask::Divert, .. }, _) => {
            of("pointing", "pointed", "given its peers' addresses")
        }
        (Work::Node { task: NodeTask::Registries, .. }, _) => {
            of("configuring registries on", "configured registries on", "given its registries")
        }
        (Work::Node { task: NodeTask::Login, .. }, _) => of("loading logins on", "loaded logins on", "given its logins"),
        (Work::Node { task: NodeTask::Customize, .. }, _) => of("customizing", "customized", "customized"),
        (Work::Node { task: NodeTask::BeforeLeave, .. }, _) => {
            of("running scripts on", "ran scripts on", "given its last scripts")
        }
        (Work::Node { task: NodeTask::VirtualIp, .. }, _) => {
            of("configuring keepalived on", "configured keepalived on", "given its virtual IP settings")
        }
        (Work::Node { task: NodeTask::ChangeRuntime, .. }, _) => {
            of("changing the runtime of", "changed the runtime of", "moved to another runtime")
        }
        (Work::Node { task: NodeTask::Refresh, .. }, _) => of("refreshing", "refreshed", "refreshed"),
        (Work::Node { task: NodeTask::Reset, .. }, _) => of("resetting", "reset", "reset"),
        (Work::Calls(calls), Verb::Create) if *calls == [Call::Complete] => of("adding", "added", "added"),
        (Work::Calls(calls), _) if *calls == [Call::Retire] => of("retiring", "retired", "retired"),
        (Work::Calls(calls), _) if *calls == [Call::Release] => of("releasing", "released", "released"),
        (Work::Calls(_), Verb::Create) => of("creating", "created", "created"),
        (Work::Calls(_), Verb::Update | Verb::Node) => of("changing", "changed", "changed"),
        (Work::Calls(_), Verb::Delete) if action.empties_group() => of("emptying", "emptied", "emptied"),
        (Work::Calls(_), Verb::Delete) => of("deleting", "deleted", "deleted"),
    }
}
