//! Saving and restoring etcd on control planes, piece by piece: each is idempotent, so that a killed run can be repeated.
//!
//! A restore does the same on every control plane, from the same snapshot and with the same list of members: that is how etcd's own manual does it, and no member has to
//! be added to another one. It makes the new data beside that of the running etcd ([`EtcdWork::Stage`]), so that whatever can go wrong does so before anything is stopped.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use super::failure::Failure;
use super::line::{RECEIVE, ROOT};
use super::ssh::{Call, Output, Stdin};
use super::{Events, NodeError, NodeEvent, SshNodes};
use crate::clean;
use crate::cluster::{Marks, Role};
use crate::inspect::{cause, etcdctl};
use crate::recipe::Fleet;
use crate::recipe::kubeadm::{Place, encryption_file};
use crate::recipe::steps::{add_restart_values, body, merge_values};
use crate::recipe::template::render;
use crate::task::NodeTask;

/// A piece of work on a control plane's etcd.
#[derive(Clone, Debug)]
pub enum EtcdWork {
    /// Takes a snapshot into a file of this name and checks it; answers what [`Saved`] reads.
    Save { name: String },
    /// Reads the volume of a lost member. With a name it does the same as [`Self::Save`], and otherwise it answers the end of its log.
    Salvage { volume: String, device: String, name: Option<String> },
    /// Part of that file, from 1; answers its bytes.
    Read { name: String, part: u32, size: usize },
    /// Takes that file away.
    Drop { name: String },
    /// Drops the history before this revision, on all members.
    Compact { revision: u64 },
    /// Rewrites the database of this machine's member, which answers nobody meanwhile.
    Defrag,
    /// Ends the alarm NOSPACE.
    Disarm,
    /// Sends a part of a snapshot, from 1.
    Write { name: String, part: u32, bytes: Arc<Vec<u8>> },
    /// Makes new data out of the parts that were sent, beside that of etcd.
    Stage(Box<Stage>),
    /// Stops the static pods of the control plane.
    Stop,
    /// Puts the staged data into etcd's place.
    Swap { restore: String },
    /// Starts etcd, waits for its quorum, then starts the rest, until the API server is ready.
    Start,
    /// Deletes Nodes that kubewright made and that are not among these; answers their names.
    Tidy { live: Vec<String> },
    /// Has the kubelet register its Node again. For any machine.
    Register,
    /// Waits for the Node of another machine, and marks it as a control plane's.
    Node { node: String, control_plane: bool },
    /// Gives the Node of the machine in that slot the labels of its group, and those taints that it is not known to have had.
    Labels { of: String },
    /// Gives a Node the label with the IPv6 address that its machine has named.
    LabelIpv6 { node: String, address: String },
}

/// What the data of a member is made from.
#[derive(Clone, Debug)]
pub struct Stage {
    /// The id of this restore; it names what that leaves on machines, and the new cluster of members.
    pub restore: String,
    /// The name of the snapshot.
    pub name: String,
    pub sha256: String,
    pub size: u64,
    /// Instance and private address of every member.
    pub members: Vec<(String, String)>,
    /// By how much etcd's revision is raised.
    pub raise: u64,
}

const MINUTE: Duration = Duration::from_secs(60);

impl EtcdWork {
    /// As people call it.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Save { .. } => "etcd-save",
            Self::Salvage { .. } => "etcd-salvage",
            Self::Read { .. } => "etcd-read",
            Self::Drop { .. } => "etcd-drop",
            Self::Write { .. } => "etcd-write",
            Self::Stage(_) => "etcd-stage",
            Self::Compact { .. } => "etcd-compact",
            Self::Defrag => "etcd-defrag",
            Self::Disarm => "etcd-disarm",
            Self::Stop => "etcd-stop",
            Self::Swap { .. } => "etcd-swap",
            Self::Start => "etcd-start",
            Self::Tidy { .. } => "etcd-tidy",
            Self::Register => "etcd-register",
            Self::Node { .. } => "etcd-node",
            Self::Labels { .. } | Self::LabelIpv6 { .. } => "etcd-labels",
        }
    }

    fn limit(&self) -> Duration {
        match self {
            Self::Read { .. } | Self::Drop { .. } | Self::Swap { .. } | Self::Register => 2 * MINUTE,
            Self::Write { .. }
            | Self::Stop
            | Self::Tidy { .. }
            | Self::Node { .. }
            | Self::Labels { .. }
            | Self::LabelIpv6 { .. } => 6 * MINUTE,
            Self::Save { .. } | Self::Salvage { .. } | Self::Stage(_) | Self::Start => 20 * MINUTE,
            Self::Compact { .. } | Self::Defrag | Self::Disarm => 20 * MINUTE,
        }
    }

    fn left(&self) -> &'static str {
        match self {
            Self::Save { .. } | Self::Salvage { .. } | Self::Read { .. } | Self::Drop { .. } => "etcd is unchanged",
            Self::Compact { .. } | Self::Defrag | Self::Disarm => "etcd has all its objects; later members were not touched",
            Self::Write { .. } | Self::Stage(_) => "etcd is unchanged; the restored data is not in place yet",
            Self::Stop | Self::Swap { .. } | Self::Start => "control-plane nodes are stopped; the same command continues",
            Self::Tidy { .. } | Self::Register | Self::Node { .. } | Self::Labels { .. } | Self::LabelIpv6 { .. } => {
                "etcd is restored; the same command continues"
            }
        }
    }

    /// The script that defines `main`, below the prelude.
    pub(super) fn body(&self, fleet: &Fleet, slot: &str) -> Result<String, String> {
        let script = |values| body(self.as_str(), add_restart_values(&fleet.cluster, values)?);
        match self {
            Self::Save { name } | Self::Drop { name } => script(json!({"name": name})),
            Self::Salvage { volume, device, name } => crate::recipe::etcd_recovery::read_volume(volume, device, name.as_deref()),
            Self::Read { name, part, size } => script(json!({"name": name, "size": size, "skip": part.saturating_sub(1)})),
            Self::Compact { revision } => script(json!({"revision": revision})),
            Self::Defrag => script(json!({"serves_api": !fleet.cluster.has_etcd_apart()})),
            Self::Disarm | Self::Stop | Self::Register => script(json!({})),
            // Sent as a stream, by a command of its own.
            Self::Write { .. } => Ok("main() { :; }\n".into()),
            Self::Stage(stage) => {
                let machine = fleet.machines.get(slot).ok_or(format!("there is no machine in slot {slot}"))?;
                let peer = |address: &str| format!("https://{address}:2380");
                let cluster: Vec<String> =
                    stage.members.iter().map(|(name, address)| format!("{name}={}", peer(address))).collect();
                script(json!({
                    "restore": stage.restore, "name": stage.name, "sha256": stage.sha256, "member": machine.node,
                    "cluster": cluster.join(","), "peer": peer(&machine.private_address), "raise": stage.raise,
                    // The joined snapshot and the data that is made of it.
                    "room": stage.size.saturating_mul(2).saturating_add(256 << 20),
                }))
            }
            Self::Swap { restore } => script(json!({"restore": restore})),
            Self::Start => {
                let ring = fleet.pki.encryption.for_restore();
                let file = encryption_file(&ring)?;
                let role = fleet.machines.get(slot).and_then(|machine| fleet.group_of(machine)).map(|group| group.role);
                let (member, serves) = (role == Some(fleet.cluster.etcd_role()), role.is_some_and(Role::serves_api));
                let rotated = serves && ring.phase().is_some();
                script(
                    json!({"rotated": rotated, "path": file.path, "keys": file.text.expose(), "member": member, "serves": serves}),
                )
            }
            Self::Tidy { live } => {
                // A snapshot of etcd may be older than the policies that confine workers.
                let confinement = crate::recipe::confinement::build_values(&fleet.cluster)?;
                script(merge_values(json!({"live": format!(" {} ", live.join(" "))}), confinement)?)
            }
            Self::Node { node, control_plane } => script(json!({"node": node, "control_plane": control_plane})),
            Self::LabelIpv6 { node, address } => crate::recipe::ipv6::render_label(node, address),
            Self::Labels { of } => {
                let machine = fleet.machines.get(of).ok_or(format!("there is no machine in slot {of}"))?;
                let group = fleet.group_of(machine).ok_or(format!("no instance group `{}`", machine.group))?;
                let had = Marks { labels: Default::default(), ..machine.marks.clone() };
                crate::recipe::node::labels(Place { cluster: &fleet.cluster, group, machine }, &had)
            }
        }
    }
}

/// What a machine said of a snapshot that it took.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Saved {
    pub revision: u64,
    pub keys: u64,
    pub size: u64,
    pub sha256: String,
    /// Version of etcd.
    pub etcd: String,
}

impl Saved {
    /// `None`: it did not say all of it.
    pub fn parse(text: &str) -> Option<Self> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Status {
            revision: u64,
            total_key: u64,
        }
        let of = |name: &str| etcdctl::answer(text, name);
        let status: Status = serde_json::from_str(of("status")?).ok()?;
        let members = etcdctl::endpoints(text, "local");
        let sha256 = of("sha256")?.trim().to_owned();
        let is_digest = sha256.len() == 64 && sha256.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_digest.then_some(Self {
            revision: status.revision,
            keys: status.total_key,
            size: of("size")?.trim().parse().ok().filter(|size| *size > 0)?,
            sha256,
            etcd: clean::line(&members.first()?.status.version),
        })
    }
}

impl SshNodes {
    pub(super) async fn work_on_etcd(
        &self,
        work: &EtcdWork,
        slot: &str,
        fleet: &Fleet,
        events: &Events,
    ) -> Result<Vec<u8>, NodeError> {
        let begun = self.clock.now();
        let result = self.try_etcd(work, slot, fleet, events).await;
        let seconds = u64::try_from(self.clock.now().duration_since(begun).as_secs()).unwrap_or_default();
        result.map_err(|failure| {
            let address = fleet.machines.get(slot).map(|machine| machine.private_address.clone()).unwrap_or_default();
            let error = failure.into_error(NodeTask::Snapshot, slot, address, seconds);
            NodeError { left: work.left().into(), ..error }
        })
    }

    async fn try_etcd(&self, work: &EtcdWork, slot: &str, fleet: &Fleet, events: &Events) -> Result<Vec<u8>, Failure> {
        let machine = fleet.machines.get(slot).ok_or_else(|| Failure::plain(format!("there is no machine in slot {slot}")))?;
        let line = self.line(fleet, machine, events).await?;
        // Nobody waits for a machine to boot here: all of them have been in the cluster.
        line.try_open().await?;
        let waiting = {
            let events = events.clone();
            move |text| events(NodeEvent::Waiting(text))
        };
        if let EtcdWork::Write { name, part, bytes } = work {
            let stream = tarred(&format!("{name}.db.{part:04}"), bytes).map_err(|error| Failure::plain(error.to_string()))?;
            let output = line
                .call(Call { command: RECEIVE, stdin: Stdin::Bytes(stream), limit: work.limit(), heard: None }, &waiting)
                .await?;
            return answer(work, output);
        }
        let prelude =
            json!({"step": work.as_str(), "hash": "-", "run": self.run, "take": "yes", "factor": fleet.cluster.timeout_factor});
        let script = render("lib/prelude.sh.j2", prelude).map_err(Failure::plain)?
            + &work.body(fleet, slot).map_err(Failure::plain)?
            + "\nown\nlock\nmain </dev/null\n";
        let output = line.script(ROOT, &script, work.limit(), &waiting).await?;
        answer(work, output)
    }
}

fn answer(work: &EtcdWork, output: Output) -> Result<Vec<u8>, Failure> {
    if output.status == Some(0) {
        return Ok(output.stdout);
    }
    let stderr = clean::last_lines(&output.stderr, 12, &[]);
    let cause = cause::stated(&output.stderr, &[]).or_else(|| stderr.last().cloned()).unwrap_or_else(|| match output.status {
        Some(status) => format!("it exited with {status} and printed nothing"),
        None => "it was killed".into(),
    });
    Err(Failure { exit: output.status, stderr, ..Failure::at(work.as_str(), cause) })
}

/// A tar stream of one file that only root may read.
fn tarred(name: &str, bytes: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut header = tar::Header::new_gnu();
    header.set_size(bytes.len() as u64);
    header.set_mode(0o600);
    header.set_entry_type(tar::EntryType::Regular);
    let mut archive = tar::Builder::new(Vec::with_capacity(bytes.len() + 2048));
    archive.append_data(&mut header, name, bytes)?;
    archive.into_inner()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_answer_describes_a_snapshot() {
        let text = format!(
            "status {{\"hash\":1,\"revision\":1234,\"totalKey\":99,\"totalSize\":4096,\"version\":\"3.6.0\"}}\n\
             local [{{\"Endpoint\":\"x\",\"Status\":{{\"version\":\"3.6.5\"}}}}]\nsize 4128\nsha256 {}\n",
            "ab".repeat(32)
        );
        let saved = Saved::parse(&text).unwrap();
        assert_eq!((saved.revision, saved.keys, saved.size, saved.etcd.as_str()), (1234, 99, 4128, "3.6.5"));
        for (n, _) in text.lines().enumerate() {
            let without: Vec<&str> = text.lines().enumerate().filter(|(m, _)| *m != n).map(|(_, line)| line).collect();
            assert_eq!(Saved::parse(&without.join("\n")), None, "line {n}");
        }
        assert_eq!(Saved::parse(&text.replace("size 4128", "size 0")), None);
        assert_eq!(Saved::parse(&text.replace("abab", "ab..")), None);
    }

    /// What a control plane whose etcd is of this image answers to the question for its tool. `images`: what the machine has, and `pulled`
    /// what a registry would give, with the programs in each.
    fn tool(image: &str, images: &[(&str, &[&str])], pulled: &[(&str, &[&str])]) -> (bool, String) {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().display();
        for (root, images) in [("there", images), ("registry", pulled)] {
            std::fs::create_dir_all(folder.path().join(root)).unwrap();
            for (name, programs) in images {
                let bin = folder.path().join(root).join(name).join("usr/local/bin");
                std::fs::create_dir_all(&bin).unwrap();
                programs.iter().for_each(|program| std::fs::write(bin.join(program), format!("{program} of {name}")).unwrap());
            }
        }
        std::fs::create_dir_all(folder.path().join("etcd")).unwrap();
        std::fs::write(folder.path().join("etcd.yaml"), format!("  containers:\n    image: r/etcd:{image}\n")).unwrap();
        // Images lie in folders called like their tags.
        let tools = format!(
            "set -eu\nDIR={place}\nfail() {{ echo \"$*\"; exit 1; }}\numount() {{ rm -rf \"$1\"/*; }}\n\
             crictl() {{ cp -r \"$DIR/registry/${{2##*:}}\" \"$DIR/there/\" 2>/dev/null; }}\n\
             ctr() {{ case \"$3 $4\" in 'images mount') cp -r \"$DIR/there/${{5##*:}}/usr\" \"$6/\" ;; \
             'images ls') ls \"$DIR/there\" | sed 's|^|r/etcd:|' ;; esac; }}\n"
        );
        let script = crate::recipe::steps::body("etcd-tool", serde_json::json!({})).unwrap();
        let script = script.replace("/etc/kubernetes/manifests/etcd.yaml", &format!("{place}/etcd.yaml"));
        let output = std::process::Command::new("sh")
            .args(["-c", &format!("{tools}{script}etcd_tool\ncat \"$DIR/etcd/tool\"\n")])
            .output();
        let output = output.unwrap();
        (output.status.success(), String::from_utf8(output.stdout).unwrap().trim().to_owned())
    }

    #[test]
    fn snapshots_are_read_by_the_tool_that_an_image_of_this_minor_has() {
        let (old, both): (&[&str], &[&str]) = (&["etcd", "etcdctl"], &["etcd", "etcdctl", "etcdutl"]);
        let fine = |text: &str| (true, text.to_owned());
        // Until 3.5 either program does.
        assert_eq!(tool("3.5.12-0", &[("3.5.12-0", old)], &[]), fine("etcdctl of 3.5.12-0"));
        assert_eq!(tool("3.5.24-0", &[("3.5.24-0", both)], &[]), fine("etcdutl of 3.5.24-0"));
        assert_eq!(tool("3.6.5-0", &[("3.6.5-0", both)], &[]), fine("etcdutl of 3.6.5-0"));
        // That of 1.34.0: a newer one of the same minor, on the machine or from the registry, and never one of another.
        let (left, next) = (("3.5.24-0", both), ("3.7.0-0", both));
        assert_eq!(tool("3.6.4-0", &[left, ("3.6.4-0", old), ("3.6.8-0", both), next], &[]), fine("etcdutl of 3.6.8-0"));
        assert_eq!(tool("3.6.4-0", &[left, ("3.6.4-0", old), next], &[("3.6.5-0", both)]), fine("etcdutl of 3.6.5-0"));
        let (fine, said) = tool("3.6.4-0", &[left, ("3.6.4-0", old), next], &[]);
        let why = "the image r/etcd:3.6.4-0 has no etcdutl, and r/etcd:3.6.5-0, which has it, is not on this machine and cannot be pulled";
        assert!(!fine && said.contains(why) && !said.contains("damaged"), "{said}");
        let (fine, said) = tool("3.7.0-0", &[("3.7.0-0", old), ("3.6.5-0", both)], &[]);
        assert!(!fine && said == "the image r/etcd:3.7.0-0 has no etcdutl", "{said}");
    }
}
