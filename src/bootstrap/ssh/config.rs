//! What OpenSSH's own client makes of a host: `ssh -G` resolves aliases, `Include` and `Match` exactly as `ssh` does.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::sync::OnceCell;

use super::{is_public_key, known_keys};
use crate::address::UrlParts;
use crate::cluster::{SshAuth, SshServer, without_comment};

/// `Match exec` may run anything, and a login may wait for a machine that is off.
const LIMIT: Duration = Duration::from_secs(30);

/// OpenSSH's client on this machine.
#[derive(Clone, Debug)]
pub struct OpenSsh {
    home: Option<PathBuf>,
    account: OnceCell<(String, PathBuf)>,
}

/// How `ssh` reaches one host.
#[derive(Clone, Debug, Default)]
pub struct SshConfig {
    pub hostname: String,
    pub port: u16,
    pub user: String,
    /// The user is only that of this machine: no configuration names one.
    pub user_is_local: bool,
    pub identity_files: Vec<PathBuf>,
    pub certificate_files: Vec<PathBuf>,
    pub agent: Option<PathBuf>,
    /// As [`super::Fallback::proxy`].
    pub proxy: Vec<String>,
    host_key_alias: Option<String>,
    known_hosts: Vec<PathBuf>,
}

impl OpenSsh {
    pub fn new(home: Option<PathBuf>) -> Self {
        Self { home, account: OnceCell::new() }
    }

    /// The name and the home directory in the user database. `ssh` goes by these, not by `HOME`.
    async fn account(&self) -> &(String, PathBuf) {
        let ask = async || {
            let said = output("sh", &["-c".into(), r#"user=$(id -un) && echo "$user" && eval echo "~$user""#.into()]).await;
            let (user, home) = said.as_deref().and_then(|said| said.trim_end().split_once('\n')).unwrap_or_default();
            (user.to_owned(), PathBuf::from(home))
        };
        self.account.get_or_init(ask).await
    }

    /// Options that make `ssh` read the files of `HOME`, where that is another directory.
    async fn options(&self) -> Vec<String> {
        let (_, own) = self.account().await;
        let Some(directory) = self.home.as_ref().filter(|home| *home != own).map(|home| home.join(".ssh")) else { return vec![] };
        let config = Some(directory.join("config")).filter(|file| file.exists()).unwrap_or_else(|| "/dev/null".into());
        let known = format!("UserKnownHostsFile=\"{}\"", directory.join("known_hosts").display());
        vec!["-F".into(), config.display().to_string(), "-o".into(), known]
    }

    /// The words of `ssh` for a server. What the spec says wins.
    async fn words(&self, before: &[String], server: &SshServer) -> Vec<String> {
        let user = server.given_user().into_iter().flat_map(|user| ["-l".to_owned(), user.to_owned()]);
        let port = server.given_port().into_iter().flat_map(|port| ["-p".to_owned(), port.to_string()]);
        let end = ["--".to_owned(), server.address.clone()];
        self.options().await.into_iter().chain(before.iter().cloned()).chain(user).chain(port).chain(end).collect()
    }

    /// `None`: there is no `ssh` on this machine, or it refuses its configuration.
    pub async fn resolve(&self, server: &SshServer) -> Option<SshConfig> {
        let said = output("ssh", &self.words(&["-G".into()], server).await).await?;
        let all = |key: &'static str| said.lines().filter_map(move |line| line.strip_prefix(key)?.strip_prefix(' '));
        let one = |key| all(key).next().filter(|value| *value != "none");
        let (hostname, port, user) = (one("hostname")?, one("port")?, one("user")?);
        let home = self.home.as_deref().unwrap_or(Path::new("/"));
        let (local, _) = self.account().await;
        let tokens = [('h', hostname), ('p', port), ('r', user), ('n', &server.address), ('u', local), ('d', home.to_str()?)];
        let path = |text: &str| match expand(text, &tokens) {
            text if text.starts_with("~/") => home.join(text.trim_start_matches("~/")),
            text => text.into(),
        };
        let proxy = match (one("proxycommand"), one("proxyjump")) {
            (Some(command), _) => vec!["sh".into(), "-c".into(), format!("exec {}", expand(command, &tokens))],
            (None, Some(jumps)) => self.jump(jumps, &format!("[{hostname}]:{port}")).await,
            (None, None) => vec![],
        };
        let files = all("userknownhostsfile").chain(all("globalknownhostsfile")).flat_map(|files| files.split(' '));
        Some(SshConfig {
            hostname: hostname.into(),
            port: port.parse().ok()?,
            user: user.into(),
            user_is_local: user == local,
            identity_files: all("identityfile").map(path).collect(),
            certificate_files: all("certificatefile").map(path).collect(),
            agent: one("identityagent").filter(|socket| socket.contains('/')).map(path),
            proxy,
            host_key_alias: one("hostkeyalias").map(Into::into),
            known_hosts: files.map(path).collect(),
        })
    }

    /// `ProxyJump` as `ssh` carries it out itself, so that the jump hosts have their own keys and settings.
    async fn jump(&self, jumps: &str, target: &str) -> Vec<String> {
        let (before, last) = jumps.rsplit_once(',').unwrap_or(("", jumps));
        let before = ["-J", before].into_iter().filter(|_| !before.is_empty());
        let last = format!("ssh://{}", UrlParts::strip_scheme("ssh", last));
        let rest = before.chain(["-o", "BatchMode=yes", "-W", target, "--", &last]).map(str::to_owned);
        ["ssh".to_owned()].into_iter().chain(self.options().await).chain(rest).collect()
    }

    /// The host keys that `ssh` trusts for a server. Where `known_hosts` has only a CA, a pattern or a key without the port, `ssh` itself
    /// checks the server, and its keys are read over that connection.
    pub async fn host_keys(&self, server: &SshServer, bastion: Option<&SshServer>, auth: &SshAuth) -> Vec<String> {
        let Some(config) = self.resolve(server).await else { return vec![] };
        let files = config.known_hosts.iter().filter_map(|file| std::fs::read(file).ok());
        let files: String = files.map(|bytes| String::from_utf8_lossy(&bytes).into_owned() + "\n").collect();
        let keys = match &config.host_key_alias {
            Some(alias) => known_keys(&files, alias, 22),
            None => known_keys(&files, &config.hostname, config.port),
        };
        let is_indirect =
            |line: &str| line.starts_with("@cert-authority") || line.split(' ').take(1).any(|names| names.contains(['*', '?']));
        let is_known_without_port = !known_keys(&files, &config.hostname, 22).is_empty();
        if !keys.is_empty() || !(is_known_without_port || files.lines().any(is_indirect)) {
            return keys;
        }
        let strict = ["BatchMode=yes", "StrictHostKeyChecking=yes", "UpdateHostKeys=no", "ControlPath=none", "ConnectTimeout=10"];
        let mut before: Vec<String> = strict.into_iter().flat_map(|option| ["-o".into(), option.into()]).collect();
        before.extend(bastion.iter().flat_map(|jump| ["-J".into(), format!("{}@{}:{}", jump.user, jump.address, jump.port)]));
        if bastion.is_none() && !config.proxy.is_empty() {
            // `ssh` does not pass its options on to a jump host, so that one would be checked against another `known_hosts`.
            let command = config.proxy.iter().map(crate::shell::word).collect::<Vec<_>>().join(" ");
            before.extend(["-o".into(), format!("ProxyCommand={}", command.replace('%', "%%"))]);
        }
        if let SshAuth::KeyFile(path) = auth {
            before.extend(["-i".into(), path.display().to_string()]);
        }
        let mut words = self.words(&before, server).await;
        words.push("cat /etc/ssh/ssh_host_*_key.pub".into());
        let said = output("ssh", &words).await.unwrap_or_default();
        said.lines().filter(|line| is_public_key(line)).map(without_comment).collect()
    }
}

/// Replaces the tokens of ssh_config(5), such as `%h`.
fn expand(text: &str, tokens: &[(char, &str)]) -> String {
    let one = |part: &str| tokens.iter().fold(part.to_owned(), |part, (token, value)| part.replace(&format!("%{token}"), value));
    text.split("%%").map(one).collect::<Vec<_>>().join("%")
}

/// What a program prints if it succeeds.
async fn output(program: &str, words: &[String]) -> Option<String> {
    let running = Command::new(program).args(words).stdin(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(LIMIT, running).await.ok()?.ok()?;
    if !output.status.success() {
        tracing::warn!("{program} {}: {}", words.join(" "), crate::clean::last_lines(&output.stderr, 2, &[]).join("; "));
        return None;
    }
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}
