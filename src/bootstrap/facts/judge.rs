//! What about a machine stands in the way of its becoming a node.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use super::Facts;
use crate::cluster::image::SYSTEMS;
use crate::cluster::policy::has_old_signatures;
use crate::cluster::ranges::{free_range, overlap};
use crate::cluster::{Cluster, InstanceGroup, Network, Packages, Platform, policy};
use crate::diagnostic::Diagnostic;
use crate::inspect::CLOCK_LIMIT;
use crate::suggestion::Suggest;

/// How to get a system with something: an instance is made from an image, and a host has an owner.
pub(super) fn system_with(cluster: &Cluster, what: &str) -> String {
    match cluster.platform {
        Platform::Ec2(_) => format!("use an image with {what}"),
        Platform::Hosts => format!("give the host {what}"),
    }
}

/// Does not suggest removing the route, which may be the machine's way to its LAN.
pub(super) fn advise_on_overlap(edit: &str, interface: &str) -> String {
    format!(
        "for a new cluster, {edit}; a live cluster keeps its ranges, so give the network on {interface} other addresses, \
         or use another machine"
    )
}

impl Facts {
    /// Release 10 lacks the kernel modules of iptables, and Amazon Linux 2 has no dnf.
    pub fn is_rpm(&self) -> bool {
        matches!(
            (self.os_id.as_str(), self.os_version.split('.').next()),
            ("amzn", Some("2023")) | ("rocky" | "almalinux", Some("9"))
        )
    }
}

/// The spec says that the kubelet may run on cgroup v1.
fn accepts_cgroup_v1(cluster: &Cluster, group: &InstanceGroup) -> bool {
    let own = group.settings.kubelet.get("failCgroupV1");
    own.or_else(|| cluster.components.kubelet.get("failCgroupV1")).is_some_and(|fails| fails == false)
}

/// What of a machine this version of Kubernetes does not take: asked also where it ran an older one until now.
pub fn suits(facts: &Facts, cluster: &Cluster, group: &InstanceGroup) -> Vec<Diagnostic> {
    let (policy, version) = (policy(cluster.kubernetes), cluster.kubernetes);
    let mut problems = Vec::new();
    let mut add = |is: bool, what: String, fix: &str| {
        if is {
            problems.push(Diagnostic::new(what).next(fix));
        }
    };
    let old = facts.cgroup == 1 && !policy.cgroup_v1;
    let accepted = accepts_cgroup_v1(cluster, group);
    add(
        old && !accepted,
        format!("cgroup v1: the kubelet of Kubernetes {} refuses it", version.minor_line()),
        &system_with(cluster, "cgroup v2, or set failCgroupV1 = false in the kubelet settings of the instance group"),
    );
    add(
        old && accepted && !cluster.ignores(group, "SystemVerification"),
        format!("cgroup v1: the preflight of kubeadm {} refuses it", version.minor_line()),
        &system_with(cluster, "cgroup v2, or name SystemVerification in ignore_preflight_errors of the instance group"),
    );
    problems.extend(super::runtime::unfit(facts, cluster, group));
    problems
}

/// A clock that would make certificates of another time.
pub fn clock(facts: &Facts) -> Option<Diagnostic> {
    let is = if facts.clock_ahead > 0.0 { "ahead" } else { "behind" };
    (facts.clock_ahead.abs() > CLOCK_LIMIT).then(|| {
        Diagnostic::new(format!("the clock is {:.0} s {is}", facts.clock_ahead.abs()))
            .next("synchronize the clocks of this machine and of the node (chrony)")
    })
}

/// A command of the script has failed, and its facts would read as if there were nothing.
pub(super) fn unknown(facts: &Facts) -> Option<Diagnostic> {
    let commands = Vec::from_iter(facts.unknown.iter().map(String::as_str)).join(", ");
    (!commands.is_empty()).then(|| {
        Diagnostic::new(format!("it cannot be checked, because these commands fail there: {commands}"))
            .next("install or fix them, then run the same command again")
    })
}

/// Everything that is wrong with a machine of a group, at once. `identity` is the cluster's, as in [`Facts::cluster`].
#[allow(clippy::too_many_lines, reason = "one list of checks")]
pub fn judge(facts: &Facts, cluster: &Cluster, group: &InstanceGroup, identity: &str) -> Vec<Diagnostic> {
    if let Some(problem) = unknown(facts) {
        return vec![problem];
    }
    let (more_disk, way) = match cluster.platform {
        Platform::Ec2(_) => ("use a larger volume", "NAT gateway, security group"),
        Platform::Hosts => ("free some disk space on the machine", "route, DNS, firewall"),
    };
    let mut problems = Vec::new();
    let mut add = |is: bool, what: String, fix: &str| {
        if is {
            problems.push(Diagnostic::new(what).next(fix));
        }
    };
    add(
        !facts.root,
        "`sudo -n` asks for a password or is refused".into(),
        "allow the login user to use sudo without a password (NOPASSWD)",
    );
    add(
        !["debian", "ubuntu"].contains(&facts.os_id.as_str()) && !facts.is_rpm(),
        format!("the operating system is {}", if facts.os_name.is_empty() { "unknown" } else { &facts.os_name }),
        &system_with(cluster, SYSTEMS),
    );
    add(!facts.systemd, "systemd is not running".into(), &system_with(cluster, "systemd"));
    add(
        !["x86_64", "aarch64"].contains(&facts.arch.as_str()),
        format!("the architecture is {}", facts.arch),
        "use a machine with amd64 or arm64",
    );
    let control_plane = group.role.serves_api();
    for small in cluster.too_small(group, facts.cpus, facts.memory_kib / 1024) {
        add(true, small.what.clone(), small.advice());
    }
    let (disk, wanted) = (facts.disk_free_kib / 1024, if control_plane { 4096 } else { 2048 });
    add(disk < wanted, format!("{disk} MiB free on /var/lib is too little ({wanted})"), more_disk);
    if let Some(wrong) = clock(facts) {
        add(true, wrong.what.clone(), wrong.advice());
    }
    add(facts.cloud_init == "error", "cloud-init failed".into(), "see /var/log/cloud-init-output.log on the machine");
    let Network { pods, services, .. } = cluster.network;
    for (key, range, other) in [("pods", pods, services), ("services", services, pods)] {
        let taken: Vec<Ipv4Net> = facts.routes.iter().filter_map(range_of).chain([other]).collect();
        let edit = match free_range(&taken, range.prefix_len()) {
            Some(free) => format!("write in [network]:  {key} = \"{free}\""),
            None => format!("write a smaller range into network.{key}"),
        };
        for (destination, interface) in facts.routes.iter().filter(|route| range_of(route).is_some_and(|net| overlap(net, range)))
        {
            let what = format!("its route {destination} by {interface} overlaps network.{key} {range}");
            add(true, what, &advise_on_overlap(&edit, interface));
        }
    }
    let foreign = match facts.cluster.as_str() {
        "" => !facts.kubernetes.is_empty(),
        known => known != identity,
    };
    let owner = match facts.cluster.split(' ').next() {
        None | Some("") => format!("there is a kubeadm cluster already ({})", facts.kubernetes.join(", ")),
        Some(name) => format!("this machine belongs to another cluster ({name})"),
    };
    // Nobody here knows whether that cluster still needs it.
    let name = &cluster.name;
    let fix = match facts.cluster.split(' ').next() == Some(name.as_str()) {
        true => format!(
            "name that cluster's state with --state; if it is lost:  {}; or use another machine",
            Suggest::Recover.of(name).option("-f", "FILE")
        ),
        false => "remove it from that cluster first, or use another machine".into(),
    };
    add(foreign, owner, &fix);
    problems.extend(suits(facts, cluster, group));
    problems.extend(super::runtime::unavailable(facts, cluster, group));
    let mut add = |is: bool, what: String, fix: &str| {
        if is {
            problems.push(Diagnostic::new(what).next(fix));
        }
    };
    match &cluster.packages {
        Packages::Apt { .. } => {
            add(
                !facts.apt,
                format!("{} is missing", if facts.is_rpm() { "dnf" } else { "apt-get" }),
                &system_with(cluster, SYSTEMS),
            );
            let fix = format!("allow outbound traffic ({way}), name a [proxy], or use a mirror or a bundle (packages)");
            match super::script::way_out(cluster) {
                Some(proxy) => add(
                    ["no", "proxy", "environment"].contains(&facts.source.as_str()),
                    format!("the proxy {}:{} cannot be reached", proxy.host, proxy.port),
                    "correct proxy.url, or allow that traffic",
                ),
                None => {
                    add(facts.source == "no", "the package source cannot be reached".into(), &fix);
                    add(
                        facts.source == "environment",
                        "the package source cannot be reached without the proxy of its environment, which steps do not use"
                            .into(),
                        "name that proxy in [proxy] of the spec, or use a mirror or a bundle (packages)",
                    );
                }
            }
            add(
                facts.is_debian_13() && has_old_signatures(cluster),
                format!(
                    "{} refuses the old signatures of the package repository of Kubernetes {}",
                    facts.os_name,
                    cluster.kubernetes.minor_line()
                ),
                "use Kubernetes 1.31 or newer, or a bundle (packages)",
            );
        }
        Packages::Bundle(_) => {}
    }
    problems
}

/// Interfaces that pod networks make, and leave behind.
pub(super) const OF_POD_NETWORKS: [&str; 7] = ["cni0", "flannel", "cali", "vxlan.calico", "tunl", "cilium", "lxc"];

/// The range of a route that is not a pod network's.
fn range_of((destination, interface): &(String, String)) -> Option<Ipv4Net> {
    let net = destination.parse::<Ipv4Net>().ok().or_else(|| destination.parse::<Ipv4Addr>().ok().map(Ipv4Net::from));
    let own = OF_POD_NETWORKS.iter().any(|name| interface.starts_with(name));
    // VPNs take the default route as two halves.
    net.filter(|net| !own && net.prefix_len() > 1)
}
