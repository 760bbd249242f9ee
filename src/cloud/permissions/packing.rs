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
