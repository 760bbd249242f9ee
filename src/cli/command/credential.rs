//! `export credential`: kubectl's credential plugin. kubectl starts it for each command, so a certificate is cached until shortly before it expires.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::cli::args::CredentialArgs;
use crate::cli::command::export::holder;
use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session};
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::operation::{Credential, credential};
use crate::pki::Holder;
use crate::report::exit;
use crate::run::OperationError;
use crate::secret::Secret;
use crate::store::Location;

pub(super) const API: &str = "client.authentication.k8s.io/v1";
pub(super) const VALIDITY: Duration = Duration::from_secs(3600);
/// Pointers of `state move` that are followed.
const MOVES: usize = 8;

pub async fn run(session: &Session<'_>, args: CredentialArgs) -> Result<u8, Refusal> {
    if let Some(cluster) = args.cluster.as_deref().filter(|_| args.iam) {
        return super::login::print_token(session, cluster, args.region.as_deref()).await;
    }
    let (holder, name) = (holder(&args.holder, VALIDITY)?, session.cluster(args.cluster.as_deref()));
    let key =
        json!([absolute(&session.global.state), name, args.uid, args.ca, holder.user, holder.group, holder.validity.as_secs()]);
    // A cluster of the same name may have been created again.
    let home = session.outside.home().filter(|_| args.uid.is_some());
    let cache = home.map(|home| home.join(".kube/cache/kubewright").join(sha256(key.to_string())));
    let needed_until = session.outside.clock().now().checked_add(holder.validity / 10).unwrap_or(Timestamp::MAX);
    let text = match cache.as_deref().and_then(|file| cached(file, needed_until)) {
        Some(text) => text,
        None => {
            let issued = issue(session, name.as_deref(), &holder).await?;
            let status = json!({
                "clientCertificateData": issued.certificate, "clientKeyData": issued.key.expose(),
                "expirationTimestamp": issued.until.strftime("%FT%TZ").to_string(),
            });
            let text = Secret::new(format!("{}\n", json!({"apiVersion": API, "kind": "ExecCredential", "status": status})));
            // A cache that cannot be written only makes kubectl slower.
            cache.and_then(|file| {
                std::fs::DirBuilder::new().recursive(true).mode(0o700).create(file.parent()?).ok()?;
                OutputFile::reserve(&file, 0o600).ok()?.write(text.expose()).ok()
            });
            text
        }
    };
    session.ui.data(text.expose());
    Ok(exit::DONE)
}

/// A kubeconfig names the store of its time, so the plugin follows a state that was moved.
async fn issue(session: &Session<'_>, name: Option<&str>, holder: &Holder) -> Result<Credential, OperationError> {
    let mut issued = credential(&session.env().await?, name, holder).await;
    for _ in 0..MOVES {
        let Err(OperationError::Store(error)) = &issued else { break };
        let Some(location) = error.moved_to().and_then(|to| to.parse::<Location>().ok()) else { break };
        issued = credential(&session.env_at(&location).await?, name, holder).await;
    }
    issued
}

fn cached(file: &Path, needed_until: Timestamp) -> Option<Secret> {
    let text = std::fs::read_to_string(file).ok()?;
    let until: Timestamp =
        serde_json::from_str::<Value>(&text).ok()?.pointer("/status/expirationTimestamp")?.as_str()?.parse().ok()?;
    (until > needed_until).then(|| Secret::new(text))
}

/// kubectl runs in any directory.
fn absolute(state: &Location) -> String {
    match state {
        Location::File(path) => Location::File(std::path::absolute(path).unwrap_or_else(|_| path.clone())).to_string(),
        Location::S3 { .. } => state.to_string(),
    }
}

/// How kubectl finds this program after the next release too. A package manager keeps each version in a directory of its own, and changes
/// a link or the PATH.
fn find_program(session: &Session<'_>) -> std::io::Result<PathBuf> {
    const NAME: &str = "kubewright";
    let program = std::env::current_exe()?.canonicalize()?;
    let is_this = |path: &PathBuf| path.canonicalize().is_ok_and(|target| target == program);
    let directories = session.outside.variable("PATH").unwrap_or_default();
    let on_path = std::env::split_paths(&directories)
        .filter(|directory| directory.is_absolute())
        .map(|directory| directory.join(NAME))
        .find(is_this);
    let typed = std::env::args_os().next().and_then(|typed| std::path::absolute(typed).ok()).filter(is_this);
    Ok(match on_path {
        Some(path) if path.to_string_lossy().contains(env!("CARGO_PKG_VERSION")) => NAME.into(),
        Some(path) => path,
        None => typed.unwrap_or(program),
    })
}

/// The `exec` entry of a kubeconfig that runs this command. It keeps the options and variables of an `earlier` one that are not given again.
pub(super) fn entry(
    session: &Session<'_>,
    cluster: &str,
    uid: &str,
    cas: &[String],
    holder: &crate::cli::args::HolderArgs,
    earlier: Option<&Value>,
) -> Result<Value, Diagnostic> {
    let program =
        find_program(session).map_err(|error| Diagnostic::new(format!("the path of kubewright is unknown: {error}")))?;
    let list_earlier = |field: &str| earlier.and_then(|exec| exec.get(field)?.as_array()).cloned().unwrap_or_default();
    let options = [
        ("--state=", Some(absolute(&session.global.state))),
        ("--uid=", Some(uid.to_owned())),
        ("--ca=", Some(format!("{:.16}", sha256(cas.concat())))),
        ("--user=", holder.user.clone()),
        ("--group=", holder.group.clone()),
        ("--valid=", holder.valid.map(|valid| format!("{}s", valid.as_secs()))),
    ];
    let mut args = Vec::from(["export", "credential", cluster].map(Value::from));
    for (flag, value) in options {
        let kept = list_earlier("args").into_iter().find(|arg| arg.as_str().is_some_and(|arg| arg.starts_with(flag)));
        args.extend(value.map(|value| Value::from(format!("{flag}{value}"))).or(kept));
    }
    let mut env = list_earlier("env");
    if let Some(profile) = session.outside.variable("AWS_PROFILE") {
        env.retain(|variable| variable.get("name").and_then(Value::as_str) != Some("AWS_PROFILE"));
        env.push(json!({"name": "AWS_PROFILE", "value": profile}));
    }
    Ok(json!({"apiVersion": API, "command": program.display().to_string(), "args": args, "env": env, "interactiveMode": "Never"}))
}
