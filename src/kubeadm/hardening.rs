//! kubewright's hardening starts off, since it could break what runs. Each part gets a note with the line that turns it on.

use serde_json::Value;

use super::KubeadmCluster;
use super::notes::Notes;
use crate::cluster::Hardening;
use crate::cluster::serving::VERIFIES;
use crate::import::Kind;
use crate::inspect::kubeadm::{API_SERVER, text};
use crate::spec::Draft;
use crate::suggestion::Suggest;

/// The draft has the settings of all components by now.
pub(super) fn turn_off(cluster: &KubeadmCluster, name: &str, draft: &mut Draft, notes: &mut Notes) {
    let writes_with = cluster.control_planes().next().and_then(|machine| machine.read.fact("encryption").lines().nth(1));
    if writes_with.is_none_or(|provider| provider == "identity") {
        let text = format!(
            "Secrets are not encrypted in etcd; after the first update, run:  {}",
            Suggest::RotateEncryptionKey.of(name).yes()
        );
        notes.add(Kind::Hardening, "", "encryption", &text);
    }
    for part in Hardening::ALL {
        let key = part.as_str();
        draft.set(&format!("hardening.{key}"), false);
        if part == Hardening::VerifyKubelets && cluster.flag(API_SERVER, VERIFIES).is_some() {
            continue;
        }
        let mut text = format!("set `{key} = true` in [hardening]; {}", describe_effect(part));
        let own = list_overriding(draft, part);
        if !own.is_empty() {
            text += &format!("; your own settings still win: {}", own.join(", "));
        }
        notes.add(Kind::Hardening, "", &format!("hardening.{key}"), &text);
    }
}

fn describe_effect(part: Hardening) -> &'static str {
    match part {
        Hardening::AuditLog => "API servers then keep up to 1.1 GB of audit logs",
        Hardening::PodSecurity => {
            "first label the namespaces of privileged pods with pod-security.kubernetes.io/enforce=privileged"
        }
        Hardening::DenyExternalIps => "Services then get no new externalIPs",
        Hardening::StrongTls => "clients then need cipher suites with forward secrecy",
        Hardening::DisableProfiling => "the control plane then serves no profiles",
        Hardening::ShortTokens => "pods then have to read their token again every hour",
        Hardening::CollectPods => "at most 1,000 finished pods are then kept",
        Hardening::Seccomp => "new pods then get the runtime's default seccomp profile",
        Hardening::KubeletLimits => "new pods may then have 4,096 processes",
        Hardening::VerifyKubelets => "kubelets then get serving certificates, which API servers verify",
    }
}

/// The user's flags and fields that take the place of this part's.
fn list_overriding(draft: &Draft, part: Hardening) -> Vec<&'static str> {
    const PLUGINS: &str = "enable-admission-plugins";
    let mut own = vec![];
    for (table, names) in part.settings() {
        let table = draft.get(table).unwrap_or(&Value::Null);
        for name in *names {
            let is_plugin = name.starts_with(char::is_uppercase);
            if is_plugin && table["extra_args"].get(PLUGINS).is_some_and(|list| !text(list).contains(name)) {
                own.push(PLUGINS);
            } else if table.get(name).or(table["extra_args"].get(name)).is_some() {
                own.push(*name);
            }
        }
    }
    own.dedup();
    own
}
