//! Commands that every login shell runs alike, and their output without what the login shell prints around it.
//!
//! sshd hands a command to the user's shell, which may be fish or tcsh, and whose start-up files may print anything. So that shell
//! only starts `/bin/sh`, which writes a mark before and after the command.

use memchr::memmem;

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
    let Some((stdout, is_whole)) = inside(&output.stdout) else {
        let said = clean::last_lines(&[output.stdout, output.stderr].concat(), 2, &[]).join(" ");
        return Err(SshError::NoShell { at: at.into(), said: if said.is_empty() { "it printed nothing".into() } else { said } });
    };
    if output.status == Some(0) && !is_whole {
        return Err(SshError::Lost { at: at.into(), detail: "the end of the answer is missing".into() });
    }
    Ok(Output { status: output.status, stdout, stderr: inside(&output.stderr).unwrap_or_default().0 })
}

/// What stands between the first mark and the last, and whether there is a last. A command that was killed has written none.
fn inside(stream: &[u8]) -> Option<(Vec<u8>, bool)> {
    let mark = format!("{MARK}\n");
    let rest = stream.get(memmem::find(stream, mark.as_bytes())? + mark.len()..)?;
    let end = memmem::rfind(rest, mark.as_bytes());
    Some((rest.get(..end.unwrap_or(rest.len()))?.to_vec(), end.is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_without_its_end_is_no_success() {
        let output = |status| Output { status, stdout: format!("{MARK}\nhalf").into(), stderr: vec![] };
        assert!(matches!(unframe(output(Some(0)), "a:22"), Err(SshError::Lost { .. })));
        assert_eq!(unframe(output(None), "a:22").unwrap().stdout, b"half");
    }
}
