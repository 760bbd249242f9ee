//! Machines that are replaced because somebody asks for it: `rolling-update --all` and `delete instance`.

use std::collections::BTreeSet;

use super::Rollout;
use super::observer::is_selected;
use super::refusals::refuse_missing_logins;
use crate::cluster::{Platform, Role};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::operation::machine::find;
use crate::plan::aws::scaling::leaving::with_slots;
use crate::recorded::{Replacing, State};
use crate::remedy::{self, Fact};
use crate::run::OperationError;
use crate::suggestion::Suggest;

pub(in crate::operation) const REQUESTED_WITH_ALL: &str = "requested with --all";

impl Rollout {
    /// Adds them to those that need an update. Returns what the state has to remember, so that a later run replaces no new machine.
    pub(crate) fn add_asked(&mut self, state: &State) -> Result<Replacing, OperationError> {
        let replacing = self.add_to_behind(state)?;
        if !self.request.abort && !self.refreshes() {
            let behind = state.nodes.iter().filter(|(_, node)| self.behind.contains_key(&node.instance));
            let groups =
                BTreeSet::from_iter(behind.filter_map(|(slot, _)| Slot::read(slot, &state.region)).map(|slot| slot.group));
            refuse_missing_logins(&self.cluster, |group| groups.contains(&group.name) && is_selected(self, group))?;
        }
        Ok(replacing)
    }

    fn add_to_behind(&mut self, state: &State) -> Result<Replacing, OperationError> {
        let mut replacing = state.replacing.clone();
        if let Some(typed) = self.request.instance.clone() {
            return self.only(state, &typed).map(|()| replacing);
        }
        for group in self.cluster.groups.iter().filter(|group| self.request.all && is_selected(self, group)) {
            let of_group = |slot: &str| Slot::read(slot, self.cluster.region()).is_some_and(|slot| slot.group == group.name);
            let instances = state.nodes.iter().filter(|(slot, _)| of_group(slot)).map(|(_, node)| node.instance.clone());
            let scaled = self.observed.scaling_groups.iter().filter(|seen| seen.instance_group() == group.name);
            let instances = instances.chain(scaled.flat_map(|seen| &seen.members).map(|member| member.id.clone()));
            if group.role.has_kubelet() {
                replacing.entry(group.name.clone()).or_insert_with(|| instances.collect());
            }
        }
        for instance in replacing.values().flatten().filter(|_| !self.request.dead) {
            self.behind.entry(instance.clone()).or_default().push(REQUESTED_WITH_ALL.into());
        }
        Ok(replacing)
    }

    /// The groups of which nothing is asked any more once this roll is done.
    pub(crate) fn finishes(&self, state: &State) -> BTreeSet<String> {
        let is_whole = self.request.instance.is_none() && !self.request.dead;
        let is_rolled = |name: &&String| self.cluster.group(name).is_none_or(|group| is_selected(self, group));
        state.replacing.keys().filter(is_rolled).filter(|_| is_whole).cloned().collect()
    }

    /// A machine whose patch or upgrade has failed may be unfit for pods. One that waits for its replacement can take them again.
    pub(crate) fn holds_cordons(&self, state: &State) -> bool {
        (self.request.is_repair && state.is_patching()) || (self.request.instance.is_some() && state.is_upgrading())
    }

    fn only(&mut self, state: &State, typed: &str) -> Result<(), OperationError> {
        let refuse = |what: String, next: String| Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
        let cluster = &self.cluster.name;
        match self.cluster.platform {
            Platform::Ec2(_) => {}
            Platform::Hosts => {
                let next = format!("remove it from the spec:  {}", Suggest::Edit.of(cluster));
                return refuse(format!("{typed} cannot be replaced: kubewright neither creates nor terminates hosts"), next);
            }
        }
        let interrupted = state.deleting.as_ref().filter(|deleting| deleting.names(typed));
        let member = self.observed.scaling_groups.iter().find_map(|seen| {
            let member = seen.members.iter().find(|member| member.id == typed)?;
            with_slots(state, seen.instance_group(), [member].into_iter()).pop()
        });
        let (slot, instance) = match (interrupted, member) {
            (Some(deleting), _) => (deleting.slot.clone(), deleting.instance.clone()),
            (None, Some((slot, member))) => (slot, member.id.clone()),
            (None, None) => find(state, typed).map(|(slot, node)| (slot.clone(), node.instance.clone()))?,
        };
        let group = Slot::read(&slot, self.cluster.region()).and_then(|slot| self.cluster.group(&slot.group));
        let Some(group) = group else {
            return refuse(format!("the spec has no group for {slot}"), Suggest::Update.of(cluster).to_string());
        };
        if let Some(terminate) = remedy::terminate(&instance, &Fact::Known(group.role != Role::Bastion)) {
            let next = format!("{terminate} --region {}; then:  {}", state.region, Suggest::Update.of(cluster).yes());
            return refuse(format!("{slot} is not a Kubernetes node"), next);
        }
        self.request.groups = vec![group.name.clone()];
        self.behind = [(instance.clone(), vec!["requested with delete instance".into()])].into();
        if self.holds_cordons(state) {
            let others = state.nodes.values().filter(|node| node.cordoned && node.instance != instance);
            self.held = others.map(|node| node.instance.clone()).collect();
        }
        self.deleting = Some(crate::recorded::Deleting { slot, instance });
        self.bastions.clear();
        Ok(())
    }
}
