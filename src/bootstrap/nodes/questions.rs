//! Questions to machines that run: each is one script, which changes nothing of the machine.

use std::sync::Arc;
use std::time::Duration;

use super::{Events, Failure, Fleet, Line, Machine, Query, SshError, SshNodes, silent};
use crate::bootstrap::facts;
use crate::bootstrap::line::{PROBE, ROOT};
use crate::bootstrap::ssh::{Call, Stdin};
use crate::clean;
use crate::cluster::Role;
use crate::inspect::{DUMP_MARK, cause};
use crate::recipe::installed;
use crate::recipe::kubeadm::Place;
use crate::recipe::steps::environment;
use crate::recipe::template::render;

const QUESTION_LIMIT: Duration = Duration::from_secs(120);
/// For a machine whose host keys are not recorded, as after the loss of a state, to show them: one that boots is not waited for.
const STRANGER_LIMIT: Duration = Duration::from_secs(20);

impl SshNodes {
    /// The line to a machine that is up: one that boots, or does not show its host keys, is not waited for.
    pub(super) async fn near(&self, fleet: &Fleet, machine: &Machine, events: &Events) -> Result<Arc<Line>, Failure> {
        let line = self.known_line(fleet, machine, events).await?;
        self.try_open(machine, &line).await?;
        Ok(line)
    }

    /// The line to a machine, not opened yet. Fails if its host keys are neither known nor readable in time.
    pub(super) async fn known_line(&self, fleet: &Fleet, machine: &Machine, events: &Events) -> Result<Arc<Line>, Failure> {
        tokio::select! {
            // Where the host keys are known there is nothing to wait for.
            biased;
            line = self.line(fleet, machine, events) => line,
            () = self.clock.wait(STRANGER_LIMIT) => {
                let seconds = STRANGER_LIMIT.as_secs();
                Err(Failure::at("ask", format!("its host keys are not known, and could not be read within {seconds} s")))
            }
        }
    }

    pub(super) async fn question(&self, query: Query, machine: &Machine, fleet: &Fleet) -> Result<String, Failure> {
        let line = self.near(fleet, machine, &silent()).await?;
        let command = if query == Query::Host { PROBE } else { ROOT };
        let limit = match query {
            // A machine may download its package lists for the first time.
            Query::Patches => 5 * QUESTION_LIMIT,
            // The clients of a restarted API server may back off for two minutes.
            Query::NewService => 2 * QUESTION_LIMIT,
            // A wave may have a hundred evictions.
            Query::Edit { .. } => 5 * QUESTION_LIMIT,
            _ => QUESTION_LIMIT,
        };
        let script = environment(&fleet.cluster).and_then(|head| Ok(head + &question(query, machine, fleet)?));
        let script = script.map_err(Failure::plain)?;
        let mut attempt = 0;
        let output = loop {
            // A machine that is down is an answer too.
            self.try_open(machine, &line).await?;
            attempt += 1;
            let stdin = Stdin::Bytes(script.clone().into_bytes());
            match line.call(Call { command, stdin, limit, heard: None }, &|_| {}).await {
                // A connection of an earlier look may have died since.
                Err(SshError::Lost { .. }) if attempt < 2 => {}
                other => break other?,
            }
        };
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        if output.status == Some(0) {
            return Ok(text);
        }
        let said = cause::stated(&output.stderr, &[]).or_else(|| cause::list_failed_checks(&output.stderr));
        let said = said.or_else(|| clean::last_lines(&output.stderr, 1, &[]).pop()).unwrap_or_else(|| "no answer".into());
        Err(Failure { exit: output.status, ..Failure::at("ask", said) })
    }
}

/// `admin.conf` names the endpoint that the control plane maps to itself, so each one answers for its own API server.
fn question(query: Query, machine: &Machine, fleet: &Fleet) -> Result<String, String> {
    let place = || {
        let group = fleet.group_of(machine).ok_or("the spec lacks its instance group");
        group.map(|group| Place { cluster: &fleet.cluster, group, machine })
    };
    let fixed = match query {
        Query::Readyz => "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=10s get --raw=/readyz",
        Query::Nodes => "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=30s get nodes -o json",
        Query::Version if fleet.group_of(machine).is_some_and(|group| group.role == Role::Etcd) => {
            r#"kubelet --version | awk '{ printf "{\"gitVersion\": \"%s\"}", $2 }'"#
        }
        Query::Host => {
            let other = fleet.cluster.hosts().map(|(_, host)| host).find(|host| host.name != machine.node);
            let other = other.map_or("", |host| host.private_address.as_ref().unwrap_or(&host.ssh.address));
            // One that has left the spec is asked only who it is.
            let (own, any) = (fleet.group_of(machine), fleet.cluster.groups.first());
            return facts::script(&fleet.cluster, own.or(any).ok_or("the spec has no instance group")?, own.map(|_| other));
        }
        Query::Endpoint(server) => return render("queries/ask-endpoint.sh.j2", serde_json::json!({"server": server})),
        Query::NewService => return render("queries/new-service.sh.j2", serde_json::json!({"address": machine.private_address})),
        Query::Reach(targets) => return render("queries/reach.sh.j2", serde_json::json!({"targets": targets})),
        Query::Probes(probes) => {
            let probes: Vec<_> = probes.iter().map(|(name, node)| serde_json::json!({"name": name, "node": node})).collect();
            let values = serde_json::json!({"probes": probes, "is_dual_stack": fleet.cluster.network.is_dual_stack()});
            let manifest = (!probes.is_empty()).then(|| render("probes.yaml.j2", values));
            return render("queries/probes.sh.j2", serde_json::json!({"manifest": manifest.transpose()?}));
        }
        Query::RuntimeConfig => "timeout 20 crictl runtime-config 2>&1 || true",
        Query::Ipv6Address => crate::recipe::ipv6::READ_ADDRESS,
        Query::Version => "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=10s get --raw=/version",
        Query::Pods => "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=30s get pods -A -o json",
        Query::Volumes => {
            "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=30s get \
             nodes,persistentvolumes,persistentvolumeclaims,storageclasses -A -o json"
        }
        Query::NodeLabels => return render("queries/node-labels.sh.j2", serde_json::json!({})),
        Query::Kubeadm => return render("queries/kubeadm.sh.j2", serde_json::json!({})),
        Query::EventsEtcd { with_new_ca } => {
            return crate::recipe::events_etcd::render_query(with_new_ca.then(|| fleet.pki.newest()));
        }
        Query::Manifests => return render("queries/manifests.sh.j2", serde_json::json!({})),
        Query::Patches => return render("queries/patches.sh.j2", serde_json::json!({})),
        Query::DrainCheck { script, slot } => return crate::recipe::render_drain_check(fleet, &script, &slot),
        Query::Objects(paths) => return render("queries/api-objects.sh.j2", serde_json::json!({"paths": paths})),
        Query::Edit { slot, edits } => return crate::recipe::render_edits(fleet, &slot, &edits),
        Query::Forwarding => {
            let others = fleet.ready_control_planes.iter().filter(|slot| **slot != machine.slot);
            let peers = Vec::from_iter(others.filter_map(|slot| Some(&fleet.machines.get(slot)?.private_address)));
            return render("queries/forwarding.sh.j2", serde_json::json!({"peers": peers}));
        }
        Query::Charts => return render("queries/chart-ranges.sh.j2", serde_json::json!({})),
        Query::Stuck => return render("queries/stuck.sh.j2", serde_json::json!({})),
        Query::Sandboxes => return render("queries/sandboxes.sh.j2", serde_json::json!({})),
        Query::Refusals => return Ok(render("queries/refusals.sh.j2", serde_json::json!({}))? + "main </dev/null\n"),
        Query::Stamp(stamp) => return render("queries/stamp.sh.j2", serde_json::json!({"uid": fleet.uid, "stamp": stamp})),
        Query::Keys => return render("queries/read-keys.sh.j2", serde_json::json!({})),
        Query::KubeadmKeys(path) => return render("queries/read-keys.sh.j2", serde_json::json!({"encryption": path})),
        Query::Admitted => return render("queries/admitted.sh.j2", serde_json::json!({})),
        Query::Differences => return crate::recipe::adoption::compare(place()?),
        Query::Applied => return crate::recipe::query_applied(fleet, place()?),
        Query::Touched => return installed::query_touched(place()?),
        Query::ComparedFiles => return installed::query_files(place()?),
        Query::OwnedObjects => return installed::query_objects(&fleet.cluster),
        Query::Symptoms(namespaces) => return installed::query_symptoms(place()?, &namespaces),
        Query::Flapping => return render("queries/flapping.sh.j2", serde_json::json!({})),
        Query::Dump => return render("queries/dump.sh.j2", serde_json::json!({"mark": DUMP_MARK})),
        Query::Vitals => return render("queries/vitals.sh.j2", serde_json::json!({})),
        Query::Certificates => return render("queries/all-certificates.sh.j2", serde_json::json!({})),
        Query::Look => return render("queries/look.sh.j2", serde_json::json!({})),
        Query::News => return render("queries/news.sh.j2", serde_json::json!({})),
        Query::Etcd => return render("queries/etcd.sh.j2", serde_json::json!({})),
        Query::EtcdStatus => return render("queries/etcd-status.sh.j2", serde_json::json!({})),
        Query::OldCa(generation) => return render("queries/old-ca.sh.j2", serde_json::json!({"generation": generation})),
        Query::Deprecated => return render("queries/deprecated.sh.j2", serde_json::json!({})),
        Query::Budgets => return render("queries/budgets.sh.j2", serde_json::json!({"selector": "status.phase!=Succeeded"})),
    };
    Ok(fixed.to_owned())
}
