//! Makes one change in the account, and decides how to react to each error.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;

use crate::apply::event::{Event, Failure};
use crate::apply::nature::{Nature, nature};
pub use crate::apply::nature::{is_create, needs_intent, stamp};
use crate::apply::world::World;
use crate::change::{Asg, Change, Changed, Elb, Iam, RecordVerb, Ref, Tags};
use crate::cloud::calls::{self, Grant, Part};
use crate::cloud::codes::ISSUER_UNREACHABLE;
use crate::cloud::optional::or_poorer;
use crate::cloud::{CloudError, ErrorClass, NetworkInterface, SETTLE, Scope, around};
use crate::desired::{Leftover, balancer, tags};
use crate::plan::found::Tagged;
use crate::plan::{Blocker, blockers};

const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// How long a transient error is retried.
const PATIENCE: Duration = Duration::from_secs(5 * 60);

/// Whether a change may have reached AWS before. If so, "it exists" may be the result of that earlier call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    Never,
    Possibly,
}

/// The reaction to an error. A duration limits the retries, and counts from the first call.
enum Reaction {
    Fail,
    /// The error shows that the account is as the change would leave it.
    Succeed,
    Retry(Duration),
    /// Reads once whether the change is in effect, and retries if it is not.
    ReadOnce(Duration),
    /// Reads until the listings have settled, and retries if the change is still not in effect.
    Search(Duration),
}

/// Makes a change, and retries it where the error shows that this is safe.
pub async fn make(world: &World, action: &str, change: &Change, mut sent: Sent) -> Result<Changed, Failure> {
    let begun = world.clock.now();
    let mut pause = FIRST_PAUSE;
    loop {
        let error = match world.cloud.change(change).await {
            Ok(changed) => return Ok(changed),
            Err(error) => error,
        };
        let waited = elapsed(begun, world.clock.now());
        if error.class == ErrorClass::Ambiguous && error.code != ISSUER_UNREACHABLE {
            sent = Sent::Possibly;
        }
        let (found, limit) = match choose_reaction(world, change, &error, waited, sent).await {
            Reaction::Fail => (None, Duration::ZERO),
            Reaction::Succeed => return Ok(Changed::default()),
            Reaction::Retry(limit) => (None, limit),
            Reaction::ReadOnce(limit) => (find_once(world, change).await.map_err(Failure::Cloud)?, limit),
            Reaction::Search(limit) => (find(world, change, world.clock.now()).await?, limit),
        };
        match found {
            Some(changed) => return Ok(changed),
            None if waited >= limit => return Err(explain_failure(world, change, error).await),
            None => (world.events)(Event::Again { action: action.to_owned(), error, in_seconds: pause.as_secs() }),
        }
        world.pause(pause).await?;
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

/// Three special cases take precedence. Otherwise the class of the error decides.
async fn choose_reaction(world: &World, change: &Change, error: &CloudError, waited: Duration, sent: Sent) -> Reaction {
    if error.code == ISSUER_UNREACHABLE {
        return Reaction::Retry(SETTLE);
    }
    // EC2 refuses to repeat these, and a volume is in use until its old instance has shut down.
    let moves_volume = matches!(change, Change::AttachVolume { .. } | Change::DetachVolume { .. });
    if moves_volume && matches!(error.class, ErrorClass::InUse | ErrorClass::Retryable | ErrorClass::NotFound) {
        return Reaction::ReadOnce(PATIENCE);
    }
    // A private zone keeps its last VPC, even one that is being deleted.
    let nature = nature(change);
    if nature == Nature::Delete && error.code == "LastVPCAssociation" && !error.class.is_transient() {
        return Reaction::Succeed;
    }
    let retry_if = |is_worthwhile: bool, limit| if is_worthwhile { Reaction::Retry(limit) } else { Reaction::Fail };
    match (error.class, nature) {
        (ErrorClass::Ambiguous, Nature::Create) => Reaction::Search(PATIENCE),
        (ErrorClass::Ambiguous | ErrorClass::Retryable | ErrorClass::Throttled, _) => Reaction::Retry(PATIENCE),
        (ErrorClass::NotFound, _) => react_to_not_found(world, change, error, waited),
        (ErrorClass::Exists, Nature::Set) if serves_another_zone(change, error) => Reaction::Fail,
        (ErrorClass::Exists, Nature::Set) if !is_record_create(change) => Reaction::Succeed,
        (ErrorClass::Exists, Nature::Create | Nature::Set) if sent == Sent::Possibly => Reaction::Search(SETTLE),
        // IAM may not see the tags of a new object yet.
        (ErrorClass::Denied, _) => retry_if(waited < SETTLE && depends_on_new_tag(world, change), SETTLE),
        (ErrorClass::InUse, Nature::Delete) => {
            retry_if(waited < PATIENCE && !stays_blocked(world, change, waited).await, PATIENCE)
        }
        _ => Reaction::Fail,
    }
}

/// "Not found" means either that an object is gone, or that it is too new to be visible everywhere.
fn react_to_not_found(world: &World, change: &Change, error: &CloudError, waited: Duration) -> Reaction {
    match change {
        // Route 53 refuses a whole batch if one of its records is gone, even through a call whose response was lost.
        // A policy that stays attached would count as somebody else's from now on.
        Change::ChangeRecords { .. }
        | Change::DisassociateZone { .. }
        | Change::Iam { edit: Iam::Detach(_) | Iam::DeleteRole | Iam::DeleteProfile | Iam::DeleteProvider, .. }
        | Change::Asg { edit: Asg::Detach { .. } | Asg::DeleteTemplate(_), .. }
        | Change::Elb { edit: Elb::DeleteBalancer(_) | Elb::DeleteGroup(_) } => Reaction::Search(SETTLE),
        // Deleting a target group that is gone gives no error. One that stays holds no VPC, and is not found without it.
        Change::DeleteLeftover { kind: Leftover::TargetGroup, .. } => Reaction::Retry(SETTLE),
        _ => match nature(change) {
            // A new object that is taken for gone would stay, and nobody would know.
            Nature::Delete if waited < SETTLE && concerns_new_object(world, change, error) => Reaction::Retry(SETTLE),
            Nature::Delete => Reaction::Succeed,
            // EC2 learns of a new instance profile later than of its own objects.
            _ if error.code == "InvalidParameterValue" || matches!(change, Change::Asg { .. }) => Reaction::Retry(2 * SETTLE),
            _ => Reaction::Retry(SETTLE),
        },
    }
}

/// Whether "not found" may refer to an object that was created a moment ago.
fn concerns_new_object(world: &World, change: &Change, error: &CloudError) -> bool {
    match change {
        // The group is not found, rather than the rule to revoke.
        Change::RevokeRules { .. } => error.code.starts_with("InvalidGroup"),
        // The association is not found, not the object.
        Change::Elb { edit: Elb::Deregister { .. } } => false,
        Change::DetachInternetGateway { .. } | Change::DisassociateRouteTable { .. } | Change::DeleteKeyPair { .. } => false,
        _ => change.clone().refs_mut().first().and_then(|reference| reference.known()).is_some_and(|id| is_young(world, id)),
    }
}

/// Whether a policy allows this change because of tags, and one of its objects is young.
fn depends_on_new_tag(world: &World, change: &Change) -> bool {
    match (calls::of(change).grant, change) {
        (Grant::Apart(Part::Scaling), Change::Asg { name, .. }) => is_young(world, name),
        (Grant::Owned | Grant::Tagging, _)
        | (Grant::Apart(Part::Machines | Part::EtcdVolumes | Part::Api | Part::MakeIpv6 | Part::Ipv6), _) => {
            change.clone().refs_mut().iter().any(|reference| reference.known().is_some_and(|id| is_young(world, id)))
        }
        _ => false,
    }
}

/// Whether AWS may not know an object everywhere yet (EC2 developer guide, "Eventual consistency"). An object that is not
/// recorded counts as young, because its age is unknown.
pub fn is_young(world: &World, id: &str) -> bool {
    let state = world.record.state();
    let created = state.resources.values().find(|record| record.id == id).and_then(|record| record.created.parse().ok());
    created.is_none_or(|created| elapsed(created, world.clock.now()) < SETTLE)
}

pub fn elapsed(from: Timestamp, to: Timestamp) -> Duration {
    to.duration_since(from).try_into().unwrap_or_default()
}

/// Whether a VPC already has another private zone of that name. The message names it: "... has already been associated with
/// the hosted zone Z0123 with the same domain name".
fn serves_another_zone(change: &Change, error: &CloudError) -> bool {
    matches!(change, Change::AssociateZone { zone, .. } if !error.message.contains(zone.as_str()))
}

/// A domain that has all of these records: the cluster's name, unless external-dns made them.
fn find_common_domain(changes: &[crate::change::RecordChange], cluster: &str) -> String {
    let first = changes.first().map(|change| change.name.as_str());
    let parents = std::iter::successors(first, |name| Some(name.split_once('.')?.1));
    let has_all = |domain: &&str| changes.iter().all(|change| crate::desired::dns::is_within(&change.name, domain));
    std::iter::once(cluster).chain(parents).find(has_all).unwrap_or(cluster).to_owned()
}

fn is_record_create(change: &Change) -> bool {
    let Change::ChangeRecords { changes, .. } = change else { return false };
    changes.iter().any(|change| change.verb == RecordVerb::Create)
}

/// Finds the result of a call whose response was lost. `asked` is the time of that call, or a moment before.
pub async fn find(world: &World, change: &Change, asked: Timestamp) -> Result<Option<Changed>, Failure> {
    search(world, asked, || find_once(world, change)).await
}

/// Repeats `look` until it finds something, or has missed twice and the call is old enough: tag listings lag behind
/// (cluster-api-provider-aws#6131). That may still be too early for a call that was retried long after its intent was written.
/// Its object is then a duplicate, which the next plan deletes.
async fn search<F>(world: &World, asked: Timestamp, look: impl Fn() -> F) -> Result<Option<Changed>, Failure>
where
    F: Future<Output = Result<Option<Changed>, CloudError>>,
{
    // A time from a clock that runs ahead would be in the future, and prolong the wait.
    let asked = asked.min(world.clock.now());
    let mut misses = 0;
    loop {
        if let Some(found) = look().await.map_err(Failure::Cloud)? {
            return Ok(Some(found));
        }
        misses += 1;
        if misses >= 2 && elapsed(asked, world.clock.now()) >= world.settle {
            return Ok(None);
        }
        world.pause(Duration::from_secs(2)).await?;
    }
}

async fn find_once(world: &World, change: &Change) -> Result<Option<Changed>, CloudError> {
    let cloud = world.cloud.as_ref();
    let scope = Scope::Uid(world.uid.clone());
    let balancer_name = || balancer::name(&world.record.state().cluster);
    Ok(match change {
        Change::CreateVpc { tags, .. } => find_own(&cloud.vpcs(&scope).await?, tags),
        Change::CreateSubnet { tags, .. } => find_own(&cloud.subnets(&scope).await?, tags),
        Change::CreateInternetGateway { tags } => find_own(&cloud.internet_gateways(&scope).await?, tags),
        Change::AllocateAddress { tags } => find_own(&cloud.addresses(&scope).await?, tags),
        Change::CreateSecurityGroup { tags, .. } => find_own(&cloud.security_groups(&scope).await?, tags),
        Change::ImportKeyPair { tags, .. } => find_own(&cloud.key_pairs(&scope).await?, tags),
        Change::Iam { name, edit: Iam::CreateRole { tags, .. } } => find_own(cloud.role(name).await?.as_slice(), tags),
        Change::Iam { name, edit: Iam::CreateProfile { tags, .. } } => find_own(cloud.profile(name).await?.as_slice(), tags),
        Change::Iam { name, edit: Iam::CreateProvider { tags, .. } } => find_own(cloud.provider(name).await?.as_slice(), tags),
        Change::Elb { edit: Elb::CreateBalancer { name, tags, .. } } => {
            find_own(cloud.load_balancer(name).await?.as_slice(), tags)
        }
        Change::Elb { edit: Elb::CreateGroup { name, tags, .. } } => find_own(cloud.target_group(name).await?.as_slice(), tags),
        Change::Asg { edit: Asg::CreateTemplate { tags, .. }, .. } => find_own(&cloud.launch_templates(&scope).await?, tags),
        Change::AttachVolume { volume, instance, .. } => is_attached(world, volume, instance).await?.then(Changed::default),
        Change::DetachVolume { volume, instance } => (!is_attached(world, volume, instance).await?).then(Changed::default),
        // Nobody looks for these once they are forgotten.
        Change::Iam { name, edit: Iam::DeleteRole } => cloud.role(name).await?.is_none().then(Changed::default),
        Change::Iam { name, edit: Iam::DeleteProfile } => cloud.profile(name).await?.is_none().then(Changed::default),
        Change::Iam { name, edit: Iam::DeleteProvider } => cloud.provider(name).await?.is_none().then(Changed::default),
        Change::Asg { edit: Asg::DeleteTemplate(id), .. } => {
            cloud.launch_templates(&scope).await?.iter().all(|one| id.known() != Some(&one.id)).then(Changed::default)
        }
        Change::Elb { edit: Elb::DeleteBalancer(id) } => {
            cloud.load_balancer(&balancer_name()).await?.is_none_or(|one| id.known() != Some(&one.id)).then(Changed::default)
        }
        Change::Elb { edit: Elb::DeleteGroup(id) } => {
            cloud.target_group(&balancer_name()).await?.is_none_or(|one| id.known() != Some(&one.id)).then(Changed::default)
        }
        Change::Asg { edit: Asg::Create { tags, .. }, .. } => find_own(&cloud.scaling_groups(&scope).await?, tags),
        // The group would replace a machine that is terminated in it.
        Change::Asg { edit: Asg::Detach { instance, .. }, .. } => {
            let groups = cloud.scaling_groups(&scope).await?;
            let mut members = groups.iter().flat_map(|group| &group.members);
            members.all(|member| member.id != *instance || !member.serves()).then(Changed::default)
        }
        Change::Iam { name, edit: Iam::Detach(arn) } => {
            cloud.role(name).await?.is_none_or(|role| !role.managed.contains(arn)).then(Changed::default)
        }
        Change::ChangeRecords { zone, changes } => {
            let domain = find_common_domain(changes, &world.record.state().cluster);
            let records = match cloud.records(zone, &domain).await {
                // With the zone its records are gone.
                Err(error) if error.class == ErrorClass::NotFound => vec![],
                answer => answer?,
            };
            let done = changes.iter().all(|change| {
                let set = change.routing.as_ref().and_then(|routing| routing.set_identifier.as_deref());
                let mut named = records.iter().filter(|record| record.name == change.name && record.kind == change.kind);
                let have = named.find(|record| record.set_identifier() == set);
                let have = have.map(|record| BTreeSet::from_iter(record.values.iter().map(String::as_str)));
                let want: BTreeSet<&str> = change.values.iter().filter_map(Ref::known).collect();
                match change.verb {
                    RecordVerb::Delete => have.is_none(),
                    RecordVerb::Create | RecordVerb::Upsert => have == Some(want),
                }
            });
            done.then(Changed::default)
        }
        // A VPC that is gone stays among those of the zone, and could not be disassociated then.
        Change::DisassociateZone { zone, vpc } => {
            let (zones, _) = or_poorer(cloud.hosted_zones(zone).await)?;
            let serves = zones.first().zip(vpc.known()).and_then(|(zone, vpc)| zone.serves(vpc));
            (serves != Some(true)).then(Changed::default)
        }
        _ => None,
    })
}

async fn is_attached(world: &World, volume: &str, instance: &Ref) -> Result<bool, CloudError> {
    Ok(world.cloud.etcd_volumes(&world.uid).await?.iter().any(|one| one.id == volume && one.instance() == instance.known()))
}

/// Finds the live object whose attempt tag equals that of `own`.
fn find_own<T: Tagged>(objects: &[T], own: &Tags) -> Option<Changed> {
    let attempt = own.get(tags::ATTEMPT)?;
    let found = objects.iter().find(|object| object.live() && object.tags().get(tags::ATTEMPT) == Some(attempt))?;
    Some(Changed { id: Some(found.id().to_owned()), ..Changed::default() })
}

/// Whether something that is not the cluster's holds the object, so that waiting does not help.
async fn stays_blocked(world: &World, change: &Change, waited: Duration) -> bool {
    waited > Duration::from_secs(30) && matches!(find_blocker(world, change).await, Ok(Some(_)))
}

/// Finds what keeps an object from being deleted. Returns its description and its owner.
async fn find_blocker(world: &World, change: &Change) -> Result<Option<(String, String)>, CloudError> {
    let held = match change {
        Change::DeleteSubnet { subnet: held }
        | Change::DeleteSecurityGroup { group: held }
        | Change::DeleteVpc { vpc: held }
        | Change::DetachInternetGateway { gateway: held, .. } => held.known(),
        _ => None,
    };
    let (Some(held), Some(vpc)) = (held, world.vpc_id()) else { return Ok(None) };
    let (around, _) = around(world.cloud.as_ref(), &vpc, &world.record.state().cluster).await?;
    if held == vpc {
        // All other resources of the cluster are deleted before the VPC.
        let state = world.record.state();
        let own = state.resources.values().map(|record| record.id.clone()).collect();
        let first = blockers(&state, &own, &around, &vpc).into_iter().next();
        let whose = |one: &Blocker| if one.whose.is_empty() { "somebody else's".to_owned() } else { one.whose.clone() };
        return Ok(first.map(|one| (format!("{} {} is in it", one.kind, one.id), whose(&one))));
    }
    let holds = |interface: &&NetworkInterface| {
        interface.subnet == held || interface.groups.iter().any(|group| group == held) || held.starts_with("igw-")
    };
    Ok(around.interfaces.iter().find(holds).map(|interface| {
        let owner = match (&interface.instance, &interface.requester) {
            (Some(instance), _) => format!("instance {instance}"),
            (None, Some(requester)) => format!("{} (created by {requester})", interface.description),
            (None, None) => interface.description.clone(),
        };
        (format!("network interface {} is in use", interface.id), owner)
    }))
}

async fn explain_failure(world: &World, change: &Change, mut error: CloudError) -> Failure {
    if error.class != ErrorClass::InUse {
        return Failure::Cloud(error);
    }
    match find_blocker(world, change).await {
        Ok(Some((blocker, owner))) => {
            let resource = change.clone().refs_mut().first().and_then(|reference| reference.known()).unwrap_or("it").to_owned();
            return Failure::Blocked { resource, blocker, owner };
        }
        Ok(None) => {}
        Err(unseen) => error.message.push_str(&format!("; its owner cannot be looked up:  {unseen}")),
    }
    Failure::Cloud(error)
}

/// Finds an object by its attempt tag, for a call with a client token that must not or cannot be sent again.
pub async fn find_by_token(world: &World, change: &Change, attempt: &str, asked: Timestamp) -> Result<Option<Changed>, Failure> {
    let scope = &Scope::Uid(world.uid.clone());
    let own = &Tags::from([(tags::ATTEMPT.to_owned(), attempt.to_owned())]);
    let cloud = world.cloud.as_ref();
    let look = || async move {
        match change {
            Change::RunInstance { .. } => cloud.instances(scope).await.map(|all| find_own(&all, own)),
            Change::CreateNatGateway { .. } => cloud.nat_gateways(scope).await.map(|all| find_own(&all, own)),
            _ => cloud.route_tables(scope).await.map(|all| find_own(&all, own)),
        }
    };
    search(world, asked, look).await
}
