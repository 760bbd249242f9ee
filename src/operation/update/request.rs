//! The arguments of an update.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::KubernetesVersion;
use crate::operation::update::saved::SavedPlan;
use crate::plan::aws::images::newer::Images;
use crate::recorded::{Deleting, PinnedImage, Replacing, State};
use crate::run::opened::Target;
use crate::run::{OperationError, SpecFile};

/// What is asked for.
#[derive(Clone, Debug, Default)]
pub struct UpdateRequest {
    /// `None`: the cluster of the file, or the only one of the store.
    pub name: Option<String>,
    /// A spec to register as the next revision; `None`: the registered one.
    pub spec: Option<SpecFile>,
    /// The stored revision that `spec` is an edit of. It must still be the current one.
    pub edited: Option<u32>,
    /// The cluster must be new, or its creation unfinished.
    pub create: bool,
    /// The plan must come out as this one.
    pub saved: Option<Arc<SavedPlan>>,
    /// The plan must stay within this one.
    pub reviewed: Option<Arc<crate::operation::reconcile::Review>>,
    /// What aliases such as `debian-12` stand for.
    pub images: Images,
    /// Launch instances again that AWS terminated before they ran: the cause is fixed.
    pub retry: bool,
    /// Bring the pod network to the release that a new cluster gets.
    pub new_network: bool,
    /// Apply every add-on, changed or not.
    pub all_addons: bool,
    /// The desired capacity that the Auto Scaling group of this instance group is to get.
    pub capacity: Option<(String, u32)>,
    /// The hosts that have etcd's data are gone for good.
    pub abandon: bool,
    /// What a lost etcd is to start from, in place of its most recent data. The planner fills in a list of volumes.
    pub etcd_source: Option<crate::recorded::EtcdSource>,
    /// As [`crate::plan::Options::left_out`].
    pub left_out: Vec<crate::desired::ResourceId>,
    /// The drains of removed machines wait for no workload and no script, and no check stops a new cluster.
    pub force: bool,
    pub staging: Option<Staging>,
    /// The CAs that a new cluster gets in the place of generated ones.
    pub own_cas: Option<crate::pki::OwnCas>,
}

impl UpdateRequest {
    pub(crate) fn target(&self) -> Target<'_> {
        Target { name: self.name.as_deref(), spec: self.spec.as_ref(), create: self.create }
    }
}

/// What an update, an upgrade or a roll knows of the `reconcile` whose stage it is.
#[derive(Clone, Debug)]
pub struct Staging {
    /// The version in the file.
    pub kubernetes: KubernetesVersion,
    /// It is only planned, so a secret may be missing from the environment.
    pub defers_variables: bool,
    /// It must still hold once the stage has the lock.
    pub premise: Option<Premise>,
}

/// The part of the state that decides what a stage does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Premise {
    revision: u32,
    images: BTreeMap<String, PinnedImage>,
    trust: Option<String>,
    replacing: Replacing,
    deleting: Option<Deleting>,
}

impl Premise {
    pub(crate) fn of(state: &State) -> Self {
        let State { revision, images, trust, replacing, deleting, .. } = state;
        let (images, trust, replacing, deleting) = (images.clone(), trust.clone(), replacing.clone(), deleting.clone());
        Self { revision: *revision, images, trust, replacing, deleting }
    }
}

/// Another run may have had the lock since a stage was chosen, with `--lock-wait` for minutes.
pub(crate) fn refuse_overtaken(staging: Option<&Staging>, state: &State) -> Result<(), OperationError> {
    match staging.and_then(|staging| staging.premise.as_ref()) {
        Some(premise) if *premise != Premise::of(state) => Err(OperationError::Overtaken),
        _ => Ok(()),
    }
}
