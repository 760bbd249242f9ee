//! Joining: what an earlier try left behind is taken away, and what failed for a reason that passes is tried once more.

use serde_json::json;

use super::NodeEvent;
use super::failure::Failure;
use super::run::Run;
use crate::clean;
use crate::inspect::cause::{self, Obstacle};
use crate::pki;
use crate::recipe::kubeadm::Discovery;
use crate::recipe::steps::{self, Step};
use crate::secret::Secret;

/// How often a join is tried within one run, where the obstacle before it was taken away.
const TRIES: u32 = 3;

impl Run<'_> {
    pub(super) async fn join(&mut self, step: &Step, body: &str) -> Result<(), Failure> {
        for _ in 1..TRIES {
            let Err(failure) = self.try_join(step, body).await else { return Ok(()) };
            let Some(obstacle) = cause::obstacle(&failure.stderr) else { return Err(failure) };
            self.take_away(step, obstacle).await?;
            (self.events)(NodeEvent::Warning(format!("{}; joining again", failure.cause)));
        }
        self.try_join(step, body).await
    }

    /// One try, with a token of its own.
    async fn try_join(&mut self, step: &Step, body: &str) -> Result<(), Failure> {
        if self.place.group.role == self.place.cluster.etcd_role() {
            self.remove_strays(step).await?;
        }
        let line = self.own_line()?;
        let (through, _) = self.control_line()?;
        let mint = self.part("token", json!({}))?;
        let printed = self.on_control_plane(step, &mint).await?;
        let token = String::from_utf8_lossy(&printed).split_whitespace().last().unwrap_or_default().to_string();
        let Some((id, _)) = token.split_once('.').filter(|_| clean::is_token(&token)) else {
            return Err(Failure::plain("`kubeadm token create` on the control-plane node printed no token".into()));
        };
        let ca_cert_hash = pki::ca_cert_hash(&self.pki.signers.ca_cert).map_err(Failure::plain)?;
        let discovery = Discovery { token: Secret::new(token.clone()), ca_cert_hash };
        let files = steps::join_files(self.place, &discovery, through).map_err(Failure::plain)?;
        let joined = self.unit(line, step, &files, body, true).await;
        let revoke = self.part("token", json!({"id": id}))?;
        if self.on_control_plane(step, &revoke).await.is_err() {
            (self.events)(NodeEvent::Warning("the join token could not be revoked; it expires after 20 minutes".into()));
        }
        joined
    }

    /// Nothing joins while this runs: the unit of the join has ended.
    async fn take_away(&self, step: &Step, obstacle: Obstacle) -> Result<(), Failure> {
        let machine = self.place.machine;
        let body = match obstacle {
            Obstacle::Token => return Ok(()),
            Obstacle::Node => self.part("taken", json!({"node": machine.node, "address": machine.private_address}))?,
            Obstacle::Member => {
                let values = json!({"instance": machine.node, "address": machine.private_address});
                steps::body("member", values).map_err(Failure::plain)?
            }
        };
        self.on_control_plane(step, &body).await.map(drop)
    }

    /// etcd takes one new member at a time: one of a machine that is gone, or whose own join comes later, would keep every other out.
    /// The next node starts to join only when this one's member votes, so until then none of these is about to start.
    async fn remove_strays(&self, step: &Step) -> Result<(), Failure> {
        let values = json!({"addresses": self.members.join(" "), "address": self.place.machine.private_address});
        let body = steps::body("strays", values).map_err(Failure::plain)?;
        let removed = self.on_control_plane(step, &body).await?;
        for url in String::from_utf8_lossy(&removed).lines().filter(|line| line.starts_with("http")) {
            (self.events)(NodeEvent::Warning(format!(
                "removed the etcd member at {}, which another join left unfinished",
                clean::line(url)
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::bootstrap::hostile::sh;
    use crate::recipe::steps::body;

    #[test]
    fn a_member_votes_once_kubeadm_is_past_its_wait_for_etcd() {
        let added = "[check-etcd] Checking that the etcd cluster is healthy\n[kubelet-start] Starting the kubelet\n\
            [etcd] Announced new etcd member joining to the existing etcd cluster\n";
        let waiting = format!("{added}[etcd] Waiting for the new etcd member to join the cluster. This can take up to 40s\n");
        let directory = tempfile::tempdir().unwrap();
        for (printed, votes) in [
            ("", false),
            (added, false),
            (&waiting, false),
            (&format!("{waiting}[kubelet-check] Initial timeout of 40s passed.\n"), false),
            (&format!("{waiting}[kubelet-check] Waiting for a healthy kubelet at http://127.0.0.1:10248/healthz\n"), true),
            (&format!("{waiting}[mark-control-plane] Marking the node a as control-plane\n"), true),
            ("[control-plane-join] Using external etcd - no local stacked instance added\n", true),
        ] {
            std::fs::write(directory.path().join("join.out"), printed).unwrap();
            for awaits_member in [false, true] {
                let poll = body("poll", json!({"unit": "join", "awaits_member": awaits_member})).unwrap();
                let poll = poll.replace("/var/lib/kubewright/run", directory.path().to_str().unwrap());
                let (_, said) = sh(&["-s"], &format!("systemctl() {{ :; }}\nsleep() {{ :; }}\n{poll}"));
                let wanted = if votes && awaits_member { "running votes\n" } else { "running\n" };
                assert!(said.starts_with(wanted.as_bytes()), "{printed}");
            }
        }
    }

    #[test]
    fn a_joining_kubelet_is_restarted_once_its_api_server_is_ready_unless_it_has_a_certificate() {
        const STAND_INS: &str = r#"
            mkdir -p etc/kubernetes/kubewright var/lib/kubelet/pki && touch etc/kubernetes/kubewright/join.yaml calls
            finished() { false; }; has_static_pods() { false; }; empty_etcd_disk() { :; }; sleep() { :; }
            kubeadm() { [ "$1" != join ] || touch etc/kubernetes/bootstrap-kubelet.conf; }
            api_ready() { echo probe >>calls; [ "$(wc -l <calls)" -ge 2 ]; }
            systemctl() { echo "$*" >>calls; }"#;
        for (control_plane, before, calls) in [
            (true, "", "probe\nprobe\ntry-restart kubelet\n"),
            (true, "touch var/lib/kubelet/pki/kubelet-client-current.pem", "probe\nprobe\n"),
            (false, "", ""),
        ] {
            let root = tempfile::tempdir().unwrap();
            let values = json!({
                "cri_socket": "s", "control_plane": control_plane, "server": "s", "own": "o", "node": "n", "etcd_apart": false,
            });
            let join = body("join", values).unwrap().replace(" /etc/", " etc/").replace(" /var/", " var/");
            let environment = body("environment", json!({"factor": 1})).unwrap();
            let script = format!("{environment}cd \"$1\"\n{join}\n{STAND_INS}\n{before}\nmain\nwait\ncat calls");
            let (ok, said) = sh(&["-eus", root.path().to_str().unwrap()], &script);
            assert_eq!((ok, String::from_utf8_lossy(&said).as_ref()), (true, calls));
        }
    }

    #[test]
    fn the_learner_of_another_node_is_removed_only_until_this_nodes_member_votes() {
        let strays = crate::recipe::scripts_tests::render_for_stubs(
            "steps/strays.sh.j2",
            json!({"addresses": "10.0.0.1 10.0.0.2", "address": "10.0.0.2"}),
        );
        let member = |last: u8, learns: bool| {
            format!("{last}, started, n, https://10.0.0.{last}:2380, https://10.0.0.{last}:2379, {learns}\n")
        };
        for (second, removes) in
            [(String::new(), true), (member(2, true), true), (member(22, false), true), (member(2, false), false)]
        {
            let members = [member(1, false), second, member(3, true)].concat();
            let (ok, said) = sh(&["-eus"], &format!("here() {{ printf %s '{members}'; }}\n{strays}\nmain"));
            let wanted = if removes { "https://10.0.0.3:2380\n" } else { "" };
            assert_eq!((ok, said.as_slice()), (true, wanted.as_bytes()), "{members}");
        }
    }
}
