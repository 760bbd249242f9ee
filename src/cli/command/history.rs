//! `history`, `diff` and `rollback`.

use serde_json::json;

use crate::cli::args::{ApplyArgs, DiffArgs, HistoryArgs, Output, RollbackArgs, cluster_in};
use crate::cli::command::change;
use crate::cli::render::table::Table;
use crate::cli::session::{Refusal, Session};
use crate::cli::spec_files;
use crate::cli::text::{Ink, Page, cut, ink};
use crate::operation::{RevisionRow, UpdateRequest, earlier_spec, history, registered};
use crate::report::exit;
use crate::spec::SpecPaths;
use crate::suggestion::Suggest;

pub async fn list(session: &Session<'_>, args: HistoryArgs) -> Result<u8, Refusal> {
    let name = session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?);
    let rows = history(&session.env().await?, name.as_deref(), args.last).await?;
    session.show(&rows, || table(&rows, session.global.output == Output::Wide).page())?;
    Ok(exit::DONE)
}

fn table(rows: &[RevisionRow], wide: bool) -> Table {
    let headings = ["REV", "STATE", "WHEN (UTC)", "BY", "CHANGED", "COMMAND"];
    let columns = if wide { 6 } else { 5 };
    let mut table = Table::new(headings.get(..columns).unwrap_or_default());
    let fitted = |text: String, width| if wide { text } else { cut(&text, width) };
    for row in rows {
        let cells = [
            row.revision.to_string(),
            row.state.into(),
            row.at.map(|at| at.strftime("%F %H:%M").to_string()).unwrap_or_default(),
            fitted(row.by.clone().unwrap_or_default(), 16),
            fitted(row.changed.join(", "), 28),
            row.command.clone().unwrap_or_default(),
        ];
        table.row(cells.into_iter().take(columns).collect());
    }
    table
}

pub async fn diff(session: &Session<'_>, args: DiffArgs) -> Result<u8, Refusal> {
    let given = cluster_in(&args.words).map_err(Refusal::Usage)?;
    let file = args.file.as_deref().map(|path| Ok((path.display().to_string(), spec_files::read(path)?)));
    let file = file.transpose().map_err(Refusal::Spec)?;
    let of_file = file.as_ref().and_then(|(_, bytes)| SpecPaths::of(bytes)?.cluster);
    let env = session.env().await?;
    let newer = registered(&env, session.cluster(given.or(of_file.as_deref())).as_deref(), args.to).await?;
    let from = args.from.unwrap_or(if file.is_some() { newer.revision } else { newer.revision.saturating_sub(1).max(1) });
    let older = registered(&env, Some(&newer.cluster), Some(from)).await?;
    let (from, (to, bytes)) = (format!("revision {from}"), file.unwrap_or((format!("revision {}", newer.revision), newer.spec)));
    let [old, new] = [&older.spec, &bytes].map(|bytes| String::from_utf8_lossy(bytes).replace("\r\n", "\n"));
    let text = similar::TextDiff::from_lines(&old, &new).unified_diff().header(&from, &to).to_string();
    session.show(&json!({ "cluster": newer.cluster, "from": from, "to": to, "diff": text }), || colored(&text))?;
    if text.is_empty() {
        session.say(&format!("There is no difference between {from} and {to}."));
    }
    Ok(exit::DONE)
}

fn colored(diff: &str) -> Page {
    let mut page = Page::new(usize::MAX);
    for line in diff.lines() {
        let color = match line.chars().next() {
            Some('+') => Ink::Add,
            Some('-') => Ink::Remove,
            Some('@') => Ink::Faint,
            _ => Ink::Plain,
        };
        page.line(vec![ink(color, line.replace('\t', "    "))]);
    }
    page
}

pub async fn rollback(session: &Session<'_>, args: RollbackArgs) -> Result<u8, Refusal> {
    let name = session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?);
    let earlier = earlier_spec(&session.env().await?, name.as_deref(), args.to).await?;
    let cluster = earlier.cluster;
    let spec = session.stored_spec(&cluster, earlier.spec).await?;
    session.say(&format!("The plan leads back to revision {}.", earlier.revision));
    if earlier.is_of_deleted_cluster {
        session.say("That is the spec of a deleted cluster of the same name.");
    }
    if let Some(version) = earlier.kept_version {
        session.say(&format!("Kubernetes stays at {version}: an upgrade cannot be rolled back."));
    }
    session.next("Afterwards, this prints the spec for your own file:", Suggest::GetSpec.of(&cluster), None);
    let command = Suggest::Rollback.of(&cluster).option("--to", earlier.revision);
    let request =
        UpdateRequest { name: Some(cluster), spec: Some(spec), edited: Some(earlier.current), ..UpdateRequest::default() };
    change::run(session, request, ApplyArgs { yes: args.yes, ..ApplyArgs::default() }, &command).await
}
