//! `certs rotate ca`, and the flag `--ca-dir`.

use std::io::{ErrorKind, Read as _};
use std::path::Path;

use crate::cli::args::CertsRotateArgs;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, count, ink};
use crate::clock::in_words;
use crate::diagnostic::Diagnostic;
use crate::operation::{CaRequest, CaRotation, apply_ca_rotation, prepare_ca_rotation};
use crate::pki::{CaPhase, OwnCas};
use crate::report::exit;
use crate::secret::Secret;
use crate::suggestion::Suggest;

/// No chain of certificates is longer.
const LARGEST_FILE: u64 = 1 << 20;

pub(super) fn own_cas(session: &Session<'_>, directory: Option<&Path>) -> Result<Option<OwnCas>, Diagnostic> {
    let Some(directory) = directory else { return Ok(None) };
    let read = |name: &str| {
        let (path, mut text) = (session.outside.directory().join(directory).join(name), String::new());
        match std::fs::File::open(path).and_then(|file| file.take(LARGEST_FILE).read_to_string(&mut text)) {
            Ok(_) => Ok(Some(Secret::new(text))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(format!("{name} cannot be read as PEM: {error}")),
        }
    };
    OwnCas::read(read, session.outside.clock().now()).map(Some).map_err(|why| {
        let what = Diagnostic::new(format!("the CAs in {} cannot be used; nothing was changed", directory.display()));
        what.row("why", why).next("fix that, then run the same command again; docs/ca.md says what the directory holds")
    })
}

pub async fn run(session: &Session<'_>, args: CertsRotateArgs) -> Result<u8, Refusal> {
    let own = own_cas(session, args.ca_dir.as_deref())?;
    let env = session.env().await?;
    let name = env.name(session.cluster(args.cluster.as_deref()).as_deref()).await?;
    let again = Suggest::RotateCa
        .of(&name)
        .each("--ca-dir", args.ca_dir.as_deref().map(Path::display))
        .flag_if(args.finish, "--finish")
        .flag_if(args.force, "--force")
        .yes();
    let request = CaRequest { name: name.clone(), own, finish: args.finish, force: args.force };
    let finish = Suggest::RotateCa.of(&name).flag("--finish").yes();
    if !args.yes {
        let rotation = prepare_ca_rotation(&env, &request).await?;
        session.show(&rotation, || plan(&rotation, session.ui.width()))?;
        match rotation.phases.as_slice() {
            [] => {}
            [CaPhase::Wait] => session.next("Nothing was changed. When these have followed:", &finish, None),
            _ => session.next("Nothing was changed. To do this:", &again, None),
        }
        return Ok(exit::DONE);
    }
    let work = |events, stop| apply_ca_rotation(&env, &request, events, stop);
    let (rotation, seconds) = session.run_interruptible((&env, &name, &again), work).await?;
    let waits = rotation.phases.last() == Some(&CaPhase::Wait);
    session.show(&rotation, || {
        let mut page = Page::new(session.ui.width());
        let (verb, text) = match waits {
            true => ("Added", "The old ones are still trusted."),
            false => ("Rotated to", "The old ones are no longer trusted."),
        };
        let text = format!(" generation {} of the CAs in {}. {text}", rotation.generation, in_words(seconds));
        page.flow(0, 2, vec![ink(Ink::Add, verb), text.into()]);
        followers(&mut page, &rotation);
        page
    })?;
    match (waits, rotation.scaled.is_empty()) {
        (true, _) => session.next("Then:", &finish, None),
        (false, true) => session.next("Next:", Suggest::ExportKubeconfig.of(&name), Some("drops the old CA from it")),
        (false, false) => session.next(
            "Next:",
            Suggest::Update.of(&name).yes(),
            Some("then roll the Auto Scaling groups, whose kubelets trust the old CA until then"),
        ),
    }
    Ok(exit::DONE)
}

fn plan(rotation: &CaRotation, width: usize) -> Page {
    let mut page = Page::new(width);
    if rotation.phases.is_empty() {
        page.flow(0, 2, vec![format!("The rotation to generation {} of the CAs is finished.", rotation.generation).into()]);
        return page;
    }
    let begins = if rotation.resumes { "Continues the rotation" } else { "Rotation" };
    page.flow(0, 2, vec![ink(Ink::Strong, format!("{begins} to generation {} of the CAs", rotation.generation))]);
    for (name, until) in &rotation.expires {
        let from = match (rotation.own.contains(name), rotation.resumes) {
            (true, _) => "from --ca-dir, ",
            (false, false) => "generated, ",
            (false, true) => "",
        };
        page.labelled(2, 16, name, vec![format!("{from}expires on {}", until.strftime("%F")).into()]);
    }
    page.flow(0, 2, vec![ink(Ink::Strong, "Phases")]);
    for phase in &rotation.phases {
        let does = match phase {
            CaPhase::Add => "machines trust the old and the new CAs",
            CaPhase::Promote => "the new ones sign tokens and client certificates; the pods of kube-system restart",
            CaPhase::Wait => "other pods and kubeconfigs follow",
            CaPhase::Serve => "servers get certificates of the new CAs",
            CaPhase::Retire => "machines no longer trust the old CAs",
        };
        page.labelled(2, 16, phase.as_str(), vec![does.into()]);
    }
    let cost = match rotation.control_planes {
        1 => "the only API server restarts: the API does not answer meanwhile",
        _ => "the API servers restart one at a time",
    };
    page.flow(
        0,
        2,
        vec![format!("It works on {}. In each phase but the wait, {cost}.", count(rotation.machines, "machine")).into()],
    );
    followers(&mut page, rotation);
    page
}

/// What the user does during the wait.
fn followers(page: &mut Page, rotation: &CaRotation) {
    if !rotation.phases.contains(&CaPhase::Wait) || rotation.phases.contains(&CaPhase::Retire) && rotation.waits_for.is_empty() {
        return;
    }
    let (name, old) = (&rotation.cluster, &rotation.waits_for);
    page.flow(0, 2, vec![ink(Ink::Strong, "These must follow before the rotation is finished")]);
    let mut list = |what: &str, lines: Vec<String>| {
        if !lines.is_empty() {
            page.flow(2, 2, vec![what.into()]);
            lines.into_iter().for_each(|line| page.line(vec![format!("    {line}").into()]));
        }
    };
    list("Every kubeconfig of this cluster, whoever has it:", vec![Suggest::ExportKubeconfig.of(name).to_string()]);
    let is_own = |namespace: &str| {
        !rotation.resumes && rotation.phases.contains(&CaPhase::Add) && ["kube-system", "kube-flannel"].contains(&namespace)
    };
    let restarts = |name: &str| ["deployment/", "daemonset/", "statefulset/"].iter().any(|kind| name.starts_with(kind));
    let (rolled, others): (Vec<_>, Vec<_>) = old.workloads.iter().partition(|(_, name)| restarts(name));
    let rolled = rolled.iter().filter(|(namespace, _)| !is_own(namespace));
    list(
        "Pods, which read the CA when they start:",
        rolled.map(|(at, name)| format!("kubectl -n {at} rollout restart {name}")).collect(),
    );
    list("Pods that have to end or be created again:", others.iter().map(|(at, name)| format!("{name} in {at}")).collect());
    list(
        "Secrets with a token, which have to be created again:",
        old.secrets.iter().map(|(at, name)| format!("{name} in {at}")).collect(),
    );
    let roll = [Suggest::Update, Suggest::RollingUpdate].map(|verb| verb.of(name).yes().to_string());
    list("The machines of Auto Scaling groups:", if rotation.scaled.is_empty() { vec![] } else { roll.into() });
    list("Nodes that joined by themselves, and have to be replaced:", old.nodes.clone());
}
