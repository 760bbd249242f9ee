//! The labels of all Nodes, one Node a line.

use crate::cluster::NodeLabels;

/// `None` unless the whole list is understood: a Node that is not in it counts as deleted.
pub fn node_labels(text: &str) -> Option<NodeLabels> {
    let read_node = |line: &str| {
        let (name, labels) = line.split_once(' ')?;
        let labels = if labels.is_empty() { Default::default() } else { serde_json::from_str(labels).ok()? };
        Some((name.to_owned(), labels))
    };
    text.strip_suffix("listed\n")?.lines().map(read_node).collect::<Option<_>>().map(NodeLabels)
}
