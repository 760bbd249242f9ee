//! Machines of Auto Scaling groups and of Karpenter that are newer than the snapshot. No state records them.

use std::sync::Arc;

use futures::StreamExt as _;

use super::Restoring;
use crate::apply::with_scaled;
use crate::bootstrap::{EtcdWork, NodeEvent};
use crate::observe::scaling;
use crate::recipe::Fleet;
use crate::run::OperationError;
use crate::suggestion::Suggest;

impl Restoring<'_> {
    /// Restarts the kubelets that have no Node, and returns those machines. The control-plane nodes label them as they label any new one.
    pub(super) async fn register_scaled(&self) -> Result<Vec<String>, OperationError> {
        let state = &self.site.state;
        let Some(plane) = self.site.planes().first() else { return Ok(vec![]) };
        let cloud = self.locked.env.cloud_of(state).await?;
        let mut instances = scaling::instances(cloud.as_ref(), state).await?;
        if instances.is_empty() {
            return Ok(vec![]);
        }
        let nodes = self.seen(plane).await?;
        instances.retain(|instance| nodes.iter().all(|(name, _)| *name != instance.id));
        let mut fleet = Fleet::clone(&self.site.fleet);
        with_scaled(&mut fleet, &instances);
        let fleet = Arc::new(fleet);
        let missing = instances.iter().map(|instance| &instance.id).filter(|id| fleet.machines.contains_key(*id));
        let each: Vec<_> = missing.map(|id| self.register_instance(id, &fleet)).collect();
        let registered: Vec<_> = futures::stream::iter(each).buffered(self.locked.env.node_limit.max(1)).collect().await;
        Ok(registered.into_iter().flatten().collect())
    }

    /// Such a machine may be terminated at any moment, so its failure does not hold the restore up.
    async fn register_instance(&self, id: &str, fleet: &Arc<Fleet>) -> Option<String> {
        self.note(&format!("registering {id} again"));
        let done = self.site.nodes.etcd(&EtcdWork::Register, id, Arc::clone(fleet), self.listener(id)).await;
        done.inspect_err(|error| self.warn_of_missing_node(id, &error.cause)).ok().map(|_| id.to_owned())
    }

    pub(super) fn warn_of_missing_node(&self, machine: &str, cause: &str) {
        let replace = Suggest::DeleteInstance.of(&self.site.state.cluster).operand(machine).yes().to_string();
        self.listener(machine)(NodeEvent::Warning(format!("it has no Node: {cause}; to replace it:  {replace}")));
    }
}
