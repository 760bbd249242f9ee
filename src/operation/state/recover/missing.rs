//! Machines that a recovery has not found. They may have lost only their tags, or have left etcd's data behind.

use super::Opened;
use crate::cloud::Scope;
use crate::cloud::optional::if_allowed;
use crate::desired::{ResourceId, Slot, tags};
use crate::diagnostic::Diagnostic;
use crate::observed::{Instance, Observed};
use crate::plan::suggest_tagging;
use crate::recorded::{EtcdRecovery, EtcdSource, State};
use crate::run::OperationError;
use crate::suggestion::Suggest;

/// The next update would launch a second machine beside each of these.
pub(super) async fn refuse_untagged(opened: &Opened, state: &State, observed: &Observed) -> Result<(), OperationError> {
    let (mut refusals, mut taken) = (vec![], Vec::from_iter(state.nodes.keys().cloned()));
    for group in &state.model.groups {
        let found =
            taken.iter().filter(|slot| Slot::read(slot, &state.region).is_some_and(|slot| slot.group == group.name)).count();
        let missing = (group.slot_count() as usize).saturating_sub(found);
        let recorded = state.resources.get(&ResourceId::SecurityGroup(group.role)).filter(|_| missing > 0);
        let Some(firewall) = observed.security_groups.iter().find(|one| recorded.is_some_and(|own| own.id == one.id)) else {
            continue;
        };
        let is_untagged = |one: &Instance| {
            let is_tagged = one.tags.contains_key(tags::SCALED_IN) || one.tags.contains_key(tags::CLUSTER_UID);
            one.is_live() && one.security_groups.contains(&firewall.id) && !is_tagged
        };
        for instance in
            opened.cloud.instances(&Scope::Vpc(firewall.vpc.clone())).await?.into_iter().filter(is_untagged).take(missing)
        {
            let mut slots = (1..).map(|n| Slot { group: group.name.clone(), zone: instance.zone.clone(), n }.to_string());
            let slot = slots.find(|slot| !taken.contains(slot)).unwrap_or_default();
            let resource = ResourceId::Instance(slot.clone()).to_string();
            let own = [(tags::CLUSTER, &state.cluster), (tags::CLUSTER_UID, &state.uid), (tags::RESOURCE, &resource)];
            let command =
                suggest_tagging(&state.region, &instance.id, &own.map(|(key, value)| (key.to_owned(), value.clone())).into());
            let what = format!(
                "{} has the security group of the instance group {}, but not the cluster's tags",
                instance.id, group.name
            );
            refusals.push(
                Diagnostic::new(what)
                    .next(format!("take that security group away; or, if the instance is the cluster's:  {command}")),
            );
            taken.push(slot);
        }
    }
    if refusals.is_empty() { Ok(()) } else { Err(OperationError::Refused(refusals)) }
}

/// Without a member, the state would be that of a new cluster: its update would start an empty etcd, and delete the old volumes.
pub(super) async fn record_lost_etcd(opened: &Opened, state: &mut State, has_keys: bool) -> Result<(), OperationError> {
    let role = state.model.etcd_role();
    if state.nodes.keys().any(|slot| Slot::role(slot, &state.model) == Some(role)) {
        return Ok(());
    }
    let has_volumes = if_allowed(opened.cloud.etcd_volumes(&state.uid).await)?.is_some_and(|volumes| !volumes.is_empty());
    if !has_volumes && opened.store.newest_snapshot(&state.uid).await?.is_none() {
        return Ok(());
    }
    if !has_keys {
        let delete = Suggest::DeleteCluster.of(&state.cluster);
        let next = format!("restore {}/secrets from a backup; or give the cluster up:  {delete}", opened.store.location());
        return Err(OperationError::UnreadKeys { why: "etcd's data has outlived all control-plane nodes".into(), next });
    }
    let members = state.model.groups_of(role).map(|group| group.slot_count() as usize).sum();
    state.had_etcd_volumes |= has_volumes;
    state.etcd_recovery = Some(EtcdRecovery { source: EtcdSource::Volumes(vec![]), members, restored: None, has_started: false });
    Ok(())
}
