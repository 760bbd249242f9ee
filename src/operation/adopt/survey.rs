//! All that `adopt` reads and refuses before it changes anything.

use serde_json::Value;

use super::{Adoption, refuse};
use crate::apply::NodeInputs;
use crate::cluster::{Cluster, InstanceGroup, Marks, Taint};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::import::{Kind, Note};
use crate::inspect::Query;
use crate::kubeadm::{
    KubeadmCluster, Options, SILENT_API, compare_with_spec, describe, join_names, list_limits, list_refusals, list_unloadable,
};
use crate::observe::hosts::{HostReport, ask, check_admission, compare_settings};
use crate::observe::kubeadm::read_hosts;
use crate::pki::Pki;
use crate::plan::nodes::migration::list_contradictions;
use crate::plan::refusals::values::warn_of_wrong_values;
use crate::recipe::secrets;
use crate::recipe::steps::identity;
use crate::recorded::{Handover, KnownHost, State};
use crate::run::keys::stored_pki;
use crate::run::{Env, OperationError};
use crate::secret::Secret;
use crate::store::ClusterStore;

pub(super) struct Survey {
    pub state: State,
    pub pki: Pki,
    pub adoption: Adoption,
}

/// `begun` is the state of an adoption that was interrupted.
pub(super) async fn survey_cluster(
    env: &Env,
    store: &ClusterStore,
    cluster: &Cluster,
    begun: Option<&State>,
) -> Result<Survey, OperationError> {
    let stored = stored_pki(store).await?;
    let owner = begun.and(stored.as_ref()).map(|pki| identity(cluster, pki)).transpose().map_err(OperationError::Failed)?;
    let found = read_hosts(env, cluster).await.map_err(OperationError::Refused)?;
    refuse_any(list_refusals(&found, owner.as_deref()))?;
    let imported = describe(&found, &Options::default());
    refuse_any(list_unloadable(&imported))?;
    refuse_any(compare_with_spec(&found, cluster))?;

    let (_, account) = env.account_of(&cluster.platform, cluster.region()).await?;
    let uid = begun.map_or_else(|| env.ids.fresh(), |state| state.uid.clone());
    let mut state = State::new(cluster.clone(), &uid, &account.id, &account.partition);
    record_hosts(&mut state, cluster, &found);

    // A question sends no key, so any will do for it.
    let any = Pki::generate(env.clock.now()).map_err(OperationError::Failed)?;
    let inputs = NodeInputs { cluster: cluster.clone(), pki: any, in_place: true };
    let mut report = check_hosts(env, &mut state, &inputs).await?;
    let pki = read_keys(env, &state, &inputs, &found).await?;
    if stored.is_some_and(|stored| stored.signers.ca_cert != pki.signers.ca_cert) {
        let what = format!("{} holds the keys of another cluster", store.location());
        return Err(refuse(what, "give this cluster another name, or another store with --state"));
    }

    compare_settings(env, &state, &inputs, &mut report).await;
    if found.nodes.is_some() {
        super::health::check_health(env, &state, &inputs, &found, &mut report).await;
        check_admission(env, &state, &inputs, &mut report).await;
    }
    let (seen, mut warnings) = (report.observed.hosts, report.warnings);
    report.errors.extend(seen.iter().flat_map(|(slot, host)| list_contradictions(slot, &host.differences)));
    refuse_any(report.errors)?;

    let is_api_silent = seen.values().any(|host| host.is_api_silent);
    let silent = Vec::from_iter(seen.iter().filter(|(_, host)| host.is_api_silent).map(|(slot, _)| slot));
    if is_api_silent && found.nodes.is_some() {
        warnings
            .push(format!("a kubeconfig on {} does not work; run `certs renew` before the first update", join_names(&silent)));
    }
    warnings
        .extend(found.nodes.is_none().then(|| "the API does not answer, so check yourself that the spec has every Node".into()));
    warnings.extend(warn_of_wrong_values(cluster));
    let unreadable = secrets::list_unreadable(cluster);
    warnings.extend(unreadable.into_iter().map(|(_, why)| format!("the first update needs a secret: {why}")));
    warnings.extend(list_missing(imported.notes));
    warnings
        .extend(list_limits(&found, Some(cluster.network.pods)).into_iter().map(|(subject, text)| format!("{subject}: {text}")));
    let adoption = Adoption {
        cluster: cluster.name.clone(),
        state: store.location(),
        hosts: seen.into_iter().map(|(slot, host)| (slot, host.differences.iter().map(ToString::to_string).collect())).collect(),
        encrypts_secrets: pki.encryption.encrypts(),
        is_api_silent,
        warnings,
        ..Adoption::default()
    };
    Ok(Survey { state, pki, adoption })
}

/// Whoever adopts may not have seen the notes of the import.
fn list_missing(notes: Vec<Note>) -> Option<String> {
    let missing = notes.into_iter().filter(|note| note.kind == Kind::Missing && note.field != SILENT_API);
    let fields = Vec::from_iter(missing.map(|note| note.field));
    (!fields.is_empty())
        .then(|| format!("`import kubeadm` does not carry these over, and says what to do: {}", fields.join(", ")))
}

fn refuse_any(problems: Vec<Diagnostic>) -> Result<(), OperationError> {
    if problems.is_empty() { Ok(()) } else { Err(OperationError::Refused(problems)) }
}

fn record_hosts(state: &mut State, cluster: &Cluster, found: &KubeadmCluster) {
    let nodes = found.machines.iter().find_map(|machine| machine.read.nodes()).unwrap_or_default();
    for (group, host) in cluster.hosts() {
        let slot = Slot::of_host(&group.name, &host.name).to_string();
        let reached = found.machines.iter().find(|machine| machine.host.name == host.name).map_or(host, |machine| &machine.host);
        state.enlist(&slot, KnownHost { host: reached.clone(), role: group.role });
        let marks = read_marks(group, &host.name, &nodes);
        state.nodes.entry(slot).and_modify(|node| node.adopt(cluster, group, marks));
    }
    state.resources.values_mut().for_each(|record| record.complete = true);
    state.applied_model = Some(cluster.clone());
    state.handover = Some(Handover::Adopt);
    state.was_adopted = true;
}

/// The labels and taints of the spec that the Node is known to have. Its others stay the user's.
fn read_marks(group: &InstanceGroup, name: &str, nodes: &[Value]) -> Marks {
    let is_it = |node: &&Value| node.pointer("/metadata/name").is_some_and(|own| own == name);
    let Some(node) = nodes.iter().find(is_it) else { return Marks::default() };
    let has_taint = |wanted: &Taint| {
        let mut taints = node.pointer("/spec/taints").and_then(Value::as_array).into_iter().flatten();
        taints.any(|taint| {
            let parts = ["key", "value", "effect"].map(|field| taint.get(field).and_then(Value::as_str).unwrap_or_default());
            parts == [wanted.key.as_str(), wanted.value.as_str(), wanted.effect.as_str()]
        })
    };
    let mut marks = group.marks_of(name);
    marks
        .labels
        .retain(|key, value| node.pointer("/metadata/labels").and_then(|labels| labels.get(key)).is_some_and(|has| has == value));
    marks.taints.retain(has_taint);
    marks.runs_workloads = group.role.serves_api() && !has_taint(&Taint::control_plane());
    marks
}

/// Refuses what every later update would refuse, and records the private addresses.
async fn check_hosts(env: &Env, state: &mut State, inputs: &NodeInputs) -> Result<HostReport, OperationError> {
    let (mut problems, mut report) = (vec![], HostReport::default());
    for (slot, answer) in ask(env, state, inputs).await {
        let said = answer.map_err(|error| OperationError::Node(Box::new(error)))?;
        let Some(mut known) = state.hosts.get(&slot).cloned() else { continue };
        let mut own = Vec::from_iter(said.blind(&known.host).into_iter().chain(said.containerd()));
        match said.link(&inputs.cluster, &known.host) {
            Ok(link) => known.host.private_address = Some(link.address.clone()),
            Err(what) => own.push(Diagnostic::new(what).next("name one of these as its `private_address`")),
        }
        if known.role.serves_api() && !inputs.cluster.has_apt() && said.said("lacks").contains("crictl") {
            own.push(Diagnostic::new("it has no crictl, which watches restarts").next("install the package cri-tools there"));
        }
        if said.facts.swap > 0 && ["", "none"].contains(&said.facts.container.as_str()) {
            report.warnings.push(format!("host {slot} has swap, which its next rolling update turns off"));
        }
        problems.extend(own.into_iter().map(|problem| Diagnostic { what: format!("host {slot}: {}", problem.what), ..problem }));
        state.enlist(&slot, known);
        report.facts.insert(slot, said);
    }
    refuse_any(problems).map(|()| report)
}

/// Every control-plane node has to have the same keys.
async fn read_keys(env: &Env, state: &State, inputs: &NodeInputs, found: &KubeadmCluster) -> Result<Pki, OperationError> {
    let live = env.reach_hosts(state, inputs);
    let mut first: Option<(&String, Pki)> = None;
    for (slot, known) in state.hosts.iter().filter(|(_, known)| known.role.serves_api()) {
        let machine = found.machines.iter().find(|machine| machine.host.name == known.host.name);
        let encryption = machine.and_then(|machine| machine.read.encryption_path());
        let answer = live.ask(Query::KubeadmKeys(encryption), slot).await;
        let answer = Secret::new(answer.map_err(|error| OperationError::Node(Box::new(error)))?);
        let pki = Pki::adopt(&answer).map_err(|why| {
            refuse(format!("host {slot}: its keys cannot be used: {why}"), "fix that file, then run the same command again")
        })?;
        let (other, expected) = first.get_or_insert_with(|| (slot, pki.clone()));
        if let Some(((name, _), _)) = pki.to_files().iter().zip(&expected.to_files()).find(|(own, theirs)| own != theirs) {
            let what = format!("the hosts {other} and {slot} have different keys: {name}");
            return Err(refuse(what, "give all control-plane nodes the same, then run the same command again"));
        }
    }
    first.map(|(_, pki)| pki).ok_or_else(|| OperationError::Failed("the spec has no control-plane node".into()))
}
