//! The load balancer of the API, and its target group.

use std::collections::BTreeMap;

use aws_sdk_elasticloadbalancingv2::Client;
use aws_sdk_elasticloadbalancingv2::types::{
    Action, ActionTypeEnum, IpAddressType, LoadBalancerSchemeEnum, LoadBalancerTypeEnum, ProtocolEnum, Tag, TargetDescription,
    TargetGroupAttribute, TargetHealthStateEnum, TargetTypeEnum,
};

use super::pages::pages;
use super::send::{Repeat, send, set};
use super::{AwsCloud, Result, hole, hollow, made};
use crate::change::{Changed, Elb, Ref, Tags};
use crate::cloud::calls::{self, Call};
use crate::cloud::resolve::known;
use crate::cluster::{API_PORT, Scheme};
use crate::desired::balancer::HealthCheck;
use crate::observed::{Listener, LoadBalancer, Target, TargetGroup};

/// Two requests take a health check, and share no trait.
macro_rules! checked {
    ($request:expr, $check:expr) => {
        $request
            .health_check_protocol(ProtocolEnum::from($check.protocol.as_str()))
            .health_check_port(&$check.port)
            .set_health_check_path(Some($check.path.clone()).filter(|path| !path.is_empty()))
            .health_check_interval_seconds($check.interval)
            .health_check_timeout_seconds($check.timeout)
            .healthy_threshold_count($check.thresholds.0)
            .unhealthy_threshold_count($check.thresholds.1)
    };
}

fn sdk_tags(tags: &Tags) -> Option<Vec<Tag>> {
    Some(tags.iter().map(|(key, value)| Tag::builder().key(key).value(value).build()).collect())
}

fn target(instance: String) -> TargetDescription {
    TargetDescription::builder().id(instance).build()
}

fn sorted(mut ids: Vec<String>) -> Vec<String> {
    ids.sort();
    ids
}

impl AwsCloud {
    pub(super) async fn get_balancer(&self, name: &str) -> Result<LoadBalancer> {
        let (elb, call) = (Client::new(&self.sdk), &calls::DESCRIBE_LOAD_BALANCERS);
        let answer = send(&self.pace, call, Repeat::Harmless, || elb.describe_load_balancers().names(name).send()).await?;
        let one = answer.load_balancers().first().ok_or_else(|| hollow(call, "load balancer"))?;
        let id = one.load_balancer_arn().ok_or_else(|| hollow(call, "ARN"))?;
        let listeners = |marker| elb.describe_listeners().load_balancer_arn(id).set_marker(marker).send();
        let (listeners, mut tags) = futures::try_join!(
            pages(&self.pace, &calls::DESCRIBE_LISTENERS, listeners, |page| page.next_marker()),
            self.balancer_tags(&elb, vec![id.to_owned()]),
        )?;
        let listener = listeners.iter().flat_map(|page| page.listeners()).find(|one| one.port() == Some(API_PORT.into()));
        Ok(LoadBalancer {
            id: id.to_owned(),
            name: name.to_owned(),
            internal: one.scheme() == Some(&LoadBalancerSchemeEnum::Internal),
            dual_stack: one.ip_address_type() == Some(&IpAddressType::Dualstack),
            dns_name: one.dns_name().unwrap_or_default().to_ascii_lowercase(),
            dns_zone: one.canonical_hosted_zone_id().unwrap_or_default().to_owned(),
            subnets: sorted(one.availability_zones().iter().filter_map(|zone| zone.subnet_id.clone()).collect()),
            security_groups: sorted(one.security_groups().to_vec()),
            listener: listener.map(|listener| {
                let first = listener.default_actions().first().filter(|_| listener.protocol() == Some(&ProtocolEnum::Tcp));
                let group = first.and_then(|action| action.target_group_arn.clone());
                Listener { id: listener.listener_arn().unwrap_or_default().to_owned(), group }
            }),
            tags: tags.remove(id).unwrap_or_default(),
        })
    }

    pub(super) async fn get_target_group(&self, name: &str) -> Result<TargetGroup> {
        let (elb, call) = (Client::new(&self.sdk), &calls::DESCRIBE_TARGET_GROUPS);
        let answer = send(&self.pace, call, Repeat::Harmless, || elb.describe_target_groups().names(name).send()).await?;
        let one = answer.target_groups().first().ok_or_else(|| hollow(call, "target group"))?;
        let id = one.target_group_arn().ok_or_else(|| hollow(call, "ARN"))?;
        let attributes = || elb.describe_target_group_attributes().target_group_arn(id).send();
        let (attributes, targets, mut tags) = futures::try_join!(
            send(&self.pace, &calls::DESCRIBE_TARGET_GROUP_ATTRIBUTES, Repeat::Harmless, attributes),
            self.list_targets(id),
            self.balancer_tags(&elb, vec![id.to_owned()]),
        )?;
        Ok(TargetGroup {
            id: id.to_owned(),
            name: name.to_owned(),
            check: HealthCheck {
                protocol: one.health_check_protocol().map(ToString::to_string).unwrap_or_default(),
                port: one.health_check_port().unwrap_or_default().to_owned(),
                // A check that became TCP may still show its old path.
                path: one
                    .health_check_path()
                    .filter(|_| one.health_check_protocol() != Some(&ProtocolEnum::Tcp))
                    .unwrap_or_default()
                    .to_owned(),
                interval: one.health_check_interval_seconds().unwrap_or_default(),
                timeout: one.health_check_timeout_seconds().unwrap_or_default(),
                thresholds: one.healthy_threshold_count().zip(one.unhealthy_threshold_count()).unwrap_or_default(),
            },
            attributes: attributes.attributes().iter().filter_map(|one| one.key.clone().zip(one.value.clone())).collect(),
            targets,
            tags: tags.remove(id).unwrap_or_default(),
        })
    }

    pub(super) async fn list_targets(&self, group: &str) -> Result<Vec<Target>> {
        let request = Client::new(&self.sdk).describe_target_health().target_group_arn(group);
        let answer = send(&self.pace, &calls::DESCRIBE_TARGET_HEALTH, Repeat::Harmless, || request.clone().send()).await?;
        let seen = answer.target_health_descriptions().iter().filter_map(|one| {
            let health = one.target_health()?;
            let unwell = match health.state()? {
                TargetHealthStateEnum::Draining => return None,
                TargetHealthStateEnum::Healthy => None,
                state => Some(health.description().map_or_else(|| state.to_string(), |why| format!("{state}: {why}"))),
            };
            Some(Target { instance: one.target()?.id.clone()?, unwell })
        });
        let mut all: Vec<Target> = seen.collect();
        all.sort_by(|one, other| one.instance.cmp(&other.instance));
        Ok(all)
    }

    /// The tags of balancers and target groups, by ARN.
    pub(super) async fn balancer_tags(&self, elb: &Client, ids: Vec<String>) -> Result<BTreeMap<String, Tags>> {
        let request = elb.describe_tags().set_resource_arns(Some(ids));
        let answer = send(&self.pace, &calls::DESCRIBE_TAGS, Repeat::Harmless, || request.clone().send()).await?;
        let by_id = answer.tag_descriptions().iter().filter_map(|of| {
            let tags = of.tags().iter().filter_map(|tag| Some((tag.key.clone()?, tag.value.clone().unwrap_or_default())));
            Some((of.resource_arn.clone()?, tags.collect()))
        });
        Ok(by_id.collect())
    }

    pub(super) async fn edit_balancer(&self, call: &'static Call, edit: &Elb) -> Result<Changed> {
        let elb = Client::new(&self.sdk);
        let id = |reference: &Ref| known(reference).map(str::to_owned).map_err(hole(call));
        let ids = |references: &[Ref]| references.iter().map(id).collect::<Result<Vec<_>>>();
        match edit {
            Elb::CreateBalancer { name, scheme, dual_stack, subnets, security_group, tags } => {
                let scheme = match scheme {
                    Scheme::Public => LoadBalancerSchemeEnum::InternetFacing,
                    Scheme::Internal => LoadBalancerSchemeEnum::Internal,
                };
                let request = elb.create_load_balancer().name(name).r#type(LoadBalancerTypeEnum::Network).scheme(scheme);
                let request = request.set_ip_address_type(dual_stack.then_some(IpAddressType::Dualstack));
                let request = request.set_subnets(Some(ids(subnets)?)).security_groups(id(security_group)?);
                let answer = send(&self.pace, call, Repeat::Never, || request.clone().set_tags(sdk_tags(tags)).send()).await?;
                made(call, answer.load_balancers().first().and_then(|one| one.load_balancer_arn()))
            }
            Elb::CreateGroup { name, vpc, check, tags } => {
                let request = elb.create_target_group().name(name).vpc_id(id(vpc)?).target_type(TargetTypeEnum::Instance);
                let request = checked!(request.protocol(ProtocolEnum::Tcp).port(API_PORT.into()), check);
                let answer = send(&self.pace, call, Repeat::Never, || request.clone().set_tags(sdk_tags(tags)).send()).await?;
                made(call, answer.target_groups().first().and_then(|one| one.target_group_arn()))
            }
            Elb::DeleteBalancer(balancer) => {
                let request = elb.delete_load_balancer().load_balancer_arn(id(balancer)?);
                set!(self, call, request.clone())
            }
            Elb::SetSubnets { balancer, subnets } => {
                let request = elb.set_subnets().load_balancer_arn(id(balancer)?).set_subnets(Some(ids(subnets)?));
                set!(self, call, request.clone())
            }
            Elb::SetSecurityGroup { balancer, security_group } => {
                let request = elb.set_security_groups().load_balancer_arn(id(balancer)?).security_groups(id(security_group)?);
                set!(self, call, request.clone())
            }
            Elb::SetDualStack { balancer, dual_stack } => {
                let kind = if *dual_stack { IpAddressType::Dualstack } else { IpAddressType::Ipv4 };
                let request = elb.set_ip_address_type().load_balancer_arn(id(balancer)?).ip_address_type(kind);
                set!(self, call, request.clone())
            }
            Elb::CreateListener { balancer, group } => {
                let forward = Action::builder().r#type(ActionTypeEnum::Forward).target_group_arn(id(group)?).build();
                let request = elb.create_listener().load_balancer_arn(id(balancer)?).default_actions(forward);
                set!(self, call, request.clone().protocol(ProtocolEnum::Tcp).port(API_PORT.into()))
            }
            Elb::DeleteListener(listener) => set!(self, call, elb.delete_listener().listener_arn(listener)),
            Elb::DeleteGroup(group) => {
                let request = elb.delete_target_group().target_group_arn(id(group)?);
                set!(self, call, request.clone())
            }
            Elb::SetCheck { group, check } => {
                let request = checked!(elb.modify_target_group().target_group_arn(id(group)?), check);
                set!(self, call, request.clone())
            }
            Elb::SetAttributes { group, attributes } => {
                let all = attributes.iter().map(|(key, value)| TargetGroupAttribute::builder().key(key).value(value).build());
                let request =
                    elb.modify_target_group_attributes().target_group_arn(id(group)?).set_attributes(Some(all.collect()));
                set!(self, call, request.clone())
            }
            Elb::Register { group, instances } => {
                let targets = ids(instances)?.into_iter().map(target).collect();
                let request = elb.register_targets().target_group_arn(id(group)?).set_targets(Some(targets));
                set!(self, call, request.clone())
            }
            Elb::Deregister { group, instance } => {
                let request = elb.deregister_targets().target_group_arn(id(group)?).targets(target(instance.clone()));
                set!(self, call, request.clone())
            }
            Elb::Tag { resource, tags } => {
                let request = elb.add_tags().resource_arns(id(resource)?).set_tags(sdk_tags(tags));
                set!(self, call, request.clone())
            }
            Elb::Untag { resource, keys } => {
                let request = elb.remove_tags().resource_arns(id(resource)?).set_tag_keys(Some(keys.clone()));
                set!(self, call, request.clone())
            }
        }
    }
}
