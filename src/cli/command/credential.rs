//! `export credential`: kubectl's credential plugin. kubectl starts it for each command, so a certificate is cached until shortly before it expires.

use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::cli::args::CredentialArgs;
use crate::cli::command::export::holder;
use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session};
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::operation::credential;
use crate::report::exit;
use crate::secret::Secret;
use crate::store::Location;

const API: &str = "client.authentication.k8s.io/v1";
pub(super) const VALIDITY: Duration = Duration::from_secs(3600);

pub async fn run(session: &Session<'_>, args: CredentialArgs) -> Result<u8, Refusal> {
    let (holder, name) = (holder(&args.holder, VALIDITY)?, session.cluster(args.cluster.as_deref()));
    let key = json!([absolute(&session.global.state), name, args.uid, holder.user, holder.group, holder.validity.as_secs()]);
    // A cluster of the same name may have been created again.
    let home = session.outside.home().filter(|_| args.uid.is_some());
    let cache = home.map(|home| home.join(".kube/cache/kubewright").join(sha256(key.to_string())));
    let needed_until = session.outside.clock().now().checked_add(holder.validity / 10).unwrap_or(Timestamp::MAX);
    let text = match cache.as_deref().and_then(|file| cached(file, needed_until)) {
        Some(text) => text,
        None => {
            let issued = credential(&session.env().await?, name.as_deref(), &holder).await?;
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

/// The `exec` entry of a kubeconfig that runs this command.
pub(super) fn entry(
    session: &Session<'_>,
    cluster: &str,
    uid: &str,
    holder: &crate::cli::args::HolderArgs,
) -> Result<Value, Diagnostic> {
    let program =
        std::env::current_exe().map_err(|error| Diagnostic::new(format!("the path of kubewright is unknown: {error}")))?;
    let mut args = Vec::from(["export", "credential", cluster].map(str::to_owned));
    let valid = holder.valid.map(|valid| format!("{}s", valid.as_secs()));
    let state = Some(absolute(&session.global.state));
    for (flag, value) in
        [("state", &state), ("uid", &Some(uid.to_owned())), ("user", &holder.user), ("group", &holder.group), ("valid", &valid)]
    {
        args.extend(value.as_ref().map(|value| format!("--{flag}={value}")));
    }
    let env =
        Vec::from_iter(session.outside.variable("AWS_PROFILE").map(|profile| json!({"name": "AWS_PROFILE", "value": profile})));
    Ok(json!({"apiVersion": API, "command": program.display().to_string(), "args": args, "env": env, "interactiveMode": "Never"}))
}
