//! `--plan-out` and `--plan`: plans as files.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::cli::output_file::OutputFile;
use crate::cli::render::plan::PlanView;
use crate::cli::session::{Refusal, Session, read_edited};
use crate::cli::text::Page;
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::operation::{SavedPlan, UpdateRequest};
use crate::plan::aws::images::newer::Images;
use crate::plan::document::Command;
use crate::run::SpecFile;
use crate::shell::word;
use crate::spec::Assignment;

/// Larger than the plan of any cluster that AWS's quotas allow.
const MAX_BYTES: u64 = 1 << 29;

/// What a saved plan asks for. `name`, `file` and `edits` are those of the command line; without `command` any plan is taken.
pub async fn request(
    session: &Session<'_>,
    path: &Path,
    command: Option<Command>,
    name: Option<&str>,
    file: Option<&Path>,
    edits: &[Assignment],
) -> Result<UpdateRequest, Refusal> {
    let saved = SavedPlan { edits: super::set::flags(edits), ..SavedPlan::read(&path.display().to_string(), &read(path)?)? };
    if command.is_some_and(|command| command != saved.document.command) {
        let right = match saved.document.command {
            Command::Create => "create cluster",
            Command::Update => "update",
        };
        let text = format!("{} is a plan of another command; write: {right} --plan {}", path.display(), word(path.display()));
        return Err(Refusal::Usage(text));
    }
    let cluster = &saved.document.plan.cluster;
    if let Some(name) = name.or(session.typed.option.as_deref()).filter(|name| name != cluster) {
        return Err(Refusal::Usage(format!("{} is a plan of {cluster}, not of {name}", path.display())));
    }
    let spec = spec(session, &saved, file, edits).await?;
    let images = if saved.document.basis.new_images { Images::Newest } else { Images::Pinned };
    let (name, create) = (Some(cluster.clone()), saved.document.command == Command::Create);
    Ok(UpdateRequest { name, spec, create, saved: Some(Arc::new(saved)), images, ..UpdateRequest::default() })
}

pub(super) fn read(path: &Path) -> Result<Vec<u8>, Refusal> {
    let failed =
        |why: String| Refusal::Diagnostic(Diagnostic::new(format!("the plan {} cannot be read", path.display())).row("why", why));
    let mut bytes = vec![];
    let file = File::open(path).map_err(|error| failed(error.to_string()))?;
    file.take(MAX_BYTES + 1).read_to_end(&mut bytes).map_err(|error| failed(error.to_string()))?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(failed("it is larger than 512 MiB".into()));
    }
    Ok(bytes)
}

/// The spec that the plan was made of, where it is still the same file. Its bytes are looked at first: one that is broken by now
/// has moved all the same.
async fn spec(
    session: &Session<'_>,
    saved: &SavedPlan,
    given: Option<&Path>,
    edits: &[Assignment],
) -> Result<Option<SpecFile>, Refusal> {
    let basis = saved.document.basis.spec.as_ref();
    let Some(path) = given.map(Path::to_owned).or_else(|| basis.map(|basis| PathBuf::from(&basis.file))) else {
        let refusal = Refusal::Usage("the plan is of the stored spec, so --set and --unset do not go with it".into());
        return if edits.is_empty() { Ok(None) } else { Err(refusal) };
    };
    let bytes = read_edited(&path, edits);
    if let Some(basis) = basis {
        let moved = match &bytes {
            Ok(bytes) if sha256(bytes) == basis.sha256 => None,
            Ok(_) => Some(format!("spec: {} has changed, or the plan was made with other --set", path.display())),
            Err(Refusal::Spec(problems)) => {
                let why: String = problems.list.iter().map(|problem| problem.message.as_str()).collect();
                Some(format!("spec: {why}; -f says where it is now"))
            }
            Err(_) => None,
        };
        if let Some(moved) = moved {
            return Err(saved.moved(vec![moved]).into());
        }
    }
    session.next_spec_of(&path, bytes?).await.map(Some)
}

/// The plan as it was saved, for people.
pub fn page(session: &Session<'_>, saved: &SavedPlan) -> Page {
    let document = &saved.document;
    let is_new = document.basis.lineage.is_none();
    let view = PlanView {
        plan: &document.plan,
        upgrade_follows: false,
        location: &document.state,
        account: if is_new { &document.basis.account } else { "" },
        reads: 0,
        seconds: 0.0,
        interrupted: None,
        recorded: (0, 0),
        is_new,
        new_revision: false,
        whole: session.is_verbose(),
    };
    view.page(session.ui.width())
}

/// Writes a plan whole or not at all, for its owner only.
pub fn write(path: &Path, text: &str) -> Result<(), Refusal> {
    let failed = |why: String| {
        let diagnostic = Diagnostic::new(format!("the plan {} cannot be written", path.display()));
        Refusal::Diagnostic(diagnostic.row("why", why).row("left", "nothing was changed"))
    };
    // `--plan-out` stands close to `-f`, and a shell completes the same file for both.
    let is_spec = |text: String| text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("kubernetes"));
    if path.metadata().is_ok_and(|file| file.is_file() && file.len() < 1 << 20)
        && std::fs::read_to_string(path).is_ok_and(is_spec)
    {
        return Err(failed("that file is a spec; give --plan-out another path".into()));
    }
    OutputFile::reserve(path, 0o600).and_then(|file| file.write(text)).map_err(|error| failed(error.to_string()))
}
