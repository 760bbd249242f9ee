//! The drains of an outline, as a plan lists them: by group, with their time.

use std::collections::{BTreeMap, BTreeSet};

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};

use crate::cluster::policy::policy;
use crate::cluster::{Cluster, KubernetesVersion, Role};
use crate::operation::Prepared;
use crate::operation::roll::forecast::Drained;
use crate::plan::aws::scaling::warn_of_karpenter_drift;
use crate::rolling::scaled::Pace;
use crate::rolling::stages::{Eviction, Fate};
use crate::rolling::{Time, Work, estimate_upgrade};

/// The machines of one group that are drained.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Drain {
    pub group: String,
    pub machines: u32,
    pub is_replaced: bool,
    /// They leave the cluster, and no machine takes their slots.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_removed: bool,
    /// How often each one is drained, at most.
    pub times: usize,
    pub reasons: BTreeSet<String>,
    /// Those that are drained for another reason than the version. The others are named by the hops.
    #[serde(default)]
    pub instances: BTreeSet<String>,
}

pub(super) fn summarize(evictions: &[Eviction]) -> Vec<Drain> {
    let mut by_group = IndexMap::<(&String, bool), Vec<&Eviction>>::new();
    for eviction in evictions {
        by_group.entry((&eviction.machine.group, eviction.fate == Fate::Removed)).or_default().push(eviction);
    }
    let each = by_group.into_iter().map(|((group, is_removed), evictions)| {
        let mut times = BTreeMap::<usize, usize>::new();
        evictions.iter().for_each(|eviction| *times.entry(eviction.number).or_default() += 1);
        let has_own_reason =
            |one: &&&Eviction| is_removed || (one.fate != Fate::UpgradedInPlace && !one.machine.outdated.is_empty());
        let instances = evictions.iter().filter(has_own_reason).map(|eviction| eviction.machine.instance.clone());
        Drain {
            group: group.clone(),
            machines: u32::try_from(times.len()).unwrap_or(u32::MAX),
            is_replaced: evictions.iter().any(|eviction| matches!(eviction.fate, Fate::Replaced | Fate::ReplacedByUpgrade)),
            is_removed,
            times: times.into_values().max().unwrap_or_default(),
            reasons: evictions.iter().flat_map(|eviction| eviction.reasons.clone()).collect(),
            instances: instances.filter(|instance| !instance.is_empty()).collect(),
        }
    });
    each.collect()
}

/// Groups of workers roll beside each other, after all others.
pub(super) fn estimate(evictions: &[Eviction], update: &Prepared, to: KubernetesVersion) -> Time {
    let drain = Work::Drain { within: Time::MAX, force: false }.usual();
    let mut of_others = drain * evictions.iter().filter(|eviction| eviction.fate == Fate::Removed).count() as Time;
    let mut of_workers = 0;
    for group in &update.cluster.groups {
        let count = |fates: &[Fate]| {
            evictions.iter().filter(|eviction| eviction.machine.group == group.name && fates.contains(&eviction.fate)).count()
        };
        let size = update.plan.groups.iter().find(|size| size.name == group.name).map_or(group.slot_count(), |size| size.want);
        let pace = Pace::new(size, &group.rolling_update);
        let rounds = (count(&[Fate::UpgradedInPlace]) as Time).div_ceil(Time::from(pace.max_unavailable.max(1)));
        let seconds = pace.estimate_seconds(count(&[Fate::Replaced, Fate::Refreshed, Fate::ReplacedByUpgrade]))
            + rounds * (estimate_upgrade(group.role.serves_api(), policy(to).restarts_once) + drain);
        if group.role == Role::Node { of_workers = seconds.max(of_workers) } else { of_others += seconds }
    }
    of_others + of_workers
}

pub(super) fn list_drained(evictions: &[Eviction]) -> Drained {
    let mut drained = Drained::default();
    for Eviction { machine, fate, .. } in evictions.iter().filter(|eviction| !eviction.machine.instance.is_empty()) {
        if fate.terminates() { &mut drained.leaving } else { &mut drained.returning }.insert(machine.instance.clone());
    }
    drained.returning.retain(|instance| !drained.leaving.contains(instance));
    drained
}

pub(super) fn list_karpenter_replacements(update: &Prepared, file: &Cluster) -> Vec<String> {
    update.applied().map(|applied| warn_of_karpenter_drift(applied, file)).unwrap_or_default()
}
