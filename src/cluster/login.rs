//! The user and the keys that open a machine.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Cluster, InstanceGroup, Platform, Ssh, SshAuth};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub user: String,
    /// At least one of these opens it. The oldest comes first.
    pub keys: Vec<SshKey>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshKey {
    /// `TYPE BASE64`
    pub public: String,
    /// Where the private key was when this was the spec's key.
    pub private: SshAuth,
}

/// `TYPE BASE64` of an OpenSSH line. The comment means nothing to a machine, and AWS replaces it.
pub fn without_comment(line: &str) -> String {
    line.split_whitespace().take(2).collect::<Vec<_>>().join(" ")
}

impl Login {
    pub fn add(&mut self, key: SshKey) {
        if self.keys.iter().all(|known| known.public != key.public) {
            self.keys.push(key);
        }
    }
}

impl Ssh {
    /// The key with which kubewright logs in.
    pub fn key(&self) -> SshKey {
        SshKey { public: without_comment(&self.public_key), private: self.auth.clone() }
    }
}

impl Cluster {
    /// Whether both have the same keys put on their machines. The key that opens a host is put there by its owner.
    pub fn has_keys_of(&self, other: &Self) -> bool {
        let others = |ssh: &Ssh| ssh.authorized_keys.iter().map(|line| without_comment(line)).collect::<BTreeSet<_>>();
        let has_login_key = match self.platform {
            Platform::Ec2(_) => self.ssh.key().public == other.ssh.key().public,
            Platform::Hosts => true,
        };
        has_login_key && others(&self.ssh) == others(&other.ssh)
    }

    /// Whether each SSH connection costs a session on a bastion or a process here, so that few are kept open.
    pub fn has_indirect_ssh(&self) -> bool {
        self.has_bastion() || self.ssh.proxy_command.is_some()
    }

    /// What a new machine of a group gets.
    pub fn login(&self, group: &InstanceGroup) -> Login {
        Login { user: self.login_user(group).to_owned(), keys: vec![self.ssh.key()] }
    }
}
