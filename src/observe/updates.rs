//! What only machines know, told below a plan: when certificates end, and what has a newer release. No plan depends on it.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::apply::NodeInputs;
use crate::cluster::{Cluster, Cni, Platform, Runtime};
use crate::desired::Slot;
use crate::desired::machines::node_name;
use crate::inspect::{self, News, Query, certificates};
use crate::observed::Observed;
use crate::plan::nodes::pod_network::way;
use crate::recorded::{Node, State};
use crate::run::keys::stored_pki;
use crate::run::{Env, OperationError};
use crate::suggestion::Suggest;

/// A dry run does not wait long for machines.
const PATIENCE: Duration = Duration::from_secs(5);
/// It has the fix of cilium/cilium#48016.
const FIRST_CILIUM_FOR_LINUX_7_2: &str = "1.19.8";
/// Machines that a sentence names.
const NAMED: usize = 3;

/// What the control plane has told.
#[derive(Default)]
pub(crate) struct Answers {
    /// Of each machine that has answered [`Query::News`].
    texts: Vec<String>,
    /// `None`: no API server has answered.
    news: Option<News>,
}

/// What the control-plane nodes answer at their recorded addresses, while the account is read.
pub(crate) async fn ask_early(env: &Env, state: &State) -> Option<Answers> {
    // A stopped instance has given its public address back.
    if !state.has_run() || state.stopped.is_some() {
        return None;
    }
    ask(env, state, &Observed::default(), PATIENCE).await.ok()
}

/// Sentences to show below a plan.
pub(crate) async fn describe(
    env: &Env,
    cluster: &Cluster,
    state: &State,
    observed: &Observed,
    early: Option<Answers>,
) -> Vec<String> {
    if !state.has_run() {
        return vec![];
    }
    let answers = match early {
        Some(answers) if super::api::runs_as_recorded(state, observed) => answers,
        Some(_) | None => ask(env, state, observed, PATIENCE).await.unwrap_or_default(),
    };
    if answers.texts.is_empty() {
        return vec!["No control-plane node reported certificates and newer releases.".into()];
    }
    let first = answers.texts.iter().flat_map(|text| certificates(text)).map(|(_, until)| until).min();
    let first = first.map(|until| match until > env.clock.now() {
        true => format!("Certificates of the control-plane nodes are valid until {}.", until.strftime("%F")),
        false => {
            format!("Certificates expired on {}; `{}` renews them.", until.strftime("%F"), Suggest::CertsRenew.of(&cluster.name))
        }
    });
    let news = answers.news.unwrap_or_default();
    first.into_iter().chain(machines(&news, state)).chain(network(&news, cluster)).collect()
}

/// By instance, why a machine is outdated.
pub(crate) async fn outdated(
    env: &Env,
    state: &State,
    observed: &Observed,
) -> Result<BTreeMap<String, Vec<String>>, OperationError> {
    let news = ask(env, state, observed, 12 * PATIENCE).await?.news.ok_or_else(|| {
        let name = &state.cluster;
        OperationError::Failed(format!(
            "no control-plane node reports which machines are outdated; `{}` says why",
            Suggest::Validate.of(name)
        ))
    })?;
    let each = state.nodes.iter().map(|(slot, node)| (node.instance.clone(), list_reasons(&news, &state.model, slot, node)));
    Ok(each.filter(|(_, reasons)| !reasons.is_empty()).collect())
}

/// The answers of the control planes, then of etcd's own machines, that give one in time.
async fn ask(env: &Env, state: &State, observed: &Observed, patience: Duration) -> Result<Answers, OperationError> {
    let Some(pki) = stored_pki(&env.store(&state.cluster)?).await? else { return Ok(Answers::default()) };
    let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: false };
    let live = env.reach(env.cloud_of(state).await?, state, &inputs, &observed.instances);
    let each = live.fleet.ready_control_planes.iter().chain(&live.fleet.etcd_machines).map(async |slot| {
        tokio::select! {
            said = live.ask(Query::News, slot) => said.ok().map(|text| (slot, text)),
            () = env.clock.wait(patience) => None,
        }
    });
    let (slots, texts): (Vec<&String>, _) = futures::future::join_all(each).await.into_iter().flatten().unzip();
    let planes: Vec<&String> = slots.into_iter().filter(|slot| live.fleet.ready_control_planes.contains(slot)).collect();
    let (mut nodes, mut agents) = (News::list_nodes(), News::list_agents());
    let is_read = live.api_through(planes).with_patience(patience).read(vec![&mut nodes, &mut agents]).await.is_ok();
    Ok(Answers { texts, news: is_read.then(|| News::new(nodes.items, agents.items)) })
}

/// Why a machine is outdated.
fn list_reasons(news: &News, cluster: &Cluster, slot: &str, node: &Node) -> Vec<String> {
    let name = node_name(&node.instance);
    let mut reasons = match cluster.platform {
        Platform::Ec2(_) => news.outdated(name),
        // A host that needs a reboot is refreshed anyway, and its owner maintains its packages.
        Platform::Hosts => vec![],
    };
    let group = Slot::read(slot, cluster.region()).and_then(|slot| cluster.group(&slot.group));
    // A bundle has a release of its own, and one that the spec names is in the plan.
    let follows_pin = group.is_some_and(|group| group.settings.runtime == Runtime::UpstreamContainerd)
        && cluster.has_apt()
        && cluster.releases.containerd.is_none();
    let pinned = cluster.containerd_release().version;
    reasons
        .extend((follows_pin && news.has_older_containerd(name, &pinned)).then(|| format!("containerd {pinned} is available")));
    reasons
}

fn machines(news: &News, state: &State) -> Vec<String> {
    let mut slots = BTreeMap::<String, Vec<&str>>::new();
    for (slot, node) in &state.nodes {
        list_reasons(news, &state.model, slot, node).into_iter().for_each(|reason| slots.entry(reason).or_default().push(slot));
    }
    let verb = match state.model.platform {
        Platform::Ec2(_) => "replaces",
        Platform::Hosts => "updates",
    };
    let sentence = |(reason, slots): (String, Vec<&str>)| {
        let who = if slots.len() <= NAMED { slots.join(", ") } else { format!("{} machines", slots.len()) };
        format!("For {who} {reason}; `{}` {verb} such machines.", Suggest::RollingUpdate.of(&state.cluster).flag("--outdated"))
    };
    slots.into_iter().map(sentence).collect()
}

/// The release of the pod network that runs; `None`: no control-plane node told.
pub(crate) async fn ask_network_release(env: &Env, state: &State) -> Option<String> {
    find_agents(&ask_early(env, state).await?.news?, state.model.network.cni).cloned()
}

fn find_agents(news: &News, cni: Cni) -> Option<&String> {
    news.agents.get(match cni {
        Cni::Calico => "calico-node",
        Cni::Cilium => "cilium",
        Cni::Flannel => "kube-flannel-ds",
        Cni::None => return None,
    })
}

fn network(news: &News, cluster: &Cluster) -> Option<String> {
    let cni = cluster.network.cni;
    let runs = find_agents(news, cni)?;
    let newest = cluster.network_pin()?.version;
    let is_older = inspect::release(runs)? < inspect::release(newest)?;
    let exits = cni == Cni::Cilium && inspect::release(runs)? < inspect::release(FIRST_CILIUM_FOR_LINUX_7_2)?;
    let problem = if exits { ", whose agent exits on Linux 7.2 and newer" } else { "" };
    is_older
        .then(|| format!("The pod network is {} {runs}{problem}, and new clusters get {newest}: {}.", cni.as_str(), way(cluster)))
}
