//! The parts of kubewright's hardening that a spec can turn off. Without all of them, components run as plain kubeadm starts them.

use serde::{Deserialize, Serialize};

use super::Components;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Hardening {
    AuditLog,
    PodSecurity,
    DenyExternalIps,
    StrongTls,
    DisableProfiling,
    ShortTokens,
    CollectPods,
    Seccomp,
    KubeletLimits,
    VerifyKubelets,
}

impl Hardening {
    /// The first minor that serves ValidatingAdmissionPolicies.
    pub const POLICIES_SINCE: u32 = 30;

    pub const ALL: [Self; 10] = [
        Self::AuditLog,
        Self::PodSecurity,
        Self::DenyExternalIps,
        Self::StrongTls,
        Self::DisableProfiling,
        Self::ShortTokens,
        Self::CollectPods,
        Self::Seccomp,
        Self::KubeletLimits,
        Self::VerifyKubelets,
    ];

    /// Its key in `[hardening]`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::AuditLog => "audit_log",
            Self::PodSecurity => "pod_security",
            Self::DenyExternalIps => "deny_external_ips",
            Self::StrongTls => "strong_tls",
            Self::DisableProfiling => "disable_profiling",
            Self::ShortTokens => "short_tokens",
            Self::CollectPods => "collect_pods",
            Self::Seccomp => "seccomp",
            Self::KubeletLimits => "kubelet_limits",
            Self::VerifyKubelets => "verify_kubelets",
        }
    }

    /// The flags, admission plugins and kubelet fields that it sets, by the spec's table for their component.
    pub fn settings(self) -> &'static [(&'static str, &'static [&'static str])] {
        match self {
            Self::AuditLog => &[(
                "api_server",
                &["audit-policy-file", "audit-log-path", "audit-log-maxage", "audit-log-maxbackup", "audit-log-maxsize"],
            )],
            Self::PodSecurity => &[("api_server", &["admission-control-config-file", "EventRateLimit"])],
            Self::DenyExternalIps => &[("api_server", &["DenyServiceExternalIPs"])],
            Self::StrongTls => {
                &[("api_server", &["tls-cipher-suites", "tls-min-version"]), ("kubelet", &["tlsCipherSuites", "tlsMinVersion"])]
            }
            Self::DisableProfiling => {
                &[("api_server", &["profiling"]), ("controller_manager", &["profiling"]), ("scheduler", &["profiling"])]
            }
            Self::ShortTokens => &[("api_server", &["service-account-extend-token-expiration"])],
            Self::CollectPods => &[("controller_manager", &["terminated-pod-gc-threshold"])],
            Self::Seccomp => &[("kubelet", &["seccompDefault"])],
            Self::KubeletLimits => &[("kubelet", &["podPidsLimit", "streamingConnectionIdleTimeout"])],
            // `Components::spelt_out` adds these two.
            Self::VerifyKubelets => &[],
        }
    }
}

impl Components {
    pub fn has(&self, part: Hardening) -> bool {
        !self.hardening_off.contains(&part)
    }

    /// Whether this flag, admission plugin or field of kubewright's is left out.
    pub fn omits(&self, setting: &str) -> bool {
        self.hardening_off.iter().flat_map(|part| part.settings()).any(|(_, names)| names.contains(&setting))
    }
}
