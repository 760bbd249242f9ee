//! The hosted zone: which one is meant, and that the cluster's machines can ask it.

use crate::change::{Change, Ref};
use crate::desired::ResourceId;
use crate::desired::dns::is_zone_id;
use crate::observed::{HostedZone, Observed, meant};
use crate::plan::action::Call;
use crate::plan::builder::{Builder, create, create_id, update};
use crate::plan::drift::{BY_HAND, Drift};
use crate::plan::{ActionId, ActionKind};
use crate::recorded::State;

/// The hosted zone exists and is one, or the records are in one already.
pub fn check(builder: &mut Builder<'_>) {
    let zones = &builder.input.observed.hosted_zones;
    let (cluster, wanted) = (&builder.input.cluster.name, &builder.input.cluster.api.dns_zone);
    if recorded(builder).is_some() || !builder.input.cluster.has_zone() {
        return;
    }
    let (what, next) = match (zones.as_slice(), meant(zones)) {
        ([], _) if is_zone_id(wanted) => (
            format!("hosted zone {wanted} does not exist in this account"),
            "name one that `aws route53 list-hosted-zones` shows as api.dns_zone".to_owned(),
        ),
        ([], _) => (
            format!("hosted zone {wanted} does not exist in this account"),
            format!(
                "create it, and delegate it from the parent zone: aws route53 create-hosted-zone --name {wanted} --caller-reference \"$(date +%s)\""
            ),
        ),
        // The spec's checks have looked at a zone that is given by its name.
        (_, Some(zone)) if !cluster.ends_with(&format!(".{}", zone.name)) && *cluster != zone.name => (
            format!("the name {cluster} is not in hosted zone {wanted}, which is {}", zone.name),
            format!("name the hosted zone that holds the cluster's name, or rename the cluster to one below {}", zone.name),
        ),
        (_, Some(_)) => return,
        (several, None) => several_of_a_name(wanted, several),
    };
    builder.error(what, next);
}

/// Public ones, or private ones alone: a private one beside a public one is another view of the same names.
fn several_of_a_name(name: &str, zones: &[HostedZone]) -> (String, String) {
    let private = zones.iter().all(|zone| zone.private);
    let alike: Vec<&HostedZone> = zones.iter().filter(|zone| zone.private == private).collect();
    let words = |zone: &&HostedZone| {
        let (what, list) = match &zone.vpcs {
            Some(vpcs) => ("of", vpcs),
            None => ("name servers", &zone.name_servers),
        };
        if list.is_empty() { zone.id.clone() } else { format!("{} ({what} {})", zone.id, list.join(", ")) }
    };
    let ids = alike.iter().map(words).collect::<Vec<_>>().join("; ");
    let first = alike.first().map_or("", |zone| zone.id.as_str());
    let (kind, which) = match private {
        true => ("private hosted zone", "the one that is meant".to_owned()),
        false => ("hosted zone", format!("the one that is delegated, whose name servers `dig NS {name}` prints,")),
    };
    (format!("there is more than one {kind} {name}: {ids}"), format!("name {which} by its id, such as dns_zone = \"{first}\""))
}

/// The zone that the cluster's records are in, or will be.
pub fn of<'a>(builder: &Builder<'a>) -> Option<&'a HostedZone> {
    recorded(builder).or_else(|| meant(&builder.input.observed.hosted_zones))
}

/// The zone that holds records of the cluster already, where the spec's zone is that one, by its name or by its id.
pub fn recorded<'a>(builder: &Builder<'a>) -> Option<&'a HostedZone> {
    let record = builder.input.recorded.resources.get(&ResourceId::Records)?;
    builder.input.observed.hosted_zones.iter().find(|zone| zone.id == record.id)
}

/// Ids of the actions by which the machines come to find names of a private zone.
pub fn association_ids() -> [ActionId; 2] {
    [create_id(&ResourceId::ZoneAssociation), ActionKind::Associate.of(&ResourceId::ZoneAssociation)]
}

/// Machines ask the resolver of their VPC. That one knows the names of a private zone only where the zone is associated with the VPC, and
/// of a public one only where no private one of that name is (Route 53 developer guide, "Considerations when working with a private
/// hosted zone").
pub fn association(builder: &mut Builder<'_>) {
    let Some(zone) = of(builder).cloned() else { return };
    let vpc = builder.id_of(&ResourceId::Vpc);
    if !zone.private {
        return hidden(builder, &vpc);
    }
    if builder.input.previous.is_none() {
        builder.plan.warnings.push(format!(
            "{} will be found only in the VPCs of private hosted zone {}; elsewhere a kubeconfig points to the address \
                of a control-plane node",
            builder.desired.names.api, zone.id
        ));
    }
    let resource = ResourceId::ZoneAssociation;
    let serves = vpc.known().map(|vpc| zone.serves(vpc));
    // Where nobody may look: machines that have joined once found the name.
    if serves.is_some_and(|serves| serves.unwrap_or(builder.input.previous.is_some())) {
        return;
    }
    if builder.input.cluster.network.existing.is_some() {
        return not_ours(builder, &zone, &vpc);
    }
    let change = Change::AssociateZone { zone: zone.id.clone(), vpc: vpc.clone() };
    // Recorded first: of an association that nobody has written down a delete would think that a hand has made it.
    let calls = vec![Call::Record(zone.id.clone()), Call::Change(change)];
    let details = vec![format!("{} ({})", zone.name, zone.id)];
    let after = vec![create_id(&ResourceId::Vpc)];
    let mut action = if !builder.input.recorded.resources.contains_key(&resource) {
        create(resource, calls, after)
    } else if let (true, Some(vpc)) = (builder.was_finished(&resource), vpc.known()) {
        let drift = Drift::new(&resource, &zone.id, format!("association with {vpc}"), "not there", "there");
        let mut action = update(ActionKind::Associate, resource, calls, BY_HAND.into());
        builder.drifted(&mut action, vec![drift]);
        action
    } else {
        let mut action =
            update(ActionKind::Associate, resource, calls, "its creation was interrupted, or the VPC is another one".into());
        action.after = after;
        action
    };
    action.details.splice(0..0, details);
    builder.add(action);
}

/// An association would change what everybody in somebody else's VPC finds under the zone's name.
fn not_ours(builder: &mut Builder<'_>, zone: &HostedZone, vpc: &Ref) {
    let (id, region) = (&zone.id, builder.input.cluster.region());
    if let Some(vpc) = vpc.known().filter(|vpc| !vpc.is_empty() && zone.serves(vpc) == Some(false)) {
        builder.error(
            format!("private hosted zone {id} does not answer in {vpc}, which kubewright does not change"),
            format!("aws route53 associate-vpc-with-hosted-zone --hosted-zone-id {id} --vpc VPCRegion={region},VPCId={vpc}"),
        );
    }
}

/// The records are in a public zone, and a private one of that name serves the VPC.
fn hidden(builder: &mut Builder<'_>, vpc: &Ref) {
    let zones = &builder.input.observed.hosted_zones;
    let hides = |vpc: &&str| zones.iter().find(|zone| zone.private && zone.serves(vpc) == Some(true));
    let Some((vpc, zone)) = vpc.known().and_then(|vpc| Some((vpc, hides(&vpc)?))) else { return };
    if builder.input.previous.is_none() && builder.input.cluster.network.existing.is_some() {
        let what =
            format!("machines in {vpc} would not find the API: private hosted zone {} hides the public one there", zone.id);
        return builder.error_at(
            "api.dns_zone",
            what,
            format!("write dns_zone = \"{}\", or use a zone of another name", zone.id),
        );
    }
    let region = builder.input.cluster.region();
    builder.plan.warnings.push(format!(
        "private hosted zone {id} of the same name is associated with {vpc}: the cluster's machines see its records, and \
            not those of the public zone; to remove it: aws route53 disassociate-vpc-from-hosted-zone --hosted-zone-id {id} \
            --vpc VPCRegion={region},VPCId={vpc}",
        id = zone.id
    ));
}

/// What a delete does about the association of a VPC that ends. AWS keeps it otherwise, and nobody can take it back once the VPC is gone.
pub enum Tie {
    /// It goes, with the zone's id.
    Goes(String),
    /// It stays, with the reason.
    Stays(String),
    None,
}

/// Only what kubewright associated itself goes. Where the state is lost nobody knows who did, but the VPC is the cluster's.
pub fn tie(recorded: &State, observed: &Observed, region: &str, vpc: Option<&str>) -> Tie {
    let Some(vpc) = vpc else { return Tie::None };
    let ours = recorded.resources.get(&ResourceId::ZoneAssociation).map(|record| &record.id);
    let of_records = recorded.resources.get(&ResourceId::Records).map(|record| &record.id);
    let zones = &observed.hosted_zones;
    let by_id = |id: Option<&String>| id.and_then(|id| zones.iter().find(|zone| zone.id == *id));
    let Some(zone) = by_id(ours.or(of_records)).or_else(|| meant(zones)).filter(|zone| zone.private) else { return Tie::None };
    let (id, name) = (&zone.id, &zone.name);
    let is_last = zone.vpcs.as_ref().is_some_and(|vpcs| vpcs.len() == 1);
    match (zone.serves(vpc), ours.is_some() || recorded.resources.is_empty() || recorded.model.is_unknown()) {
        (Some(false), _) | (None, false) => Tie::None,
        (Some(true), _) if is_last => Tie::Stays(format!(
            "private hosted zone {name} ({id}) stays associated with {vpc}, which is deleted: a private zone keeps its \
                last VPC; delete the zone if it is no longer needed"
        )),
        (_, true) => Tie::Goes(id.clone()),
        (Some(true), false) => Tie::Stays(format!(
            "private hosted zone {name} ({id}) stays associated with {vpc}, which is deleted: kubewright did not \
                associate them; to remove it first: aws route53 disassociate-vpc-from-hosted-zone --hosted-zone-id {id} \
                --vpc VPCRegion={region},VPCId={vpc}"
        )),
    }
}
