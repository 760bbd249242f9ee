//! The configuration and the flags of a kubelet.

use serde_json::{Value, json};

use super::groups::Member;
use super::notes::Notes;
use super::settings::{Settings, is_listed};
use super::{KubeadmCluster, defaults};
use crate::import::Kind;
use crate::inspect::kubeadm::{items, text};
use crate::spec::why_reserved;

pub(super) fn carry_over(cluster: &KubeadmCluster, member: &mut Member<'_>, notes: &mut Notes) {
    let (host, read) = (&member.machine.name, &member.machine.read);
    if cluster.find_node_address(host, "InternalIP").is_some_and(|address| address != member.address) {
        notes.add(Kind::Differs, host, "InternalIP", "the first update changes it to the address that the API server advertises");
    }
    let mut flags = read.kubelet_flags();
    for (name, value) in read.stored_kubelet_flags() {
        if flags.get(&name) != Some(&value) && !value.contains('$') {
            let text = "its unit has another value than the running kubelet; the spec has what runs";
            notes.add(Kind::Missing, host, &format!("kubelet --{name}"), text);
        }
    }
    let mut fields = subtract_defaults(cluster, read.kubelet_config());
    // A node-local cache has an address of its own, which a spec can only give as a flag.
    if let Some(servers) = fields.0.remove(&vec!["clusterDNS".to_owned()]) {
        flags.entry("cluster-dns".into()).or_insert_with(|| Vec::from_iter(items(&servers).iter().map(text)).join(","));
    }
    let mut flags = Settings::of(&json!(flags));
    let defaults = defaults::fill_in(defaults::KUBELET_FLAGS, &member.address);
    flags.retain(|name, value| !is_listed(&defaults, name, value));
    for settings in [&mut fields, &mut flags] {
        settings.retain(|name, value| admit(host, name, value, notes));
    }
    member.kubelet = fields;
    member.kubelet_args = flags;
}

pub(super) fn subtract_defaults(cluster: &KubeadmCluster, config: &Value) -> Settings {
    let dns = cluster.service_range().and_then(|range| range.hosts().nth(9));
    let mut fields = Settings::of(config);
    fields.retain(|name, value| match name {
        "clusterDNS" => *value != json!([dns]),
        _ if name.starts_with("evictionSoftGracePeriod.") => true,
        _ => value != "0s" && !is_listed(defaults::KUBELET, name, value),
    });
    fields
}

fn admit(host: &str, name: &str, value: &Value, notes: &mut Notes) -> bool {
    let field = format!("kubelet {name}");
    match why_reserved("kubelet", name) {
        None => return notes.admit(host, "kubelet", name, value),
        Some(_) if ["provider-id", "providerID"].contains(&name) => {
            notes.add(Kind::Missing, host, &field, "the first update removes it from the kubelet; the Node keeps its providerID");
        }
        Some(reason) => notes.add_reserved(host, &field, reason),
    }
    false
}
