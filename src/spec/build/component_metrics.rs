//! `features.component_metrics`: four components listen for scrapes on all addresses. Firewalls keep those ports within the cluster.

use crate::cluster::Components;
use crate::spec::file::SpecFile;
use crate::spec::problem::Findings;

pub(super) fn spell_out(spec: &SpecFile, components: &mut Components, findings: &mut Findings) {
    let Some(key) = spec.features.as_ref().and_then(|at| at.value.component_metrics.as_ref()).filter(|key| key.value) else {
        return;
    };
    components.serves_metrics = true;
    for (component, flag, value) in [
        (&mut components.controller_manager, "bind-address", "0.0.0.0"),
        (&mut components.scheduler, "bind-address", "0.0.0.0"),
        (&mut components.etcd, "listen-metrics-urls", "http://0.0.0.0:2381"),
    ] {
        if component.extra_args.insert(flag.into(), value.into()).is_some_and(|own| own != value) {
            super::lost_nodes::twice(&key.span, flag, findings);
        }
    }
    let (field, value) = ("metricsBindAddress", "0.0.0.0:10249");
    let has_kube_proxy = spec.network.as_ref().and_then(|at| super::value(&at.value.kube_proxy)) == Some(true);
    if has_kube_proxy && components.kube_proxy.insert(field.into(), value.into()).is_some_and(|own| own != value) {
        super::lost_nodes::twice(&key.span, field, findings);
    }
}
