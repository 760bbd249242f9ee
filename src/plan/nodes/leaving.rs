//! The actions by which a host, or a machine of etcd, leaves.

use crate::desired::ResourceId;
use crate::plan::action::{Action, Call, Verb, Work};
use crate::plan::builder::Builder;
use crate::plan::nodes::task;
use crate::plan::{ActionId, ActionKind};
use crate::recorded::NodePhase;
use crate::task::NodeTask;

fn note(id: ActionId, slot: &str, call: Call, why: &str) -> Action {
    Action {
        id,
        verb: Verb::Delete,
        reasons: vec![why.to_owned()],
        work: Work::Calls(vec![call]),
        ..task(NodeTask::Reset, slot, vec![])
    }
}

pub fn retire(slot: &str, why: &str) -> Action {
    note(ActionKind::Retire.of_slot(slot), slot, Call::Retire, why)
}

pub(crate) fn release_id(slot: &str) -> ActionId {
    ActionKind::Release.of_slot(slot)
}

pub(crate) fn release(slot: &str, why: &str) -> Action {
    note(release_id(slot), slot, Call::Release, why)
}

impl Builder<'_> {
    /// Adds an action that waits for `last`, and is the last one then.
    pub(crate) fn then(&mut self, last: &mut Vec<ActionId>, mut action: Action) {
        action.after.extend(std::mem::replace(last, vec![action.id.clone()]));
        self.add(action);
    }

    /// etcd is saved, then the member goes. The script counts the quorum at that very moment.
    pub(crate) fn remove_member(&mut self, last: &mut Vec<ActionId>, slot: &str) {
        let is_gone = !self.exists(&ResourceId::Instance(slot.to_owned()));
        let instance = self.input.recorded.nodes.get(slot).filter(|_| is_gone).map(|node| node.instance.clone());
        let retiring = retire(slot, "leaves etcd");
        if !self.has(&retiring.id) && self.input.recorded.nodes.get(slot).is_some_and(|node| node.phase != NodePhase::Leaving) {
            self.then(last, retiring);
        }
        for kind in [NodeTask::Snapshot, NodeTask::RemoveMember] {
            let work = Work::Node { task: kind, slot: slot.to_owned(), instance: instance.clone(), parts: vec![] };
            self.then(last, Action { work, ..task(kind, slot, vec![]) });
        }
    }
}
