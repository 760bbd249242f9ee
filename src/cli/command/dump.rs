//! `dump`.

use std::path::PathBuf;

use serde_json::json;

use crate::cli::args::{DumpArgs, cluster_in};
use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::count;
use crate::diagnostic::Diagnostic;
use crate::operation::dump;
use crate::report::exit;

/// So many machines that do not answer are named on the screen.
const NAMED: usize = 5;

pub async fn run(session: &Session<'_>, args: DumpArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?).as_deref()).await?;
    let now = env.clock.now();
    let directory = format!("{name}-{}", now.strftime("%Y%m%dT%H%M%SZ"));
    let path = args.out.unwrap_or_else(|| PathBuf::from(format!("{directory}.tar.zst")));
    let failed = |error: std::io::Error| {
        let diagnostic = Diagnostic::new(format!("{} cannot be written", path.display())).row("why", error.to_string());
        Refusal::Diagnostic(diagnostic.next("name another file with --out"))
    };
    let file = OutputFile::reserve(&path, 0o600).map_err(failed)?;
    let mut tar = tar::Builder::new(zstd::Encoder::new(file.stream().map_err(failed)?, 0).map_err(failed)?);
    let mut add = |name: &str, text: &str| {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(u64::try_from(now.as_second()).unwrap_or_default());
        tar.append_data(&mut header, format!("{directory}/{name}"), text.as_bytes())
    };
    let dumped = tokio::select! {
        dumped = dump(&env, &name, &mut add) => dumped?,
        () = session.outside.interrupted() => return Ok(exit::INTERRUPTED),
    };
    tar.into_inner().and_then(zstd::Encoder::finish).and_then(|_| file.write("")).map_err(failed)?;
    session.show(&json!({ "file": path, "cluster": name, "machines": dumped.machines, "silent": dumped.silent }), || {
        let mut page = session.ui.page();
        page.flow(
            0,
            2,
            vec![
                format!("{} holds the logs and settings of {}.", path.display(), count(dumped.machines.len(), "machine")).into(),
            ],
        );
        page
    })?;
    let (named, others) = dumped.silent.split_at(dumped.silent.len().min(NAMED));
    named.iter().for_each(|(slot, why)| session.say(&format!("warning: {slot} is missing: {why}")));
    if !others.is_empty() {
        session.say(&format!(
            "warning: {} did not answer either; each has an unreachable.txt",
            count(others.len(), "other machine")
        ));
    }
    session.say("The cluster's keys and tokens are not in it. It has addresses, the spec, and whatever your own programs log.");
    Ok(if dumped.machines.is_empty() { exit::ERROR } else { exit::DONE })
}
