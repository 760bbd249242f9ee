//! Runs the graph: every action as soon as all that it waits for is done.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::{RwLock, Semaphore};

use crate::apply::event::{Event, Failure};
use crate::apply::fleet::addresses;
use crate::apply::graph::Graph;
use crate::apply::launch_check;
use crate::apply::work::{self, Performed, Shared};
use crate::apply::world::{NodeInputs, World};
use crate::desired::ResourceId;
use crate::observed::Observed;
use crate::plan::{Action, Plan, Work};
use crate::task::NodeTask;

#[derive(Clone, Debug)]
pub struct Done {
    pub action: Action,
    pub aws_id: Option<String>,
    /// Seconds since the run began.
    pub started: f64,
    pub seconds: f64,
}

#[derive(Clone, Debug)]
pub struct Failed {
    pub action: Action,
    pub failure: Failure,
}

/// An action that was not started.
#[derive(Clone, Debug)]
pub struct Skipped {
    pub action: Action,
    /// The failed action that it waits for; `None`: the run was stopped.
    pub because: Option<String>,
}

/// An action that could not be done, and that the next plan has again.
#[derive(Clone, Debug)]
pub struct PutOff {
    pub action: Action,
    pub why: String,
}

/// What became of every action of a plan.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    pub done: Vec<Done>,
    pub failed: Vec<Failed>,
    pub skipped: Vec<Skipped>,
    /// These keep no run from being complete.
    pub put_off: Vec<PutOff>,
    /// Actions that did not finish and have changed the account, or may have.
    pub partial: usize,
    pub stopped: bool,
}

impl Outcome {
    pub fn is_complete(&self) -> bool {
        self.failed.is_empty() && self.skipped.is_empty()
    }

    /// Adds the outcome of a later plan of the same command.
    pub fn append(&mut self, later: Self) {
        self.done.extend(later.done);
        self.failed.extend(later.failed);
        self.skipped.extend(later.skipped);
        self.put_off.extend(later.put_off);
        self.partial += later.partial;
        self.stopped |= later.stopped;
    }
}

/// Runs a plan to its end, or as far as failures and interrupts let it. What does not depend on a failed action still runs,
/// except after [`Failure::Record`]: then nothing may be started any more.
pub async fn run(plan: &Plan, world: Arc<World>, inputs: Option<Arc<NodeInputs>>, observed: &Observed) -> Outcome {
    let (votes, mut voters) = tokio::sync::mpsc::unbounded_channel();
    let shared = Arc::new(Shared {
        votes,
        node_permits: Semaphore::new(world.node_limit.max(1)),
        watch: Default::default(),
        effective: Default::default(),
        balancer: Default::default(),
        ipv6_range: Default::default(),
        spot: observed.instances.iter().map(|instance| (instance.id.clone(), instance.spot)).collect(),
        addresses: RwLock::new(addresses(&world.record.state(), &observed.instances)),
        world: Arc::clone(&world),
        inputs,
    });
    let mut outcome = Outcome::default();
    (world.events)(Event::Planned(plan.actions.iter().map(|action| action.id.clone()).collect()));
    let actions = launch_check::insert(plan, world.record.state().has_run());
    let is_check = |action: &Action| action.id == launch_check::id();
    let mut graph = Graph::new(&actions);
    let begun = world.clock.now();
    let mut running = FuturesUnordered::new();
    let mut fenced = false;
    let mut untouched = vec![];
    loop {
        if !world.stop.is_cancelled() && !fenced {
            for action in graph.start() {
                if !is_check(action) {
                    (world.events)(Event::ActionStarted(action.clone()));
                }
                running.push(timed(Arc::clone(&shared), plan, action.clone()));
            }
        }
        let finished = tokio::select! {
            biased;
            Some(slot) = voters.recv() => {
                if let Some((join, next)) = overlapping_joins(plan, &slot) {
                    graph.overlap(&join.id, &next.id);
                }
                continue;
            }
            finished = running.next() => finished,
        };
        let Some((action, result, seconds)) = finished else { break };
        match result {
            Ok(_) | Err(Failure::Stopped) if is_check(&action) => graph.done(&action.id),
            Ok(Performed::Untouched) | Err(Failure::Stopped) => {
                (world.events)(Event::ActionUntouched(action.clone()));
                untouched.push(Skipped { action, because: None });
            }
            Ok(Performed::PutOff(why)) => {
                graph.done(&action.id);
                (world.events)(Event::ActionUntouched(action.clone()));
                outcome.put_off.push(PutOff { action, why });
            }
            Ok(Performed::Done(aws_id)) => {
                graph.done(&action.id);
                (world.events)(Event::ActionDone { action: action.clone(), aws_id: aws_id.clone(), seconds });
                let started = world.clock.now().duration_since(begun).as_secs_f64() - seconds;
                outcome.done.push(Done { action, aws_id, started, seconds });
            }
            Err(failure) => {
                fenced |= matches!(failure, Failure::Record(_));
                (world.events)(Event::ActionFailed { action: action.clone(), failure: failure.clone() });
                outcome.failed.push(Failed { action, failure });
            }
        }
    }
    let is_told = outcome.failed.iter().any(|failed| matches!(failed.failure, Failure::Record(_)));
    if let (Err(why), false) = (world.record.flush().await, is_told)
        && let Some(Done { action, .. }) = outcome.done.pop()
    {
        // What was done last is not stored, as far as anybody can know.
        outcome.failed.push(Failed { action, failure: Failure::Record(why) });
    }
    let failed: BTreeSet<&str> = outcome.failed.iter().map(|failed| failed.action.id.as_str()).collect();
    let skipped = graph.not_started(&failed);
    let skipped =
        skipped.into_iter().map(|(action, because)| Skipped { action: action.clone(), because: because.map(str::to_owned) });
    outcome.skipped = untouched.into_iter().chain(skipped).filter(|skipped| !is_check(&skipped.action)).collect();
    let effective = shared.effective.read().await;
    let unfinished = failed.into_iter().chain(outcome.skipped.iter().map(|skipped| skipped.action.id.as_str()));
    outcome.partial = unfinished.filter(|id| effective.contains(*id)).count();
    outcome.stopped = world.stop.is_cancelled() && !outcome.skipped.is_empty();
    outcome
}

/// The join of this control-plane node, and the one that may start as soon as its etcd member votes. Only those of a new cluster
/// overlap: a cluster that has users keeps proving each node before it takes the next.
fn overlapping_joins<'a>(plan: &'a Plan, voter: &str) -> Option<(&'a Action, &'a Action)> {
    let of = |wanted: NodeTask| {
        plan.actions.iter().filter(move |action| matches!(action.work, Work::Node { task, .. } if task == wanted))
    };
    of(NodeTask::Init).next()?;
    let voter = ResourceId::Instance(voter.to_owned());
    let mut joins = of(NodeTask::JoinControlPlane).skip_while(|join| join.resource != voter);
    joins.next().zip(joins.next())
}

async fn timed(shared: Arc<Shared>, plan: &Plan, action: Action) -> (Action, Result<Performed, Failure>, f64) {
    let begun = shared.world.clock.now();
    let result = if action.id == launch_check::id() {
        launch_check::perform(&shared, plan).await.map(|()| Performed::Done(None))
    } else {
        work::perform(&shared, &action).await
    };
    let seconds = shared.world.clock.now().duration_since(begun).as_secs_f64();
    (action, result, seconds)
}
