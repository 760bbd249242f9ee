//! The machine's kernel as nodes see it. They share it and cannot load modules, so the lab loads what they need and
//! lists it as built in.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::run;
use crate::state::Lab;

/// Modules that nodes use, by their option in the kernel's configuration and their path.
const MODULES: [(&str, &str); 18] = [
    ("OVERLAY_FS", "fs/overlayfs/overlay"),
    ("BRIDGE", "net/bridge/bridge"),
    ("BRIDGE_NETFILTER", "net/bridge/br_netfilter"),
    ("VETH", "drivers/net/veth"),
    ("VXLAN", "drivers/net/vxlan"),
    ("NF_CONNTRACK", "net/netfilter/nf_conntrack"),
    ("NF_NAT", "net/netfilter/nf_nat"),
    ("NF_TABLES", "net/netfilter/nf_tables"),
    ("IP_NF_IPTABLES", "net/ipv4/netfilter/ip_tables"),
    ("IP_NF_NAT", "net/ipv4/netfilter/iptable_nat"),
    ("IP_NF_FILTER", "net/ipv4/netfilter/iptable_filter"),
    ("IP_SET", "net/netfilter/ipset/ip_set"),
    ("TUN", "drivers/net/tun"),
    ("NETFILTER_XT_MATCH_COMMENT", "net/netfilter/xt_comment"),
    ("NETFILTER_XT_MATCH_STATISTIC", "net/netfilter/xt_statistic"),
    ("NETFILTER_XT_TARGET_MASQUERADE", "net/netfilter/xt_MASQUERADE"),
    ("IP_VS", "net/netfilter/ipvs/ip_vs"),
    ("BLK_DEV_LOOP", "drivers/block/loop"),
];

/// Loads the modules, and writes into the nodes' layer what modprobe and kubeadm read about the kernel.
pub fn describe(lab: &Lab) -> Result<()> {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease")?.trim().to_owned();
    let config = fs::read_to_string(format!("/boot/config-{release}"))
        .or_else(|_| run::output("zcat", &["/proc/config.gz"]))
        .unwrap_or_default();
    let load = |name: &str| run::output("modprobe", &["--", name]).is_ok();
    let builtin = available(&config, load);
    let filesystems = fs::read_to_string("/proc/filesystems")?;
    ensure!(
        filesystems.split_whitespace().any(|name| name == "overlay") || load("overlay"),
        "this kernel has no overlay file system, which the nodes' disks need"
    );

    let layer = lab.layer();
    if !config.is_empty() {
        fs::create_dir_all(layer.join("boot"))?;
        fs::write(layer.join(format!("boot/config-{release}")), config)?;
    }
    let modules = layer.join("usr/lib/modules").join(&release);
    fs::create_dir_all(&modules)?;
    fs::write(modules.join("modules.builtin"), builtin)?;
    fs::write(modules.join("modules.order"), "")?;
    run::output("depmod", &["--basedir", &layer.join("usr").to_string_lossy(), &release]).context("indexing the modules")?;
    Ok(())
}

/// The text of `modules.builtin`: the modules that are built in, and those that `load` has loaded.
fn available(config: &str, load: impl Fn(&str) -> bool) -> String {
    let set = |option: &str, value: &str| config.lines().any(|line| line == format!("CONFIG_{option}={value}"));
    let usable = MODULES
        .iter()
        .filter(|(option, path)| set(option, "y") || (set(option, "m") && load(path.rsplit('/').next().unwrap_or(path))));
    usable.map(|(_, path)| format!("kernel/{path}.ko\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_is_listed_if_it_is_built_in_or_was_loaded() {
        let config = "CONFIG_OVERLAY_FS=y\nCONFIG_BRIDGE_NETFILTER=m\nCONFIG_VXLAN=m\n# CONFIG_IP_VS is not set\n";
        let listed = available(config, |name| {
            assert!(["br_netfilter", "vxlan"].contains(&name), "{name} is not a module of this kernel");
            name == "br_netfilter"
        });
        assert_eq!(listed, "kernel/fs/overlayfs/overlay.ko\nkernel/net/bridge/br_netfilter.ko\n");
    }
}
