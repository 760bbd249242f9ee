//! How kubewright logs in to each instance. An edit of the spec does not change the user and the key that a machine was launched with.

use serde::{Deserialize, Serialize};

use super::{Node, State};
use crate::cluster::{Cluster, InstanceGroup, Login, is_default};
use crate::desired::AppliedDigest;
use crate::desired::Slot;

/// The login of a machine that was there when the spec's login changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedLogin {
    #[serde(flatten)]
    pub login: Login,
    /// Its `authorized_keys` may differ from the spec.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pending: bool,
}

impl State {
    /// If an instance profile has another role now, the control-plane nodes count as not configured until they have been told.
    pub fn record_federation(&mut self, federation: Option<crate::cluster::Federation>) {
        let has_other_role = self.federation.as_ref().zip(federation.as_ref()).is_some_and(|(old, new)| {
            old.own_roles.iter().any(|(profile, was)| new.own_roles.get(profile).is_some_and(|is| is != was))
        });
        self.federation = federation;
        if !has_other_role {
            return;
        }
        let serves_api = |slot: &str| crate::desired::Slot::role(slot, &self.model).is_some_and(|role| role.serves_api());
        for told in self.nodes.iter_mut().filter(|(slot, _)| serves_api(slot)).filter_map(|(_, node)| node.settings.as_mut()) {
            told.live = AppliedDigest::Begun;
        }
    }

    /// Makes this the registered model, and keeps what is needed to reach the machines of the one before.
    pub fn register(&mut self, model: Cluster) {
        self.had_etcd_volumes |= model.etcd_volume.is_some();
        let before = self.with_leaving(&self.model);
        let keys_change = !self.model.has_keys_of(&model);
        for (slot, node) in &mut self.nodes {
            let Some(group) = Slot::read(slot, before.region()).and_then(|slot| before.group(&slot.group)) else { continue };
            let user_changes = model.group(&group.name).is_none_or(|now| model.login_user(now) != before.login_user(group));
            if keys_change || user_changes {
                let recorded = node.login.get_or_insert_with(|| RecordedLogin { login: before.login(group), pending: false });
                recorded.pending |= keys_change;
                recorded.login.add(model.ssh.key());
            }
        }
        self.former_groups = before.groups.into_iter().filter(|group| model.group(&group.name).is_none()).collect();
        self.model = model;
        self.forget_empty_groups();
    }

    /// If the key is another one, no machine counts as having the spec's keys until it has been told.
    pub fn set_runner_key(&mut self, key: Option<String>) {
        if self.runner_key == key {
            return;
        }
        self.runner_key = key;
        let known = self.with_leaving(&self.model);
        for (slot, node) in &mut self.nodes {
            let Some(group) = Slot::read(slot, known.region()).and_then(|slot| known.group(&slot.group)) else { continue };
            node.login.get_or_insert_with(|| RecordedLogin { login: known.login(group), pending: false }).pending = true;
        }
    }

    /// Forgets the groups that have left the spec and have no machine any more.
    pub fn forget_empty_groups(&mut self) {
        let has_machine =
            |name: &str| self.nodes.keys().filter_map(|slot| Slot::read(slot, &self.region)).any(|slot| slot.group == name);
        let scales = |name: &str| self.resources.contains_key(&crate::desired::ResourceId::ScalingGroup(name.to_owned()));
        self.former_groups =
            self.former_groups.iter().filter(|group| has_machine(&group.name) || scales(&group.name)).cloned().collect();
    }

    /// The login that a machine is known to have.
    pub fn login(&self, node: Option<&Node>, group: &InstanceGroup) -> Login {
        let recorded = node.and_then(|node| node.login.as_ref()).map(|recorded| recorded.login.clone());
        recorded.unwrap_or_else(|| self.model.login(self.model.group(&group.name).unwrap_or(group)))
    }

    /// Whether a machine may let in other keys than those of this spec.
    pub fn has_other_keys(&self, node: &Node, cluster: &Cluster) -> bool {
        node.login.as_ref().is_some_and(|login| login.pending) || !self.model.has_keys_of(cluster)
    }
}

impl Node {
    /// It lets in the keys of this spec, and no earlier one.
    pub fn authorize(&mut self, key: crate::cluster::SshKey) {
        if let Some(recorded) = &mut self.login {
            (recorded.login.keys, recorded.pending) = (vec![key], false);
        }
    }
}
