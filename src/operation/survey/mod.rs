//! The survey: every host is asked what it is, before anything is planned. It is for hosts what the listings are for an account.

mod clones;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::StreamExt as _;

use crate::apply::{Addresses, NodeInputs, fleet_of, observe};
use crate::bootstrap::NodeError;
use crate::bootstrap::facts::HostFacts;
use crate::bootstrap::ssh::known_keys;
use crate::cloud::none::NoAccount;
use crate::cluster::{Cluster, Host, InstanceGroup, SshServer};
use crate::desired::Slot;
use crate::inspect::Query;
use crate::observed::{Observed, SeenHost};
use crate::operation::OperationError;
use crate::operation::keys::stored_pki;
use crate::operation::session::Env;
use crate::pki::Pki;
use crate::plan::Problem;
use crate::recipe::steps::identity;
use crate::recorded::{KnownHost, NodePhase, State};

/// Logins at once: a bastion's sshd drops some from the tenth on (`MaxStartups`).
const AT_ONCE: usize = 8;

#[derive(Default)]
pub(super) struct Survey {
    pub observed: Observed,
    /// By slot, of those that answered.
    pub facts: BTreeMap<String, HostFacts>,
    /// What a host of this cluster has as its owner.
    pub identity: String,
    pub errors: Vec<Problem>,
    pub warnings: Vec<String>,
}

/// The cluster's keys. Before it has some, no host is its own: made-up ones say the same.
pub(super) async fn keys(env: &Env, state: &State) -> Result<Pki, OperationError> {
    let store = env.store(&state.cluster)?;
    match stored_pki(&store).await? {
        Some(pki) => Ok(pki),
        None if state.nodes.values().any(|node| node.phase > NodePhase::Created && node.phase != NodePhase::Leaving) => {
            Err(OperationError::LostKeys { name: state.cluster.clone(), location: store.location() })
        }
        None => Pki::generate(env.clock.now()).map_err(OperationError::Failed),
    }
}

/// Asks the hosts of the state and those of the spec, which it enlists in the state. Without a spec all of them leave.
pub(super) async fn survey(env: &Env, spec: Option<&Cluster>, state: &mut State) -> Result<Survey, OperationError> {
    let before = state.hosts.clone();
    let wanted = spec.iter().flat_map(|spec| spec.hosts());
    let wanted: BTreeMap<String, _> =
        wanted.map(|(group, host)| (Slot::of_host(&group.name, &host.name).to_string(), (group, host))).collect();
    let file = env.here.home.as_ref().and_then(|home| std::fs::read(home.join(".ssh/known_hosts")).ok()).unwrap_or_default();
    let file = String::from_utf8_lossy(&file);
    for (slot, (group, host)) in &wanted {
        state.enlist(
            slot,
            KnownHost { host: with_keys(host, before.get(slot).map(|known| &known.host), &file), role: group.role },
        );
    }
    let inputs =
        NodeInputs { cluster: state.with_leaving(spec.unwrap_or(&state.model)), pki: keys(env, state).await?, in_place: true };
    let (cluster, fleet) = (&inputs.cluster, Arc::new(fleet_of(state, &inputs, &Addresses::new())));
    let nodes = env.nodes(Arc::new(NoAccount));
    let asked = futures::stream::iter(state.hosts.clone()).map(async |(slot, known)| {
        let said = nodes.ask(Query::Host, &slot, Arc::clone(&fleet)).await;
        (slot, known, said.map(|text| HostFacts::parse(&text, env.clock.now().as_duration().as_secs_f64())))
    });
    let answers: Vec<_> = asked.buffered(AT_ONCE).collect().await;
    let mut survey = Survey { identity: identity(cluster, &inputs.pki).map_err(OperationError::Failed)?, ..Survey::default() };
    for (slot, mut known, answer) in answers {
        let phase = state.nodes.get(&slot).map_or(NodePhase::Created, |node| node.phase);
        let group = wanted.get(&slot).map(|(group, _)| *group);
        if group.is_some() && phase == NodePhase::Leaving {
            survey
                .warnings
                .push(format!("host {slot} had begun to leave; this plan resets it, and the next update joins it again"));
        }
        let asked = Asked { slot: &slot, cluster, group: group.filter(|_| phase != NodePhase::Leaving), phase };
        survey.pin(&asked, &mut known.host, before.get(&slot));
        let seen = match answer {
            Err(error) => survey.silent(&asked, error),
            Ok(facts) => {
                let seen = survey.heard(&asked, &mut known.host, &facts, before.contains_key(&slot))?;
                survey.facts.insert(slot.clone(), facts);
                // Whoever answers can be reset, which leaves the host of another cluster alone.
                SeenHost { dead: seen.dead.filter(|_| spec.is_some()), ..seen }
            }
        };
        state.enlist(&slot, known);
        survey.observed.hosts.insert(slot, seen);
    }
    if spec.is_some() {
        clones::find(&mut survey, cluster, state);
        survey.warnings.extend(endpoint(env, cluster, state).await);
    }
    survey.observed.instances = observe::hosts(state);
    Ok(survey)
}

/// The key of the spec counts, then the one that was pinned when the host was first seen, then `known_hosts`.
fn with_keys(host: &Host, pinned: Option<&Host>, file: &str) -> Host {
    let fill = |server: &SshServer, pinned: Option<&SshServer>| {
        let known =
            [Some(server), pinned].into_iter().flatten().map(|server| server.host_keys.clone()).find(|keys| !keys.is_empty());
        SshServer { host_keys: known.unwrap_or_else(|| known_keys(file, &server.address, server.port)), ..server.clone() }
    };
    let bastion = host.bastion.as_ref().map(|bastion| {
        fill(
            bastion,
            pinned
                .and_then(|host| host.bastion.as_ref())
                .filter(|old| (&old.address, old.port) == (&bastion.address, bastion.port)),
        )
    });
    Host { ssh: fill(&host.ssh, pinned.map(|host| &host.ssh)), bastion, ..host.clone() }
}

/// A name that leads nowhere yet, with what to enter.
async fn endpoint(env: &Env, cluster: &Cluster, state: &State) -> Option<String> {
    let name = &cluster.api.endpoint.as_ref()?.address;
    let is_unknown = name.parse::<std::net::Ipv4Addr>().is_err() && env.resolver.finds(name).await == Some(false);
    let planes =
        state.hosts.values().filter(|known| known.role.serves_api()).filter_map(|known| known.host.private_address.clone());
    let planes = planes.collect::<Vec<_>>().join(", ");
    is_unknown.then(|| {
        format!("api.endpoint {name} does not resolve here; let it lead to {planes}, or to a load balancer in front of them")
    })
}

struct Asked<'a> {
    slot: &'a str,
    cluster: &'a Cluster,
    /// `None`: it leaves.
    group: Option<&'a InstanceGroup>,
    phase: NodePhase,
}

const REJOIN: &str = "take it out of the spec and apply that, then put it in again";

impl Survey {
    fn refuse(&mut self, asked: &Asked<'_>, what: impl std::fmt::Display, next: impl Into<String>) {
        self.errors.push(Problem { what: format!("host {}: {what}", asked.slot), next: next.into() });
    }

    /// Certificates and etcd are bound to the address with which a host has joined.
    fn pin(&mut self, asked: &Asked<'_>, host: &mut Host, before: Option<&KnownHost>) {
        let Some(was) = before.and_then(|known| known.host.private_address.clone()).filter(|_| asked.phase >= NodePhase::Serving)
        else {
            return;
        };
        if let Some(is) = host.private_address.replace(was.clone()).filter(|is| *is != was) {
            self.refuse(
                asked,
                format!("its private address cannot be changed: {was} -> {is}"),
                format!("set it back; or {REJOIN}"),
            );
        }
    }

    fn silent(&mut self, asked: &Asked<'_>, error: NodeError) -> SeenHost {
        let (stays, has_joined) = (asked.group.is_some(), asked.phase >= NodePhase::Serving);
        match error.line_to_pin() {
            Some(line) => self.refuse(asked, &error.cause, format!("compare that on the machine, and add to the host:  {line}")),
            // A wrong key here must not get a host forgotten without its reset.
            None if error.here => self.refuse(asked, &error.cause, "mend that, then run the same command again"),
            None if stays && has_joined && error.retryable => {
                let slot = asked.slot;
                self.warnings
                    .push(format!("host {slot} is left as it is: {}; bring it back, or take it out of the spec", error.cause));
            }
            None if stays => self.refuse(asked, &error.cause, "correct its `address` or `host_key`, or take it out of the spec"),
            None => {}
        }
        SeenHost { dead: (has_joined || !stays).then_some(error.cause), ..SeenHost::default() }
    }

    fn heard(
        &mut self,
        asked: &Asked<'_>,
        host: &mut Host,
        said: &HostFacts,
        is_known: bool,
    ) -> Result<SeenHost, OperationError> {
        let (facts, cluster) = (&said.facts, asked.cluster);
        let mut seen = SeenHost { system: format!("{}, {}", facts.os_name, facts.arch), ..SeenHost::default() };
        if !facts.root {
            let line = format!("{} ALL=(ALL) NOPASSWD: ALL", host.ssh.user);
            self.refuse(asked, "sudo asks for a password, or is refused", format!("add there, with `sudo visudo`:  {line}"));
            return Ok(seen);
        }
        let (is_ours, has_joined) =
            (facts.cluster == self.identity, (NodePhase::Serving..NodePhase::Leaving).contains(&asked.phase));
        seen.dead = (has_joined && !is_ours).then(|| "it was reset or installed anew since it joined".into());
        let Some(group) = asked.group else { return Ok(seen) };
        match said.link(cluster, host) {
            Ok(link) => host.private_address = Some(link.address.clone()),
            Err(what) if has_joined => self.refuse(asked, what, format!("give it that address again; or {REJOIN}")),
            Err(what) => self.refuse(asked, what, "name one of these as its `private_address`"),
        }
        match &seen.dead {
            Some(what) => self.refuse(asked, what, REJOIN),
            None if has_joined => seen.behind = said.behind(cluster).map_err(OperationError::Failed)?,
            None if is_ours && !is_known && said.has_joined() => {
                let next = format!(
                    "take it out of the spec under its other name; or, if it has left:  {} sudo sh /var/lib/kubewright/reset",
                    host.way()
                );
                self.refuse(asked, "it has joined this cluster before", next);
            }
            None => {
                said.problems(cluster, group, &self.identity)
                    .into_iter()
                    .for_each(|problem| self.refuse(asked, problem.what, problem.fix));
                self.warnings.extend(said.warnings().map(|text| format!("host {}: {text}", asked.slot)));
            }
        }
        Ok(seen)
    }
}
