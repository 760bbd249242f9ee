//! Operations that change nothing.

use std::time::Duration;

use jiff::Timestamp;

use crate::apply::{Addresses, NodeInputs, addresses, fleet_of};
use crate::cluster::scaling::name_capacity_type;
use crate::cluster::{API_PORT, Cluster, Platform, Role};
use crate::desired::dns::names as names_of;
use crate::desired::{ResourceId, balancer, tags};
use crate::observe::{account, scaling};
use crate::pki::{self, Holder, Pki};
use crate::recorded::{NodePhase, State};
use crate::run::keys::{require_pki, stored_pki};
use crate::run::{Env, OperationError};
use crate::secret::Secret;
use crate::store::clusters as names;

/// Life of an exported client certificate. Short, because a certificate cannot be taken back; exporting again costs nothing.
pub const ADMIN_VALIDITY: Duration = Duration::from_secs(7 * 24 * 3600);

/// One line of `get clusters`.
#[derive(Clone, Debug, serde::Serialize)]
pub struct ClusterSummary {
    pub name: String,
    pub region: String,
    pub kubernetes: String,
    pub control_planes: u32,
    pub nodes: u32,
    pub revision: u32,
    /// `applied`, `not applied`, `interrupted`, `stopped`, `moved`, `unreadable`.
    pub state: String,
    /// `user@host` of the run that holds the lock.
    pub locked_by: Option<String>,
}

pub async fn clusters(env: &Env) -> Result<Vec<ClusterSummary>, OperationError> {
    let mut out = vec![];
    for name in names(env.objects.as_ref()).await? {
        let store = env.store(&name)?;
        // The policy of one cluster does not read the others.
        let Ok(lock) = store.lock_status().await else {
            out.push(unreadable(name, "unreadable", None));
            continue;
        };
        let locked_by = lock.map(|lock| lock.by);
        let row = match store.load().await {
            Ok(Some(held)) => summary(&held.state, locked_by),
            Ok(None) => unreadable(name, "not applied", locked_by),
            Err(error) if error.moved_to().is_some() => unreadable(name, "moved", locked_by),
            Err(error) if error.is_copy() => unreadable(name, "copy", locked_by),
            Err(_) => unreadable(name, "unreadable", locked_by),
        };
        out.push(row);
    }
    Ok(out)
}

fn unreadable(name: String, state: &str, locked_by: Option<String>) -> ClusterSummary {
    ClusterSummary {
        name,
        region: String::new(),
        kubernetes: String::new(),
        control_planes: 0,
        nodes: 0,
        revision: 0,
        state: state.into(),
        locked_by,
    }
}

fn summary(state: &State, locked_by: Option<String>) -> ClusterSummary {
    let count = |role| state.model.groups_of(role).map(|group| group.least()).sum();
    let interrupted = state.last_run.as_ref().is_some_and(|run| !run.finished);
    ClusterSummary {
        name: state.cluster.clone(),
        region: state.region.clone(),
        kubernetes: state.model.kubernetes.to_string(),
        control_planes: count(Role::ControlPlane),
        nodes: count(Role::Node),
        revision: state.revision,
        state: match (interrupted, state.applied == state.revision) {
            _ if state.stopped.is_some() => "stopped",
            (true, _) => "interrupted",
            (false, true) => "applied",
            (false, false) => "not applied",
        }
        .into(),
        locked_by,
    }
}

/// One line of `get instances`.
#[derive(Clone, Debug, serde::Serialize)]
pub struct InstanceRow {
    pub slot: String,
    pub group: String,
    pub role: String,
    pub id: String,
    /// As EC2 says it; empty for a host.
    pub state: String,
    /// `created`, `prepared`, `joined`, `drained`; empty for a bastion.
    pub node: String,
    pub zone: String,
    pub machine_type: String,
    pub image: String,
    pub private_address: String,
    pub public_address: String,
    pub launched: String,
    /// `spot` or `on-demand`; empty for a host.
    pub capacity_type: String,
}

/// Live instances of a cluster, with what is recorded of their nodes; one listing.
pub async fn instances(env: &Env, name: Option<&str>) -> Result<Vec<InstanceRow>, OperationError> {
    let name = env.name(name).await?;
    let (_, held) = env.held(&name).await?;
    let state = held.state;
    let cloud = env.cloud_of(&state).await?;
    let cloud = cloud.as_ref();
    let (own, scaled, groups) =
        futures::try_join!(account::machines(cloud, &state), scaling::instances(cloud, &state), scaling::groups(cloud, &state))?;
    let members = groups.iter().flat_map(|group| &group.members);
    let phases: std::collections::BTreeMap<&str, &str> = members.map(|member| (member.id.as_str(), member.phase())).collect();
    let mut rows: Vec<InstanceRow> = own
        .into_iter()
        .chain(scaled)
        .filter(crate::observed::Instance::is_live)
        .map(|instance| {
            let resource = instance.tags.get(tags::RESOURCE).and_then(|text| text.parse().ok());
            let slot = match resource {
                Some(ResourceId::Instance(slot)) => slot,
                _ if instance.tags.contains_key(tags::SCALED_IN) => instance.id.clone(),
                _ => "?".into(),
            };
            let tag = |key: &str| instance.tags.get(key).cloned().unwrap_or_default();
            let node = state.nodes.get(&slot).filter(|node| node.instance == instance.id);
            InstanceRow {
                group: tag(tags::GROUP),
                role: tag("kubewright.io/role"),
                node: match (tag("kubewright.io/role").as_str(), node.map(|node| node.phase)) {
                    ("bastion" | "runner", _) => "",
                    (_, None) => phases.get(instance.id.as_str()).copied().unwrap_or_default(),
                    (_, Some(NodePhase::Created)) => "created",
                    (_, Some(NodePhase::Prepared)) => "prepared",
                    (_, Some(NodePhase::Serving)) => "serving",
                    (_, Some(NodePhase::Joined)) => "joined",
                    (_, Some(NodePhase::Drained)) => "drained",
                    (_, Some(NodePhase::Leaving)) => "leaving",
                }
                .into(),
                slot,
                id: instance.id,
                state: match state.model.platform {
                    Platform::Ec2(_) => instance.state.to_string(),
                    Platform::Hosts => String::new(),
                },
                capacity_type: match state.model.platform {
                    Platform::Ec2(_) => name_capacity_type(instance.spot).into(),
                    Platform::Hosts => String::new(),
                },
                zone: instance.zone,
                machine_type: instance.machine_type,
                image: instance.image,
                private_address: instance.private_address.unwrap_or_default(),
                public_address: instance.public_address.unwrap_or_default(),
                launched: instance.launched.unwrap_or_default(),
            }
        })
        .collect();
    rows.sort_by(|a, b| (&a.role, &a.slot, &a.id).cmp(&(&b.role, &b.slot, &b.id)));
    Ok(rows)
}

/// By instance group, how many machines its Auto Scaling group has and wants. The account is asked only if there is one.
pub async fn capacities(env: &Env, state: &crate::recorded::State) -> Result<Vec<(String, usize, u32)>, OperationError> {
    if !state.model.scales() {
        return Ok(vec![]);
    }
    let groups = scaling::groups(env.cloud_of(state).await?.as_ref(), state).await?;
    Ok(groups.iter().map(|group| (group.instance_group().to_owned(), group.serving() as usize, group.desired)).collect())
}

/// The spec of a cluster, byte for byte.
pub struct Registered {
    pub cluster: String,
    pub revision: u32,
    pub spec: Vec<u8>,
}

/// The revision that the state names, or another one.
pub async fn registered(env: &Env, name: Option<&str>, revision: Option<u32>) -> Result<Registered, OperationError> {
    let cluster = env.name(name).await?;
    let (store, held) = env.held(&cluster).await?;
    let revision = revision.unwrap_or(held.state.revision);
    let spec = if revision == held.state.revision {
        store.current_revision(&held.state).await?
    } else {
        store.revision(revision).await?
    };
    Ok(Registered { spec, cluster, revision })
}

/// A way into a cluster.
pub struct Access {
    pub cluster: String,
    pub uid: String,
    pub kubeconfig: Secret,
    /// The CA that signs for clients, those that are trusted, and the first one.
    pub cas: Vec<String>,
    /// The last moment at which its certificate is valid.
    pub until: Timestamp,
    /// The control plane that it leads to, slot and address, where the API's name cannot be found from here.
    pub instead: Option<(String, String)>,
    pub model: Box<Cluster>,
}

impl Access {
    /// Stands in the place of a slot.
    pub const LOAD_BALANCER: &str = "the load balancer";
}

/// A kubeconfig with a fresh client certificate, made from the store's keys alone.
pub async fn kubeconfig(env: &Env, name: Option<&str>, holder: &Holder) -> Result<Access, OperationError> {
    let name = env.name(name).await?;
    let (store, held) = env.held(&name).await?;
    let keys = require_pki(&store, &held.state).await?;
    let model = &held.state.model;
    let Server { api, port, instead } = find_server(env, &held.state, &keys).await?;
    let server = pki::Server { name: &api, port, address: instead.as_ref().map(|(_, address)| address.as_str()) };
    let now = env.clock.now();
    let until = valid_until(&keys, now, holder)?;
    let kubeconfig = pki::kubeconfig(&keys, &server, &name, now, holder).map_err(unsigned)?;
    let cas = cas_of(&keys);
    Ok(Access { cas, uid: held.state.uid.clone(), model: Box::new(model.clone()), cluster: name, kubeconfig, until, instead })
}

/// Where clients reach the API.
pub(crate) struct Server {
    pub api: String,
    pub port: u16,
    /// As [`Access::instead`].
    pub instead: Option<(String, String)>,
}

pub(crate) async fn find_server(env: &Env, state: &State, keys: &Pki) -> Result<Server, OperationError> {
    let model = &state.model;
    let (api, port) =
        model.api.endpoint.as_ref().map_or_else(|| (model.api_name(), API_PORT), |own| (own.address.clone(), own.port));
    let instead = match serving(state, keys, &Addresses::new()).filter(|_| model.api.endpoint.is_none()) {
        Some(one) => match model.platform {
            Platform::Ec2(_) if !model.has_zone() => Some(without_zone(env, state, keys).await?.unwrap_or(one)),
            Platform::Ec2(_) => (env.resolver.finds(&api).await == Some(false)).then_some(one),
            Platform::Hosts => Some(one),
        },
        None => None,
    };
    Ok(Server { api, port, instead })
}

fn cas_of(keys: &Pki) -> Vec<String> {
    let current = [keys.for_clients()].into_iter().chain(keys.trusted()).map(|of| of.ca_cert.clone());
    current.chain([keys.first_ca().to_owned()]).collect()
}

/// As [`Access::cas`].
pub async fn list_cas(env: &Env, name: &str) -> Result<Vec<String>, OperationError> {
    Ok(stored_pki(&env.store(name)?).await?.map(|keys| cas_of(&keys)).unwrap_or_default())
}

/// A client certificate, its key, and the last moment at which it is valid.
pub struct Credential {
    pub certificate: String,
    pub key: Secret,
    pub until: Timestamp,
}

/// Reads only the store's keys, and takes no lock.
pub async fn credential(env: &Env, name: Option<&str>, holder: &Holder) -> Result<Credential, OperationError> {
    let name = env.name(name).await?;
    let Some(keys) = stored_pki(&env.store(&name)?).await? else {
        let (store, held) = env.held(&name).await?;
        return Err(crate::run::keys::explain_missing_keys(&store, &held.state));
    };
    let now = env.clock.now();
    let (until, (certificate, key)) = (valid_until(&keys, now, holder)?, pki::client_pair(&keys, now, holder).map_err(unsigned)?);
    Ok(Credential { certificate, key, until })
}

fn valid_until(keys: &Pki, now: Timestamp, holder: &Holder) -> Result<Timestamp, OperationError> {
    let (until, last) =
        (now.checked_add(holder.validity).unwrap_or(Timestamp::MAX), pki::expiry(&keys.for_clients().ca_cert).map_err(unsigned)?);
    if until > last {
        return Err(unsigned(format!("the CA that signs it is valid until {}, and it cannot outlive that", last.strftime("%F"))));
    }
    Ok(until)
}

fn unsigned(why: String) -> OperationError {
    OperationError::Failed(format!("the client certificate: {why}"))
}

/// The load balancer, or else a control-plane node that runs: its public address changes when it is stopped.
async fn without_zone(env: &Env, state: &State, keys: &Pki) -> Result<Option<(String, String)>, OperationError> {
    let cloud = env.cloud_of(state).await?;
    if state.model.api.load_balancer.is_some()
        && let Some(balancer) = cloud.load_balancer(&balancer::name(&state.cluster)).await?
    {
        return Ok(Some((Access::LOAD_BALANCER.into(), balancer.dns_name)));
    }
    let instances = account::machines(cloud.as_ref(), state).await?;
    let mut state = state.clone();
    state.nodes.retain(|_, node| instances.iter().any(|instance| instance.id == node.instance && instance.runs()));
    Ok(serving(&state, keys, &addresses(&state, &instances)))
}

/// A control plane whose API server answers, and the address that the API's name has for it.
fn serving(state: &State, keys: &Pki, addresses: &Addresses) -> Option<(String, String)> {
    let inputs = NodeInputs { cluster: state.model.clone(), pki: keys.clone(), in_place: false };
    let mut fleet = fleet_of(state, &inputs, addresses);
    let machine = fleet.machines.remove(fleet.ready_control_planes.first()?)?;
    let address = if names_of(&state.model).api_public { machine.public_address? } else { machine.private_address };
    Some((machine.slot, address))
}
