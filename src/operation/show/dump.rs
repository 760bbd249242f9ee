//! `dump`: the files of a support archive. Every text is searched for the cluster's secrets before it is handed out.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::StreamExt;
use serde::Serialize;

use crate::apply::with_scaled;
use crate::clean;
use crate::inspect::{DUMP_MARK, Query};
use crate::observe::scaling;
use crate::operation::live::LiveCluster;
use crate::recipe::secrets::list_for_redaction;
use crate::run::{Env, OperationError};
use crate::secret::Secret;
use crate::store::RunRecord;

/// What an archive holds.
#[derive(Debug, Serialize)]
pub struct Dumped {
    pub cluster: String,
    pub machines: Vec<String>,
    /// Machines that did not answer, and why.
    pub silent: Vec<(String, String)>,
}

/// Takes one file: its path in the archive, and its text.
pub type Archive<'a> = &'a mut (dyn FnMut(&str, &str) -> std::io::Result<()> + Send);

/// Files are handed out as machines answer, so that a large cluster is never in memory as a whole.
pub async fn dump(env: &Env, name: &str, archive: Archive<'_>) -> Result<Dumped, OperationError> {
    let live = LiveCluster::open(env, name).await?;
    let secrets = secrets(&live);
    let mut add = |path: &str, text: &str| {
        archive(path, &clean::redacted(text, &secrets))
            .map_err(|error| OperationError::Failed(format!("the archive cannot be written: {error}")))
    };
    add("spec.toml", &String::from_utf8_lossy(&live.store.revision(live.state.revision).await?))?;
    // The models hold the content of the user's files.
    let recorded =
        serde_json::json!({"resources": live.state.resources, "intents": live.state.intents, "last_run": live.state.last_run});
    add("state.json", &format!("{recorded:#}\n"))?;
    add("version.txt", concat!(env!("CARGO_PKG_VERSION"), "\n"))?;
    for file in [RunRecord::FAILED, RunRecord::SUCCEEDED] {
        if let Some(run) = live.store.read_run_record(file).await {
            add(file, &format!("{:#}\n", serde_json::json!(run)))?;
        }
    }
    let cloud = env.cloud_of(&live.state).await?;
    let mut connection = live.connection.clone();
    if live.state.model.scales() {
        with_scaled(Arc::make_mut(&mut connection.fleet), &scaling::instances(cloud.as_ref(), &live.state).await?);
    }
    let (connection, cloud) = (&connection, &cloud);
    let slots: Vec<String> = connection.fleet.machines.keys().cloned().collect();
    let ask = |slot: String| async move {
        let (answer, mut console) = (connection.ask(Query::Dump, &slot).await, None);
        if let Some(machine) = connection.fleet.machines.get(&slot).filter(|machine| machine.host.is_none())
            && answer.is_err()
        {
            let output = cloud.console_output(&machine.instance).await.unwrap_or_else(|error| Some(error.to_string()));
            console = Some(output.unwrap_or_else(|| "EC2 has no console output yet".into()));
        }
        (answer, console, slot)
    };
    let mut answers = futures::stream::iter(slots).map(ask).buffered(env.node_limit.max(1));
    let mut dumped = Dumped { cluster: name.to_owned(), machines: vec![], silent: vec![] };
    while let Some((answer, console, slot)) = answers.next().await {
        match answer {
            Ok(text) => {
                for (file, text) in
                    text.split(&format!("\n{DUMP_MARK}")).skip(1).map(|part| part.split_once('\n').unwrap_or((part, "")))
                {
                    // A machine does not choose where its files go.
                    let file = file.replace(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '-'), "_");
                    add(&format!("{slot}/{:.60}", file.trim_start_matches('.')), text)?;
                }
                dumped.machines.push(slot);
            }
            Err(error) => {
                add(&format!("{slot}/unreachable.txt"), &error.cause)?;
                if let Some(console) = console {
                    add(&format!("{slot}/console.txt"), &console)?;
                }
                dumped.silent.push((slot, error.cause));
            }
        }
    }
    Ok(dumped)
}

/// Each as it is, and in base64, as kubeconfigs and HTTP headers have it.
fn secrets(live: &LiveCluster) -> Vec<Secret> {
    let plain = live.fleet.pki.secrets().into_iter().chain(list_for_redaction(&live.state.model));
    plain.flat_map(|secret| [Secret::new(STANDARD.encode(secret.expose())), secret]).collect()
}
