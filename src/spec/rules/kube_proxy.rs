//! Without kube-proxy, something else has to implement Services.

use crate::cluster::Cni;
use crate::spec::file::SpecFile;
use crate::spec::place::value;
use crate::spec::problem::{Code, Fault, Findings};

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let Some(network) = spec.network.as_ref().map(|at| &at.value) else { return };
    let Some(key) = network.kube_proxy.as_ref().filter(|key| !key.value) else { return };
    if let Some(cni @ (Cni::Calico | Cni::Flannel)) = value(&network.cni) {
        let message = format!("{} needs kube-proxy; remove this key, or set cni = \"cilium\"", cni.as_str());
        findings.error(&key.span, Fault::new(Code::Component, message));
    }
    if let Some((field, _)) = spec.kube_proxy.as_ref().and_then(|table| table.value.0.first()) {
        let message = "without kube-proxy nothing reads [kube_proxy]; remove the table";
        findings.error(&field.span, Fault::new(Code::Component, message));
    }
    let values = spec.cilium.iter().flat_map(|table| &table.value.values).flat_map(|values| &values.value.0);
    for (name, setting) in values {
        if name.value == "kubeProxyReplacement" && *setting != true && *setting != "true" {
            let message = "with network.kube_proxy = false, Services need kubeProxyReplacement; remove this value";
            findings.error(&name.span, Fault::new(Code::Component, message));
        }
    }
}
