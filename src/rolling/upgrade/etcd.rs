//! Before the next minor of etcd all its members get a patch from which there is a way ([`View::etcd`]), one control plane after the other. Each
//! stops its API server for it; its pods stay.
//!
//! [`View::etcd`]: crate::rolling::View::etcd

use super::{AGAIN, Hop};
use crate::cluster::policy::EtcdVersion;
use crate::cluster::policy::etcd::is_short;
use crate::rolling::gate::member_of;
use crate::rolling::{Cordon, Decision, Machine, Member, PATIENCE};

impl Hop<'_> {
    pub(super) fn needs_patch(&self, members: &[Member], machine: &Machine) -> bool {
        let has = version(members, machine);
        let is_short = self.view.etcd.zip(has).is_some_and(|(least, has)| is_short(has, least));
        // The only member is patched within its node's upgrade, so that the API is away once.
        let is_apart = !self.view.restarts_once || self.planes().count() > 1;
        (is_short || self.is_patch_unfinished(machine)) && is_apart && !self.is_there(machine) && !self.has_new_api(machine)
    }

    /// Only the patch begins without a cordon. It is repeated whatever the member reports, because the API server may still be stopped.
    fn is_patch_unfinished(&self, machine: &Machine) -> bool {
        self.view.etcd.is_some() && machine.upgrade_begun && machine.cordon != Cordon::Ours
    }

    /// kubeadm may be in the middle of its upgrade, by a run that died: that is finished, whatever the other members have.
    pub(super) fn is_half(&self, members: &[Member], machine: &Machine) -> bool {
        let has = version(members, machine);
        let is_newer = self.view.etcd.zip(has).is_some_and(|(least, has)| (has.0, has.1) > (least.0, least.1));
        let is_silent = has.is_none() && machine.cordon == Cordon::Ours && machine.drained;
        self.has_new_api(machine) || is_newer || is_silent
    }

    /// Somebody may lack the patch, and does not say so.
    pub(super) fn untold(&self, members: &[Member], target: &Machine) -> Option<Decision> {
        self.view.etcd?;
        let asked = self.planes().filter(|machine| !self.view.force || machine.slot == target.slot);
        let is_interrupted = |machine: &Machine| self.is_half(members, machine) || self.is_patch_unfinished(machine);
        let mut untold = asked.filter(|machine| version(members, machine).is_none() && !is_interrupted(machine));
        let machine = untold.next()?;
        let until = member_of(members, machine).map_or(machine.since, |member| member.since) + PATIENCE;
        let what = format!("the etcd member of {}", machine.slot);
        Some(match self.view.now < until {
            true => Decision::Wait { what: format!("{what} to report its version"), until },
            false => Decision::blocked(format!("{what} does not report its version"), AGAIN),
        })
    }
}

fn version(members: &[Member], machine: &Machine) -> Option<EtcdVersion> {
    member_of(members, machine)?.version
}
