//! `--write FILE`: what a command changes in the stored spec is merged into the user's file.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use similar::TextMerge;

use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session, read_edited};
use crate::diagnostic::Diagnostic;
use crate::operation::{Registered, registered};
use crate::report::exit;
use crate::suggestion::Suggest;

/// A run that fails may have stored its revision, so the file follows the store and not the exit code.
pub async fn keep_current(session: &Session<'_>, command: impl Future<Output = Result<u8, Refusal>>) -> Result<u8, Refusal> {
    let Some(file) = &session.typed.files.written else { return command.await };
    if !file.is_file() {
        return Err(Refusal::Usage(format!("--write needs a regular file, and {} is none", file.display())));
    }
    let read_stored = async || registered(&session.env().await?, session.typed.name.as_deref(), None).await;
    let before = read_stored().await.ok();
    let done = command.await;
    let (Some(before), Ok(after)) = (before, read_stored().await) else { return done };
    if before.spec == after.spec {
        return done;
    }
    match merge(file, &before, &after) {
        Ok(()) => session.say(&format!("{} has the change too.", file.display())),
        Err(refusal) => {
            session.complain(&refusal);
            return done.map(|code| if code == exit::DONE { exit::ERROR } else { code });
        }
    }
    done
}

/// Edits that the file has and the store lacks stay.
fn merge(file: &Path, before: &Registered, after: &Registered) -> Result<(), Refusal> {
    let failed = |why: String| {
        let diagnostic = Diagnostic::new(format!("{} was not written", file.display())).row("why", why);
        let diagnostic = diagnostic.row("left", format!("revision {} is stored, and the file lacks its change", after.revision));
        diagnostic.next(format!("merge it by hand; this prints it:  {}", Suggest::GetSpec.of(&after.cluster)))
    };
    let own = read_edited(file, &[])?;
    let [base, ours, theirs] =
        [&before.spec, &own, &after.spec].map(|bytes| String::from_utf8_lossy(bytes).replace("\r\n", "\n"));
    let merged = TextMerge::from_lines(&base, &ours, &theirs);
    if merged.is_conflicted() {
        return Err(failed("it has another edit at the same place".into()).into());
    }
    let line_end = if own.windows(2).any(|pair| pair == b"\r\n") { "\r\n" } else { "\n" };
    Ok(replace(file, &merged.to_string().replace('\n', line_end)).map_err(|error| failed(error.to_string()))?)
}

pub(super) fn replace(file: &Path, text: &str) -> io::Result<()> {
    let file = file.canonicalize()?;
    OutputFile::reserve(&file, file.metadata()?.permissions().mode() & 0o777)?.write(text)
}
