//! The checks before a plan that need I/O: of the bundle, the environment, DNS delegation and the state store.

use crate::change::{Asg, Change};
use crate::cluster::pod_roles::Issuer;
use crate::cluster::policy::support::warn_of_end_of_life;
use crate::cluster::{Packages, Platform};
use crate::diagnostic::Diagnostic;
use crate::observe::{delegation, domains, scaling};
use crate::observed::Observed;
use crate::operation::show::discover::find_hosted_zone;
use crate::operation::show::launch::oversized_user_data;
use crate::operation::update::request::UpdateRequest;
use crate::operation::update::ssh_access::Obstacle;
use crate::pki::{OwnCas, Pki};
use crate::plan::{Findings, Plan};
use crate::recipe::addons::unbundled;
use crate::recipe::cni::find_unbundled_release;
use crate::recipe::runtime::upstream::find_unbundled_runtime;
use crate::recipe::secrets::{list_unreadable, list_variables};
use crate::recipe::{Bundle, bootstrap_revision};
use crate::recorded::State;
use crate::run::keys::stored_pki;
use crate::run::opened::Opened;
use crate::run::{Env, OperationError};
use crate::store::foreign;
use crate::suggestion::Suggest;

pub(super) async fn gather(
    env: &Env,
    opened: &Opened,
    request: &UpdateRequest,
    state: &State,
    observed: &Observed,
    host_errors: Vec<Diagnostic>,
    mut warnings: Vec<String>,
) -> Result<Findings, OperationError> {
    let cluster = &opened.cluster;
    warnings.extend(opened.given.warnings.clone());
    let staging = request.staging.as_ref();
    let of_file = cluster.with_version(staging.map_or(cluster.kubernetes, |staging| staging.kubernetes), None);
    warnings.extend(warn_of_end_of_life(&of_file, opened.held.is_none(), env.clock.now()));
    let had_zone = state.has_run() && state.applied_model.as_ref().is_none_or(|applied| applied.has_zone());
    if let Some(zone) = observed.hosted_zones.iter().find(|zone| !zone.private).filter(|_| !had_zone) {
        warnings.extend(delegation::warning(env.resolver.as_ref(), zone).await);
    }
    if opened.held.is_none() {
        warnings.extend(warnings_of_the_store(env).await?);
        warnings.extend(crate::cluster::policy::support::warn_of_advisories(cluster));
    }
    if opened.has_predecessor {
        warnings.extend(warn_of_deleted_cluster(opened).await);
    }
    warnings.extend(domains::warn_of_missing_zones(opened.cloud.as_ref(), &cluster.features.external_dns, &state.domains).await?);
    // The issuer of an account stays, so a plan without a change does not ask for it.
    let is_known = state.federation.is_some() && state.applied_model.as_ref() == Some(cluster);
    let token_issuer =
        if cluster.trusts_sts() && !is_known { Some(opened.cloud.token_issuer().await?.unwrap_or_default()) } else { None };
    let (default_key, unasked) =
        if is_known { (None, None) } else { scaling::default_key(opened.cloud.as_ref(), cluster).await? };
    warnings.extend(unasked);
    let keys = if is_known {
        Default::default()
    } else {
        scaling::keys(opened.cloud.as_ref(), cluster, &opened.account, default_key.as_ref()).await?
    };
    Ok(Findings {
        token_issuer,
        profile_roles: scaling::profile_roles(opened.cloud.as_ref(), cluster).await?,
        keys,
        default_key,
        bootstrap_data: bootstrap_revision(cluster),
        checks: vec![],
        node_labels: None,
        installed: Default::default(),
        untagged_members: vec![],
        lost_volumes: None,
        newest_snapshot: None,
        snapshot_verdict: None,
        has_lost_quorum: false,
        lacks_runner_bucket: false,
        runner: None,
        oversized_user_data: vec![],
        host_errors,
        unreadable_bundle: match &cluster.packages {
            Packages::Bundle(directory) => Bundle::version(directory).err().map(|error| error.to_string()),
            Packages::Apt { .. } => None,
        },
        unbundled_runtime: find_unbundled_runtime(cluster),
        variables: list_variables(cluster),
        unset_variables: if staging.is_some_and(|staging| staging.defers_variables) { vec![] } else { list_unreadable(cluster) },
        unbundled_addons: if cluster.features == Default::default() && cluster.addons.is_empty() {
            None
        } else {
            unbundled(cluster)
        },
        unbundled_network: find_unbundled_release(cluster),
        login_error: None,
        state_bucket: env.objects.bucket().map(|bucket| bucket.name),
        lacks_issuer_bucket: lacks_issuer_bucket(opened, observed).await,
        warnings,
    })
}

/// kops finds the zone by itself, so an imported spec often lacks it.
pub(super) async fn suggest_hosted_zone(opened: &Opened) -> Option<String> {
    let cluster = &opened.cluster;
    match cluster.platform {
        Platform::Ec2(_) if !cluster.has_zone() && !cluster.name.ends_with(".k8s.local") => {}
        Platform::Ec2(_) | Platform::Hosts => return None,
    }
    let zone = find_hosted_zone(opened.cloud.as_ref(), &cluster.name, false).await.ok()??;
    Some(format!("the API gets no DNS record, although a hosted zone fits; for one, write dns_zone = \"{zone}\" into [api]"))
}

/// Any other error is left to the call that publishes.
async fn lacks_issuer_bucket(opened: &Opened, observed: &Observed) -> bool {
    let is_published = observed.providers.iter().any(|provider| provider.has_keys);
    let Some(issuer) = opened.cluster.iam.issuer.as_ref().filter(|_| !is_published) else { return false };
    opened.cloud.issuer_document(issuer, Issuer::KEYS).await.is_err_and(|error| error.is_missing_bucket())
}

/// Reads the CAs only for a plan that creates a launch template. Whoever cannot read them cannot apply it either.
pub(super) async fn measure_user_data(
    env: &Env,
    opened: &Opened,
    own: Option<&OwnCas>,
    plan: &Plan,
) -> Result<Vec<Diagnostic>, OperationError> {
    let creates_template = |change: &Change| matches!(change, Change::Asg { edit: Asg::CreateTemplate { .. }, .. });
    if !plan.actions.iter().any(|action| action.changes().any(creates_template)) {
        return Ok(vec![]);
    }
    let pki = match stored_pki(&opened.store).await {
        Ok(Some(stored)) => stored,
        Ok(None) => Pki::with(&own.cloned().unwrap_or_default(), env.clock.now()).map_err(OperationError::Failed)?,
        Err(_) => return Ok(vec![]),
    };
    oversized_user_data(&opened.cluster, &pki)
}

pub(super) fn with(mut findings: Findings, obstacle: Obstacle) -> Findings {
    match obstacle {
        Obstacle::Error(error) => findings.login_error = Some(error),
        Obstacle::Warning(warning) => findings.warnings.push(warning),
    }
    findings
}

/// Whoever has deleted a cluster by mistake expects it back with its data.
async fn warn_of_deleted_cluster(opened: &Opened) -> Option<String> {
    let (name, snapshots) = (&opened.cluster.name, opened.store.snapshot_ids().await.ok()?.len());
    (snapshots > 0).then(|| {
        format!(
            "a deleted cluster {name} has left snapshots of etcd in this store, and this plan creates an empty cluster; \
             `{}` lists them",
            Suggest::EtcdList.of(name)
        )
    })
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
