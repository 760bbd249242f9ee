//! Who signs the serving certificates of kubelets: the cluster's authority (CIS 1.2.5, 4.2.11), or each kubelet itself.

use super::{Cluster, Components, Fields, InstanceGroup, Patch};

/// The kubelet's field by which it asks the cluster for its certificate.
pub const ASKS: &str = "serverTLSBootstrap";
/// The API server's flag by which it checks that certificate.
pub const VERIFIES: &str = "kubelet-certificate-authority";
pub const CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";

/// False where the spec gives kubelets certificates in another way, or has a cloud controller give them further names, which nobody here can vouch for.
pub fn can_sign_kubelets(components: &Components, groups: &[InstanceGroup]) -> bool {
    let by_field = |fields: &Fields| fields.contains_key("tlsCertFile") || fields.get(ASKS).is_some_and(|asks| asks != true);
    let by_patch = |patch: &Patch| patch.text.contains(ASKS) || patch.text.contains("tlsCertFile");
    let flags = ["cloud-provider", "tls-cert-file", "rotate-server-certificates"];
    let by_group = groups.iter().map(|group| &group.settings).any(|own| {
        by_field(&own.kubelet)
            || own.patches.iter().any(by_patch)
            || flags.iter().any(|flag| own.kubelet_args.contains_key(*flag))
    });
    !(by_group || by_field(&components.kubelet) || components.patches.iter().any(by_patch))
}

impl Components {
    /// With the settings that [`Self::signed_kubelets`] and [`Self::events_etcd`] stand for.
    pub fn spelt_out(&self) -> Self {
        let mut whole = self.clone();
        if let Some(etcd) = &self.events_etcd {
            etcd.set_flags(&mut whole.api_server.extra_args);
        }
        if self.signed_kubelets {
            whole.kubelet.insert(ASKS.into(), true.into());
            whole.api_server.extra_args.entry(VERIFIES.into()).or_insert_with(|| CA_FILE.into());
        }
        whole
    }

    pub fn asks_for_serving_certificates(&self) -> bool {
        self.signed_kubelets || self.kubelet.get(ASKS).is_some_and(|asks| asks == true)
    }
}

impl Cluster {
    /// A cluster whose kubelets sign for themselves stays so: the change restarts every kubelet and API server, so its spec has to ask for it.
    pub fn follow(&mut self, before: &Self) {
        self.components.signed_kubelets &=
            before.components.signed_kubelets || !before.components.has(super::Hardening::VerifyKubelets);
    }

    /// The spec with which kubelets ask for their certificates, and API servers accept any.
    pub fn without_verified_kubelets(&self) -> Self {
        let mut other = self.clone();
        other.components.signed_kubelets = false;
        other.components.kubelet.insert(ASKS.into(), true.into());
        other
    }
}
