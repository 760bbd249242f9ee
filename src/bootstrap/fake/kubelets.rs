//! Nodes that are not Ready while their machines work. Their containers keep running, and so does their member of etcd.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeletFault {
    Dead,
    /// It runs, and does not reach the API.
    CutOff,
}

/// By instance.
#[derive(Clone, Default)]
pub(super) struct Kubelets {
    pub faults: BTreeMap<String, KubeletFault>,
    pub annotations: BTreeMap<String, BTreeMap<String, String>>,
}

impl Kubelets {
    pub fn is_cut_off(&self, instance: &str) -> bool {
        self.faults.get(instance) == Some(&KubeletFault::CutOff)
    }
}

impl super::FakeNodes {
    /// All other kubelets work.
    pub fn set_kubelet_faults(&self, faults: BTreeMap<String, KubeletFault>) {
        self.lock().kubelets.faults = faults;
    }

    /// Gives the annotation to the Nodes of these instances, and takes all annotations from the others.
    pub fn annotate_nodes(&self, instances: impl IntoIterator<Item = String>, key: &str) {
        let annotated = instances.into_iter().map(|instance| (instance, [(key.to_owned(), String::new())].into()));
        self.lock().kubelets.annotations = annotated.collect();
    }
}
