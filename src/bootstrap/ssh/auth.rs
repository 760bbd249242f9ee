//! Proving who we are: one key, from the agent or from a file.

use super::error::{code, session_code};
use super::{Login, SshError, Target, hostkey, pair};

/// Authenticates a session whose host key has been checked. Where no login works, the error is that of the first.
pub(super) fn log_in(session: &ssh2::Session, target: &Target, user: &str, at: &str) -> Result<(), SshError> {
    let Err(first) = offer(session, &target.login, user, at) else { return Ok(()) };
    let mut tried = vec![&target.login];
    for login in target.fallback.logins.iter().filter(|_| first.is_here()) {
        if tried.contains(&login) {
            continue;
        }
        tried.push(login);
        match offer(session, login, user, at) {
            Ok(()) => return Ok(()),
            Err(error) if error.is_here() => {}
            // sshd hangs up after `MaxAuthTries` keys.
            Err(_) => break,
        }
    }
    Err(first)
}

fn offer(session: &ssh2::Session, login: &Login, user: &str, at: &str) -> Result<(), SshError> {
    let (path, passphrase, public_key) = match login {
        Login::Agent { socket, public_key } => return by_agent(session, socket.as_deref(), public_key, user, at),
        Login::KeyFile { path, passphrase } => (path, passphrase, None),
        Login::Pair { path, passphrase, public_key } => (path, passphrase, Some(public_key.as_str())),
    };
    let broken = |detail: &str| SshError::KeyFile { path: path.clone(), detail: detail.into() };
    let text = pair::private(path, passphrase.is_some())?;
    // A signature of the wrong key would use up an attempt.
    if let Some(key) = public_key.filter(|key| pair::belongs(&text, key) == Some(false)) {
        return Err(SshError::OtherPair { path: path.clone(), fingerprint: hostkey::fingerprint(key).unwrap_or_default() });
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
) -> Result<(), SshError> {
    let (agent, identities) = pair::held(session, socket, public_key)?;
    let key = format!("the agent's key {}", hostkey::fingerprint(public_key).unwrap_or_default());
    let mut last = Ok(());
    for identity in identities {
        last = agent.userauth(user, &identity).map_err(|error| refusal(&error, user, at, key.clone()));
        if !matches!(last, Err(SshError::Denied { .. })) {
            break;
        }
    }
    last
}

const LIBSSH2_ERROR_FILE: i32 = -16;

/// A refused key is final; a connection that ends here is not: while a machine boots, PAM turns users away.
fn refusal(error: &ssh2::Error, user: &str, at: &str, key: String) -> SshError {
    match session_code(error) {
        code::AUTHENTICATION_FAILED | code::PUBLICKEY_UNVERIFIED => SshError::Denied { at: at.into(), user: user.into(), key },
        code::TIMEOUT => SshError::Lost { at: at.into(), detail: "no answer to the authentication request".into() },
        _ => SshError::Lost { at: at.into(), detail: format!("during authentication: {}", error.message()) },
    }
}
