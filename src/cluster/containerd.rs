//! What the fields of `[containerd]` mean for its `config.toml`.

use serde_json::Value;

use super::Fields;

/// The tables of plugins, by their names.
pub fn list_plugins(settings: &Fields) -> impl Iterator<Item = (&String, &Value)> {
    settings.get("plugins").and_then(Value::as_object).into_iter().flatten()
}

/// The version of the file that these settings are written for.
pub fn file_version(settings: &Fields) -> u64 {
    let of_plugins = if list_plugins(settings).any(|(name, _)| name.contains(".cri.v1.")) { 3 } else { 2 };
    settings.get("version").and_then(Value::as_u64).unwrap_or_default().max(of_plugins)
}
