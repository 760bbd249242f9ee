//! `bake`.

use crate::cli::args::BakeArgs;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::Page;
use crate::operation::{Baked, apply_bake, prepare_bake};
use crate::report::exit;
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, BakeArgs { group, yes }: BakeArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let name = env.name(session.cluster(None).as_deref()).await?;
    let again = Suggest::Bake.of(&name).operand(&group).yes();
    if !yes {
        let baked = prepare_bake(&env, &name, &group).await?;
        session.show(&baked, || page(session, &baked))?;
        session.next("Nothing was changed. To make it:", &again, None);
        return Ok(exit::DONE);
    }
    let work = |events, stop| apply_bake(&env, &name, &group, events, stop);
    let mut baked = session.run_interruptible((&env, &name, &again), work).await?;
    if let Some(failure) = baked.failure.take() {
        let next = failure.next.clone().unwrap_or_else(|| again.into());
        return Err(Refusal::Diagnostic(failure.next(next)));
    }
    if baked.image.is_none() {
        session.next("Interrupted. Next:", &again, Some("continues; an update would terminate its instance"));
        return Ok(exit::INTERRUPTED);
    }
    session.show(&baked, || page(session, &baked))?;
    Ok(exit::DONE)
}

fn page(session: &Session<'_>, Baked { group, from, machine_type, name, ssh_user, image, .. }: &Baked) -> Page {
    let mut page = session.ui.page();
    let Some(image) = image else {
        let text =
            format!("One {machine_type} of {from} runs the steps of {group} before the join. Its disk becomes the image {name}.");
        page.flow(0, 2, vec![text.into()]);
        return page;
    };
    let text =
        format!("The image {name} is available, and is billed until you deregister it. Write this into instance group {group}:");
    page.flow(0, 2, vec![text.into()]);
    page.line(vec![format!("  image = \"{image}\"").into()]);
    page.line(vec![format!("  ssh_user = \"{ssh_user}\"").into()]);
    page
}
