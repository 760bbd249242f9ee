//! `upgrade`.

use crate::cli::args::{UpgradeArgs, cluster_in};
use crate::cli::command::rolling::{ended, planned};
use crate::cli::render::{outcome, upgrade};
use crate::cli::session::{Refusal, Session};
use crate::cluster::KubernetesVersion;
use crate::cluster::policy::newest;
use crate::diagnostic::Diagnostic;
use crate::operation::{TrialRequest, UpgradeRequest, apply_upgrade, prepare_upgrade};
use crate::report::exit;
use crate::run::Env;
use crate::suggestion::{Suggest, Suggestion};

pub async fn run(session: &Session<'_>, args: UpgradeArgs) -> Result<u8, Refusal> {
    let given = cluster_in(&args.words).map_err(Refusal::Usage)?;
    if args.to.is_none() && !args.finish && !args.abort {
        return list_versions(session, given).await;
    }
    let all: Vec<&KubernetesVersion> = args.via.iter().chain(&args.to).collect();
    let clashes =
        |via: &&KubernetesVersion| all.iter().any(|other| (other.major, other.minor) == (via.major, via.minor) && other != via);
    if let Some(via) = all.iter().copied().find(clashes) {
        return Err(Refusal::Usage(format!("--via and --to name more than one version of 1.{}: keep only one", via.minor)));
    }
    let mut env = session.env().await?;
    if env.here.insists {
        // They are of versions to come.
        (env.here.bundle, env.here.insists) = (None, false);
    }
    let name = env.name(session.cluster(given).as_deref()).await?;
    let UpgradeArgs { to, via, trial, finish, abort, force, yes, detailed_exitcode, .. } = args;
    let bundles = &session.global.own.bundles;
    let command = Suggest::Upgrade
        .of(&name)
        .each("--to", to)
        .flag_if(trial, "--trial")
        .flag_if(finish, "--finish")
        .flag_if(abort, "--abort")
        .each("--via", &via)
        .each("--bundle", bundles.iter().map(|bundle| bundle.display()))
        .flag_if(force, "--force");
    let command = session.with_write(command);
    let absolute = |path: &std::path::PathBuf| {
        let failed = |error: std::io::Error| Diagnostic::new(format!("{}: {error}", path.display()));
        std::path::absolute(path).map_err(failed)
    };
    let bundles = bundles.iter().map(absolute).collect::<Result<_, _>>()?;
    let to = match to {
        Some(to) if !trial => to,
        None if finish => find_trial_version(&env, &name).await?,
        _ => {
            let request = to.map_or(TrialRequest::Abort, |to| TrialRequest::Start { to, bundles });
            return match yes {
                true => super::trial::apply(session, &env, &name, &request, &command).await,
                false => super::trial::dry_run(session, &env, &name, &request, &command, detailed_exitcode).await,
            };
        }
    };
    let request =
        UpgradeRequest { name: Some(name), to, via, bundles, force, replaced: Default::default(), until: None, staging: None };
    match yes {
        true => apply(session, &env, &request, &command).await,
        false => dry_run(session, &env, &request, &command, detailed_exitcode).await,
    }
}

/// Without a trial it is the spec's version, so that `--finish` can be repeated.
async fn find_trial_version(env: &Env, name: &str) -> Result<KubernetesVersion, Refusal> {
    let state = env.held(name).await?.1.state;
    Ok(state.open_trial().map_or(state.model.kubernetes, |trial| trial.kubernetes))
}

/// The newest patch of the cluster's minor and of each later one.
async fn list_versions(session: &Session<'_>, given: Option<&str>) -> Result<u8, Refusal> {
    let env = session.env().await?;
    let state = env.held(&env.name(session.cluster(given).as_deref()).await?).await?.1.state;
    let current = state.applied_model.as_ref().unwrap_or(&state.model).kubernetes;
    let newer: Vec<KubernetesVersion> = (current.minor..).map_while(newest).filter(|version| *version > current).collect();
    let names = Vec::from_iter(newer.iter().map(ToString::to_string));
    let value = serde_json::json!({ "cluster": state.cluster, "kubernetes": current.to_string(), "available": names });
    session.show(&value, || {
        let mut page = session.ui.page();
        let rest = if names.is_empty() { "no newer version".into() } else { names.join(", ") };
        page.flow(0, 2, vec![format!("{} runs Kubernetes {current}. This kubewright knows {rest}.", state.cluster).into()]);
        page
    })?;
    if state.open_trial().is_some() {
        session.next("Next:", Suggest::Status.of(&state.cluster), Some("shows the trial that is in progress"));
    } else if let Some(first) = newer.first() {
        session.next("Next:", Suggest::Upgrade.of(&state.cluster).option("--to", first), Some("shows the plan"));
    }
    Ok(exit::DONE)
}

async fn dry_run(
    session: &Session<'_>,
    env: &Env,
    request: &UpgradeRequest,
    command: &Suggestion,
    detailed: bool,
) -> Result<u8, Refusal> {
    let prepared = prepare_upgrade(env, request).await?;
    let whole = session.is_verbose();
    session.show(&upgrade::json(&prepared), || upgrade::page(&prepared, session.ui.width(), whole))?;
    let (blocked, nothing) = (prepared.hops.iter().find_map(|hop| hop.end.stop()), prepared.hops.is_empty());
    Ok(planned(session, &prepared.cluster, blocked, nothing, ("To upgrade", command), detailed))
}

async fn apply(session: &Session<'_>, env: &Env, request: &UpgradeRequest, command: &Suggestion) -> Result<u8, Refusal> {
    let again = command.clone().yes();
    let work = |events, stop| apply_upgrade(env, request, events, stop);
    let report = session.run_interruptible((env, request.name.as_deref().unwrap_or_default(), &again), work).await?;
    let width = session.ui.width();
    let failures = outcome::failures(&report.outcome, width);
    if !failures.is_empty() {
        session.ui.status(&failures);
    }
    session.show(&upgrade::done_json(&report), || upgrade::done(&report, width))?;
    Ok(ended(session, &report.cluster, &report.end, &report.outcome, &again, ""))
}
