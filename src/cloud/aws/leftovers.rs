//! Load balancers, target groups, volumes and snapshots: what controllers in a cluster make.

use std::collections::BTreeMap;

use aws_sdk_ec2::types::{Tag, VolumeState};
use aws_sdk_elasticloadbalancing::Client as Classic;
use aws_sdk_elasticloadbalancingv2::Client;

use super::pages::{PAGE, pages, scoped, seen_tags, within};
use super::send::{Repeat, send, set};
use super::{AwsCloud, Result};
use crate::change::{Changed, Ref, Tags};
use crate::cloud::calls::{self, Call};
use crate::cloud::{ErrorClass, Scope};
use crate::desired::{Leftover, tags};
use crate::observed::{Balancer, Claimed, is_made_in};

/// Most objects of one `DescribeTags`.
const TAGGED: usize = 20;
/// How often all is listed while balancers go away in the middle of it.
const LISTINGS: usize = 3;

fn bare(kind: Leftover, id: Option<&str>, name: Option<&str>) -> Balancer {
    let (id, name) = (id.unwrap_or_default().to_owned(), name.unwrap_or_default().to_owned());
    Balancer { kind, id, name, security_groups: vec![], targets: vec![], balancers: vec![], tags: Tags::new() }
}

fn ids(some: &[Balancer]) -> Vec<String> {
    some.iter().map(|one| one.id.clone()).collect()
}

fn tag(some: &mut [Balancer], mut by_id: BTreeMap<String, Tags>) {
    some.iter_mut().for_each(|one| one.tags = by_id.remove(one.id.as_str()).unwrap_or_default());
}

impl AwsCloud {
    /// These listings have no filters, and show no tags.
    pub(super) async fn list_balancers(&self, vpc: &str, cluster: &str) -> Result<Vec<Balancer>> {
        let mut left = LISTINGS;
        loop {
            left -= 1;
            match futures::try_join!(self.classic(vpc), self.newer(vpc, cluster)) {
                Err(error) if error.class == ErrorClass::NotFound && left > 0 => {}
                both => return both.map(|(classic, newer)| [classic, newer].concat()),
            }
        }
    }

    async fn classic(&self, vpc: &str) -> Result<Vec<Balancer>> {
        let elb = Classic::new(&self.sdk);
        let fetch = |marker| elb.describe_load_balancers().set_marker(marker).send();
        let pages = pages(&self.pace, &calls::DESCRIBE_LOAD_BALANCERS, fetch, |page| page.next_marker()).await?;
        let here = pages.iter().flat_map(|page| page.load_balancer_descriptions()).filter(|one| one.vpc_id() == Some(vpc));
        let seen = here.map(|one| Balancer {
            security_groups: one.security_groups().to_vec(),
            targets: one.instances().iter().filter_map(|target| target.instance_id.clone()).collect(),
            ..bare(Leftover::ClassicBalancer, one.load_balancer_name(), one.load_balancer_name())
        });
        let mut all: Vec<Balancer> = seen.collect();
        for some in all.chunks_mut(TAGGED) {
            let request = elb.describe_tags().set_load_balancer_names(Some(ids(some)));
            let answer = send(&self.pace, &calls::DESCRIBE_TAGS, Repeat::Harmless, || request.clone().send()).await?;
            let by_id = answer.tag_descriptions().iter().filter_map(|of| {
                let tags = of.tags().iter().map(|tag| (tag.key.clone(), tag.value.clone().unwrap_or_default()));
                Some((of.load_balancer_name.clone()?, tags.collect()))
            });
            tag(some, by_id.collect());
        }
        Ok(all)
    }

    async fn newer(&self, vpc: &str, cluster: &str) -> Result<Vec<Balancer>> {
        let elb = Client::new(&self.sdk);
        let balancers = |marker| elb.describe_load_balancers().set_marker(marker).send();
        let groups = |marker| elb.describe_target_groups().set_marker(marker).send();
        let (balancers, groups) = futures::try_join!(
            pages(&self.pace, &calls::DESCRIBE_LOAD_BALANCERS, balancers, |page| page.next_marker()),
            pages(&self.pace, &calls::DESCRIBE_TARGET_GROUPS, groups, |page| page.next_marker()),
        )?;
        let mut all = vec![];
        for one in balancers.iter().flat_map(|page| page.load_balancers()).filter(|one| one.vpc_id() == Some(vpc)) {
            let security_groups = one.security_groups().to_vec();
            all.push(Balancer { security_groups, ..bare(Leftover::Balancer, one.load_balancer_arn(), one.load_balancer_name()) });
        }
        for one in groups.iter().flat_map(|page| page.target_groups()).filter(|one| one.vpc_id() == Some(vpc)) {
            let balancers = one.load_balancer_arns().to_vec();
            all.push(Balancer { balancers, ..bare(Leftover::TargetGroup, one.target_group_arn(), one.target_group_name()) });
        }
        for some in all.chunks_mut(TAGGED) {
            let by_id = self.balancer_tags(&elb, ids(some)).await?;
            tag(some, by_id);
        }
        for group in all.iter_mut().filter(|one| one.kind == Leftover::TargetGroup && is_made_in(cluster, &one.tags)) {
            let request = elb.describe_target_health().target_group_arn(&group.id);
            let answer = send(&self.pace, &calls::DESCRIBE_TARGET_HEALTH, Repeat::Harmless, || request.clone().send()).await?;
            group.targets = answer.target_health_descriptions().iter().filter_map(|of| of.target()?.id.clone()).collect();
        }
        Ok(all)
    }

    pub(super) async fn has_deletion_protection(&self, balancer: &str) -> Result<bool> {
        let request = Client::new(&self.sdk).describe_load_balancer_attributes().load_balancer_arn(balancer);
        let answer =
            send(&self.pace, &calls::DESCRIBE_LOAD_BALANCER_ATTRIBUTES, Repeat::Harmless, || request.clone().send()).await?;
        Ok(answer.attributes().iter().any(|one| one.key() == Some("deletion_protection.enabled") && one.value() == Some("true")))
    }

    pub(super) async fn list_claimed(&self, uid: &str) -> Result<Vec<Claimed>> {
        let scope = Scope::Tag(tags::CLAIMED_IN.into(), uid.into());
        let volumes = self.ec2.describe_volumes().set_filters(scoped(&scope, "")).max_results(PAGE / 2);
        let snapshots = self.ec2.describe_snapshots().owner_ids("self").set_filters(scoped(&scope, "")).max_results(PAGE);
        let volumes = |token| volumes.clone().set_next_token(token).send();
        let snapshots = |token| snapshots.clone().set_next_token(token).send();
        let (volumes, snapshots) = futures::try_join!(
            pages(&self.pace, &calls::DESCRIBE_VOLUMES, volumes, |page| page.next_token()),
            pages(&self.pace, &calls::DESCRIBE_SNAPSHOTS, snapshots, |page| page.next_token()),
        )?;
        let seen = |kind, id: Option<&str>, size: Option<i32>, tags: &[Tag]| {
            Some(Claimed { kind, id: id?.to_owned(), size_gib: size.unwrap_or_default().unsigned_abs(), tags: seen_tags(tags) })
        };
        let volumes = volumes.iter().flat_map(|page| page.volumes());
        let volumes = volumes.filter(|one| !matches!(one.state(), Some(VolumeState::Deleting | VolumeState::Deleted)));
        let volumes = volumes.filter_map(|one| seen(Leftover::Volume, one.volume_id(), one.size(), one.tags()));
        let snapshots = snapshots.iter().flat_map(|page| page.snapshots());
        let snapshots =
            snapshots.filter_map(|one| seen(Leftover::VolumeSnapshot, one.snapshot_id(), one.volume_size(), one.tags()));
        Ok(volumes.chain(snapshots).filter(|one| within(&scope, &one.tags)).collect())
    }

    pub(super) async fn delete_leftover(&self, call: &Call, kind: Leftover, id: &str) -> Result<Changed> {
        match kind {
            Leftover::ClassicBalancer => set!(self, call, Classic::new(&self.sdk).delete_load_balancer().load_balancer_name(id)),
            Leftover::Balancer => set!(self, call, Client::new(&self.sdk).delete_load_balancer().load_balancer_arn(id)),
            Leftover::TargetGroup => set!(self, call, Client::new(&self.sdk).delete_target_group().target_group_arn(id)),
            Leftover::BalancerGroup => self.delete_security_group(&Ref::Known(id.to_owned())).await,
            Leftover::Volume => set!(self, call, self.ec2.delete_volume().volume_id(id)),
            Leftover::VolumeSnapshot => set!(self, call, self.ec2.delete_snapshot().snapshot_id(id)),
        }
    }
}
