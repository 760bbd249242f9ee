//! What the spec has changed since a snapshot was taken, and the restored etcd has to learn again.

use super::Restoring;
use crate::bootstrap::NodeEvent;
use crate::cluster::Marks;
use crate::operation::certs::rotate_ca::followers;
use crate::recipe::Fleet;
use crate::run::OperationError;
use crate::task::NodeTask;

impl Restoring<'_> {
    /// The snapshot holds the settings of its time, which new machines and kube-proxy would get. A control plane that was told others since hands them in
    /// again; its own components have them already. Returns its slot if that has failed.
    pub(super) async fn settings(&self) -> Option<String> {
        let state = &self.site.state;
        let is_later = |slot: &&String| state.nodes.get(*slot).is_some_and(|node| node.told_at > Some(self.snapshot.taken));
        // Adopted hosts have had other settings than those of their first revision.
        let may_differ = state.revision > 1 || !state.hosts.is_empty();
        let slot = self.site.planes().iter().find(is_later).filter(|_| may_differ)?;
        let done = match state.applied == state.revision {
            true => self.site.run(self.locked, NodeTask::Configure, slot).await.map_err(|error| error.to_string()),
            false => Err("the last update is not finished".into()),
        };
        let why = done.err()?;
        let text =
            format!("CoreDNS, kube-proxy and new machines get the settings of the snapshot's time until the next update: {why}");
        self.listener(slot)(NodeEvent::Warning(text));
        Some(slot.clone())
    }

    /// The snapshot holds the CAs of its time. Its pods may have started with those, before the controller manager replaced them.
    pub(super) async fn cas(&self) -> Result<(), OperationError> {
        let pki = &self.site.fleet.pki;
        let Some(slot) = self.site.planes().first().filter(|_| pki.rotated.is_some()) else { return Ok(()) };
        self.site.run(self.locked, NodeTask::PublishCa, slot).await?;
        let listed = match followers(self.site, pki.generation()).await {
            Ok(old) => Vec::from_iter(old.workloads.iter().map(|(namespace, name)| format!("{name} in {namespace}"))).join(", "),
            Err(_) => "they could not be listed".into(),
        };
        if !listed.is_empty() {
            self.listener(slot)(NodeEvent::Warning(format!("restart the pods that may have started with an old CA: {listed}")));
        }
        Ok(())
    }

    /// The machines, each with the labels and taints that its Node had been given when the snapshot was taken.
    pub(super) fn marked(&self, missing: &[&str]) -> Fleet {
        let mut fleet = Fleet::clone(&self.site.fleet);
        for machine in fleet.machines.values_mut() {
            let then = self.site.state.nodes.get(&machine.slot).and_then(|node| node.given_at(self.snapshot.taken));
            match missing.contains(&machine.slot.as_str()) {
                true => machine.marks = Marks::default(),
                false => machine.marks = then.unwrap_or(&machine.marks).clone(),
            }
        }
        fleet
    }

    /// The ledger came back with the add-ons, so only those that differ are touched.
    pub(super) async fn addons(&self) {
        if let Some(slot) = self.site.planes().first().filter(|_| self.site.state.bootstrap_data.is_some())
            && let Err(why) = self.site.run(self.locked, NodeTask::BootstrapData, slot).await
        {
            let text = format!(
                "new machines of Auto Scaling groups get the settings of the snapshot's time until `update --all-addons --yes`: {why}"
            );
            self.listener(slot)(NodeEvent::Warning(text));
        }
        let Some(slot) = self.site.planes().first().filter(|_| !self.site.state.addons.is_empty()) else { return };
        if let Err(why) = self.site.run(self.locked, NodeTask::Addons, slot).await {
            let text = format!("add-ons are those of the snapshot's time until `update --all-addons --yes`: {why}");
            self.listener(slot)(NodeEvent::Warning(text));
        }
    }
}
