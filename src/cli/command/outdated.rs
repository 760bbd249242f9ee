//! `outdated`, and the same lookup for the spec of a new cluster.

use std::time::Duration;

use crate::cli::args::OutdatedArgs;
use crate::cli::own_file;
use crate::cli::session::{Refusal, Session, read_edited};
use crate::cli::spec_files::{self, OwnFiles, WithAnyKey};
use crate::cluster::Cluster;
use crate::cluster::policy::support::list_ageing;
use crate::diagnostic::Diagnostic;
use crate::operation::show::outdated::{Freshness, Lookup, look_up_images, look_up_patches};
use crate::report::exit;
use crate::run::Env;
use crate::spec::assign;
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, args: OutdatedArgs) -> Result<u8, Refusal> {
    let (bytes, env, file) = (read_edited(&args.file, &[])?, session.env().await?, args.file.display());
    let cluster =
        spec_files::check(&args.file, &bytes, &WithAnyKey(OwnFiles::new(&session.here()))).map_err(Refusal::Spec)?.cluster;
    let (patches, images) =
        futures::join!(look_up_patches(&env, &cluster, Duration::from_secs(30)), look_up_images(&env, &cluster));
    let has_images = matches!(&images, Ok(Some(newer)) if !newer.is_empty());
    let is_unknown = images.is_err() || patches.iter().any(|lookup| matches!(lookup.result, Freshness::Unknown { .. }));
    let images = match images {
        Ok(Some(newer)) if newer.is_empty() => vec!["those of aliases are the newest".into()],
        Ok(Some(newer)) => newer,
        Ok(None) => vec!["not compared, since the state records no image of an alias".into()],
        Err(error) => vec![format!("newer ones are unknown ({})", Diagnostic::from(&error).what)],
    };
    let ageing = list_ageing(&cluster, env.clock.now());
    session.show(
        &serde_json::json!({"cluster": cluster.name, "patches": patches, "images": images, "warnings": ageing}),
        || {
            let mut page = session.ui.page();
            let lines = patches.iter().map(ToString::to_string).chain(images.iter().map(|text| format!("images: {text}")));
            lines.chain(ageing.iter().map(|text| format!("warning: {text}"))).for_each(|line| page.flow(0, 2, vec![line.into()]));
            page
        },
    )?;
    let edited = take_patches(bytes.clone(), &patches)?;
    if edited != bytes && args.write {
        own_file::replace(&args.file, &String::from_utf8_lossy(&edited))
            .map_err(|error| Diagnostic::new(format!("{file} was not written")).row("why", error.to_string()))?;
        session.say(&format!("{file} has the newer patches now."));
        session.next("Next:", Suggest::Reconcile.unnamed().option("-f", file).flag_if(has_images, "--new-images"), None);
    } else if edited != bytes {
        session.say("--write puts the newer patches into the file.");
    }
    Ok(match args.detailed_exitcode {
        true if edited != bytes || has_images => exit::CHANGES_PENDING,
        true if is_unknown => exit::ERROR,
        _ => exit::DONE,
    })
}

fn take_patches(mut spec: Vec<u8>, patches: &[Lookup]) -> Result<Vec<u8>, Refusal> {
    for lookup in patches.iter().filter(|lookup| matches!(lookup.result, Freshness::Outdated { .. })) {
        spec = lookup.list_edits().and_then(|edits| assign(&spec, &edits)).map_err(Refusal::Usage)?.0;
    }
    Ok(spec)
}

/// A spec from flags gets the newest patch of everything whose version was not typed. Without an answer it keeps the pins.
pub(super) async fn refresh_pins(session: &Session<'_>, env: &Env, cluster: &Cluster, spec: Vec<u8>) -> Result<Vec<u8>, Refusal> {
    let mut patches = look_up_patches(env, cluster, Duration::from_secs(15)).await;
    patches.retain(|lookup| !session.typed.spec_flags.iter().any(|word| word.contains(&lookup.version)));
    for lookup in &patches {
        if let Freshness::Outdated { newest, .. } = &lookup.result {
            session.say(&format!("Newest patch: {} {newest}", lookup.component.as_str()));
        }
    }
    take_patches(spec, &patches)
}
