//! Auto Scaling groups and launch templates. Groups launch and terminate whenever time goes on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::listings::within;
use super::world::{Answer, Refusal, World, check_tags};
use crate::change::{Asg, Changed, GroupRequest, Ref, RunInstance, TemplateRequest};
use crate::cloud::Scope;
use crate::cloud::resolve::known;
use crate::desired::scaling::LAUNCH;
use crate::observed::{Activity, InstanceState, LaunchTemplate, Member, ScalingGroup};

/// From the launch of a machine until it completes its hook.
pub const JOINING: Duration = Duration::from_secs(90);
/// From a failed launch to the next, as seen on AWS (RaJiska/terraform-aws-fck-nat#85).
const RETRY_AFTER: Duration = Duration::from_secs(66);

#[derive(Clone, Debug, Default)]
pub struct FakeScaling {
    /// By id.
    pub templates: BTreeMap<String, (LaunchTemplate, TemplateRequest)>,
    /// By name.
    pub groups: BTreeMap<String, ScalingGroup>,
    /// The last one of each group.
    pub activities: BTreeMap<String, Activity>,
    /// The account's switch for tokens of STS is off.
    pub has_no_issuer: bool,
    /// The issuer of those tokens, if it is not the usual one.
    pub issuer: Option<String>,
    /// KMS keys by the name that a spec gives.
    pub keys: BTreeMap<String, crate::observed::KmsKey>,
    /// The account's default key for EBS, if it is a customer managed one.
    pub default_key: Option<String>,
    /// The next launches fail in these words, the last one first.
    pub failures: Vec<&'static str>,
    /// When each group whose launch has failed tries again.
    retries: BTreeMap<String, Duration>,
    /// Groups whose machines are in service at once.
    without_hooks: BTreeSet<String>,
}

fn invalid(message: impl Into<String>) -> Refusal {
    Refusal::new("ValidationError", message)
}

impl World {
    fn scaling_group(&mut self, name: &str) -> Answer<&mut ScalingGroup> {
        self.scaling.groups.get_mut(name).ok_or_else(|| invalid(format!("AutoScalingGroup name not found - {name}")))
    }

    pub(super) fn edit_scaling(&mut self, name: &str, edit: &Asg) -> Answer<Changed> {
        let mut made = None;
        match edit.clone() {
            Asg::CreateTemplate { .. } if self.scaling.templates.values().any(|(one, _)| one.name == name) => {
                return Err(Refusal::new(
                    "InvalidLaunchTemplateName.AlreadyExistsException",
                    "Launch template name already in use.",
                ));
            }
            Asg::CreateTemplate { data, tags } => {
                check_tags(&tags)?;
                if data.user_data.replace(&Ref::Ca.to_string(), known(&data.ca)?).len() > 16 * 1024 {
                    return Err(Refusal::new("InvalidUserData.Malformed", "User data is limited to 16384 bytes"));
                }
                let id = made.insert(self.id("lt")).clone();
                self.scaling.templates.insert(id.clone(), (LaunchTemplate { id, name: name.into(), tags }, *data));
            }
            Asg::DeleteTemplate(id) => {
                let gone = Refusal::new("InvalidLaunchTemplateId.NotFound", "The specified launch template does not exist.");
                self.scaling.templates.remove(known(&id)?).ok_or(gone)?;
            }
            Asg::Create { .. } if self.scaling.groups.contains_key(name) => {
                return Err(Refusal::new("AlreadyExists", "AutoScalingGroup by this name already exists"));
            }
            Asg::Create { data, desired, tags } => {
                check_tags(&tags)?;
                let group = self.placed(&data, ScalingGroup { name: name.into(), desired, tags, ..ScalingGroup::default() })?;
                self.scaling.without_hooks.extend(data.is_without_hooks.then(|| name.to_owned()));
                self.count("auto-scaling-group");
                self.born.insert(name.into(), self.time);
                self.scaling.groups.insert(made.insert(name.to_owned()).clone(), group);
            }
            Asg::Update(data) => {
                let before = self.scaling_group(name)?.clone();
                *self.scaling_group(name)? = self.placed(&data, before)?;
            }
            Asg::Limit { min, max } => {
                let group = self.scaling_group(name)?;
                (group.scaling.min, group.scaling.max, group.desired) = (min, max, group.desired.min(max).max(min));
            }
            Asg::SetDesired(count) => resize(self.scaling_group(name)?, Some(count))?,
            Asg::Delete => self.scaling_group(name)?.is_deleting = true,
            Asg::Suspend(process) => {
                let suspended = &mut self.scaling_group(name)?.suspended;
                suspended.retain(|other| *other != process);
                suspended.push(process);
            }
            Asg::Resume(process) => self.scaling_group(name)?.suspended.retain(|other| *other != process),
            Asg::Detach { instance, shrinks } => {
                let group = self.scaling_group(name)?;
                if !group.members.iter().any(|member| member.id == instance && member.serves()) {
                    return Err(invalid(format!("The instance {instance} is not part of Auto Scaling group {name}.")));
                }
                resize(group, group.desired.checked_sub(u32::from(shrinks)))?;
                group.members.retain(|member| member.id != instance);
            }
            Asg::Tag(tags) => self.scaling_group(name)?.tags.extend(tags),
            Asg::Untag(keys) => self.scaling_group(name)?.tags.retain(|key, _| !keys.contains(key)),
        }
        Ok(Changed { id: made, ..Changed::default() })
    }

    fn placed(&self, data: &GroupRequest, group: ScalingGroup) -> Answer<ScalingGroup> {
        let template = known(&data.template)?;
        let (_, launch) =
            self.scaling.templates.get(template).ok_or_else(|| invalid("The specified launch template does not exist"))?;
        self.usable_profile(&launch.instance_profile).map_err(|refusal| invalid(refusal.message))?;
        let mut subnets = data.subnets.iter().map(|id| Ok(known(id)?.to_owned())).collect::<Answer<Vec<_>>>()?;
        subnets.sort();
        let desired = group.desired.min(data.scaling.max).max(data.scaling.min);
        Ok(ScalingGroup { template: Some(template.into()), subnets, scaling: data.scaling.clone(), desired, ..group })
    }

    pub(super) fn list_scaling_groups(&mut self, scope: &Scope) -> Vec<ScalingGroup> {
        let all: Vec<ScalingGroup> = self.scaling.groups.values().filter(|one| within(scope, &one.tags, &[])).cloned().collect();
        all.into_iter().filter(|one| self.shown(&one.name, scope)).collect()
    }

    pub(super) fn list_launch_templates(&mut self, scope: &Scope) -> Vec<LaunchTemplate> {
        let all: Vec<LaunchTemplate> = self.scaling.templates.values().map(|(one, _)| one.clone()).collect();
        all.into_iter().filter(|one| within(scope, &one.tags, &[]) && self.shown(&one.id, scope)).collect()
    }

    /// Brings every group to its desired capacity.
    pub(super) fn scale(&mut self) {
        for (name, mut group) in std::mem::take(&mut self.scaling.groups) {
            let runs = |member: &Member| self.instances.get(&member.id).is_some_and(|one| one.seen.runs());
            let (mut staying, mut going): (Vec<Member>, Vec<Member>) =
                std::mem::take(&mut group.members).into_iter().partition(runs);
            let wanted = if group.is_deleting { 0 } else { group.desired as usize };
            going.extend(staying.drain(..staying.len().saturating_sub(wanted)));
            for member in going {
                let _ = self.terminate_instance(&Ref::Known(member.id.clone()));
                self.hurry(&member.id);
            }
            for member in staying.iter_mut().filter(|member| member.is_pending()) {
                if self.born.get(&member.id).is_none_or(|born| *born + JOINING <= self.time) {
                    member.state = Member::IN_SERVICE.into();
                }
            }
            group.members = staying;
            let is_due = self.scaling.retries.get(&name).is_none_or(|due| *due <= self.time);
            while is_due && group.members.len() < wanted && !group.suspended.iter().any(|process| process == LAUNCH) {
                let launched = self.launch(&group);
                let failure =
                    launched.as_ref().err().map(|refusal| format!("{} Launching EC2 instance failed.", refusal.message));
                let id = self.count("activity").to_string();
                let activity = Activity { id, description: "Launching a new EC2 instance".into(), failure, is_finished: true };
                self.scaling.activities.insert(name.clone(), activity);
                let Ok(member) = launched else {
                    self.scaling.retries.insert(name.clone(), self.time + RETRY_AFTER);
                    break;
                };
                group.members.push(member);
            }
            if !group.is_deleting {
                self.scaling.groups.insert(name, group);
            }
        }
    }

    /// Nobody lists these machines, so they do not wait for listings to start or to end.
    fn hurry(&mut self, id: &str) {
        if let Some(one) = self.instances.get_mut(id).filter(|one| one.seen.state != InstanceState::Terminated) {
            one.reads_left = 0;
            self.age_instance(id);
        }
    }

    fn launch(&mut self, group: &ScalingGroup) -> Answer<Member> {
        if let Some(failure) = self.scaling.failures.pop() {
            return Err(invalid(failure));
        }
        let template = group.template.as_ref().and_then(|id| self.scaling.templates.get(id)).cloned();
        let (template, data) = template.ok_or_else(|| invalid("The specified launch template does not exist."))?;
        let members = |subnet: &&String| {
            group.members.iter().filter(|member| self.subnets.get(*subnet).is_some_and(|one| one.zone == member.zone)).count()
        };
        let on_demand = group.members.iter().filter(|member| self.instances.get(&member.id).is_some_and(|one| !one.seen.spot));
        let request = RunInstance {
            image: data.image,
            machine_type: group.scaling.machine_types.first().cloned().unwrap_or(data.machine_type),
            subnet: Ref::Known(group.subnets.iter().min_by_key(members).cloned().unwrap_or_default()),
            security_groups: data.security_groups,
            public_address: data.public_address,
            ipv6_address: data.ipv6_address,
            key_name: data.key_name,
            user_data: String::new(),
            root_device: data.root_device,
            volume_gib: data.volume_gib,
            volume_kind: data.volume_kind,
            volume_tuning: data.volume_tuning,
            etcd_volume: None,
            instance_profile: Some(data.instance_profile),
            metadata_hop_limit: data.metadata_hop_limit,
            source_dest_check: true,
            runner_key: None,
            spot: group.scaling.spot && on_demand.count() >= group.scaling.on_demand_base as usize,
            tags: data.tags,
        };
        let token = format!("scaling-{}", self.instances.len());
        let id = self.run_instance(&token, &request)?.id.unwrap_or_default();
        self.hurry(&id);
        let zone = self.instances.get(&id).map(|one| one.seen.zone.clone()).unwrap_or_default();
        let state = if self.scaling.without_hooks.contains(&group.name) { Member::IN_SERVICE } else { "Pending:Wait" };
        Ok(Member { id, zone, machine_type: request.machine_type, state: state.into(), template: Some(template.name) })
    }
}

fn resize(group: &mut ScalingGroup, desired: Option<u32>) -> Answer<()> {
    let fitting = desired.filter(|desired| (group.scaling.min..=group.scaling.max).contains(desired));
    group.desired = fitting.ok_or_else(|| invalid("The desired capacity must be between the minimum and the maximum size"))?;
    Ok(())
}
