//! The kubelet's credential provider for Amazon ECR. It is a script, so that nothing has to be downloaded or bundled.

use serde_json::json;

use super::kubeadm::File;
use super::steps::{List, MINUTE, Work, files, program};
use super::template::render;
use crate::cluster::{Cluster, ECR_CONFIG, ECR_DIRECTORY};
use crate::secret::Secret;

const NAME: &str = "kubewright-ecr";

/// A kubelet that has the flags does not start without these files.
pub(super) fn provider(list: &mut List, cluster: &Cluster) -> Result<(), String> {
    if !cluster.features.ecr {
        return Ok(());
    }
    let script = program(cluster, "/etc/kubernetes/kubelet.conf")? + &render("ecr-credentials.sh.j2", json!({"ecr": true}))?;
    let provider = json!({
        "name": NAME, "apiVersion": "credentialprovider.kubelet.k8s.io/v1", "defaultCacheDuration": "6h",
        "matchImages": ["*.dkr.ecr.*.amazonaws.com", "*.dkr.ecr.*.amazonaws.com.cn", "*.dkr.ecr-fips.*.amazonaws.com"],
    });
    let config = json!({"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig", "providers": [provider]});
    let both = vec![
        File { path: format!("{ECR_DIRECTORY}/{NAME}"), mode: "0755", text: Secret::new(script) },
        File { path: ECR_CONFIG.into(), mode: "0644", text: Secret::new(format!("{config:#}\n")) },
    ];
    list.add("ecr", MINUTE, Work::Now(files(None, both)?));
    Ok(())
}
