//! etcdctl's JSON: `member list`, `endpoint health` and `endpoint status`.

use serde::{Deserialize, Serialize};

use crate::address::UrlParts;
use crate::clean::line as clean;
use crate::diagnostic::Diagnostic;
use crate::shell::word;

/// A member of etcd, as its cluster lists it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Member {
    /// As `etcdctl member remove` takes it.
    pub id: String,
    /// The machine's instance id; empty while a member has been added but never started.
    pub name: String,
    pub address: String,
    /// Where other members reach it. etcd keeps it in its data, so no flag changes it.
    #[serde(skip)]
    pub peer_url: String,
    pub learner: bool,
    pub healthy: bool,
    /// Why it is not.
    pub error: String,
}

impl Member {
    /// The alarms for which etcdctl calls it unhealthy. It reports them only after a read that needs the quorum, so such a member votes.
    pub fn alarms(&self) -> Vec<&str> {
        self.error.strip_prefix("Active Alarm(s):").unwrap_or_default().split_whitespace().collect()
    }

    /// Whether nothing is wrong with it, except that some member has reached its quota.
    pub fn is_only_full(&self) -> bool {
        let alarms = self.alarms();
        !alarms.is_empty() && alarms.iter().all(|alarm| *alarm == NOSPACE)
    }
}

/// Whether a new member could reach the only one. Among several, the present URLs are known to work.
pub fn check_peer_urls(members: &[Member]) -> Option<Diagnostic> {
    let [Member { id, name, address, peer_url, .. }] = members else { return None };
    let wanted = format!("https://{address}:2380");
    (!peer_url.is_empty() && *peer_url != wanted).then(|| {
        Diagnostic::new(format!("the etcd member {name} has the peer URL {peer_url}, so no other control-plane node can join"))
            .next(format_command(name, &format!("member update {id} --peer-urls {}", word(&wanted))))
    })
}

/// How a user runs etcdctl in the member of this Node.
pub fn format_command(node: &str, arguments: &str) -> String {
    let pki = "/etc/kubernetes/pki/etcd";
    format!(
        "kubectl -n kube-system exec etcd-{} -- etcdctl --endpoints https://127.0.0.1:2379 --cacert {pki}/ca.crt \
         --cert {pki}/healthcheck-client.crt --key {pki}/healthcheck-client.key {arguments}",
        word(node)
    )
}

/// The alarm of an etcd that has reached its quota.
pub const NOSPACE: &str = "NOSPACE";

/// One entry of `endpoint status`.
#[derive(Deserialize)]
pub struct Endpoint {
    #[serde(default, rename = "Endpoint")]
    pub url: String,
    #[serde(rename = "Status")]
    pub status: Status,
}

#[derive(Clone, Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    pub header: Header,
    pub version: String,
    pub db_size: Option<u64>,
    pub db_size_in_use: Option<u64>,
    pub leader: u64,
    pub raft_term: Option<u64>,
    pub raft_index: Option<u64>,
    pub raft_applied_index: Option<u64>,
    pub is_learner: bool,
}

#[derive(Clone, Deserialize, Default)]
#[serde(default)]
pub struct Header {
    pub member_id: u64,
    pub revision: Option<u64>,
}

impl Status {
    pub fn member_id(&self) -> String {
        member_id(self.header.member_id)
    }
}

/// A member's id as `etcdctl member remove` takes it.
pub fn member_id(id: u64) -> String {
    format!("{id:x}")
}

/// The rest of the first line that begins with the word `name`. Scripts print each of etcdctl's answers on such a line.
pub fn answer<'a>(output: &'a str, name: &str) -> Option<&'a str> {
    output.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
}

/// The `endpoint status` on the line `name`; empty if it is missing or malformed.
pub fn endpoints(output: &str, name: &str) -> Vec<Endpoint> {
    answer(output, name).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

/// The leader's id, if all members that name one agree.
pub fn leader(endpoints: &[Endpoint]) -> Option<String> {
    let mut leaders = endpoints.iter().map(|endpoint| endpoint.status.leader).filter(|leader| *leader != 0);
    let first = leaders.next()?;
    leaders.all(|leader| leader == first).then(|| member_id(first))
}

#[derive(Deserialize)]
struct Members {
    members: Vec<ListedMember>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListedMember {
    #[serde(rename = "ID")]
    id: u64,
    #[serde(default)]
    name: String,
    #[serde(default, rename = "peerURLs")]
    peers: Vec<String>,
    #[serde(default, rename = "clientURLs")]
    clients: Vec<String>,
    #[serde(default)]
    is_learner: bool,
}

#[derive(Deserialize)]
struct Health {
    endpoint: String,
    health: bool,
    #[serde(default)]
    error: String,
}

/// The members on the line `members`, with their health from the line `health`.
pub fn members(output: &str) -> Option<Vec<Member>> {
    let members: Members = serde_json::from_str(answer(output, "members")?).ok()?;
    let health: Vec<Health> = answer(output, "health").and_then(|health| serde_json::from_str(health).ok()).unwrap_or_default();
    let members = members.members.into_iter().map(|member| {
        let endpoint = member.clients.first();
        let seen = health.iter().find(|health| Some(&health.endpoint) == endpoint);
        let error = match (endpoint, seen) {
            (None, _) => "it has never started".to_owned(),
            (Some(_), Some(health)) => clean(&health.error),
            // `etcdctl` leaves learners out.
            (Some(_), None) => String::new(),
        };
        let url = endpoint.or(member.peers.first()).cloned().unwrap_or_default();
        Member {
            id: member_id(member.id),
            name: clean(&member.name),
            address: clean(host(&url)),
            peer_url: clean(&member.peers.join(",")),
            learner: member.is_learner,
            healthy: seen.map_or(endpoint.is_some(), |health| health.health),
            error,
        }
    });
    Some(members.collect())
}

fn host(url: &str) -> &str {
    let rest = UrlParts::split(url).rest;
    rest.rsplit_once(':').map_or(rest, |(host, _)| host)
}
