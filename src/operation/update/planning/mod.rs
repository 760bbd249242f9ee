//! The making of a plan: the account is read, compared with spec and state, and what the plan stands on is kept with it.

mod account;
mod checks;
mod findings;
mod images;

use std::collections::BTreeMap;

use crate::cloud::Calls;
use crate::cluster::{Cluster, Platform};
use crate::diagnostic::Diagnostic;
use crate::digest::sha256;
use crate::observe::hosts::{HostReport, gather_facts};
use crate::observe::{api, scaling};
use crate::observed::{Account, Observed};
use crate::operation::runner;
use crate::operation::state::history;
use crate::operation::update::request::{Premise, UpdateRequest, refuse_overtaken};
use crate::operation::update::saved::settled;
use crate::operation::update::volumes;
use crate::operation::update::{changed, ssh_access};
use crate::plan::aws::images::newer::Images;
use crate::plan::document::{self, Basis, Command, Cost, Document, FORMAT, SpecBasis};
use crate::plan::{Findings, Input, Options, Plan, plan};
use crate::recipe::user_data;
use crate::recorded::{NodePhase, Run, State};
use crate::run::control_plane::has_registered_version;
use crate::run::here::anywhere;
use crate::run::keys::{KEYS, NewCluster, explain_missing_keys, require_pki};
use crate::run::opened::Opened;
use crate::run::{CommandKind, Env, OperationError, SpecFile};
use crate::spec::line_of;
use crate::store::{Held, StoreError};
use crate::suggestion::Suggest;
use account::{Read, read};
pub(in crate::operation) use checks::check_packages;

const WITHOUT_KEYS: &str = "these credentials may not read the cluster's keys, so no machine was asked; files, add-ons, labels of Nodes, \
                            local PVs, PodDisruptionBudgets, removed APIs and Helm charts are not checked";

/// A plan with all that it was made from.
pub struct Prepared {
    pub plan: Plan,
    pub cluster: Cluster,
    pub account: Account,
    pub is_new: bool,
    pub is_without_keys: bool,
    /// The last run, where it did not finish.
    pub interrupted: Option<Run>,
    /// Resources and joined nodes that are recorded.
    pub recorded: (usize, usize),
    /// Calls that making the plan took.
    pub calls: Calls,
    pub seconds: f64,
    /// A dry run adds it, because prices are cached on the operator's machine.
    pub cost: Option<Cost>,
    /// Where the state is.
    pub location: String,
    /// The file differs from the registered revision.
    pub new_revision: bool,
    /// Keys of the spec in which it differs.
    pub changed: Vec<String>,
    /// Names of images that new machines are to get, where aliases stand for others until now.
    pub new_images: Vec<String>,
    /// If an unfinished operation limits the plan, the command that continues that operation.
    pub continuation: Option<String>,
    /// What the plan stands on, but for the account's objects.
    pub(crate) basis: Basis,
    pub(crate) premise: Premise,
    pub(crate) command: Command,
    /// As [`UpdateRequest::force`].
    pub(crate) force: bool,
    /// The plan as every dry run of a new cluster shows it, before it has a uid.
    pub(crate) without_uid: Option<Plan>,
    pub(crate) state: State,
    pub(crate) observed: Observed,
    pub(crate) node_labels: Option<crate::cluster::NodeLabels>,
}

impl Prepared {
    /// The spec that was last applied to its end.
    pub fn applied(&self) -> Option<&Cluster> {
        self.state.applied_model.as_ref()
    }

    /// The last revision that was applied to its end, if this plan leads to another one.
    pub fn revision_before(&self) -> Option<u32> {
        Some(self.state.applied).filter(|applied| ![0, self.plan.revision].contains(applied))
    }

    /// The cluster, and the groups that leave it.
    pub fn with_leaving(&self) -> Cluster {
        self.state.with_leaving(&self.cluster)
    }

    /// Whether the cluster may hold workloads.
    pub fn has_run(&self) -> bool {
        self.state.has_run()
    }

    /// The plan as a document: what is printed as JSON, saved, and compared.
    pub fn document(&self) -> Result<Document, OperationError> {
        let plan = self.without_uid.as_ref().unwrap_or(&self.plan);
        let document = Document {
            cost: self.cost.clone(),
            format: FORMAT,
            checksum: String::new(),
            kubewright: env!("CARGO_PKG_VERSION").to_owned(),
            command: self.command,
            basis: Basis { objects: document::of_objects(&self.observed, &self.cluster.name), ..self.basis.clone() },
            totals: plan.totals(),
            plan: plan.clone(),
            state: self.location.clone(),
        };
        document.sealed().map_err(|error| OperationError::Failed(format!("the plan cannot be written as JSON: {error}")))
    }

    /// The plan's document as text, for a file that `--plan` takes. Fails if the plan cannot be applied.
    pub fn to_save(&self) -> Result<String, OperationError> {
        let document = self.document()?;
        settled(&document)?;
        document.render().map_err(|error| OperationError::Failed(format!("the plan cannot be written as JSON: {error}")))
    }
}

/// What a plan of this request stands on, but for the account's objects.
pub(crate) fn basis(opened: &Opened, request: &UpdateRequest) -> Basis {
    let spec = |spec: &SpecFile| SpecBasis { file: spec.file.clone(), sha256: sha256(&spec.bytes) };
    let [meant, whole] = [&anywhere(&opened.cluster), &opened.cluster].map(document::of_cluster);
    // Plans of released versions hold for whoever has the files at the same places.
    let is_old = request.saved.as_ref().is_some_and(|saved| saved.document.basis.cluster == whole);
    Basis {
        spec: request.spec.as_ref().map(spec),
        cluster: if is_old { whole } else { meant },
        account: opened.account.id.clone(),
        lineage: opened.held.as_ref().map(|held| held.lineage().to_owned()),
        serial: opened.held.as_ref().map_or(0, Held::serial),
        content: opened.held.is_some().then(|| digest_content(&opened.state)),
        objects: Default::default(),
        new_images: request.images == Images::Newest,
    }
}

fn digest_content(state: &State) -> String {
    let (model, applied_model) = (anywhere(&state.model), state.applied_model.as_ref().map(anywhere));
    sha256(serde_json::to_string(&State { model, applied_model, last_run: None, ..state.clone() }).unwrap_or_default())
}

/// Refuses an outdated edit or saved plan for what is known before the account is read, so that not even a lock is left behind.
pub(crate) fn refuse_early(opened: &Opened, request: &UpdateRequest) -> Result<(), OperationError> {
    refuse_overtaken(request.staging.as_ref(), &opened.state)?;
    if let Some(edited) = request.edited.filter(|edited| *edited != opened.state.revision) {
        let what = format!("the stored spec has changed meanwhile, from revision {edited} to {}", opened.state.revision);
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next("run the same command again")]));
    }
    let Some(saved) = &request.saved else { return Ok(()) };
    settled(&saved.document)?;
    saved.refuse(saved.document.basis.state_moved(&basis(opened, request)).into_iter().collect())
}

/// What a plan is made for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    DryRun,
    /// The dry run of `start`: the update that follows once the machines run.
    Start,
    Apply,
    /// A rolling update or an upgrade. It has refusals of its own, and does not join a reinstalled host again.
    Roll,
    /// The dry run of a state that `recover` has not stored yet. It takes the place of the stamped one.
    Recovery,
}

#[allow(clippy::too_many_lines, reason = "it gathers every input of the planner")]
pub(crate) async fn make_plan(
    env: &Env,
    opened: &Opened,
    request: &UpdateRequest,
    state: State,
    purpose: Purpose,
) -> Result<Prepared, OperationError> {
    let begun = env.clock.now();
    let Opened { cloud, cluster, .. } = opened;
    let is_new = opened.held.is_none();
    // Before anything is planned or registered. A recovery brings the keys itself.
    let needs_keys = matches!(purpose, Purpose::DryRun | Purpose::Apply) && NewCluster::of(&state).is_none();
    // `status` reports damaged keys itself, beside the result of a dry run.
    let mut is_without_keys = false;
    if needs_keys && purpose == Purpose::Apply {
        require_pki(&opened.store, &state).await?;
    } else if needs_keys {
        match opened.store.secret(KEYS).await {
            Err(StoreError::Denied { .. }) => is_without_keys = true,
            keys => drop(keys?.ok_or_else(|| explain_missing_keys(&opened.store, &state))?),
        }
    }
    let pinned = state.images.clone();
    let mut state = images::base(request.images, cluster, state);
    let mut early = None;
    let Read { mut observed, catalogue, errors, warnings, newer } = match cluster.platform {
        // Somebody waits for a dry run, so SSH and AWS are asked at the same time.
        Platform::Ec2(_) if purpose == Purpose::DryRun => {
            let asking = async { Ok(Box::pin(api::look_inside(env, &state, None)).await) };
            let (account, inside) = futures::try_join!(read(env, opened, request, &state, purpose), asking)?;
            early = api::runs_as_recorded(&state, &account.observed).then_some(inside);
            account
        }
        Platform::Ec2(_) => read(env, opened, request, &state, purpose).await?,
        Platform::Hosts => {
            let survey = Box::pin(gather_facts(env, Some(cluster), purpose != Purpose::Roll, &mut state)).await?;
            // Also under the lock: a new spec may reach hosts that the state alone does not.
            if let Some(held) = opened.held.as_ref().filter(|_| purpose != Purpose::Recovery) {
                env.refuse_contradicted(held, &survey.evidence()).await?;
            }
            let HostReport { observed, errors, warnings, .. } = survey;
            Read { observed, errors, warnings, catalogue: None, newer: vec![] }
        }
    };
    if purpose == Purpose::Start {
        crate::plan::power::assume_started(&state, &mut observed);
    }
    let limit = opened.limit.as_ref().filter(|limit| limit.holds(&state, &observed));
    // A plan without the keys cannot ask, and lists more rather than less.
    let admits_workers = limit.is_some_and(|limit| limit.is_of_upgrade)
        && (is_without_keys || Box::pin(has_registered_version(env, &state, Some(&observed))).await);
    let limit = if admits_workers && purpose == Purpose::Roll { None } else { limit };
    let user_data = user_data_of(cluster)?;
    let mut findings = findings::gather(env, opened, request, &state, &observed, errors, warnings).await?;
    findings.warnings.extend(newer);
    let is_of_update = purpose != Purpose::Roll && env.kind != CommandKind::Repair;
    findings.runner = Box::pin(runner::gather_findings(env, opened, (&state, &observed), is_of_update)).await?;
    findings.lacks_runner_bucket = is_of_update && findings.state_bucket.is_none();
    if is_without_keys {
        findings.warnings.push(WITHOUT_KEYS.into());
    }
    findings.warnings.extend(opened.state.describe_format_raise(cluster));
    // A run with the lock has printed these already.
    if env.hold.is_none() {
        findings.warnings.extend(env.objects.describe(&cluster.name).warnings);
    }
    // Only in the first dry run: a cluster without a zone needs no access to Route 53.
    if purpose == Purpose::DryRun && opened.held.is_none() {
        findings.warnings.extend(Box::pin(findings::suggest_hosted_zone(opened)).await);
    }
    if purpose != Purpose::Roll && purpose != Purpose::Recovery {
        Box::pin(crate::operation::etcd::recovery::add_findings(env, request, &state, &observed, &mut findings)).await?;
    }
    if purpose != Purpose::Roll {
        let inside = match early {
            Some(inside) => inside,
            None => Box::pin(api::look_inside(env, &state, Some(&observed))).await,
        };
        (findings.node_labels, findings.installed) = (inside.node_labels, inside.installed);
        findings.untagged_members = scaling::find_untagged(cloud.as_ref(), &state, &observed.scaling_groups).await?;
    }

    let spec = request.spec.as_ref();
    if let Some(spec) = spec.filter(|_| opened.new_revision && !request.create && request.edited.is_none()) {
        findings.warnings.extend(history::describe_undone(&opened.store, &opened.state, spec).await);
    }
    let abandon_command = Suggest::Update.of(&cluster.name).each("-f", spec.map(|spec| &spec.file)).flag("--abandon").to_string();
    let locate_key = |key: &str| spec.and_then(|spec| Some(format!("{}:{}", spec.file, line_of(&spec.bytes, key)?)));
    // Whoever applies a saved plan has read it, so it needs no further consent.
    let asks_for_consent = request.saved.is_none();
    let options = Options {
        new_network: request.new_network,
        all_addons: request.all_addons,
        refuse_failed_launches: asks_for_consent && !request.retry && purpose != Purpose::Roll,
        abandon_command: (asks_for_consent && !request.abandon).then_some(&abandon_command),
        capacity: request.capacity.as_ref().map(|(group, count)| (group.as_str(), *count)),
        etcd_source: request.etcd_source.as_ref(),
        left_out: &request.left_out,
        is_stage: request.staging.is_some(),
        admits_workers,
        limit,
        locate_key: Some(&locate_key),
    };
    let input = Input {
        cluster,
        previous: state.applied_model.as_ref(),
        uid: &state.uid,
        revision: opened.revision,
        recorded: &state,
        observed: &observed,
        catalogue: catalogue.as_ref(),
        user_data: &user_data,
        options,
        findings: &findings,
    };
    let first = plan(input);
    if needs_keys && !first.is_empty() {
        crate::run::control_plane::refuse_unknown_keys(env, &state).await?;
    }
    let leaving = if purpose == Purpose::Roll { Default::default() } else { volumes::leaving_by(&first, &state, &observed) };
    let losses = Box::pin(volumes::find_losses(env, &state, &observed, &leaving)).await;
    let mut findings = losses.added_to(&findings);
    // A saved plan was checked when it was made.
    if matches!(purpose, Purpose::DryRun | Purpose::Apply) && request.saved.is_none() {
        findings.checks = Box::pin(checks::run_all(env, opened, &first, catalogue.as_ref(), request.force)).await;
    }
    let input = Input { findings: &findings, ..input };
    let first = if losses.is_empty() && findings.checks.is_empty() { first } else { plan(input) };
    // Keys are read only for a plan that needs a login, so an obstacle means planning again.
    let obstacle = if purpose == Purpose::Roll || is_without_keys {
        None
    } else {
        ssh_access::check(env, opened, &first, purpose == Purpose::Apply).await
    };
    let without_uid = (is_new && request.saved.is_some() && state.uid != NO_UID).then(|| plan(Input { uid: NO_UID, ..input }));
    let oversized_user_data = findings::measure_user_data(env, opened, request.own_cas.as_ref(), &first).await?;
    let plan = match obstacle {
        _ if !oversized_user_data.is_empty() => {
            plan(Input { findings: &Findings { oversized_user_data, ..findings.clone() }, ..input })
        }
        Some(obstacle) => plan(Input { findings: &findings::with(findings.clone(), obstacle), ..input }),
        None => first,
    };
    let mut defects = plan.check();
    for id in &plan.added_too_late {
        let defect = format!("`{id}` was added after an action that waits for it");
        tracing::debug!("{defect}");
        defects.extend(env.refuses_lost_dependencies.then_some(defect));
    }
    // A refused plan may refer to what its errors say is missing.
    if let Some(defect) = defects.first()
        && plan.errors.is_empty()
    {
        return Err(OperationError::Failed(format!("the planner produced an invalid plan, nothing was changed: {defect}")));
    }
    let new_images = images::moved(&pinned, &plan.images);
    let prepared = Prepared {
        cost: None,
        is_without_keys,
        plan,
        basis: basis(opened, request),
        premise: Premise::of(&opened.state),
        force: request.force,
        command: if request.create { Command::Create } else { Command::Update },
        without_uid,
        cluster: cluster.clone(),
        account: opened.account.clone(),
        is_new,
        recorded: (state.resources.len(), state.nodes.values().filter(|node| node.phase == NodePhase::Joined).count()),
        interrupted: state.last_run.clone().filter(|run| !run.finished),
        calls: cloud.calls(),
        seconds: env.clock.now().duration_since(begun).as_secs_f64(),
        location: opened.store.location(),
        new_revision: opened.new_revision,
        changed: changed::keys(&state.model, cluster).into_iter().chain(opened.given.retyped.clone()).collect(),
        new_images,
        node_labels: findings.node_labels,
        continuation: limit.map(|limit| limit.refusal.advice().to_owned()),
        state,
        observed,
    };
    match &request.saved {
        // It was made again, and must be the same.
        Some(saved) => saved.refuse(saved.document.moved(&prepared.document()?)).map(|()| prepared),
        None => Ok(prepared),
    }
}

pub(crate) fn user_data_of(cluster: &Cluster) -> Result<BTreeMap<String, String>, OperationError> {
    cluster
        .groups
        .iter()
        .map(|group| {
            let text = user_data(cluster, group).map_err(|error| OperationError::Failed(error.to_string()))?;
            Ok((group.name.clone(), text))
        })
        .collect()
}

pub(crate) const NO_UID: &str = "00000000000000000000000000000000";
