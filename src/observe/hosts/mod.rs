//! The survey: every host is asked what it is, before anything is planned. It is for hosts what the listings are for an account.

mod adopted;
mod clones;
mod identity;
mod judge;

use std::collections::BTreeMap;

use futures::StreamExt;

pub(crate) use self::adopted::{check_admission, compare_settings};
pub(super) use self::identity::with_keys;
use self::judge::Asked;
use crate::apply::NodeInputs;
use crate::bootstrap::NodeError;
use crate::bootstrap::facts::HostFacts;
use crate::cluster::{Cluster, Host, InstanceGroup, Quorum};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::inspect::Query;
use crate::observe::account;
use crate::observed::{Observed, SeenHost};
use crate::pki::Pki;
use crate::recorded::{KnownHost, NodePhase, State};
use crate::remedy::Fact;
use crate::run::keys::stored_pki;
use crate::run::outdated::Evidence;
use crate::run::{Env, OperationError};

/// Logins at once: a bastion's sshd drops some from the tenth on (`MaxStartups`).
pub(crate) const AT_ONCE: usize = 8;

#[derive(Default)]
pub(crate) struct HostReport {
    pub observed: Observed,
    /// By slot, of those that answered.
    pub facts: BTreeMap<String, HostFacts>,
    /// What a host of this cluster has as its owner.
    pub identity: String,
    pub errors: Vec<Diagnostic>,
    pub warnings: Vec<String>,
}

impl HostReport {
    /// What the cluster's hosts say about the state that changed it last.
    pub fn evidence(&self) -> Evidence {
        let own = self.facts.values().filter(|said| said.facts.cluster == self.identity);
        Evidence::of_hosts(own.map(|said| said.said("stamp")))
    }
}

/// The cluster's keys. Before it has some, no host is its own: made-up ones say the same.
pub(crate) async fn keys(env: &Env, state: &State) -> Result<Pki, OperationError> {
    let store = env.store(&state.cluster)?;
    match stored_pki(&store).await? {
        Some(pki) => Ok(pki),
        None if state.nodes.values().any(|node| node.phase > NodePhase::Created && node.phase != NodePhase::Leaving) => {
            Err(OperationError::LostKeys { name: state.cluster.clone(), location: store.location() })
        }
        None => Pki::generate(env.clock.now()).map_err(OperationError::Failed),
    }
}

/// The hosts of a spec, by slot.
type Wanted<'a> = BTreeMap<String, (&'a InstanceGroup, &'a Host)>;

type Answers = BTreeMap<String, Result<HostFacts, NodeError>>;

/// Asks the hosts of the state and those of the spec, which it enlists in the state. Without a spec all of them leave. With `rejoin`, a
/// host that was reinstalled counts as two: a dead one that leaves, and a new one.
pub(crate) async fn gather_facts(
    env: &Env,
    spec: Option<&Cluster>,
    rejoin: bool,
    state: &mut State,
) -> Result<HostReport, OperationError> {
    let hosts = spec.iter().flat_map(|spec| spec.hosts());
    let wanted: Wanted<'_> =
        hosts.map(|(group, host)| (Slot::of_host(&group.name, &host.name).to_string(), (group, host))).collect();
    identity::follow_moves(state, &wanted);
    let mut before = state.hosts.clone();
    let members = state
        .served(&state.with_leaving(spec.unwrap_or(&state.model)), state.model.etcd_role())
        .map(|(slot, _, record)| (slot.clone(), record.private_address.clone()))
        .collect();
    let auth = spec.unwrap_or(&state.model).ssh.auth.clone();
    for (slot, (group, host)) in &wanted {
        let host = identity::with_keys(env, host, before.get(slot).map(|known| &known.host), &auth).await;
        state.enlist(slot, KnownHost { host, role: group.role });
    }
    let inputs =
        NodeInputs { cluster: state.with_leaving(spec.unwrap_or(&state.model)), pki: keys(env, state).await?, in_place: true };
    let cluster = &inputs.cluster;
    let owner = crate::recipe::steps::identity(cluster, &inputs.pki).map_err(OperationError::Failed)?;
    let mut survey = HostReport { identity: owner, ..HostReport::default() };
    let answers = ask(env, state, &inputs).await;

    for (slot, said) in answers.iter().filter(|(slot, _)| rejoin && wanted.contains_key(*slot)) {
        let is_fresh = said.as_ref().is_ok_and(|said| said.facts.root && said.facts.cluster.is_empty());
        let has_joined = (NodePhase::Serving..NodePhase::Leaving).contains(&phase(state, slot));
        if let Some(old) = before.get(slot).filter(|_| is_fresh && has_joined).cloned() {
            before.remove(slot);
            state.bury(slot, old);
        }
    }
    for slot in state.hosts.keys().filter(|slot| Slot::is_former(slot)) {
        let dead = spec.map(|_| "it was reset or reinstalled since it joined".to_owned());
        survey.observed.hosts.insert(slot.clone(), SeenHost { dead, ..SeenHost::default() });
    }

    let mut twice = vec![];
    for (slot, answer) in &answers {
        let Some(mut known) = state.hosts.get(slot).cloned() else { continue };
        let (phase, group) = (phase(state, slot), wanted.get(slot).map(|(group, _)| *group));
        if group.is_some() && phase == NodePhase::Leaving {
            let text = format!("host {slot} had begun to leave; this plan resets it, and the next update joins it again");
            survey.warnings.push(text);
        }
        let said = answer.as_ref().ok().filter(|said| said.facts.cluster == survey.identity && phase < NodePhase::Serving);
        let is_it = |(other, known): &(&String, &KnownHost)| {
            *other != slot && !Slot::is_former(other) && said.is_some_and(|said| said.said("node") == known.host.name)
        };
        let member = before.iter().find(is_it).map(|(other, _)| other.clone());
        twice.extend(member.as_ref().map(|_| slot.clone()));
        let is_needed = is_needed(&members, slot, &answers, &survey.identity);
        let asked = Asked { slot, cluster, group: group.filter(|_| phase != NodePhase::Leaving), phase, is_needed, member };
        survey.pin(&asked, &mut known.host, before.get(slot));
        let seen = match answer {
            Err(error) => survey.silent(&asked, &known.host, error.clone()),
            Ok(facts) => {
                let seen = survey.heard(&asked, &mut known.host, facts, before.contains_key(slot))?;
                survey.facts.insert(slot.clone(), facts.clone());
                // Whoever answers can be reset, which leaves the host of another cluster alone.
                SeenHost { dead: seen.dead.filter(|_| spec.is_some()), ..seen }
            }
        };
        state.enlist(slot, known);
        survey.observed.hosts.insert(slot.clone(), seen);
    }
    if spec.is_some() {
        clones::report_conflicts(&mut survey, cluster, state, &twice);
        compare_settings(env, state, &inputs, &mut survey).await;
        check_admission(env, state, &inputs, &mut survey).await;
        survey.warnings.extend(endpoint(env, cluster, state).await);
    }
    survey.observed.instances = account::hosts(state);
    Ok(survey)
}

fn phase(state: &State, slot: &str) -> NodePhase {
    state.nodes.get(slot).map_or(NodePhase::Created, |node| node.phase)
}

pub(crate) async fn ask(env: &Env, state: &State, inputs: &NodeInputs) -> Answers {
    let live = env.reach_hosts(state, inputs);
    let slots: Vec<String> = state.hosts.keys().filter(|slot| !Slot::is_former(slot)).cloned().collect();
    let asked = futures::stream::iter(slots).map(async |slot| {
        let said = live.ask(Query::Host, &slot).await;
        (slot, said.map(|text| HostFacts::parse(&text, env.clock.now().as_duration().as_secs_f64())))
    });
    asked.buffered(AT_ONCE).collect().await
}

/// Whether etcd needs the member on this host: the others that answer are no majority.
/// `members` has their private addresses, by slot.
fn is_needed(members: &BTreeMap<String, Option<String>>, slot: &str, answers: &Answers, owner: &str) -> Fact<bool> {
    let is_healthy = |(member, address): &(&String, &Option<String>)| {
        let said = answers.get(*member).and_then(|said| said.as_ref().ok()).filter(|said| said.facts.cluster == owner);
        *member != slot && said.zip(address.as_ref()).is_some_and(|(said, address)| said.has_address(address))
    };
    let quorum = Quorum { voters: members.len(), healthy: members.iter().filter(is_healthy).count() };
    match members.contains_key(slot) && !quorum.is_kept() {
        true => Fact::Unknown("too few other etcd members respond".into()),
        false => Fact::Known(false),
    }
}

/// A name that leads nowhere yet, with what to enter.
async fn endpoint(env: &Env, cluster: &Cluster, state: &State) -> Option<String> {
    let name = &cluster.api.endpoint.as_ref()?.address;
    let is_unknown = name.parse::<std::net::Ipv4Addr>().is_err() && env.resolver.finds(name).await == Some(false);
    let planes =
        state.hosts.values().filter(|known| known.role.serves_api()).filter_map(|known| known.host.private_address.clone());
    let planes = planes.collect::<Vec<_>>().join(", ");
    is_unknown.then(|| {
        format!("api.endpoint {name} does not resolve here; point it to {planes}, or to a load balancer in front of them")
    })
}
