//! The fields of KubeletConfiguration and KubeProxyConfiguration with their types, from the table of [`super::names`].

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::names::list_names;
use crate::cluster::Fields;

/// Types by dotted path. `*` stands for the items of a list and the values of a map.
pub struct FieldTypes(BTreeMap<&'static str, &'static str>);

#[derive(Default)]
pub struct WrongFields {
    pub unknown: Vec<String>,
    /// A path, and what its value has to be.
    pub mistyped: Vec<(String, &'static str)>,
}

impl FieldTypes {
    fn read(component: &str, minor: Option<u32>) -> Self {
        Self(list_names(&format!("{component} fields"), minor).into_iter().filter_map(|name| name.split_once('=')).collect())
    }

    /// Finds nothing for a minor that the table does not reach.
    pub fn check(component: &str, minor: u32, fields: &Fields) -> WrongFields {
        let mut wrong = WrongFields::default();
        if fields.is_empty() {
            return wrong;
        }
        let types = Self::read(component, Some(minor));
        if !types.0.is_empty() {
            types.check_struct("", "", fields, &mut wrong);
        }
        wrong
    }

    fn check_struct(&self, prefix: &str, shown: &str, fields: &Fields, wrong: &mut WrongFields) {
        for (name, value) in fields {
            // With its quotes, a key that has a dot is not taken for a path.
            let name = quote_key(name);
            self.check_value(&format!("{prefix}{name}"), &format!("{shown}{name}"), value, wrong);
        }
    }

    /// `shown` is the path with the spec's own keys in place of `*`.
    fn check_value(&self, path: &str, shown: &str, value: &Value, wrong: &mut WrongFields) {
        let Some(kind) = self.0.get(path) else { return wrong.unknown.push(shown.to_owned()) };
        match (*kind, value) {
            ("struct", Value::Object(fields)) => self.check_struct(&format!("{path}."), &format!("{shown}."), fields, wrong),
            ("map", Value::Object(entries)) => {
                for (key, value) in entries {
                    self.check_value(&format!("{path}.*"), &format!("{shown}.{}", quote_key(key)), value, wrong);
                }
            }
            ("list", Value::Array(items)) => {
                for (index, item) in items.iter().enumerate() {
                    self.check_value(&format!("{path}.*"), &format!("{shown}[{index}]"), item, wrong);
                }
            }
            _ => wrong.mistyped.extend(describe_mismatch(kind, value).map(|wanted| (shown.to_owned(), wanted))),
        }
    }

    /// The fields of all minors as a JSON Schema. A struct lists them as `fields`, not as `properties`, since it may have others.
    pub fn build_schema(component: &str) -> Value {
        Self::read(component, None).describe_struct("")
    }

    fn describe_struct(&self, prefix: &str) -> Value {
        let names = self.0.keys().filter_map(|path| path.strip_prefix(prefix)).filter(|name| !name.contains('.'));
        let fields: Value = names.map(|name| (name, self.describe_field(&format!("{prefix}{name}")))).collect();
        json!({"type": "object", "fields": fields})
    }

    fn describe_field(&self, path: &str) -> Value {
        match self.0.get(path).copied() {
            Some("struct") => self.describe_struct(&format!("{path}.")),
            Some("map") => json!({"type": "object", "additionalProperties": self.describe_field(&format!("{path}.*"))}),
            Some("list") => json!({"type": "array", "items": self.describe_field(&format!("{path}.*"))}),
            Some("string" | "duration") => json!({"type": "string"}),
            _ => Value::Null,
        }
    }
}

fn quote_key(key: &str) -> String {
    if key.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_') { key.to_owned() } else { format!("{key:?}") }
}

/// What a value of this type has to be, unless it is that.
fn describe_mismatch(kind: &str, value: &Value) -> Option<&'static str> {
    let (fits, wanted) = match kind {
        "struct" | "map" => (value.is_object(), "a table"),
        "list" => (value.is_array(), "a list"),
        "boolean" => (value.is_boolean(), "true or false, without quotes"),
        "integer" => (value.as_f64().is_some_and(|number| number.fract() == 0.0), "a whole number, without quotes"),
        "number" => (value.is_number(), "a number, without quotes"),
        "string" if value.is_object() => (false, "a string; a key that has a dot needs quotes"),
        "string" => (value.is_string(), "a string, in quotes"),
        "duration" => (value.as_str().is_some_and(is_duration), "a duration such as \"90s\" or \"48h\""),
        _ => return None,
    };
    (!fits).then_some(wanted)
}

/// As Go's `time.ParseDuration` reads it.
fn is_duration(text: &str) -> bool {
    const UNITS: [&str; 8] = ["ns", "us", "\u{b5}s", "\u{3bc}s", "ms", "s", "m", "h"];
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let has_units = text.split(is_numeric).all(|unit| unit.is_empty() || UNITS.contains(&unit));
    let has_numbers = text.split(|c| !is_numeric(c)).all(|number| number.is_empty() || number.parse::<f64>().is_ok());
    text == "0" || (text.starts_with(is_numeric) && !text.ends_with(is_numeric) && has_units && has_numbers)
}
