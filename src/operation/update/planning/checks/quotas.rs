//! Quotas against their use, and against what the plan and a later roll need.

use std::collections::{BTreeMap, BTreeSet};

use super::{Finding, Pending, Subject};
use crate::cluster::rolling::resolve;
use crate::cluster::{InstanceGroup, Role};
use crate::desired::ResourceId;
use crate::observed::limits::{Quota, QuotaUse};
use crate::plan::checks::CheckResult;

/// Machines of one group that count against one quota.
struct Demand<'a> {
    machine_type: &'a str,
    added: u32,
    /// How many get this type in a roll, and the type that they have.
    retyped: Option<(u32, &'a str)>,
    surge: u32,
    role: Role,
}

pub(super) fn list_checks(subject: Subject<'_>) -> Pending<'_, CheckResult> {
    let mut pending: Pending<'_, CheckResult> = vec![];
    for (quota, demands) in list_demands(subject) {
        if demands.iter().any(|demand| demand.retyped.is_some() || (demand.added > 0 && subject.adds_machines())) {
            match quota {
                Some(quota) => pending.push((quota.describe().2, Box::pin(check_vcpus(subject, quota, demands)))),
                None => pending.push(("vCPUs of other families", Box::pin(async { Err("their quotas are not read".into()) }))),
            }
        }
    }
    let addresses = subject.count_created(|resource| matches!(resource, ResourceId::NatAddress(_)));
    for (quota, added) in [(Quota::ElasticIps, addresses), (Quota::Vpcs, subject.count_created(|id| *id == ResourceId::Vpc))] {
        if added > 0 {
            pending.push((quota.describe().2, Box::pin(compare(subject, quota, added, 0))));
        }
    }
    pending
}

fn count_surge(group: &InstanceGroup, size: u32) -> u32 {
    let surge = match group.role {
        Role::Node => resolve(size, group.rolling_update.max_surge, group.rolling_update.max_unavailable).0,
        Role::ControlPlane | Role::Etcd => 1,
        Role::Bastion | Role::Runner => 0,
    };
    surge.min(size)
}

fn list_demands(subject: Subject<'_>) -> BTreeMap<Option<Quota>, Vec<Demand<'_>>> {
    let mut demands = BTreeMap::<_, Vec<_>>::new();
    for (group, launch) in subject.cluster.launches() {
        let sizes = match subject.plan.groups.iter().find(|size| size.name == group.name) {
            Some(size) => [size.have, size.want],
            None if group.role == Role::Runner => [u32::from(subject.count_created(|id| *id == ResourceId::Runner) == 0), 1],
            None => continue,
        };
        let before =
            subject.state.model.launches().find(|(old, was)| old.name == group.name && was.machine_type != launch.machine_type);
        let base = if group.uses_spot() { group.scaling().map_or(0, |scaling| scaling.on_demand_base) } else { u32::MAX };
        for spot in [false, true] {
            let [have, want] = sizes.map(|all| if spot { all.saturating_sub(base) } else { all.min(base) });
            if want > 0 {
                demands.entry(Quota::of_machine(&launch.machine_type, spot)).or_default().push(Demand {
                    machine_type: &launch.machine_type,
                    added: want.saturating_sub(have),
                    retyped: before.map(|(_, was)| (have.min(want), was.machine_type.as_str())),
                    surge: count_surge(group, want),
                    role: group.role,
                });
            }
        }
    }
    demands
}

async fn check_vcpus(subject: Subject<'_>, quota: Quota, demands: Vec<Demand<'_>>) -> Finding<CheckResult> {
    let mut names = BTreeSet::new();
    for demand in &demands {
        names.extend(demand.retyped.map(|(_, old)| old.to_owned()));
        names.insert(demand.machine_type.to_owned());
    }
    let mut types = subject.machine_types.to_vec();
    names.retain(|name| types.iter().all(|known| known.name != *name));
    if !names.is_empty() {
        types.extend(subject.cloud.machine_types(&Vec::from_iter(names)).await?);
    }
    let count = |number: u32, name: &str| {
        let is_counted = [false, true].map(|spot| Quota::of_machine(name, spot)).contains(&Some(quota));
        types.iter().find(|known| is_counted && known.name == name).map_or(0, |known| u64::from(known.vcpus) * u64::from(number))
    };
    let (mut added, mut surge, mut of_workers) = (0, 0, 0);
    for demand in demands {
        added += count(demand.added, demand.machine_type);
        added += demand.retyped.map_or(0, |(number, old)| count(number, demand.machine_type).saturating_sub(count(number, old)));
        // Only groups of workers roll at the same time.
        let extra = count(demand.surge, demand.machine_type);
        of_workers += if demand.role == Role::Node { extra } else { 0 };
        surge = surge.max(extra).max(of_workers);
    }
    compare(subject, quota, added, surge).await
}

async fn compare(subject: Subject<'_>, quota: Quota, added: u64, surge: u64) -> Finding<CheckResult> {
    let QuotaUse { limit, used } = subject.cloud.quota(quota).await?;
    let needed = used + added + surge;
    if needed <= limit {
        return Ok(None);
    }
    let ((service, code, unit), region) = (quota.describe(), subject.cluster.region());
    let roll = if surge > 0 { format!(", and a rolling update {surge} more") } else { String::new() };
    let other_way = match quota {
        Quota::ElasticIps if added > 1 && used < limit => "set network.nat = \"one\"",
        Quota::ElasticIps => "release unused addresses",
        Quota::Vpcs => "name an existing VPC in network.vpc",
        Quota::Vcpus { .. } => "use fewer or smaller machines",
    };
    // A live cluster may need the plan for something else, and only a roll needs the surge.
    let stops = used + added > limit && !subject.state.has_run() && !subject.is_forced;
    let judge = if stops { CheckResult::Refused } else { CheckResult::Failed };
    Ok(Some(judge(format!(
        "the quota of {unit} is {limit}, with {used} in use; this plan needs {added}{roll}; {other_way}, or run:  \
         aws service-quotas request-service-quota-increase --region {region} --service-code {service} --quota-code {code} \
         --desired-value {needed}"
    ))))
}
