//! The Nodes of the snapshot are made those of the machines that exist now.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;

use super::Restoring;
use crate::apply::Event;
use crate::bootstrap::EtcdWork;
use crate::cluster::{Cni, Role};
use crate::inspect::{self, Query};
use crate::run::OperationError;

/// How long nodes may take to become Ready afterwards.
const READY: Duration = Duration::from_secs(300);
const BETWEEN_LOOKS: Duration = Duration::from_secs(5);
/// Machines that are marked at the same time.
const AT_ONCE: usize = 4;

impl Restoring<'_> {
    /// Nodes of machines that are gone are deleted, those that the snapshot lacks are registered with all marks of their groups, and the others get what
    /// changed since: a start-up taint that a driver has taken away would evict every pod.
    pub(super) async fn nodes(&self) -> Result<(Vec<String>, Vec<String>), OperationError> {
        let Some(plane) = self.site.planes().first() else { return Ok((vec![], vec![])) };
        let machines: Vec<_> =
            self.site.fleet.machines.values().filter(|machine| self.site.role(&machine.slot).is_some_and(Role::joins)).collect();
        let live = machines.iter().map(|machine| machine.node.clone()).collect();
        let removed = self.on(EtcdWork::Tidy { live }, plane).await?;
        let removed: Vec<String> = String::from_utf8_lossy(&removed).lines().map(|line| line.trim().to_owned()).collect();
        let there = self.seen(plane).await?;
        let there: BTreeSet<&String> = there.iter().map(|(name, _)| name).collect();
        // Machines that have not joined yet have no Node.
        let joined: Vec<&str> =
            machines.iter().filter(|machine| self.has_joined(&machine.slot)).map(|one| one.slot.as_str()).collect();
        let missing: Vec<&str> = joined.iter().copied().filter(|slot| !there.contains(&self.site.node(slot))).collect();
        if !missing.is_empty() {
            self.note(&format!("registering {} again", missing.join(", ")));
        }
        let marked = Arc::new(self.marked(&missing));
        let each = futures::stream::iter(joined.iter().map(|slot| async {
            if missing.contains(slot) {
                match self.on(EtcdWork::Register, slot).await {
                    // Nothing can replace a dead worker until the restore is finished.
                    Err(OperationError::Node(error)) if error.exit.is_none() && self.site.role(slot) == Some(Role::Node) => {
                        self.warn_of_missing_node(slot, &error.cause);
                        return Ok(());
                    }
                    done => drop(done?),
                }
            }
            // A Node that the snapshot has keeps the taints that it has there.
            let control_plane = missing.contains(slot) && self.site.role(slot).is_some_and(Role::serves_api);
            self.on(EtcdWork::Node { node: self.site.node(slot), control_plane }, plane).await?;
            self.label_ipv6(slot, plane).await?;
            let labels = EtcdWork::Labels { of: (*slot).to_owned() };
            let done = self.site.nodes.etcd(&labels, plane, Arc::clone(&marked), self.listener(plane)).await;
            done.map(drop).map_err(|error| OperationError::Node(Box::new(error)))
        }));
        let done: Vec<Result<(), OperationError>> = each.buffered(AT_ONCE).collect().await;
        done.into_iter().collect::<Result<Vec<()>, _>>()?;
        Ok((removed, missing.into_iter().map(str::to_owned).collect()))
    }

    async fn label_ipv6(&self, slot: &str, plane: &str) -> Result<(), OperationError> {
        if !self.site.fleet.cluster.network.is_dual_stack() {
            return Ok(());
        }
        match self.site.ask(Query::Ipv6Address, slot).await {
            Ok(address) => drop(self.on(EtcdWork::LabelIpv6 { node: self.site.node(slot), address }, plane).await?),
            Err(error) => self.note(&format!("{slot} keeps the IPv6 label of the snapshot: {}", error.cause)),
        }
        Ok(())
    }

    fn has_joined(&self, slot: &str) -> bool {
        self.site.state.nodes.get(slot).is_some_and(|node| node.phase.serves())
    }

    /// Names of the Nodes, and whether they are Ready.
    pub(super) async fn seen(&self, plane: &str) -> Result<Vec<(String, bool)>, OperationError> {
        let nodes = self.site.api_through([plane]).list(inspect::list_nodes()).await;
        let nodes = nodes.map_err(|error| OperationError::Node(Box::new(error)))?;
        Ok(nodes.into_iter().map(|node| (node.name, node.ready)).collect())
    }

    /// Waits until the nodes are Ready; gives those that are not.
    pub(super) async fn settled(&self, scaled: &[String]) -> Vec<String> {
        let Some(plane) = self.site.planes().first() else { return vec![] };
        let poll = self.locked.env.clock.poll(READY);
        let of = |slot: &&String| self.has_joined(slot) && self.site.role(slot).is_some_and(Role::joins);
        let joined: Vec<&String> = self.site.fleet.machines.keys().filter(of).chain(scaled).collect();
        loop {
            let seen = self.seen(plane).await.unwrap_or_default();
            let node = |slot: &String| if scaled.contains(slot) { slot.clone() } else { self.site.node(slot) };
            let ready = |slot: &&String| seen.contains(&(node(slot), true));
            let unready: Vec<String> = joined.iter().filter(|slot| !ready(slot)).map(|slot| (*slot).clone()).collect();
            let waits_for_nothing = self.site.state.model.network.cni == Cni::None || self.locked.stop.is_cancelled();
            if unready.is_empty() || waits_for_nothing || poll.is_over() {
                return unready;
            }
            (self.locked.events)(Event::Waiting {
                action: "restore".into(),
                what: format!("{} to be Ready", unready.join(", ")),
            });
            poll.await_next_look(BETWEEN_LOOKS).await;
        }
    }
}
