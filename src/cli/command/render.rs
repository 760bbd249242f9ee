//! `render`.

use std::path::{Component, Path};

use serde_json::json;

use crate::cli::args::RenderArgs;
use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::count;
use crate::diagnostic::Diagnostic;
use crate::operation::render_files;
use crate::report::exit;
use crate::shell::word;

pub async fn run(session: &Session<'_>, args: RenderArgs) -> Result<u8, Refusal> {
    if args.out == Path::new("-") {
        return Err(Refusal::Usage("--out needs a directory; write ./- for one of that name".into()));
    }
    let spec = match &args.file {
        Some(file) => Some(session.next_spec(file).await?),
        None => None,
    };
    if let Some(spec) = &spec {
        session.refuse_other(spec, args.cluster.as_deref())?;
    }
    let env = session.env().await?;
    let name = session.cluster(args.cluster.as_deref());
    let files = render_files(&env, name.as_deref(), spec.map(|spec| spec.cluster)).await?;
    for (path, bytes) in &files {
        write(&args.out, path, bytes)?;
    }
    if !session.is_for_people() {
        session.show(&json!({ "folder": args.out, "files": files.keys().collect::<Vec<_>>() }), || session.ui.page())?;
    }
    session.say(&format!("{} in {}.", count(files.len(), "file"), args.out.display()));
    session.next("Next:", format!("ls -R {}", word(args.out.display())), None);
    Ok(exit::DONE)
}

fn write(folder: &Path, path: &str, bytes: &[u8]) -> Result<(), Refusal> {
    let inside = Path::new(path.trim_start_matches('/'));
    if !inside.components().all(|part| matches!(part, Component::Normal(_))) {
        return Err(Diagnostic::new(format!("{path} is not a path inside the directory; this is a bug in kubewright")).into());
    }
    let whole = folder.join(inside);
    let made = whole.parent().map_or(Ok(()), std::fs::create_dir_all);
    let written = made.and_then(|()| OutputFile::reserve(&whole, 0o600)?.write(&String::from_utf8_lossy(bytes)));
    written
        .map_err(|error| Diagnostic::new(format!("{} cannot be written", whole.display())).row("why", error.to_string()).into())
}
