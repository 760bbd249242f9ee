//! Asks the cluster for its [`Evidence`]. It judges nothing.

use std::collections::BTreeMap;

use futures::StreamExt as _;
use futures::future::join_all;

use super::certificates::ends;
use super::evidence::{Answers, ApiServers, Evidence};
use super::{Examination, findings};
use crate::bootstrap::Api;
use crate::cluster::{NodeLabels, Platform, Role};
use crate::inspect::objects::{Listing, Pod, Reading};
use crate::inspect::{
    self, Etcd, Look, Manifests, Member, Query, SandboxEvents, SeenPod, Stuck, StuckLists, VitalLists, Vitals, VolumeLists,
};
use crate::observe::installed;
use crate::observe::unreachable::refuse_blind;
use crate::remedy::Fact;
use crate::run::OperationError;

impl Examination<'_> {
    /// If SSH reaches no control-plane node, it stops there.
    pub(super) async fn gather(&self) -> Result<Evidence<'_>, OperationError> {
        let Self { env, state, observed, live, .. } = self;
        let (apis, certificates) = futures::join!(self.ask_api_servers(), ends(live, env.clock.as_ref()));
        let ssh = live.fleet.machines.iter().map(|(slot, machine)| (slot.clone(), live.nodes.way_to(&live.fleet, machine)));
        let mut evidence = Evidence {
            state,
            observed,
            fleet: &live.fleet,
            now: env.clock.now(),
            ssh: ssh.collect(),
            impaired: Fact::Unknown("it was not asked for".into()),
            apis: apis?,
            certificates: certificates.unwrap_or_default(),
            installed: Default::default(),
            members: None,
            endpoint_error: None,
            cluster: Answers::default(),
            looks: BTreeMap::new(),
            rows: vec![],
        };
        let has_unasked = evidence.apis.unasked.keys().any(|slot| evidence.runs(slot));
        if has_unasked {
            evidence.impaired = self.list_impaired().await;
        }
        if evidence.diagnose_lock_out().is_some() {
            evidence.rows = evidence.list_rows();
            return Ok(evidence);
        }
        // Before the other questions, which would keep the machines too busy for its short wait.
        evidence.installed = Box::pin(installed::compare(env, state, live, Some(observed))).await;
        evidence.members = self.list_members().await;
        evidence.cluster = Box::pin(self.ask_api(&evidence.apis.answering)).await;
        evidence.rows = evidence.list_rows();
        evidence.looks = self.look_at_machines(&evidence).await;
        if !has_unasked && evidence.looks.values().any(Result::is_err) {
            evidence.impaired = self.list_impaired().await;
        }
        evidence.endpoint_error = self.try_endpoint(&evidence.list_serving()).await;
        evidence.rows = evidence.explain_rows();
        Ok(evidence)
    }

    async fn ask_api_servers(&self) -> Result<ApiServers, OperationError> {
        let planes = &self.live.fleet.ready_control_planes;
        let answers = self.live.ask_all(Query::Readyz, planes).await;
        refuse_blind(&self.state.cluster, &answers)?;
        let mut apis = ApiServers::default();
        for (slot, said) in planes.iter().zip(answers) {
            match said {
                Ok(text) if text.trim() == "ok" => apis.answering.push(slot.clone()),
                Ok(_) => apis.silent.push((slot.clone(), "it is not ready".to_owned())),
                Err(error) => {
                    apis.unasked.extend((!error.is_answer()).then(|| (slot.clone(), error.cause.clone())));
                    apis.silent.push((slot.clone(), error.cause));
                }
            }
        }
        Ok(apis)
    }

    async fn list_impaired(&self) -> Fact<BTreeMap<String, String>> {
        match self.state.model.platform {
            Platform::Hosts => Fact::Unknown("a host has none".into()),
            Platform::Ec2(_) => self.cloud.unreachable().await.map_or_else(|error| Fact::Unknown(error.to_string()), Fact::Known),
        }
    }

    /// As the first of etcd's own machines that answers sees them.
    async fn list_members(&self) -> Option<Vec<Member>> {
        for slot in &self.live.fleet.etcd_machines {
            if let Some(members) = self.live.query(Query::Etcd, slot).await.ok().and_then(|text| Etcd::parse(&text).members) {
                return Some(members);
            }
        }
        None
    }

    async fn ask_api(&self, answering: &[String]) -> Answers {
        let mut all = Answers::default();
        let Some(slot) = answering.first() else { return all };
        let api = self.live.api_through(answering);
        read_nodes_and_pods(&api, &mut all).await;
        let vitals = all.read(self.live.query(Query::Vitals, slot).await, "etcd and DNS");
        all.vitals = Vitals::parse(&vitals);
        read_lists(&api, &mut all, VitalLists::beside(&vitals)).await;
        let with_pods: Vec<&String> = answering.iter().chain(&self.live.fleet.etcd_machines).collect();
        let (refusals, manifests) = futures::join!(
            self.live.query(Query::Refusals, slot),
            join_all(with_pods.iter().map(|slot| self.live.query(Query::Manifests, slot))),
        );
        all.refusals = all.read(refusals, "the admission of pods");
        if let Some(cause) = inspect::find_undecided_dry_run(&all.refusals) {
            all.note_unchecked("the admission of pods", &cause);
        }
        for (slot, answer) in with_pods.into_iter().zip(manifests) {
            let manifests = Manifests::parse(&all.read(answer, &format!("the static pods of {slot}")));
            if let Some(machine) = self.live.fleet.machines.get(slot) {
                correct_mirror_pods(&mut all.pods, &machine.node, &manifests);
            }
            all.manifests.push((slot.clone(), manifests));
        }
        all
    }

    async fn look_at_machines(&self, evidence: &Evidence<'_>) -> BTreeMap<String, Result<Look, String>> {
        let doubtful = evidence.rows.iter().filter(|row| evidence.is_in_doubt(row) && evidence.blame_instance(row).is_none());
        let looks = doubtful.map(async |row| {
            let fault_age = findings::late_lease(&evidence.cluster.vitals, row.node());
            let answer = self.live.query(Query::Look, &row.slot).await;
            let now = self.env.clock.now().as_duration().as_secs_f64();
            (row.slot.clone(), answer.map(|text| Look::parse_since(&text, now, fault_age)))
        });
        futures::stream::iter(Vec::from_iter(looks)).buffer_unordered(self.env.node_limit.max(1)).collect().await
    }

    /// It is tried from a worker if one answers, because a control-plane node may have the address itself.
    async fn try_endpoint(&self, serving: &[String]) -> Option<(String, String)> {
        let url = match self.state.model.platform {
            Platform::Hosts => super::reach::locate_endpoint(&self.state.model)?,
            Platform::Ec2(_) => return None,
        };
        let workers = Vec::from_iter(self.state.served(&self.state.model, Role::Node).map(|(slot, ..)| slot).take(3));
        for slot in workers.into_iter().chain(serving) {
            let error = self.live.ask(Query::Endpoint(url.clone()), slot).await.err()?;
            if error.is_answer() {
                return Some((slot.clone(), error.cause));
            }
        }
        None
    }
}

/// Of the user's pods, only those that have a Node and are still Pending say something about the cluster.
async fn read_nodes_and_pods(api: &Api, all: &mut Answers) {
    match api.list(inspect::list_nodes()).await {
        Ok(nodes) => {
            all.labels = Some(NodeLabels(nodes.iter().map(|node| (node.name.clone(), node.labels.clone())).collect()));
            all.nodes = Some(nodes);
        }
        Err(error) => all.errors.push(format!("the Nodes cannot be listed: {}", error.cause)),
    }
    let of_system = findings::SYSTEM.map(|namespace| Listing::all(Pod::path_in(namespace), SeenPod::read));
    let of_user =
        Listing::all(Pod::PATH, |pod| SeenPod::read(pod).filter(|pod| !findings::SYSTEM.contains(&pod.namespace.as_str())));
    let mut pods = Vec::from(of_system);
    pods.push(of_user.with_fields("status.phase=Pending,spec.nodeName!="));
    match api.read(pods.iter_mut().map(|pods| pods as _).collect()).await {
        Ok(_) => all.pods = pods.into_iter().flat_map(|pods| pods.items).collect(),
        Err(error) => all.errors.push(format!("the pods cannot be listed: {}", error.cause)),
    }
}

/// Each check has a call of its own, so that a list that fails hides no other.
async fn read_lists(api: &Api, all: &mut Answers, mut vitals: VitalLists) {
    if all.fill(api, vitals.readings(), "Leases, add-ons and certificate requests").await {
        all.vitals.add_objects(vitals);
    }
    // A large cluster has many Events of pods.
    if all.pods.iter().any(SeenPod::is_being_created) {
        let mut events = SandboxEvents::about(&all.pods);
        if all.fill(api, events.readings(), "the start of pods").await {
            all.sandboxes = events.find_failures(&all.pods);
        }
    }
    let (mut services, mut objects) = (Stuck::list_api_services(), StuckLists::default());
    if all.fill(api, vec![&mut services], "APIServices").await {
        all.stuck.api_services = services.items;
    }
    if all.fill(api, objects.readings(), "Terminating objects").await {
        all.stuck.add_objects(&objects);
    }
    let (mut volumes, mut events) = (VolumeLists::default(), inspect::list_kubelet_events());
    if all.fill(api, volumes.readings(), "local PVs").await {
        all.volumes = volumes.find_local();
    }
    if all.fill(api, vec![&mut events], "earlier outages of Nodes").await {
        all.flapping = inspect::find_flapping(&events);
    }
}

impl Answers {
    /// Returns whether the lists are whole. If not, their subject is noted as unchecked.
    async fn fill(&mut self, api: &Api, readings: Vec<&mut dyn Reading>, subject: &str) -> bool {
        api.read(readings).await.inspect_err(|error| self.note_unchecked(subject, &error.cause)).is_ok()
    }
}

/// A mirror pod appears and turns Ready up to a minute after its process serves.
/// So if it is missing or names no fault, the component's own probe counts.
fn correct_mirror_pods(pods: &mut Vec<SeenPod>, node: &str, manifests: &Manifests) {
    // Without the API's list of pods, nothing is known about the components that fail their probes.
    if pods.is_empty() {
        return;
    }
    for name in manifests.healthy.iter().map(|component| format!("{component}-{node}")) {
        if !pods.iter().any(|pod| pod.namespace == "kube-system" && pod.name == name) {
            pods.push(SeenPod {
                namespace: "kube-system".into(),
                name,
                node: node.into(),
                ready: true,
                reason: "Running".into(),
            });
        }
    }
    let mirrors = pods.iter_mut().filter(|pod| pod.namespace == "kube-system" && pod.name.ends_with(node));
    for pod in mirrors.filter(|pod| ["Pending", "Running"].contains(&pod.reason.as_str())) {
        pod.ready = manifests.healthy.iter().any(|component| pod.name == format!("{component}-{node}"));
    }
}
