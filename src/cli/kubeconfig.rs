//! A kubeconfig merged into another: of entries of the same name, what leads to the cluster and into it is replaced. Everything else stays.

mod others;

use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use super::output_file::OutputFile;
use crate::secret::Secret;
use crate::shell::word;

/// Lists of named entries, with the field that holds what an entry says.
const LISTS: [(&str, &str); 3] = [("clusters", "cluster"), ("users", "user"), ("contexts", "context")];
/// Other ways to trust a server, and to log in: kubectl would refuse them beside ours, or take them instead.
const RIVALS: [&str; 12] = [
    "client-certificate-data",
    "client-key-data",
    "certificate-authority",
    "insecure-skip-tls-verify",
    "client-certificate",
    "client-key",
    "token",
    "tokenFile",
    "username",
    "password",
    "exec",
    "auth-provider",
];

#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    #[error("{path} is not a kubeconfig: {why}; nothing was written")]
    Unreadable { path: String, why: String },
    #[error("{path} cannot be written: {why}")]
    Unwritable { path: String, why: String },
    #[error("no home directory is known; name a file with --kubeconfig FILE")]
    NoHome,
}

/// The file that `kubectl` would change: the given one, else the first of `KUBECONFIG` that exists (or its last), else
/// `~/.kube/config`.
pub fn target(given: Option<&Path>, variable: Option<&str>, home: Option<&Path>) -> Result<PathBuf, KubeconfigError> {
    if let Some(given) = given {
        return Ok(given.to_owned());
    }
    let listed: Vec<PathBuf> = variable
        .map(|list| std::env::split_paths(list).filter(|path| !path.as_os_str().is_empty()).collect())
        .unwrap_or_default();
    if let Some(path) = listed.iter().find(|path| path.exists()).or(listed.last()) {
        return Ok(path.clone());
    }
    Ok(home.ok_or(KubeconfigError::NoHome)?.join(".kube").join("config"))
}

/// Merges YAML texts. `existing` may be empty.
pub fn merge(existing: &str, new: &str) -> Result<String, String> {
    let new = object(new)?;
    let mut merged = if existing.trim().is_empty() { Map::new() } else { object(existing)? };
    for (key, value) in [("apiVersion", json!("v1")), ("kind", json!("Config")), ("preferences", json!({}))] {
        merged.entry(key).or_insert(value);
    }
    for (list, field) in LISTS {
        let Some(Value::Array(added)) = new.get(list) else { continue };
        let slot = merged.entry(list).or_insert_with(|| json!([]));
        if slot.is_null() {
            *slot = json!([]);
        }
        let Value::Array(entries) = slot else { return Err(format!("`{list}` is not a list")) };
        for entry in added {
            match entries.iter_mut().find(|old| old.get("name") == entry.get("name")) {
                Some(old) => renew(old, entry, field),
                None => entries.push(entry.clone()),
            }
        }
    }
    if let Some(current) = new.get("current-context") {
        merged.insert("current-context".into(), current.clone());
    }
    serde_saphyr::to_string(&Value::Object(merged)).map_err(|error| error.to_string())
}

/// Rewrites a kubeconfig so that its user runs a credential plugin instead of holding a certificate.
pub fn with_plugin(config: &Secret, exec: Value) -> Result<Secret, String> {
    let mut config = Value::Object(object(config.expose())?);
    *config.pointer_mut("/users/0/user").ok_or("the kubeconfig has no user")? = json!({"exec": exec});
    serde_saphyr::to_string(&config).map(Secret::new).map_err(|error| error.to_string())
}

/// Gives an entry what a new one of its name says.
fn renew(old: &mut Value, new: &Value, field: &str) {
    let Some(said) = old.get_mut(field).and_then(Value::as_object_mut) else {
        *old = new.clone();
        return;
    };
    said.retain(|key, _| !RIVALS.contains(&key.as_str()));
    let new = new.get(field).and_then(Value::as_object).into_iter().flatten();
    said.extend(new.map(|(key, value)| (key.clone(), value.clone())));
}

fn object(text: &str) -> Result<Map<String, Value>, String> {
    match serde_saphyr::from_str::<Value>(text) {
        Ok(Value::Object(map)) => Ok(map),
        Ok(Value::Null) => Ok(Map::new()),
        Ok(_) => Err("it is not a mapping".into()),
        Err(error) => Err(error.to_string().lines().next().unwrap_or_default().to_owned()),
    }
}

/// Merges into a file, at once or not at all; mode 0600, because it holds a client key. A symbolic link stays one.
/// `cas` are those by which the cluster is known. Returns the file, and a sentence about entries of others that were renamed.
pub fn merge_into(path: &Path, new: &str, cas: &[String]) -> Result<(PathBuf, Option<String>), KubeconfigError> {
    let path = std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let shown = path.display().to_string();
    let unwritable = |error: std::io::Error| KubeconfigError::Unwritable { path: shown.clone(), why: error.to_string() };
    let existing = match std::fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
        Err(error) => return Err(KubeconfigError::Unreadable { path: shown, why: error.to_string() }),
    };
    let (merged, renamed) =
        merge_beside_others(&existing, new, cas).map_err(|why| KubeconfigError::Unreadable { path: shown.clone(), why })?;
    path.parent().map_or(Ok(()), std::fs::create_dir_all).map_err(unwritable)?;
    OutputFile::reserve(&path, 0o600).and_then(|file| file.write(&merged)).map_err(unwritable)?;
    Ok((path, renamed))
}

fn merge_beside_others(existing: &str, new: &str, cas: &[String]) -> Result<(String, Option<String>), String> {
    let mut config = Value::Object(if existing.trim().is_empty() { Map::new() } else { object(existing)? });
    let renamed = others::make_room(&mut config, &Value::Object(object(new)?), cas);
    let existing = serde_saphyr::to_string(&config).map_err(|error| error.to_string())?;
    Ok((merge(&existing, new)?, renamed))
}

/// The `exec` entry that an earlier export has written into this file for the user of `new`.
pub fn read_plugin(path: &Path, new: &Secret, cas: &[String]) -> Option<Value> {
    let config = Value::Object(object(&std::fs::read_to_string(path).ok()?).ok()?);
    others::find_plugin(&config, &Value::Object(object(new.expose()).ok()?), cas).cloned()
}

/// The kubectl commands that remove a cluster's contexts and its entry, if that has one of these CAs.
pub fn list_removals(path: &Path, cluster: &str, cas: &[String]) -> Vec<String> {
    let config = std::fs::read_to_string(path).ok().and_then(|text| object(&text).ok()).unwrap_or_default();
    let entries = |list: &str| config.get(list).and_then(Value::as_array).into_iter().flatten();
    let is_named = |entry: &Value, field: &str| entry.pointer(field).and_then(Value::as_str) == Some(cluster);
    let mut ours = entries("clusters").filter(|entry| is_named(entry, "/name")).filter_map(|entry| entry.get("cluster"));
    if !ours.any(|entry| others::has_ca(entry, cas)) {
        return vec![];
    }
    let contexts = entries("contexts").filter(|entry| is_named(entry, "/context/cluster"));
    let contexts = contexts.filter_map(|entry| Some(("context", entry.get("name")?.as_str()?)));
    let remove = |(kind, name)| format!("kubectl config delete-{kind} {} --kubeconfig {}", word(name), word(path.display()));
    contexts.chain([("cluster", cluster)]).map(remove).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn config(name: &str, server: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Config\nclusters:\n- name: {name}\n  cluster: {{server: '{server}'}}\nusers:\n- name: {name}\n  user: {{token: t}}\n\
             contexts:\n- name: {name}\n  context: {{cluster: {name}, user: {name}}}\ncurrent-context: {name}\n"
        )
    }

    fn value(text: &str) -> Value {
        serde_saphyr::from_str(text).unwrap()
    }

    #[test]
    fn into_nothing_it_is_the_new_one() {
        let merged = value(&merge("", &config("demo", "https://a")).unwrap());
        assert_eq!(merged["current-context"], "demo");
        assert_eq!(merged["clusters"][0]["cluster"]["server"], "https://a");
    }

    #[test]
    fn what_is_no_kubeconfig_is_refused_and_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config");
        for text in ["- a\n", "clusters: 3\n", "a: [\n"] {
            std::fs::write(&path, text).unwrap();
            assert!(merge_into(&path, &config("demo", "https://a"), &[]).is_err(), "{text}");
            assert_eq!(std::fs::read_to_string(&path).unwrap(), text);
        }
    }

    #[cfg(unix)]
    #[test]
    fn the_file_is_private_and_a_link_stays_a_link() {
        use std::os::unix::fs::PermissionsExt;
        let folder = tempfile::tempdir().unwrap();
        let (real, link) = (folder.path().join("real"), folder.path().join("deep").join("link"));
        std::fs::write(&real, "").unwrap();
        std::fs::create_dir(folder.path().join("deep")).unwrap();
        std::fs::set_permissions(&real, std::fs::Permissions::from_mode(0o644)).unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        merge_into(&link, &config("demo", "https://a"), &[]).unwrap();
        assert!(link.is_symlink());
        assert_eq!(std::fs::metadata(&real).unwrap().permissions().mode() & 0o777, 0o600);
        let new = folder.path().join("a").join("b");
        merge_into(&new, &config("demo", "https://a"), &[]).unwrap();
        assert_eq!(std::fs::metadata(&new).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn the_target_is_the_one_of_kubectl() {
        let folder = tempfile::tempdir().unwrap();
        let (a, b) = (folder.path().join("a"), folder.path().join("b"));
        std::fs::write(&b, "").unwrap();
        let list = std::env::join_paths([&a, &b]).unwrap().into_string().unwrap();
        let home = Some(Path::new("/home/me"));
        assert_eq!(target(None, Some(&list), home).unwrap(), b, "the first that exists");
        std::fs::remove_file(&b).unwrap();
        assert_eq!(target(None, Some(&list), home).unwrap(), b, "or the last");
        assert_eq!(target(None, None, home).unwrap(), Path::new("/home/me/.kube/config"));
        assert_eq!(target(Some(&a), Some(&list), home).unwrap(), a);
    }

    /// All that a kubeconfig may hold (k8s.io/client-go/tools/clientcmd/api/v1).
    #[test]
    fn what_the_user_has_set_stays_also_in_entries_that_are_renewed() {
        let extension = json!([{ "name": "note", "extension": { "since": "2026-01-01", "pinned": true } }]);
        let before = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "other",
            "preferences": { "colors": true },
            "extensions": extension,
            "clusters": [
                { "name": "demo", "cluster": {
                    "server": "https://old", "certificate-authority": "/old.crt", "insecure-skip-tls-verify": true,
                    "proxy-url": "socks5://localhost:1080", "tls-server-name": "api", "disable-compression": true,
                    "extensions": extension,
                }},
                { "name": "other", "cluster": { "server": "https://other", "insecure-skip-tls-verify": true } },
            ],
            "users": [
                { "name": "demo", "user": {
                    "token": "old", "exec": { "command": "aws" }, "as": "jane", "as-groups": ["ops"], "extensions": extension,
                }},
                { "name": "other", "user": { "exec": { "command": "aws", "args": ["eks"], "env": [{ "name": "A", "value": "yes" }] } } },
            ],
            "contexts": [
                { "name": "demo", "context": { "cluster": "demo", "user": "jane", "namespace": "shop", "extensions": extension } },
                { "name": "other", "context": { "cluster": "other", "user": "other", "namespace": "0123" } },
            ],
        });
        let merged = value(&merge(&serde_saphyr::to_string(&before).unwrap(), &config("demo", "https://new")).unwrap());
        let mut expected = before;
        expected["current-context"] = json!("demo");
        let cluster = expected["clusters"][0]["cluster"].as_object_mut().unwrap();
        cluster.insert("server".into(), json!("https://new"));
        cluster.retain(|key, _| !["certificate-authority", "insecure-skip-tls-verify"].contains(&key.as_str()));
        let user = expected["users"][0]["user"].as_object_mut().unwrap();
        user.insert("token".into(), json!("t"));
        user.remove("exec");
        expected["contexts"][0]["context"]["user"] = json!("demo");
        assert_eq!(merged, expected);
    }

    proptest! {
        #[test]
        fn what_is_not_ours_stays_as_it_was(
            names in proptest::collection::btree_set("[a-z]{1,6}", 0..6), extra in "[a-z ]{0,12}", number in any::<i32>(),
        ) {
            let entry = |name: &String| json!({ "name": name, "x": { "extra": extra, "number": number } });
            let entries: Vec<Value> = names.iter().map(entry).collect();
            let mut before = json!({ "clusters": entries, "users": entries, "contexts": entries });
            before["extensions"] = json!([{ "name": "other", "extension": extra }]);
            before["current-context"] = json!("other");
            let text = serde_saphyr::to_string(&before).unwrap();
            let merged = value(&merge(&text, &config("demo", "https://a")).unwrap());
            for (list, _) in LISTS {
                let others: Vec<&Value> = merged[list].as_array().unwrap().iter().filter(|entry| entry["name"] != "demo").collect();
                let expected: Vec<&Value> = before[list].as_array().unwrap().iter().filter(|entry| entry["name"] != "demo").collect();
                prop_assert_eq!(others, expected);
                prop_assert_eq!(merged[list].as_array().unwrap().iter().filter(|entry| entry["name"] == "demo").count(), 1);
            }
            prop_assert_eq!(&merged["extensions"], &before["extensions"]);
            prop_assert_eq!(&merged["current-context"], "demo");
            let again = merge(&serde_saphyr::to_string(&merged).unwrap(), &config("demo", "https://a")).unwrap();
            prop_assert_eq!(value(&again), merged, "twice is once");
        }
    }
}
