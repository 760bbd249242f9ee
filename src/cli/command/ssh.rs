//! `ssh`, `logs` and `proxy`: OpenSSH's client, started with what the state knows of a machine.

use std::io::Write;
use std::process::Stdio;

use futures::StreamExt;
use serde::Serialize;
use tempfile::NamedTempFile;
use tokio::process::Command;

use crate::bootstrap::ssh::Client;
use crate::clean;
use crate::cli::args::{LogsArgs, ProxyArgs, SshArgs};
use crate::cli::session::{Refusal, Session};
use crate::cli::text::{Ink, Page, ink};
use crate::cluster::API_PORT;
use crate::diagnostic::Diagnostic;
use crate::operation::{Route, Routes, Wanted, log_command, routes};
use crate::report::exit;
use crate::suggestion::Suggest;

/// Machines that run a command at the same time. A bastion's sshd drops connections beyond ten that are logging in.
const AT_ONCE: usize = 8;
/// The exit code of `ssh` itself.
const UNREACHABLE: u8 = 255;

pub async fn ssh(session: &Session<'_>, args: SshArgs) -> Result<u8, Refusal> {
    let found = find(session, &args.machine).await?;
    run(session, &found, (!args.command.is_empty()).then(|| args.command.join(" ")), args.tty).await
}

pub async fn logs(session: &Session<'_>, args: LogsArgs) -> Result<u8, Refusal> {
    let found = find(session, &args.machine).await?;
    if args.follow && (found.is_group || !session.is_for_people()) {
        return Err(Refusal::Usage("--follow needs one machine, and no --output".into()));
    }
    let unit = args.unit.as_deref().unwrap_or(if found.is_runner { crate::cluster::runner::UNIT } else { "kubelet" });
    run(session, &found, Some(log_command(unit, args.lines, args.follow)?), false).await
}

pub async fn proxy(session: &Session<'_>, args: ProxyArgs) -> Result<u8, Refusal> {
    let found = routes(&session.env().await?, session.cluster(args.cluster.as_deref()).as_deref(), Wanted::Api).await?;
    let port = std::net::TcpListener::bind(("127.0.0.1", args.port)).and_then(|free| free.local_addr()).map_err(|error| {
        let diagnostic =
            Diagnostic::new(format!("port {} of this machine cannot be used", args.port)).row("why", error.to_string());
        diagnostic.next(Suggest::Proxy.of(&found.cluster).option("--port", "0"))
    })?;
    let server = format!("https://{port}");
    let value = serde_json::json!({ "cluster": found.cluster, "server": server, "tls_server_name": found.api_name });
    session.show(&value, || session.ui.page())?;
    let kubectl = format!("kubectl --context {} --server {server} --tls-server-name {} get nodes", found.cluster, found.api_name);
    session.next("In another terminal, after `export kubeconfig`:", &kubectl, None);
    // A rolling update takes one of them away.
    for route in found.machines.iter().filter(|route| route.target.is_ok()) {
        session.say(&format!("The tunnel leads to {}. Ctrl-C closes it.", route.slot));
        let forward = format!("-L{port}:{}:{API_PORT}", route.private_address);
        if attached(session, route, &["-N".into(), "-oExitOnForwardFailure=yes".into(), forward], None).await?
            == exit::INTERRUPTED
        {
            return Ok(exit::DONE);
        }
    }
    Err(Diagnostic::new("no control-plane node carries the tunnel").next(Suggest::Validate.of(&found.cluster)).into())
}

async fn find(session: &Session<'_>, typed: &str) -> Result<Routes, Refusal> {
    Ok(routes(&session.env().await?, session.cluster(None).as_deref(), Wanted::Named(typed)).await?)
}

async fn run(session: &Session<'_>, found: &Routes, command: Option<String>, tty: bool) -> Result<u8, Refusal> {
    let options = Vec::from_iter(tty.then(|| "-t".to_owned()));
    match (found.machines.as_slice(), command) {
        ([], _) => Err(Diagnostic::new("the group has no machine").next(Suggest::GetInstances.of(&found.cluster)).into()),
        ([route], None) => attached(session, route, &options, None).await,
        ([route], Some(command)) if !found.is_group && session.is_for_people() => {
            attached(session, route, &options, Some(&command)).await
        }
        ([first, ..], None) => {
            Err(Refusal::Usage(format!("a group needs a command after --; or name one machine, such as {}", first.slot)))
        }
        (machines, Some(command)) => tokio::select! {
            code = on_each(session, machines, &command) => code,
            () = session.outside.interrupted() => Ok(exit::INTERRUPTED),
        },
    }
}

/// `ssh`, and the file of host keys that must outlive it.
fn client(route: &Route, options: &[String], command: Option<&str>) -> Result<(Command, NamedTempFile), String> {
    let mut file = NamedTempFile::new().map_err(|error| error.to_string())?;
    let client = Client::new(route.target.as_ref().map_err(String::clone)?, file.path(), options)?;
    file.write_all(client.known_hosts.as_bytes()).map_err(|error| error.to_string())?;
    let mut ssh = Command::new("ssh");
    ssh.args(client.arguments).args(command).kill_on_drop(true);
    Ok((ssh, file))
}

fn not_started(error: &std::io::Error) -> String {
    format!("`ssh` cannot be started ({error}); this command needs OpenSSH's client")
}

/// With this process's own streams. Returns the exit code of `ssh`.
async fn attached(session: &Session<'_>, route: &Route, options: &[String], command: Option<&str>) -> Result<u8, Refusal> {
    let failed = |why: String| Refusal::Diagnostic(Diagnostic::new(format!("{} is unreachable", route.slot)).row("why", why));
    let (mut ssh, _known_hosts) = client(route, options, command).map_err(failed)?;
    tokio::select! {
        biased;
        () = session.outside.interrupted() => Ok(exit::INTERRUPTED),
        status = ssh.status() => Ok(code(status.map_err(|error| failed(not_started(&error)))?)),
    }
}

fn code(status: std::process::ExitStatus) -> u8 {
    status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(UNREACHABLE)
}

#[derive(Serialize)]
struct Ran {
    machine: String,
    exit_code: u8,
    output: String,
    errors: String,
}

async fn captured(route: &Route, command: &str) -> Ran {
    let ran = async {
        let (mut ssh, _known_hosts) = client(route, &["-oBatchMode=yes".into()], Some(command))?;
        ssh.stdin(Stdio::null()).output().await.map_err(|error| not_started(&error))
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (exit_code, output, errors) = ran.await.map_or_else(
        |why: String| (UNREACHABLE, String::new(), why),
        |ran| (code(ran.status), text(&ran.stdout), text(&ran.stderr)),
    );
    Ran { machine: route.slot.clone(), exit_code, output, errors }
}

async fn on_each(session: &Session<'_>, machines: &[Route], command: &str) -> Result<u8, Refusal> {
    let runs: Vec<_> = machines.iter().map(|route| captured(route, command)).collect();
    let (mut answers, mut all, mut failed) = (futures::stream::iter(runs).buffered(AT_ONCE), vec![], 0);
    while let Some(ran) = answers.next().await {
        failed += usize::from(ran.exit_code != 0);
        if !session.is_for_people() {
            all.push(ran);
            continue;
        }
        let page = |text: &str| {
            let mut page = Page::new(usize::MAX);
            text.lines()
                .for_each(|line| page.line(vec![ink(Ink::Faint, format!("{}: ", ran.machine)), clean::whole_line(line).into()]));
            page
        };
        session.ui.result(&page(&ran.output));
        session.ui.status(&page(&ran.errors));
        if ran.exit_code != 0 {
            session.ui.status(&page(&format!("exit code {}", ran.exit_code)));
        }
    }
    session.show(&all, || session.ui.page())?;
    Ok(if failed == 0 { exit::DONE } else { exit::NODE_FAILED })
}
