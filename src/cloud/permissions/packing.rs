//! Packs an operator's policies into few managed policies, since IAM limits how many a user or role can have.

use serde_json::Value;

use crate::desired::boundary::MAX_SIZE;
use crate::desired::roles::document;

/// IAM's default quotas of managed policies for one user, and for one role.
pub const PER_USER: usize = 10;
pub const PER_ROLE: usize = 20;

/// Each policy joins the first one that has room for it, and that one keeps its name.
pub fn pack(policies: Vec<(&'static str, Value)>) -> Vec<(&'static str, Value)> {
    let mut packed: Vec<(&str, Value)> = vec![];
    for (kind, policy) in policies {
        let with_room = packed.iter_mut().find_map(|(_, host)| {
            let joined = join(host, kind, &policy);
            (joined.to_string().len() <= MAX_SIZE).then_some((host, joined))
        });
        match with_room {
            Some((host, joined)) => *host = joined,
            None => packed.push((kind, policy)),
        }
    }
    packed
}

/// A `Sid` must be unique in its policy, so those of `guest` begin with its kind.
fn join(host: &Value, kind: &str, guest: &Value) -> Value {
    let statements = |policy: &Value| policy.get("Statement").and_then(Value::as_array).cloned().unwrap_or_default();
    let mut added = statements(guest);
    for sid in added.iter_mut().filter_map(|statement| statement.get_mut("Sid")) {
        *sid = format!("{kind}{}", sid.as_str().unwrap_or_default()).into();
    }
    document([statements(host), added].concat())
}

/// One short policy that allows the same as all of these. Statements that differ only in their actions or resources become one.
pub fn merge(mut statements: Vec<Value>) -> Value {
    statements.iter_mut().filter_map(Value::as_object_mut).for_each(|fields| drop(fields.shift_remove("Sid")));
    document(unite(unite(statements, "Action"), "Resource"))
}

fn unite(statements: Vec<Value>, field: &str) -> Vec<Value> {
    let mut united: Vec<(Value, Vec<Value>)> = vec![];
    for mut rest in statements {
        let values = match rest.get_mut(field).map(Value::take) {
            Some(Value::Array(values)) => values,
            other => Vec::from_iter(other),
        };
        match united.iter_mut().find(|(known, _)| *known == rest) {
            Some((_, known)) => known.extend(values),
            None => united.push((rest, values)),
        }
    }
    let each = united.into_iter().map(|(mut statement, mut values)| {
        values.sort_by_key(Value::to_string);
        values.dedup();
        if let Some(place) = statement.get_mut(field) {
            *place = if let [only] = values.as_slice() { only.clone() } else { values.into() };
        }
        statement
    });
    each.collect()
}
