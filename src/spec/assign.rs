//! `--set KEY=VALUE` and `--unset KEY`: values change in the text of a spec, and comments and layout stay.

use std::fmt;

use serde_json::Value as Json;
use toml_edit::{Array, DocumentMut, InlineTable, Item, Key, Table, TableLike, Value};

use super::{nearest, schema, source};
use crate::cluster::policy::fields::FieldTypes;

/// One edit. In a list of tables, such as `instance_group`, the next part of the key is the name of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    key: Vec<String>,
    /// As it was typed; `None` removes the key.
    value: Option<String>,
}

impl Assignment {
    /// `KEY=VALUE`
    pub fn set(text: &str) -> Result<Self, String> {
        let (key, value) = text.split_once('=').ok_or("write it as KEY=VALUE, such as kubelet.maxPods=60")?;
        Ok(Self { value: Some(value.trim().to_owned()), ..Self::unset(key)? })
    }

    pub fn unset(key: &str) -> Result<Self, String> {
        let parts = match Key::parse(key) {
            Ok(keys) => keys.iter().map(|key| key.get().to_owned()).collect(),
            // Labels and tags have characters that TOML wants in quotes.
            Err(_) => key.trim().split('.').map(str::to_owned).collect::<Vec<_>>(),
        };
        match parts.iter().any(String::is_empty) || parts.len() > 16 {
            true => Err("write the key as the spec has it, such as kubelet.maxPods".into()),
            false => Ok(Self { key: parts, value: None }),
        }
    }

    /// Moves the assignment's key into the table of an instance group.
    #[must_use]
    pub fn in_group(self, group: &str) -> Self {
        Self { key: ["instance_group".to_owned(), group.to_owned()].into_iter().chain(self.key).collect(), ..self }
    }

    pub fn first_key(&self) -> &str {
        self.key.first().map_or("", String::as_str)
    }

    /// Of an edit of an instance group: its name, and the first key in it.
    pub fn group_and_key(&self) -> Option<(&str, &str)> {
        match self.key.as_slice() {
            [list, group, key, ..] if list == "instance_group" => Some((group, key)),
            _ => None,
        }
    }

    pub fn flag(&self) -> &'static str {
        if self.value.is_some() { "--set" } else { "--unset" }
    }
}

impl fmt::Display for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&dotted(&self.key))?;
        self.value.iter().try_for_each(|value| write!(f, "={value}"))
    }
}

fn dotted(parts: &[String]) -> String {
    parts.iter().map(|part| Key::new(part).display_repr().into_owned()).collect::<Vec<_>>().join(".")
}

/// The edited text, and for each edit what to write into another copy of the spec. The result is not validated.
pub fn assign(bytes: &[u8], edits: &[Assignment]) -> Result<(Vec<u8>, Vec<String>), String> {
    let mut document = parse_document(bytes)?;
    let (schema, mut instructions) = (build_typed_schema(), vec![]);
    for (index, edit) in edits.iter().enumerate() {
        let of_key = edits.iter().take(index + 1).filter(|other| other.key == edit.key);
        let values: Vec<&str> = of_key.filter_map(|other| other.value.as_deref()).collect();
        let values = edit.value.as_ref().map(|_| values.as_slice());
        let done = apply(document.as_table_mut(), &schema, &edit.key, values, Vec::new());
        instructions.push(done.map_err(|why| format!("{} {edit}: {why}", edit.flag()))?);
    }
    Ok((render_document(&document, bytes), instructions))
}

pub(super) fn parse_document(bytes: &[u8]) -> Result<DocumentMut, String> {
    let text = source::plain(std::str::from_utf8(bytes).map_err(|_| "the spec is not UTF-8")?);
    text.parse().map_err(|error: toml_edit::TomlError| error.message().to_owned())
}

/// With the line endings of the `original`.
pub(super) fn render_document(document: &DocumentMut, original: &[u8]) -> Vec<u8> {
    let text = document.to_string();
    let has_crlf = original.windows(2).any(|pair| pair == b"\r\n");
    if has_crlf { text.replace("\r\n", "\n").replace('\n', "\r\n").into_bytes() } else { text.into_bytes() }
}

/// The spec's schema, with the types of the fields that Kubernetes defines.
fn build_typed_schema() -> Json {
    let mut schema = schema();
    for (pointer, component) in [
        ("/properties/kubelet", "kubelet"),
        ("/properties/instance_group/items/properties/kubelet", "kubelet"),
        ("/properties/kube_proxy", "kube-proxy"),
    ] {
        if let Some(table) = schema.pointer_mut(pointer) {
            *table = FieldTypes::build_schema(component);
        }
    }
    schema
}

/// `value`: all that was typed for this key so far. `above`: the keys that lead to `table`, from the top or from an entry of a list.
fn apply(
    table: &mut dyn TableLike,
    schema: &Json,
    key: &[String],
    value: Option<&[&str]>,
    mut above: Vec<String>,
) -> Result<String, String> {
    const FREE: &Json = &Json::Null;
    let joined = [key.join(".")];
    let (key, schema) = match (schema.get("properties").and_then(Json::as_object), schema.get("additionalProperties")) {
        (Some(known), _) => {
            let name = key.first().map_or("", String::as_str);
            let unknown = || match nearest(name, known.keys().map(String::as_str)) {
                Some(near) => format!("the spec has no key `{name}` there; did you mean `{near}`?"),
                None => format!("the spec has no key `{name}` there; `kubewright schema` lists its keys"),
            };
            (key, known.get(name).ok_or_else(unknown)?)
        }
        (None, Some(tables)) if tables.get("type").is_some_and(|kind| kind == "object") => (key, tables),
        // Released versions wrote `evictionHard.memory.available` as nested tables.
        (None, Some(_)) if value.is_none() && key.first().and_then(|name| table.get(name)).is_some_and(Item::is_table_like) => {
            (key.get(..1).unwrap_or(key), FREE)
        }
        // Names of labels, tags and flags may contain dots.
        (None, Some(values)) => (joined.as_slice(), values),
        (None, None) => (key, key.first().and_then(|name| schema.get("fields")?.get(name)).unwrap_or(FREE)),
    };
    let Some((name, rest)) = key.split_first() else { return Err("it names no key".into()) };
    let is_top = above.is_empty() && table.contains_key("schema");
    above.push(name.clone());
    if rest.is_empty() {
        let value = value.and_then(|texts| texts.iter().map(|text| typed(text, schema)).reduce(merge_values));
        return Ok(write(table, name, value, &above));
    }
    if let (Some(entries), Some((entry, rest))) = (schema.get("items"), rest.split_first()) {
        let hint = if name == "instance_group" { "; `create ig` and `delete ig` add and remove groups" } else { "" };
        if rest.is_empty() {
            return Err(format!("it names no key of `{entry}`{hint}"));
        }
        let found = entry_of(table.get_mut(name), entry).ok_or_else(|| format!("`{name}` has no entry named `{entry}`{hint}"))?;
        return apply(found, entries, rest, value, Vec::new()).map(|what| format!("in {name} \"{entry}\": {what}"));
    }
    if !table.contains_key(name) && value.is_some() {
        table.insert(name, if is_top { Item::Table(Table::new()) } else { Item::Value(InlineTable::new().into()) });
    }
    match table.get_mut(name).map(Item::as_table_like_mut) {
        None => Ok(format!("remove {}", dotted(&[above, rest.to_vec()].concat()))),
        Some(Some(below)) if schema.is_null() || schema.get("type").is_some_and(|kind| kind == "object") => {
            apply(below, schema, rest, value, above)
        }
        Some(_) => Err(format!("`{name}` is not a table")),
    }
}

fn entry_of<'a>(list: Option<&'a mut Item>, name: &str) -> Option<&'a mut dyn TableLike> {
    let mut entries: Vec<&mut dyn TableLike> = match list? {
        Item::ArrayOfTables(tables) => tables.iter_mut().map(|table| table as &mut dyn TableLike).collect(),
        other => other.as_array_mut()?.iter_mut().filter_map(Value::as_inline_table_mut).map(|table| table as _).collect(),
    };
    let at = entries.iter().position(|entry| entry.get("name").and_then(Item::as_str) == Some(name))?;
    Some(entries.swap_remove(at))
}

fn write(table: &mut dyn TableLike, name: &str, value: Option<Value>, path: &[String]) -> String {
    let Some(mut value) = value else {
        table.remove(name);
        return format!("remove {}", dotted(path));
    };
    let instruction = format!("{} = {}", dotted(path), value.to_string().trim());
    match table.get_mut(name) {
        Some(Item::Value(old)) => {
            *value.decor_mut() = old.decor().clone();
            *old = value;
        }
        _ => drop(table.insert(name, Item::Value(value))),
    }
    instruction
}

/// Lists and maps that are set twice add up, as in kops. Of other values the last counts.
fn merge_values(earlier: Value, later: Value) -> Value {
    match (earlier, later) {
        (Value::Array(earlier), Value::Array(later)) => Array::from_iter(earlier.into_iter().chain(later)).into(),
        (Value::InlineTable(earlier), Value::InlineTable(later)) => {
            InlineTable::from_iter(earlier.into_iter().chain(later)).into()
        }
        (_, later) => later,
    }
}

/// The items of `a,b`, or of `[a,b]` after the shell has removed their quotes.
fn split_items(text: &str, [open, close]: [char; 2]) -> impl Iterator<Item = &str> {
    let inner = text.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)).unwrap_or(text);
    inner.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// `cpu=1,memory=1Gi` or `memory.available<1Gi`, as the kubelet's flags have maps.
fn parse_map(text: &str, schema: &Json) -> Option<Value> {
    let values = schema.get("additionalProperties").filter(|values| !values.is_boolean())?;
    let mut map = InlineTable::new();
    for entry in split_items(text, ['{', '}']) {
        let (key, value) = entry.split_once(['=', '<'])?;
        map.insert(key.trim().trim_matches(['"', '\'']), typed(value.trim(), values));
    }
    (!map.is_empty()).then(|| map.into())
}

/// A value needs neither quotes nor brackets where the schema tells its type.
fn typed(text: &str, schema: &Json) -> Value {
    match (schema.get("type").and_then(Json::as_str), text.parse::<Value>().ok()) {
        (Some("string"), Some(value @ Value::String(_))) | (Some("array"), Some(value @ Value::Array(_))) => value,
        // One value, where a list of them is allowed too.
        (None, Some(value)) if !value.is_array() && schema.get("items").is_some() => {
            typed(text, schema.get("items").unwrap_or(&Json::Null))
        }
        (Some("object"), None) => parse_map(text, schema).unwrap_or_else(|| text.into()),
        (Some("array"), Some(item @ Value::InlineTable(_))) => Array::from_iter([item]).into(),
        (Some("array"), _) => {
            let items = split_items(text, ['[', ']']);
            Array::from_iter(items.map(|item| typed(item, schema.get("items").unwrap_or(&Json::Null)))).into()
        }
        (Some("string"), _) | (_, None | Some(Value::Datetime(_))) => text.into(),
        (_, Some(value)) => value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLES: &str =
        "# ours\nschema = 1\n[api]\naccess = []  # nobody\n\n[[instance_group]]\nname = \"nodes\"\ncount = 1  # few\n";
    const INLINE: &str = "schema = 1\napi = { access = [] }\ninstance_group = [{ name = \"nodes\", count = 1 }]\n";

    fn edited(text: &str, edit: &str) -> Result<String, String> {
        let edit = if edit.contains('=') { Assignment::set(edit) } else { Assignment::unset(edit) }?;
        assign(text.as_bytes(), &[edit]).map(|(bytes, _)| String::from_utf8(bytes).unwrap())
    }

    #[test]
    fn only_the_value_changes() {
        for text in [TABLES.to_owned(), INLINE.to_owned(), TABLES.replace('\n', "\r\n")] {
            assert_eq!(edited(&text, "instance_group.nodes.count=3").unwrap(), text.replace("count = 1", "count = 3"));
            assert_eq!(edited(&text, "kubelet.maxPods").unwrap(), text);
        }
    }

    #[test]
    fn values_get_the_type_of_their_key_in_every_layout() {
        for (edit, pointer, json) in [
            ("kubernetes=1.34", "/kubernetes", "\"1.34\""),
            ("api.access=10.0.0.0/8, 1.2.3.4/32", "/api/access", r#"["10.0.0.0/8","1.2.3.4/32"]"#),
            ("api.access=['10.0.0.0/8']", "/api/access", r#"["10.0.0.0/8"]"#),
            ("kubelet.maxPods=60", "/kubelet/maxPods", "60"),
            ("kubelet.evictionHard.'memory.available'=1Gi", "/kubelet/evictionHard/memory.available", "\"1Gi\""),
            ("features.args.metrics-server.v=4", "/features/args/metrics-server/v", "\"4\""),
            ("features.args.external-dns.source=['ingress']", "/features/args/external-dns/source", r#"["ingress"]"#),
            ("features.resources.external-dns.limits.memory=1Gi", "/features/resources/external-dns/limits/memory", "\"1Gi\""),
            ("features.volumes=true", "/features/volumes", "true"),
            ("api_server.extra_args.v=4", "/api_server/extra_args/v", "\"4\""),
            ("tags.note=a=\"b\"\nc", "/tags/note", r#""a=\"b\"\nc""#),
            ("instance_group.nodes.labels.example.com/on=true", "/instance_group/0/labels/example.com~1on", "\"true\""),
            ("instance_group.nodes.volume.size_gib=80", "/instance_group/0/volume/size_gib", "80"),
            ("instance_group.nodes.rolling_update.max_surge=25%", "/instance_group/0/rolling_update/max_surge", "\"25%\""),
        ] {
            for text in [TABLES, INLINE] {
                let tree: Json = toml::from_str(&edited(text, edit).unwrap()).unwrap();
                assert_eq!(tree.pointer(pointer).map(Json::to_string).as_deref(), Some(json), "{edit}");
            }
        }
    }

    #[test]
    fn what_is_not_there_is_named() {
        for (edit, why) in [
            ("api.acess=1", "did you mean `access`"),
            ("instance_group.node.count=1", "no entry named `node`"),
            ("instance_group.nodes=1", "names no key"),
            ("schema.x=1", "is not a table"),
            ("api..x=1", "write the key"),
        ] {
            assert!(edited(TABLES, edit).unwrap_err().contains(why), "{edit}");
        }
    }
}
