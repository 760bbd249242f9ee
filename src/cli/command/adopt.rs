//! `adopt` and `unmanage`.

use std::collections::BTreeMap;
use std::path::Path;

use crate::cli::args::{AdoptArgs, UnmanageArgs};
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Page, count};
use crate::operation::{Adoption, Unmanaged, apply_adoption, apply_unmanage, prepare_adoption, prepare_unmanage};
use crate::report::exit;
use crate::run::SpecFile;
use crate::spec::{Assignment, assign};
use crate::suggestion::Suggest;

pub async fn adopt(session: &Session<'_>, args: AdoptArgs) -> Result<u8, Refusal> {
    let spec = load_protected(session, &args.file)?;
    session.refuse_other(&spec, None)?;
    let (env, name) = (session.env().await?, &spec.cluster.name);
    let again = Suggest::Adopt.unnamed().option("-f", args.file.display()).yes();
    let adoption = if args.yes {
        let work = |events, stop| apply_adoption(&env, &spec, events, stop);
        session.run_interruptible((&env, name, &again), work).await?
    } else {
        prepare_adoption(&env, &spec).await?
    };
    session.show(&adoption, || describe_adoption(session.ui.page(), &adoption, args.yes))?;
    if !args.yes && !adoption.was_adopted {
        session.next("Nothing was changed. To adopt it:", &again, None);
    } else if adoption.is_api_silent {
        session.next("Next:", Suggest::CertsRenew.of(name).yes(), Some("if the certificates have expired"));
    } else {
        session.next("Next:", Suggest::Update.of(name), Some("shows the plan of the first update"));
    }
    Ok(exit::DONE)
}

fn load_protected(session: &Session<'_>, file: &Path) -> Result<SpecFile, Refusal> {
    let spec = session.spec(file)?;
    if spec.cluster.prevent_destroy {
        return Ok(spec);
    }
    let edit = Assignment::set("prevent_destroy=true").map_err(Refusal::Usage)?;
    let (bytes, _) = assign(&spec.bytes, &[edit]).map_err(Refusal::Usage)?;
    session.say("The stored spec gets prevent_destroy = true. Write that into your file too, or `update -f` will revert it.");
    session.new_spec(file, bytes)
}

fn add_row(page: &mut Page, label: &str, text: impl Into<String>) {
    let text: String = text.into();
    page.labelled(2, 12, label, vec![text.into()]);
}

fn describe_adoption(mut page: Page, adoption: &Adoption, is_done: bool) -> Page {
    let name = &adoption.cluster;
    if adoption.was_adopted {
        page.flow(0, 2, vec![format!("{name} is adopted already.").into()]);
        return page;
    }
    let verb = if is_done { "was adopted" } else { "can be adopted" };
    page.flow(0, 2, vec![format!("{name} {verb} without a restart: {}", count(adoption.hosts.len(), "host")).into()]);
    add_row(&mut page, "state", format!("{}, with prevent_destroy", adoption.state));
    let encryption = if adoption.encrypts_secrets { "the encryption keys" } else { "no key of Secrets, which are not encrypted" };
    add_row(&mut page, "keys", format!("the three CAs, the service-account key, and {encryption}"));
    if let Some(snapshot) = adoption.snapshot.as_deref().or((!is_done).then_some("of etcd, into the store")) {
        add_row(&mut page, "snapshot", snapshot);
    }
    adoption.warnings.iter().for_each(|warning| add_row(&mut page, "warning", warning));
    if !is_done {
        list_changes(&mut page, adoption);
    }
    page
}

/// Each change once, under the hosts that have it.
fn list_changes(page: &mut Page, adoption: &Adoption) {
    let mut hosts_by_change: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (slot, changes) in &adoption.hosts {
        changes.iter().for_each(|change| hosts_by_change.entry(change).or_default().push(slot));
    }
    let mut changes_by_hosts: BTreeMap<Vec<&str>, Vec<&str>> = BTreeMap::new();
    for (change, hosts) in hosts_by_change {
        changes_by_hosts.entry(hosts).or_default().push(change);
    }
    for (hosts, changes) in changes_by_hosts {
        let hosts = if hosts.len() == adoption.hosts.len() { "every host".into() } else { hosts.join(", ") };
        page.blank();
        page.flow(0, 2, vec![format!("The first update will change on {hosts}:").into()]);
        changes.into_iter().for_each(|change| page.flow(2, 6, vec![change.into()]));
    }
}

pub async fn unmanage(session: &Session<'_>, args: UnmanageArgs) -> Result<u8, Refusal> {
    let UnmanageArgs { abandon, yes, .. } = args;
    // Neither the environment nor the store says which one is given up.
    let name = session.typed.name.clone().ok_or_else(|| Refusal::Usage("which cluster? write: unmanage NAME".into()))?;
    let env = session.env().await?;
    let again = Suggest::Unmanage.of(&name).flag_if(abandon, "--abandon").yes();
    if !yes {
        let outline = prepare_unmanage(&env, &name, abandon).await?;
        session.show(&outline, || describe_unmanaged(session.ui.page(), &outline, false))?;
        session.next("Nothing was changed. To stop managing it:", &again, None);
        return Ok(exit::DONE);
    }
    let work = |events, stop| apply_unmanage(&env, &name, abandon, events, stop);
    let outline = session.run_interruptible((&env, &name, &again), work).await?;
    session.show(&outline, || describe_unmanaged(session.ui.page(), &outline, true))?;
    Ok(exit::DONE)
}

fn describe_unmanaged(mut page: Page, outline: &Unmanaged, is_done: bool) -> Page {
    let (verb, label) = if is_done { ("is", "removed") } else { ("can be", "remove") };
    page.flow(0, 2, vec![format!("{} {verb} left to kubeadm. It keeps running.", outline.cluster).into()]);
    add_row(&mut page, label, format!("kubewright's timers and records on {}", count(outline.hosts.len(), "host")));
    add_row(&mut page, label, format!("the state and the keys in {}; revisions and snapshots stay", outline.state));
    for slot in &outline.abandoned {
        add_row(&mut page, "warning", format!("{slot} does not answer, and keeps its timers"));
    }
    add_row(
        &mut page,
        "access",
        "kubeconfigs that call kubewright no longer work; control-plane nodes have /etc/kubernetes/admin.conf",
    );
    outline.duties.iter().for_each(|duty| add_row(&mut page, "your job", duty));
    page
}
