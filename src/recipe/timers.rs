//! What a machine does by itself: small programs, each with a timer of systemd.

use serde_json::{Value, json};

use super::kubeadm::Place;
use super::packages::NEWEST_MINOR;
use super::steps::{List, MINUTE, Work, add_restart_values, body, updates};
use super::template::render;
use crate::cluster::{Machines, Role, SNAPSHOT_PART};
use crate::desired::customization::{SNAPSHOT_DESTINATION, SNAPSHOT_KEYS};

pub(super) const PROGRAMS: &str = "/usr/local/lib/kubewright";
/// The label with a machine's address. The admission plugin NodeRestriction keeps kubelets from setting labels of this prefix.
pub(super) const ADDRESS: &str = "node-restriction.kubernetes.io/kubewright-address";

pub(super) fn maintain(list: &mut List, place: Place<'_>) -> Result<(), String> {
    match place.group.machines {
        Machines::Instances { .. } | Machines::AutoScaling { .. } => list.add("updates", MINUTE, Work::Now(updates::let_in()?)),
        // Only user data masks apt's timers, and hosts get none.
        Machines::Hosts(_) => {}
    }
    if !place.group.role.has_kubelet() {
        return Ok(());
    }
    list.add("defaults", 2 * MINUTE, Work::Now(super::runtime::containerd::defaults(place)?));
    timers(list, place.cluster, place.group.role)?;
    if place.group.role.serves_api() {
        super::confinement::add_step(list, place.cluster)?;
    }
    Ok(())
}

/// kubectl's output format for the labels with a Node's addresses.
pub(super) fn select_address_labels() -> String {
    let labels = [ADDRESS, super::ipv6::LABEL].map(|label| format!("{{.metadata.labels.{}}}", label.replace('.', "\\.")));
    format!("jsonpath={}", labels.join(","))
}

pub(super) fn timers(list: &mut List, cluster: &crate::cluster::Cluster, role: Role) -> Result<(), String> {
    let program = |user: &str| super::steps::program(cluster, &format!("/etc/kubernetes/{user}.conf"));
    let report = program("kubelet")? + &render("report.sh.j2", json!({}))?;
    let mut timers = vec![timer("report", "Notes on the Node what this machine lacks", 3600, &report)];
    if role == Role::Etcd {
        let script =
            program("kubelet")? + &render("renew-certificates.sh.j2", add_restart_values(cluster, json!({"member": true}))?)?;
        timers = vec![timer("certificates", "Renews certificates", 3600, &script)];
    }
    if role.serves_api() {
        let script = program("admin")? + &render("renew-certificates.sh.j2", add_restart_values(cluster, json!({}))?)?;
        // A kubelet without a serving certificate waits for it.
        timers.push(timer("certificates", "Renews certificates, and approves those of kubelets", 60, &script));
        let script = program("admin")?
            + &render(
                "snapshot.sh.j2",
                json!({"part": SNAPSHOT_PART, "keys": SNAPSHOT_KEYS, "destination": SNAPSHOT_DESTINATION}),
            )?;
        timers.push(timer("snapshot", "Saves etcd where the spec schedules that", 120, &script));
        timers.extend(build_dns_timer(cluster)?);
    }
    if cluster.etcd_volume_of(role).is_some() {
        let script = program("kubelet")? + &render("grow-etcd-volume.sh.j2", json!({}))?;
        timers.push(timer("etcd-volume", "Grows the file system of etcd with its volume", 20, &script));
    }
    if cluster.has_apt() {
        let script = program("kubelet")? + &render("apt/renew-keys.sh.j2", json!({"newest_minor": NEWEST_MINOR}))?;
        timers.push(timer("package-keys", "Renews the keys of apt repositories", 86_400, &script));
    }
    list.add("timers", MINUTE, Work::Now(body("timers", json!({"timers": timers}))?));
    Ok(())
}

/// Only where CoreDNS's replicas follow the number of Nodes.
pub(super) fn build_dns_timer(cluster: &crate::cluster::Cluster) -> Result<Option<Value>, String> {
    if cluster.components.dns.nodes_per_replica.is_none() {
        return Ok(None);
    }
    let script = super::steps::program(cluster, "/etc/kubernetes/admin.conf")? + &render("scale-dns.sh.j2", json!({}))?;
    Ok(Some(timer("dns", "Scales CoreDNS with the number of Nodes", 60, &script)))
}

/// The first run waits until the clock of a machine that boots is set. Runs that say nothing leave nothing in the journal.
fn timer(name: &'static str, about: &'static str, seconds: u32, script: &str) -> Value {
    let head = format!("# Written by kubewright; changes are overwritten.\n[Unit]\nDescription={about}\n\n");
    let path = format!("{PROGRAMS}/{name}");
    let service = format!(
        "{head}[Service]\nType=oneshot\nExecStart={path}\nTimeoutStartSec=30min\nSyslogLevel=notice\nLogLevelMax=notice\n"
    );
    // A timer that runs more often than each minute does not depend on the clock.
    let first = if seconds < 60 { "1s" } else { "5min" };
    let timer = format!(
        "{head}[Timer]\nOnActiveSec={first}\nOnUnitInactiveSec={seconds}\nAccuracySec=10\n\n[Install]\nWantedBy=timers.target\n"
    );
    json!({"unit": format!("kubewright-{name}"), "path": path, "script": script, "service": service, "timer": timer})
}
