//! The hops of an upgrade, carried out: each is registered, rolled, and recorded as applied.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::apply::{Event, NodeInputs, Outcome, Record};
use crate::cluster::policy::EtcdVersion;
use crate::cluster::trial::TrialPhase;
use crate::cluster::{Cluster, KubernetesVersion};
use crate::observed::Observed;
use crate::operation::etcd::{Next, saving_nodes};
use crate::plan::Plan;
use crate::plan::nodes::addons;
use crate::recipe::addons::unbundled;
use crate::rolling::{Decision, next_step};
use crate::run::OperationError;
use crate::run::keys::require_pki;
use crate::run::locked::LockedRun;
use crate::run::opened::Opened;
use crate::spec::with_version;
use crate::store::Recorder;

use super::fetch::{end_emulation, end_of, fetch, preinstall};
use super::route::UpgradeRoute;
use super::{UpgradeRequest, arrive, look_around, replaces, rollout};
use crate::operation::roll::observer::Observer;
use crate::operation::roll::{End, run, scaled};

/// One run on its way.
pub(crate) struct UpgradeRun<'a> {
    pub run: &'a LockedRun<'a>,
    pub opened: &'a Opened,
    pub request: &'a UpgradeRequest,
    pub recorder: &'a Arc<Recorder>,
}

impl UpgradeRun<'_> {
    pub async fn hops(
        &self,
        route: &UpgradeRoute,
        mut observed: Observed,
    ) -> Result<(Vec<KubernetesVersion>, Outcome, End), OperationError> {
        let (mut reached, mut all) = (vec![], Outcome::default());
        let mut view = route.view.clone();
        (view.to, view.then, view.etcd) = (route.hops.first().copied(), route.hops.get(1).copied(), route.patch(0).least);
        // What is not well is told before anything is registered.
        if !route.hops.is_empty()
            && let Decision::Blocked(stop) = next_step(&view)
        {
            return Ok((reached, all, End::Blocked(stop)));
        }
        for (slot, why) in &route.apis.unread {
            (self.run.events)(Event::Note(format!("{slot} does not report which deprecated APIs were called: {why}")));
        }
        let registered = self.recorder.state().model.clone();
        if let Some(stop) = (0..route.hops.len()).find_map(|number| route.find_blocker(number, &registered, self.request.force)) {
            return Ok((reached, all, End::Blocked(stop)));
        }
        if let Some(stop) = route.patches.iter().find_map(|patch| patch.stop.clone()) {
            return Ok((reached, all, End::Blocked(stop)));
        }
        let replaces = replaces(&self.request.adapt(&registered));
        for (number, &to) in route.hops.iter().enumerate() {
            if self.run.stop.is_cancelled() {
                all.stopped = true;
                return Ok((reached, all, End::Stopped));
            }
            (self.run.events)(Event::Note(format!("Kubernetes {to}")));
            for gone in route.apis.gone(&route.hops, number) {
                (self.run.events)(Event::Note(format!("not served by {to} any more: {gone}")));
            }
            let patch = route.patch(number);
            for text in patch.tells.into_iter().chain(route.warn(&registered, to)) {
                (self.run.events)(Event::Note(text));
            }
            if replaces && number > 0 {
                observed = look_around(&self.run.env, self.opened, &self.recorder.state()).await?;
            }
            let then = route.hops.get(number + 1).copied();
            (view.to, view.then) = (Some(to), then);
            for (number, group) in view.groups.iter().enumerate() {
                let waits = view.machines.iter().filter(|machine| machine.group == number && view.waits(machine)).count();
                if waits > 0 {
                    let what =
                        format!("{}: {waits} of {} machines wait for a later hop, which replaces them", group.name, group.count);
                    (self.run.events)(Event::Note(what));
                }
            }
            arrive(&mut view, to);
            let (outcome, end) = self.hop((to, then, patch.least), route.bundles.get(&to), observed.clone()).await?;
            all.append(outcome);
            if end != End::Done {
                return Ok((reached, all, end));
            }
            reached.push(to);
            // Machines may wait for a later hop to replace them: until then this one is not applied to its end.
            if replaces && then.is_some() {
                continue;
            }
            self.recorder
                .update(move |state| {
                    (state.applied, state.downgrading_from, state.trial) = (state.revision, None, None);
                    state.replaced_by_upgrade.clear();
                    state.applied_model = Some(state.model.clone());
                })
                .await?;
        }
        Ok((reached, all, End::Done))
    }

    /// The version becomes the spec's before the first machine moves, so that whoever comes next knows where it was going.
    async fn register(&self, cluster: &Cluster, moved: Option<&Path>) -> Result<(), OperationError> {
        let state = self.recorder.state();
        let store = &self.opened.store;
        if *cluster != state.model {
            let bytes = store.current_revision(&state).await?;
            let bytes = with_version(&bytes, cluster.kubernetes, moved).map_err(|why| {
                let what = format!("revision {} of the spec ({}) cannot be edited", state.revision, store.location());
                OperationError::Failed(format!("{what}: {why}"))
            })?;
            let (revision, model) = (self.run.env.origin(store.add_revision(&bytes).await?), cluster.clone());
            let replaced = self.request.replaced.clone();
            self.recorder
                .update(move |state| {
                    state.revise(revision);
                    state.downgrading_from = state.downgrading_from_with(model.kubernetes);
                    (state.model, state.replaced_by_upgrade) = (model, replaced);
                    // Each hop saves etcd again.
                    state.nodes.values_mut().for_each(|node| node.snapshot = None);
                })
                .await?;
        }
        Ok(store.set_spec(Some(self.run.lock)).await?)
    }

    async fn hop(
        &self,
        (to, then, etcd): (KubernetesVersion, Option<KubernetesVersion>, Option<EtcdVersion>),
        bundle: Option<&PathBuf>,
        observed: Observed,
    ) -> Result<(Outcome, End), OperationError> {
        let registered = &self.recorder.state().model;
        let cluster = registered.with_version(to, bundle);
        let moved = bundle.map(PathBuf::as_path).filter(|_| cluster.packages != registered.packages);
        if let Some(text) = unbundled(&cluster) {
            (self.run.events)(Event::Note(text));
        }
        // Nodes of its own for each hop: they keep the bundle that they have read.
        let nodes = saving_nodes(&self.run.env, &self.opened.store, self.recorder, self.run.lock, Next::Upgraded(to));
        let record = Arc::clone(self.recorder) as Arc<dyn Record>;
        let world = self.run.with_nodes(nodes).world(&self.opened.cloud, &self.opened.state.uid, record);
        let pki = require_pki(&self.opened.store, &self.opened.state).await?;
        let inputs = Arc::new(NodeInputs { cluster: cluster.clone(), pki, in_place: true });
        let (mut fetched, end) = fetch(&world, &inputs, &observed, self.request.force).await;
        if end != End::Done {
            return Ok((fetched, end));
        }
        self.register(&cluster, moved).await?;
        fetched.done.extend(preinstall(&world, &inputs, &observed).await.done);
        if self.recorder.state().trial.as_ref().is_some_and(|trial| trial.phase != TrialPhase::Finishing) {
            let (outcome, end) = end_emulation(&world, &inputs, &observed, self.request.force).await;
            fetched.append(outcome);
            if end != End::Done {
                return Ok((fetched, end));
            }
            self.recorder.update(|state| state.trial.iter_mut().for_each(|trial| trial.phase = TrialPhase::Finishing)).await?;
        }
        let cloud = Arc::clone(&self.opened.cloud);
        let observer = Observer { env: &self.run.env, cloud, nodes: Arc::clone(&world.nodes), inputs: Arc::clone(&inputs) };
        let mut rollout = rollout(&cluster, self.request, (to, then), observed)?;
        rollout.etcd = etcd;
        let (mut outcome, mut end) = Box::pin(scaled::upgrade_templates(&rollout, &observer, &world, &inputs)).await?;
        if end == End::Done {
            let (then, ended) = scaled::roll(&mut rollout, &observer, Arc::clone(&world), Arc::clone(&inputs)).await?;
            outcome.append(then);
            end = ended;
        }
        end = crate::operation::roll::drains::finish(&rollout, &world, &inputs, end).await;
        if let (End::Done, Some(action)) = (&end, addons::after_upgrade(&self.recorder.state())) {
            let then = run::tried(&world, inputs, &rollout.observed, &Plan { actions: vec![action], ..Plan::default() }).await;
            end = end_of(&then, |_| "add-ons cannot be upgraded".into());
            outcome.append(then);
        }
        outcome.done.splice(0..0, fetched.done);
        Ok((outcome, end))
    }
}
