//! Trees of settings as flat maps, so that they can be compared with defaults and between hosts.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::cluster::Fields;
use crate::cluster::components::lay_over;

/// Values by their paths. A list is one value.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Settings(pub BTreeMap<Vec<String>, Value>);

impl Settings {
    /// Null and empty tables set nothing.
    pub fn of(tree: &Value) -> Self {
        let mut all = Self::default();
        all.insert_tree(vec![], tree);
        all
    }

    fn insert_tree(&mut self, path: Vec<String>, tree: &Value) {
        match tree {
            Value::Null => {}
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.insert_tree(path.iter().chain([name]).cloned().collect(), field);
                }
            }
            value => drop(self.0.insert(path, value.clone())),
        }
    }

    pub fn set(&mut self, path: &[&str], value: impl Into<Value>) {
        self.0.insert(path.iter().map(|&name| name.into()).collect(), value.into());
    }

    /// `keep` gets each path with dots.
    pub fn retain(&mut self, mut keep: impl FnMut(&str, &Value) -> bool) {
        self.0.retain(|path, value| keep(&path.join("."), value));
    }

    pub fn names(&self) -> impl Iterator<Item = String> {
        self.0.keys().map(|path| path.join("."))
    }

    pub fn tree(&self) -> Value {
        let mut tree = Fields::new();
        for (path, value) in &self.0 {
            if let Value::Object(branch) = path.iter().rev().fold(value.clone(), |inner, name| Value::from_iter([(name, inner)]))
            {
                lay_over(&mut tree, &branch);
            }
        }
        tree.into()
    }

    /// Removes what all of them have, and returns it.
    pub fn take_common<'a>(all: impl IntoIterator<Item = &'a mut Self>) -> Self {
        let mut all = Vec::from_iter(all);
        let mut common = all.first().map(|first| first.0.clone()).unwrap_or_default();
        common.retain(|path, value| all.iter().all(|one| one.0.get(path) == Some(value)));
        for one in &mut all {
            one.0.retain(|path, _| !common.contains_key(path));
        }
        Self(common)
    }
}

/// `table` has words: `NAME=VALUE`, or `NAME` for any value.
pub(super) fn is_listed(table: &str, name: &str, value: &Value) -> bool {
    let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    table.split_whitespace().any(|word| word == name || word.split_once('=') == Some((name, &value)))
}
