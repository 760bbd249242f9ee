//! No machine could be asked: whether that says anything of the cluster.

use crate::bootstrap::NodeError;
use crate::run::OperationError;

/// Refuses to judge a cluster of which nobody could be asked, where the key, the agent or the login of whoever asks is the reason.
pub(crate) fn refuse_blind<T>(cluster: &str, answers: &[Result<T, NodeError>]) -> Result<(), OperationError> {
    let spoke = |answer: &Result<T, NodeError>| answer.as_ref().map_or_else(NodeError::is_answer, |_| true);
    let here = answers.iter().filter_map(|answer| answer.as_ref().err()).find(|error| error.here);
    match here {
        Some(error) if !answers.iter().any(spoke) => {
            Err(OperationError::Blind { cluster: cluster.to_owned(), why: error.cause.clone() })
        }
        _ => Ok(()),
    }
}

/// Why machines did not run a question, one reason for each.
pub(crate) fn unasked<T>(answers: &[Result<T, NodeError>]) -> Vec<String> {
    let errors = answers.iter().filter_map(|answer| answer.as_ref().err());
    errors.filter(|error| !error.is_answer()).map(|error| error.cause.clone()).collect()
}
