//! A `ProxyCommand`: a child process that carries one connection on its stdin and stdout.

use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use super::SshError;
use super::wire::Wire;

/// Leads the command's process group, and terminates that when its own stdin closes. So no process is left, even if kubewright is
/// killed. The first second lets the command close its session.
const WATCHDOG: &str = "trap '' TERM HUP; read -r line; sleep 1; kill -s TERM 0; sleep 1; kill -s KILL 0";
/// What Session Manager answers for an instance whose agent has not registered.
pub const AGENT_NOT_CONNECTED: &str = "TargetNotConnected";
const STDERR_BYTES: usize = 4096;
/// How long a command whose connection failed gets to say why.
const STDERR_LIMIT: Duration = Duration::from_secs(1);

/// Dropping it terminates the command and its children.
pub(super) struct Proxy {
    command: String,
    stderr: Arc<(Mutex<Stderr>, Condvar)>,
    _watchdog: Option<ChildStdin>,
}

#[derive(Default)]
struct Stderr {
    tail: Vec<u8>,
    is_closed: bool,
}

/// Starts the command, and returns the near end of its stdin and stdout.
pub(super) fn start(words: &[String]) -> Result<Wire, SshError> {
    spawn(words).map_err(|error| SshError::NoProxy { detail: format!("`{}`: {error}", words.join(" ")) })
}

fn spawn(words: &[String]) -> io::Result<Wire> {
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut watchdog = Command::new("/bin/sh");
    // Its own process group: Ctrl-C lets the steps that run finish, and they need their connection.
    watchdog.args(["-c", WATCHDOG]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
    let mut watchdog = watchdog.spawn()?;
    let group = watchdog.id().cast_signed();
    let proxy = Proxy { command: words.join(" "), stderr: Arc::default(), _watchdog: watchdog.stdin.take() };
    spawn_thread(move || watchdog.wait())?;

    let (near, far) = UnixStream::pair()?;
    let (stdin, stdout) = (OwnedFd::from(far.try_clone()?), OwnedFd::from(far));
    let mut child =
        Command::new(program).args(arguments).stdin(stdin).stdout(stdout).stderr(Stdio::piped()).process_group(group).spawn()?;
    let (pipe, stderr) = (child.stderr.take(), Arc::clone(&proxy.stderr));
    spawn_thread(move || {
        if let Some(pipe) = pipe {
            keep_tail(pipe, &stderr);
        }
        child.wait()
    })?;
    Ok(Wire::Proxy(near, Arc::new(proxy)))
}

fn spawn_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name("ssh-proxy".into()).spawn(work).map(drop)
}

fn keep_tail(mut pipe: impl Read, (stderr, closed): &(Mutex<Stderr>, Condvar)) {
    let lock = || stderr.lock().unwrap_or_else(PoisonError::into_inner);
    let mut chunk = [0; STDERR_BYTES];
    while let Ok(length @ 1..) = pipe.read(&mut chunk) {
        let mut stderr = lock();
        stderr.tail.extend(chunk.iter().take(length));
        let excess = stderr.tail.len().saturating_sub(STDERR_BYTES);
        stderr.tail.drain(..excess);
    }
    lock().is_closed = true;
    closed.notify_all();
}

impl Proxy {
    /// Adds the command and the end of its stderr to the cause of a failure.
    pub fn explain(&self, cause: &str) -> String {
        let (stderr, closed) = &*self.stderr;
        let stderr = stderr.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = closed.wait_timeout_while(stderr, STDERR_LIMIT, |stderr| !stderr.is_closed);
        let (stderr, _) = waited.unwrap_or_else(PoisonError::into_inner);
        match crate::clean::last_lines(stderr.tail.trim_ascii(), 3, &[]).join("; ").as_str() {
            "" => format!("{cause}; the proxy command `{}` printed no error", self.command),
            printed if printed.contains(AGENT_NOT_CONNECTED) => format!(
                "{printed} (the SSM agent can take 30 minutes to notice that its role allows it; restarting the agent is faster)"
            ),
            printed => format!("{printed} (from the proxy command `{}`; {cause})", self.command),
        }
    }
}
