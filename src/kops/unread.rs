//! Reports the fields that no other file of this module has taken.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::rules::{self, Rule, Verdict};
use super::yaml::{Content, Node};
use super::{Import, Object};

static CLUSTER: LazyLock<Index> = LazyLock::new(|| Index::build(&[rules::CLUSTER, rules::ADDONS, rules::MACHINES]));
static GROUP: LazyLock<Index> = LazyLock::new(|| Index::build(&[rules::GROUP, rules::MACHINES]));

struct Index {
    /// By `FIELD`, `FIELD=VALUE` or `FIELD.*`.
    verdicts: BTreeMap<String, Verdict>,
    /// Fields below which there are rules.
    parents: BTreeSet<String>,
}

impl Index {
    fn build(tables: &[&[Rule]]) -> Self {
        let mut verdicts = BTreeMap::new();
        for (prefix, fields, verdict) in tables.iter().copied().flatten() {
            verdicts.extend(fields.split_whitespace().map(|field| (format!("{prefix}{field}"), *verdict)));
        }
        let paths = verdicts.keys().filter_map(|field| field.split('=').next());
        let parents = paths.flat_map(list_parents).map(str::to_owned).collect();
        Self { verdicts, parents }
    }

    /// The most specific rule counts.
    fn find_verdict(&self, path: &str, node: &Node) -> Verdict {
        let with_value = node.text().map(|value| format!("{path}={value}"));
        let inherited = list_parents(path).flat_map(|parent| [format!("{parent}.*"), parent.to_owned()]);
        let mut keys = with_value.into_iter().chain([path.to_owned()]).chain(inherited);
        keys.find_map(|key| self.verdicts.get(&key).copied()).unwrap_or(rules::UNKNOWN)
    }
}

/// The nearest comes first.
fn list_parents(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('.').filter_map(|(dot, _)| path.get(..dot))
}

pub(super) fn report(import: &mut Import, cluster: Object<'_>, groups: &[Object<'_>]) {
    for (object, index) in groups.iter().map(|group| (*group, &*GROUP)).chain([(cluster, &*CLUSTER)]) {
        walk(import, object.file, index, "", object.spec);
    }
}

fn walk(import: &mut Import, file: &str, index: &Index, path: &str, node: &Node) {
    if node.is_read() || asks_for_nothing(path, node) {
        return;
    }
    let rule_path = path.replace("masterKubelet", "kubelet").replace("controlPlaneKubelet", "kubelet");
    let has_parts = !node.fields().is_empty() || !node.items().is_empty();
    if has_parts && (path.is_empty() || index.parents.contains(&rule_path) || is_partly_read(node)) {
        for (name, field) in node.fields() {
            let below = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
            walk(import, file, index, &below, field);
        }
        node.items().iter().for_each(|item| walk(import, file, index, path, item));
    } else if let Some((kind, text)) = index.find_verdict(&rule_path, node) {
        import.note_at(kind, file, node.line, path, text);
    }
}

fn is_partly_read(node: &Node) -> bool {
    node.fields().iter().map(|(_, node)| node).chain(node.items()).any(|node| node.is_read() || is_partly_read(node))
}

/// A plain `false` may switch a default off, so it needs a rule.
fn asks_for_nothing(path: &str, node: &Node) -> bool {
    match &node.content {
        Content::Scalar(value) => value.is_null() || value == "",
        Content::List(items) => items.is_empty(),
        Content::Map(fields) if fields.is_empty() => !super::is_among(rules::ON_WHEN_EMPTY, path),
        Content::Map(_) => {
            super::is_among(rules::OFF_BY_DEFAULT, path) && node.get("enabled").and_then(Node::flag) == Some(false)
        }
    }
}
