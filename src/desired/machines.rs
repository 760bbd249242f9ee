//! Instances: which slots a group has, and what each machine is made from.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::cluster::{Cluster, Cni, InstanceGroup, Launch, Machines, NodeSettings, Role, Volume};
use crate::desired::network::choose_audience;
use crate::desired::{ResourceId, Slot};
use crate::digest::sha256;

/// A machine that the cluster calls for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    pub slot: Slot,
    /// The text of the slot.
    pub name: String,
    /// The instance of that name.
    pub id: ResourceId,
    pub group: String,
    pub role: Role,
    pub subnet: ResourceId,
    pub public_address: bool,
    pub source_dest_check: bool,
    /// The tag `kubewright.io/made-from`, which all instances of a group share. Hosts have none.
    pub made_from: Option<Arc<MadeFrom>>,
}

/// The slots of a group: those that exist stay where they are as long as their zone is wanted, the rest go where the fewest
/// are. So a higher count, or one more zone, never moves a machine that lives.
///
/// `taken` may hold slots of zones that the group no longer has; they are left out. Where more are taken than wanted, the
/// fullest zone gives up its highest number first. `closed` slots are given to nobody.
pub fn slots(group: &InstanceGroup, taken: &BTreeSet<Slot>, closed: &BTreeSet<Slot>) -> BTreeSet<Slot> {
    match &group.machines {
        Machines::Instances { .. } | Machines::AutoScaling { .. } => instance_slots(group, taken, closed),
        Machines::Hosts(hosts) => {
            hosts.iter().map(|host| Slot::of_host(&group.name, &host.name)).filter(|slot| !closed.contains(slot)).collect()
        }
    }
}

fn instance_slots(group: &InstanceGroup, taken: &BTreeSet<Slot>, closed: &BTreeSet<Slot>) -> BTreeSet<Slot> {
    let mut by_zone: BTreeMap<&str, BTreeSet<u32>> = group.zones().iter().map(|zone| (zone.as_str(), BTreeSet::new())).collect();
    let first = Slot { group: group.name.clone(), zone: String::new(), n: 0 };
    let open = taken.range(first..).take_while(|slot| slot.group == group.name).filter(|slot| !closed.contains(slot));
    for slot in open {
        if let Some(numbers) = by_zone.get_mut(slot.zone.as_str()) {
            numbers.insert(slot.n);
        }
    }
    let wanted = group.slot_count() as usize;
    let order = |zone: &str| group.zones().iter().position(|name| name == zone);
    // Below these numbers a zone has no gap any more.
    let mut filled: BTreeMap<&str, u32> = BTreeMap::new();
    loop {
        let total: usize = by_zone.values().map(BTreeSet::len).sum();
        if total == wanted {
            break;
        }
        if total < wanted {
            let Some((zone, numbers)) = by_zone.iter_mut().min_by_key(|(zone, numbers)| (numbers.len(), order(zone))) else {
                break;
            };
            let next = filled.entry(zone).or_insert(1);
            let is_closed = |n: u32| closed.contains(&Slot { group: group.name.clone(), zone: (*zone).to_owned(), n });
            while is_closed(*next) || !numbers.insert(*next) {
                *next += 1;
            }
        } else {
            let Some((_, numbers)) = by_zone.iter_mut().max_by_key(|(zone, numbers)| (numbers.len(), order(zone))) else { break };
            numbers.pop_last();
        }
    }
    let group_name = &group.name;
    by_zone
        .into_iter()
        .flat_map(|(zone, numbers)| {
            numbers.into_iter().map(move |n| Slot { group: group_name.clone(), zone: zone.to_owned(), n })
        })
        .collect()
}

/// Launch settings that `DescribeInstances` does not show, so that a machine that is behind can say in which of them. The text of
/// the tag, at most 256 characters: an instance profile's name has at most 128.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MadeFrom(String);

impl MadeFrom {
    /// `key` and `user_data` are digests.
    fn of(launch: &Launch, etcd: Option<&Volume>, own: &NodeSettings, key: &str, user_data: &str) -> Self {
        let Launch { volume, instance_profile, metadata_hop_limit, security_groups, .. } = launch;
        let with = |tuning: &str| {
            format!(
                "volume={}-{}{tuning} profile={} hop-limit={metadata_hop_limit} key={key} user-data={user_data} settings={}{}",
                volume.size_gib,
                volume.kind,
                instance_profile.as_deref().unwrap_or("none"),
                settings(own),
                if_said(" groups=", security_groups)
            )
        };
        let of_etcd = etcd.map(|etcd| format!("+etcd-{}-{}{}", etcd.size_gib, etcd.kind, describe_tuning(etcd)));
        let readable = with(&(describe_tuning(volume) + &of_etcd.unwrap_or_default()));
        Self(match etcd {
            _ if readable.len() <= 256 => readable,
            None => with(&if_said("-", &volume.tuning)),
            Some(etcd) => with(&if_said("+", &Some((&volume.tuning, etcd)))),
        })
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The settings in which a tag differs, as `(setting, was, is)`.
    pub fn differences(&self, tag: &str) -> Vec<(String, String, String)> {
        if tag == self.0 {
            return vec![];
        }
        let was: BTreeMap<&str, &str> = parts(tag).collect();
        parts(&self.0)
            .filter(|(key, value)| was.get(key) != Some(value))
            .map(|(key, value)| (key.to_owned(), was.get(key).copied().unwrap_or("unknown").to_owned(), value.to_owned()))
            .collect()
    }
}

/// Whether an instance with this tag was launched with a volume for etcd.
pub fn names_etcd_volume(tag: &str) -> bool {
    parts(tag).any(|(key, value)| key == "volume" && value.contains('+'))
}

/// Whether an instance has the volume of its own member at this device.
pub fn is_etcd_device(device: &str) -> bool {
    device == Volume::ETCD_DEVICE
}

/// The tag as it would be with a volume for etcd of this size. `None`: the tag has only a digest of that volume.
pub fn set_etcd_size(tag: &str, size_gib: u32) -> Option<String> {
    let (before, rest) = tag.split_once("+etcd-")?;
    Some(format!("{before}+etcd-{size_gib}-{}", rest.split_once('-')?.1))
}

fn describe_tuning(Volume { tuning, .. }: &Volume) -> String {
    let speeds = [(tuning.iops, "iops"), (tuning.throughput, "mibps")];
    let speeds: String = speeds.into_iter().filter_map(|(speed, unit)| Some(format!("-{}{unit}", speed?))).collect();
    speeds + &if_said("-kms-", &tuning.kms_key)
}

/// The settings in a tag; one without security groups does not name them.
fn parts(tag: &str) -> impl Iterator<Item = (&str, &str)> {
    tag.split(' ').filter_map(|part| part.split_once('=')).chain((!tag.contains(" groups=")).then_some(("groups", "none")))
}

/// A short name for a setting, after `before`; nothing where the spec is silent.
fn if_said<T: Default + PartialEq + serde::Serialize>(before: &str, setting: &T) -> String {
    if *setting == T::default() {
        return String::new();
    }
    format!("{before}{:.8}", digest(&serde_json::to_string(setting).unwrap_or_default()))
}

/// The name of an EC2 instance in Kubernetes: its id, which no later machine has, as it may have its slot or address. The id of a host is its name.
pub fn node_name(instance: &str) -> &str {
    instance.strip_suffix(Slot::FORMER).unwrap_or(instance)
}

/// Whether a machine of this tag was made with these settings.
pub fn is_made_with(tag: &str, own: &NodeSettings) -> bool {
    let made = tag.split(' ').find_map(|part| part.strip_prefix("settings="));
    made.is_none_or(|made| made == settings(own))
}

/// A name for what a group's machines have of their own; preflight checks are over once a machine has joined.
fn settings(settings: &NodeSettings) -> String {
    let lasting = NodeSettings { ignore_preflight_errors: vec![], ..settings.clone() };
    match lasting == NodeSettings::default() {
        true => "none".into(),
        false => digest(&serde_json::to_string(&lasting).unwrap_or_default()),
    }
}

/// First 12 hexadecimal digits of SHA-256: a name for a text, not a protection of it.
pub fn digest(text: &str) -> String {
    sha256(text).chars().take(12).collect()
}

/// User data without the lines that only help to learn host keys: a machine that lacks them needs no update.
fn lasting(user_data: &str) -> String {
    user_data.split_inclusive('\n').filter(|line| !line.contains("later-boots")).collect()
}

/// Machines of all groups. `taken` are the slots that exist, `closed` those that nobody gets; `user_data` is by group.
pub fn machines(
    cluster: &Cluster,
    taken: &BTreeSet<Slot>,
    closed: &BTreeSet<Slot>,
    user_data: &BTreeMap<String, String>,
) -> Vec<Machine> {
    // Without the comment, which is nothing to a machine.
    let key = digest(&cluster.ssh.key().public);
    // Most groups have the same text.
    let mut digests = BTreeMap::new();
    cluster
        .groups
        .iter()
        .flat_map(|group| {
            let text = user_data.get(&group.name).map_or("", String::as_str);
            let user_data = digests.entry(text).or_insert_with(|| digest(&lasting(text)));
            let etcd = cluster.etcd_volume_of(group.role);
            let made_from = group.launch().map(|launch| Arc::new(MadeFrom::of(launch, etcd, &group.settings, &key, user_data)));
            slots(group, taken, closed).into_iter().map(move |slot| (group, slot, made_from.clone()))
        })
        .map(|(group, slot, made_from)| {
            let bastion = group.role == Role::Bastion;
            let name = slot.to_string();
            Machine {
                id: ResourceId::Instance(name.clone()),
                name,
                group: group.name.clone(),
                role: group.role,
                subnet: ResourceId::Subnet(choose_audience(cluster, group), slot.zone.clone()),
                public_address: cluster.is_public(group),
                // VXLAN keeps pod addresses inside the tunnel, so the check may stay on; a CNI of the user's own may route.
                source_dest_check: bastion || cluster.network.cni != Cni::None,
                made_from,
                slot,
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn group(count: u32, zones: &[&str]) -> InstanceGroup {
        let zones: Vec<String> = zones.iter().map(ToString::to_string).collect();
        crate::desired::fixture::group("nodes", Role::Node, count, "t3.large", &zones)
    }

    const ZONES: [&str; 3] = ["us-east-1a", "us-east-1b", "us-east-1c"];

    #[test]
    fn a_new_zone_takes_the_next_machines_and_moves_none() {
        let before = slots(&group(3, &ZONES[..2]), &BTreeSet::new(), &BTreeSet::new());
        let after = slots(&group(4, &ZONES), &before, &BTreeSet::new());
        assert!(after.is_superset(&before), "{after:?}");
        assert!(after.iter().any(|slot| slot.zone == "us-east-1c"));
    }

    proptest! {
        #[test]
        fn slots_are_as_many_as_wanted_even_over_zones_and_keep_what_lives(
            first in 0u32..40, second in 0u32..40, zones_before in 1usize..=3, zones_after in 1usize..=3,
        ) {
            let before = slots(&group(first, &ZONES[..zones_before]), &BTreeSet::new(), &BTreeSet::new());
            prop_assert_eq!(before.len(), first as usize);
            let after = slots(&group(second, &ZONES[..zones_after]), &before, &BTreeSet::new());
            prop_assert_eq!(after.len(), second as usize);
            let kept = before.iter().filter(|slot| ZONES[..zones_after].contains(&slot.zone.as_str())).count();
            let both = before.intersection(&after).count();
            prop_assert_eq!(both, kept.min(second as usize), "a machine was moved");
            if first == 0 {
                let counts: Vec<usize> =
                    ZONES[..zones_after].iter().map(|zone| after.iter().filter(|slot| slot.zone == *zone).count()).collect();
                prop_assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{:?}", counts);
            }
        }
    }
}
