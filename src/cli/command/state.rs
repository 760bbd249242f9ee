//! `state move`.

use crate::cli::args::StateCommand;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Page, count};
use crate::operation::{Move, MoveRequest};
use crate::report::exit;
use crate::shell::word;
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, command: StateCommand) -> Result<u8, Refusal> {
    let StateCommand::Move { cluster, to, create_bucket, yes } = command;
    let from = session.env().await?;
    let name = from.name(session.cluster(cluster.as_deref()).as_deref()).await?;
    let request = MoveRequest::new(name, from, session.env_at(&to).await?, create_bucket);
    let moved = if yes { request.apply().await? } else { request.prepare().await? };
    session.show(&moved, || page(session, &moved, yes))?;
    let (name, to) = (&moved.cluster, word(&moved.to));
    if !yes {
        let command = Suggest::StateMove.of(name).option("--to", &moved.to).flag_if(create_bucket, "--create-bucket");
        session.next("Nothing was changed. To move it:", command.yes(), None);
        return Ok(exit::DONE);
    }
    session.next("From now on:", format!("export KUBEWRIGHT_STATE={to}"), None);
    if moved.needs_update {
        let remark = Some("sends scheduled snapshots to the new place");
        session.next("Next:", Suggest::Update.of(name).option("--state", &moved.to).yes(), remark);
    }
    Ok(exit::DONE)
}

fn page(session: &Session<'_>, moved: &Move, done: bool) -> Page {
    let mut page = session.ui.page();
    let verb = if done { "was moved" } else { "can be moved" };
    page.flow(0, 2, vec![format!("The state of {} {verb}: {}", moved.cluster, count(moved.objects, "object")).into()]);
    page.labelled(2, 10, "from", vec![format!("{}, where a pointer stays", moved.from).into()]);
    page.labelled(2, 10, "to", vec![moved.to.clone().into()]);
    if moved.creates_bucket {
        page.labelled(2, 10, "bucket", vec!["new: private, versioned and encrypted".into()]);
    }
    for warning in &moved.warnings {
        page.labelled(2, 10, "warning", vec![warning.clone().into()]);
    }
    page
}
