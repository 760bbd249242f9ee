//! What differs between the defaults of the two tools, so that no field of the files mentions it.

use super::Import;
use crate::cluster::Hardening;

const OTHERS: [(&str, &str); 2] = [
    ("API port", "it is 6443, not 443; change firewalls and written URLs"),
    ("StorageClass", "the default is `gp3`; kops-csi-1-21, kops-ssd-1-17, gp2 and default do not exist"),
];

/// `None`: no workload and no client notices it.
fn describe(hardening: Hardening) -> Option<(&'static str, &'static str)> {
    Some(match hardening {
        Hardening::PodSecurity => {
            ("Pod Security", "the level `baseline` is enforced; privileged pods need a label on their namespace")
        }
        Hardening::DenyExternalIps => ("Services", "those with `externalIPs` are refused"),
        Hardening::Seccomp => ("seccomp", "pods get the profile RuntimeDefault, unless hardening.seccomp = false"),
        Hardening::KubeletLimits => ("processes", "a pod may have 4,096, unless kubelet.podPidsLimit says otherwise"),
        Hardening::ShortTokens => ("tokens", "those of pods expire after an hour, unless hardening.short_tokens = false"),
        Hardening::StrongTls => ("TLS", "the API and kubelets refuse weak ciphers, unless hardening.strong_tls = false"),
        Hardening::CollectPods => ("finished pods", "fewer are kept, unless hardening.collect_pods = false"),
        Hardening::AuditLog | Hardening::DisableProfiling | Hardening::VerifyKubelets => return None,
    })
}

pub(super) fn note_differences(import: &mut Import, state_is_bucket: bool) {
    for (subject, text) in Hardening::ALL.into_iter().filter_map(describe).chain(OTHERS) {
        import.differs(subject, text);
    }
    let healing = match state_is_bucket {
        true => "a small runner replaces control-plane nodes and a bastion, which are in no Auto Scaling group",
        false => "only workers replace themselves; with the state in a bucket, repair.runner replaces the others",
    };
    import.differs("dead machines", healing);
}
