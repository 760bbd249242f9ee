//! `edit cluster` and `edit ig`: the registered spec in an editor, then the plan of what was written.

use std::io::Write;
use std::path::{Path, PathBuf};

use crate::cli::args::{ApplyArgs, EditArgs, cluster_in};
use crate::cli::command::{change, set};
use crate::cli::session::{Refusal, Session};
use crate::diagnostic::Diagnostic;
use crate::operation::{Registered, UpdateRequest, registered};
use crate::plan::aws::images::newer::Images;
use crate::report::exit;
use crate::spec::group_lines;
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, args: EditArgs) -> Result<u8, Refusal> {
    let (group, given) = match args.group() {
        Some([group] | [group, _]) => (Some(group), None),
        Some(_) => return Err(Refusal::Usage("which instance group? write: edit ig GROUP".into())),
        None => (None, cluster_in(&args.words).map_err(Refusal::Usage)?),
    };
    let env = session.env().await?;
    let stored = registered(&env, session.cluster(given).as_deref(), None).await?;
    let (apply, mut edits) = (ApplyArgs { yes: args.yes, ..ApplyArgs::default() }, args.set.edits());
    if let Some(group) = group {
        set::group(&env, &stored.cluster, group).await?;
        edits = edits.into_iter().map(|edit| edit.in_group(group)).collect();
    }
    if !edits.is_empty() {
        let command = Suggest::Update.of(&stored.cluster).with(set::flags(&edits));
        return set::run(session, stored, &edits, UpdateRequest::default(), apply, &command).await;
    }
    let Registered { cluster, spec: before, revision } = stored;
    let lines = group.and_then(|group| group_lines(&before, group)).unwrap_or(0..before.len());
    let part = |range| before.get(range).unwrap_or_default();
    let file = draft(&cluster, part(lines.clone()))?;
    edit(session, &file, part(lines.clone())).await?;
    surround(&file, part(0..lines.start), part(lines.end..before.len()))?;
    let again = Suggest::Update.of(&cluster).option("-f", file.display());
    let spec = match session.next_spec(&file).await {
        Ok(spec) if spec.bytes == before => {
            discard(session, &file);
            session.say("Nothing was edited.");
            return Ok(exit::DONE);
        }
        Ok(spec) => spec,
        Err(refusal) => {
            session.complain(&refusal);
            session.next("Your edits are kept. To continue with them:", &again, None);
            return Ok(refusal.exit_code());
        }
    };
    session.say(&format!("{}: your edits, until they are applied.", file.display()));
    session.next("Afterwards, this prints the spec for your own file:", Suggest::GetSpec.of(&cluster), None);
    let (name, spec, edited) = (Some(cluster), Some(spec), Some(revision));
    let request = UpdateRequest { name, spec, edited, images: Images::Compared, ..UpdateRequest::default() };
    let code = change::run(session, request, apply, &again).await?;
    if args.yes && code == exit::DONE {
        discard(session, &file);
    }
    Ok(code)
}

/// A file in the current folder: there the paths in the spec mean what they mean to every other command.
fn draft(cluster: &str, text: &[u8]) -> Result<PathBuf, Refusal> {
    let failed = |error: std::io::Error| {
        let diagnostic = Diagnostic::new("the spec cannot be written to the current directory").row("why", error.to_string());
        Refusal::Diagnostic(diagnostic.next("cd to a directory that you may write to, then run the same command again"))
    };
    let name = format!("{cluster}.");
    let mut file = tempfile::Builder::new().prefix(&name).suffix(".toml").rand_bytes(4).tempfile_in(".").map_err(failed)?;
    file.write_all(text).map_err(failed)?;
    let (_, path) = file.keep().map_err(|error| failed(error.error))?;
    Ok(path.file_name().map_or(path.clone(), PathBuf::from))
}

/// Makes a whole spec of an edited instance group.
fn surround(file: &Path, head: &[u8], tail: &[u8]) -> Result<(), Diagnostic> {
    let write = |group: Vec<u8>| {
        let newline = if group.ends_with(b"\n") || tail.is_empty() { "" } else { "\n" };
        std::fs::write(file, [head, &group, newline.as_bytes(), tail].concat())
    };
    std::fs::read(file).and_then(write).map_err(|error| {
        let diagnostic = Diagnostic::new(format!("{} cannot be completed", file.display())).row("why", error.to_string());
        diagnostic.next("run the same command again")
    })
}

/// An interrupt is for the editor: whoever types it there does not mean kubewright.
async fn edit(session: &Session<'_>, file: &Path, before: &[u8]) -> Result<(), Refusal> {
    let editing = session.outside.edit(file);
    tokio::pin!(editing);
    let done = loop {
        tokio::select! {
            done = &mut editing => break done,
            () = session.outside.interrupted() => {}
        }
    };
    done.map_err(|why| {
        let mut diagnostic = Diagnostic::new("the spec was not edited").row("why", why);
        match std::fs::read(file).is_ok_and(|text| text == before) {
            true => discard(session, file),
            false => diagnostic = diagnostic.row("left", format!("your edits: {}", file.display())),
        }
        diagnostic.next("set EDITOR to an editor, then run the same command again").into()
    })
}

fn discard(session: &Session<'_>, file: &Path) {
    if let Err(error) = std::fs::remove_file(file) {
        session.say(&format!("{} cannot be removed: {error}", file.display()));
    }
}
