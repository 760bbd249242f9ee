//! `create ig` and `delete ig`: the stored spec gains or loses an instance group, and the result is planned as `update` would.

use crate::cli::args::{ApplyArgs, CreateArgs, DeleteArgs, SpecFlags};
use crate::cli::command::{change, set};
use crate::cli::session::{Refusal, Session};
use crate::diagnostic::Diagnostic;
use crate::operation::{Registered, UpdateRequest, registered};
use crate::spec::{Assignment, add_group, assign, remove_group};
use crate::suggestion::{Suggest, Suggestion};

pub async fn create(session: &Session<'_>, args: CreateArgs) -> Result<u8, Refusal> {
    let name = args.words.get(1).ok_or_else(|| Refusal::Usage("which instance group? write: create ig GROUP".into()))?;
    let edits = list_edits(&args).map_err(Refusal::Usage)?;
    let env = session.env().await?;
    let stored = registered(&env, session.cluster(None).as_deref(), None).await?;
    let cluster = &stored.cluster;
    let state = env.held(cluster).await?.1.state;
    let is_stored = state.model.group(name).is_some();
    // A run that failed has stored the group. Its repeat continues, perhaps with other flags.
    if is_stored && state.applied_model.as_ref().is_none_or(|applied| applied.group(name).is_some()) {
        let what = format!("{cluster} already has an instance group {name}");
        return Err(Diagnostic::new(what).next(Suggest::EditGroup.of(cluster).operand(name)).into());
    }
    let command = Suggest::CreateGroup.of(cluster).operand(name).with(set::flags(&edits));
    let mut given: Vec<&str> = edits.iter().map(Assignment::first_key).collect();
    // A bastion has no runtime.
    given.extend(edits.iter().any(|edit| edit.to_string() == "role=bastion").then_some("runtime"));
    let without = if is_stored { remove_group(&stored.spec, name).map_err(Refusal::Usage)? } else { stored.spec.clone() };
    let text = add_group(&without, name, &given).map_err(Refusal::Usage)?;
    let edits: Vec<Assignment> = edits.into_iter().map(|edit| edit.in_group(name)).collect();
    session.mean_spec([cluster.as_str()], &set::flags(&edits));
    let (text, _) = assign(&text, &edits).map_err(Refusal::Usage)?;
    update_spec(session, stored, text, args.apply, &command).await
}

/// The flags, as keys of the group.
fn list_edits(args: &CreateArgs) -> Result<Vec<Assignment>, String> {
    let SpecFlags { zones, node_count, node_size, image, dry_run, .. } = args.flags.clone();
    let flags = SpecFlags { zones, node_count, node_size, image, dry_run, ..SpecFlags::default() };
    let files = [&args.file, &args.ca_dir, &args.apply.plan, &args.apply.plan_out];
    if flags != args.flags || files.iter().any(|file| file.is_some()) {
        return Err("`create ig` takes only --role, --zones, --node-count, --node-size, --image and --set KEY=VALUE".into());
    }
    // Several types make an Auto Scaling group of that size, unless --set gives its range.
    let (types, machine_type) = match flags.node_size {
        Some(size) if size.contains(',') => (Some(size), None),
        size => (None, size),
    };
    let has_range = args.set.edits().iter().any(|edit| edit.first_key() == "scale");
    let size = types.as_ref().filter(|_| !has_range).map(|_| flags.node_count.unwrap_or(1).to_string());
    let values = [
        (
            "role",
            args.role
                .as_ref()
                .map(|role| role.to_lowercase().replace("master", "control-plane").replace("controlplane", "control-plane")),
        ),
        ("zones", (!flags.zones.is_empty()).then(|| flags.zones.join(","))),
        ("count", flags.node_count.filter(|_| size.is_none()).map(|count| count.to_string())),
        ("scale.min", size.clone()),
        ("scale.max", size),
        ("machine_types", types),
        ("machine_type", machine_type),
        ("image", flags.image),
    ];
    let of_flags = values.into_iter().filter_map(|(key, value)| Some(Assignment::set(&format!("{key}={}", value?))));
    of_flags.chain(args.set.edits().into_iter().map(Ok)).collect()
}

pub async fn delete(session: &Session<'_>, args: DeleteArgs) -> Result<u8, Refusal> {
    let name = args.words.get(1).ok_or_else(|| Refusal::Usage("which instance group? write: delete ig GROUP".into()))?;
    if args.force || args.purge || args.volumes || args.abandon || args.state_lost {
        return Err(Refusal::Usage("--force, --purge, --volumes, --abandon and --state-lost are not for `delete ig`".into()));
    }
    let env = session.env().await?;
    let stored = registered(&env, session.cluster(None).as_deref(), None).await?;
    // A run that failed has removed the group from the stored spec. Its repeat continues.
    if env.held(&stored.cluster).await?.1.state.applied_model.is_none_or(|applied| applied.group(name).is_none()) {
        set::group(&env, &stored.cluster, name).await?;
    }
    let text = remove_group(&stored.spec, name).map_err(Refusal::Usage)?;
    let command = Suggest::DeleteGroup.of(&stored.cluster).operand(name);
    update_spec(session, stored, text, ApplyArgs { yes: args.yes, ..ApplyArgs::default() }, &command).await
}

async fn update_spec(
    session: &Session<'_>,
    stored: Registered,
    text: Vec<u8>,
    apply: ApplyArgs,
    command: &Suggestion,
) -> Result<u8, Refusal> {
    let Registered { cluster, revision, .. } = stored;
    let spec = session.stored_spec(&cluster, text).await?;
    let get_spec = Suggest::GetSpec.of(&cluster);
    let notice = || {
        session.warn_of_stale_file(&[]);
        session.next("Afterwards, this prints the spec:", &get_spec, None);
    };
    let request = UpdateRequest { name: Some(cluster), spec: Some(spec), edited: Some(revision), ..UpdateRequest::default() };
    change::run_with_notice(session, request, apply, command, &notice).await
}
