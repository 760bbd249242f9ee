//! Questions and short writes to machines that run. Each is one script, and its output is the answer.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use flate2::read::GzDecoder;
use serde_json::json;

use super::{Events, Failure, Fleet, Line, Machine, NodeError, NodeTask, Query, SshError, SshNodes, Write, silent};
use crate::bootstrap::line::{PROBE, ROOT};
use crate::bootstrap::ssh::{Call, Stdin};
use crate::bootstrap::{OVERSIZED, facts};
use crate::clean;
use crate::cluster::Role;
use crate::inspect::objects::Request;
use crate::inspect::{DUMP_MARK, cause};
use crate::recipe::installed;
use crate::recipe::kubeadm::Place;
use crate::recipe::steps::environment;
use crate::recipe::template::render;

const QUESTION_LIMIT: Duration = Duration::from_secs(120);
/// For a machine whose host keys are not recorded, as after the loss of a state, to show them: one that boots is not waited for.
const STRANGER_LIMIT: Duration = Duration::from_secs(20);

/// For an answer once it is decompressed.
const TEXT_LIMIT_MIB: u64 = 32;

pub(super) struct Script {
    text: String,
    command: &'static str,
    limit: Duration,
    is_compressed: bool,
    /// Many calls follow it, from several drains at once.
    is_of_drain: bool,
}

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

    pub(super) async fn answer(
        &self,
        fleet: &Fleet,
        slot: &str,
        build_script: impl FnOnce(&Machine) -> Result<Script, String>,
    ) -> Result<String, NodeError> {
        let machine = fleet.machines.get(slot);
        let result = async {
            let machine = machine.ok_or_else(|| Failure::plain(format!("there is no machine in slot {slot}")))?;
            self.run_script(build_script(machine).map_err(Failure::plain)?, machine, fleet).await
        };
        result.await.map_err(|failure| {
            let address = machine.map(|machine| machine.private_address.clone()).unwrap_or_default();
            NodeError { left: "nothing was changed".into(), ..failure.into_error(NodeTask::Prepare, slot, address, 0) }
        })
    }

    async fn run_script(&self, script: Script, machine: &Machine, fleet: &Fleet) -> Result<String, Failure> {
        let Script { text, command, limit, is_compressed, is_of_drain } = script;
        let line = self.near(fleet, machine, &silent()).await?;
        if is_of_drain {
            line.allow_spares();
        }
        let script = environment(&fleet.cluster).map_err(Failure::plain)? + &text;
        let mut attempt = 0;
        let output = loop {
            // A machine that is down is an answer too.
            self.try_open(machine, &line).await?;
            attempt += 1;
            let stdin = Stdin::Bytes(script.clone().into_bytes());
            match line.call_beside(Call { command, stdin, limit, heard: None }, &|_| {}).await {
                // A connection of an earlier look may have died since.
                Err(SshError::Lost { .. }) if attempt < 2 => {}
                other => break other?,
            }
        };
        if output.status == Some(0) {
            let bytes = if is_compressed { decompress(&output.stdout)? } else { output.stdout };
            return Ok(String::from_utf8_lossy(&bytes).into_owned());
        }
        let said = cause::stated(&output.stderr, &[]).or_else(|| cause::list_failed_checks(&output.stderr));
        let said = said.or_else(|| clean::last_lines(&output.stderr, 1, &[]).pop()).unwrap_or_else(|| "no answer".into());
        Err(Failure { exit: output.status, ..Failure::at("ask", said) })
    }
}

fn decompress(bytes: &[u8]) -> Result<Vec<u8>, Failure> {
    let (mut text, mut unpacking) = (vec![], GzDecoder::new(bytes).take(TEXT_LIMIT_MIB << 20));
    unpacking.read_to_end(&mut text).map_err(|error| Failure::at("ask", format!("its answer is damaged: {error}")))?;
    if unpacking.limit() == 0 {
        return Err(Failure::at(OVERSIZED, format!("its answer has more than {TEXT_LIMIT_MIB} MiB, so none of it is used")));
    }
    Ok(text)
}

pub(super) fn script_query(query: Query, machine: &Machine, fleet: &Fleet) -> Result<Script, String> {
    Ok(Script {
        command: if query == Query::Host { PROBE } else { ROOT },
        // A machine may download its package lists for the first time.
        limit: if query == Query::Patches { 5 * QUESTION_LIMIT } else { QUESTION_LIMIT },
        is_compressed: matches!(query, Query::Objects(_) | Query::Dump),
        is_of_drain: false,
        text: question(query, machine, fleet)?,
    })
}

pub(super) fn script_write(write: Write, machine: &Machine, fleet: &Fleet) -> Result<Script, String> {
    let is_of_drain = matches!(write, Write::Edit { .. });
    let (text, limit) = match write {
        // A wave may have a hundred evictions.
        Write::Edit { slot, edits } => (crate::recipe::render_edits(fleet, &slot, &edits)?, 5 * QUESTION_LIMIT),
        Write::Stamp(stamp) => (render("queries/stamp.sh.j2", json!({"uid": fleet.uid, "stamp": stamp}))?, QUESTION_LIMIT),
        Write::Probes(probes) => {
            let probes: Vec<_> = probes.iter().map(|(name, node)| json!({"name": name, "node": node})).collect();
            let values = json!({"probes": probes, "is_dual_stack": fleet.cluster.network.is_dual_stack()});
            let manifest = (!probes.is_empty()).then(|| render("probes.yaml.j2", values));
            (render("queries/probes.sh.j2", json!({"manifest": manifest.transpose()?}))?, QUESTION_LIMIT)
        }
        // The clients of a restarted API server may back off for two minutes.
        Write::NewService => {
            (render("queries/new-service.sh.j2", json!({"address": machine.private_address}))?, 2 * QUESTION_LIMIT)
        }
    };
    Ok(Script { text, command: ROOT, limit, is_compressed: false, is_of_drain })
}

fn render_requests(requests: &[Request]) -> Result<String, String> {
    let describe = |request: &Request| {
        let kind = if request.page.is_some() { "PartialObjectMetadataList" } else { "PartialObjectMetadata" };
        let partial =
            if request.is_metadata_enough { format!("application/json;as={kind};g=meta.k8s.io;v=v1,") } else { String::new() };
        json!({"path": request.to_string(), "accept": partial + "application/json"})
    };
    render("queries/api-objects.sh.j2", json!({"requests": requests.iter().map(describe).collect::<Vec<_>>()}))
}

/// `admin.conf` names the endpoint that the control plane maps to itself, so each one answers for its own API server.
fn question(query: Query, machine: &Machine, fleet: &Fleet) -> Result<String, String> {
    let place = || {
        let group = fleet.group_of(machine).ok_or("the spec lacks its instance group");
        group.map(|group| Place { cluster: &fleet.cluster, group, machine })
    };
    let fixed = match query {
        Query::Readyz => "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=10s get --raw=/readyz",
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
        Query::Endpoint(server) => return render("queries/ask-endpoint.sh.j2", json!({"server": server})),
        Query::Reach(targets) => return render("queries/reach.sh.j2", json!({"targets": targets})),
        Query::RuntimeConfig => "timeout 20 crictl runtime-config 2>&1 || true",
        Query::Ipv6Address => crate::recipe::ipv6::READ_ADDRESS,
        Query::Version => "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=10s get --raw=/version",
        Query::Kubeadm => return render("queries/kubeadm.sh.j2", json!({})),
        Query::EventsEtcd { with_new_ca } => {
            return crate::recipe::events_etcd::render_query(with_new_ca.then(|| fleet.pki.newest()));
        }
        Query::Manifests => return render("queries/manifests.sh.j2", json!({})),
        Query::Patches => return render("queries/patches.sh.j2", json!({})),
        Query::DrainCheck { script, slot } => return crate::recipe::render_drain_check(fleet, &script, &slot),
        Query::Objects(requests) => return render_requests(&requests),
        Query::Forwarding => {
            let others = fleet.ready_control_planes.iter().filter(|slot| **slot != machine.slot);
            let peers = Vec::from_iter(others.filter_map(|slot| Some(&fleet.machines.get(slot)?.private_address)));
            return render("queries/forwarding.sh.j2", json!({"peers": peers}));
        }
        Query::Charts => return render("queries/chart-ranges.sh.j2", json!({})),
        Query::Refusals => return Ok(render("queries/refusals.sh.j2", json!({}))? + "main </dev/null\n"),
        Query::Stamp => return render("queries/stamp.sh.j2", json!({"uid": fleet.uid, "stamp": null})),
        Query::Keys => return render("queries/read-keys.sh.j2", json!({})),
        Query::KubeadmKeys(path) => return render("queries/read-keys.sh.j2", json!({"encryption": path})),
        Query::Admitted => return render("queries/admitted.sh.j2", json!({})),
        Query::Differences => return crate::recipe::adoption::compare(place()?),
        Query::Applied => return crate::recipe::query_applied(fleet, place()?),
        Query::Touched => return installed::query_touched(place()?),
        Query::ComparedFiles => return installed::query_files(place()?),
        Query::OwnedObjects => return installed::query_objects(&fleet.cluster),
        Query::Symptoms => return installed::query_symptoms(place()?),
        Query::Dump => return render("queries/dump.sh.j2", json!({"mark": DUMP_MARK})),
        Query::Vitals => return render("queries/vitals.sh.j2", json!({})),
        Query::Certificates => return render("queries/all-certificates.sh.j2", json!({})),
        Query::Look => return render("queries/look.sh.j2", json!({})),
        Query::News => return render("queries/news.sh.j2", json!({})),
        Query::Etcd => return render("queries/etcd.sh.j2", json!({})),
        Query::EtcdStatus => return render("queries/etcd-status.sh.j2", json!({})),
        Query::OldCa(generation) => return render("queries/old-ca.sh.j2", json!({"generation": generation})),
        Query::Deprecated => return render("queries/deprecated.sh.j2", json!({})),
    };
    Ok(fixed.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compressed_answer_that_is_cut_or_too_large_is_an_error() {
        let compress = |length: u64| {
            let mut packed = vec![];
            flate2::read::GzEncoder::new(std::io::repeat(b'x').take(length), flate2::Compression::fast())
                .read_to_end(&mut packed)
                .unwrap();
            packed
        };
        let whole = compress(1000);
        assert_eq!(decompress(&whole).unwrap().len(), 1000);
        assert!((0..whole.len()).all(|length| decompress(&whole[..length]).is_err()));
        assert_eq!(&*decompress(&compress((TEXT_LIMIT_MIB << 20) + 1)).unwrap_err().step, OVERSIZED);
    }
}
