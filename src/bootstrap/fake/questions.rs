//! What the fake machines answer. Every control-plane node has an API server, and every machine that has joined is a Ready Node.

use serde_json::{Value, json};

use super::*;

const JOINS: [NodeTask; 4] = [NodeTask::Init, NodeTask::JoinControlPlane, NodeTask::JoinWorker, NodeTask::Adopt];
const LEAVES: [NodeTask; 2] = [NodeTask::Drain, NodeTask::Forget];
const CORDONS: [NodeTask; 4] = [NodeTask::Cordon, NodeTask::Uncordon, NodeTask::Evict, NodeTask::DeletePods];

impl Inner {
    /// Returns the instance in a slot, if it can be asked.
    pub(super) fn enter(&mut self, slot: &str, fleet: &Fleet, needs_api: bool) -> Result<String, NodeError> {
        self.queries += 1;
        if let Some(cause) = &self.barred {
            return Err(NodeError { here: true, exit: None, ..made_up(slot, "ssh", cause) });
        }
        if needs_api && self.etcd.stopped.contains(slot) {
            return Err(made_up(slot, "ask", "connection refused"));
        }
        let instance = fleet.machines.get(slot).map(|machine| machine.instance.clone()).unwrap_or_default();
        if self.silent.contains(&instance) {
            return Err(NodeError { retryable: true, exit: None, ..made_up(slot, "ask", "no answer") });
        }
        Ok(instance)
    }

    fn list_done(&self) -> impl DoubleEndedIterator<Item = &Asked> {
        self.tasks.iter().filter(|asked| asked.succeeded == Some(true))
    }

    /// Which of these tasks an instance has done last.
    fn find_last(&self, instance: &str, tasks: &[NodeTask]) -> Option<NodeTask> {
        self.list_done().rfind(|asked| asked.instance == instance && tasks.contains(&asked.task)).map(|asked| asked.task)
    }

    fn find_version(&self, instance: &str) -> String {
        let upgrades = [NodeTask::Adopt, NodeTask::Upgrade, NodeTask::UpgradeFirst];
        let installs =
            self.list_done().filter(|asked| asked.instance == instance && (upgrades.contains(&asked.task) || asked.task.joins()));
        installs.filter_map(|asked| asked.kubernetes).next_back().map(|version| format!("v{version}")).unwrap_or_default()
    }

    fn list_nodes(&self, fleet: &Fleet) -> Vec<Value> {
        let changes = [LEAVES.as_slice(), &JOINS].concat();
        let joined = self.list_done().filter(|asked| JOINS.contains(&asked.task)).map(|asked| &asked.instance);
        // Machines of Auto Scaling groups join by themselves.
        let scaled =
            fleet.machines.values().filter(|machine| fleet.group_of(machine).is_some_and(|group| group.scaling().is_some()));
        let (mut nodes, mut listed) = (vec![], BTreeSet::new());
        for instance in joined.chain(scaled.map(|machine| &machine.instance)) {
            if !listed.insert(instance) || self.find_last(instance, &changes).is_some_and(|task| LEAVES.contains(&task)) {
                continue;
            }
            let is_down = self.silent.contains(instance) || self.kubelets.faults.contains_key(instance);
            nodes.push(json!({
                "metadata": {"name": instance, "annotations": self.kubelets.annotations.get(instance)},
                "spec": {"unschedulable": self.find_last(instance, &CORDONS).is_some_and(|task| task != NodeTask::Uncordon)},
                "status": {
                    "conditions": [{"type": "Ready", "status": if is_down { "Unknown" } else { "True" }}],
                    "nodeInfo": {"kubeletVersion": self.find_version(instance)},
                },
            }));
        }
        nodes
    }
}

#[async_trait]
impl NodeReader for FakeNodes {
    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        let inner = &mut *self.lock();
        if let Some((.., said)) = inner.answers.iter().find(|(other, of, _)| (other, of.as_str()) == (&query, slot))
            && inner.barred.is_none()
        {
            inner.queries += 1;
            return said.clone().map_err(|cause| made_up(slot, "ask", &cause));
        }
        let needs_api = !matches!(query, Query::EtcdStatus | Query::Look | Query::Host | Query::Stamp | Query::Keys);
        let (instance, machine) = (inner.enter(slot, &fleet, needs_api)?, fleet.machines.get(slot));
        Ok(match query {
            Query::Objects(requests) => {
                let lists_nodes = requests.iter().any(|request| request.path.ends_with("/nodes"));
                let nodes = if lists_nodes { inner.list_nodes(&fleet) } else { vec![] };
                // Before its adoption, a cluster has no uid.
                if let Some(machine) = machine.filter(|_| fleet.uid.is_empty()) {
                    return Ok(kubeadm::answer_lists(inner, machine, &requests));
                }
                let answer = inner.shown.answer(&requests, slot, &fleet, &nodes).map_err(|cause| made_up(slot, "ask", &cause))?;
                // As over SSH, for objects that gzip cannot shrink.
                if answer.len() > 5 << 20 {
                    return Err(NodeError { exit: None, ..made_up(slot, crate::bootstrap::OVERSIZED, "it has more than 5 MiB") });
                }
                answer
            }
            Query::Endpoint(_) if inner.kubelets.is_cut_off(&instance) => return Err(made_up(slot, "ask", "i/o timeout")),
            Query::Readyz | Query::Endpoint(_) | Query::Forwarding => "ok".into(),
            Query::Host => machine.map(|machine| hosts::facts(inner.hosts.get(&instance), machine)).unwrap_or_default(),
            Query::Stamp => inner.hosts.entry(instance).or_default().exchange_stamp(&fleet.uid, None),
            Query::Ipv6Address => "fd00:1::1".into(),
            Query::Applied => machine.map(|machine| inner.journals.answer(&inner.tasks, &fleet, machine)).unwrap_or_default(),
            Query::Keys => inner.keys.read(&fleet, &instance),
            Query::Kubeadm => machine.map(|machine| kubeadm::answer(inner, machine)).unwrap_or_default(),
            Query::KubeadmKeys(_) => inner.keys.read_kubeadm(&fleet, &instance),
            Query::Reach(targets) => targets.into_iter().map(|target| target + " yes\n").collect(),
            Query::Version => trial::answer_version(&inner.tasks, &instance, &inner.find_version(&instance)),
            // Every image lacks one update.
            Query::Patches => inner.find_last(&instance, &[NodeTask::Patch]).map_or("package openssl\n", |_| "").into(),
            Query::EventsEtcd { .. } | Query::Charts | Query::DrainCheck { .. } => String::new(),
            Query::Manifests | Query::Refusals | Query::Differences | Query::Admitted => String::new(),
            Query::Touched | Query::ComparedFiles | Query::Symptoms => String::new(),
            Query::OwnedObjects => "listed\n".into(),
            Query::Vitals | Query::Look | Query::Certificates | Query::News | Query::Dump | Query::OldCa(_) => String::new(),
            Query::EtcdStatus if inner.etcd.stopped.contains(slot) => String::new(),
            Query::Etcd | Query::EtcdStatus => members::etcd(&inner.tasks, &instance, &inner.silent, &inner.etcd),
            Query::RuntimeConfig => hosts::answer_runtime_config(&fleet, slot).into(),
            Query::Deprecated => "process_start_time_seconds 1.7672256e+09\n".into(),
        })
    }
}
