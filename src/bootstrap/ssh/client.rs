//! The arguments with which OpenSSH's client reaches a machine as kubewright does: the same user, keys, bastion and pinned host keys.

use std::path::Path;

use super::{Known, Login, Target};
use crate::shell::word;

/// An invocation of `ssh`.
pub struct Client {
    /// To be written to the file that was named.
    pub known_hosts: String,
    /// Ends with the destination.
    pub arguments: Vec<String>,
}

impl Client {
    /// `options` come first. The error says why the machine cannot be trusted.
    pub fn new(target: &Target, known_hosts_file: &Path, options: &[String]) -> Result<Self, String> {
        let mut known_hosts = String::new();
        let arguments = hop(target, known_hosts_file, options, &mut known_hosts, 0)?;
        Ok(Self { known_hosts, arguments })
    }
}

fn hop(target: &Target, file: &Path, options: &[String], known_hosts: &mut String, depth: usize) -> Result<Vec<String>, String> {
    let alias = format!("kubewright-{depth}");
    let Known::Keys(keys) = &target.known else { return Err(format!("no host key of {} is pinned", target.address)) };
    known_hosts.extend(keys.iter().map(|key| format!("{alias} {key}\n")));
    let mut settings = vec![
        format!("UserKnownHostsFile={}", quoted(file)),
        "GlobalKnownHostsFile=/dev/null".to_owned(),
        format!("HostKeyAlias={alias}"),
        "StrictHostKeyChecking=yes".to_owned(),
        "UpdateHostKeys=no".to_owned(),
        "ConnectTimeout=20".to_owned(),
        "ServerAliveInterval=15".to_owned(),
    ];
    for login in std::iter::once(&target.login).chain(&target.fallback.logins) {
        settings.extend(match login {
            Login::KeyFile { path, .. } | Login::Pair { path, .. } => {
                Some(path).filter(|path| path.exists()).map(|path| format!("IdentityFile={}", quoted(path)))
            }
            Login::Agent { socket, .. } => socket.as_ref().map(|socket| format!("IdentityAgent={}", quoted(socket))),
        });
    }
    let proxy = match &target.through {
        Some(bastion) => {
            let batch = options.iter().filter(|option| option.starts_with("-oBatchMode")).cloned();
            let forward: Vec<String> = batch.chain(["-W".to_owned(), format!("[{}]:{}", target.address, target.port)]).collect();
            [vec!["ssh".to_owned()], hop(bastion, file, &forward, known_hosts, depth + 1)?].concat()
        }
        None => target.fallback.proxy.clone(),
    };
    let command = proxy.iter().map(word).collect::<Vec<_>>().join(" ").replace('%', "%%");
    settings.extend((!command.is_empty()).then(|| format!("ProxyCommand={command}")));
    // What ~/.ssh/config says of a host is in the target already.
    let login = ["-F", "/dev/null", "-p", &target.port.to_string(), "-l", &target.user].map(str::to_owned);
    let settings = settings.into_iter().map(|setting| format!("-o{setting}"));
    Ok(options.iter().cloned().chain(login).chain(settings).chain(["--".to_owned(), target.address.to_string()]).collect())
}

/// `ssh` splits the value of an option at spaces, and expands `%`.
fn quoted(path: &Path) -> String {
    format!("\"{}\"", path.display().to_string().replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%"))
}
