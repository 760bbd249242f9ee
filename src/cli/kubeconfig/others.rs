//! Entries of a kubeconfig that have the names of ours and belong to something else. They stay, under other names.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::clean::marked;

/// What the entry says that has the name of the new one in this list.
fn find_namesake<'a>(config: &'a Value, new: &Value, kind: &str) -> Option<&'a Value> {
    let name = new.pointer(&format!("/{kind}s/0/name"))?;
    config.get(format!("{kind}s"))?.as_array()?.iter().find(|entry| entry.get("name") == Some(name))?.get(kind)
}

pub(super) fn has_ca(cluster: &Value, cas: &[String]) -> bool {
    let data = cluster.get("certificate-authority-data").and_then(Value::as_str).and_then(|data| STANDARD.decode(data).ok());
    data.is_some_and(|pem| cas.iter().any(|ca| String::from_utf8_lossy(&pem).contains(ca.trim())))
}

/// The server of a cluster entry that has neither our address nor one of our CAs.
fn find_other_server<'a>(config: &'a Value, new: &Value, cas: &[String]) -> Option<&'a str> {
    let old = find_namesake(config, new, "cluster")?;
    let server = old.get("server")?;
    server.as_str().filter(|_| !has_ca(old, cas) && Some(server) != new.pointer("/clusters/0/cluster/server"))
}

fn is_our_plugin(exec: &Value) -> bool {
    let word = |n: usize| exec.get("args")?.get(n)?.as_str();
    (word(0), word(1)) == (Some("export"), Some("credential"))
}

/// Whether both run the same program for the same issuer.
fn is_same_login(exec: &Value, new: &Value) -> bool {
    let Some(new) = new.pointer("/users/0/user/exec") else { return false };
    ["/command", "/args/0", "/args/1"].iter().all(|field| exec.pointer(field) == new.pointer(field))
}

/// The `exec` entry that an earlier export has given this user.
pub(super) fn find_plugin<'a>(config: &'a Value, new: &Value, cas: &[String]) -> Option<&'a Value> {
    find_namesake(config, new, "user")?
        .get("exec")
        .filter(|exec| is_our_plugin(exec) && find_other_server(config, new, cas).is_none())
}

/// Renames what `new` would overwrite, and returns a sentence that says so.
pub(super) fn make_room(config: &mut Value, new: &Value, cas: &[String]) -> Option<String> {
    let server = find_other_server(config, new, cas).map(marked);
    let leads_elsewhere =
        find_namesake(config, new, "context").is_some_and(|old| old.get("cluster") != new.pointer("/clusters/0/name"));
    let has_other_plugin = find_namesake(config, new, "user").is_some_and(|old| {
        old.get("auth-provider").is_some()
            || old.get("exec").is_some_and(|exec| !is_our_plugin(exec) && !is_same_login(exec, new))
    });
    let has_other_user = find_namesake(config, new, "context").is_some_and(|old| old.get("user") != new.pointer("/users/0/name"));
    let (kinds, why): (&[&str], String) = match server {
        Some(server) => (&["cluster", "user", "context"], format!("another cluster, at {server}")),
        None if leads_elsewhere => (&["user", "context"], "another cluster".into()),
        None if has_other_plugin => (&["user", "context"], "another credential plugin".into()),
        None if has_other_user => (&["context"], "another user".into()),
        None => return None,
    };
    let renamed: Vec<String> = kinds.iter().filter_map(|kind| rename(config, new, kind)).collect();
    Some(format!("The same name was in use for {why}. That is kept as {}.", renamed.join(", ")))
}

/// Gives the entry a free name, also in the contexts that refer to it.
fn rename(config: &mut Value, new: &Value, kind: &str) -> Option<String> {
    let name = new.pointer(&format!("/{kind}s/0/name"))?.as_str()?;
    let entries = config.get_mut(format!("{kind}s"))?.as_array_mut()?;
    let is_named = |entry: &Value, name: &str| entry.get("name").and_then(Value::as_str) == Some(name);
    let mut candidates = (1..=entries.len()).map(|n| format!("{name}-other-{n}"));
    let free = candidates.find(|candidate| !entries.iter().any(|entry| is_named(entry, candidate)))?;
    *entries.iter_mut().find(|entry| is_named(entry, name))?.get_mut("name")? = free.as_str().into();
    for context in config.get_mut("contexts").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(reference) =
            context.pointer_mut(&format!("/context/{kind}")).filter(|reference| reference.as_str() == Some(name))
        {
            *reference = free.as_str().into();
        }
    }
    Some(format!("{kind} {free}"))
}
