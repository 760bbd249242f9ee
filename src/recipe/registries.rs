//! Mirrors for containerd, and credentials. A password goes only to those that the spec names it for.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::secrets::credentials;
use super::steps::{List, MINUTE, Work, body};
use super::template::render;
use crate::cluster::Cluster;

pub(super) fn write(list: &mut List, step: &'static str, cluster: &Cluster) -> Result<(), String> {
    let (mut files, mut logins) = (vec![], BTreeMap::new());
    for registry in &cluster.registries {
        let login = credentials(registry)?.map(|secret| STANDARD.encode(secret.expose()));
        if registry.mirrors.is_empty() {
            logins.extend(login.map(|login| (&registry.name, json!({"auth": login}))));
            continue;
        }
        let values = json!({"mirrors": registry.mirrors, "authorization": login.map(|login| format!("Basic {login}"))});
        let path = format!("/etc/containerd/certs.d/{}/hosts.toml", registry.name);
        files.push(json!({"path": path, "text": render("containerd/hosts.toml.j2", values)?}));
    }
    if !logins.is_empty() {
        files.push(json!({"path": "/var/lib/kubelet/config.json", "text": json!({"auths": logins}).to_string()}));
    }
    list.add(step, MINUTE, Work::Now(body("registries", json!({"files": files}))?));
    Ok(())
}
