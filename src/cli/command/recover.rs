//! `recover`.

use std::path::Path;

use serde_json::json;

use crate::cli::args::{RecoverArgs, cluster_in};
use crate::cli::session::{Refusal, Session};
use crate::cli::spec_files::OwnFiles;
use crate::cli::text::{Page, count};
use crate::cluster::Platform;
use crate::diagnostic::Diagnostic;
use crate::operation::{Recovery, Sources, apply_recover, earlier_states, prepare_recover, registered_specs, restore_previous};
use crate::report::exit;
use crate::run::{Env, SpecFile, registered_files};
use crate::spec::{self, Problems};
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, args: RecoverArgs) -> Result<u8, Refusal> {
    let given = cluster_in(&args.words).map_err(Refusal::Usage)?;
    let env = session.env().await?;
    if args.previous {
        return previous(session, &env, given, args.yes).await;
    }
    let sources = Sources { trusted: args.trust.clone(), ..sources(session, &env, given, args.file.as_deref()).await? };
    let name = sources.spec.cluster.name.clone();
    let recovery = if args.yes { apply_recover(&env, &sources).await? } else { prepare_recover(&env, &sources).await? };
    session.show(&value(&recovery, args.yes), || page(session, &recovery, args.yes))?;
    match args.yes {
        true => session.next("Next:", Suggest::Update.of(&name), Some("shows what is missing or differs")),
        false => {
            let command = Suggest::Recover
                .of(&name)
                .each("-f", args.file.as_ref().map(|file| file.display()))
                .each("--trust", (!args.trust.is_empty()).then(|| args.trust.join(",")));
            session.next("Nothing was changed. To record this:", command.yes(), None);
        }
    }
    Ok(exit::DONE)
}

async fn previous(session: &Session<'_>, env: &Env, given: Option<&str>, yes: bool) -> Result<u8, Refusal> {
    let name = env.name(session.cluster(given).as_deref()).await?;
    let earlier = match yes {
        true => restore_previous(env, &name).await?,
        false => match earlier_states(env, &name).await?.into_iter().next() {
            Some(earlier) => earlier,
            None => {
                let next = Suggest::Recover.of(&name).to_string();
                return Err(Diagnostic::new(format!("no earlier state of {name} is kept")).row("next", next).into());
            }
        },
    };
    let value = json!({ "cluster": name, "serial": earlier.serial, "written": earlier.written.to_string(), "by": earlier.writer, "restored": yes });
    session.show(&value, || {
        let mut page = session.ui.page();
        let verb = if yes { "was restored" } else { "can be restored" };
        page.flow(0, 2, vec![format!("The state of {name} {verb}: serial {}", earlier.serial).into()]);
        page.labelled(2, 10, "written", vec![earlier.written.strftime("%F %TZ").to_string().into()]);
        page.labelled(2, 10, "by", vec![earlier.writer.clone().into()]);
        page
    })?;
    match yes {
        true => session.next("Next:", Suggest::Update.of(&name), Some("finds newer resources by their tags")),
        false => session.next("Nothing was changed. To restore it:", Suggest::Recover.of(&name).flag("--previous").yes(), None),
    }
    Ok(exit::DONE)
}

/// The spec is that of the file, or the one that the store has registered last.
async fn sources(session: &Session<'_>, env: &Env, given: Option<&str>, file: Option<&Path>) -> Result<Sources, Refusal> {
    let given_file = match file {
        Some(file) => Some(session.next_spec(file).await?),
        None => None,
    };
    let name = match &given_file {
        Some(spec) => session.refuse_other(spec, given).map(|()| spec.cluster.name.clone())?,
        None => env.name(session.cluster(given).as_deref()).await?,
    };
    let registered = registered_specs(env, &name).await?;
    let here = session.here();
    // A state that cannot be read tells nothing.
    let files = OwnFiles::or_registered(&here, &here.folder, registered_files(env, &name).await.unwrap_or_default());
    let spec = match (given_file, registered.first()) {
        (Some(spec), _) => spec,
        (None, Some((_, bytes))) => of_store(env, &name, bytes, &files).map_err(Refusal::Spec)?,
        (None, None) => {
            let next = Suggest::Recover.of(&name).option("-f", "FILE").to_string();
            return Err(Diagnostic::new(format!("the store has no spec of {name}")).row("next", next).into());
        }
    };
    // One that cannot be read here any more is only not used.
    let before = registered.iter().find(|(_, bytes)| *bytes != spec.bytes);
    let before = before.and_then(|(number, bytes)| Some((*number, of_store(env, &name, bytes, &files).ok()?.cluster)));
    Ok(Sources { spec, before, trusted: vec![] })
}

/// What the spec points to is looked up from here: where it was written, the store does not know.
fn of_store(env: &Env, name: &str, bytes: &[u8], files: &OwnFiles<'_>) -> Result<SpecFile, Problems> {
    let file = format!("{}/{name}/spec.toml", env.objects.location());
    let loaded = spec::load(Path::new(&file), bytes, &files.here.folder, files)?;
    Ok(SpecFile { bytes: bytes.to_vec(), cluster: loaded.cluster, file })
}

fn value(recovery: &Recovery, done: bool) -> serde_json::Value {
    let resources = &recovery.state.resources;
    json!({
        "cluster": recovery.cluster,
        "uid": recovery.uid,
        "account": recovery.account.id,
        "state": recovery.location,
        "revision": recovery.state.revision,
        "resources": resources.iter().map(|(resource, record)| (resource.to_string(), record.id.clone())).collect::<std::collections::BTreeMap<_, _>>(),
        "damaged": recovery.damaged,
        "set_aside": recovery.set_aside,
        "unknown_machines": recovery.unknown,
        "left_out": recovery.left_out,
        "corrections": recovery.corrections,
        "next_update": recovery.next_update,
        "keys_from": recovery.keys_from(),
        "recorded": done,
    })
}

fn page(session: &Session<'_>, recovery: &Recovery, done: bool) -> Page {
    let mut page = session.ui.page();
    let kinds = recovery.kinds();
    let found = kinds.iter().map(|(kind, number)| count(*number, kind)).collect::<Vec<_>>().join(", ");
    let title = if done { "The state was rebuilt" } else { "The state can be rebuilt" };
    let (place, is_by_tags) = match recovery.state.model.platform {
        Platform::Ec2(_) => (format!("account {}", recovery.account.id), true),
        Platform::Hosts => ("on hosts".into(), false),
    };
    page.flow(0, 2, vec![format!("{title}: {}  {place}", recovery.cluster).into()]);
    page.labelled(2, 10, "state", vec![recovery.location.clone().into()]);
    page.labelled(2, 10, "uid", vec![recovery.uid.clone().into()]);
    page.labelled(2, 10, "spec", vec![format!("revision {}", recovery.state.revision).into()]);
    page.labelled(2, 10, "found", vec![found.into()]);
    if is_by_tags && !recovery.state.nodes.is_empty() {
        let advice = "anybody can set tags, and these will get the cluster's secrets; check that they are yours";
        page.labelled(2, 10, "instances", vec![advice.into()]);
        for (slot, node) in &recovery.state.nodes {
            page.labelled(2, 10, "", vec![format!("{}  {slot}", node.instance).into()]);
        }
    }
    for (instance, slot) in &recovery.left_out {
        let text =
            format!("{instance} has the tags of {slot}, but has not joined; if it is yours, repeat this with --trust {instance}");
        page.labelled(2, 10, "left out", vec![text.into()]);
    }
    for edit in &recovery.corrections {
        let text = format!("the cluster has {edit}, so the stored spec gets that; write it into your file too");
        page.labelled(2, 10, "differs", vec![text.into()]);
    }
    if let Some(why) = &recovery.damaged {
        page.labelled(2, 10, "replaces", vec![format!("the existing state: {why}").into()]);
    }
    if let Some(place) = &recovery.set_aside {
        page.labelled(2, 10, "kept", vec![place.clone().into()]);
    }
    if let Some(slot) = recovery.keys_from() {
        page.labelled(2, 10, "keys", vec![format!("read from {slot}").into()]);
    }
    if let Some(stamp) = &recovery.stamp
        && !stamp.location.is_empty()
        && format!("{}/{}", stamp.location, recovery.cluster) != recovery.location
    {
        let text =
            format!("{} used the state in {}; if that still exists, name it with --state instead", stamp.by, stamp.location);
        page.labelled(2, 10, "warning", vec![text.into()]);
    }
    for (group, machines) in recovery.larger_groups() {
        let text = format!(
            "instance group {group} has {}, more than this spec; correct the spec, or they are drained and removed",
            count(machines as usize, "machine")
        );
        page.labelled(2, 10, "warning", vec![text.into()]);
    }
    if !recovery.unknown.is_empty() {
        let (machines, version) = (count(recovery.unknown.len(), "machine"), recovery.state.model.kubernetes);
        let text =
            format!("no control-plane node answers; update will check {machines} itself, and Kubernetes {version} is assumed");
        page.labelled(2, 10, "unknown", vec![text.into()]);
    }
    for line in &recovery.next_update {
        page.labelled(2, 10, "warning", vec![format!("the next update {line}").into()]);
    }
    page
}
