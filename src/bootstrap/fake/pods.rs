//! A cluster in which no pod runs, so that a drain has nothing to protect.

use crate::inspect::Query;

/// `None`: no drain asks this.
pub fn answer_drain(query: &Query) -> Option<String> {
    match query {
        Query::Objects(paths) => Some(format!("1\n{}", "null\n".repeat(paths.len()))),
        Query::Edit { edits, .. } => Some("ok\n".repeat(edits.len())),
        _ => None,
    }
}
