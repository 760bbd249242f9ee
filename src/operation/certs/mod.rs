//! Certificates of a cluster's machines: when each ends, and new ones for all that kubeadm has signed.

pub(crate) mod rotate_ca;
pub(crate) mod rotate_key;

use indexmap::IndexSet;
use jiff::Timestamp;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::apply::Sink;
use crate::inspect::{Query, certificates};
use crate::observe::unreachable::refuse_blind;
use crate::operation::live::LiveCluster;
use crate::pki::{CaPhase, Phase};
use crate::run::locked::LockedRun;
use crate::run::{Env, OperationError};
use crate::task::NodeTask;

/// Certificates of a kubelet that it cannot renew once they have expired: its client certificates, and one that it has signed itself.
const KUBELET: [&str; 3] = ["kubelet-client-current.pem", "kubelet.conf", "kubelet.crt"];

/// What a machine told.
#[derive(Clone, Debug, Serialize)]
pub struct MachineCertificates {
    pub slot: String,
    /// Also of a machine of etcd.
    pub control_plane: bool,
    /// The first to end first.
    pub certificates: Vec<Certificate>,
    /// Why it told nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Certificate {
    pub name: String,
    pub until: Timestamp,
}

#[derive(Clone, Debug, Serialize)]
pub struct CertsReport {
    pub cluster: String,
    /// Control planes first.
    pub machines: Vec<MachineCertificates>,
    /// The name of the newest key of Secrets.
    pub encryption_key: String,
    /// The phase in which its rotation stands, if that is not finished.
    pub rotation: Option<Phase>,
    /// The phase of an unfinished rotation of the CAs.
    pub ca_rotation: Option<CaPhase>,
}

/// Machines that were given new ones, in this order.
#[derive(Clone, Debug, Serialize)]
pub struct CertsRenewed {
    pub cluster: String,
    pub renewed: Vec<String>,
    /// By an interrupt.
    pub stopped: bool,
    pub seconds: f64,
}

impl CertsReport {
    /// What `certs renew` does, in its order.
    ///
    /// Kubelets that cannot ask for another certificate get one first: no component starts without its kubelet. Control planes whose
    /// other certificates have ended follow, since a healthy one restarts nothing until they work. Silent ones are last, so that they hold nobody up.
    fn renewals(&self, now: Timestamp) -> Vec<(NodeTask, &str)> {
        let has_ended = |machine: &MachineCertificates, is_meant: fn(&str) -> bool| {
            machine.certificates.iter().any(|one| is_meant(&one.name) && one.until <= now)
        };
        let kubelets = self.machines.iter().filter(|machine| has_ended(machine, |name| KUBELET.contains(&name)));
        let mut planes: Vec<&MachineCertificates> = self.machines.iter().filter(|machine| machine.control_plane).collect();
        planes.sort_by_key(|machine| (machine.silent.is_some(), !has_ended(machine, |name| !name.starts_with("kubelet"))));
        let planes = planes.into_iter().map(|machine| (NodeTask::Renew, machine.slot.as_str()));
        kubelets.map(|machine| (NodeTask::Identify, machine.slot.as_str())).chain(planes).collect()
    }

    /// Machines that `certs renew` works on.
    pub fn to_renew(&self, now: Timestamp) -> IndexSet<&str> {
        self.renewals(now).into_iter().map(|(_, slot)| slot).collect()
    }
}

/// Asks every machine, and changes nothing.
pub async fn certs_status(env: &Env, name: Option<&str>) -> Result<CertsReport, OperationError> {
    look(&LiveCluster::open(env, &env.name(name).await?).await?).await
}

async fn look(site: &LiveCluster) -> Result<CertsReport, OperationError> {
    let planes = [site.fleet.etcd_machines.as_slice(), site.planes()].concat();
    let is_node = |slot: &&String| site.role(slot).is_some_and(|role| role.joins() && !role.serves_api());
    let slots: Vec<&String> = planes.iter().chain(site.fleet.machines.keys().filter(is_node)).collect();
    let answers = site.ask_all(Query::Certificates, &slots).await;
    refuse_blind(&site.state.cluster, &answers)?;
    let machine = |(slot, said): (&&String, Result<String, _>)| {
        let (found, silent) = match said {
            Ok(text) => (certificates(&text), None),
            Err(crate::bootstrap::NodeError { cause, .. }) => (vec![], Some(cause)),
        };
        let certificates = found.into_iter().map(|(name, until)| Certificate { name, until }).collect();
        MachineCertificates { slot: (*slot).clone(), control_plane: planes.contains(slot), certificates, silent }
    };
    let ring = &site.fleet.pki.encryption;
    Ok(CertsReport {
        cluster: site.state.cluster.clone(),
        machines: slots.iter().zip(answers).map(machine).collect(),
        encryption_key: ring.newest(),
        rotation: ring.phase(),
        ca_rotation: site.fleet.pki.ca_phase(),
    })
}

/// One machine after the other; each goes on only while the other control planes work, unless all have ended.
pub async fn renew_certs(env: &Env, name: &str, events: Sink, stop: CancellationToken) -> Result<CertsRenewed, OperationError> {
    let open = async |env: &Env| LiveCluster::open(env, name).await;
    let work = async |run: LockedRun<'_>, site: LiveCluster| {
        let seen = look(&site).await?;
        let mut renewed = IndexSet::new();
        for (task, slot) in seen.renewals(run.env.clock.now()) {
            if run.stop.is_cancelled() {
                break;
            }
            site.run(&run, task, slot).await?;
            renewed.insert(slot.to_owned());
        }
        let stopped = run.stop.is_cancelled();
        Ok(CertsRenewed { cluster: seen.cluster.clone(), renewed: Vec::from_iter(renewed), stopped, seconds: run.seconds() })
    };
    env.locked(&events, &stop, open, work).await
}
