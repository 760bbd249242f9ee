//! Every key, with every TOML type that it cannot have; and loader and JSON Schema side by side.

use std::collections::BTreeSet;

use kubewright::spec::{self, Code};
use serde_json::Value as Json;

use crate::spec::world::*;
use crate::support::size::is_smallest;
use crate::support::sweep::{STRIDE, thin};

/// Every key of the format, each on a line of its own.
const FULL: &str = include_str!("full.toml");

/// Those of a cluster on hosts.
pub const HOSTS: &str = r#"schema = 1
name = "lab.home.arpa"
kubernetes = "1.34.2"
[network]
interface = "wg0"
mtu = 1420
node_cidrs = true
after = ["wg-quick@wg0.service"]
[api]
endpoint = "10.9.9.9"
loopback = true
[ssh]
public_key = "~/.ssh/id_ed25519.pub"
[[registries]]
name = "docker.io"
mirrors = ["https://mirror.example.com:5000"]
credentials_env = "MIRROR"
[[instance_group]]
name = "planes"
role = "control-plane"
[[instance_group.hosts]]
name = "pi"
address = "pi.example.com"
private_address = "10.8.0.1"
user = "pi"
port = 2222
host_key = "pi ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
bastion = "me@gate.example.com:23"
bastion_host_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPIdMxaDYhlCwc8ZfbIQVEJxpL0IX39CPxuS0Bg5dCu5"
zone = "cellar"
labels.disk = "ssd"
"#;

/// Those of what users add, on hosts.
const ADDITIONS: &str = include_str!("additions.toml");

/// Those of Auto Scaling groups and of roles for pods.
const SCALING: &str = include_str!("scaling.toml");

/// These exclude keys of `FULL`.
const APART: [&str; 17] = [
    "patches.content",
    "instance_group.patches.content",
    "packages.image_repository",
    "packages.cri_o_mirror",
    "packages.cri_o_signing_key",
    "files.source",
    "files.content_env",
    "scripts.file",
    "instance_group.subnets",
    "instance_group.hosts_from",
    "packages.signing_key_file",
    "packages.mirror",
    "packages.signing_key",
    "network.vpc",
    "network.subnets",
    "network.utility_subnets",
    "addons.file",
];

const VALUES: [(&str, &str); 7] = [
    ("string", "\"x\""),
    ("integer", "3"),
    ("number", "1.5"),
    ("boolean", "true"),
    ("datetime", "1979-05-27T07:32:00Z"),
    ("array", "[]"),
    ("object", "{}"),
];

/// `(table, key, schema)` of every key.
fn keys(table: &str, schema: &Json, found: &mut Vec<(String, String, Json)>) {
    for (key, inner) in schema["properties"].as_object().unwrap() {
        found.push((table.to_owned(), key.clone(), inner.clone()));
        let inner = if inner["type"] == "array" { &inner["items"] } else { inner };
        if inner["properties"].is_object() {
            keys(&full(table, key), inner, found);
        }
    }
}

/// A table by its path, as its header spells it.
fn full(table: &str, key: &str) -> String {
    if table.is_empty() { key.to_owned() } else { format!("{table}.{key}") }
}

/// Tables that `FULL` writes with dotted keys: the section that they stand in, and what goes before their keys.
fn home(table: &str) -> (&str, String) {
    match table.split_once('.') {
        Some((section, inner @ ("volume" | "rolling_update" | "scale"))) => (section, format!("{inner}.")),
        _ => (table, String::new()),
    }
}

fn all_keys() -> Vec<(String, String, Json)> {
    let mut found = Vec::new();
    keys("", &spec::schema(), &mut found);
    found
}

/// `FULL` with one key set to a raw value, and the line where it stands; `HOSTS` where `FULL` lacks the key.
fn set(table: &str, key: &str, value: &str) -> Option<(String, usize)> {
    [FULL, HOSTS, ADDITIONS, SCALING].into_iter().find_map(|spec| set_in(spec, table, key, value))
}

fn set_in(spec: &str, table: &str, key: &str, value: &str) -> Option<(String, usize)> {
    let mut section = "";
    let mut lines: Vec<String> = Vec::new();
    let mut at = None;
    let (home, prefix) = home(table);
    let path = full(table, key);
    for line in spec.lines() {
        if line.starts_with('[') {
            section = line.trim_matches(['[', ']']);
        }
        let is_table = section == path || section.starts_with(&format!("{path}."));
        let left = line.split('=').next().unwrap().trim();
        let is_key = section == home && (left == format!("{prefix}{key}") || left.starts_with(&format!("{prefix}{key}.")));
        match (is_table || is_key, at) {
            (true, None) if is_table => {
                let header = |line: &String| line.starts_with('[') && line.trim_matches(['[', ']']) == table;
                let place = lines.iter().rposition(header).map_or(0, |header| header + 1);
                lines.insert(place, format!("{key} = {value}"));
                at = Some(place + 1);
            }
            (true, None) => {
                lines.push(format!("{prefix}{key} = {value}"));
                at = Some(lines.len());
            }
            // A key that two groups have is changed in the first of them only; other lines of a table go with it.
            (true, Some(_)) if is_table || left.contains('.') => {}
            _ => lines.push(line.to_owned()),
        }
    }
    at.map(|at| (lines.join("\n") + "\n", at))
}

#[test]
fn the_full_spec_loads_and_has_every_key() {
    load(FULL).unwrap_or_else(|problems| panic!("{}", problems.render(120, false)));
    load(ADDITIONS).unwrap_or_else(|problems| panic!("{}", problems.render(120, false)));
    load(SCALING).unwrap_or_else(|problems| panic!("{}", problems.render(120, false)));
    let json: Json = toml::from_str(FULL).unwrap();
    assert_eq!(fits(&spec::schema(), &json, ""), Ok(()));
    for (table, key, _) in all_keys() {
        assert!(
            APART.contains(&full(&table, &key).as_str()) || set(&table, &key, "0").is_some(),
            "`{key}` of `{table}` is not in FULL"
        );
    }
}

#[test]
fn a_wrong_type_of_any_key_is_reported_at_its_line_and_refused_by_the_schema() {
    let mut seen = 0;
    for (table, key, schema) in thin(all_keys().into_iter().filter(|(table, key, _)| !APART.contains(&full(table, key).as_str())))
    {
        let accepted: Vec<&str> = match &schema["type"] {
            Json::String(one) => vec![one],
            several => several.as_array().unwrap().iter().map(|one| one.as_str().unwrap()).collect(),
        };
        let mut wrong: Vec<String> =
            VALUES.iter().filter(|(kind, _)| !accepted.contains(kind)).map(|(_, value)| value.to_string()).collect();
        if accepted == ["array"] {
            let element = schema["items"]["type"].as_str().unwrap();
            wrong.extend(VALUES.iter().filter(|(kind, _)| *kind != element).map(|(_, value)| format!("[{value}]")));
        }
        for value in wrong {
            let (text, line) = set(&table, &key, &value).unwrap();
            let problems = load(&text).expect_err(&text);
            let found = problems
                .list
                .iter()
                .find(|p| p.code == Code::WrongType)
                .unwrap_or_else(|| panic!("{table}.{key} = {value}\n{}", problems.render(120, false)));
            assert_eq!(found.place.as_ref().unwrap().line, line, "{table}.{key} = {value}");
            assert!(found.message.contains(&format!("`{key}`")), "{}", found.message);
            if !value.contains("1979") {
                let json: Json = toml::from_str(&text).unwrap();
                assert!(fits(&spec::schema(), &json, "").is_err(), "the schema takes {table}.{key} = {value}");
            }
            seen += 1;
        }
    }
    assert!(seen > 250 / if is_smallest() { STRIDE } else { 1 }, "only {seen} combinations");
}

/// What the loader knows is read from its own message about an unknown key.
#[test]
fn loader_and_schema_know_the_same_keys_at_every_level() {
    let root = spec::schema();
    let mut tables = vec![(String::new(), root.clone())];
    for (table, key, inner) in all_keys() {
        let inner = if inner["type"] == "array" { inner["items"].clone() } else { inner };
        if inner["properties"].is_object() {
            tables.push((full(&table, &key), inner));
        }
    }
    assert_eq!(tables.len(), 49);
    for (table, schema) in tables {
        let anchor = schema["properties"].as_object().unwrap().keys().find(|key| set(&table, key, "0").is_some()).unwrap();
        let (text, line) = set(&table, anchor, "0").unwrap();
        let (_, prefix) = home(&table);
        let text: String = text
            .lines()
            .enumerate()
            .map(|(at, old)| if at + 1 == line { format!("{prefix}zzqqxxzz = 0\n") } else { format!("{old}\n") })
            .collect();
        let problems = load(&text).expect_err(&text);
        let unknown = problems.list.iter().find(|problem| problem.code == Code::UnknownKey).unwrap();
        let listed: BTreeSet<&str> = unknown.help.as_ref().unwrap().trim_start_matches("known keys here: ").split(", ").collect();
        let schema: BTreeSet<&str> = schema["properties"].as_object().unwrap().keys().map(String::as_str).collect();
        assert_eq!(listed, schema, "of `{table}`");
    }
}

/// Just enough of JSON Schema for ours; a keyword that it does not know fails the test.
pub fn fits(schema: &Json, value: &Json, path: &str) -> Result<(), String> {
    let kind = match value {
        Json::String(_) => "string",
        Json::Bool(_) => "boolean",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
        Json::Number(number) if number.is_f64() => "number",
        Json::Number(_) => "integer",
        Json::Null => "null",
    };
    let no = |why: String| Err(format!("{path}: {why}"));
    for (keyword, rule) in schema.as_object().unwrap() {
        match keyword.as_str() {
            "$schema" | "$id" | "title" | "description" | "default" | "examples" => {}
            "type" => {
                let wanted = |rule: &Json| rule == kind;
                if !(wanted(rule) || rule.as_array().is_some_and(|several| several.iter().any(wanted))) {
                    return no(format!("{kind} is not {rule}"));
                }
            }
            "enum" if !rule.as_array().unwrap().contains(value) => return no(format!("{value} is not in {rule}")),
            "minimum" if value.as_i64().is_some_and(|n| n < rule.as_i64().unwrap()) => return no("too small".into()),
            "maximum" if value.as_i64().is_some_and(|n| n > rule.as_i64().unwrap()) => return no("too large".into()),
            "required" => {
                for key in rule.as_array().unwrap() {
                    if value.get(key.as_str().unwrap()).is_none() {
                        return no(format!("{key} is missing"));
                    }
                }
            }
            "properties" => {
                for (key, inner) in value.as_object().into_iter().flatten() {
                    match rule.get(key) {
                        Some(rule) => fits(rule, inner, &format!("{path}.{key}"))?,
                        None => return no(format!("unknown key {key}")),
                    }
                }
            }
            "additionalProperties" if rule == false => assert!(schema["properties"].is_object()),
            "additionalProperties" => {
                for (key, inner) in value.as_object().into_iter().flatten() {
                    fits(rule, inner, &format!("{path}.{key}"))?;
                }
            }
            "items" => {
                for inner in value.as_array().into_iter().flatten() {
                    fits(rule, inner, &format!("{path}[]"))?;
                }
            }
            "enum" | "minimum" | "maximum" => {}
            other => panic!("the schema uses `{other}`, which this test does not check"),
        }
    }
    Ok(())
}
