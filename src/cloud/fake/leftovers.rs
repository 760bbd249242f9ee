//! Load balancers and volumes, which tests put into the account in the place of a cluster's controllers.

use std::time::Duration;

use super::world::{Answer, Refusal, World};
use crate::change::{Changed, Ref};
use crate::desired::{Leftover, tags};
use crate::observed::{Balancer, Claimed};

/// How long the interfaces of a balancer outlive it.
pub(super) const LINGER: Duration = Duration::from_secs(90);

impl World {
    /// Time goes on.
    pub(super) fn reach(&mut self, time: Duration) {
        self.time = time;
        self.finish_images();
        self.scale();
        self.interfaces.retain(|interface| self.lingering.get(&interface.description).is_none_or(|end| *end > time));
    }

    /// An instance that has ended is no target any more.
    pub(super) fn list_balancers(&self, vpc: &str) -> Vec<Balancer> {
        let mut all: Vec<Balancer> = self.balancers.iter().filter(|(of, _)| of == vpc).map(|(_, one)| one.clone()).collect();
        for one in &mut all {
            one.targets.retain(|target| self.instances.get(target).is_none_or(|instance| instance.seen.is_live()));
        }
        all
    }

    pub(super) fn list_claimed(&self, uid: &str) -> Vec<Claimed> {
        self.claimed.iter().filter(|one| one.tags.get(tags::CLAIMED_IN).is_some_and(|of| of == uid)).cloned().collect()
    }

    pub(super) fn delete_leftover(&mut self, kind: Leftover, id: &str) -> Answer<Changed> {
        if self.protected.contains(id) {
            let message = format!("Load balancer '{id}' cannot be deleted because deletion protection is enabled");
            return Err(Refusal::new("OperationNotPermitted", message));
        }
        match kind {
            Leftover::BalancerGroup => return self.delete_security_group(&Ref::Known(id.to_owned())),
            Leftover::Volume if self.etcd_volumes.contains_key(id) => return self.delete_etcd_volume(id),
            Leftover::Volume | Leftover::VolumeSnapshot => self.claimed.retain(|one| one.id != id),
            Leftover::ClassicBalancer | Leftover::Balancer | Leftover::TargetGroup => {
                let Some((_, one)) = self.balancers.iter().find(|(_, one)| one.id == id) else { return Ok(Changed::default()) };
                if !one.balancers.is_empty() {
                    return Err(Refusal::new(
                        "ResourceInUse",
                        format!("Target group '{id}' is currently in use by a listener or a rule"),
                    ));
                }
                self.lingering.insert(one.interfaces(), self.time + LINGER);
                self.balancers.retain(|(_, one)| one.id != id);
                self.balancers.iter_mut().for_each(|(_, group)| group.balancers.retain(|user| user != id));
            }
        }
        Ok(Changed::default())
    }
}
