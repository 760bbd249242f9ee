//! The machine that a user names.

use crate::desired::Slot;
use crate::recorded::{Node, State};
use crate::run::OperationError;

/// By its name in `get instances`, or by its instance id or host name, which is also the name of its Node.
pub fn find<'a>(state: &'a State, typed: &str) -> Result<(&'a String, &'a Node), OperationError> {
    let machines = || state.nodes.iter().filter(|(slot, _)| !Slot::is_former(slot));
    machines().find(|(slot, node)| *slot == typed || node.instance == typed).ok_or_else(|| {
        let names = machines().flat_map(|(slot, node)| [slot.as_str(), &node.instance]);
        OperationError::UnknownMachine {
            cluster: state.cluster.clone(),
            name: typed.to_owned(),
            nearest: crate::spec::nearest(typed, names).map(str::to_owned),
        }
    })
}
