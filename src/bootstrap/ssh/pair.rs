//! The key of whoever runs this, as this machine has it: what is wrong with it is known before there is a machine to log in to.

use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::RSAPublicKey;

use super::{Login, SshError, hostkey};

/// Whether this login can succeed on machines that let `public_key` in, as far as this machine tells.
pub fn usable(login: &Login, public_key: &str) -> Result<(), SshError> {
    match login {
        Login::Agent { socket, public_key } => {
            let session = ssh2::Session::new().map_err(|error| no_agent(&error))?;
            held(&session, socket.as_deref(), public_key).map(drop)
        }
        Login::KeyFile { path, passphrase } | Login::Pair { path, passphrase, .. } => {
            let text = private(path, passphrase.is_some())?;
            match belongs(&text, public_key) {
                Some(false) => {
                    let fingerprint = hostkey::fingerprint(public_key).unwrap_or_default();
                    Err(SshError::OtherPair { path: path.clone(), fingerprint })
                }
                Some(true) | None => Ok(()),
            }
        }
    }
}

/// The agent, and its identities for this public key: the key itself and its certificates. There is at least one.
pub(super) fn held(
    session: &ssh2::Session,
    socket: Option<&Path>,
    public_key: &str,
) -> Result<(ssh2::Agent, Vec<ssh2::PublicKey>), SshError> {
    let mut agent = session.agent().map_err(|error| no_agent(&error))?;
    let path = socket.ok_or_else(|| SshError::NoAgent { detail: "SSH_AUTH_SOCK is not set".into() })?;
    // libssh2 closes its socket twice where nobody listens (`agent_connect_unix`), and the second time that may be another thread's file.
    UnixStream::connect(path).map_err(|error| SshError::NoAgent { detail: format!("{}: {error}", path.display()) })?;
    agent.set_identity_path(path).map_err(|error| no_agent(&error))?;
    agent.connect().map_err(|error| no_agent(&error))?;
    agent.list_identities().map_err(|error| no_agent(&error))?;
    let blob = hostkey::blob(public_key);
    let identities = agent.identities().map_err(|error| no_agent(&error))?;
    let identities: Vec<_> =
        identities.into_iter().filter(|identity| blob.as_ref().is_some_and(|key| is_for(identity.blob(), key))).collect();
    if identities.is_empty() {
        let fingerprint = hostkey::fingerprint(public_key).unwrap_or_else(|| "(unreadable)".into());
        return Err(SshError::AgentLacksKey { fingerprint });
    }
    Ok((agent, identities))
}

/// Whether an identity is this key, or a certificate of it. That has a nonce between the type and the key (openssh, PROTOCOL.certkeys).
fn is_for(identity: &[u8], key: &[u8]) -> bool {
    let (mut rest, mut fields) = (identity, key);
    let is_certificate = string(&mut rest).is_some_and(|kind| kind.ends_with(b"-cert-v01@openssh.com"));
    identity == key || (is_certificate && string(&mut rest).and(string(&mut fields)).is_some() && rest.starts_with(fields))
}

fn no_agent(error: &ssh2::Error) -> SshError {
    SshError::NoAgent { detail: error.message().to_string() }
}

/// The text of a private key that is there, and has its passphrase if it wants one.
pub(super) fn private(path: &Path, has_passphrase: bool) -> Result<String, SshError> {
    let broken = |detail: String| SshError::KeyFile { path: path.to_owned(), detail };
    let text = std::fs::read_to_string(path).map_err(|error| {
        broken(match error.kind() {
            ErrorKind::NotFound => "there is no such file".into(),
            ErrorKind::PermissionDenied => "it cannot be read: permission denied".into(),
            ErrorKind::IsADirectory => "it is a directory".into(),
            ErrorKind::InvalidData => "is not a private key in PEM or OpenSSH format".into(),
            _ => format!("cannot be read: {error}"),
        })
    })?;
    if !text.contains("PRIVATE KEY-----") {
        return Err(broken("is not a private key in PEM or OpenSSH format".into()));
    }
    if is_encrypted(&text) && !has_passphrase {
        return Err(broken("is encrypted; give its passphrase in KUBEWRIGHT_SSH_PASSPHRASE, or use the agent".into()));
    }
    Ok(text)
}

/// Whether a private key needs a passphrase: PEM says so in a header, OpenSSH in the cipher's name.
pub(super) fn is_encrypted(text: &str) -> bool {
    text.contains("ENCRYPTED")
        || openssh(text).is_some_and(|bytes| string(&mut bytes.as_slice()).is_some_and(|cipher| cipher != b"none"))
}

/// Whether a private key is the other half of a public one. `None`: only its passphrase would tell.
pub(super) fn belongs(text: &str, public_key: &str) -> Option<bool> {
    let wanted = hostkey::blob(public_key)?;
    if let Some(bytes) = openssh(text) {
        // Cipher, derivation and its salt, the number of keys; then the public half, never encrypted (openssh, PROTOCOL.key).
        let mut rest = bytes.as_slice();
        for _ in 0..3 {
            string(&mut rest)?;
        }
        let (_, mut rest) = rest.split_first_chunk::<4>()?;
        return Some(string(&mut rest)? == wanted);
    }
    let own = rcgen::KeyPair::from_pem(text).ok()?;
    let own = own.public_key_raw();
    let mut rest = wanted.as_slice();
    let kind = string(&mut rest)?;
    Some(match kind {
        b"ssh-rsa" => {
            let (exponent, modulus) = (string(&mut rest)?, string(&mut rest)?);
            RSAPublicKey::from_der(own).is_ok_and(|(_, own)| (own.exponent, own.modulus) == (exponent, modulus))
        }
        b"ssh-ed25519" => string(&mut rest)? == own,
        // The curve's name stands before the point.
        _ => string(&mut rest).and_then(|_| string(&mut rest))? == own,
    })
}

/// What follows the magic of a key in OpenSSH's own format.
fn openssh(text: &str) -> Option<Vec<u8>> {
    let body: String = text.lines().filter(|line| !line.starts_with("-----")).map(str::trim).collect();
    STANDARD.decode(body).ok()?.strip_prefix(b"openssh-key-v1\0").map(<[u8]>::to_vec)
}

/// Takes a length-prefixed string (RFC 4251, section 5).
fn string<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (string, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    *bytes = rest;
    Some(string)
}
