//! The form in which the model goes into the names of launch templates. Another form would mark every machine for replacement.
//!
//! Each function names all fields, so the compiler asks about a new one. Leave it out, or add it only where it is not the default.

use serde_json::{Value, json};

use super::settings::Told;
use crate::cluster::{Content, MachineFile, Marks, Registry, Taint, Tuning, Volume, is_default};

pub(super) fn volume(Volume { size_gib, kind, tuning }: &Volume) -> Value {
    match tuning {
        Tuning { iops: None, throughput: None, kms_key: None } => json!({"size_gib": size_gib, "kind": kind}),
        Tuning { iops, throughput, kms_key } => {
            json!({"size_gib": size_gib, "kind": kind, "tuning": {"iops": iops, "throughput": throughput, "kms_key": kms_key}})
        }
    }
}

/// `lasting` covers the release.
pub(super) fn told(Told { live, lasting, runtime, release: _ }: &Told) -> Value {
    match is_default(runtime) {
        true => json!({"live": live, "lasting": lasting}),
        false => json!({"live": live, "lasting": lasting, "runtime": runtime}),
    }
}

/// Only control-plane nodes have `runs_workloads`.
pub(super) fn marks(Marks { labels, taints, runs_workloads: _ }: &Marks) -> Value {
    let taint = |Taint { key, value, effect }: &Taint| json!({"key": key, "value": value, "effect": effect.as_str()});
    json!({"labels": labels, "taints": Value::from_iter(taints.iter().map(taint))})
}

pub(super) fn file(MachineFile { path, mode, content }: &MachineFile) -> Value {
    let content = match content {
        Content::Text(text) => json!({"text": text}),
        Content::Env(name) => json!({"env": name}),
    };
    json!({"path": path, "mode": mode, "content": content})
}

pub(super) fn registry(Registry { name, mirrors, credentials_env }: &Registry) -> Value {
    json!({"name": name, "mirrors": mirrors, "credentials_env": credentials_env})
}
