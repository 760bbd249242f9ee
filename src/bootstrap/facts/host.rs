//! What a machine that others have made and used says besides, and what of that stands in the way.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::{Facts, Problem, judge, missing};
use crate::clean;
use crate::cluster::{Cluster, Host, InstanceGroup, Packages};
use crate::recipe::Bundle;
use crate::recipe::steps::containerd_sums;
use crate::recipe::system::system;

#[derive(Clone, Debug)]
pub struct HostFacts {
    pub facts: Facts,
    links: Vec<Link>,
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
        Self { facts: Facts::parse(text, now), links: text.lines().filter_map(link).collect(), said }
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
                .ok_or("no route tells its private address".into()),
        }
        .map_err(|what| format!("{what}; it has {}", if has.is_empty() { "none" } else { &has }))
    }

    /// Whether it got as far as a Node, or a member of etcd.
    pub fn has_joined(&self) -> bool {
        ["init", "join", "member"].iter().any(|step| self.facts.journal.contains_key(*step))
    }

    /// All that keeps it from joining.
    pub fn problems(&self, cluster: &Cluster, group: &InstanceGroup, identity: &str) -> Vec<Problem> {
        let mut problems = judge(&self.facts, cluster, group, identity);
        let mut add = |is: bool, what: String, fix: String| problems.extend(is.then_some(Problem { what, fix }));
        let [remains, ports, swappers, units] = ["remains", "ports", "swappers", "unknown_units"].map(|name| self.said(name));
        if self.facts.kubernetes.is_empty() {
            add(
                !remains.is_empty(),
                format!("it was a node of something else, and still has {remains}"),
                "uninstall that, remove these, and reboot".into(),
            );
            add(
                !ports.is_empty(),
                format!("something listens on ports of Kubernetes: {ports}"),
                "stop it; `sudo ss -ltnp` there names it".into(),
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
            format!("there:  sudo systemctl disable {swappers}"),
        );
        add(!units.is_empty(), format!("it has no unit {units}"), "install it, or correct network.after".into());
        problems.extend(self.bundle(cluster, group));
        problems
    }

    fn bundle(&self, cluster: &Cluster, group: &InstanceGroup) -> Vec<Problem> {
        let (Packages::Bundle(root), arch) = (&cluster.packages, &self.facts.arch) else { return vec![] };
        let bundle = match Bundle::load(&Bundle::folder(root, arch), cluster.kubernetes, cluster.network.cni) {
            Ok(bundle) => bundle,
            Err(what) => return vec![Problem { what, fix: "mend the bundle, or say where it is: --bundle DIR".into() }],
        };
        let foreign = bundle.foreign(arch).ok().flatten().map(|(program, other)| Problem {
            what: format!("the bundle's {program} is for {other}, the host is {arch}"),
            fix: "put a bundle for it into the folder arm64 or amd64 of that bundle".into(),
        });
        foreign
            .into_iter()
            .chain(missing(&self.facts, cluster, group, |program| bundle.sum(&format!("bin/{program}")).is_some()))
            .collect()
    }

    /// What is worth knowing before it joins.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let name = &self.facts.hostname;
        let unresolved = (self.said("resolves") == "no")
            .then(|| format!("its hostname {name} does not resolve, which slows sudo; add it to /etc/hosts there"));
        let firewall = Some(self.said("firewall")).filter(|name| !name.is_empty());
        let firewall = firewall.map(|name| format!("{name} is on; it has to let other hosts and pods through"));
        let runtime = (self.facts.cluster.is_empty() && !self.facts.containerd_config.is_empty()).then(|| {
            "containerd restarts, and its config.toml is replaced until the host is reset; settings of your own belong in /etc/containerd/conf.d".into()
        });
        unresolved.into_iter().chain(firewall).chain(runtime)
    }

    /// Why a host that has joined needs a roll.
    pub fn behind(&self, cluster: &Cluster) -> Result<Vec<String>, String> {
        let Facts { journal, containerd_config, container, swap, .. } = &self.facts;
        let is_edited = !containerd_sums(cluster)?.contains(containerd_config);
        let is_undone = |step| match step {
            "container-runtime" => is_edited,
            "swap" => *swap > 0 && matches!(container.as_str(), "" | "none"),
            _ => false,
        };
        let steps = system(cluster)?.into_iter().filter(|step| !step.is_in(journal) || is_undone(step.name));
        Ok(steps
            .map(|step| format!("step {}", step.name))
            .chain((self.said("reboot") == "yes").then(|| "a reboot is wanted".into()))
            .collect())
    }
}
