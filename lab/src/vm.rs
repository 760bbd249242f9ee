//! Nodes that are virtual machines: QEMU with software emulation, Debian 13 with its own kernel, and the real cloud-init.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use serde_json::json;

use crate::state::Lab;
use crate::world::Instance;
use crate::{cache, digest, hub, requirements, run};

const IMAGE_SCRIPT: &str = include_str!("../base/vm-image.sh");
const TOOLS: [(&str, &str); 5] = [
    ("qemu-img", "qemu-utils"),
    ("mmdebstrap", "mmdebstrap"),
    ("sfdisk", "fdisk"),
    ("mke2fs", "e2fsprogs"),
    ("systemctl", "systemd"),
];
/// Without the two timeouts, services fail under emulation and restart forever. Fixed addresses let QEMU reuse translated code.
const KERNEL_ARGUMENTS: &str = "root=/dev/vda2 ro mitigations=off no_timer_check tsc=reliable norandmaps \
    systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900";

/// A processor architecture, and how QEMU emulates it.
pub struct Architecture {
    /// Debian's name.
    name: &'static str,
    /// The program and its package.
    qemu: (&'static str, &'static str),
    machine: &'static str,
    cpu: &'static str,
    console: &'static str,
}

pub const AMD64: Architecture = Architecture {
    name: "amd64",
    qemu: ("qemu-system-x86_64", "qemu-system-x86"),
    machine: "q35",
    cpu: "qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+cx16,+aes,+pclmulqdq",
    console: "ttyS0",
};

/// The processor of a Raspberry Pi 4 and of the first Graviton.
pub const ARM64: Architecture = Architecture {
    name: "arm64",
    qemu: ("qemu-system-aarch64", "qemu-system-arm"),
    machine: "virt",
    cpu: "cortex-a72",
    console: "ttyAMA0",
};

impl Architecture {
    fn of(instance: &Instance) -> &'static Self {
        if instance.image.contains(ARM64.name) { &ARM64 } else { &AMD64 }
    }

    fn directory(&self, lab: &Lab) -> PathBuf {
        lab.cache().join(format!("vm-{}", self.name))
    }

    /// The directory of its finished image.
    pub fn image(&self, lab: &Lab) -> Result<PathBuf> {
        let directory = self.directory(lab);
        ensure!(directory.join("key").exists(), "there is no {} image of virtual machines; see `lab vm --help`", self.name);
        Ok(directory)
    }
}

/// Whether the instance's image is the one of virtual machines.
pub fn is_one(instance: &Instance) -> bool {
    instance.image.contains("-vm-")
}

/// `lab vm`: makes the image, unless it is in the cache.
pub fn make(lab: &Lab, architecture: &Architecture) -> Result<()> {
    requirements::check()?;
    fs::create_dir_all(lab.cache())?;
    requirements::install(lab, &[TOOLS.as_slice(), &[architecture.qemu]].concat())?;
    let (image, key) = (architecture.directory(lab), digest::of(IMAGE_SCRIPT.as_bytes()));
    if fs::read_to_string(image.join("key")).ok().as_ref() != Some(&key) {
        if image.exists() {
            fs::remove_dir_all(&image)?;
        }
        fs::create_dir_all(&image)?;
        let mut command = Command::new("unshare");
        command
            .args(cache::PRIVATE_MOUNTS)
            .args(["bash", "-c", IMAGE_SCRIPT, "vm-image.sh", architecture.name])
            .current_dir(&image);
        run::step("mmdebstrap Debian 13", &mut command, &lab.cache().join("vm.log"), Duration::from_secs(3600))?;
        fs::write(image.join("key"), key)?;
    }
    eprintln!("new nodes of the image acme/debian-13-vm-{} are virtual machines", architecture.name);
    Ok(())
}

/// Creates a machine's disk and cloud-init's seed in `directory`, once. A stopped instance keeps both.
pub fn prepare(lab: &Lab, directory: &Path, instance: &Instance, network: &serde_json::Value) -> Result<()> {
    let (disk, seed) = (directory.join("disk.qcow2"), directory.join("seed"));
    if disk.exists() {
        return Ok(());
    }
    let base = Architecture::of(instance).image(lab)?.join("disk.raw");
    fs::create_dir_all(&seed)?;
    let keys: Vec<&str> = instance.public_key.iter().map(|key| key.trim()).collect();
    let metadata = json!({"instance-id": instance.id, "local-hostname": crate::node::host_name(instance), "public-keys": keys});
    fs::write(seed.join("meta-data"), metadata.to_string())?;
    fs::write(seed.join("network-config"), network.to_string())?;
    let user_data = base64::engine::general_purpose::STANDARD.decode(instance.user_data.as_deref().unwrap_or_default())?;
    fs::write(seed.join("user-data"), user_data)?;
    let [base, disk] = [base, disk].map(|path| path.to_string_lossy().into_owned());
    run::output("qemu-img", &["create", "-q", "-f", "qcow2", "-F", "raw", "-b", &base, &disk]).context("creating the disk")?;
    Ok(())
}

/// cloud-init's network configuration. The lab has no DHCP server.
pub fn network(address: &str, router: &str) -> serde_json::Value {
    json!({"version": 2, "ethernets": {"nic": {
        "match": {"name": "e*"},
        "addresses": [address],
        "routes": [{"to": "0.0.0.0/0", "via": router}],
        "nameservers": {"addresses": [hub::DNS.to_string()]},
    }}})
}

/// QEMU's command line, for the directory of [`prepare`] as the working directory. The console is its standard output.
pub fn command(lab: &Lab, instance: &Instance, tap: &str) -> Vec<String> {
    let mac = instance.mac.as_ref().map(|mac| format!(",mac={mac}")).unwrap_or_default();
    let architecture = Architecture::of(instance);
    let file = |name: &str| architecture.directory(lab).join(name).to_string_lossy().into_owned();
    let options = [
        // With a thread for each CPU, the kernel can panic with "Oops: int3". QEMU 7.2 probably runs code that has since been patched.
        ("-accel", "tcg,thread=single,tb-size=1024"),
        ("-machine", architecture.machine),
        ("-cpu", architecture.cpu),
        ("-smp", "2"),
        ("-m", "4096"),
        ("-display", "none"),
        ("-serial", "stdio"),
        ("-kernel", &file("vmlinuz")),
        ("-initrd", &file("initrd.img")),
        ("-append", &format!("{KERNEL_ARGUMENTS} console={}", architecture.console)),
        ("-drive", "file=disk.qcow2,if=none,id=disk,cache=unsafe"),
        ("-device", "virtio-blk-pci,drive=disk"),
        ("-blockdev", "driver=vvfat,node-name=seed,dir=seed,label=CIDATA,read-only=on"),
        ("-device", "virtio-blk-pci,drive=seed"),
        ("-netdev", &format!("tap,id=net,ifname={tap},script=no,downscript=no")),
        ("-device", &format!("virtio-net-pci,netdev=net,romfile={mac}")),
        ("-device", "virtio-rng-pci"),
    ];
    let options = options.into_iter().flat_map(|(option, value)| [option, value]);
    [architecture.qemu.0, "-nodefaults"].into_iter().chain(options).map(str::to_owned).collect()
}
