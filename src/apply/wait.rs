//! Waiting for instances, gateways and load balancers: one listing serves everybody who waits.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

use crate::apply::call::{elapsed, is_young};
use crate::apply::event::{Event, Failure};
use crate::apply::world::World;
use crate::bootstrap::NodeEvent;
use crate::change::{Change, Ref};
use crate::cloud::optional::if_there;
use crate::cloud::{CloudError, SETTLE, Scope};
use crate::desired::balancer;
use crate::observed::InstanceState;
use crate::observed::{Instance, LoadBalancer, NatGateway, ScalingGroup};
use crate::plan::Until;
use crate::plan::found::Tagged;

/// The shortest pause between two looks at what is waited for.
const BETWEEN_READS: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// Until the first look at the instances whose machines are worked on; one listing serves all of them. The longer one has lived, the less likely
/// it ends.
const FIRST_GLANCE: Duration = Duration::from_secs(30);
/// An instance that takes longer to shut down is forced off.
const SHUTDOWN: Duration = Duration::from_secs(3 * 60);
/// Instances boot within minutes; a NAT gateway takes two or three.
pub(super) const DEADLINE: Duration = Duration::from_secs(15 * 60);

/// How long to wait before the next look: a quarter of what was waited already, so that slow machines cost few calls.
pub fn pause(first: Duration, waited: Duration) -> Duration {
    (waited / 4).clamp(first, LONGEST_PAUSE)
}

/// The last listing of one kind, with the time at which it began.
pub(super) struct Listing<T>(Mutex<Option<(jiff::Timestamp, Arc<Vec<T>>)>>);

impl<T> Default for Listing<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Listing<T> {
    /// A listing that began after `since`; whoever comes first reads, the others wait for the answer.
    pub(super) async fn after(
        &self,
        world: &World,
        since: jiff::Timestamp,
        read: impl Future<Output = Result<Vec<T>, CloudError>>,
    ) -> Result<Arc<Vec<T>>, CloudError> {
        let mut last = self.0.lock().await;
        if let Some((at, listing)) = last.as_ref()
            && *at > since
        {
            return Ok(Arc::clone(listing));
        }
        let begun = world.clock.now();
        let listing = Arc::new(read.await?);
        *last = Some((begun, Arc::clone(&listing)));
        Ok(listing)
    }
}

/// The last listings, shared by all waiters.
#[derive(Default)]
pub struct Watch {
    instances: Listing<Instance>,
    gateways: Listing<NatGateway>,
    pub(super) groups: Listing<ScalingGroup>,
}

impl Watch {
    async fn instances(&self, world: &World, since: jiff::Timestamp) -> Result<Arc<Vec<Instance>>, CloudError> {
        self.instances.after(world, since, world.cloud.instances(&Scope::Uid(world.uid.clone()))).await
    }

    async fn gateways(&self, world: &World, since: jiff::Timestamp) -> Result<Arc<Vec<NatGateway>>, CloudError> {
        self.gateways.after(world, since, world.cloud.nat_gateways(&Scope::Uid(world.uid.clone()))).await
    }
}

/// Waits for an object; gives the instance's addresses where it waited for one to run.
pub async fn until(world: &World, watch: &Watch, action: &str, until: Until, id: &str) -> Result<Option<Instance>, Failure> {
    let (poll, mut paused) = (world.clock.poll(DEADLINE), Duration::ZERO);
    let mut may_force = matches!(until, Until::InstanceTerminated | Until::InstanceTerminatedFirst);
    loop {
        let (since, waited) = (world.clock.now(), poll.waited());
        // What another one saw during the second half of the pause is new enough: machines that start together are looked at together.
        let what = match look(world, watch, since - paused / 2, until, id).await {
            Ok(Looked::Gone) if waited >= SETTLE || !is_young(world, id) => return Ok(None),
            Ok(Looked::Gone) => "not listed".into(),
            Ok(Looked::Done(instance)) => return Ok(instance.map(|instance| *instance)),
            Ok(Looked::NotYet(what)) => what,
            Ok(Looked::Never(why)) => return Err(Failure::Timeout(why)),
            Ok(Looked::Ended(reason)) => return Err(Failure::Ended { id: id.to_owned(), reason }),
            Err(error) if error.class.is_transient() => error.to_string(),
            Err(error) => return Err(Failure::Cloud(error)),
        };
        // Somebody else may have terminated it without `Force`. If EC2 refuses, the wait continues.
        if may_force && poll.waited() > SHUTDOWN {
            may_force = false;
            if let Err(error) = world.cloud.change(&Change::TerminateInstance { instance: Ref::Known(id.to_owned()) }).await {
                (world.events)(Event::Note(format!("{id} cannot be forced off: {error}")));
            }
        }
        paused = pause(BETWEEN_READS, poll.waited());
        if !world.await_next_look(&poll, action, &what, paused).await? {
            return Err(Failure::Timeout(format!("{id}: {what} after {} min", DEADLINE.as_secs() / 60)));
        }
    }
}

/// Waits until the network interfaces of a deleted load balancer are gone.
pub async fn interfaces(world: &World, action: &str, vpc: &str, description: &str) -> Result<(), Failure> {
    polled(world, action, || async {
        // Where they may not be listed, the deletes that follow wait for them instead.
        let (interfaces, _) = crate::cloud::optional::or_poorer(world.cloud.network_interfaces(vpc).await)?;
        let is_left = interfaces.iter().any(|interface| interface.description == description);
        Ok(if is_left { Err(format!("the network interfaces of {description} to be deleted")) } else { Ok(()) })
    })
    .await
}

/// Waits until the load balancer sends connections to one of these instances. A new target takes minutes.
pub async fn target(world: &World, action: &str, group: &str, instances: &[String]) -> Result<(), Failure> {
    polled(world, action, || async {
        let all = if_there(world.cloud.targets(group).await)?.unwrap_or_default();
        let mut meant = all.iter().filter(|target| instances.contains(&target.instance));
        if meant.clone().any(|target| target.unwell.is_none()) {
            return Ok(Ok(()));
        }
        let why = meant.find_map(|target| target.unwell.as_deref()).unwrap_or("not listed");
        Ok(Err(format!("{} to be healthy at the load balancer ({})", instances.join(" or "), why)))
    })
    .await
    .map_err(|failure| match failure {
        Failure::Timeout(what) => {
            Failure::Timeout(format!("{what}; if its API server is ready, set api.tcp_health_check = true"))
        }
        other => other,
    })
}

/// Waits until the load balancer of the API is listed.
pub async fn balancer(world: &World, action: &str) -> Result<LoadBalancer, Failure> {
    let name = balancer::name(&world.record.state().cluster);
    polled(world, action, || async { Ok(world.cloud.load_balancer(&name).await?.ok_or_else(|| format!("{name} to be listed"))) })
        .await
}

/// Waits until AWS has given a new VPC its IPv6 range.
pub async fn ipv6_range(world: &World, action: &str, vpc: &str) -> Result<ipnet::Ipv6Net, Failure> {
    polled(world, action, || async {
        let listed = world.cloud.vpcs(&Scope::Vpc(vpc.to_owned())).await?;
        Ok(listed.first().and_then(|vpc| vpc.ipv6).ok_or_else(|| format!("{vpc} to get its IPv6 range")))
    })
    .await
}

/// Looks until there is an answer. A look without one says what is waited for.
pub(super) async fn polled<T, F>(world: &World, action: &str, look: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<Result<T, String>, CloudError>>,
{
    let poll = world.clock.poll(DEADLINE);
    loop {
        let what = match look().await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(what)) => what,
            Err(error) if error.class.is_transient() => format!("an answer ({error})"),
            Err(error) => return Err(Failure::Cloud(error)),
        };
        if !world.await_next_look(&poll, action, &what, pause(3 * BETWEEN_READS, poll.waited())).await? {
            return Err(Failure::Timeout(format!("waited {} min for {what}", poll.waited().as_secs() / 60)));
        }
    }
}

/// Ends only when AWS says that a machine that is worked on has ended or stands still: SSH alone would wait for it to boot.
pub async fn lost(world: &World, watch: &Watch, instance: &str) -> String {
    let begun = world.clock.now();
    loop {
        let since = world.clock.now();
        let pause = (elapsed(begun, since) / 2).max(FIRST_GLANCE);
        world.clock.wait(pause).await;
        // Whoever works on it meets what keeps the account from answering. What was seen for another one meanwhile is new enough.
        let Ok(listing) = watch.instances(world, since + pause / 2).await else { continue };
        let state = listing.iter().find(|seen| seen.id == instance && (!seen.is_live() || seen.is_stopped()));
        if let Some(state) = state.map(|seen| seen.state) {
            return format!("{instance} is {state}: AWS or somebody else has terminated it");
        }
    }
}

/// A place among the nodes that are worked on at once.
pub async fn turn<'a>(world: &World, places: &'a Semaphore, slot: &str) -> Result<SemaphorePermit<'a>, Failure> {
    if let Ok(place) = places.try_acquire() {
        return Ok(place);
    }
    let event = NodeEvent::Waiting(format!("a free slot: at most {} nodes run at once", world.node_limit));
    (world.events)(Event::Node { slot: slot.to_owned(), event });
    places.acquire().await.map_err(|_| Failure::Defect("the run is over".into()))
}

enum Looked {
    Done(Option<Box<Instance>>),
    /// Not in the listing: ended long ago, or made a moment ago.
    Gone,
    NotYet(String),
    Never(String),
    /// Why an instance did not come to run.
    Ended(String),
}

/// An object that is not new and not listed may only have lost its tags.
fn widen_scope(world: &World, listing: &[impl Tagged], until: Until, id: &str) -> Option<Scope> {
    // The record of a NAT gateway goes with the call that deletes it, so its age is not known.
    let is_missing = listing.iter().all(|object| object.id() != id) && (until == Until::NatDeleted || !is_young(world, id));
    is_missing.then(|| world.vpc_id().map_or(Scope::Region, Scope::Vpc))
}

async fn look(world: &World, watch: &Watch, since: jiff::Timestamp, until: Until, id: &str) -> Result<Looked, CloudError> {
    Ok(match until {
        Until::InstanceRunning | Until::InstanceStopped | Until::InstanceTerminated | Until::InstanceTerminatedFirst => {
            let mut listing = watch.instances(world, since).await?;
            if let Some(wider) = widen_scope(world, &listing, until, id) {
                listing = Arc::new(world.cloud.instances(&wider).await?);
            }
            let instance = listing.iter().find(|instance| instance.id == id);
            match (until, instance.map(|instance| instance.state)) {
                (Until::InstanceRunning, Some(InstanceState::Running)) => Looked::Done(instance.cloned().map(Box::new)),
                (Until::InstanceRunning, Some(InstanceState::Terminated | InstanceState::ShuttingDown)) => {
                    let why = instance.and_then(|instance| instance.reason.clone());
                    let why = why.unwrap_or_else(|| "AWS does not say why".into());
                    Looked::Ended(why)
                }
                (Until::InstanceStopped, Some(InstanceState::Stopped | InstanceState::Terminated)) => Looked::Done(None),
                // Terminated instances leave the listing after about an hour.
                (Until::InstanceTerminated | Until::InstanceTerminatedFirst, Some(InstanceState::Terminated)) => {
                    Looked::Done(None)
                }
                (Until::InstanceTerminated | Until::InstanceTerminatedFirst, None) => Looked::Gone,
                (_, Some(state)) => Looked::NotYet(format!("{id} is {state}")),
                (_, None) => Looked::NotYet(format!("{id} is not listed yet")),
            }
        }
        Until::NatAvailable | Until::NatDeleted => {
            let mut listing = watch.gateways(world, since).await?;
            if let Some(wider) = widen_scope(world, &listing, until, id) {
                listing = Arc::new(world.cloud.nat_gateways(&wider).await?);
            }
            let state = listing.iter().find(|gateway| gateway.id == id).map(|gateway| gateway.state.as_str());
            match (until, state) {
                (Until::NatAvailable, Some("available")) | (Until::NatDeleted, Some("deleted")) => Looked::Done(None),
                (Until::NatDeleted, None) => Looked::Gone,
                (Until::NatAvailable, Some("failed")) => Looked::Never(format!("{id} failed to start")),
                (_, state) => Looked::NotYet(format!("{id} is {}", state.unwrap_or("not listed yet"))),
            }
        }
    })
}
