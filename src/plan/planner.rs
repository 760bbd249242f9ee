//! The planner: one synchronous function, one step per line.

use std::collections::BTreeSet;

use crate::cluster::Platform;
use crate::desired::{Slot, desired};
use crate::plan::action::Plan;
use crate::plan::aws::{
    balancer, balancer_subnets, dns, existing, failed_launches, firewall, images, machines, network, retag, roles, scaling, zone,
};
use crate::plan::builder::{Builder, Input, Slots};
use crate::plan::found::Found;
use crate::plan::nodes::dead::Lost;
use crate::plan::nodes::{addons, customization, dead, departures, hosts, logins, members, peers, pod_network, settings};
use crate::plan::refusals::{immutable, values, versions};
use crate::plan::{deletion, nodes, request};

/// Compares desired, observed and recorded. The same input gives the same plan, byte for byte.
pub fn plan(input: Input<'_>) -> Plan {
    plan_with(input, &BTreeSet::new())
}

/// With machines in these slots as well, beside those that exist; the groups' counts must have room for them.
pub fn plan_with(input: Input<'_>, slots: &BTreeSet<Slot>) -> Plan {
    let mut found = Found::new(input.observed, input.uid, input.recorded);
    // A limited plan replaces nothing, so no machine counts as dead.
    let lost = if input.options.limit.is_some() { Lost::default() } else { Lost::new(&input, &mut found) };
    found.instances.retain(|resource, _| !input.options.left_out.contains(resource));
    let mut taken = machines::taken_slots(&found);
    taken.extend(slots.iter().cloned());
    let mut closed = machines::closed_slots(&found, input.recorded);
    closed.extend(members::dead(&input, &found).into_iter().filter(|_| input.options.limit.is_none()));
    // The successor of an only member needs another slot, because it is launched first.
    let only = lost.stranded.iter().filter(|_| input.recorded.unstarted_recovery().is_some_and(|recovery| recovery.members == 1));
    closed.extend(only.filter_map(|(slot, _)| Slot::read(slot, input.cluster.region())));
    closed.extend(departures::find_superseded(&input, &taken, &closed));
    let mut desired = desired(input.cluster, &taken, &closed, input.user_data);
    desired.machines.retain(|machine| !input.options.left_out.contains(&machine.id));
    let mut builder = Builder::new(input, &found, &desired, Slots { taken: &taken, closed: &closed, asked: slots });
    if let Some(limit) = input.options.limit {
        super::limited::plan(&mut builder, limit);
        return builder.plan;
    }
    builder.plan.dead.clone_from(&lost.planes);
    builder.plan.errors.clone_from(&lost.errors);
    builder.plan.warnings.clone_from(&lost.warnings);
    immutable::refuse_changes(&mut builder);
    nodes::restoration::restore(&mut builder);
    match input.cluster.platform {
        Platform::Ec2(_) => on_ec2(&mut builder, &lost),
        Platform::Hosts => on_hosts(&mut builder),
    }
    customization::before_leave(&mut builder);
    pod_network::move_to_new_release(&mut builder);
    addons::apply_all(&mut builder);
    failed_launches::refuse(&mut builder);
    super::nodes::etcd_recovery::warn_if_unfinished(&mut builder);
    nodes::restoration::report_edits(&mut builder);
    request::add_findings(&mut builder);
    super::checks::add_results(&mut builder);
    builder.plan
}

fn on_hosts(builder: &mut Builder<'_>) {
    hosts::take(builder);
    hosts::forget_dead(builder);
    kubernetes(builder);
    hosts::let_go(builder);
}

/// What is done over SSH, whatever the machines are. Tells whether addresses are published.
fn kubernetes(builder: &mut Builder<'_>) -> bool {
    values::refuse_wrong(builder);
    versions::check(builder);
    super::nodes::gpu::check_changes(builder);
    nodes::way_in(builder);
    customization::follow(builder);
    super::nodes::migration::migrate_hosts(builder);
    super::nodes::registration::register_again(builder);
    members::follow(builder);
    let configured = settings::configure_control_plane(builder);
    super::nodes::authentication::follow(builder);
    let publishing = nodes::bootstrap(builder);
    settings::configure_workers(builder, configured);
    logins::authorize(builder);
    nodes::labels(builder);
    super::nodes::registration::order_after(builder);
    nodes::upkeep(builder);
    peers::registries(builder);
    pod_network::follow_spec(builder);
    scaling::follow(builder);
    super::refusals::proxy::warn_of_direct_requests(builder);
    builder.plan.warnings.extend(super::refusals::idle::list_warnings(builder.input.cluster));
    addons::follow(builder);
    publishing
}

fn on_ec2(builder: &mut Builder<'_>, lost: &Lost<'_>) {
    images::resolve(builder);
    zone::check(builder);
    super::refusals::ssh_route::check(builder);
    match &builder.input.cluster.network.existing {
        Some(theirs) => existing::network(builder, theirs),
        None => network::own(builder),
    }
    existing::security_groups(builder);
    roles::refuse_other_path(builder);
    roles::grant(builder);
    super::aws::pod_roles::follow(builder);
    firewall::groups(builder);
    firewall::rules(builder);
    balancer::follow(builder);
    machines::key_pair(builder);
    machines::live_tags(builder);
    zone::association(builder);
    dns::ownership(builder);
    dead::remove_workers(builder, lost);
    departures::dead_control_planes(builder);
    super::aws::etcd_volumes::follow_spec(builder);
    machines::instances(builder, &lost.stranded);
    if builder.gains_zone() {
        // Workers that join look the name up.
        dns::refresh(builder, false);
    }
    let publishing = kubernetes(builder);
    roles::withdraw(builder);
    balancer::targets(builder);
    balancer::alias(builder);
    balancer_subnets::narrow(builder);
    super::aws::ipv6::alias(builder);
    dns::refresh(builder, publishing);
    scaling::leaving::remove(builder);
    super::aws::runner::follow(builder);
    deletion::surplus(builder);
    builder.plan.actions.extend(super::aws::etcd_volumes::delete_unused(builder.input.recorded, builder.input.observed));
    retag::existing(builder);
    scaling::members::retag(builder);
    builder.strangers();
    builder.revoke_first();
}
