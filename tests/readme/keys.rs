//! docs/spec.md against the schema: its tables are made from it, its examples name every key and load as one file.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::process::Command;

use serde_json::Value;

use crate::readme::{furnish, read, root};

const PAGE: &str = "docs/spec.md";
const SCHEMA: &str = "clusters/kubewright.schema.json";
/// Before each table stands which one it is.
const MARK: &str = "<!-- keys of ";

/// `KUBEWRIGHT_WRITE=1 ./test readme -- spec` writes the tables.
pub fn tables() -> Result<(), String> {
    let schema: Value = serde_json::from_str(&read(SCHEMA)).map_err(|error| error.to_string())?;
    let page = read(PAGE);
    let mut wanted = String::new();
    let mut left: BTreeSet<String> = paths(&schema);
    let mut lines = page.lines().peekable();
    let mut has_heading = false;
    while let Some(line) = lines.next() {
        has_heading |= line.starts_with("##");
        wanted.push_str(line);
        wanted.push('\n');
        let Some(name) = line.strip_prefix(MARK).and_then(|rest| rest.strip_suffix(" -->")) else { continue };
        if !std::mem::take(&mut has_heading) {
            return Err(format!("{PAGE}: the table {name} has no heading of its own"));
        }
        while lines.next_if(|line| line.starts_with('|')).is_some() {}
        let path = if name == "the top" { "" } else { name };
        wanted.push_str(&table(&schema, path, &mut left).ok_or(format!("{PAGE}: the schema has no table {name}"))?);
    }
    // `[controller_manager]` and `[scheduler]` have the keys of `[api_server]`.
    let same = |key: &String| {
        ["controller_manager.", "scheduler."].iter().any(|other| {
            key.strip_prefix(other).is_some_and(|rest| {
                at(&schema, &format!("api_server.{rest}")).map(|(node, _)| node) == at(&schema, key).map(|(node, _)| node)
            })
        })
    };
    left.retain(|key| !same(key));
    if !left.is_empty() {
        return Err(format!("{PAGE} has no table with {left:?}"));
    }
    if std::env::var_os("KUBEWRIGHT_WRITE").is_some() {
        return std::fs::write(root().join(PAGE), &wanted).map_err(|error| error.to_string());
    }
    if page == wanted { Ok(()) } else { Err(format!("the tables of {PAGE} are out of date; KUBEWRIGHT_WRITE=1 writes them")) }
}

/// The properties of a table, or of what an array holds.
fn properties(node: &Value) -> Option<&serde_json::Map<String, Value>> {
    node.get("items").unwrap_or(node).get("properties")?.as_object()
}

/// The schema of a key, and whether it must be written.
fn at<'a>(schema: &'a Value, path: &str) -> Option<(&'a Value, bool)> {
    path.split('.').filter(|part| !part.is_empty()).try_fold((schema, true), |(node, _), part| {
        let required = node.get("items").unwrap_or(node).get("required").and_then(Value::as_array);
        let required = required.is_some_and(|keys| keys.iter().any(|key| key == part));
        Some((properties(node)?.get(part)?, required))
    })
}

/// Every key that is a value.
fn paths(schema: &Value) -> BTreeSet<String> {
    fn walk(path: &str, node: &Value, found: &mut BTreeSet<String>) {
        match properties(node) {
            Some(inner) => inner.iter().for_each(|(key, node)| walk(&join(path, key), node, found)),
            None => {
                found.insert(path.to_owned());
            }
        }
    }
    let mut found = BTreeSet::new();
    walk("", schema, &mut found);
    found
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

/// The keys of a table that are values, or one key that is a table of free fields.
fn table(schema: &Value, path: &str, left: &mut BTreeSet<String>) -> Option<String> {
    let (node, _) = at(schema, path)?;
    let keys: Vec<(String, String)> = match properties(node) {
        Some(inner) => {
            inner.iter().filter(|(_, node)| properties(node).is_none()).map(|(key, _)| (key.clone(), join(path, key))).collect()
        }
        None => vec![(path.to_owned(), path.to_owned())],
    };
    let mut text = "| key | type | default | meaning |\n| --- | --- | --- | --- |\n".to_owned();
    for (key, path) in keys {
        let (node, required) = at(schema, &path)?;
        let default = match node.get("default") {
            _ if required && node["description"].as_str().is_some_and(|text| text.contains("replaces it")) => String::new(),
            _ if required => "**required**".to_owned(),
            Some(value) => format!("`{value}`"),
            None => String::new(),
        };
        let about = node["description"].as_str().unwrap_or_default().replace('|', "\\|");
        writeln!(text, "| `{key}` | {} | {default} | {about} |", kind(node)).ok()?;
        left.remove(&path);
    }
    Some(text)
}

/// What may be written: the choices where they are few, else the type.
fn kind(node: &Value) -> String {
    let words = |values: &Vec<Value>| {
        values
            .iter()
            .map(|value| value.as_str().map_or(value.to_string(), str::to_owned))
            .map(|value| format!("`{value}`"))
            .collect::<Vec<_>>()
    };
    if let Some(choices) = node.get("enum").and_then(Value::as_array) {
        return words(choices).join(" ").replace("`` ", "");
    }
    let name = |name: &str| match name {
        "array" => format!("list of {}", kind(&node["items"])),
        "object" => "table".to_owned(),
        "boolean" => "true or false".to_owned(),
        "integer" => match (node["minimum"].as_i64(), node["maximum"].as_i64()) {
            (Some(from), Some(to)) => format!("{from} to {to}"),
            _ => "number".to_owned(),
        },
        _ => "text".to_owned(),
    };
    match &node["type"] {
        Value::Array(kinds) => kinds.iter().filter_map(Value::as_str).map(name).collect::<Vec<_>>().join(" or "),
        kind => name(kind.as_str().unwrap_or_default()),
    }
}

/// The examples name every key, and are a spec that loads when they are put together.
pub fn examples() -> Result<(), String> {
    let schema: Value = serde_json::from_str(&read(SCHEMA)).map_err(|error| error.to_string())?;
    let page = read(PAGE);
    let blocks: Vec<&str> = page.split("```toml\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    let text = blocks.concat();
    let written = |key: &str| {
        let mut words = text.split(|c: char| !(c.is_alphanumeric() || c == '_'));
        words.any(|word| word == key)
    };
    let missing: BTreeSet<String> =
        paths(&schema).into_iter().filter(|path| !written(path.rsplit('.').next().unwrap_or_default())).collect();
    if !missing.is_empty() {
        return Err(format!("{PAGE} has no example of {missing:?}"));
    }
    // The last one is a spec of its own.
    let (on_hosts, on_ec2) = blocks.split_last().ok_or("there is no example")?;
    loads(&on_ec2.concat()).and_then(|()| loads(on_hosts))
}

fn loads(text: &str) -> Result<(), String> {
    let place = tempfile::tempdir().map_err(|error| error.to_string())?;
    furnish(place.path());
    std::fs::write(place.path().join("company-ca.crt"), include_str!("../spec/ca.crt")).map_err(|error| error.to_string())?;
    let api_server = "apiVersion: v1\nkind: Pod\nmetadata:\n  annotations:\n    example.com/patched: \"yes\"\n";
    for (name, text) in [("spec.toml", text), ("api-server.yaml", api_server), ("kubelet.yaml", "registryPullQPS: 10\n")] {
        std::fs::write(place.path().join(name), text).map_err(|error| error.to_string())?;
    }
    let done = Command::new(env!("CARGO_BIN_EXE_kubewright"))
        .args(["render", "-f", "spec.toml", "--out", "out"])
        .current_dir(place.path())
        .env_clear()
        .env("HOME", place.path())
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .output()
        .map_err(|error| error.to_string())?;
    if done.status.success() {
        Ok(())
    } else {
        Err(format!("the examples of {PAGE} together:\n{}", String::from_utf8_lossy(&done.stderr)))
    }
}
