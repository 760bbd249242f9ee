//! How the settings that an adopted host runs with differ from those that the spec would give it.

mod units;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::secrets::has_secret;
use crate::clean;
use crate::desired::settings::{Difference, Said, differences};
use crate::diagnostic::Diagnostic;

/// Keys that a change of settings keeps, or that have no effect on a machine that has joined.
pub(super) const IGNORED: [&str; 8] = [
    // The certificate itself is compared.
    "ConfigMap/kubeadm-config.ClusterConfiguration.apiServer.certSANs",
    "etcd.--initial-cluster",
    "etcd.--initial-cluster-state",
    "etcd.image",
    "containerd.imports",
    "kubelet.--register-with-taints",
    "kubelet.--node-labels",
    "kubelet.--bootstrap-kubeconfig",
];

/// Parts of keys whose values may be secrets.
const SECRET: [&str; 9] = [".env", ".extraenvs", ".users.", ".auth.", ".auths.", ".header", "password", "secret", "-token."];

pub struct Differences {
    /// Each key begins with its program, as in `kube-apiserver.--profiling`.
    pub changes: Vec<Difference>,
    /// What would stop the first update.
    pub obstacles: Vec<Diagnostic>,
    /// The API does not take one of the host's kubeconfigs, so its objects may not have been compared.
    pub is_api_silent: bool,
}

impl Differences {
    pub fn parse(answer: &str) -> Result<Self, String> {
        let (mut has, mut gets) = (Said::new(), Said::new());
        let mut obstacles = vec![];
        for line in answer.lines() {
            match Vec::from_iter(line.split('\t'))[..] {
                ["obstacle", what, fix] => obstacles.push(Diagnostic::new(clean::whole_line(what)).next(clean::line(fix))),
                ["change", subject, old, new] => {
                    add_fields(&mut has, subject, &old.into());
                    add_fields(&mut gets, subject, &new.into());
                }
                _ => {}
            }
            let (settings, name, encoded) = match Vec::from_iter(line.split(' '))[..] {
                ["has", name, encoded] => (&mut has, name, encoded),
                ["gets", name, encoded] => (&mut gets, name, encoded),
                _ => continue,
            };
            let text = STANDARD.decode(encoded).ok().and_then(|bytes| String::from_utf8(bytes).ok());
            text.and_then(|text| add_component(settings, name, &text))
                .ok_or_else(|| format!("the settings of {} cannot be read", clean::line(name)))?;
        }
        // containerd prints the options of a runtime only if its file names them, as `containerd config default` does.
        for settings in [&mut has, &mut gets] {
            settings.retain(|key, value| !key.contains(".runc.options.") || !["0", "false"].contains(&value.as_str()));
        }
        // What kubeadm's own ConfigMaps gain is a repeat of what the components get.
        gets.retain(|key, _| !key.starts_with("ConfigMap/") || has.contains_key(key));
        // Of this one, kubeadm replaces only its own file.
        has.retain(|key, _| {
            key.strip_prefix("ConfigMap/kubeadm-config.").is_none_or(|rest| rest.starts_with("ClusterConfiguration"))
        });
        let changes = differences(has, gets).into_iter().filter(|change| !IGNORED.contains(&change.key.as_str()));
        Ok(Self {
            changes: changes.map(redact).collect(),
            obstacles,
            is_api_silent: answer.lines().any(|line| line == "silent api"),
        })
    }
}

/// The settings in which two texts of a component differ. `None`: one of them cannot be read.
pub(super) fn compare_settings(name: &str, was: &str, is: &str) -> Option<Vec<Difference>> {
    let (mut old, mut new) = (Said::new(), Said::new());
    add_component(&mut old, name, was)?;
    add_component(&mut new, name, is)?;
    Some(differences(old, new).into_iter().map(redact).collect())
}

fn add_component(settings: &mut Said, name: &str, text: &str) -> Option<()> {
    match name {
        _ if text.is_empty() => return None,
        "kubelet-flags" => {
            let flags = text.lines().find_map(|line| line.strip_prefix("KUBELET_KUBEADM_ARGS="))?.trim_matches(['"', '\'']);
            add_command(settings, "kubelet", ["kubelet"].into_iter().chain(flags.split_whitespace()));
        }
        "certificate" => settings.extend(text.lines().map(|san| (format!("certificate.{san}"), "a name of the API".into()))),
        "kubelet-command" => add_command(settings, "kubelet", text.lines()),
        "containerd" => add_fields(settings, name, &toml::from_str(text).ok()?),
        "kubelet" | "kube-proxy" | "coredns" => add_fields(settings, name, &parse_yaml(text).filter(Value::is_object)?),
        "object" => add_object(settings, parse_yaml(text)?)?,
        _ if name.ends_with(".service") => units::add_unit(settings, name, text),
        _ => add_pod(settings, name, parse_yaml(text)?)?,
    }
    Some(())
}

/// As leniently as the kubelet does.
fn parse_yaml(text: &str) -> Option<Value> {
    let options = serde_saphyr::options! { duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins, with_snippet: false, };
    serde_saphyr::from_str_with_options(text, options).ok()
}

/// One that kubeadm replaces whole. The files in a ConfigMap are compared field by field.
fn add_object(settings: &mut Said, mut object: Value) -> Option<()> {
    const BOOKKEEPING: [&str; 2] =
        ["kubectl.kubernetes.io/last-applied-configuration", "kubeadm.kubernetes.io/component-config.hash"];
    let key = format!("{}/{}", object.get("kind")?.as_str()?, object.pointer("/metadata/name")?.as_str()?);
    let fields = object.as_object_mut()?;
    let mut metadata = fields.remove("metadata")?;
    if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
        annotations.retain(|name, _| !BOOKKEEPING.contains(&name.as_str()));
    }
    metadata
        .as_object_mut()?
        .retain(|name, _| ["labels", "annotations", "finalizers", "ownerReferences"].contains(&name.as_str()));
    add_fields(settings, &key, &metadata);
    for (name, file) in fields.remove("data").as_ref().and_then(Value::as_object).into_iter().flatten() {
        let parsed = file.as_str().and_then(parse_yaml).filter(Value::is_object);
        let key = if name == "config.conf" { "kube-proxy".into() } else { format!("{key}.{name}") };
        add_fields(settings, &key, parsed.as_ref().unwrap_or(file));
    }
    // The API server fills that field in.
    for subject in fields.get_mut("subjects").and_then(Value::as_array_mut).into_iter().flatten() {
        subject.as_object_mut()?.remove("apiGroup");
    }
    add_fields(settings, &key, &object);
    Some(())
}

fn add_pod(settings: &mut Said, name: &str, mut pod: Value) -> Option<()> {
    let containers = pod.pointer_mut("/spec/containers")?.as_array_mut()?;
    let position = containers.iter().position(|container| container.get("name").is_some_and(|own| own == name))?;
    let mut container = containers.remove(position);
    let words = ["command", "args"].map(|field| container.get_mut(field).map(Value::take).unwrap_or_default());
    add_command(settings, name, words.iter().filter_map(Value::as_array).flatten().filter_map(Value::as_str));
    add_fields(settings, name, &container);
    add_fields(settings, name, &pod);
    Some(())
}

/// The values of a repeated flag are joined, unless it is known to take only one.
fn add_command<'a>(settings: &mut Said, name: &str, words: impl Iterator<Item = &'a str>) {
    let mut words = words.peekable();
    let mut flags: BTreeMap<&str, Vec<&str>> = [("program", Vec::from_iter(words.next()))].into();
    while let Some(word) = words.next() {
        let apart = || (word, words.next_if(|next| !next.starts_with('-')).unwrap_or("true"));
        let (flag, value) = word.split_once('=').unwrap_or_else(apart);
        let values = flags.entry(flag).or_default();
        if flag.ends_with("-address") || flag.ends_with("-port") || ["true", "false"].contains(&value) {
            values.clear();
        }
        values.push(value);
    }
    for (flag, mut values) in flags {
        values.dedup();
        settings.insert(format!("{name}.{flag}"), values.join(","));
    }
}

/// Lists of named things, such as volumes, are compared by name. An empty value is the same as none.
fn add_fields(settings: &mut Said, key: &str, value: &Value) {
    let name_of = |item: &Value| item.get("name")?.as_str().map(str::to_owned);
    match value {
        Value::Null => {}
        Value::String(text) if text.is_empty() => {}
        Value::String(text) => drop(settings.insert(key.into(), text.clone())),
        Value::Object(fields) => fields.iter().for_each(|(field, value)| add_fields(settings, &format!("{key}.{field}"), value)),
        Value::Array(items) if items.iter().all(|item| name_of(item).is_some()) => {
            for item in items {
                let key = format!("{key}.{}", name_of(item).unwrap_or_default());
                add_fields(settings, &key, item);
                settings.remove(&format!("{key}.name"));
            }
        }
        other => {
            let mut sorted = other.clone();
            sorted.sort_all_objects();
            settings.insert(key.into(), sorted.to_string());
        }
    }
}

fn redact(change: Difference) -> Difference {
    let key = change.key.to_lowercase() + ".";
    let is_secret = SECRET.iter().any(|part| key.contains(part));
    // Lists are JSON by now.
    let holds_secret = |value: &str| has_secret(&change.key, &serde_json::from_str(value).unwrap_or_else(|_| value.into()));
    let show = |value: String| match is_secret || holds_secret(&value) {
        true => "(not shown)".to_owned(),
        false => clean::line(&value),
    };
    Difference {
        key: clean::line(&change.key.replace(".plugins.io.containerd.grpc.v1.", ".")),
        was: change.was.map(show),
        is: change.is.map(show),
    }
}
