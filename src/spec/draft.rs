//! A spec that kubewright writes: values and comments, printed in the order of the schema.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::{Map, Value};

use super::file::SpecFile;
use super::table::{Key, Shape};
use crate::clean;

/// The column of comments.
const COLUMN: usize = 36;
/// The longest value that is not wrapped.
const WIDTH: usize = 80;

#[derive(Clone, Debug, Default)]
pub struct Draft {
    /// Comment lines at the top.
    pub header: Vec<String>,
    /// Long tables, lists and texts take several lines.
    pub wraps: bool,
    tree: Map<String, Value>,
    comments: BTreeMap<&'static str, &'static str>,
}

impl Draft {
    /// `key` is `name` or `table.name`. Null, and an empty list or table, set nothing.
    pub fn set(&mut self, key: &str, value: impl Into<Value>) {
        let value = value.into();
        match key.split_once('.') {
            _ if is_nothing(&value) => {}
            None => drop(self.tree.insert(key.into(), value)),
            Some((table, name)) => {
                let table = self.tree.entry(table).or_insert_with(|| Map::new().into()).as_object_mut();
                table.into_iter().for_each(|table| drop(table.insert(name.into(), value.clone())));
            }
        }
    }

    pub fn remove(&mut self, table: &str, name: &str) {
        self.tree.get_mut(table).and_then(Value::as_object_mut).into_iter().for_each(|table| drop(table.remove(name)));
    }

    pub fn get(&self, key: &str) -> Option<&Value> {
        match key.split_once('.') {
            None => self.tree.get(key),
            Some((table, name)) => self.tree.get(table)?.get(name),
        }
    }

    /// Shown beside the key, if that is set.
    pub fn comment(&mut self, key: &'static str, text: &'static str) {
        self.comments.insert(key, text);
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        for line in &self.header {
            writeln!(text, "{}", format!("# {}", clean::whole_line(line)).trim_end()).ok();
        }
        text.push_str(if self.header.is_empty() { "" } else { "\n" });
        let present = || SpecFile::KEYS.iter().filter_map(|key| Some((key, self.tree.get(key.name)?)));
        let is_section = |key: &Key, value: &Value| value.is_object() || matches!(key.shape, Shape::Tables(_));
        present()
            .filter(|(key, value)| !is_section(key, value))
            .for_each(|(key, value)| self.line(&mut text, "", key.name, value));
        for (key, value) in present().filter(|(key, value)| is_section(key, value)) {
            let (header, tables) = match value {
                Value::Array(tables) => (format!("[[{}]]", key.name), tables.iter().collect()),
                table => (format!("[{}]", key.name), vec![table]),
            };
            let order = match key.shape {
                Shape::Table(keys) | Shape::Tables(keys) => keys,
                Shape::Value => &[],
            };
            for table in tables.into_iter().filter_map(Value::as_object) {
                writeln!(text, "\n{header}").ok();
                let mut entries: Vec<_> = table.iter().filter(|(_, value)| !is_nothing(value)).collect();
                entries.sort_by_key(|(name, _)| order.iter().position(|key| key.name == *name));
                entries.into_iter().for_each(|(name, value)| self.line(&mut text, &format!("{}.", key.name), name, value));
            }
        }
        text
    }

    fn line(&self, text: &mut String, table: &str, name: &str, value: &Value) {
        let key = inline_key(name);
        let line = if self.wraps { wrap(&key, value) } else { format!("{key} = {}", inline(value)) };
        match self.comments.get(format!("{table}{name}").as_str()) {
            Some(comment) => writeln!(text, "{line:COLUMN$} # {comment}").ok(),
            None => writeln!(text, "{line}").ok(),
        };
    }
}

fn wrap(key: &str, value: &Value) -> String {
    let short = inline(value);
    let is_literal =
        |text: &str| !text.contains("'''") && text.chars().all(|c| c == '\n' || !(c.is_control() || clean::is_unfit(c)));
    match value {
        Value::String(text) if text.ends_with('\n') && is_literal(text) => format!("{key} = '''\n{text}'''"),
        Value::Object(fields) if short.len() > WIDTH => {
            let present = fields.iter().filter(|(_, field)| !field.is_null());
            Vec::from_iter(present.map(|(name, field)| wrap(&format!("{key}.{}", inline_key(name)), field))).join("\n")
        }
        Value::Array(items) if short.len() > WIDTH => {
            format!("{key} = [\n  {},\n]", Vec::from_iter(items.iter().map(inline)).join(",\n  "))
        }
        _ => format!("{key} = {short}"),
    }
}

fn is_nothing(value: &Value) -> bool {
    value.is_null()
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(|fields| fields.values().all(is_nothing))
}

/// A value as TOML, without its nulls.
pub(super) fn inline(value: &Value) -> String {
    let list = |items: Vec<String>| items.join(", ");
    match value {
        Value::Array(items) => format!("[{}]", list(items.iter().filter(|item| !item.is_null()).map(inline).collect())),
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| format!("{} = {}", inline_key(name), inline(value));
            format!("{{ {} }}", list(fields.iter().filter(|(_, value)| !value.is_null()).map(field).collect()))
        }
        Value::String(text) => string(text),
        other => other.to_string(),
    }
}

fn inline_key(name: &str) -> String {
    let is_bare = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'));
    if is_bare { name.to_owned() } else { string(name) }
}

/// A JSON string is a TOML string. Characters that steer a terminal are escaped too, since the spec may be printed.
fn string(text: &str) -> String {
    let is_json = text.starts_with("{\"") || text.starts_with("[{\"");
    if is_json && !text.contains(|c: char| c == '\'' || c.is_control() || clean::is_unfit(c)) {
        return format!("'{text}'");
    }
    let escaped = |c: char| if clean::is_unfit(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    Value::from(text).to_string().chars().map(escaped).collect()
}
