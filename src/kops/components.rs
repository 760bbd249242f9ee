//! Settings of the control-plane components, the kubelet and kube-proxy. kops names flags in camel case.

use serde_json::{Map, Value};

use super::yaml::{Content, Node};
use super::{Import, Kind, Object, cluster};
use crate::cluster::components::AUDIT_LOGS;
use crate::cluster::policy::names::flag_named;

/// kops's names that are not the flag's own.
const RENAMED: [(&str, &str); 4] = [
    ("logLevel", "v"),
    ("auditLogMaxBackups", "audit-log-maxbackup"),
    ("admissionControl", "enable-admission-plugins"),
    ("concurrentHorizontalPodAustoscalerSyncs", "concurrent-horizontal-pod-autoscaler-syncs"),
];

/// Fields that KubeletConfiguration has under the same name and type.
const KUBELET: &str = "allowedUnsafeSysctls containerLogMaxFiles containerLogMaxSize cpuCFSQuota cpuCFSQuotaPeriod cpuManagerPolicy \
    eventBurst evictionMaxPodGracePeriod evictionPressureTransitionPeriod imageGCHighThresholdPercent imageGCLowThresholdPercent \
    imageMaximumGCAge imageMinimumGCAge kubeReserved kubeReservedCgroup maxPods podPidsLimit protectKernelDefaults readOnlyPort \
    registryBurst registryPullQPS serializeImagePulls shutdownGracePeriod shutdownGracePeriodCriticalPods \
    streamingConnectionIdleTimeout systemReserved systemReservedCgroup tlsCipherSuites tlsMinVersion topologyManagerPolicy";

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    for (field, component, table) in [
        ("kubeAPIServer", "kube-apiserver", "api_server"),
        ("kubeControllerManager", "kube-controller-manager", "controller_manager"),
        ("kubeScheduler", "kube-scheduler", "scheduler"),
    ] {
        let args = flags(import, cluster, field, component, table);
        import.draft.set(&format!("{table}.extra_args"), args);
    }
    import.draft.set("kubelet", kubelet(cluster.spec));
    for (field, name) in [("proxyMode", "mode"), ("metricsBindAddress", "metricsBindAddress")] {
        import.draft.set(&format!("kube_proxy.{name}"), cluster.spec.take(&format!("kubeProxy.{field}"), Node::text));
    }
}

fn flags(import: &mut Import, cluster: Object<'_>, field: &str, component: &str, table: &str) -> Map<String, Value> {
    let version = cluster::version(import.draft.get("kubernetes").and_then(Value::as_str));
    let mut args = Map::new();
    for (name, node) in cluster.spec.get(field).iter().flat_map(|all| all.fields()) {
        let renamed = RENAMED.iter().find(|(theirs, _)| theirs == name).map(|(_, flag)| (*flag).to_owned());
        let (Some(flag), Some(value)) = (renamed.or_else(|| flag_named(component, version?, name)), flag_value(node)) else {
            continue;
        };
        node.mark();
        if value.starts_with('/') && !flag.ends_with("-path") {
            let text = format!("left out, because machines lack that file; name it in {table}.files, and add the flag {flag}");
            import.note(Kind::Differs, cluster, &format!("{field}.{name}"), text);
        } else if let Some(text) = explain_refusal(&flag, &value) {
            import.note(Kind::Differs, cluster, &format!("{field}.{name}"), text);
        } else {
            args.insert(flag, value.into());
        }
    }
    args
}

/// Flags that work with the mounts and the probes of kops, and that a plan would refuse.
fn explain_refusal(flag: &str, value: &str) -> Option<String> {
    match flag {
        "audit-log-path" if value.starts_with('/') && !value.starts_with("/dev/") => {
            Some(format!("left out; the audit log is in {AUDIT_LOGS}"))
        }
        "anonymous-auth" if value == "false" => Some("left out, because the kubelet's probes need anonymous access".into()),
        _ => None,
    }
}

fn flag_value(node: &Node) -> Option<String> {
    let pair = |(key, value): (String, Value)| format!("{key}={}", value.as_str().unwrap_or_default());
    match node.content {
        Content::Scalar(_) => node.text(),
        Content::List(_) => Some(node.texts()?.join(",")),
        Content::Map(_) => Some(node.pairs()?.into_iter().map(pair).collect::<Vec<_>>().join(",")),
    }
}

/// The fields of KubeletConfiguration, from `kubelet` of a cluster or a group.
pub(super) fn kubelet(spec: &Node) -> Map<String, Value> {
    let Some(kubelet) = spec.get("kubelet") else { return Map::new() };
    let same =
        KUBELET.split_whitespace().filter_map(|name| Some((name.to_owned(), kubelet.take(name, |node| Some(node.json()))?)));
    let mut fields: Map<String, Value> = same.collect();
    // `memory.available<100Mi,nodefs.available<10%`
    let signals = |node: &Node| {
        let signal = |part: &str| part.split_once(['<', '=']).map(|(name, value)| (name.trim().to_owned(), value.trim().into()));
        node.text()?.split(',').map(signal).collect::<Option<Map<_, _>>>()
    };
    for name in ["evictionHard", "evictionSoft", "evictionSoftGracePeriod", "evictionMinimumReclaim"] {
        fields.extend(kubelet.take(name, signals).map(|signals| (name.to_owned(), signals.into())));
    }
    let gates = |node: &Node| {
        node.fields().iter().map(|(gate, on)| Some((gate.clone(), on.flag()?.into()))).collect::<Option<Map<_, _>>>()
    };
    fields.extend(
        kubelet.take("featureGates", gates).filter(|gates| !gates.is_empty()).map(|gates| ("featureGates".into(), gates.into())),
    );
    fields
}
