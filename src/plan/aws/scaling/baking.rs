//! The instance whose disk becomes a baked image. It has a slot beyond every count, so any update terminates one that is left.

use crate::change::{Change, Ref, RunInstance, TemplateRequest};
use crate::desired::scaling::FIRST_SLOT;
use crate::desired::{ResourceId, Slot, tags};
use crate::observed::{Instance, InstanceState};
use crate::plan::ActionKind;
use crate::plan::action::{Action, Call, Until, Verb};
use crate::plan::builder::{create, update};
use crate::recorded::State;

/// The tag with the name of the image that an instance is for.
const IMAGE: &str = "kubewright.io/image";

/// The tag of one that has finished its steps. The console of a stopped instance may be empty.
const FINISHED: &str = "kubewright.io/steps";

/// How far the instance of an earlier run has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It is for another image, or was stopped before its steps were finished.
    Unusable,
    Working,
    Finished,
}

pub fn progress(instance: &Instance, image: &str) -> Progress {
    match instance.state {
        _ if !instance.is_live() || instance.tags.get(IMAGE).is_none_or(|of| of != image) => Progress::Unusable,
        _ if instance.tags.contains_key(FINISHED) => Progress::Finished,
        InstanceState::Pending | InstanceState::Running => Progress::Working,
        _ => Progress::Unusable,
    }
}

pub fn resource(group: &str, zone: &str) -> ResourceId {
    ResourceId::Instance(Slot { group: group.to_owned(), zone: zone.to_owned(), n: FIRST_SLOT - 1 }.to_string())
}

/// An instance that is recorded already is only waited for.
pub fn launch(state: &State, resource: &ResourceId, name: &str, template: TemplateRequest, subnet: Ref) -> Action {
    let TemplateRequest { image, machine_type, security_groups, public_address, key_name, user_data, mut tags, .. } = template;
    tags.remove(tags::SCALED_IN);
    tags.insert(IMAGE.into(), name.to_owned());
    tags.extend([(tags::CLUSTER_UID.into(), state.uid.clone()), (tags::RESOURCE.into(), resource.to_string())]);
    let request = RunInstance {
        image,
        machine_type,
        subnet,
        security_groups,
        public_address,
        key_name,
        user_data,
        ipv6_address: template.ipv6_address,
        root_device: template.root_device,
        volume_gib: template.volume_gib,
        volume_kind: template.volume_kind,
        volume_tuning: template.volume_tuning,
        etcd_volume: None,
        instance_profile: Some(template.instance_profile),
        metadata_hop_limit: template.metadata_hop_limit,
        source_dest_check: true,
        runner_key: None,
        spot: false,
        tags,
    };
    let run = Call::Change(Change::RunInstance { token: String::new(), request: Box::new(request) });
    let mut calls = Vec::from_iter((!state.resources.contains_key(resource)).then_some(run));
    calls.push(Call::Wait(Until::InstanceRunning, Ref::Id(resource.clone())));
    create(resource.clone(), calls, vec![])
}

/// The image has the cluster's name and not its uid: it outlives the cluster.
pub fn capture(state: &State, resource: &ResourceId, name: &str) -> Action {
    let this = || Ref::Id(resource.clone());
    let mut tags = state.model.tags.clone();
    tags.insert(tags::CLUSTER.into(), state.cluster.clone());
    let calls = vec![
        Call::Change(Change::CreateTags { resource: this(), tags: [(FINISHED.into(), "finished".into())].into() }),
        Call::Change(Change::SetPower { instance: this(), running: false }),
        Call::Wait(Until::InstanceStopped, this()),
        Call::Change(Change::CreateImage { instance: this(), name: name.to_owned(), tags }),
    ];
    update(ActionKind::Stop, resource.clone(), calls, "its disk becomes an image".into())
}

pub fn terminate(resource: &ResourceId, id: &str) -> Action {
    let this = || Ref::Known(id.to_owned());
    let calls = vec![Call::Change(Change::TerminateInstance { instance: this() }), Call::Wait(Until::InstanceTerminated, this())];
    Action { verb: Verb::Delete, ..update(ActionKind::Delete, resource.clone(), calls, id.to_owned()) }
}
