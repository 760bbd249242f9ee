//! Tells which values of a host's settings may be secrets, and must stay out of specs and plans.

use serde_json::Value;

use crate::clean;

/// Anywhere in a name.
const PARTS: [&str; 7] = ["password", "passwd", "passphrase", "secret", "token", "credential", "key-data"];
/// As the last word of a name.
const ENDINGS: [&str; 11] = ["auth", "authorization", "cookie", "pass", "pw", "pwd", "pin", "dsn", "apikey", "header", "headers"];

/// `name` is that of a flag or a variable, or a path with dots.
pub fn has_secret(name: &str, value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.iter().any(|(key, field)| {
            let variable = fields.get("name").and_then(Value::as_str).filter(|_| key == "value");
            has_secret(variable.unwrap_or(key), field)
        }),
        Value::Array(items) => {
            // A flag may have its value in the next item.
            let flags = items.iter().map(|item| item.as_str().filter(|word| word.starts_with('-') && !word.contains('=')));
            items.iter().zip([None].into_iter().chain(flags)).any(|(item, flag)| has_secret(flag.unwrap_or(name), item))
        }
        Value::String(text) => is_secret(name, text),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

pub fn is_secret(name: &str, text: &str) -> bool {
    if text.contains("PRIVATE KEY-----") || is_named_secret(name, text) {
        return true;
    }
    if text.trim_start().starts_with("-----BEGIN CERTIFICATE") {
        return false;
    }
    // These are public, and often look random.
    let is_identifier =
        ["client-id", "audiences", "image", "sandbox", "url", "issuer"].iter().any(|ending| name.ends_with(ending));
    text.split([' ', '\n', ',', '&', '?', ';']).any(|word| {
        let is_assigned = word.split_once('=').is_some_and(|(name, value)| is_named_secret(name, value));
        is_assigned || has_login(word) || clean::is_token(word) || (!is_identifier && looks_random(word))
    })
}

fn is_named_secret(name: &str, text: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let last = name.rsplit(['-', '_', '.']).next().unwrap_or_default();
    let is_suspect = PARTS.iter().any(|part| name.contains(part))
        || (ENDINGS.contains(&last) && !name.starts_with("requestheader-"))
        || (last == "key" && name != "key")
        || [".auth.", "header.", "headers."].iter().any(|table| name.contains(table));
    let is_plain = ["", "true", "false"].contains(&text)
        || ["/etc/", "/var/", "/run/", "/opt/", "/srv/", "/usr/", "/mnt/"].iter().any(|root| text.starts_with(root))
        || ["file", "path", "dir"].contains(&last)
        || text.parse::<jiff::SignedDuration>().is_ok()
        || ["version", "syncs"].contains(&last);
    is_suspect && !is_plain
}

/// `https://TOKEN@host` or `USER:PASSWORD@host`
fn has_login(word: &str) -> bool {
    word.split_once('@').is_some_and(|(before, after)| {
        let is_user_name = before.starts_with("oidc:") || before.starts_with("system:");
        before.contains(':') && !is_user_name && !after.starts_with("sha256:")
    })
}

fn looks_random(word: &str) -> bool {
    word.split(|c: char| !c.is_ascii_alphanumeric())
        .any(|run| run.len() >= 20 && run.bytes().filter(u8::is_ascii_digit).count() >= 4)
}
