//! What the machines of a group get besides Kubernetes, and a digest of it that is recorded.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::cluster::{
    Bucket, Cluster, Content, Destination, Extras, Hook, HookAction, InstanceGroup, MachineFile, Schedule, When,
};
use crate::desired::machines::digest;

const PROXY_CA: &str = "/usr/local/share/ca-certificates/kubewright-proxy.crt";
/// The timer of scheduled snapshots reads it.
pub const SNAPSHOT_KEYS: &str = "/var/lib/kubewright/snapshot-keys";
/// It reads this too. A ConfigMap would let whoever writes that have all of etcd.
pub const SNAPSHOT_DESTINATION: &str = "/var/lib/kubewright/snapshot-destination";

/// The files that other keys of the spec need, then the spec's own files and scripts.
pub fn hooks(cluster: &Cluster, group: &InstanceGroup) -> Vec<Hook> {
    let file = |path: &str, mode: &str, content| Hook {
        when: When::BeforePackages,
        groups: vec![],
        action: HookAction::File(MachineFile { path: path.into(), mode: mode.into(), content }),
    };
    let ca = cluster.proxy.as_ref().and_then(|proxy| proxy.ca.clone()).map(|ca| file(PROXY_CA, "0644", Content::Text(ca)));
    let keys = match destination(cluster, group) {
        Some(Destination::S3 { credentials_env, .. }) => Some(file(SNAPSHOT_KEYS, "0600", Content::Env(credentials_env.clone()))),
        Some(Destination::Directory(_)) | None => None,
    };
    let place = locate_snapshots(cluster).filter(|_| group.role.serves_api()).map(|settings| {
        file(SNAPSHOT_DESTINATION, "0600", Content::Text(format!("{}\n", settings.into_iter().collect::<Value>())))
    });
    let own = cluster.hooks.iter().filter(|hook| hook.is_for(&group.name) && hook.when != When::BeforeDrain).cloned();
    ca.into_iter().chain(keys).chain(place).chain(own).filter(|_| group.role.has_kubelet()).collect()
}

/// Where scheduled snapshots go, as the settings of their timer. `None`: nowhere.
pub fn locate_snapshots(cluster: &Cluster) -> Option<Vec<(&'static str, String)>> {
    let Schedule { bucket, to, .. } = cluster.schedule.as_ref()?;
    let in_bucket = |bucket: &Bucket, region: &str| {
        let key = bucket.kms_key.clone().unwrap_or_default();
        vec![
            ("region", region.to_owned()),
            ("bucket", bucket.name.clone()),
            ("folder", bucket.snapshots(&cluster.name)),
            ("key", key),
        ]
    };
    Some(match to {
        None => in_bucket(bucket.as_ref()?, cluster.region()),
        Some(Destination::Directory(path)) => vec![("directory", format!("{path}/{}/etcd", cluster.name))],
        Some(Destination::S3 { bucket, endpoint, region, .. }) => {
            in_bucket(bucket, region).into_iter().chain(endpoint.clone().map(|url| ("endpoint", url))).collect()
        }
    })
}

fn destination<'a>(cluster: &'a Cluster, group: &InstanceGroup) -> Option<&'a Destination> {
    cluster.schedule.as_ref()?.to.as_ref().filter(|_| group.role.serves_api())
}

pub fn extras(cluster: &Cluster, group: &InstanceGroup) -> Extras {
    let both = [&*cluster.extras, &group.extras];
    let packages: BTreeSet<String> = both.iter().flat_map(|extras| extras.extra_packages.clone()).collect();
    Extras {
        extra_packages: packages.into_iter().collect(),
        sysctls: both.iter().flat_map(|extras| extras.sysctls.clone()).collect(),
    }
}

/// A hook runs again when this changes. Its groups and its timeout are no part of it, and neither is the value of a secret.
pub fn hook_digest(hook: &Hook) -> String {
    let what = match &hook.action {
        HookAction::File(file) => super::frozen::file(file),
        HookAction::Script(script) => json!([script.text, script.env, hook.when]),
    };
    digest(&what.to_string())
}

/// The digest of the proxy's settings, without the value of its credentials. It is empty if there is no proxy.
pub fn proxy_digest(cluster: &Cluster) -> String {
    let of = |proxy: &crate::cluster::Proxy| json!([proxy.host, proxy.port, proxy.credentials_env, cluster.no_proxy()]);
    cluster.proxy.as_deref().map(|proxy| digest(&of(proxy).to_string())).unwrap_or_default()
}

/// The hosts that may scrape metrics; `None`: no machine needs a firewall for that. Instances have their security groups.
pub fn digest_scrapers(cluster: &Cluster) -> Option<String> {
    let hosts = cluster.hosts().filter(|_| cluster.components.serves_metrics);
    let hosts = BTreeSet::from_iter(hosts.map(|(_, host)| (&host.name, &host.ssh.address, &host.private_address)));
    (!hosts.is_empty()).then(|| digest(&json!(hosts).to_string()))
}

/// All that a machine gets until it has joined, in its order: what a plan calls it, and a digest.
pub fn listed(cluster: &Cluster, group: &InstanceGroup) -> Vec<(String, String)> {
    if !group.role.has_kubelet() {
        return vec![];
    }
    let (hooks, extras) = (hooks(cluster, group), extras(cluster, group));
    let at = |when: When| {
        let due = hooks.iter().filter(move |hook| hook.when == when);
        due.map(move |hook| (format!("{hook} ({})", when.as_str()), hook_digest(hook)))
    };
    let proxy = cluster.proxy.iter().map(|proxy| (format!("proxy {}:{}", proxy.host, proxy.port), proxy_digest(cluster)));
    let packages = extras.extra_packages.iter().map(|name| format!("package {name}"));
    let sysctls = extras.sysctls.iter().map(|(name, value)| format!("sysctl {name} = {value}"));
    let timer = destination(cluster, group).map(|_| "timer for snapshots".to_owned());
    let firewall = digest_scrapers(cluster).map(|digest| ("firewall for the ports of metrics".to_owned(), digest));
    let plain = packages.chain(sysctls).chain(timer).map(|name| (name, String::new()));
    proxy
        .chain(at(When::BeforePackages))
        .chain(plain)
        .chain(firewall)
        .chain(at(When::BeforeJoin))
        .chain(at(When::AfterJoin))
        .collect()
}

/// What the state records of a machine that has all of it; `None`: there is nothing.
pub fn customized(cluster: &Cluster, group: &InstanceGroup) -> Option<String> {
    let all: BTreeMap<String, String> = listed(cluster, group).into_iter().collect();
    (!all.is_empty()).then(|| digest(&json!(all).to_string()))
}

/// What the state records once Cilium has the spec's values; `None`: it has none.
pub fn cilium_values(cluster: &Cluster) -> Option<String> {
    (*cluster.cilium != Default::default()).then(|| digest(&json!(cluster.cilium).to_string()))
}
