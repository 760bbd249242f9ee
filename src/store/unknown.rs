//! Finds a stored field that this release does not know, and that its next write would drop.
//!
//! `serde_ignored` sees nothing below `#[serde(flatten)]` or in a tagged enum, and states have both. So the parsed value is written
//! again, and compared with what was stored.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Returns the JSON pointer of the first such field. `parsed` is what serde has made of the bytes.
pub(super) fn find_unknown_field<T: Serialize + DeserializeOwned>(bytes: &[u8], parsed: &T) -> Option<String> {
    let written = serde_json::to_vec_pretty(parsed).ok()?;
    if written == bytes.trim_ascii_end() {
        return None;
    }
    let mut stored: Value = serde_json::from_slice(bytes).ok()?;
    let mut dropped = vec![];
    list_dropped(&stored, &serde_json::from_slice(&written).ok()?, "", &mut dropped);
    // A known field is left out too if it has its default. But only an unknown field accepts a value that fits no type.
    dropped.into_iter().find(|path| {
        let Some(original) = stored.pointer_mut(path).map(|field| std::mem::replace(field, json!(-0.5))) else { return false };
        let is_ignored = serde_json::to_vec(&stored).and_then(|probe| serde_json::from_slice::<T>(&probe)).is_ok();
        if let Some(field) = stored.pointer_mut(path) {
            *field = original;
        }
        is_ignored
    })
}

/// serde_json's limit of depth also bounds this recursion.
fn list_dropped(stored: &Value, written: &Value, path: &str, dropped: &mut Vec<String>) {
    for (name, field) in stored.as_object().into_iter().flatten() {
        let path = format!("{path}/{}", name.replace('~', "~0").replace('/', "~1"));
        if written.get(name).is_none() {
            dropped.push(path.clone());
        }
        list_dropped(field, written.get(name).unwrap_or(&Value::Null), &path, dropped);
    }
    for (index, item) in stored.as_array().into_iter().flatten().enumerate() {
        list_dropped(item, written.get(index).unwrap_or(&Value::Null), &format!("{path}/{index}"), dropped);
    }
}
