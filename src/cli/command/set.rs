//! `scale`, and `--set` of other commands: the stored spec is edited, and the result is planned as `update` would.

use crate::cli::args::{ApplyArgs, ScaleArgs};
use crate::cli::command::change;
use crate::cli::session::{Refusal, Session};
use crate::cluster::{Machines, Scaling};
use crate::diagnostic::Diagnostic;
use crate::operation::{Registered, UpdateRequest, registered};
use crate::run::{Env, OperationError};
use crate::spec::{Assignment, assign};
use crate::suggestion::{GROUP_NOUNS, Suggest, Suggestion};

pub async fn scale(session: &Session<'_>, args: ScaleArgs) -> Result<u8, Refusal> {
    let env = session.env().await?;
    // A group may be named `ig`.
    if let Some(word) = args.cluster.clone().filter(|_| GROUP_NOUNS.contains(&args.group.as_str()))
        && group(&env, &word, &args.group).await.is_err()
    {
        let what = format!("the group comes first, without `{}`; write: scale {word} --count {}", args.group, args.count);
        return Err(Refusal::Usage(what));
    }
    let stored = registered(&env, session.cluster(args.cluster.as_deref()).as_deref(), None).await?;
    let cluster = &stored.cluster;
    let command = Suggest::Scale.of(cluster).operand(&args.group).option("--count", args.count);
    let apply = ApplyArgs { yes: args.yes, ..ApplyArgs::default() };
    match group(&env, cluster, &args.group).await? {
        Machines::Instances { .. } => {}
        Machines::AutoScaling { scaling: Scaling { min, max, .. }, .. } => {
            if !(min..=max).contains(&args.count) {
                let (key, name) = (if args.count < min { "min" } else { "max" }, &args.group);
                let next = format!("instance_group.{name}.scale.{key}={}", args.count);
                let next = Suggest::Update.of(cluster).option("--set", next).to_string();
                return Err(Diagnostic::new(format!("instance group {name} has {min} to {max} machines")).next(next).into());
            }
            let request =
                UpdateRequest { name: Some(stored.cluster), capacity: Some((args.group, args.count)), ..Default::default() };
            return change::run(session, request, apply, &command).await;
        }
        Machines::Hosts(_) => {
            let next = format!("add or remove them with:  {}", Suggest::EditGroup.of(cluster).operand(&args.group));
            return Err(Diagnostic::new(format!("instance group {} has hosts, not a count", args.group)).next(next).into());
        }
    }
    let edit = Assignment::set(&format!("count={}", args.count)).map_err(Refusal::Usage)?.in_group(&args.group);
    run(session, stored, &[edit], UpdateRequest::default(), apply, &command).await
}

/// The machines of a group that the stored spec has.
pub(super) async fn group(env: &Env, cluster: &str, name: &str) -> Result<Machines, OperationError> {
    let model = env.held(cluster).await?.1.state.model;
    model.group(name).map(|group| group.machines.clone()).ok_or_else(|| OperationError::UnknownGroup {
        cluster: cluster.to_owned(),
        kind: "instance group",
        name: name.to_owned(),
        known: model.groups.iter().map(|group| group.name.clone()).collect(),
    })
}

/// As they are typed.
pub(super) fn flags(edits: &[Assignment]) -> Vec<String> {
    edits.iter().flat_map(|edit| [edit.flag().to_owned(), edit.to_string()]).collect()
}

pub(super) async fn run(
    session: &Session<'_>,
    stored: Registered,
    edits: &[Assignment],
    request: UpdateRequest,
    args: ApplyArgs,
    command: &Suggestion,
) -> Result<u8, Refusal> {
    session.mean_spec([stored.cluster.as_str()], &flags(edits));
    let (bytes, instructions) = assign(&stored.spec, edits).map_err(Refusal::Usage)?;
    let spec = session.stored_spec(&stored.cluster, bytes).await;
    if spec.is_err() && edits.iter().any(|edit| edit.first_key() == "kubernetes") {
        session.next("An upgrade changes the version:", Suggest::Upgrade.of(&stored.cluster), None);
    }
    let spec = spec?;
    let is_changed = spec.bytes != stored.spec;
    let notice = || {
        if is_changed {
            session.warn_of_stale_file(&instructions);
        }
    };
    let request = UpdateRequest { name: Some(stored.cluster), spec: Some(spec), edited: Some(stored.revision), ..request };
    change::run_with_notice(session, request, args, command, &notice).await
}
