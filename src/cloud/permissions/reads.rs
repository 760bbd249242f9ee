//! The part of the operator's policies that a dry run needs.

use serde_json::Value;

fn is_read(action: &Value) -> bool {
    let name = action.as_str().and_then(|action| action.split_once(':')).map_or("", |(_, name)| name);
    // The last is for a state that KMS encrypts.
    ["Describe", "Get", "List", "Decrypt"].iter().any(|verb| name.starts_with(verb))
}

/// Statements and policies without a read are dropped.
pub fn keep_reads(mut policies: Vec<(&'static str, Value)>) -> Vec<(&'static str, Value)> {
    policies.retain_mut(|(_, policy)| {
        let Some(statements) = policy.get_mut("Statement").and_then(Value::as_array_mut) else { return false };
        statements.retain_mut(|statement| match statement.get_mut("Action") {
            Some(Value::Array(actions)) => {
                actions.retain(is_read);
                !actions.is_empty()
            }
            other => other.is_some_and(|action| is_read(action)),
        });
        !statements.is_empty()
    });
    policies
}
