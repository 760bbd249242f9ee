//! Mirrors for the container runtime, and credentials. A password goes only to those that the spec names it for.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::kubeadm::File;
use super::runtime::{Mirrored, described, setup};
use super::secrets::credentials;
use super::steps::{List, MINUTE, Work, body};
use crate::cluster::{Cluster, Runtime};
use crate::secret::Secret;

/// For the runtime that the machine has, or for `coming`, which it is about to get.
pub(super) fn write(list: &mut List, step: &'static str, cluster: &Cluster, coming: Option<Runtime>) -> Result<(), String> {
    let mut all = BTreeMap::new();
    for runtime in Runtime::ALL {
        all.insert(runtime.as_str(), described(&files(cluster, runtime)?));
    }
    list.add(step, 2 * MINUTE, Work::Now(body("registries", json!({"files": all, "runtime": coming.map(Runtime::as_str)}))?));
    Ok(())
}

pub(super) fn files(cluster: &Cluster, runtime: Runtime) -> Result<Vec<File>, String> {
    let (mut mirrored, mut logins) = (vec![], BTreeMap::new());
    for registry in &cluster.registries {
        let login = credentials(registry)?.map(|secret| Secret::new(STANDARD.encode(secret.expose())));
        if registry.mirrors.is_empty() {
            logins.extend(login.map(|login| (&registry.name, json!({"auth": login.expose()}))));
            continue;
        }
        // The spec suits the runtimes that it names. A machine may still have another.
        let suits = |url: &&str| runtime.refuses_mirror(&registry.name, url, login.is_some()).is_none();
        let urls = registry.mirrors.iter().map(String::as_str).filter(suits).collect();
        mirrored.push(Mirrored { name: &registry.name, urls, login });
    }
    let mut files = (setup(runtime).mirrors)(&mirrored)?;
    if !logins.is_empty() {
        let text = Secret::new(json!({"auths": logins}).to_string());
        files.push(File { path: "/var/lib/kubelet/config.json".into(), mode: "0600", text });
    }
    Ok(files)
}
