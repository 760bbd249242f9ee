//! Whether subnets have an address for each machine that is to be made in them, and how machines are spread over the zones.

use crate::change::{Change, Ref};
use crate::desired::ResourceId;
use crate::desired::network::Subnet;
use crate::observed;
use crate::observed::InstanceState;
use crate::plan::builder::Builder;

use crate::desired::machines::slots;

/// A load balancer needs so many free addresses in each of its subnets (Network Load Balancers guide, "Availability Zones").
const FOR_LOAD_BALANCER: usize = 8;
/// AWS keeps the first four addresses of a subnet and the last (VPC user guide, "Subnet CIDR blocks").
const KEPT: u32 = 5;
/// AWS's largest VPC.
const LARGEST: u32 = 16;

pub(super) fn check(builder: &mut Builder<'_>) {
    // A roll asks for more than there will be in the end, and does without where no more fit.
    if !builder.slots.asked.is_empty() {
        return;
    }
    let theirs = builder.borrowed.keys().filter_map(|id| {
        let seen = seen(builder, id)?;
        Some(Subnet { id: id.clone(), zone: seen.zone.clone(), cidr: seen.cidr, public: false })
    });
    let theirs: Vec<Subnet> = theirs.collect();
    for subnet in builder.desired.network.subnets.iter().chain(&theirs) {
        let (wanted, free) = (wanted(builder, subnet), free(builder, subnet));
        let Some(free) = free.filter(|free| *free < wanted) else { continue };
        let place =
            builder.id_of(&subnet.id).known().map_or_else(|| subnet.cidr.to_string(), |id| format!("{id}, {}", subnet.cidr));
        builder.error(
            format!("the subnet of {} ({place}) has {free} free addresses, and {wanted} are needed there", subnet.zone),
            match larger(wanted).filter(|_| seen(builder, &subnet.id).is_none()) {
                Some(prefix) => format!("use a larger network.cidr (/{prefix}), more zones or fewer machines"),
                None => "use other zones as well, or fewer machines".to_owned(),
            },
        );
    }
}

fn seen<'a>(builder: &Builder<'a>, subnet: &ResourceId) -> Option<&'a observed::Subnet> {
    let (id, observed) = (builder.id_of(subnet), builder.input.observed);
    observed.subnets.iter().chain(&observed.borrowed.subnets).find(|seen| id.known() == Some(&seen.id))
}

/// Addresses that the machines, NAT gateways and load balancer of this plan need in a subnet.
fn wanted(builder: &Builder<'_>, subnet: &Subnet) -> u32 {
    let id = builder.id_of(&subnet.id);
    let is_balanced =
        builder.found.load_balancers.values().flatten().any(|have| have.subnets.iter().any(|one| id.known() == Some(one)));
    let takes = |change: &Change| match change {
        Change::RunInstance { request, .. } => usize::from(request.subnet == id),
        Change::CreateNatGateway { subnet, .. } => usize::from(*subnet == id),
        _ => 0,
    };
    let names_it = |change: &Change| matches!(change, Change::Elb { edit: crate::change::Elb::CreateBalancer { subnets, .. } | crate::change::Elb::SetSubnets { subnets, .. } } if subnets.contains(&id));
    let changes = || builder.plan.actions.iter().flat_map(|action| action.changes());
    let all = changes().map(takes).sum::<usize>() + if !is_balanced && changes().any(names_it) { FOR_LOAD_BALANCER } else { 0 };
    u32::try_from(all).unwrap_or(u32::MAX)
}

/// `None`: AWS does not say. Machines that this plan ends before it makes others, and those that are ending, give theirs back.
fn free(builder: &Builder<'_>, subnet: &Subnet) -> Option<u32> {
    let Some(seen) = seen(builder, &subnet.id) else {
        return Some((1_u32 << (32 - u32::from(subnet.cidr.prefix_len()))).saturating_sub(KEPT));
    };
    let ended: Vec<&str> = builder
        .plan
        .actions
        .iter()
        .flat_map(|action| action.changes())
        .filter_map(|change| match change {
            Change::TerminateInstance { instance: Ref::Known(id) } => Some(id.as_str()),
            _ => None,
        })
        .collect();
    let inside = builder.input.observed.instances.iter().filter(|instance| instance.subnet.as_ref() == Some(&seen.id));
    let leaving =
        inside.filter(|instance| instance.state == InstanceState::ShuttingDown || ended.contains(&instance.id.as_str())).count();
    Some(seen.free?.saturating_add(u32::try_from(leaving).unwrap_or(u32::MAX)))
}

/// Prefix of the smallest VPC whose subnets, a sixteenth each, have room for so many.
fn larger(wanted: u32) -> Option<u32> {
    let bits = wanted.saturating_add(KEPT).checked_next_power_of_two()?.trailing_zeros();
    28_u32.checked_sub(bits).filter(|prefix| *prefix >= LARGEST)
}

/// Says so where an edit leaves a group in other zones than a new cluster would have it in.
pub(super) fn spread(builder: &mut Builder<'_>) {
    let Some(previous) = builder.input.previous else { return };
    for group in &builder.input.cluster.groups {
        if previous
            .group(&group.name)
            .is_none_or(|before| (before.zones(), before.slot_count()) == (group.zones(), group.slot_count()))
        {
            continue;
        }
        let zones = |taken| slots(group, taken, builder.slots.closed).into_iter().map(|slot| slot.zone).collect::<Vec<_>>();
        let none = Default::default();
        let is = zones(builder.slots.taken);
        if is != zones(&none) {
            let counts: Vec<String> =
                group.zones().iter().map(|zone| format!("{} in {zone}", is.iter().filter(|is| *is == zone).count())).collect();
            builder.plan.warnings.push(format!(
                "instance group {}: machines stay in their zones ({}); new machines go to the zone that has the fewest",
                group.name,
                counts.join(", ")
            ));
        }
    }
}
