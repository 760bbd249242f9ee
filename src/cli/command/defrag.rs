//! `etcd defrag`.

use crate::cli::args::DefragArgs;
use crate::cli::render::etcd::bytes;
use crate::cli::render::table::Table;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::Page;
use crate::diagnostic::Diagnostic;
use crate::operation::{Defrag, apply_defrag, prepare_defrag};
use crate::report::exit;
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, args: DefragArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let again = Suggest::EtcdDefrag.of(&name).yes();
    if !args.yes {
        let outline = prepare_defrag(&env, &name).await?;
        session.show(&outline, || page(&outline, session.ui.width()))?;
        session.next("Nothing was changed. To defragment:", &again, None);
        return Ok(exit::DONE);
    }
    let work = |events, stop| apply_defrag(&env, &name, events, stop);
    let defrag = session.run_interruptible((&env, &name, &again), work).await?;
    session.show(&defrag, || page(&defrag, session.ui.width()))?;
    if defrag.space.is_full {
        let problem = Diagnostic::new(format!("etcd of {name} is still full"))
            .row("why", "its objects fill the quota; raise it, or delete objects and defragment again")
            .row("left", "etcd takes reads and deletes, but no other writes");
        session.complain(&problem.next(defrag.space.raise_quota(&name)).into());
        return Ok(exit::ERROR);
    }
    if let Some(warning) = defrag.space.warn(&name, defrag.quota) {
        session.say(&format!("warning: {warning}"));
    }
    session.next("Next:", Suggest::Validate.of(&name).option("--wait", "10m"), None);
    Ok(exit::DONE)
}

fn page(defrag: &Defrag, width: usize) -> Page {
    let is_done = defrag.snapshot.is_some();
    let mut table =
        Table::new(if is_done { &["MEMBER", "ROLE", "BEFORE", "AFTER"] } else { &["MEMBER", "ROLE", "SIZE", "IN USE"] });
    for member in &defrag.members {
        let role = if member.leader { "leader" } else { "follower" };
        let sizes = [member.size, if is_done { member.size_after } else { member.in_use }];
        let [first, second] = sizes.map(|size| size.map_or("unknown".into(), bytes));
        table.row(vec![member.slot.clone(), role.into(), first, second]);
    }
    let mut sentences = Vec::from_iter(defrag.quota.map(|quota| format!("The quota is {}.", bytes(quota))));
    sentences.extend(defrag.skipped.iter().map(|member| format!("{member} does not answer, and is left out.")));
    match &defrag.snapshot {
        Some(id) => sentences.push(format!("Snapshot {id} was taken first.")),
        None => {
            sentences.push(
                "A snapshot is taken, and the history is compacted. The members are then defragmented in this order.".into(),
            );
            sentences.push("API requests that reach a member wait until it is done.".into());
            sentences.extend(defrag.space.is_full.then(|| "The alarm NOSPACE is disarmed if that makes room.".into()));
        }
    }
    let mut page = Page::new(width);
    page.append(table.page());
    page.flow(0, 0, vec![sentences.join(" ").into()]);
    page
}
