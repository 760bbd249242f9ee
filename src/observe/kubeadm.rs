//! Reads the hosts of a cluster that plain kubeadm has made, with one call each.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use futures::StreamExt;

use super::hosts::{AT_ONCE, with_keys};
use serde_json::Value;

use crate::bootstrap::{Connection, NodeError};
use crate::clean;
use crate::cloud::none::NoAccount;
use crate::cluster::{Cluster, Host, SshServer};
use crate::diagnostic::Diagnostic;
use crate::inspect::Query;
use crate::inspect::kubeadm::KubeadmHost;
use crate::inspect::objects::{Listing, Node};
use crate::kubeadm::{KubeadmCluster, list_refusals};
use crate::pki::Pki;
use crate::recipe::{Fleet, Machine};
use crate::run::Env;
use crate::spec::is_address;

/// Reads the hosts of a spec.
pub async fn read_hosts(env: &Env, spec: &Cluster) -> Result<KubeadmCluster, Vec<Diagnostic>> {
    let hosts: Vec<Host> = spec.hosts().map(|(_, host)| host.clone()).collect();
    let keyed = futures::stream::iter(hosts).map(async |host| with_keys(env, &host, None, &spec.ssh.auth).await);
    let hosts = keyed.buffered(AT_ONCE).collect().await;
    let (mut cluster, mut errors) = (KubeadmCluster::default(), vec![]);
    for (host, answer) in ask_hosts(env, spec, hosts).await? {
        match answer {
            Ok(read) => cluster.add(host, read),
            Err(error) => errors.push(explain_failure(&format!("host {}", host.ssh.address), &host, &error)),
        }
    }
    if errors.is_empty() { Ok(cluster) } else { Err(errors) }
}

/// Reads the hosts of `given`, and then those of all other Nodes with the login of the first one.
pub async fn discover_hosts(env: &Env, given: &Cluster) -> Result<KubeadmCluster, Vec<Diagnostic>> {
    let mut cluster = read_hosts(env, given).await?;
    let Some(first) = cluster.machines.first().map(|machine| machine.host.clone()) else { return Ok(cluster) };
    if !list_refusals(&cluster, None).is_empty() {
        return Ok(cluster);
    }
    let unread = futures::stream::iter(cluster.list_unread());
    let routes = unread.map(async |(name, addresses)| list_routes(env, given, &first, name, addresses).await.into_iter());
    let mut routes: Vec<_> = routes.buffered(AT_ONCE).collect().await;
    let mut failures = BTreeMap::new();
    loop {
        let next = routes.iter_mut().filter_map(Iterator::next);
        let hosts: Vec<Host> = next.filter(|host| cluster.machine(&host.name).is_none()).collect();
        if hosts.is_empty() {
            break;
        }
        for (host, answer) in ask_hosts(env, given, hosts).await? {
            match answer {
                Ok(read) if is_node(&cluster, &host.name, &read) => cluster.add(host, read),
                Ok(_) => {}
                Err(error) => {
                    let subject = format!("Node {} at {}", clean::line(&host.name), host.ssh.address);
                    failures.insert(host.name.clone(), explain_failure(&subject, &host, &error));
                }
            }
        }
    }
    let explain = |name: String| {
        let absent = Diagnostic::new(format!("Node {} is at none of its addresses", clean::line(&name)));
        let other_way = "if it has another address or login, add it to the command as USER@HOST; if it is gone, delete its Node";
        let failure = failures.remove(&name).unwrap_or(absent);
        match cluster.is_dead(&name) {
            true => failure.next(format!(
                "its kubelet is silent too, so start the machine; if it is gone for good:  kubectl delete node {}",
                crate::shell::word(clean::line(&name))
            )),
            false => failure.row("hint", other_way),
        }
    };
    let errors: Vec<Diagnostic> = cluster.list_unread().into_keys().map(explain).collect();
    // Without the API, a Node that cannot be read may have been deleted. It gets a note.
    if errors.is_empty() || cluster.nodes.is_none() { Ok(cluster) } else { Err(errors) }
}

/// A name such as `worker-1` may lead to a machine of another cluster.
fn is_node(cluster: &KubeadmCluster, name: &str, read: &KubeadmHost) -> bool {
    read.node_name() == name && cluster.control_planes().any(|machine| read.ca_cert().contains(machine.read.ca_cert().trim()))
}

/// The ways to a Node whose host keys are known. Without any it is the first address, whose failure then says what to do.
async fn list_routes(env: &Env, given: &Cluster, first: &Host, name: String, mut addresses: Vec<String>) -> Vec<Host> {
    addresses.push(name.clone());
    let mut routes = vec![];
    for address in addresses.into_iter().filter(|address| is_address(address)) {
        let ssh = SshServer { address, host_keys: vec![], ..first.ssh.clone() };
        routes.push(with_keys(env, &Host { name: name.clone(), ssh, ..first.clone() }, None, &given.ssh.auth).await);
    }
    let is_known = |host: &Host| !host.ssh.host_keys.is_empty();
    if routes.iter().any(is_known) {
        routes.retain(is_known);
    } else {
        routes.truncate(1);
    }
    // Whoever types a name probably has the logins of the others under their names in ~/.ssh/config.
    let is_numeric = |host: &Host| host.ssh.address.parse::<Ipv4Addr>().is_ok();
    routes.sort_by_key(|host| is_numeric(host) != is_numeric(first));
    routes
}

type Answer = (Host, Result<KubeadmHost, NodeError>);

async fn ask_hosts(env: &Env, spec: &Cluster, hosts: Vec<Host>) -> Result<Vec<Answer>, Vec<Diagnostic>> {
    let build_machine = |host: &Host| Machine {
        slot: host.name.clone(),
        node: host.name.clone(),
        instance: host.name.clone(),
        host: Some(host.clone()),
        ..Machine::default()
    };
    let fleet = Arc::new(Fleet {
        uid: String::new(),
        iam_arns: String::new(),
        cluster: spec.clone(),
        // The query uses no key.
        pki: Pki::generate(env.clock.now()).map_err(|why| vec![Diagnostic::new(why)])?,
        machines: hosts.iter().map(|host| (host.name.clone(), build_machine(host))).collect(),
        ready_control_planes: vec![],
        etcd_machines: vec![],
    });
    let live = Connection { nodes: env.nodes(Arc::new(NoAccount)), fleet, clock: Arc::clone(&env.clock) };
    let asked = futures::stream::iter(hosts).map(async |host| {
        let answer = read_host(&live, &host.name).await;
        (host, answer)
    });
    Ok(asked.buffered(AT_ONCE).collect().await)
}

async fn read_host(live: &Connection, name: &str) -> Result<KubeadmHost, NodeError> {
    let mut read = KubeadmHost::parse(&live.ask(Query::Kubeadm, name).await?);
    if read.reaches_api() {
        // The images are most of a Node.
        let mut nodes = Listing::all(Node::PATH, |mut node: Value| {
            node.pointer_mut("/status/images").map(Value::take);
            Some(node)
        });
        let mut csi_nodes = Listing::<Value>::all("/apis/storage.k8s.io/v1/csinodes", Some);
        live.api_through([name]).read(vec![&mut nodes, &mut csi_nodes]).await?;
        read.add_list("nodes", &nodes.items);
        read.add_list("csi-nodes", &csi_nodes.items);
    }
    Ok(read)
}

fn explain_failure(subject: &str, host: &Host, error: &NodeError) -> Diagnostic {
    let next = match error.line_to_pin() {
        Some(_) => format!("log in once, compare its host key, and accept it:  {} true", host.way()),
        None => format!("check the login, and that sudo needs no password:  {} sudo -n true", host.way()),
    };
    Diagnostic::new(format!("{subject} cannot be read")).row("why", &error.cause).next(next)
}
