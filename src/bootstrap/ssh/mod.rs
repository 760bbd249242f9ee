//! SSH to one machine: one connection, one thread, many commands. The only place that names `ssh2`.
//!
//! libssh2 is a blocking C library with one lock per session, so each connection lives in a thread of its own and is asked
//! through a channel; [`Connection`] is the asynchronous end. Nothing here waits without a limit.

mod address;
mod auth;
mod client;
mod config;
mod connection;
mod dial;
mod error;
mod exec;
mod frame;
mod hostkey;
mod jump;
mod known;
mod pair;
mod proxy;
mod wire;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub use address::Address;
pub use client::Client;
pub use config::{OpenSsh, SshConfig};
pub use connection::Connection;
pub use error::SshError;
pub use hostkey::{fingerprint, is_public_key};
pub use known::known_keys;
pub use pair::usable;
pub use proxy::AGENT_NOT_CONNECTED;

use crate::secret::Secret;

/// Where to connect, as whom, and what the far end must prove.
#[derive(Clone, Debug)]
pub struct Target {
    pub address: Address,
    pub port: u16,
    pub user: String,
    pub login: Login,
    pub known: Known,
    pub fallback: Fallback,
    /// Bastion that the connection goes through; its own `through` is followed as well.
    pub through: Option<Box<Target>>,
}

/// What is tried after [`Target::user`] and [`Target::login`], and how else the machine is reached.
#[derive(Clone, Debug, Default)]
pub struct Fallback {
    pub users: Vec<String>,
    pub logins: Vec<Login>,
    /// A program with its arguments that carries the connection on its stdin and stdout, as a `ProxyCommand` does. Empty: TCP.
    pub proxy: Vec<String>,
}

/// How kubewright proves who it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Login {
    Agent {
        /// What `SSH_AUTH_SOCK` names.
        socket: Option<PathBuf>,
        /// The one key of the agent that is offered: more would use up sshd's `MaxAuthTries`.
        public_key: String,
    },
    KeyFile {
        path: PathBuf,
        passphrase: Option<Secret>,
    },
    /// A key file that offers this public key or certificate, and so gets in only if it is the other half of that.
    Pair {
        path: PathBuf,
        passphrase: Option<Secret>,
        public_key: String,
    },
}

impl Target {
    /// Returns a copy that logs in with this public key alone.
    #[must_use]
    pub fn only_with(&self, public_key: &str) -> Self {
        let pinned = |login: &Login| match login.clone() {
            Login::Agent { socket, .. } => Login::Agent { socket, public_key: public_key.to_owned() },
            Login::KeyFile { path, passphrase } | Login::Pair { path, passphrase, .. } => {
                Login::Pair { path, passphrase, public_key: public_key.to_owned() }
            }
        };
        let logins = self.fallback.logins.iter().map(pinned).collect();
        Self { login: pinned(&self.login), fallback: Fallback { logins, ..self.fallback.clone() }, ..self.clone() }
    }
}

/// What is known of the far end's host key before the connection.
#[derive(Clone, Debug)]
pub enum Known {
    /// Lines of OpenSSH format; the far end must hold one of them.
    Keys(Vec<String>),
    /// The first key seen is believed; only where the spec says so.
    FirstUse,
    /// No key is believed; the refusal shows the offered one, as the value of this key of the spec.
    Nothing(&'static str),
}

/// Time limits of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub connect: Duration,
    pub handshake: Duration,
    pub auth: Duration,
    /// Silence after which the far end is asked for a sign of life; three times this is a lost connection.
    pub keepalive: Duration,
}

impl Limits {
    /// For machines that are so many times slower.
    #[must_use]
    pub fn times(self, factor: u32) -> Self {
        let [connect, handshake, auth, keepalive] =
            [self.connect, self.handshake, self.auth, self.keepalive].map(|limit| limit.saturating_mul(factor));
        Self { connect, handshake, auth, keepalive }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(10),
            handshake: Duration::from_secs(20),
            auth: Duration::from_secs(20),
            keepalive: Duration::from_secs(10),
        }
    }
}

/// A command that goes on reading or writing gets up to so many times its time limit.
pub const WITH_PROGRESS: u32 = 6;

/// One command on a machine.
pub struct Call {
    /// A fixed text: nothing from a spec, and no secret, is ever part of it.
    pub command: &'static str,
    pub stdin: Stdin,
    pub limit: Duration,
    /// Told what the command writes to its stderr, as it comes.
    pub heard: Option<Heard>,
}

pub type Heard = Arc<dyn Fn(&[u8]) + Send + Sync>;

/// What a command reads.
pub enum Stdin {
    Bytes(Vec<u8>),
    /// Streamed; read errors end the call with [`SshError::Source`].
    Stream(Box<dyn std::io::Read + Send>),
}

/// What a command left.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Output {
    /// `None`: ended by a signal, or the far end sent no status.
    pub status: Option<i32>,
    /// It is whole: more than 5 MiB are [`SshError::Oversized`]. What the login shell prints is not part of it.
    pub stdout: Vec<u8>,
    /// At most 1 MiB is kept.
    pub stderr: Vec<u8>,
}
