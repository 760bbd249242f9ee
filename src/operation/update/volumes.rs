//! What local PVs lose when machines leave. Updates, rolling updates, upgrades and `stop` all ask here before they begin.

use std::collections::BTreeSet;

use crate::apply::{Event, Sink};
use crate::change::Change;
use crate::cluster::Platform;
use crate::desired::machines::node_name;
use crate::diagnostic::Diagnostic;
use crate::inspect::DISPOSABLE;
use crate::observe::api::list_local_volumes;
use crate::observed::Observed;
use crate::plan::{Findings, Plan};
use crate::recorded::State;
use crate::run::{Env, OperationError};
use crate::shell::word;

#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// Data would be lost that nobody has given up.
    pub refusal: Option<Diagnostic>,
    pub warnings: Vec<String>,
}

impl Losses {
    pub fn is_empty(&self) -> bool {
        self.refusal.is_none() && self.warnings.is_empty()
    }

    pub fn added_to(&self, findings: &Findings) -> Findings {
        let warnings = [findings.warnings.as_slice(), &self.warnings].concat();
        Findings { lost_volumes: self.refusal.clone(), warnings, ..findings.clone() }
    }

    /// Tells the warnings, and ends a run that is refused.
    pub fn accept(self, events: &Sink) -> Result<(), OperationError> {
        self.warnings.iter().for_each(|warning| events(Event::Note(format!("warning: {warning}"))));
        self.refusal.map_or(Ok(()), |refusal| Err(OperationError::Refused(vec![refusal])))
    }
}

/// The machines that a plan terminates or takes out of the cluster, by instance.
pub(crate) fn leaving_by(plan: &Plan, state: &State, observed: &Observed) -> BTreeSet<String> {
    let mut leaving: BTreeSet<&str> = plan.dead.iter().map(|dead| dead.instance.as_str()).collect();
    leaving.extend(plan.list_drains().filter_map(|(slot, _)| Some(state.nodes.get(slot)?.instance.as_str())));
    for action in &plan.actions {
        for change in action.changes() {
            if let Change::TerminateInstance { instance } = change {
                leaving.extend(instance.known());
            }
        }
    }
    // No API server could be asked about these, and they run no workloads.
    for (_, instance) in
        crate::plan::nodes::etcd_recovery::list_stranded(state, observed).into_iter().filter(|_| plan.etcd_source.is_some())
    {
        leaving.remove(instance.id.as_str());
    }
    list_disks(observed).filter(|instance| leaving.contains(instance.as_str())).cloned().collect()
}

/// The instances that still have a disk. A stopped one does.
fn list_disks(observed: &Observed) -> impl Iterator<Item = &String> {
    let scaled = observed.scaling_groups.iter().flat_map(|group| &group.members).map(|member| &member.id);
    observed.instances.iter().filter(|instance| instance.is_live()).map(|instance| &instance.id).chain(scaled)
}

pub(crate) async fn find_losses(env: &Env, state: &State, observed: &Observed, leaving: &BTreeSet<String>) -> Losses {
    let mut losses = Losses::default();
    if leaving.is_empty() || !state.has_run() {
        return losses;
    }
    let volumes = list_local_volumes(env, state, observed).await.unwrap_or_else(|why| {
        losses.warnings.push(format!("it is not known whether the machines that leave have local PVs: {why}"));
        vec![]
    });
    let leaving: BTreeSet<&str> = leaving.iter().map(|instance| node_name(instance)).collect();
    let (mut described, mut names) = (vec![], vec![]);
    for volume in &volumes {
        let Some(node) = volume.nodes.iter().find(|node| leaving.contains(node.as_str())) else { continue };
        let which = format!("PV {} (PVC {}) on {node}", volume.name, volume.claim);
        match state.model.platform {
            Platform::Hosts => {
                losses.warnings.push(format!("the data of {which} stays on that host, and its pods cannot run elsewhere"))
            }
            Platform::Ec2(_) if volume.is_disposable => {
                losses
                    .warnings
                    .push(format!("the data of the disposable {which} is lost; its pods stay Pending until you delete the PVC"));
            }
            Platform::Ec2(_) => {
                described.push(which);
                names.push(word(&volume.name).to_string());
            }
        }
    }
    if !names.is_empty() {
        let what = format!("the data of local volumes would be lost with their machines: {}", described.join(", "));
        let next =
            format!("save the data, then allow the loss:  kubectl annotate --overwrite pv {} {DISPOSABLE}=true", names.join(" "));
        losses.refusal = Some(Diagnostic::new(what).next(next));
    }
    losses
}
