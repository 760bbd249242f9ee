//! The revisions of a spec: who stored them, what they changed, and the text to which a rollback leads.

use std::collections::BTreeSet;
use std::path::Path;

use futures::{StreamExt, TryStreamExt};
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

use crate::cluster::KubernetesVersion;
use crate::diagnostic::Diagnostic;
use crate::recorded::State;
use crate::run::{Env, OperationError, SpecFile};
use crate::spec::{SpecPaths, tree, with_version};
use crate::store::ClusterStore;
use crate::suggestion::Suggest;

/// Revisions that are read at the same time.
const AT_ONCE: usize = 8;
/// Earlier revisions that a file is compared with.
const COMPARED: u32 = 50;

/// One line of `history`. Who and when is unknown of revisions that a released version stored, and after a state was recovered.
#[derive(Debug, Serialize)]
pub struct RevisionRow {
    pub revision: u32,
    /// `applied`, `pending`, or empty.
    pub state: &'static str,
    pub at: Option<Timestamp>,
    pub by: Option<String>,
    pub command: Option<String>,
    /// Keys that differ from the revision before.
    pub changed: Vec<String>,
}

/// The newest revisions, the oldest of them first.
pub async fn history(env: &Env, name: Option<&str>, last: usize) -> Result<Vec<RevisionRow>, OperationError> {
    let (store, held) = env.held(&env.name(name).await?).await?;
    let (state, all) = (held.state, store.revisions().await?);
    let listed = all.len().saturating_sub(last);
    let numbers = all.get(listed.saturating_sub(1)..).unwrap_or_default();
    let reads: Vec<_> = numbers.iter().map(|number| store.revision(*number)).collect();
    let texts: Vec<Vec<u8>> = futures::stream::iter(reads).buffered(AT_ONCE).try_collect().await?;
    let (mut rows, mut before) = (vec![], None);
    for (revision, now) in numbers.iter().copied().zip(texts.iter().map(|bytes| tree(bytes))) {
        let mut changed = vec![];
        if let (Some(before), Some(now)) = (&before, &now) {
            compare("", before, now, &mut changed);
        }
        let origin = state.history.iter().find(|origin| origin.revision == revision);
        rows.push(RevisionRow {
            revision,
            state: match (revision == state.applied, revision == state.revision) {
                (true, _) => "applied",
                (false, true) => "pending",
                (false, false) => "",
            },
            at: origin.map(|origin| origin.at),
            by: origin.map(|origin| origin.by.clone()),
            command: origin.map(|origin| origin.command.clone()),
            changed,
        });
        before = now;
    }
    Ok(rows.split_off(usize::from(listed > 0).min(rows.len())))
}

/// Keys of instance groups begin with the group's name.
fn compare(path: &str, before: &Value, now: &Value, changed: &mut Vec<String>) {
    let table = |value: &Value| match value {
        Value::Object(fields) => Some(fields.clone()),
        Value::Null => Some(Default::default()),
        Value::Array(list) if !list.is_empty() => {
            list.iter().map(|one| Some((one.get("name")?.as_str()?.into(), one.clone()))).collect()
        }
        _ => None,
    };
    let is_entry = [before, now].iter().any(|value| value.get("role").is_some()) && (before.is_null() || now.is_null());
    match (table(before), table(now)) {
        _ if before == now => {}
        (Some(before), Some(now)) if !is_entry => {
            for key in before.keys().chain(now.keys()).collect::<BTreeSet<_>>() {
                let below = if path.is_empty() || path == "instance_group" { key.clone() } else { format!("{path}.{key}") };
                compare(&below, before.get(key).unwrap_or(&Value::Null), now.get(key).unwrap_or(&Value::Null), changed);
            }
        }
        _ => changed.push(path.to_owned()),
    }
}

fn list_changes(before: &Value, now: &Value) -> Vec<String> {
    let mut changed = vec![];
    compare("", before, now, &mut changed);
    changed
}

/// Whether a key, or the instance group that it is in, is among these.
fn covers(changes: &[String], key: &str) -> bool {
    let is_within =
        |inner: &str, outer: &str| inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
    changes.iter().any(|change| is_within(key, change) || is_within(change, key))
}

/// A warning for each revision whose change a file undoes, by giving a key the value that it had before.
pub(crate) async fn describe_undone(store: &ClusterStore, state: &State, spec: &SpecFile) -> Vec<String> {
    let oldest = state.first_revision().max(state.revision.saturating_sub(COMPARED));
    let Some(file) = tree(&spec.bytes).filter(|_| oldest < state.revision) else { return vec![] };
    let reads: Vec<_> = (oldest..=state.revision).rev().map(|number| store.revision(number)).collect();
    let texts: Vec<_> = futures::stream::iter(reads).buffered(AT_ONCE).collect().await;
    // The newest first. A revision that cannot be read costs only the warning.
    let trees: Vec<Value> = texts.into_iter().map_while(|text| tree(&text.ok()?)).collect();
    let mut differences = trees.iter().map(|stored| list_changes(stored, &file));
    let mut undone = differences.next().unwrap_or_default();
    let earlier: Vec<Vec<String>> = differences.collect();
    undone.retain(|key| earlier.iter().any(|differences| !covers(differences, key)));
    let mut warnings = vec![];
    for (revision, (now, before)) in (oldest..=state.revision).rev().zip(trees.iter().zip(trees.iter().skip(1))) {
        let changes = list_changes(before, now);
        let keys: Vec<String> = undone.extract_if(.., |key| covers(&changes, key)).collect();
        if keys.is_empty() {
            continue;
        }
        let what = format!("{} undoes the change of {} in {}", spec.file, keys.join(", "), state.describe_revision(revision));
        warnings.push(format!("{what}; to keep it, start from:  {}", Suggest::GetSpec.of(&state.cluster)));
    }
    warnings
}

/// The revision that brought the registered version of Kubernetes, in words.
pub(crate) async fn find_origin_of_version(store: &ClusterStore, state: &State) -> Option<String> {
    let oldest = state.first_revision().max(state.revision.saturating_sub(COMPARED));
    for number in (oldest..state.revision).rev() {
        if read_version(&store.revision(number).await.ok()?)? != state.model.kubernetes {
            return Some(state.describe_revision(number + 1));
        }
    }
    (oldest == state.first_revision()).then(|| state.describe_revision(oldest))
}

fn read_version(spec: &[u8]) -> Option<KubernetesVersion> {
    tree(spec)?.get("kubernetes")?.as_str()?.parse().ok()
}

/// What a rollback stores as the next revision.
pub struct EarlierSpec {
    pub cluster: String,
    pub revision: u32,
    pub current: u32,
    /// Revisions outlive their cluster, and a new one of the same name continues the numbers.
    pub is_of_deleted_cluster: bool,
    pub spec: Vec<u8>,
    /// The cluster's version, if the revision had another one.
    pub kept_version: Option<KubernetesVersion>,
}

pub async fn earlier_spec(env: &Env, name: Option<&str>, to: Option<u32>) -> Result<EarlierSpec, OperationError> {
    let cluster = env.name(name).await?;
    let (store, held) = env.held(&cluster).await?;
    let (state, current) = (&held.state, held.state.revision);
    let by_rollback = |origin: &crate::recorded::Origin| origin.command.split(' ').any(|word| word == "rollback");
    let revision = match to {
        Some(revision) => revision,
        // An interrupted rollback is continued, not reverted.
        None if state.applied != current && state.history.last().is_some_and(by_rollback) => current,
        None if state.applied_revision().is_some_and(|applied| applied != current) => state.applied,
        None => current.saturating_sub(1),
    };
    let is_of_deleted_cluster = revision < state.first_revision();
    if revision == 0 || (is_of_deleted_cluster && to.is_none()) {
        let refusal = Diagnostic::new(format!("{cluster} has no earlier revision")).next(Suggest::History.of(&cluster));
        return Err(OperationError::Refused(vec![refusal]));
    }
    let (mut spec, version) = (store.revision(revision).await?, state.model.kubernetes);
    let had = read_version(&spec);
    let kept_version = Some(version).filter(|version| had != Some(*version));
    if kept_version.is_some() {
        let has_bundle = SpecPaths::of(&spec).is_some_and(|paths| paths.bundle.is_some());
        let bundle = SpecPaths::of(&store.revision(current).await?).and_then(|paths| paths.bundle).filter(|_| has_bundle);
        let unfit = |why| OperationError::Failed(format!("revision {revision} of the spec cannot be edited: {why}"));
        spec = with_version(&spec, version, bundle.as_deref().map(Path::new)).map_err(unfit)?;
    }
    Ok(EarlierSpec { cluster, revision, current, is_of_deleted_cluster, spec, kept_version })
}
