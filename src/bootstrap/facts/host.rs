//! What a machine that others have made and used says besides, and what of that stands in the way.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use super::runtime::{unavailable, unfit};
use super::{Facts, judge, missing};
use crate::clean;
use crate::cluster::image::UNTESTED;
use crate::cluster::{Cluster, Cni, Host, InstanceGroup, Packages, Runtime};
use crate::diagnostic::Diagnostic;
use crate::recipe::Bundle;
use crate::recipe::runtime::containerd::containerd_sums;
use crate::recipe::system::system;

#[derive(Clone, Debug)]
pub struct HostFacts {
    pub facts: Facts,
    links: Vec<Link>,
    /// Interfaces, each with an address that a Node can have. Only hosts of a dual-stack cluster are asked.
    pub(super) ipv6: Vec<(String, Ipv6Addr)>,
    said: BTreeMap<String, String>,
}

/// An address, and the interface that has it.
#[derive(Clone, Debug)]
pub struct Link {
    pub address: String,
    pub interface: String,
    pub mtu: u32,
    /// Empty where it has none, as with WireGuard.
    pub mac: String,
}

impl HostFacts {
    pub fn parse(text: &str, now: f64) -> Self {
        let link = |line: &str| {
            let mut words = line.strip_prefix("address ")?.split(' ').map(clean::line);
            let address = words.next()?.parse::<Ipv4Addr>().ok()?.to_string();
            let (interface, mtu) = (words.next()?, words.next()?.parse().ok()?);
            let mac = words.next().filter(|mac| mac.contains(|c| !matches!(c, '0' | ':'))).unwrap_or_default();
            Some(Link { address, interface, mtu, mac })
        };
        let said = text.lines().filter_map(|line| line.strip_prefix("fact ")?.split_once(' '));
        let said = said.map(|(name, value)| (name.to_owned(), clean::line(value.trim()))).collect();
        let ipv6 = text.lines().filter_map(super::ipv6::parse_address).collect();
        Self { facts: Facts::parse(text, now), ipv6, links: text.lines().filter_map(link).collect(), said }
    }

    /// A fact by its name in the script; empty where it was not told.
    pub fn said(&self, name: &str) -> &str {
        self.said.get(name).map_or("", String::as_str)
    }

    /// The link of its private address: the pinned one, that of the spec's interface, that of SSH, or that of the route to another host.
    pub fn link(&self, cluster: &Cluster, host: &Host) -> Result<&Link, String> {
        let at = |address: &str| self.links.iter().find(|link| link.address == address);
        // A virtual address is on one control plane at a time.
        let is_own = |link: &&Link| cluster.api.endpoint.as_ref().is_none_or(|endpoint| endpoint.address != link.address);
        let has = self.links.iter().map(|link| format!("{} on {}", link.address, link.interface)).collect::<Vec<_>>().join(", ");
        match (&host.private_address, &cluster.network.underlay.interface) {
            (Some(address), _) => at(address).ok_or_else(|| format!("no interface has its private address {address}")),
            (None, Some(name)) => self
                .links
                .iter()
                .filter(is_own)
                .find(|link| link.interface == *name)
                .ok_or_else(|| format!("it has no address on {name}")),
            (None, None) => at(&host.ssh.address)
                .filter(is_own)
                .or(at(self.said("toward")))
                .ok_or("its private address cannot be found from its routes".into()),
        }
        .map_err(|what| format!("{what}; it has {}", if has.is_empty() { "none" } else { &has }))
    }

    /// Why a control-plane node with its private address on this link cannot hold the virtual IP.
    pub fn virtual_ip(&self, cluster: &Cluster, link: &Link) -> Option<Diagnostic> {
        let (address, links) = (cluster.virtual_ip()?, self.said("virtual_ip_links"));
        let what = format!("the virtual IP {address} is not in the subnet of {}, which has its private address", link.interface);
        let is_elsewhere = !links.is_empty() && links.split(' ').all(|name| name != link.interface);
        is_elsewhere.then(|| Diagnostic::new(what).next("write a free address of that subnet into api.endpoint"))
    }

    /// Whether it got as far as a Node, or a member of etcd.
    pub fn has_joined(&self) -> bool {
        ["init", "join", "member"].iter().any(|step| self.facts.journal.contains_key(*step))
    }

    pub fn has_address(&self, address: &str) -> bool {
        self.links.iter().any(|link| link.address == address)
    }

    /// Whether it was prepared under this name. Stand-ins and hosts in the middle of a claim tell none.
    pub fn is_node(&self, name: &str) -> bool {
        ["", name].contains(&self.said("node"))
    }

    /// Why its facts cannot be trusted.
    pub fn blind(&self, host: &Host) -> Option<Diagnostic> {
        if self.facts.root {
            return super::unknown(&self.facts);
        }
        let (said, user) = (self.said("sudo"), Some(self.said("user")).filter(|user| !user.is_empty()).unwrap_or(&host.ssh.user));
        let fix = match said.is_empty() || said.contains("password") {
            true => format!("add this line on the host with `sudo visudo`:  {user} ALL=(ALL) NOPASSWD: ALL"),
            false => format!("let {user} run sudo without a password or a terminal, or log in as root"),
        };
        let said = if said.is_empty() { "sudo asks for a password, or is refused" } else { said };
        Some(Diagnostic::new(format!("{user} cannot become root: {said}")).next(fix))
    }

    /// What drop-ins do to containerd at its next start.
    pub fn containerd(&self) -> Option<Diagnostic> {
        let [files, lost, refuses] = ["containerd_drop_ins", "containerd_lost", "containerd_refuses"].map(|name| self.said(name));
        let what = match (lost, refuses) {
            ("", "") => return None,
            ("", why) => format!("containerd will not start with {files}: {why}"),
            (lost, _) => {
                format!("at its next start containerd loses {lost}, because {files} replaces the table of its CRI plugin")
            }
        };
        Some(Diagnostic::new(what).next("move those settings into [containerd] of the spec, and delete the file"))
    }

    /// All that keeps it from joining.
    pub fn problems(&self, cluster: &Cluster, group: &InstanceGroup, identity: &str) -> Vec<Diagnostic> {
        let mut problems = judge(&self.facts, cluster, group, identity);
        let mut add = |is: bool, what: String, fix: String| problems.extend(is.then_some(Diagnostic::new(what).next(fix)));
        let [remains, ports, swappers, units] = ["remains", "ports", "swappers", "unknown_units"].map(|name| self.said(name));
        if self.facts.kubernetes.is_empty() {
            add(
                !remains.is_empty(),
                format!("it was a node of another cluster, and still has {remains}"),
                "uninstall that cluster, remove these files, and reboot".into(),
            );
            add(
                !ports.is_empty(),
                format!("another process listens on Kubernetes' ports: {ports}"),
                "stop it; `sudo ss -ltnp` on the host shows which".into(),
            );
        }
        add(
            self.said("memory_cgroup") == "no",
            "the memory cgroup is off".into(),
            "add cgroup_enable=memory to the kernel's command line (Raspberry Pi: /boot/firmware/cmdline.txt), and reboot".into(),
        );
        add(
            !swappers.is_empty(),
            format!("{swappers} turns swap on at each boot, and then no kubelet starts"),
            format!("on the host:  sudo systemctl disable {swappers}"),
        );
        add(!units.is_empty(), format!("it has no unit {units}"), "install it, or correct network.after".into());
        problems.extend(self.list_kernel_problems(cluster, group));
        problems.extend(self.containerd());
        problems.extend(self.other_containers(group));
        problems.extend(self.bundle(cluster, group));
        problems
    }

    /// All that keeps a host that has joined from getting another runtime.
    pub fn against_change(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<Diagnostic> {
        if self.facts.runtime == group.settings.runtime {
            return vec![];
        }
        let own = [unavailable, unfit].into_iter().filter_map(|check| check(&self.facts, cluster, group));
        own.chain(self.containerd()).chain(self.other_containers(group)).chain(self.bundle(cluster, group)).collect()
    }

    fn other_containers(&self, group: &InstanceGroup) -> Option<Diagnostic> {
        let (runtime, names) = (group.settings.runtime, self.said("other_containers"));
        (self.facts.runtime != runtime && !names.is_empty()).then(|| {
            Diagnostic::new(format!(
                "{} has to restart with other settings, which would stop its containers {names}",
                runtime.title()
            ))
            .next(format!("stop them; or remove `runtime` from the group {}: containerd runs beside them", group.name))
        })
    }

    fn bundle(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<Diagnostic> {
        let (Packages::Bundle(root), arch) = (&cluster.packages, &self.facts.arch) else { return vec![] };
        let bundle = match Bundle::load(&Bundle::folder(root, arch), cluster.kubernetes, cluster.network.cni) {
            Ok(bundle) => bundle,
            Err(what) => return vec![Diagnostic::new(what).next("fix the bundle, or give its path: --bundle DIR")],
        };
        let foreign = bundle.foreign(arch).ok().flatten().map(|(program, other)| {
            Diagnostic::new(format!("the bundle's {program} is for {other}, the host is {arch}"))
                .next("put a bundle for it into the directory arm64 or amd64 of that bundle")
        });
        foreign
            .into_iter()
            .chain(missing(&self.facts, cluster, group, |program| bundle.sum(&format!("bin/{program}")).is_some()))
            .collect()
    }

    /// What is worth knowing before it joins.
    pub fn warnings(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<String> {
        let name = &self.facts.hostname;
        let unresolved = (self.said("resolves") == "no")
            .then(|| format!("its hostname {name} does not resolve, which slows sudo; add it to /etc/hosts there"));
        let proxy = (self.facts.source == "proxy" && cluster.proxy.is_none()).then(|| {
            "it reaches the package source only through apt's proxy, which the container runtime does not use; name it in [proxy]".to_owned()
        });
        // The audit log alone takes up to 1.1 GB.
        let wanted = if group.role.serves_api() { 1500 } else { 400 };
        let logs = self.said("log_kib").parse::<u64>().ok().map(|kib| kib / 1024).filter(|mib| *mib < wanted).map(|mib| {
            format!(
                "/var/log holds {mib} MiB, and logs of Kubernetes take {wanted}; put it on the disk (Armbian: ENABLED=false in \
                 /etc/default/armbian-ramlog)"
            )
        });
        let untested = self.facts.is_rpm().then(|| format!("{} {UNTESTED}", self.facts.os_name));
        [
            untested,
            unresolved,
            self.firewall(cluster).filter(|_| !self.opens_firewall() || cluster.network.cni == Cni::None),
            proxy,
            logs,
        ]
        .into_iter()
        .flatten()
        .chain(self.list_kernel_warnings(cluster, group))
        .collect()
    }

    fn opens_firewall(&self) -> bool {
        self.facts.is_rpm() && self.said("firewall").trim() == "firewalld"
    }

    /// The firewalls that are on, and what they have to let through.
    pub fn firewall(&self, cluster: &Cluster) -> Option<String> {
        let names = Some(self.said("firewall").replace(' ', " and ")).filter(|names| !names.is_empty())?;
        let ports = cluster.ports_between_machines().join(", ").replace("vrrp", "VRRP (IP protocol 112)");
        Some(format!(
            "the firewall {names} is on; it must allow {ports} from the other hosts, \
                and accept and forward all traffic from {}",
            cluster.network.pod_ranges().join(" and ")
        ))
    }

    /// What joining changes here that it does not change on every host. The reset undoes it.
    pub fn changes(&self, group: &InstanceGroup) -> Vec<String> {
        let Facts { swap, container, cluster, containerd_config, .. } = &self.facts;
        let swap = (*swap > 0 && matches!(container.as_str(), "" | "none"))
            .then(|| format!("swap is turned off, also in /etc/fstab: {}", self.said("swap_areas")));
        let is_own = cluster.is_empty() && !containerd_config.is_empty() && self.said("containerd_packaged") != "yes";
        let runtime = match group.settings.runtime {
            Runtime::Containerd | Runtime::UpstreamContainerd => is_own
                .then(|| "containerd's config.toml is replaced; settings that you want to keep belong in [containerd]".into()),
            Runtime::CriO | Runtime::Docker => (!self.facts.runtime_version.is_empty())
                .then(|| format!("the kubelet may delete unused images of {}, also your own", group.settings.runtime.title())),
        };
        let selinux = (self.said("selinux") == "Enforcing").then(|| "SELinux is set to permissive".into());
        let firewall =
            self.opens_firewall().then(|| "firewalld lets in the API, pods, and Kubernetes' ports from the other hosts".into());
        let restart = match group.settings.runtime {
            _ if !cluster.is_empty() => None,
            Runtime::Containerd => (!self.facts.runtime_version.is_empty())
                .then(|| "containerd restarts, also for Docker and others that use it".into()),
            Runtime::UpstreamContainerd => (!containerd_config.is_empty())
                .then(|| "the pinned containerd takes the place of its own, also for Docker and others that use it".into()),
            Runtime::CriO | Runtime::Docker => None,
        };
        [swap, runtime, restart, selinux, firewall].into_iter().flatten().collect()
    }

    /// Why a host that has joined needs a roll.
    pub fn behind(&self, cluster: &Cluster, group: &InstanceGroup) -> Result<Vec<String>, String> {
        let Facts { journal, containerd_config, container, swap, .. } = &self.facts;
        // Other settings of the spec need no drain.
        let is_written = !containerd_config.is_empty() && self.said("containerd_written") == containerd_config;
        let is_edited = !is_written && !containerd_sums(cluster, &Default::default(), None)?.contains(containerd_config);
        let is_undone = |step: &str| match step {
            "container-runtime" => is_edited && group.settings.runtime.is_containerd(),
            "swap" => *swap > 0 && matches!(container.as_str(), "" | "none"),
            _ => false,
        };
        let steps = system(cluster, group)?.into_iter().filter(|step| !step.is_in(journal) || is_undone(step.name.as_str()));
        Ok(steps
            .map(|step| format!("step {}", step.name))
            .chain(self.find_lost_ipv6().map(|address| format!("its IPv6 address {address} is gone")))
            .chain((self.said("reboot") == "yes").then(|| "a reboot is required".into()))
            .collect())
    }
}
