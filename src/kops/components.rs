//! Flags of the control-plane components, which kops names in camel case.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::yaml::{Content, Node};
use super::{Import, Kind, Object, is_among};
use crate::cluster::components::{ADMISSION_PLUGINS, AUDIT_LOGS};
use crate::cluster::policy::names::{flag_named, has_feature_gate, has_plugin};

/// kops's names that are not the flag's own.
const RENAMED: [(&str, &str); 11] = [
    ("logLevel", "v"),
    ("logFormat", "logging-format"),
    ("auditLogMaxBackups", "audit-log-maxbackup"),
    ("authenticationConfigFile", "authentication-config"),
    ("compactionInterval", "etcd-compaction-interval"),
    ("concurrentHorizontalPodAustoscalerSyncs", "concurrent-horizontal-pod-autoscaler-syncs"),
    ("enableContentionProfiling", "contention-profiling"),
    ("enableProfiling", "profiling"),
    ("experimentalClusterSigningDuration", "cluster-signing-duration"),
    ("burst", "kube-api-burst"),
    ("qps", "kube-api-qps"),
];

/// Flags whose values describe the machines and the addresses of the kops cluster.
const COMPUTED: &str = "advertise-address allocate-node-cidrs apiserver-count authentication-kubeconfig authorization-kubeconfig \
    bind-address cidr-allocator-type cloud-provider cluster-cidr cluster-name configure-cloud-routes enable-bootstrap-token-auth \
    enable-leader-migration etcd-cafile etcd-certfile etcd-keyfile etcd-servers etcd-servers-overrides external-cloud-volume-plugin \
    kubelet-certificate-authority kubelet-client-certificate kubelet-client-key kubelet-preferred-address-types master \
    proxy-client-cert-file proxy-client-key-file requestheader-allowed-names requestheader-client-ca-file root-ca-file secure-port \
    service-account-issuer service-account-jwks-uri service-account-key-file service-account-private-key-file \
    service-account-signing-key-file service-cluster-ip-range storage-backend";

pub(super) const WEAKER: &str = "carried over, but it is less safe than kubewright's default; remove it unless you need it";

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    merge_plugins(import, cluster);
    mount_audit_policy(import, cluster);
    for (section, component, table) in [
        ("kubeAPIServer", "kube-apiserver", "api_server"),
        ("kubeControllerManager", "kube-controller-manager", "controller_manager"),
        ("kubeScheduler", "kube-scheduler", "scheduler"),
    ] {
        let key = format!("{table}.extra_args");
        let gates = Vec::from_iter(take_gates(import, cluster, section).iter().map(|(gate, on)| format!("{gate}={on}")));
        import.set_below(&key, "feature-gates", (!gates.is_empty()).then(|| gates.join(",")));
        for section in [section.to_owned(), format!("{section}.leaderElection")] {
            for (flag, value) in take_flags(import, cluster, &section, component) {
                import.set_below(&key, &flag, value);
            }
        }
    }
}

fn take_flags(import: &mut Import, cluster: Object<'_>, section: &str, component: &str) -> Vec<(String, String)> {
    let mut flags = vec![];
    for (name, node) in cluster.spec.get(section).into_iter().flat_map(Node::fields) {
        // If these are still unread, their values are wrong.
        if node.is_read() || is_among("featureGates admissionControl enableAdmissionPlugins disableAdmissionPlugins", name) {
            continue;
        }
        let renamed = RENAMED.iter().find(|(theirs, _)| theirs == name).map_or(name.as_str(), |(_, flag)| flag);
        let flag = import.version().and_then(|version| flag_named(component, version, renamed));
        let Some((flag, value)) = flag.zip(format_flag(node)) else { continue };
        node.mark();
        let field = format!("{section}.{name}");
        if let Some((kind, why)) = explain_omission(import, &flag, &value) {
            import.note(kind, cluster, &field, format!("left out: {why}"));
            continue;
        }
        if is_weaker(&flag, &value) {
            import.note(Kind::Differs, cluster, &field, WEAKER);
        }
        // Nodes cannot join without kubeadm's two controllers.
        let value = if flag == "controllers" { format!("bootstrapsigner,tokencleaner,{value}") } else { value };
        flags.push((flag, value));
    }
    flags
}

fn explain_omission(import: &Import, flag: &str, value: &str) -> Option<(Kind, String)> {
    let differs = |why: &str| Some((Kind::Differs, why.to_owned()));
    let missing = |why: &str| Some((Kind::Missing, why.to_owned()));
    match flag {
        _ if is_among(COMPUTED, flag) => differs("kubewright sets this itself"),
        "audit-log-path" if is_among("- /dev/stdout /dev/stderr", value) => None,
        "audit-log-path" => differs(&format!("the audit log is in {AUDIT_LOGS}")),
        "anonymous-auth" if value == "false" => {
            missing("the kubelet's probes need anonymous access; it shows only health, version and cluster-info")
        }
        "authorization-mode" if value.contains("Webhook") || value.contains("ABAC") => missing("only Node and RBAC authorize"),
        "authorization-mode" => differs("Node and RBAC always authorize"),
        "runtime-config" if import.has_other_version => missing("it names APIs of another Kubernetes version"),
        "authorization-always-allow-paths" => None,
        _ if value.starts_with('/') || flag.ends_with("-file") => {
            missing(&format!("the pod lacks that file; name it in `files` of the component, and add the flag {flag}"))
        }
        _ => None,
    }
}

fn is_weaker(flag: &str, value: &str) -> bool {
    match flag {
        "profiling" => value == "true",
        "use-service-account-credentials" => value == "false",
        "authorization-always-allow-paths" => value.split(',').any(|path| !is_among("/healthz /livez /readyz", path)),
        "tls-min-version" | "tls-cipher-suites" => is_weak_tls(value),
        _ => false,
    }
}

/// Whether a setting names a version before 1.2, or a suite without forward secrecy or authenticated encryption.
pub(super) fn is_weak_tls(value: &str) -> bool {
    ["VersionTLS10", "VersionTLS11", "TLS_RSA_", "_CBC_", "_RC4_"].iter().any(|weak| value.contains(weak))
}

pub(super) fn format_flag(node: &Node) -> Option<String> {
    let pair = |(key, value): (String, Value)| format!("{key}={}", value.as_str().unwrap_or_default());
    let value = match node.content {
        Content::Scalar(_) => node.text()?,
        Content::List(_) => node.texts()?.join(","),
        Content::Map(_) => node.pairs()?.into_iter().map(pair).collect::<Vec<_>>().join(","),
    };
    (!value.is_empty()).then_some(value)
}

/// A flag of the spec replaces kubewright's, so the list has to repeat kubewright's plugins.
fn merge_plugins(import: &mut Import, cluster: Object<'_>) {
    let mut enabled = BTreeSet::new();
    for name in ["admissionControl", "enableAdmissionPlugins", "appendAdmissionPlugins"] {
        enabled.extend(take_plugins(import, cluster, name, true));
    }
    let disabled = take_plugins(import, cluster, "disableAdmissionPlugins", false);
    enabled.retain(|plugin| !disabled.contains(plugin));
    if !enabled.is_empty() {
        enabled.extend(ADMISSION_PLUGINS.map(String::from));
        import.set_below("api_server.extra_args", "enable-admission-plugins", Vec::from_iter(enabled).join(","));
    }
    if !disabled.is_empty() {
        import.set_below("api_server.extra_args", "disable-admission-plugins", disabled.join(","));
        import.note(Kind::Differs, cluster, "kubeAPIServer.disableAdmissionPlugins", WEAKER);
    }
}

fn take_plugins(import: &mut Import, cluster: Object<'_>, name: &str, enables: bool) -> Vec<String> {
    let field = format!("kubeAPIServer.{name}");
    let listed = cluster.spec.take(&field, Node::texts).unwrap_or_default();
    let mut kept = vec![];
    for plugin in listed.iter().flat_map(|item| item.split(',')).map(str::trim) {
        let exists = has_plugin(import.minor(), plugin);
        let is_lost = enables && !is_among("Initializers PersistentVolumeLabel", plugin);
        let is_ours = ADMISSION_PLUGINS.contains(&plugin) || plugin == "PodSecurity";
        if !exists {
            let text = format!("left out: Kubernetes 1.{} has no {plugin}", import.minor());
            import.note(if is_lost { Kind::Unknown } else { Kind::Differs }, cluster, &field, text);
        } else if enables && plugin == "ImagePolicyWebhook" {
            import.note(Kind::Missing, cluster, &field, "left out: ImagePolicyWebhook needs its configuration file");
        } else if !enables && is_ours {
            import.note(Kind::Differs, cluster, &field, format!("{plugin} stays on"));
        } else {
            kept.push(plugin.to_owned());
        }
    }
    kept
}

/// A component does not start with a gate that it lacks, or that is locked to the other value.
pub(super) fn take_gates(import: &mut Import, object: Object<'_>, section: &str) -> Map<String, Value> {
    let field = format!("{section}.featureGates");
    let mut gates = Map::new();
    for (gate, node) in object.spec.get(&field).into_iter().flat_map(Node::fields) {
        let Some(is_on) = node.flag() else { continue };
        node.mark();
        let minor = import.minor();
        let (kind, why) = if !has_feature_gate(minor, gate) {
            (if is_on { Kind::Differs } else { Kind::Unknown }, "has no gate")
        } else if import.has_other_version && !is_on {
            (Kind::Missing, "may not allow switching off")
        } else {
            gates.insert(gate.clone(), is_on.into());
            continue;
        };
        import.note_at(kind, object.file, node.line, &field, &format!("left out: Kubernetes 1.{minor} {why} {gate}"));
    }
    gates
}

/// The policy is carried over if a file asset brings it to every control-plane node.
fn mount_audit_policy(import: &mut Import, cluster: Object<'_>) {
    let planes = Vec::from_iter(import.list("instance_group").iter().filter(|group| group["role"] == "control-plane"));
    let reaches = |file: &Value, group: &Value| file["groups"].as_array().is_none_or(|names| names.contains(&group["name"]));
    let has_file =
        |group: &Value, path: &str| import.list("files").iter().any(|file| file["path"] == path && reaches(file, group));
    let read = |node: &Node| node.text().filter(|path| planes.iter().all(|group| has_file(group, path)));
    let Some(path) = cluster.spec.take("kubeAPIServer.auditPolicyFile", read) else { return };
    import.draft.set("api_server.extra_volumes", json!([{"name": "audit-policy", "host_path": path, "path_type": "File"}]));
    import.set_below("api_server.extra_args", "audit-policy-file", path);
    import.note(Kind::Differs, cluster, "kubeAPIServer.auditPolicyFile", "your policy replaces kubewright's");
}
