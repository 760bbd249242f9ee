//! What a host's kernel and CPU lack for the pod network and the container runtime.

use super::HostFacts;
use crate::cluster::{Cluster, Cni, InstanceGroup, Runtime};
use crate::diagnostic::Diagnostic;
use crate::inspect::release;

const NO_BTF: &str = "its kernel has no BTF (/sys/kernel/btf/vmlinux)";

impl HostFacts {
    /// What keeps the pod network from starting there.
    pub(super) fn list_kernel_problems(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<Diagnostic> {
        let cni = if group.role.joins() { cluster.network.cni } else { Cni::None };
        let vxlan = (self.said("vxlan") == "no" && cni != Cni::None).then(|| {
            Diagnostic::new("its kernel has no VXLAN, which the pod network needs").next(
                "install the kernel's extra modules (Ubuntu on a Raspberry Pi: linux-modules-extra-raspi), or another kernel",
            )
        });
        let btf = (self.said("btf") == "no" && cni == Cni::Cilium && !cluster.network.kube_proxy).then(|| {
            Diagnostic::new(format!("{NO_BTF}, which Cilium needs to replace kube-proxy"))
                .next("install a kernel with CONFIG_DEBUG_INFO_BTF, such as Debian's or Ubuntu's")
        });
        let needs_v2 = || cluster.network_release().is_some_and(|named| release(&named.version) >= release("3.31.0"));
        let cpu = (self.said("x86_64_v2") == "no" && cni == Cni::Calico && needs_v2()).then(|| {
            Diagnostic::new("its CPU lacks x86-64-v2, for which Calico is built")
                .next("give a virtual machine the CPU type `host`; or, for a new cluster, choose another network.cni")
        });
        [vxlan, btf, cpu].into_iter().flatten().collect()
    }

    pub(super) fn list_kernel_warnings(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<String> {
        let has_cilium = group.role.joins() && cluster.network.cni == Cni::Cilium;
        let btf = (has_cilium && self.said("btf") == "no" && cluster.network.kube_proxy)
            .then(|| format!("{NO_BTF}, which Cilium requires; beside kube-proxy it may work without, at least with IPv4 alone"));
        let values = &cluster.cilium;
        let sets_proxy =
            values.inline.contains_key("l7Proxy") || values.file.as_ref().is_some_and(|text| text.contains("l7Proxy"));
        let envoy = (has_cilium && self.said("small_address_space") == "yes" && !sets_proxy).then(|| {
            "its kernel has 39 bits of virtual address space, on which Cilium's Envoy crashes; write in [cilium]:  values = { l7Proxy = false }"
                .to_owned()
        });
        let apparmor = (group.settings.runtime == Runtime::Containerd && self.has_old_apparmor_profile()).then(|| {
            format!(
                "on Linux {}, the AppArmor profile of Debian's containerd may deny pods their Unix sockets; \
                 write in its group:  runtime = \"containerd-upstream\"",
                self.facts.kernel
            )
        });
        [btf, envoy, apparmor].into_iter().flatten().collect()
    }

    /// Debian's containerd 1 lacks the fix of containerd/containerd#12726. A host without containerd gets that one.
    fn has_old_apparmor_profile(&self) -> bool {
        let mut numbers = self.facts.kernel.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse::<u32>().ok());
        let is_new_kernel = numbers.next().flatten().zip(numbers.next().flatten()).is_some_and(|version| version >= (6, 17));
        let is_old_runtime = self.facts.runtime_numbers().first().is_none_or(|major| *major < 2);
        self.facts.os_id == "debian" && self.said("apparmor") == "Y" && is_new_kernel && is_old_runtime
    }
}
