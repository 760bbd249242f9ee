//! Commands that every login shell runs alike, and their output without what the login shell prints around it.
//!
//! sshd hands a command to the user's shell, which may be fish or tcsh, and whose start-up files may print anything. So that shell
//! only starts `/bin/sh`, which writes a mark before and after the command.

use super::{Output, SshError};
use crate::clean;

const MARK: &str = "kubewright-frame-7f3a91c2e5d84b06";

pub(super) fn command(command: &str) -> String {
    let marks = format!("echo {MARK}; echo {MARK} >&2");
    let script = format!("{marks}; ({command}); status=$?; {marks}; exit $status");
    // Within single quotes tcsh expands `!`, and fish reads backslashes. Outside of them all shells read these escapes alike.
    let quoted = script.chars().map(|c| if matches!(c, '\'' | '!' | '\\') { format!("'\\{c}'") } else { c.to_string() });
    format!("/bin/sh -c '{}'", quoted.collect::<String>())
}

/// A login that never ran the command is an error, with what it said: a forced command, `nologin`, an expired password.
pub(super) fn unframe(output: Output, at: &str) -> Result<Output, SshError> {
    let Some(stdout) = inside(&output.stdout) else {
        let said = clean::last_lines(&[output.stdout, output.stderr].concat(), 2, &[]).join(" ");
        return Err(SshError::NoShell { at: at.into(), said: if said.is_empty() { "it printed nothing".into() } else { said } });
    };
    Ok(Output { status: output.status, stdout, stderr: inside(&output.stderr).unwrap_or_default() })
}

/// What stands between the first mark and the last. A command that was killed has written no second one.
fn inside(stream: &[u8]) -> Option<Vec<u8>> {
    let mark = format!("{MARK}\n");
    let is_mark = |bytes: &[u8]| bytes == mark.as_bytes();
    let rest = stream.get(stream.windows(mark.len()).position(is_mark)? + mark.len()..)?;
    Some(rest.get(..rest.windows(mark.len()).rposition(is_mark).unwrap_or(rest.len()))?.to_vec())
}
