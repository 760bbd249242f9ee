//! The keys of `[hardening]`.

use crate::spec::table::table;

table! {
    /// kubewright's hardening. A part that is false is left as plain kubeadm has it.
    HardeningKeys {
        /// An audit log with kubewright's policy.
        audit_log: bool = default(true);
        /// Pod Security `baseline` in namespaces without their own labels, and a rate limit for Events.
        pod_security: bool = default(true);
        /// Services get no new `externalIPs`.
        deny_external_ips: bool = default(true);
        /// API servers and kubelets accept only TLS cipher suites with forward secrecy.
        strong_tls: bool = default(true);
        /// The control-plane components serve no profiles.
        disable_profiling: bool = default(true);
        /// Tokens of pods expire after an hour, not after a year.
        short_tokens: bool = default(true);
        /// Finished pods are deleted once there are more than 1,000.
        collect_pods: bool = default(true);
        /// New pods get the runtime's default seccomp profile.
        seccomp: bool = default(true);
        /// New pods may have 4,096 processes, and idle streams are closed after 5 minutes.
        kubelet_limits: bool = default(true);
        /// The cluster signs the serving certificates of kubelets, and API servers verify them.
        verify_kubelets: bool = default(true);
        /// Only `kube-system` and labelled namespaces may run pods on control-plane nodes, unless their group runs workloads.
        reserve_control_plane: bool = default(false);
    }
}
