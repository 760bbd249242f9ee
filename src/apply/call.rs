//! Makes one change and knows what each kind of failure allows.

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
/// How long a passing failure is put up with.
const PATIENCE: Duration = Duration::from_secs(5 * 60);

/// Makes a change, again where the failure says that this is safe. `resumed`: the change may have been carried out by an
/// earlier run.
pub async fn make(world: &World, action: &str, change: &Change, resumed: bool) -> Result<Changed, Failure> {
    let nature = nature(change);
    let begun = world.clock.now();
    let mut pause = FIRST_PAUSE;
    // Once an answer was lost, "it exists" or "it is gone" may be our own doing.
    let mut maybe_done = resumed;
    loop {
        let error = match world.cloud.change(change).await {
            Ok(changed) => return Ok(changed),
            Err(error) => error,
        };
        let waited = elapsed(begun, world.clock.now());
        let again = match (error.class, nature) {
            _ if error.code == ISSUER_UNREACHABLE => waited < SETTLE,
            // EC2 refuses to repeat these, and a volume is in use until its old instance has shut down.
            (ErrorClass::InUse | ErrorClass::Retryable | ErrorClass::NotFound, _)
                if matches!(change, Change::AttachVolume { .. } | Change::DetachVolume { .. }) =>
            {
                match find_once(world, change).await.map_err(Failure::Cloud)? {
                    Some(changed) => return Ok(changed),
                    None => waited < PATIENCE,
                }
            }
            (ErrorClass::Retryable | ErrorClass::Throttled, _) => waited < PATIENCE,
            (ErrorClass::Ambiguous, _) => {
                maybe_done = true;
                if nature == Nature::Create
                    && let Some(changed) = find(world, change, world.clock.now()).await?
                {
                    return Ok(changed);
                }
                waited < PATIENCE
            }
            // Route 53 refuses a whole batch where one of its records is gone, be it by a call whose answer was lost.
            // A policy that stays attached would count as somebody else's from now on.
            (ErrorClass::NotFound, _)
                if matches!(
                    change,
                    Change::ChangeRecords { .. }
                        | Change::DisassociateZone { .. }
                        | Change::Iam { edit: Iam::Detach(_) | Iam::DeleteRole | Iam::DeleteProfile | Iam::DeleteProvider, .. }
                        | Change::Asg { edit: Asg::Detach { .. } | Asg::DeleteTemplate(_), .. }
                        | Change::Elb { edit: Elb::DeleteBalancer(_) | Elb::DeleteGroup(_) }
                ) =>
            {
                match find(world, change, world.clock.now()).await? {
                    Some(changed) => return Ok(changed),
                    None => waited < SETTLE,
                }
            }
            // AWS deletes a target group that is gone without an error. One that stays holds no VPC, and is not found without it.
            (ErrorClass::NotFound, _) if matches!(change, Change::DeleteLeftover { kind: Leftover::TargetGroup, .. }) => {
                waited < SETTLE
            }
            // An object that is not known everywhere yet is not gone: it would stay, and nobody would know.
            (ErrorClass::NotFound, Nature::Delete) if waited < SETTLE && names_young(world, change, &error) => true,
            (ErrorClass::NotFound, Nature::Delete) => return Ok(Changed::default()),
            // EC2 learns of a new instance profile later than of its own objects.
            (ErrorClass::NotFound, _) if error.code == "InvalidParameterValue" || matches!(change, Change::Asg { .. }) => {
                waited < 2 * SETTLE
            }
            // An object that this run has just made, or that a listing has just shown, is not visible everywhere yet.
            (ErrorClass::NotFound, _) => waited < SETTLE,
            // A private zone keeps its last VPC, also one that ends.
            (_, Nature::Delete) if error.code == "LastVPCAssociation" => return Ok(Changed::default()),
            (ErrorClass::Exists, Nature::Set) if serves_another(change, &error) => false,
            (ErrorClass::Exists, Nature::Set) if !is_record_create(change) => return Ok(Changed::default()),
            (ErrorClass::Exists, Nature::Create | Nature::Set) if maybe_done => {
                match find(world, change, world.clock.now()).await? {
                    Some(changed) => return Ok(changed),
                    None => waited < SETTLE,
                }
            }
            // What allows it is a tag of an object that was made a moment ago: IAM may not see that tag yet.
            (ErrorClass::Denied, _) => waited < SETTLE && rests_on_a_new_tag(world, change),
            (ErrorClass::InUse, Nature::Delete) => waited < PATIENCE && !blocked_for_good(world, change, waited).await,
            _ => false,
        };
        if !again {
            return Err(failure(world, change, error).await);
        }
        (world.events)(Event::Again { action: action.to_owned(), error, in_seconds: pause.as_secs() });
        world.pause(pause).await?;
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

/// Whether "not found" may mean that an object was made a moment ago.
fn names_young(world: &World, change: &Change, error: &CloudError) -> bool {
    match change {
        // The group is not found, rather than the rule that is to go.
        Change::RevokeRules { .. } => error.code.starts_with("InvalidGroup"),
        // The tie is not found, not the object.
        Change::Elb { edit: Elb::Deregister { .. } } => false,
        Change::DetachInternetGateway { .. } | Change::DisassociateRouteTable { .. } | Change::DeleteKeyPair { .. } => false,
        _ => {
            let mut change = change.clone();
            change.refs_mut().first().and_then(|reference| reference.known()).is_some_and(|id| is_young(world, id))
        }
    }
}

/// Whether a policy allows this change because of tags, and one of its objects is young.
fn rests_on_a_new_tag(world: &World, change: &Change) -> bool {
    let by_tag = matches!(
        calls::of(change).grant,
        Grant::Owned
            | Grant::Tagging
            | Grant::Apart(Part::Machines | Part::EtcdVolumes | Part::Api | Part::MakeIpv6 | Part::Ipv6)
    );
    if let (Change::Asg { name, .. }, Grant::Apart(Part::Scaling)) = (change, calls::of(change).grant) {
        return is_young(world, name);
    }
    let mut change = change.clone();
    by_tag && change.refs_mut().iter().any(|reference| reference.known().is_some_and(|id| is_young(world, id)))
}

/// Whether AWS may not know an object everywhere yet (EC2 developer guide, "Eventual consistency"). Of one that is not recorded nobody
/// knows when it was made.
pub fn is_young(world: &World, id: &str) -> bool {
    let state = world.record.state();
    let created = state.resources.values().find(|record| record.id == id).and_then(|record| record.created.parse().ok());
    created.is_none_or(|created| elapsed(created, world.clock.now()) < SETTLE)
}

pub fn elapsed(from: Timestamp, to: Timestamp) -> Duration {
    to.duration_since(from).try_into().unwrap_or_default()
}

/// Whether a VPC has a private zone of that name already, and it is another one. The message tells: "... has already been associated with
/// the hosted zone Z0123 with the same domain name".
fn serves_another(change: &Change, error: &CloudError) -> bool {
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

/// An object that carries this change's attempt: made by a call whose answer was lost. `asked` is when, or a moment before.
pub async fn find(world: &World, change: &Change, asked: Timestamp) -> Result<Option<Changed>, Failure> {
    looked_for(world, asked, || find_once(world, change)).await
}

/// A negative answer counts when the call is old enough, and given twice; tag listings lag behind (cluster-api-provider-aws#6131).
/// This may still come too early for a call that was made again long after its intent was written: what it made is then a twin, and
/// the next plan deletes it.
async fn looked_for<F>(world: &World, asked: Timestamp, look: impl Fn() -> F) -> Result<Option<Changed>, Failure>
where
    F: Future<Output = Result<Option<Changed>, CloudError>>,
{
    // By a clock that is ahead of this one it would be of the future, and waited for until then.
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
        Change::CreateVpc { tags, .. } => carrying(&cloud.vpcs(&scope).await?, tags),
        Change::CreateSubnet { tags, .. } => carrying(&cloud.subnets(&scope).await?, tags),
        Change::CreateInternetGateway { tags } => carrying(&cloud.internet_gateways(&scope).await?, tags),
        Change::AllocateAddress { tags } => carrying(&cloud.addresses(&scope).await?, tags),
        Change::CreateSecurityGroup { tags, .. } => carrying(&cloud.security_groups(&scope).await?, tags),
        Change::ImportKeyPair { tags, .. } => carrying(&cloud.key_pairs(&scope).await?, tags),
        Change::Iam { name, edit: Iam::CreateRole { tags, .. } } => carrying(cloud.role(name).await?.as_slice(), tags),
        Change::Iam { name, edit: Iam::CreateProfile { tags, .. } } => carrying(cloud.profile(name).await?.as_slice(), tags),
        Change::Iam { name, edit: Iam::CreateProvider { tags, .. } } => carrying(cloud.provider(name).await?.as_slice(), tags),
        Change::Elb { edit: Elb::CreateBalancer { name, tags, .. } } => {
            carrying(cloud.load_balancer(name).await?.as_slice(), tags)
        }
        Change::Elb { edit: Elb::CreateGroup { name, tags, .. } } => carrying(cloud.target_group(name).await?.as_slice(), tags),
        Change::Asg { edit: Asg::CreateTemplate { tags, .. }, .. } => carrying(&cloud.launch_templates(&scope).await?, tags),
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
        Change::Asg { edit: Asg::Create { tags, .. }, .. } => carrying(&cloud.scaling_groups(&scope).await?, tags),
        // The group would replace a machine that is terminated in it.
        Change::Asg { edit: Asg::Detach { instance, .. }, .. } => {
            let groups = cloud.scaling_groups(&scope).await?;
            groups
                .iter()
                .flat_map(|group| &group.members)
                .all(|member| member.id != *instance || !member.serves())
                .then(Changed::default)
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
                let have = records
                    .iter()
                    .find(|record| record.name == change.name && record.kind == change.kind && record.set_identifier() == set);
                let want: BTreeSet<&str> = change.values.iter().filter_map(Ref::known).collect();
                match change.verb {
                    RecordVerb::Delete => have.is_none(),
                    RecordVerb::Create | RecordVerb::Upsert => {
                        have.is_some_and(|record| record.values.iter().map(String::as_str).collect::<BTreeSet<_>>() == want)
                    }
                }
            });
            done.then(Changed::default)
        }
        // A VPC that is gone stays among those of the zone, and nobody could take it away then.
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

/// The live object with the attempt of these tags.
fn carrying<T: Tagged>(objects: &[T], own: &Tags) -> Option<Changed> {
    let attempt = own.get(tags::ATTEMPT)?;
    let found = objects.iter().find(|object| object.live() && object.tags().get(tags::ATTEMPT) == Some(attempt))?;
    Some(Changed { id: Some(found.id().to_owned()), ..Changed::default() })
}

/// Gives up early where something that is not the cluster's holds the object: waiting does not help.
async fn blocked_for_good(world: &World, change: &Change, waited: Duration) -> bool {
    waited > Duration::from_secs(30) && matches!(blocker(world, change).await, Ok(Some(_)))
}

/// What of others holds an object, and whose it is.
async fn blocker(world: &World, change: &Change) -> Result<Option<(String, String)>, CloudError> {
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
        // Everything of the cluster has gone before it.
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

async fn failure(world: &World, change: &Change, mut error: CloudError) -> Failure {
    if error.class != ErrorClass::InUse {
        return Failure::Cloud(error);
    }
    match blocker(world, change).await {
        Ok(Some((blocker, owner))) => {
            let mut change = change.clone();
            let resource = change.refs_mut().first().and_then(|reference| reference.known()).unwrap_or("it").to_owned();
            return Failure::Blocked { resource, blocker, owner };
        }
        Ok(None) => {}
        Err(unseen) => error.message.push_str(&format!("; its owner cannot be looked up:  {unseen}")),
    }
    Failure::Cloud(error)
}

/// An object of a kind with client token that carries an attempt, found by tag: where sending again is not wanted or not
/// possible any more.
pub async fn find_by_token(world: &World, change: &Change, attempt: &str, asked: Timestamp) -> Result<Option<Changed>, Failure> {
    let scope = &Scope::Uid(world.uid.clone());
    let own = &Tags::from([(tags::ATTEMPT.to_owned(), attempt.to_owned())]);
    let cloud = world.cloud.as_ref();
    let look = || async move {
        match change {
            Change::RunInstance { .. } => cloud.instances(scope).await.map(|all| carrying(&all, own)),
            Change::CreateNatGateway { .. } => cloud.nat_gateways(scope).await.map(|all| carrying(&all, own)),
            _ => cloud.route_tables(scope).await.map(|all| carrying(&all, own)),
        }
    };
    looked_for(world, asked, look).await
}
