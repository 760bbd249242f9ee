//! The bundle that a task sends to a machine. Each is read once in a run.

use std::sync::Arc;

use super::{SshNodes, locked};
use crate::bootstrap::failure::Failure;
use crate::bootstrap::line::PROBE;
use crate::bootstrap::run::SHORT;
use crate::bootstrap::{Events, NodeEvent};
use crate::cluster::Packages;
use crate::recipe::{Bundle, Fleet, Machine};
use crate::task::NodeTask;

impl SshNodes {
    pub(super) async fn bundle(
        &self,
        task: NodeTask,
        fleet: &Fleet,
        machine: &Machine,
        events: &Events,
    ) -> Result<Option<Arc<Bundle>>, Failure> {
        let Packages::Bundle(root) = &fleet.cluster.packages else { return Ok(None) };
        let (root, version) = match machine.trial.as_ref().filter(|_| task == NodeTask::FetchTrial) {
            Some(trial) => (trial.bundle.as_ref().unwrap_or(root), trial.kubernetes),
            None => (root, fleet.cluster.kubernetes),
        };
        let mut path = root.clone();
        if Bundle::folder(root, "aarch64") != Bundle::folder(root, "x86_64") {
            let line = self.line(fleet, machine, events).await?;
            let arch = line.script(PROBE, "uname -m", SHORT, &|text| events(NodeEvent::Waiting(text))).await?.stdout;
            path = Bundle::folder(root, String::from_utf8_lossy(&arch).trim());
        }
        let once = Arc::clone(locked(&self.bundles).entry(path.clone()).or_default());
        let load = || async {
            let (path, cni) = (path.clone(), fleet.cluster.network.cni);
            let loaded = tokio::task::spawn_blocking(move || Bundle::load(&path, version, cni)).await;
            loaded.map_err(|error| error.to_string()).and_then(|bundle| bundle).map(Arc::new)
        };
        let bundle = once.get_or_try_init(load).await.map_err(|error| Failure::at("packages", error))?;
        Ok(Some(bundle.clone()))
    }
}
