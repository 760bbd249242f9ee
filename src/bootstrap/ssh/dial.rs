//! From nothing to an authenticated session: socket (or bridge), key exchange, host key, login. Runs in the connection's thread.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use ssh2::{MethodType, Session};

use super::error::{code, session_code};
use super::wire::Wire;
use super::{Known, Limits, SshError, Target, auth, hostkey, jump, proxy};

/// Ciphers in order of preference: AES-GCM is the cheapest with hardware support, and bundles are large.
const CIPHERS: [&str; 6] = [
    "aes128-gcm@openssh.com",
    "aes256-gcm@openssh.com",
    "chacha20-poly1305@openssh.com",
    "aes128-ctr",
    "aes192-ctr",
    "aes256-ctr",
];

/// Time for one of a machine's addresses to answer: two lost packets are made up for by then, and the next one is not kept waiting.
const ONE_OF_SEVERAL: Duration = Duration::from_secs(4);

/// An authenticated session, blocking mode off.
pub(super) struct Link {
    pub session: Session,
    /// Second handle of the session's socket, to poll on.
    pub wire: Wire,
    /// `TYPE BASE64` of the far end.
    pub host_key: String,
    pub at: String,
}

/// Tries the machine's addresses in turn, and remembers the one that answered.
pub(super) fn dial(target: &Target, limits: &Limits) -> Result<Link, SshError> {
    let addresses = target.address.in_turn();
    let limits = match addresses.as_slice() {
        [_, _, ..] => Limits { connect: limits.connect.min(ONE_OF_SEVERAL), ..*limits },
        _ => *limits,
    };
    let mut failed = vec![];
    for (rank, address) in addresses {
        match as_any_user(target, address, &limits) {
            Ok(link) => {
                target.address.answered(rank);
                return Ok(link);
            }
            Err(error) if error.is_retryable() || (rank > 0 && is_stranger(&error, target)) => {
                failed.push((rank, address, error));
            }
            Err(error) => return Err(error),
        }
    }
    failed.sort_by_key(|(rank, ..)| *rank);
    let others = failed.iter().skip(1).map(|(_, address, _)| *address).collect::<Vec<_>>().join(", ");
    match failed.into_iter().next() {
        Some((.., error)) if others.is_empty() => Err(error),
        Some((.., error)) => Err(SshError::Nowhere { best: Box::new(error), others }),
        None => Err(SshError::Unreachable { at: place(target, ""), detail: "it has no address".into() }),
    }
}

/// sshd takes one user on a connection, so each gets its own. If all are rejected, the error is that of the first.
fn as_any_user(target: &Target, address: &str, limits: &Limits) -> Result<Link, SshError> {
    // A connection that was lost by chance must not pass for a rejection, so it is made once more.
    let as_user = |user: &str| match dial_at(target, user, address, limits) {
        Err(failure) if failure.is_doubtful || (user != target.user && failure.error.is_retryable()) => {
            dial_at(target, user, address, limits).map_err(|failure| failure.error)
        }
        other => other.map_err(|failure| failure.error),
    };
    let mut error = match as_user(&target.user) {
        Err(error) if error.is_here() => error,
        other => return other,
    };
    for user in target.fallback.users.iter().filter(|user| **user != target.user) {
        match as_user(user) {
            Ok(link) => return Ok(link),
            Err(lost @ SshError::LoginLost { .. }) => error = lost,
            Err(_) => {}
        }
    }
    Err(error)
}

/// Outside its own network a private address may belong to another machine: that says nothing of ours.
fn is_stranger(error: &SshError, target: &Target) -> bool {
    match error {
        SshError::HostKey { .. } => true,
        SshError::Denied { .. } => matches!(target.known, Known::FirstUse),
        _ => false,
    }
}

/// Where a connection leads, with the bastion's address that answered.
fn place(target: &Target, address: &str) -> String {
    match &target.through {
        Some(bastion) => format!("{address}:{} (through {}:{})", target.port, bastion.address, bastion.port),
        None => format!("{address}:{}", target.port),
    }
}

fn dial_at(target: &Target, user: &str, address: &str, limits: &Limits) -> Result<Link, auth::Failure> {
    if let Known::Keys(lines) = &target.known
        && !lines.iter().any(|line| hostkey::is_public_key(line))
    {
        return Err(SshError::NoHostKey { at: place(target, address) }.into());
    }
    let (session, wire) = shake(target, address, limits)?;
    let at = place(target, address);
    let no_key = || SshError::Handshake { at: at.clone(), detail: "no host key was offered".into() };
    let host_key = hostkey::check(&at, &target.known, session.host_key().ok_or_else(no_key)?.0)?;
    session.set_timeout(milliseconds(limits.auth));
    auth::log_in(&session, target, user, &at)?;
    session.set_timeout(0);
    session.set_blocking(false);
    // Without an interval libssh2 sends no keepalive at all. Half of ours: when one is due is our own decision.
    session.set_keepalive(true, u32::try_from(limits.keepalive.as_secs() / 2).unwrap_or(u32::MAX));
    Ok(Link { session, wire, host_key, at })
}

/// Socket and key exchange; nothing of ours has been sent but algorithm names.
fn shake(target: &Target, address: &str, limits: &Limits) -> Result<(Session, Wire), SshError> {
    let bastion = target.through.as_ref().map(|bastion| dial(bastion, limits)).transpose()?;
    let at = &place(target, address);
    let wire = match bastion {
        Some(bastion) => jump::through(bastion, address, target.port, limits, at)?,
        None if !target.fallback.proxy.is_empty() => proxy::start(&target.fallback.proxy)?,
        None => Wire::Tcp(socket(address, target.port, limits.connect, at)?),
    };
    let io_error = |error: io::Error| SshError::Unreachable { at: at.into(), detail: error.to_string() };
    let ssh_error = |error: ssh2::Error| SshError::Handshake { at: at.into(), detail: error.message().to_string() };
    let mut session = Session::new().map_err(ssh_error)?;
    session.set_tcp_stream(wire.try_clone().map_err(io_error)?);
    session.set_timeout(milliseconds(limits.handshake));
    let supported = session.supported_algs(MethodType::HostKey).unwrap_or_default();
    session.method_pref(MethodType::HostKey, &hostkey::algorithms(&target.known, &supported)).map_err(ssh_error)?;
    for direction in [MethodType::CryptCs, MethodType::CryptSc] {
        let supported = session.supported_algs(direction).unwrap_or_default();
        let ciphers: Vec<&str> = CIPHERS.into_iter().filter(|name| supported.contains(name)).collect();
        session.method_pref(direction, &ciphers.join(",")).map_err(ssh_error)?;
    }
    session.handshake().map_err(|error| {
        let detail = error.message().to_string();
        match (session_code(&error), &wire) {
            (_, Wire::Proxy(_, proxy)) => SshError::Unreachable { at: at.into(), detail: proxy.explain(&detail) },
            (code::TIMEOUT, _) => SshError::TimedOut { at: at.into(), during: "SSH handshake", limit: limits.handshake },
            (code::BANNER_RECV, _) => SshError::Handshake { at: at.into(), detail: format!("{detail} (not an SSH server?)") },
            _ => SshError::Handshake { at: at.into(), detail },
        }
    })?;
    Ok((session, wire))
}

fn socket(address: &str, port: u16, limit: Duration, at: &str) -> Result<TcpStream, SshError> {
    let unreachable = |error: io::Error| SshError::Unreachable { at: at.into(), detail: error.to_string() };
    let mut last = SshError::Unreachable { at: at.into(), detail: "the name has no address".into() };
    for candidate in (address, port).to_socket_addrs().map_err(unreachable)? {
        match TcpStream::connect_timeout(&candidate, limit) {
            Ok(socket) => {
                socket.set_nodelay(true).map_err(unreachable)?;
                return Ok(socket);
            }
            Err(error) => {
                last = match error.kind() {
                    io::ErrorKind::ConnectionRefused => SshError::Refused { at: at.into() },
                    io::ErrorKind::TimedOut => SshError::TimedOut { at: at.into(), during: "TCP connect", limit },
                    _ => unreachable(error),
                }
            }
        }
    }
    Err(last)
}

pub(super) fn milliseconds(duration: Duration) -> u32 {
    duration.as_millis().try_into().unwrap_or(u32::MAX)
}
