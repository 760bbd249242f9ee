//! `validate`.

use crate::apply::Event;
use crate::cli::args::{ValidateArgs, cluster_in};
use crate::cli::progress::Progress;
use crate::cli::render::table::Table;
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, count, ink};
use crate::diagnostic::Diagnostic;
use crate::operation::{Validation, validate};
use crate::report::exit;
use crate::run::{CommandKind, Env};
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, args: ValidateArgs) -> Result<u8, Refusal> {
    let name = session.cluster(cluster_in(&args.words).map_err(Refusal::Usage)?);
    let validation = wait_until_valid(session, name.as_deref(), &args).await?;
    session.show_or_export(&validation, || page(&validation))?;
    Ok(conclude(session, &validation, &args))
}

pub(super) async fn wait_until_valid(
    session: &Session<'_>,
    name: Option<&str>,
    args: &ValidateArgs,
) -> Result<Validation, Refusal> {
    let env = Env { kind: CommandKind::Inspect, ..session.env().await? };
    let progress = Progress::begin(&session.ui, session.outside.clock());
    let sink = progress.sink();
    let looked = |validation: &Validation| {
        if let (Some(first), true) = (validation.problems.first(), args.wait.is_some()) {
            sink(Event::Waiting { action: validation.cluster.clone(), what: first.what.clone() });
        }
    };
    let result = validate(&env, name, args.wait, args.network, &looked).await;
    progress.end();
    Ok(result?)
}

/// Prints the warnings and the problems, and returns the exit code.
pub(super) fn conclude(session: &Session<'_>, validation: &Validation, args: &ValidateArgs) -> u8 {
    validation.warnings.iter().for_each(|warning| session.say(&format!("warning: {warning}")));
    let Some((first, others)) = validation.problems.split_first() else {
        session.next("Next:", "kubectl get nodes", Some(&format!("after {}", Suggest::ExportKubeconfig.of_this_cluster())));
        return exit::DONE;
    };
    let is = if validation.is_unknown { "could not be checked" } else { "does not work" };
    let mut diagnostic = Diagnostic::new(format!("{} {is}: {}", validation.cluster, first.what));
    diagnostic.rows = others.iter().map(|problem| ("also".to_owned(), problem.what.clone())).collect();
    let waiting = Suggest::Validate.of(&validation.cluster).flag_if(args.network, "--network").option("--wait", "10m");
    let again = || args.wait.is_none().then(|| waiting.into());
    diagnostic.next = first.next.clone().or_else(again);
    session.complain(&Refusal::Diagnostic(diagnostic));
    exit::ERROR
}

pub(super) fn page(validation: &Validation) -> Page {
    let mut table = Table::new(&["NODE", "INSTANCE", "ROLE", "READY", "VERSION"]);
    for row in &validation.nodes {
        let ready = match row.ready {
            true => "yes",
            false if row.message == crate::operation::NodeRow::UNKNOWN => "unknown",
            false => "no",
        };
        table.row(vec![row.slot.clone(), row.instance.clone(), row.role.as_str().into(), ready.into(), row.version.clone()]);
    }
    let mut page = if validation.nodes.is_empty() { Page::new(usize::MAX) } else { table.page() };
    if validation.is_valid() {
        page.flow(0, 2, vec![ink(Ink::Add, works(validation))]);
        if let Some(ways) = validation.ways {
            page.flow(0, 2, vec![format!("Pods reach each other by address, service and name: {ways} paths tested.").into()]);
        }
        if let Some(first) = validation.certificates.first() {
            let text = format!("Certificates of its control-plane nodes are valid until {}.", first.until.strftime("%F"));
            page.flow(0, 2, vec![text.into()]);
        }
    }
    page
}

/// What was seen to work, and nothing that could not be asked.
fn works(validation: &Validation) -> String {
    let (name, nodes) = (&validation.cluster, count(validation.nodes.len(), "node"));
    if validation.waits_for_network {
        return format!("{name}: {nodes} registered, NotReady until you install a pod network (cni = \"none\").");
    }
    let etcd = validation.vitals.etcd.as_ref().map(|members| format!(", etcd has {}", count(members.len(), "member")));
    let dns = validation.vitals.dns.as_ref().map(|_| ", DNS answers");
    format!("{name} works: {nodes} Ready{}{}.", etcd.unwrap_or_default(), dns.unwrap_or_default())
}
