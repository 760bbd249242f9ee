//! Fields of KubeletConfiguration and KubeProxyConfiguration.

use serde_json::{Map, Value};

use super::components::{WEAKER, is_weak_tls, take_gates};
use super::yaml::Node;
use super::{Import, Kind, Object, insert_at};
use crate::cluster::policy::fields::FieldTypes;

/// Fields of the same type. `THEIRS=OURS` has another name here.
const KUBELET: &str = "allowedUnsafeSysctls containerLogMaxFiles containerLogMaxSize cpuCFSQuota cpuCFSQuotaPeriod cpuManagerPolicy \
    enableDebuggingHandlers eventBurst eventRecordQPS evictionMaxPodGracePeriod evictionPressureTransitionPeriod failSwapOn \
    imageGCHighThresholdPercent imageGCLowThresholdPercent imageMaximumGCAge imageMinimumGCAge kernelMemcgNotification kubeAPIQPS \
    kubeReserved kubeReservedCgroup maxParallelImagePulls maxPods nodeLeaseDurationSeconds nodeStatusUpdateFrequency podPidsLimit \
    protectKernelDefaults readOnlyPort registryBurst registryPullQPS runtimeRequestTimeout seccompDefault serializeImagePulls \
    shutdownGracePeriod shutdownGracePeriodCriticalPods streamingConnectionIdleTimeout systemReserved systemReservedCgroup \
    tlsCipherSuites tlsMinVersion topologyManagerPolicy volumeStatsAggPeriod logFormat=logging.format logLevel=logging.verbosity";

const KUBE_PROXY: &str = "metricsBindAddress proxyMode=mode conntrackMaxPerCore=conntrack.maxPerCore conntrackMin=conntrack.min \
    ipvsExcludeCidrs=ipvs.excludeCIDRs ipvsMinSyncPeriod=ipvs.minSyncPeriod ipvsScheduler=ipvs.scheduler \
    ipvsSyncPeriod=ipvs.syncPeriod logLevel=logging.verbosity";

pub(super) fn carry_over(import: &mut Import, cluster: Object<'_>) {
    let kubelet = take_kubelet(import, cluster, "kubelet");
    import.draft.set("kubelet", kubelet);
    if import.draft.get("network.kube_proxy").is_none() {
        let proxy = take_fields(import, cluster, "kubeProxy", "kube-proxy", KUBE_PROXY);
        import.draft.set("kube_proxy", proxy);
    }
}

pub(super) fn take_kubelet(import: &mut Import, object: Object<'_>, section: &str) -> Map<String, Value> {
    let Some(kubelet) = object.spec.get(section) else { return Map::new() };
    let mut fields = take_fields(import, object, section, "kubelet", KUBELET);
    for (name, _) in fields.iter().filter(|(name, value)| is_weaker(name, value)) {
        import.note(Kind::Differs, object, &format!("{section}.{name}"), WEAKER);
    }
    // `memory.available<100Mi,nodefs.available<10%`
    let signals = |node: &Node| {
        let signal = |part: &str| part.split_once(['<', '=']).map(|(name, value)| (name.trim().to_owned(), value.trim().into()));
        node.text()?.split(',').map(signal).collect::<Option<Map<_, _>>>()
    };
    for name in ["evictionHard", "evictionSoft", "evictionSoftGracePeriod", "evictionMinimumReclaim"] {
        fields.extend(kubelet.take(name, signals).map(|signals| (name.to_owned(), signals.into())));
    }
    fields
}

fn is_weaker(name: &str, value: &Value) -> bool {
    match name {
        "readOnlyPort" => value != 0,
        "seccompDefault" | "protectKernelDefaults" => value == false,
        "podPidsLimit" => value == -1,
        "allowedUnsafeSysctls" => value.get(0).is_some(),
        "tlsMinVersion" | "tlsCipherSuites" => is_weak_tls(&value.to_string()),
        _ => false,
    }
}

/// A field that this version of the component cannot read stays unread.
fn take_fields(import: &mut Import, object: Object<'_>, section: &str, component: &str, names: &str) -> Map<String, Value> {
    let mut fields = Map::new();
    for name in names.split_whitespace() {
        let (theirs, ours) = name.split_once('=').unwrap_or((name, name));
        let Some(node) = object.spec.get(section).and_then(|section| section.get(theirs)) else { continue };
        let value = node.pairs().map_or_else(|| node.json(), Value::from);
        let mut alone = Map::new();
        insert_at(&mut alone, ours, value.clone());
        let wrong = FieldTypes::check(component, import.minor(), &alone);
        if wrong.unknown.is_empty() && wrong.mistyped.is_empty() {
            node.mark();
            insert_at(&mut fields, ours, value);
        }
    }
    let gates = take_gates(import, object, section);
    if !gates.is_empty() {
        fields.insert("featureGates".into(), gates.into());
    }
    fields
}
