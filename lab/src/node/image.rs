//! The disks of images that are made from instances.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::disk::Disk;
use crate::run;
use crate::state::Lab;
use crate::world::Image;

/// Where the disk of this image is kept.
pub fn disk(lab: &Lab, image: &str) -> Disk {
    Disk { dir: lab.images().join(image) }
}

/// Keeps what the node has written. Files of a running node may vanish under the copy, so it is tried three times.
pub fn capture(lab: &Lab, node: &Disk, image: &str) -> Result<()> {
    let part = Disk { dir: node.dir.join("image") };
    copy(node, &part).or_else(|_| copy(node, &part)).or_else(|_| copy(node, &part))?;
    fs::create_dir_all(lab.images())?;
    Ok(fs::rename(&part.dir, disk(lab, image).dir)?)
}

/// Replaces the content of `to`. containerd's layers never change and are shared by hard links; its databases are not.
pub fn copy(from: &Disk, to: &Disk) -> Result<()> {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    fs::create_dir_all(&to.dir)?;
    for (how, from, to) in [("-a", from.upper(), to.upper()), ("-al", from.containerd(), to.containerd())] {
        if to.exists() {
            fs::remove_dir_all(&to)?;
        }
        // cp keeps an overlay's marks of what was deleted: devices and extended attributes
        run::output("cp", &[how, &text(&from), &text(&to)])?;
    }
    let databases = run::output("find", &[&text(&to.containerd()), "-maxdepth", "2", "-name", "*.db", "-printf", "%P\n"])?;
    for name in databases.lines() {
        fs::remove_file(to.containerd().join(name))?;
        fs::copy(from.containerd().join(name), to.containerd().join(name))?;
    }
    Ok(())
}

/// Removes the disks of all other images.
pub fn keep_only(lab: &Lab, images: &[Image]) -> Result<()> {
    for entry in fs::read_dir(lab.images()).into_iter().flatten().flatten() {
        if !images.iter().any(|image| entry.file_name() == image.id.as_str()) {
            fs::remove_dir_all(entry.path()).with_context(|| format!("removing {}", entry.path().display()))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::Instance;

    fn instance(id: &str, address: &str) -> Instance {
        let fields = serde_json::json!({
            "id": id, "account": "", "region": "", "state": "running", "name": "", "private_ip": address, "groups": [],
            "public_key": format!("key-of-{id}"), "login_user": "admin", "image": "",
        });
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn a_node_of_an_image_has_its_files_and_is_a_new_instance() {
        if !rustix::process::geteuid().is_root() {
            return; // a disk has files of the login user
        }
        let lab = Lab { dir: std::env::temp_dir().join(format!("kubewright-image-{}", std::process::id())) };
        let [source, new] = ["i-1", "i-2"].map(|id| Disk { dir: lab.nodes().join(id) });
        source.prepare(&instance("i-1", "10.0.0.1"), None, None).unwrap();
        fs::write(source.upper().join("etc/installed"), "yes").unwrap();
        fs::write(source.containerd().join("meta.db"), "before").unwrap();
        let outside = lab.dir.join("outside");
        fs::remove_file(source.upper().join("etc/resolv.conf")).unwrap();
        std::os::unix::fs::symlink(&outside, source.upper().join("etc/resolv.conf")).unwrap();

        capture(&lab, &source, "ami-1").unwrap();
        fs::write(source.containerd().join("meta.db"), "after").unwrap();
        new.prepare(&instance("i-2", "10.0.0.2"), Some(&disk(&lab, "ami-1")), None).unwrap();
        keep_only(&lab, &[]).unwrap();

        let read = |disk: &Disk, path: &str| fs::read_to_string(disk.upper().join(path)).unwrap();
        assert_eq!(read(&new, "etc/installed"), "yes");
        assert_eq!(read(&new, "../containerd/meta.db"), "before");
        assert_eq!(read(&new, "etc/hostname"), "ip-10-0-0-2\n");
        assert_eq!(read(&new, "home/admin/.ssh/authorized_keys"), "key-of-i-1\nkey-of-i-2\n");
        assert_eq!(read(&new, "etc/machine-id"), read(&source, "etc/machine-id"));
        assert_ne!(read(&new, "etc/ssh/ssh_host_ed25519_key"), read(&source, "etc/ssh/ssh_host_ed25519_key"));
        assert!(!outside.exists(), "a link of the node was followed on the machine");
        assert!(!disk(&lab, "ami-1").dir.exists());
        fs::remove_dir_all(lab.dir).unwrap();
    }
}
