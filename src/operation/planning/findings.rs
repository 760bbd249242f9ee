//! The checks before a plan that need I/O: of the bundle, the environment, DNS delegation and the state store.

use crate::cluster::Packages;
use crate::cluster::policy::support::warn_of_end_of_life;
use crate::diagnostic::Diagnostic;
use crate::observe::{delegation, scaling};
use crate::observed::Observed;
use crate::operation::login::Obstacle;
use crate::plan::Findings;
use crate::recipe::Bundle;
use crate::recipe::addons::unbundled;
use crate::recipe::cni::find_unbundled_release;
use crate::recipe::secrets::unset;
use crate::recorded::State;
use crate::run::opened::Opened;
use crate::run::{Env, OperationError};
use crate::store::foreign;

pub(super) async fn gather(
    env: &Env,
    opened: &Opened,
    state: &State,
    observed: &Observed,
    host_errors: Vec<Diagnostic>,
    mut warnings: Vec<String>,
) -> Result<Findings, OperationError> {
    let cluster = &opened.cluster;
    warnings.extend(opened.given.warnings.clone());
    warnings.extend(warn_of_end_of_life(cluster, opened.held.is_none(), env.clock.now()));
    let had_zone = state.applied > 0 && state.applied_model.as_ref().is_none_or(|applied| applied.has_zone());
    if let Some(zone) = observed.hosted_zones.iter().find(|zone| !zone.private).filter(|_| !had_zone) {
        warnings.extend(delegation::warning(env.resolver.as_ref(), zone).await);
    }
    if opened.held.is_none() {
        warnings.extend(warnings_of_the_store(env).await?);
    }
    // The issuer of an account stays, so a plan without a change does not ask for it.
    let is_known = state.federation.is_some() && state.applied_model.as_ref() == Some(cluster);
    let token_issuer =
        if cluster.scales() && !is_known { Some(opened.cloud.token_issuer().await?.unwrap_or_default()) } else { None };
    let keys = if is_known { Default::default() } else { scaling::keys(opened.cloud.as_ref(), cluster, &opened.account).await? };
    Ok(Findings {
        token_issuer,
        keys,
        host_errors,
        unreadable_bundle: match &cluster.packages {
            Packages::Bundle(directory) => Bundle::version(directory).err().map(|error| error.to_string()),
            Packages::Apt { .. } => None,
        },
        unset_variables: unset(cluster),
        unbundled_addons: if cluster.features == Default::default() && cluster.addons.is_empty() {
            None
        } else {
            unbundled(cluster)
        },
        unbundled_network: find_unbundled_release(cluster),
        login_error: None,
        warnings,
    })
}

pub(super) fn with(mut findings: Findings, obstacle: Obstacle) -> Findings {
    match obstacle {
        Obstacle::Error(error) => findings.login_error = Some(error),
        Obstacle::Warning(warning) => findings.warnings.push(warning),
    }
    findings
}

/// Warnings about a store that a first state goes into.
async fn warnings_of_the_store(env: &Env) -> Result<Vec<String>, OperationError> {
    let location = env.objects.location();
    let mut warnings = vec![];
    if let Some(example) = foreign(env.objects.as_ref()).await? {
        warnings.push(format!(
            "{location} also holds objects that are not kubewright's, for example {example}; they are left alone, but a \
                separate prefix is safer: --state {location}/kubewright"
        ));
    }
    if env.objects.keeps_history().await == Some(false) {
        warnings.push(format!(
            "{location} keeps no versions: a damaged state could not be restored from it; enable versioning (aws s3api \
                put-bucket-versioning)"
        ));
    }
    Ok(warnings)
}
