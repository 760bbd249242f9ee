//! A launch template that another version of kubewright wrote is created again under its name, so no machine needs an update.
//!
//! Meanwhile the group launches from an interim template, and so can launch wherever a run ends. A second version of the template
//! would need a permission that released policies lack.

use super::call;
use super::template::{content_digest, write};
use crate::change::{Asg, GroupRequest, Ref};
use crate::desired::scaling::Template;
use crate::desired::{ResourceId, tags};
use crate::plan::action::{Action, Verb};
use crate::plan::builder::{Builder, create_id, update};
use crate::plan::{ActionId, ActionKind};

pub(super) const REASON: &str = "new machines get the fixes of this version of kubewright";
const INTERIM: &str = "interim, while the launch template is renewed";

/// Renews the template if that is due. Returns the interim template's deletion, which has to follow the group's update.
pub(super) fn renew(
    builder: &mut Builder<'_>,
    template: &Template,
    placement: &GroupRequest,
    after: &[ActionId],
) -> Option<Action> {
    let have = builder.found.launch_templates.get(&template.id())?.first()?;
    let request = builder.plan.launches.get(&template.group)?.0.clone();
    let content = content_digest(&request);
    if have.tags.get(tags::CONTENT) == Some(&content) || builder.has(&create_id(&template.id())) {
        return None;
    }
    let renewed = Action { reasons: vec![REASON.into()], ..write(builder, template, &request) };
    let Some(group) = builder.found.scaling_group(&template.group) else {
        builder.add(renewed);
        return None;
    };

    let interim = Template { rest: content.chars().take(template.rest.len()).collect(), ..template.clone() };
    // One that an earlier run has left is deleted as any surplus template.
    let is_left = builder.exists(&interim.id());
    if !is_left {
        builder.add(Action { reasons: vec![INTERIM.into()], ..write(builder, &interim, &request) });
    }
    let resource = ResourceId::ScalingGroup(template.group.clone());
    let edit = Asg::Update(GroupRequest { template: builder.id_of(&interim.id()), ..placement.clone() });
    let switch =
        update(ActionKind::Switch, resource.clone(), vec![call(&group.name, edit)], "it uses the interim launch template".into());
    let switched = vec![switch.id.clone()];
    builder.add(Action { after: [after, &[create_id(&interim.id())]].concat(), ..switch });
    builder.add(Action { after: switched, ..renewed });

    let delete = call(&interim.name(&builder.input.cluster.name), Asg::DeleteTemplate(Ref::Id(interim.id())));
    let delete = update(ActionKind::Delete, interim.id(), vec![delete], INTERIM.into());
    (!is_left).then(|| Action { verb: Verb::Delete, after: vec![ActionKind::Update.of(&resource)], ..delete })
}
