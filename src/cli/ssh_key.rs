//! The SSH key of a spec that kubewright writes: the user's own, or a new one.

use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::process::Stdio;

use crate::cli::session::Session;
use crate::diagnostic::Diagnostic;
use crate::spec::place;

/// Where a generated key is kept. All clusters of a user share it.
pub const GENERATED: &str = "~/.ssh/kubewright_ed25519";
/// How a private key in OpenSSH's format begins that has no passphrase: its cipher is `none`.
const UNENCRYPTED: &str = "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU";

/// The values of `ssh.public_key` and `ssh.private_key`. Without the second, the agent is used.
#[derive(Clone)]
pub struct Key {
    pub public: String,
    pub private: Option<String>,
}

impl Key {
    pub fn of(private: &str) -> Self {
        Self { public: format!("{private}.pub"), private: Some(private.to_owned()) }
    }

    /// The first usual key that can log in. EC2 takes no ECDSA key.
    pub fn found(session: &Session<'_>) -> Option<Self> {
        let usual = ["~/.ssh/id_ed25519.pub", "~/.ssh/id_rsa.pub", &format!("{GENERATED}.pub")].map(str::to_owned);
        let mut keys =
            usual.into_iter().filter(|public| read(session, public).is_some()).map(|public| Self::beside(session, public));
        keys.find(|key| key.private.is_some() || has_agent(session))
    }

    /// If ~/.ssh/config may choose the keys, the spec names no private one. Then the agent and each `IdentityFile` are tried.
    pub fn for_hosts(session: &Session<'_>) -> Option<Self> {
        let config = read(session, "~/.ssh/config").unwrap_or_default();
        let settings = || config.lines().filter_map(|line| line.trim().split_once([' ', '\t', '=']));
        let chooses_keys = settings().any(|(name, _)| ["identityfile", "include"].contains(&name.to_ascii_lowercase().as_str()));
        let identities = settings().filter(|(name, _)| name.eq_ignore_ascii_case("identityfile"));
        let others = identities.map(|(_, path)| path.trim_matches([' ', '\t', '=', '"'])).chain(["~/.ssh/id_ecdsa"]);
        let key = Self::found(session).or_else(|| others.map(Self::of).find(|key| read(session, &key.public).is_some()))?;
        Some(Self { private: key.private.filter(|_| !chooses_keys), ..key })
    }

    /// With the private key that lies beside this public one, unless it has a passphrase and there is an agent.
    pub fn beside(session: &Session<'_>, public: String) -> Self {
        let is_usable = |text: String| {
            !has_agent(session) || text.contains(UNENCRYPTED) || !(text.contains("OPENSSH") || text.contains("ENCRYPTED"))
        };
        let private = public.strip_suffix(".pub").filter(|private| read(session, private).is_some_and(is_usable));
        Self { private: private.map(str::to_owned), public }
    }
}

fn has_agent(session: &Session<'_>) -> bool {
    session.outside.variable("SSH_AUTH_SOCK").is_some()
}

fn read(session: &Session<'_>, typed: &str) -> Option<String> {
    let here = session.here();
    std::fs::read_to_string(place(typed, &here.folder, here.home.as_deref())?).ok()
}

/// Writes a key without a passphrase, and its `.pub`. `ssh-keygen` does not overwrite a key without being told so.
pub async fn generate(path: &Path) -> Result<(), Diagnostic> {
    let failed = |why: String| {
        Diagnostic::new("there is no SSH key, and none can be generated").row("why", why).next("name one with --ssh-public-key")
    };
    if let Some(directory) = path.parent() {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(|error| failed(error.to_string()))?;
    }
    let mut keygen = tokio::process::Command::new("ssh-keygen");
    let ran =
        keygen.args(["-q", "-t", "ed25519", "-N", "", "-C", "kubewright", "-f"]).arg(path).stdin(Stdio::null()).output().await;
    match ran.map_err(|error| failed(format!("ssh-keygen: {error}")))? {
        ran if ran.status.success() => Ok(()),
        ran => Err(failed(crate::clean::last_lines(&[ran.stdout, ran.stderr].concat(), 2, &[]).join(" "))),
    }
}
