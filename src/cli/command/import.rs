//! `import kops`, and how the result of any import is shown.

use std::path::PathBuf;

use crate::cli::args::{ImportCommand, Output};
use crate::cli::session::{Refusal, Session};
use crate::cli::spec_files;
use crate::cli::ssh_key::Key;
use crate::cli::text::{Ink, Page, ink};
use crate::import::{Imported, Kind, Note};
use crate::kops::{self, Options, SshRoute};
use crate::report::exit;
use crate::store::Location;
use crate::suggestion::{Suggest, Suggestion};

/// Lines that are named for one field; the rest is counted.
const LINES: usize = 3;

pub async fn run(session: &Session<'_>, command: ImportCommand) -> Result<u8, Refusal> {
    match command {
        ImportCommand::Kops {
            files,
            bastion,
            tunnel,
            cilium: wants_cilium,
            discovery_store,
            service_account: service_accounts,
        } => {
            let ssh_route = bastion.then_some(SshRoute::Bastion).or(tunnel.then_some(SshRoute::Tunnel));
            import_kops(
                session,
                &files,
                Options { ssh_route, wants_cilium, discovery_store, service_accounts, ..Options::default() },
            )
        }
        ImportCommand::Kubeadm(args) => super::import_kubeadm::run(session, args).await,
    }
}

fn import_kops(session: &Session<'_>, files: &[PathBuf], of_flags: Options) -> Result<u8, Refusal> {
    let read =
        files.iter().map(|path| Ok((path.display().to_string(), String::from_utf8_lossy(&spec_files::read(path)?).into_owned())));
    let files = read.collect::<Result<Vec<_>, _>>().map_err(Refusal::Spec)?;
    let Key { public, private } = Key::found(session).unwrap_or_else(|| Key::of("~/.ssh/id_ed25519"));
    let options = Options {
        public_key: public,
        private_key: private,
        state_is_bucket: matches!(session.global.state, Location::S3 { .. }),
        ..of_flags
    };
    let imported = match kops::import(&files, &options) {
        Ok(imported) => imported,
        Err(refusal) => {
            session.complain(&refusal.into());
            return Ok(exit::BAD_SPEC);
        }
    };
    show(session, &imported, Suggest::CreateCluster.unnamed().option("-f", "FILE"))
}

pub(super) fn show(session: &Session<'_>, imported: &Imported, next: Suggestion) -> Result<u8, Refusal> {
    if matches!(session.global.output, Output::Json | Output::Yaml) {
        return session.show(imported, || session.ui.page()).map(|()| exit::DONE);
    }
    session.ui.data(&imported.spec);
    session.ui.status(&page(session, &imported.notes));
    session.next("With this spec in FILE:", next, None);
    Ok(exit::DONE)
}

/// A field that many groups have is explained once.
fn page(session: &Session<'_>, notes: &[Note]) -> Page {
    let mut alike = indexmap::IndexMap::<_, Vec<String>>::new();
    for note in notes {
        let place =
            note.line.map(|line| note.file.as_ref().map_or_else(|| format!("line {line}"), |file| format!("{file}:{line}")));
        alike.entry((note.kind, &note.field, &note.text)).or_default().extend(place.into_iter().chain(note.hosts.clone()));
    }
    let (mut page, mut last) = (session.ui.page(), None);
    for ((kind, field, text), mut places) in alike {
        if last.replace(kind) != Some(kind) {
            page.line(vec![match kind {
                Kind::Invalid => ink(Ink::Bad, "To change before the spec loads:"),
                Kind::Missing => ink(Ink::Warn, "Missing in kubewright:"),
                Kind::Unknown => ink(Ink::Warn, "Left out, because it is misspelled, misplaced or obsolete:"),
                Kind::Differs => ink(Ink::Strong, "Different in kubewright:"),
                Kind::Hardening => ink(Ink::Strong, "Hardening that is off; turn it on after the first update:"),
            }]);
        }
        if places.len() > LINES && session.global.verbose == 0 {
            let rest = places.split_off(LINES).len();
            places.push(format!("{rest} more that -v lists"));
        }
        let places = if places.is_empty() { String::new() } else { format!(" ({})", places.join(", ")) };
        page.flow(2, 4, vec![ink(Ink::Strong, field), format!("{places}: {text}").into()]);
    }
    page
}
