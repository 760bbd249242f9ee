//! What `templates/lib/helm.sh.j2` needs: where Helm comes from, and the files of a chart's values.

use serde_json::{Value, json};

use super::cni::release::{HELM_BUNDLED, Helm};
use super::secrets::Secrets;
use crate::cluster::components::lay_over;
use crate::cluster::{Cluster, Fields, Values};

/// A bundle's Helm is preferred to these downloads.
pub(super) fn program(cluster: &Cluster, downloads: &[Helm]) -> Value {
    let one = |helm: &Helm| json!({"machine": helm.machine, "folder": helm.folder, "url": helm.url, "sum": helm.sha256});
    let bundled = (!cluster.has_apt()).then(|| HELM_BUNDLED.replace("bin/", "/usr/bin/"));
    json!({"downloads": downloads.iter().map(one).collect::<Vec<_>>(), "bundled": bundled})
}

/// The texts of values files, secrets among them. Each overrides those before it.
pub(super) fn values(values: &Values, secrets: Secrets, user: &str) -> Result<Vec<String>, String> {
    let mut inline = values.inline.clone();
    for (path, name) in &values.env {
        let secret = Value::from(secrets.variable(name, user)?.expose());
        let nested = path.rsplit('.').fold(secret, |inner, key| Value::Object(Fields::from_iter([(key.to_owned(), inner)])));
        lay_over(&mut inline, nested.as_object().unwrap_or(&Fields::new()));
    }
    Ok(values.file.iter().cloned().chain((!inline.is_empty()).then(|| format!("{:#}\n", Value::Object(inline)))).collect())
}
