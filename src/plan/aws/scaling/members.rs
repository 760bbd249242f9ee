//! The tags of the machines that Auto Scaling groups launch.

use crate::change::{Change, Ref, Tags};
use crate::desired::{ResourceId, tags};
use crate::plan::ActionKind;
use crate::plan::action::Call;
use crate::plan::aws::retag::warn_of_lost_tag;
use crate::plan::builder::{Builder, update};
use crate::plan::drift::{BY_HAND, Drift};

pub(in crate::plan) fn list_tags(builder: &Builder<'_>, group: &str) -> Tags {
    let mut all = builder.live_tags.get(group).cloned().unwrap_or_default();
    all.remove(tags::CLUSTER_UID);
    all.insert(tags::SCALED_IN.into(), builder.input.uid.into());
    all.insert("Name".into(), crate::desired::scaling::name(&builder.input.cluster.name, group));
    all
}

/// Gives a machine that has lost the tags by which it is found all that it lacks.
pub fn retag(builder: &mut Builder<'_>) {
    let cluster = builder.input.cluster;
    for (group, instance) in &builder.input.findings.untagged_members {
        if cluster.group(group).is_none_or(|group| group.scaling().is_none()) {
            continue;
        }
        let (resource, id) = (ResourceId::Instance(instance.id.clone()), &instance.id);
        let mut missing = list_tags(builder, group);
        missing.retain(|key, value| instance.tags.get(key).is_none_or(|own| tags::is_reserved(key) && own != value));
        if missing.contains_key(tags::SCALED_IN) {
            builder.plan.warnings.push(warn_of_lost_tag(&builder.plan.region, &resource, id, &missing));
        }
        let describe = |(key, value)| {
            Drift::new(&resource, id, format!("tag {key}"), instance.tags.get(key).map_or("nothing", String::as_str), value)
        };
        let drift = missing.iter().map(describe).collect();
        let call = Call::Change(Change::CreateTags { resource: Ref::Known(id.clone()), tags: missing });
        let mut action = update(ActionKind::Tag, resource, vec![call], BY_HAND.into());
        builder.drifted(&mut action, drift);
        builder.add(action);
    }
}
