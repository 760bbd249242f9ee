//! Compares the keys in the store with those that the control plane works with.

use crate::bootstrap::Connection;
use crate::inspect::Query;
use crate::pki::NodeKeys;
use crate::run::OperationError;
use crate::secret::Secret;

/// A control-plane node whose CA or encryption key the store lacks. If no node answers, that is an error.
pub(crate) async fn find_unknown_keys(live: &Connection) -> Result<Option<String>, OperationError> {
    match live.ask_first(Query::Keys, |_| false).await {
        Ok((slot, answer)) => {
            let keys = NodeKeys::parse(&Secret::new(answer), &live.fleet.cluster.name);
            Ok(keys.is_some_and(|keys| !keys.are_known_to(&live.fleet.pki)).then(|| slot.to_owned()))
        }
        Err(mut errors) => errors.pop().map_or(Ok(None), |error| Err(OperationError::Node(Box::new(error)))),
    }
}
