//! A node's disk: an overlay on the base image, and what cloud-init would have written at first boot.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use base64::Engine;

use super::cloud_config::CloudConfig;
use crate::hub;
use crate::run;
use crate::world::Instance;

/// The users that the base image has, with their ids.
const USERS: [(&str, u32); 2] = [("admin", 1000), ("ubuntu", 1001)];

const RUNNER: &str = "etc/systemd/system/kubewright-runner.service";

/// The folders of one node.
pub struct Disk {
    pub dir: PathBuf,
}

impl Disk {
    pub fn root(&self) -> PathBuf {
        self.dir.join("root")
    }

    pub fn upper(&self) -> PathBuf {
        self.dir.join("upper")
    }

    /// On the machine's own file system: an overlay cannot hold another one's upper folder.
    pub fn containerd(&self) -> PathBuf {
        self.dir.join("containerd")
    }

    /// The same for CRI-O and Docker Engine: each directory, and where the node has it.
    pub fn other_runtimes(&self) -> [(PathBuf, String); 2] {
        ["containers", "docker"].map(|name| (self.dir.join(name), format!("/var/lib/{name}")))
    }

    pub fn namespace(&self) -> PathBuf {
        self.dir.join("net")
    }

    pub fn console(&self) -> PathBuf {
        self.dir.join("console")
    }

    /// Writes the first boot's files once; a stopped instance keeps its disk. `captured` is the disk of its image, if that was made
    /// from an instance.
    pub fn prepare(&self, instance: &Instance, captured: Option<&Disk>, images: Option<&Path>) -> Result<()> {
        let others = self.other_runtimes().map(|(dir, _)| dir);
        for dir in [self.root(), self.upper(), self.dir.join("work"), self.containerd()].into_iter().chain(others) {
            fs::create_dir_all(dir)?;
        }
        let marker = self.dir.join("prepared");
        if marker.exists() {
            return Ok(());
        }
        if let Some(captured) = captured {
            super::image::copy(captured, self).context("copying the image's disk")?;
        }
        self.names(instance)?;
        self.login(instance, &[instance.public_key.clone().unwrap_or_default()])?;
        self.host_keys(instance)?;
        self.user_data(instance)?;
        if let (Some(images), None) = (images, captured) {
            fs::remove_dir_all(self.containerd())?; // what an interrupted attempt left
            crate::kubernetes::link(images, &self.containerd()).context("linking images")?;
        }
        fs::write(marker, "")?;
        Ok(())
    }

    /// Puts the overlay together; the mount lives in the supervisor's own mount namespace.
    pub fn mount(&self, layers: &[PathBuf]) -> Result<()> {
        if self.root().join("etc").exists() {
            return Ok(());
        }
        let layers: Vec<String> = layers.iter().map(|layer| layer.display().to_string()).collect();
        let options = format!(
            "lowerdir={},upperdir={},workdir={}",
            layers.join(":"),
            self.upper().display(),
            self.dir.join("work").display()
        );
        let options = std::ffi::CString::new(options)?;
        rustix::mount::mount("overlay", self.root(), "overlay", rustix::mount::MountFlags::empty(), Some(options.as_c_str()))
            .with_context(|| format!("mounting {}", self.root().display()))
    }

    pub fn remove(&self) -> Result<()> {
        rustix::mount::unmount(self.root(), rustix::mount::UnmountFlags::DETACH).ok();
        fs::remove_dir_all(&self.dir).with_context(|| format!("removing {}", self.dir.display()))
    }

    fn names(&self, instance: &Instance) -> Result<()> {
        let host = host_name(instance);
        self.write("etc/hostname", 0o644, &format!("{host}\n"))?;
        self.write(
            "etc/hosts",
            0o644,
            &format!("127.0.1.1 {host}.ec2.internal {host}\n127.0.0.1 localhost\n::1 localhost ip6-localhost\n"),
        )?;
        self.write("etc/resolv.conf", 0o644, &format!("nameserver {}\nsearch ec2.internal\n", hub::DNS))?;
        let endpoint = format!("[Manager]\nDefaultEnvironment=AWS_ENDPOINT_URL=http://{}\n", crate::http::INSIDE);
        self.write("etc/systemd/system.conf.d/lab-aws.conf", 0o644, &endpoint)?;
        // cloud-init leaves it alone: all machines of an image have the same, unless it was emptied.
        if self.read("etc/machine-id")?.trim().len() == 32 {
            return Ok(());
        }
        let uuid = fs::read_to_string("/proc/sys/kernel/random/uuid")?;
        self.write("etc/machine-id", 0o444, &uuid.replace('-', ""))
    }

    fn login(&self, instance: &Instance, added: &[String]) -> Result<()> {
        let Some((user, id)) = USERS.iter().find(|(name, _)| *name == instance.login_user) else {
            anyhow::bail!("the base image has no user {}", instance.login_user);
        };
        let file = format!("home/{user}/.ssh/authorized_keys");
        // cloud-init adds to the keys that the image has.
        let mut keys = self.read(&file)?;
        for key in added.iter().map(|key| key.trim()) {
            if !keys.lines().any(|line| line == key) {
                keys += &format!("{key}\n");
            }
        }
        self.write(&file, 0o600, &keys)?;
        let home = self.upper().join("home").join(user);
        for dir in [home.clone(), home.join(".ssh")] {
            fs::set_permissions(&dir, fs::Permissions::from_mode(0o700))?;
            chown(&dir, Some(*id), Some(*id))?;
        }
        chown(home.join(".ssh/authorized_keys"), Some(*id), Some(*id))?;
        self.write("etc/sudoers.d/90-cloud-init-users", 0o440, &format!("{user} ALL=(ALL) NOPASSWD:ALL\n"))
    }

    fn host_keys(&self, instance: &Instance) -> Result<()> {
        let ssh = self.folder(Path::new("etc/ssh"))?;
        for entry in fs::read_dir(&ssh)?.flatten() {
            if entry.file_name().to_string_lossy().starts_with("ssh_host_") {
                fs::remove_file(entry.path())?; // the image's
            }
        }
        let comment = format!("root@{}", host_name(instance));
        for kind in ["ecdsa", "ed25519"] {
            let file = ssh.join(format!("ssh_host_{kind}_key"));
            run::output("ssh-keygen", &["-q", "-t", kind, "-N", "", "-C", &comment, "-f", &file.to_string_lossy()])?;
        }
        Ok(())
    }

    /// Where cloud-init leaves it. There is no cloud-init in a node: of what it would do, only [`CloudConfig`] is done.
    fn user_data(&self, instance: &Instance) -> Result<()> {
        let base = "var/lib/cloud";
        self.write(&format!("{base}/data/instance-id"), 0o644, &format!("{}\n", instance.id))?;
        if let Some(text) = &instance.user_data {
            let bytes = base64::engine::general_purpose::STANDARD.decode(text)?;
            self.write_bytes(&format!("{base}/instances/{}/user-data.txt", instance.id), 0o600, &bytes)?;
            if bytes.starts_with(b"#cloud-config") {
                let config: CloudConfig =
                    serde_saphyr::from_str(&String::from_utf8_lossy(&bytes)).context("reading the user data")?;
                self.login(instance, &config.ssh_authorized_keys)?;
                for file in &config.write_files {
                    self.write_bytes(file.path.trim_start_matches('/'), file.mode()?, &file.bytes()?)?;
                }
                if let Some(script) = config.script() {
                    // lab-runcmd.service runs it.
                    self.write(&format!("{base}/instances/{}/scripts/runcmd", instance.id), 0o700, &script)?;
                }
            }
        }
        if self.is_runner() {
            self.write(&format!("{RUNNER}.d/lab.conf"), 0o644, include_str!("../../base/runner.conf"))?;
            self.write(
                "etc/lab/aws-config",
                0o644,
                "[default]\ncredential_process = /usr/bin/python3 -B /etc/lab/role_keys.py\n",
            )?;
            self.write("etc/lab/role_keys.py", 0o644, include_str!("../../base/role_keys.py"))?;
        }
        let link = self.place(&format!("{base}/instance"))?;
        std::os::unix::fs::symlink(format!("instances/{}", instance.id), link)?;
        Ok(())
    }

    /// Whether its user data makes it the machine of `repair.runner`.
    pub fn is_runner(&self) -> bool {
        self.upper().join(RUNNER).exists()
    }

    /// That of the node's sshd: 22, unless its user data says otherwise.
    pub fn ssh_port(&self) -> u16 {
        let files = fs::read_dir(self.upper().join("etc/ssh/sshd_config.d")).into_iter().flatten().flatten();
        let texts = files.filter_map(|file| fs::read_to_string(file.path()).ok());
        texts
            .flat_map(|text| text.lines().filter_map(|line| line.strip_prefix("Port ")?.trim().parse().ok()).next())
            .next()
            .unwrap_or(22)
    }

    /// Makes a folder of the node. A link on the way is refused: here it would lead into the machine's own files.
    fn folder(&self, path: &Path) -> Result<PathBuf> {
        let mut dir = self.upper();
        for part in path {
            dir.push(part);
            anyhow::ensure!(!dir.is_symlink(), "the lab cannot write below the link {}", dir.display());
            if !dir.is_dir() {
                fs::remove_file(&dir).ok(); // the overlay's mark of something deleted
                fs::create_dir(&dir)?;
            }
        }
        Ok(dir)
    }

    /// Where a file of the node can be written: a link or a mark that the image has there is removed.
    fn place(&self, path: &str) -> Result<PathBuf> {
        self.folder(Path::new(path).parent().unwrap_or(Path::new("")))?;
        let path = self.upper().join(path);
        if fs::symlink_metadata(&path).is_ok_and(|found| !found.is_file()) {
            fs::remove_file(&path).with_context(|| format!("replacing {}", path.display()))?;
        }
        Ok(path)
    }

    fn read(&self, path: &str) -> Result<String> {
        Ok(fs::read_to_string(self.place(path)?).unwrap_or_default())
    }

    fn write(&self, path: &str, mode: u32, text: &str) -> Result<()> {
        self.write_bytes(path, mode, text.as_bytes())
    }

    fn write_bytes(&self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        let path = self.place(path)?;
        let mut file = fs::OpenOptions::new().create(true).write(true).truncate(true).mode(mode).open(&path)?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        file.write_all(bytes)?;
        Ok(())
    }
}

/// The name that EC2 gives a machine from its private address.
pub fn host_name(instance: &Instance) -> String {
    let address = instance.private_ip.map(|ip| ip.to_string()).unwrap_or_default();
    format!("ip-{}", address.replace('.', "-"))
}
