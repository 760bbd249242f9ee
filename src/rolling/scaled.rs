//! The next batch of a roll of an Auto Scaling group. A few machines are detached, and the group launches others.
//! [`super::next_step`] then drains and terminates the detached ones, as it does with any surplus machine.

use super::{Time, Work};
use crate::cluster::policy::KUBELET_SKEW;
use crate::cluster::rolling::resolve;
use crate::cluster::{KubernetesVersion, RollingUpdate};

/// How fast a group is rolled.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Machines that are detached at once.
    pub batch_size: usize,
    pub max_unavailable: u32,
}

/// What is observed of one group.
#[derive(Clone, Copy, Debug)]
pub struct ScaledView {
    pub pace: Pace,
    /// Members that need an update and are in service.
    pub outdated: usize,
    /// Members that need an update and are still joining. AWS does not detach those.
    pub outdated_pending: usize,
    /// Machines of an earlier batch that are not terminated yet.
    pub leaving: usize,
    /// Whether this run has drained machines, and has not seen the full capacity since.
    pub may_lack_capacity: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Batch {
    /// Detach so many outdated members. Drain all detached machines once the group lacks at most `max_unavailable`.
    Replace {
        detach: usize,
    },
    /// Wait until the group has all of its machines.
    AwaitCapacity,
    Done,
}

pub fn next_batch(view: &ScaledView) -> Batch {
    // An interrupted batch is finished first, or the surge would grow with each run.
    if view.leaving > 0 {
        return Batch::Replace { detach: 0 };
    }
    if view.outdated > 0 {
        return Batch::Replace { detach: view.outdated.min(view.pace.batch_size) };
    }
    if view.outdated_pending > 0 || view.may_lack_capacity {
        return Batch::AwaitCapacity;
    }
    Batch::Done
}

impl Pace {
    pub fn new(desired: u32, settings: &RollingUpdate) -> Self {
        let (surge, max_unavailable) = resolve(desired, settings.max_surge, settings.max_unavailable);
        Self { batch_size: surge.saturating_add(max_unavailable).max(1) as usize, max_unavailable }
    }

    /// Seconds that the replacement of so many machines usually takes.
    pub fn estimate_seconds(self, machines: usize) -> Time {
        let steps = [Work::Create, Work::Join, Work::Drain { within: Time::MAX, force: false }, Work::Terminate];
        let one_batch: Time = steps.iter().map(Work::usual).sum();
        one_batch * machines.div_ceil(self.batch_size) as Time
    }
}

/// Whether the hop to `to` replaces a member. It waits for a later hop while the version skew policy allows that.
pub fn is_replaced_at_hop(current: Option<KubernetesVersion>, to: KubernetesVersion, next: Option<KubernetesVersion>) -> bool {
    let may_wait = current.zip(next).is_some_and(|(current, next)| current.minor + KUBELET_SKEW >= next.minor);
    current != Some(to) && !may_wait
}
