//! The users and keys that are tried on a machine, the likeliest first.

use std::path::{Path, PathBuf};

use super::SshNodes;
use crate::bootstrap::ssh::{Fallback, Known, Login, SshConfig, Target};
use crate::cluster::{self, Host, Ssh, SshAuth, SshKey, SshServer};

fn agent(public_key: &str) -> Login {
    let socket = std::env::var_os("SSH_AUTH_SOCK").filter(|path| !path.is_empty()).map(Into::into);
    Login::Agent { socket, public_key: public_key.to_owned() }
}

impl SshNodes {
    pub(super) fn login(&self, key: &SshKey) -> Login {
        match &key.private {
            SshAuth::Agent => agent(&key.public),
            SshAuth::KeyFile(path) => Login::KeyFile { path: path.clone(), passphrase: self.passphrase.clone() },
        }
    }

    /// An instance has the login that is recorded for it. The spec's may be a correction of that, or may have been installed by now.
    pub(super) fn instance_logins(&self, recorded: &cluster::Login, users: Vec<String>, ssh: &Ssh) -> (String, Login, Fallback) {
        if let Some(path) = self.runner_key.clone() {
            let user = users.first().cloned().unwrap_or_default();
            return (user, Login::KeyFile { path, passphrase: None }, Fallback { users, logins: vec![], proxy: vec![] });
        }
        let own = ssh.key();
        let earlier = recorded.keys.iter().filter(|key| key.public != own.public);
        let mut logins: Vec<Login> = earlier.flat_map(|key| [self.login(key), agent(&key.public)]).collect();
        if !logins.is_empty() {
            logins.push(agent(&own.public));
        }
        // Whoever is in `ssh.authorized_keys` runs kubewright with their own key.
        logins.extend(ssh.authorized_keys.iter().map(|key| agent(key)));
        (users.first().cloned().unwrap_or_default(), self.login(&own), Fallback { users, logins, proxy: vec![] })
    }

    pub(super) async fn host_target(&self, host: &Host, ssh: &Ssh) -> Result<Target, String> {
        // The host may come from the state, which no loader of specs has checked.
        if !host.ssh.has_plain_names() || host.bastion.as_ref().is_some_and(|bastion| !bastion.has_plain_names()) {
            return Err(
                "the state has a user or an address for this host that no spec can have; find out who changed the state".into()
            );
        }
        let mut target = self.server(&host.ssh, "host_key", ssh).await;
        if let Some(bastion) = &host.bastion {
            target.through = Some(Box::new(self.server(bastion, "bastion_host_key", ssh).await));
        }
        Ok(target)
    }

    /// A host or its bastion as the spec has it, completed by the configuration of OpenSSH's client. `key` pins its host key in a spec.
    async fn server(&self, server: &SshServer, key: &'static str, ssh: &Ssh) -> Target {
        let resolved = match &self.openssh {
            Some(openssh) => openssh.resolve(server).await,
            None => None,
        };
        let config = resolved.unwrap_or_else(|| {
            let mut plain = SshConfig::default();
            (plain.hostname, plain.port, plain.user) = (server.address.clone(), server.port, server.user.clone());
            plain
        });
        // Root comes before a user that no configuration names: that is what a spec without a user has always meant.
        let (user, other) = if config.user_is_local { (&server.user, &config.user) } else { (&config.user, &server.user) };
        let login = match self.login(&ssh.key()) {
            Login::Agent { socket, public_key } => Login::Agent { socket: config.agent.clone().or(socket), public_key },
            file => file,
        };
        let mut logins: Vec<Login> = match &ssh.auth {
            SshAuth::KeyFile(path) => self.certified(path, &config).collect(),
            SshAuth::Agent => config.identity_files.iter().flat_map(|path| self.identity(path, &config)).collect(),
        };
        logins.extend(ssh.authorized_keys.iter().map(|key| agent(key)));
        Target {
            address: config.hostname.as_str().into(),
            port: config.port,
            user: user.clone(),
            login,
            known: if server.host_keys.is_empty() { Known::Nothing(key) } else { Known::Keys(server.host_keys.clone()) },
            fallback: Fallback { users: vec![other.clone()], logins, proxy: config.proxy },
            through: None,
        }
    }

    /// An `IdentityFile`: from the agent, which needs no passphrase, else from the file.
    fn identity(&self, path: &Path, config: &SshConfig) -> Vec<Login> {
        let public = std::fs::read_to_string(beside(path, ".pub")).ok().map(|line| agent(&line));
        let file = Login::KeyFile { path: path.to_owned(), passphrase: self.passphrase.clone() };
        public.into_iter().chain([file]).chain(self.certified(path, config)).collect()
    }

    /// A key file with each user certificate that may be its own.
    fn certified(&self, path: &Path, config: &SshConfig) -> impl Iterator<Item = Login> {
        let files = [beside(path, "-cert.pub")].into_iter().chain(config.certificate_files.clone());
        let certificates = files.filter_map(|file| std::fs::read_to_string(file).ok());
        certificates.map(|line| Login::Pair {
            path: path.to_owned(),
            passphrase: self.passphrase.clone(),
            public_key: line.trim().into(),
        })
    }
}

fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}
