//! What can go wrong with a connection, in words that say what to do.

use std::path::PathBuf;
use std::time::Duration;

/// Why a connection or a call on it failed. `at` is `ADDRESS:PORT`, with the bastion where there is one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SshError {
    #[error("{at} refuses SSH connections: sshd is not running there, or a firewall rejects them")]
    Refused { at: String },
    #[error("{at} did not answer within {limit:?} ({during}): the machine is down, or a firewall or route drops the packets")]
    TimedOut { at: String, during: &'static str, limit: Duration },
    #[error("{at} cannot be reached: {detail}")]
    Unreachable { at: String, detail: String },
    /// A machine with several addresses: what became of the best one, and the others.
    #[error("{best}; {others} cannot reach it either")]
    Nowhere { best: Box<SshError>, others: String },
    #[error("{at} closed the connection during the SSH handshake: {detail}")]
    Handshake { at: String, detail: String },
    #[error(
        "the host key of {at} is not the one that is pinned; nothing was sent to it. offered {offered}, pinned {}. \
         either another machine answers at this address, or its key was changed",
        .pinned.join(" or ")
    )]
    HostKey { at: String, offered: String, pinned: Vec<String>, key: String },
    #[error("no host key is known for {at}, so it cannot be distinguished from another machine; nothing was sent to it")]
    NoHostKey { at: String },
    /// `line` pins the key in a spec.
    #[error("no host key is known for {at}, so nothing was sent to it; it offers {fingerprint}")]
    Unpinned { at: String, fingerprint: String, line: String },
    #[error(
        "{at} rejects user `{user}` with {key}: the key is not authorized there, or the user is wrong (ssh_user of its \
            group, or ssh.user)"
    )]
    Denied { at: String, user: String, key: String },
    #[error(
        "{at} accepts the key of user `{user}`, but the connection was lost during the login: the machine is booting or \
            shutting down, or the account is locked or has expired"
    )]
    LoginLost { at: String, user: String },
    #[error("no SSH agent: {detail}; start one and `ssh-add` the key, or name a key file in the spec (ssh.private_key)")]
    NoAgent { detail: String },
    #[error("the SSH proxy command cannot run: {detail}")]
    NoProxy { detail: String },
    #[error("the SSH agent does not hold the key {fingerprint} of ssh.public_key; `ssh-add` it")]
    AgentLacksKey { fingerprint: String },
    #[error("private key {}: {detail}", .path.display())]
    KeyFile { path: PathBuf, detail: String },
    #[error("private key {} does not match ssh.public_key ({fingerprint})", .path.display())]
    OtherPair { path: PathBuf, fingerprint: String },
    #[error("the connection to {at} was lost: {detail}")]
    Lost { at: String, detail: String },
    #[error("the login at {at} does not run commands: {said}")]
    NoShell { at: String, said: String },
    #[error("the command did not finish within {limit:?}; if the machine is just slow, raise timeout_factor in the spec")]
    TooSlow { limit: Duration },
    #[error("the answer of {at} has more than {mib} MiB, so none of it is used")]
    Oversized { at: String, mib: usize },
    #[error("cannot read the files to upload: {detail}")]
    Source { detail: String },
    #[error("not sent: {cause}")]
    NotAllowed { cause: String, retryable: bool },
}

impl SshError {
    /// Worth another attempt by itself: the machine may still boot, or the network may heal. Wrong keys never heal.
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Refused { .. }
            | Self::TimedOut { .. }
            | Self::Unreachable { .. }
            | Self::Nowhere { .. }
            | Self::Handshake { .. }
            | Self::LoginLost { .. }
            | Self::Lost { .. } => true,
            Self::NotAllowed { retryable, .. } => *retryable,
            Self::HostKey { .. }
            | Self::NoHostKey { .. }
            | Self::Unpinned { .. }
            | Self::Denied { .. }
            | Self::NoAgent { .. }
            | Self::NoProxy { .. }
            | Self::AgentLacksKey { .. }
            | Self::KeyFile { .. }
            | Self::OtherPair { .. }
            | Self::TooSlow { .. }
            | Self::Oversized { .. }
            | Self::NoShell { .. }
            | Self::Source { .. } => false,
        }
    }

    /// The key, the agent or the login of whoever connects is at fault.
    pub fn is_here(&self) -> bool {
        match self {
            Self::NoShell { .. }
            | Self::Denied { .. }
            | Self::LoginLost { .. }
            | Self::NoAgent { .. }
            | Self::NoProxy { .. }
            | Self::AgentLacksKey { .. }
            | Self::KeyFile { .. }
            | Self::OtherPair { .. } => true,
            Self::Nowhere { best, .. } => best.is_here(),
            _ => false,
        }
    }
}

/// libssh2's numbers that are told apart (libssh2.h).
pub(super) mod code {
    pub const BANNER_RECV: i32 = -2;
    pub const TIMEOUT: i32 = -9;
    pub const AUTHENTICATION_FAILED: i32 = -18;
    pub const PUBLICKEY_UNVERIFIED: i32 = -19;
    pub const CHANNEL_FAILURE: i32 = -21;
    pub const EAGAIN: i32 = -37;
}

pub(super) fn session_code(error: &ssh2::Error) -> i32 {
    match error.code() {
        ssh2::ErrorCode::Session(code) | ssh2::ErrorCode::SFTP(code) => code,
    }
}

pub(super) fn again(error: &ssh2::Error) -> bool {
    session_code(error) == code::EAGAIN
}
