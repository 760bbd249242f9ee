//! Compares the keys in the store with those that the control plane works with.

use std::sync::Arc;

use crate::bootstrap::Nodes;
use crate::inspect::Query;
use crate::pki::NodeKeys;
use crate::recipe::Fleet;
use crate::run::OperationError;
use crate::secret::Secret;

/// A control-plane node whose CA or encryption key the store lacks. If no node answers, that is an error.
pub(crate) async fn find_unknown_keys(nodes: &dyn Nodes, fleet: &Arc<Fleet>) -> Result<Option<String>, OperationError> {
    let mut failure = None;
    for slot in &fleet.ready_control_planes {
        match nodes.ask(Query::Keys, slot, Arc::clone(fleet)).await {
            Ok(answer) => {
                let keys = NodeKeys::parse(&Secret::new(answer), &fleet.cluster.name);
                return Ok(keys.is_some_and(|keys| !keys.are_known_to(&fleet.pki)).then(|| slot.clone()));
            }
            Err(error) => failure = Some(OperationError::Node(Box::new(error))),
        }
    }
    failure.map_or(Ok(None), Err)
}
