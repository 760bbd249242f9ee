//! `import kubeadm`.

use std::path::Path;

use serde_json::{Value, json};

use crate::cli::args::ImportKubeadmArgs;
use crate::cli::session::{Refusal, Session};
use crate::cli::spec_files::{self, OwnFiles};
use crate::cli::ssh_key::Key;
use crate::cluster::Cluster;
use crate::diagnostic::Diagnostic;
use crate::kubeadm::{Options, describe, list_refusals, list_unloadable};
use crate::observe::kubeadm::discover_hosts;
use crate::report::exit;
use crate::run::Here;
use crate::spec::{Code, Draft, Problems, Severity};
use crate::suggestion::Suggest;

/// Errors that are shown without `-v`.
const SHOWN: usize = 10;

pub async fn run(session: &Session<'_>, args: ImportKubeadmArgs) -> Result<u8, Refusal> {
    let Key { public, private } = choose_key(session, &args)?;
    let bundle = session.here().bundle.map(|path| path.display().to_string());
    let options = Options { name: session.cluster(None), public_key: public, private_key: private, bundle };
    let given = load_given_hosts(session, &args, &options)?;
    let cluster = match discover_hosts(&session.env().await?, &given).await {
        Ok(cluster) => cluster,
        Err(errors) => return Ok(complain(session, errors, exit::ERROR)),
    };
    let refusals = list_refusals(&cluster, None);
    if !refusals.is_empty() {
        return Ok(complain(session, refusals, exit::REFUSED));
    }
    let imported = describe(&cluster, &options);
    let refusals = list_unloadable(&imported);
    if !refusals.is_empty() {
        return Ok(complain(session, refusals, exit::REFUSED));
    }
    super::import::show(session, &imported, Suggest::Adopt.unnamed().option("-f", "FILE"))
}

fn complain(session: &Session<'_>, errors: Vec<Diagnostic>, code: u8) -> u8 {
    let hidden = if session.global.verbose == 0 { errors.len().saturating_sub(SHOWN) } else { 0 };
    let shown = errors.len() - hidden;
    errors.into_iter().take(shown).for_each(|error| session.complain(&error.into()));
    if hidden > 0 {
        session.say(&format!("-v lists {hidden} more."));
    }
    session.say("Nothing was changed.");
    code
}

fn choose_key(session: &Session<'_>, args: &ImportKubeadmArgs) -> Result<Key, Refusal> {
    let private = session.here().key.map(|path| path.display().to_string());
    match (args.ssh_public_key.clone(), private) {
        (Some(public), None) => Ok(Key::beside(session, public)),
        (Some(public), private) => Ok(Key { public, private }),
        (None, Some(private)) => Ok(Key::of(&private)),
        (None, None) => Key::for_hosts(session).ok_or_else(|| {
            Refusal::Usage("~/.ssh has no usual key; name one with --ssh-key, or that of your agent with --ssh-public-key".into())
        }),
    }
}

/// The arguments as a spec, so that hosts are checked and reached as in every other command. Its version and roles are placeholders.
fn load_given_hosts(session: &Session<'_>, args: &ImportKubeadmArgs, options: &Options) -> Result<Cluster, Refusal> {
    let describe_group = |(index, typed): (usize, &String)| {
        let (user, rest) = typed.split_once('@').map_or((None, typed.as_str()), |(user, rest)| (Some(user), rest));
        let with_port = rest.split_once(':').and_then(|(address, port)| Some((address, Some(port.parse::<u16>().ok()?))));
        let (address, port) = with_port.unwrap_or((rest, None));
        let name = format!("host-{}", index + 1);
        let host = json!({"name": name, "address": address, "user": user, "port": port, "bastion": args.bastion});
        json!({"name": name, "role": if index == 0 { "control-plane" } else { "node" }, "hosts": [host]})
    };
    let mut draft = Draft::default();
    draft.set("schema", 1);
    draft.set("name", options.name.as_deref().unwrap_or("kubernetes"));
    draft.set("kubernetes", crate::kops::version(None).map(|version| version.to_string()));
    draft.set("network.cni", "none");
    // Ranges for benchmarks, in which no host is.
    draft.set("network.pods", "198.18.0.0/16");
    draft.set("network.services", "198.19.0.0/16");
    draft.set("ssh.public_key", options.public_key.as_str());
    draft.set("ssh.private_key", options.private_key.clone());
    draft.set("instance_group", Value::from_iter(args.hosts.iter().enumerate().map(describe_group)));
    let here = Here { bundle: None, ..session.here() };
    let files = OwnFiles::new(&here);
    spec_files::check(Path::new("arguments"), draft.text().as_bytes(), &files)
        .map(|loaded| loaded.cluster)
        .map_err(explain_arguments)
}

fn explain_arguments(problems: Problems) -> Refusal {
    let errors = problems.list.into_iter().filter(|problem| problem.severity == Severity::Error);
    let messages = errors.map(|problem| match problem.code {
        Code::PublicKey => format!("{}; name it with --ssh-public-key", problem.message),
        _ => problem.message,
    });
    Refusal::Usage(Vec::from_iter(messages).join("; "))
}
