//! Auto Scaling groups.

use aws_sdk_autoscaling::Client;
use aws_sdk_autoscaling::types::{
    AutoScalingGroup, Filter, InstancesDistribution, LaunchTemplate, LaunchTemplateOverrides, LaunchTemplateSpecification,
    LifecycleHookSpecification, MixedInstancesPolicy, ScalingActivityStatusCode as Status, Tag,
};

use super::classify::neutral;
use super::pages::{pages, within};
use super::send::{Repeat, send, set};
use super::{AwsCloud, Result, hole, made};
use crate::change::{Asg, Changed, GroupRequest, Tags};
use crate::cloud::Scope;
use crate::cloud::calls::{self, Call};
use crate::cloud::resolve::{Unresolved, known};
use crate::cluster::Scaling;
use crate::desired::scaling::HOOKS;
use crate::desired::tags;
use crate::observed::{Activity, Member, ScalingGroup};

/// Largest page of the listings.
const PAGE: i32 = 100;
/// A template is never changed, so this is the one version that kubewright makes.
const VERSION: &str = "1";

impl AwsCloud {
    pub(super) async fn list_scaling_groups(&self, scope: &Scope) -> Result<Vec<ScalingGroup>> {
        let tag = match scope {
            Scope::Uid(uid) => Some((tags::CLUSTER_UID, uid)),
            Scope::Name(name) => Some((tags::CLUSTER, name)),
            Scope::Tag(key, value) => Some((key.as_str(), value)),
            Scope::Region => None,
            Scope::Vpc(_) => return Ok(vec![]),
        };
        let filters = tag.map(|(key, value)| vec![Filter::builder().name(format!("tag:{key}")).values(value).build()]);
        let request = Client::new(&self.sdk).describe_auto_scaling_groups().set_filters(filters).max_records(PAGE);
        let fetch = |token| request.clone().set_next_token(token).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_AUTO_SCALING_GROUPS, fetch, |page| page.next_token()).await?;
        let all = pages.iter().flat_map(|page| page.auto_scaling_groups()).filter_map(seen);
        Ok(all.filter(|group| within(scope, &group.tags)).collect())
    }

    pub(super) async fn list_activities(&self, group: &str) -> Result<Vec<Activity>> {
        let request = Client::new(&self.sdk).describe_scaling_activities().auto_scaling_group_name(group).max_records(PAGE);
        let answer = send(&self.pace, &calls::DESCRIBE_SCALING_ACTIVITIES, Repeat::Harmless, || request.clone().send()).await?;
        let seen = answer.activities().iter().map(|one| {
            let has_failed = matches!(one.status_code(), Some(Status::Failed | Status::Cancelled));
            Activity {
                id: one.activity_id().unwrap_or_default().to_owned(),
                description: neutral(one.description().unwrap_or_default()),
                failure: has_failed.then(|| neutral(one.status_message().unwrap_or("AWS does not say why"))),
                is_finished: has_failed || one.status_code() == Some(&Status::Successful),
            }
        });
        Ok(seen.collect())
    }

    pub(super) async fn edit_scaling(&self, call: &'static Call, name: &str, edit: &Asg) -> Result<Changed> {
        let client = Client::new(&self.sdk);
        let update = || client.update_auto_scaling_group().auto_scaling_group_name(name);
        match edit {
            Asg::CreateTemplate { data, tags } => self.create_template(name, data, tags).await,
            Asg::DeleteTemplate(template) => {
                let id = known(template).map_err(hole(call))?;
                set!(self, call, self.ec2.delete_launch_template().launch_template_id(id))
            }
            Asg::Create { data, desired, tags } => {
                let (policy, subnets) = placement(data).map_err(hole(call))?;
                let request = client
                    .create_auto_scaling_group()
                    .auto_scaling_group_name(name)
                    .mixed_instances_policy(policy)
                    .vpc_zone_identifier(subnets)
                    .min_size(data.scaling.min.cast_signed())
                    .max_size(data.scaling.max.cast_signed())
                    .desired_capacity(desired.cast_signed())
                    .capacity_rebalance(data.scaling.spot)
                    .set_lifecycle_hook_specification_list((!data.is_without_hooks).then(hooks))
                    .set_tags(Some(sdk_tags(name, tags)));
                send(&self.pace, call, Repeat::Never, || request.clone().send()).await?;
                made(call, Some(name))
            }
            Asg::Update(data) => {
                let (policy, subnets) = placement(data).map_err(hole(call))?;
                let request = update().mixed_instances_policy(policy).vpc_zone_identifier(subnets);
                let request = request.min_size(data.scaling.min.cast_signed()).max_size(data.scaling.max.cast_signed());
                set!(self, call, request.clone().capacity_rebalance(data.scaling.spot))
            }
            Asg::Limit { min, max } => set!(self, call, update().min_size(min.cast_signed()).max_size(max.cast_signed())),
            Asg::SetDesired(count) => {
                set!(
                    self,
                    call,
                    client.set_desired_capacity().auto_scaling_group_name(name).desired_capacity(count.cast_signed())
                )
            }
            Asg::Delete => set!(self, call, client.delete_auto_scaling_group().auto_scaling_group_name(name).force_delete(true)),
            Asg::Suspend(process) => {
                set!(self, call, client.suspend_processes().auto_scaling_group_name(name).scaling_processes(process))
            }
            Asg::Resume(process) => {
                set!(self, call, client.resume_processes().auto_scaling_group_name(name).scaling_processes(process))
            }
            Asg::Detach { instance, shrinks } => {
                let request = client.detach_instances().auto_scaling_group_name(name).instance_ids(instance);
                set!(self, call, request.clone().should_decrement_desired_capacity(*shrinks))
            }
            Asg::Tag(tags) => set!(self, call, client.create_or_update_tags().set_tags(Some(sdk_tags(name, tags)))),
            Asg::Untag(keys) => {
                let tags = keys.iter().map(|key| tag(name, key).build()).collect::<Vec<_>>();
                set!(self, call, client.delete_tags().set_tags(Some(tags.clone())))
            }
        }
    }
}

/// The policy, and the subnets as one text. AWS's default for spot is `lowest-price`, whose machines are interrupted most often.
fn placement(data: &GroupRequest) -> std::result::Result<(MixedInstancesPolicy, String), Unresolved> {
    let template = LaunchTemplateSpecification::builder().launch_template_id(known(&data.template)?).version(VERSION);
    let types = data.scaling.machine_types.iter().map(|name| LaunchTemplateOverrides::builder().instance_type(name).build());
    let template = LaunchTemplate::builder().launch_template_specification(template.build()).set_overrides(Some(types.collect()));
    let distribution = InstancesDistribution::builder()
        .on_demand_base_capacity(data.scaling.on_demand_base.cast_signed())
        .on_demand_percentage_above_base_capacity(if data.scaling.spot { 0 } else { 100 })
        .spot_allocation_strategy("price-capacity-optimized");
    let policy = MixedInstancesPolicy::builder().launch_template(template.build()).instances_distribution(distribution.build());
    Ok((policy.build(), data.subnets.iter().map(known).collect::<std::result::Result<Vec<_>, _>>()?.join(",")))
}

fn hooks() -> Vec<LifecycleHookSpecification> {
    let hooks = HOOKS.map(|(name, transition, seconds, result)| {
        let hook = LifecycleHookSpecification::builder().lifecycle_hook_name(name).lifecycle_transition(transition);
        hook.heartbeat_timeout(seconds).default_result(result).build()
    });
    hooks.into()
}

fn tag(group: &str, key: &str) -> aws_sdk_autoscaling::types::builders::TagBuilder {
    Tag::builder().resource_id(group).resource_type("auto-scaling-group").key(key)
}

/// Machines get their tags from the template.
fn sdk_tags(group: &str, tags: &Tags) -> Vec<Tag> {
    tags.iter().map(|(key, value)| tag(group, key).value(value).propagate_at_launch(false).build()).collect()
}

fn seen(group: &AutoScalingGroup) -> Option<ScalingGroup> {
    let number = |number: Option<i32>| number.and_then(|number| u32::try_from(number).ok()).unwrap_or_default();
    let text = |text: Option<&str>| text.unwrap_or_default().to_owned();
    let policy = group.mixed_instances_policy();
    let (template, distribution) =
        (policy.and_then(|policy| policy.launch_template()), policy.and_then(|policy| policy.instances_distribution()));
    let launched = template.and_then(|template| template.launch_template_specification());
    let mut subnets: Vec<String> =
        group.vpc_zone_identifier().unwrap_or_default().split(',').map(|id| id.trim().into()).collect();
    subnets.sort();
    let members = group.instances().iter().map(|one| Member {
        id: text(one.instance_id()),
        zone: text(one.availability_zone()),
        machine_type: text(one.instance_type()),
        state: text(one.lifecycle_state().map(|state| state.as_str())),
        template: one.launch_template().and_then(|template| template.launch_template_name.clone()),
    });
    Some(ScalingGroup {
        name: group.auto_scaling_group_name()?.to_owned(),
        template: launched.filter(|one| one.version() == Some(VERSION)).and_then(|one| one.launch_template_id.clone()),
        subnets,
        scaling: Scaling {
            min: number(group.min_size()),
            max: number(group.max_size()),
            machine_types: template.iter().flat_map(|one| one.overrides()).filter_map(|one| one.instance_type.clone()).collect(),
            spot: distribution.and_then(|of| of.on_demand_percentage_above_base_capacity()).is_some_and(|share| share < 100),
            initial: None,
            on_demand_base: number(distribution.and_then(|of| of.on_demand_base_capacity())),
        },
        suspended: group.suspended_processes().iter().filter_map(|one| one.process_name.clone()).collect(),
        is_deleting: group.status().is_some_and(|status| status.starts_with("Delete")),
        tags: group.tags().iter().map(|tag| (text(tag.key()), text(tag.value()))).collect(),
        desired: number(group.desired_capacity()),
        members: members.collect(),
    })
}
