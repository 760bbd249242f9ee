//! Reports the fields that no other file of this module has taken.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::rules::{self, Rule, Verdict};
use super::yaml::{Content, Node};
use super::{Import, Kind, Object};
use crate::spec::nearest;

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
    fn find_verdict(&self, path: &str, node: &Node) -> Option<Verdict> {
        let with_value = node.text().map(|value| format!("{path}={value}"));
        let inherited = list_parents(path).flat_map(|parent| [format!("{parent}.*"), parent.to_owned()]);
        let mut keys = with_value.into_iter().chain([path.to_owned()]).chain(inherited);
        keys.find_map(|key| self.verdicts.get(&key).copied())
    }

    /// The fields of a section that have rules, or that the import has looked for.
    fn list_known(&self, path: &str, section: &Node) -> BTreeSet<String> {
        let prefix = join_path(path, "");
        let with_rules = self.verdicts.keys().filter_map(|field| field.strip_prefix(&prefix)?.split(['.', '=']).next());
        with_rules.map(str::to_owned).chain(section.list_asked()).collect()
    }
}

/// The nearest comes first.
fn list_parents(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('.').filter_map(|(dot, _)| path.get(..dot))
}

fn join_path(section: &str, name: &str) -> String {
    if section.is_empty() { name.into() } else { format!("{section}.{name}") }
}

/// The places where a misplaced field may belong, each with its fields.
type Places = Vec<(&'static str, BTreeSet<String>)>;

pub(super) fn report(import: &mut Import, cluster: Object<'_>, groups: &[Object<'_>]) {
    let mut places = vec![("the Cluster", CLUSTER.list_known("", cluster.spec))];
    places.extend(groups.last().map(|group| ("an InstanceGroup", GROUP.list_known("", group.spec))));
    for (object, index) in groups.iter().map(|group| (*group, &*GROUP)).chain([(cluster, &*CLUSTER)]) {
        Walk { import, file: object.file, index, places: &places }.visit("", object.spec, object.spec);
    }
}

struct Walk<'a> {
    import: &'a mut Import,
    file: &'a str,
    index: &'a Index,
    places: &'a Places,
}

impl Walk<'_> {
    /// `section` has the field, or the list of which `node` is an item.
    fn visit(&mut self, path: &str, section: &Node, node: &Node) {
        if node.is_read() || asks_for_nothing(path, node) {
            return;
        }
        let rule_path = path.replace("masterKubelet", "kubelet").replace("controlPlaneKubelet", "kubelet");
        let has_parts = !node.fields().is_empty() || !node.items().is_empty();
        if has_parts && (path.is_empty() || self.index.parents.contains(&rule_path) || is_partly_read(node)) {
            node.fields().iter().for_each(|(name, field)| self.visit(&join_path(path, name), node, field));
            return node.items().iter().for_each(|item| self.visit(path, section, item));
        }
        let verdict = self.index.find_verdict(&rule_path, node);
        if let Some(text) = verdict.is_none().then(|| self.explain_unknown(&rule_path, section)).flatten() {
            self.import.note_at(Kind::Unknown, self.file, node.line, path, &text);
        } else if let Some((kind, text)) = verdict.unwrap_or(rules::UNREADABLE) {
            self.import.note_at(kind, self.file, node.line, path, text);
        }
    }

    /// `None`: the field is known.
    fn explain_unknown(&self, path: &str, section: &Node) -> Option<String> {
        let (above, name) = path.rsplit_once('.').unwrap_or(("", path));
        let known = self.index.list_known(above, section);
        if known.contains(name) {
            return None;
        }
        let place = self.places.iter().find(|(_, fields)| fields.contains(name));
        let longer = known.iter().map(String::as_str).find(|field| field.eq_ignore_ascii_case(&format!("root{name}")));
        Some(match (place, longer.or_else(|| nearest(name, known.iter().map(String::as_str)))) {
            (Some((object, _)), _) => format!("it belongs directly below `spec` of {object}"),
            (None, Some(meant)) => format!("did you mean {meant}?"),
            (None, None) => "no such field of kops is known".into(),
        })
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
