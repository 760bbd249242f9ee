//! Proving who we are: one key, from the agent or from a file.

use super::error::{code, session_code};
use super::{Login, SshError, Target, hostkey, pair};

/// Why a connection did not get as far as a shell.
pub(super) struct Failure {
    pub error: SshError,
    /// The connection was lost while a key was offered. sshd does that after `MaxAuthTries` keys, but so does a network.
    pub is_doubtful: bool,
}

impl Failure {
    fn leaves_connection_open(&self) -> bool {
        !self.is_doubtful && !self.error.is_retryable()
    }
}

impl From<SshError> for Failure {
    fn from(error: SshError) -> Self {
        Self { error, is_doubtful: false }
    }
}

/// Authenticates a session whose host key has been checked. If every login is rejected, the error is that of the first.
pub(super) fn log_in(session: &ssh2::Session, target: &Target, user: &str, at: &str) -> Result<(), Failure> {
    let Err(first) = offer(session, &target.login, user, at) else { return Ok(()) };
    let mut tried = vec![&target.login];
    for login in target.fallback.logins.iter().filter(|_| first.leaves_connection_open()) {
        if tried.contains(&login) {
            continue;
        }
        tried.push(login);
        match offer(session, login, user, at) {
            Err(failure) if failure.leaves_connection_open() => {}
            Err(failure) if failure.is_doubtful => return Err(Failure { error: first.error, ..failure }),
            other => return other,
        }
    }
    Err(first)
}

fn offer(session: &ssh2::Session, login: &Login, user: &str, at: &str) -> Result<(), Failure> {
    let (path, passphrase, public_key) = match login {
        Login::Agent { socket, public_key } => return by_agent(session, socket.as_deref(), public_key, user, at),
        Login::KeyFile { path, passphrase } => (path, passphrase, None),
        Login::Pair { path, passphrase, public_key } => (path, passphrase, Some(public_key.as_str())),
    };
    let broken = |detail: &str| SshError::KeyFile { path: path.clone(), detail: detail.into() }.into();
    let text = pair::private(path, passphrase.is_some())?;
    // A signature of the wrong key would use up an attempt.
    if let Some(key) = public_key.filter(|key| pair::belongs(&text, key) == Some(false)) {
        let fingerprint = hostkey::fingerprint(key).unwrap_or_default();
        return Err(SshError::OtherPair { path: path.clone(), fingerprint }.into());
    }
    let phrase = passphrase.as_ref().map(|secret| secret.expose());
    session.userauth_pubkey_memory(user, public_key, &text, phrase).map_err(|error| match session_code(&error) {
        LIBSSH2_ERROR_FILE if pair::is_encrypted(&text) => {
            broken("cannot be decrypted: the passphrase in KUBEWRIGHT_SSH_PASSPHRASE is wrong")
        }
        LIBSSH2_ERROR_FILE => broken("cannot be decoded"),
        _ => refusal(&error, user, at, format!("the key {}", path.display())),
    })
}

/// Offers the key, and then the certificates that the agent has for it.
fn by_agent(
    session: &ssh2::Session,
    socket: Option<&std::path::Path>,
    public_key: &str,
    user: &str,
    at: &str,
) -> Result<(), Failure> {
    let (agent, identities) = pair::held(session, socket, public_key)?;
    let key = format!("the agent's key {}", hostkey::fingerprint(public_key).unwrap_or_default());
    let mut last = Ok(());
    for identity in identities {
        last = agent.userauth(user, &identity).map_err(|error| refusal(&error, user, at, key.clone()));
        if !last.as_ref().is_err_and(Failure::leaves_connection_open) {
            break;
        }
    }
    last
}

const LIBSSH2_ERROR_FILE: i32 = -16;

/// libssh2 has one code for a wrong signature and for a lost connection. Only its message tells them apart.
const LOST_AT_OFFER: &str = "Waiting for USERAUTH response";
const LOST_AT_SIGNATURE: &str = "Waiting for publickey USERAUTH response";

/// A rejected key is final. A connection that ends is not: while a machine boots, PAM turns users away.
fn refusal(error: &ssh2::Error, user: &str, at: &str, key: String) -> Failure {
    let (at, user) = (at.into(), user.into());
    match (session_code(error), error.message()) {
        (code::PUBLICKEY_UNVERIFIED, LOST_AT_SIGNATURE) => SshError::LoginLost { at, user }.into(),
        (code::AUTHENTICATION_FAILED | code::PUBLICKEY_UNVERIFIED, message) => {
            Failure { error: SshError::Denied { at, user, key }, is_doubtful: message == LOST_AT_OFFER }
        }
        (code::TIMEOUT, _) => SshError::Lost { at, detail: "no answer to the authentication request".into() }.into(),
        (_, message) => SshError::Lost { at, detail: format!("during authentication: {message}") }.into(),
    }
}
