//! Fields of `[containerd]` that its `config dump` accepts, and with which no pod starts or that have no effect.

use serde_json::Value;

use super::WrongValue;
use crate::cluster::containerd::{file_version, list_plugins};
use crate::cluster::{Cluster, Fields, InstanceGroup, Runtime};

const OLD_PLUGIN: &str = "io.containerd.grpc.v1.cri";
/// The fields that have stayed in that plugin in version 3 of the file.
const OF_THE_SERVER: [&str; 6] = [
    "disable_tcp_service",
    "stream_server_address",
    "stream_server_port",
    "stream_idle_timeout",
    "enable_tls_streaming",
    "x509_key_pair_streaming",
];
const REMOVED_SHIMS: [&str; 2] = ["io.containerd.runc.v1", "io.containerd.runtime.v1.linux"];

fn list_settings(cluster: &Cluster) -> impl Iterator<Item = (&InstanceGroup, Fields)> {
    cluster.groups.iter().filter(|group| group.role.has_kubelet()).map(|group| (group, cluster.containerd(group)))
}

pub(super) fn find_wrong(cluster: &Cluster) -> Vec<WrongValue> {
    let mut all = vec![];
    for (group, settings) in list_settings(cluster) {
        let is_upstream = group.settings.runtime == Runtime::UpstreamContainerd;
        let of_upstream = [check_shims(&settings), check_version(cluster, &settings)].into_iter().filter(|_| is_upstream);
        for wrong in of_upstream.chain([check_mirrors(&settings)]).flatten() {
            if !all.contains(&wrong) {
                all.push(wrong);
            }
        }
    }
    all
}

fn check_mirrors(settings: &Fields) -> Option<WrongValue> {
    let conflicts = |registry: &Value| {
        registry["mirrors"].as_object().is_some_and(|mirrors| !mirrors.is_empty()) && registry["config_path"] != ""
    };
    list_plugins(settings).any(|(_, table)| conflicts(&table["registry"])).then(|| WrongValue {
        what: "with registry.mirrors in [containerd], its CRI plugin does not start, because config_path is set too".into(),
        advice: "name the mirrors in [[registries]] instead".into(),
    })
}

fn check_shims(settings: &Fields) -> Option<WrongValue> {
    let mut runtimes =
        list_plugins(settings).filter_map(|(_, table)| table.pointer("/containerd/runtimes")?.as_object()).flatten();
    let shim = runtimes.find_map(|(_, runtime)| REMOVED_SHIMS.into_iter().find(|shim| runtime["runtime_type"] == *shim))?;
    Some(WrongValue {
        what: format!("containerd 2 has no runtime_type {shim}, which [containerd] sets"),
        advice: "write io.containerd.runc.v2".into(),
    })
}

fn check_version(cluster: &Cluster, settings: &Fields) -> Option<WrongValue> {
    let (version, program) = (file_version(settings), cluster.containerd_release().version);
    let is_before_2_3 = program.split('.').filter_map(|number| number.parse::<u32>().ok()).take(2).lt([2, 3]);
    (version > 3 && is_before_2_3).then(|| WrongValue {
        what: format!("containerd {program} cannot read version {version} of its configuration, which [containerd] sets"),
        advice: "write version = 3".into(),
    })
}

/// Only a warning, because such a cluster runs.
pub(super) fn warn_of_ignored_fields(cluster: &Cluster) -> Option<String> {
    list_settings(cluster).find_map(|(_, settings)| {
        let version = Some(file_version(&settings)).filter(|version| *version >= 3)?;
        let fields = settings.get("plugins")?.get(OLD_PLUGIN)?.as_object()?;
        let moved = fields.keys().find(|field| !OF_THE_SERVER.contains(&field.as_str()))?;
        Some(format!(
            "[containerd] has version {version}, in which containerd may ignore {moved:?} of the plugin {OLD_PLUGIN}; \
             move it to io.containerd.cri.v1.images or io.containerd.cri.v1.runtime"
        ))
    })
}
