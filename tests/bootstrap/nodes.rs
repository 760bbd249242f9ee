//! Machines that cannot be reached or are not fit: each has its own clear error, and nothing on them is changed.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use kubewright::bootstrap::ssh::fingerprint;
use kubewright::bootstrap::{Consoles, EtcdWork, NodeError, NodeEvent, NodeReader, Nodes, Permission, Refusal, SshNodes, Stage};
use kubewright::clock::{Clock, RandomIds, SystemClock, VirtualClock};
use kubewright::cluster::{Cluster, HostKeys, InstanceGroup, Packages, Role};
use kubewright::inspect::Query;
use kubewright::pki::Pki;
use kubewright::recipe::Machine;
use kubewright::task::NodeTask;

use crate::bootstrap::sshd::{Sshd, free_port, keygen, limits, public};
use crate::support::fleet::{Told, cluster, fleet, machine};

pub struct Console(pub Option<String>);

#[async_trait]
impl Consoles for Console {
    async fn console(&self, _: &str) -> Result<Option<String>, String> {
        Ok(self.0.clone())
    }
}

/// Real time, but waits take none: deadlines of ten minutes pass at once.
pub struct Hurried(std::sync::Mutex<jiff::Timestamp>);

impl Hurried {
    pub fn new() -> Arc<Self> {
        Self::ahead(0)
    }

    fn ahead(hours: i64) -> Arc<Self> {
        Arc::new(Self(std::sync::Mutex::new(jiff::Timestamp::now() + jiff::SignedDuration::from_hours(hours))))
    }
}

#[async_trait]
impl Clock for Hurried {
    fn now(&self) -> jiff::Timestamp {
        *self.0.lock().unwrap()
    }

    async fn wait(&self, duration: std::time::Duration) {
        // Ten times as fast, so that a wait of minutes is a few attempts.
        let duration = jiff::SignedDuration::try_from(duration * 10).unwrap();
        let mut now = self.0.lock().unwrap();
        *now = now.checked_add(duration).unwrap();
    }
}

fn console_of(key: &str) -> String {
    format!("boot\n-----BEGIN SSH HOST KEY KEYS-----\n{key}\n-----END SSH HOST KEY KEYS-----\n")
}

/// Keeps commands from being or becoming root, also where the user who runs the tests may use sudo.
fn unprivileged() -> String {
    let nobody = if crate::bootstrap::sshd::user() == "root" { "--reuid 65534 --regid 65534 --clear-groups" } else { "" };
    format!("ForceCommand exec setpriv --no-new-privs {nobody} /bin/sh -c \"$SSH_ORIGINAL_COMMAND\"")
}

struct Site {
    sshd: Sshd,
    keys: tempfile::TempDir,
    spec: Cluster,
    pki: Pki,
}

/// A group whose machines let the user of this process in.
fn bastions() -> InstanceGroup {
    InstanceGroup { ssh_user: Some(crate::bootstrap::sshd::user()), ..crate::support::fleet::group("bastion", Role::Bastion, 1) }
}

impl Site {
    fn new() -> Self {
        Self::with(&unprivileged())
    }

    fn with(command: &str) -> Self {
        let keys = tempfile::tempdir().unwrap();
        let key = keygen(keys.path(), "id", "ed25519", "");
        let sshd = Sshd::start(&["ed25519"], &[public(&key)], command);
        let mut spec = cluster(&public(&key), &key, Path::new("/nonexistent"));
        spec.packages = Packages::Apt { mirror: Some("http://127.0.0.1:1".into()), signing_key: None, key_text: None };
        spec.ssh.port = sshd.port;
        for group in &mut spec.groups {
            group.ssh_user = Some(crate::bootstrap::sshd::user());
        }
        Self { sshd, keys, spec, pki: Pki::generate(jiff::Timestamp::now()).unwrap() }
    }

    fn machine(&self) -> Machine {
        machine("cp-1", "control-plane", "i-0a", "127.0.0.1")
    }

    async fn prepare(
        &self,
        console: Option<String>,
        spec: &Cluster,
        machine: Machine,
        clock: Arc<dyn Clock>,
    ) -> (NodeError, Told) {
        let nodes = SshNodes::new(Arc::new(Console(console)), clock, Arc::new(RandomIds)).with_limits(limits());
        let told = Told::default();
        let result = nodes.run(NodeTask::Prepare, "cp-1", fleet(spec, &self.pki, &[machine], &[]), told.events()).await;
        (result.unwrap_err(), told)
    }
}

#[tokio::test]
async fn a_machine_without_sudo_is_told_all_its_problems_and_none_of_its_steps_begins() {
    let site = Site::new();
    let key = site.sshd.host_key("ed25519");
    let (error, told) = site.prepare(Some(console_of(&key)), &site.spec, site.machine(), Arc::new(SystemClock)).await;
    assert_eq!(error.step, "facts");
    for problem in ["sudo", "the package source cannot be reached"] {
        assert!(error.cause.contains(problem), "{problem}: {error:?}");
    }
    assert!(told.steps().is_empty() && !told.all().iter().any(|event| matches!(event, NodeEvent::StepStarted { .. })));
    let pinned: Vec<NodeEvent> = told.all().into_iter().filter(|event| matches!(event, NodeEvent::HostKeys(_))).collect();
    let words: Vec<&str> = key.split(' ').take(2).collect();
    assert_eq!(pinned, [NodeEvent::HostKeys(vec![words.join(" ")])]);
}

#[tokio::test]
async fn a_machine_with_a_wrong_clock_gets_no_certificate() {
    let site = Site::new();
    let host_keys = vec![site.sshd.host_key("ed25519")];
    let worker = machine("node-1", "nodes", "i-0b", "127.0.0.1");
    let machines = [site.machine(), worker].map(|machine| Machine { host_keys: host_keys.clone(), ..machine });
    let all = fleet(&site.spec, &site.pki, &machines, &["cp-1"]);
    for (task, slot, makes_certificates) in [
        (NodeTask::Renew, "cp-1", true),
        (NodeTask::Configure, "cp-1", true),
        (NodeTask::Identify, "node-1", true),
        (NodeTask::Configure, "node-1", false),
    ] {
        for (our_hours, is) in [(1, "s behind"), (-1, "s ahead")] {
            let refuse: Permission =
                Arc::new(|| Box::pin(async { Err(Refusal { cause: "a step began".into(), retryable: false }) }));
            let nodes = SshNodes::new(Arc::new(Console(None)), Hurried::ahead(our_hours), Arc::new(RandomIds));
            let nodes = nodes.with_limits(limits()).with_permission(Some(refuse));
            let error = nodes.run(task, slot, Arc::clone(&all), Told::default().events()).await.unwrap_err();
            let cause = if makes_certificates { is } else { "a step began" };
            assert!(error.cause.contains(cause), "{task:?} of {slot}: {error:?}");
        }
    }
}

#[tokio::test]
async fn what_keeps_us_from_a_machine_is_named() {
    let site = Site::new();
    let own = console_of(&site.sshd.host_key("ed25519"));
    let stranger = keygen(site.keys.path(), "stranger", "ed25519", "");
    let mut refused = site.spec.clone();
    refused.ssh.port = free_port();
    let (error, told) = site.prepare(Some(own.clone()), &refused, site.machine(), Hurried::new()).await;
    assert!(error.cause.contains("refuses SSH connections") && error.retryable && error.step == "ssh", "{error:?}");
    assert!(
        told.all().iter().any(|event| matches!(event, NodeEvent::Waiting(text) if text.contains("refuses"))),
        "says what it waits for"
    );

    let mut denied = site.spec.clone();
    denied.ssh.auth = kubewright::cluster::SshAuth::KeyFile(stranger.clone());
    let (error, _) = site.prepare(Some(own.clone()), &denied, site.machine(), Hurried::new()).await;
    assert!(error.cause.contains("rejects user") && !error.retryable, "{error:?}");

    let other = public(&stranger);
    let (error, _) = site.prepare(Some(console_of(&other)), &site.spec, site.machine(), Hurried::new()).await;
    for key in [&other, &site.sshd.host_key("ed25519")] {
        assert!(error.cause.contains(&fingerprint(key).unwrap()), "{error:?}");
    }
    let mut pinned = site.machine();
    pinned.host_keys = vec![other.clone()];
    let (error, _) = site.prepare(Some(own.clone()), &site.spec, pinned, Hurried::new()).await;
    assert!(error.cause.contains("pinned"), "a recorded key counts, not what the console says now: {error:?}");

    for (console, told) in [(None, "still empty"), (Some("booting\n".to_string()), "shows no host keys")] {
        let (error, _) = site.prepare(console, &site.spec, site.machine(), Hurried::new()).await;
        assert!(error.step == "host-keys" && error.cause.contains(told), "{error:?}");
    }
    assert!(!site.sshd.log().contains("sudo"), "{}", site.sshd.log());
}

#[tokio::test(start_paused = true)]
async fn a_question_does_not_wait_for_a_machine_to_show_its_host_keys() {
    let site = Site::new();
    let clock = Arc::new(VirtualClock::new());
    let nodes = SshNodes::new(Arc::new(Console(None)), clock.clone(), Arc::new(RandomIds)).with_limits(limits());
    let begun = clock.now();
    let error = nodes.ask(Query::Readyz, "cp-1", fleet(&site.spec, &site.pki, &[site.machine()], &[])).await.unwrap_err();
    assert!(error.cause.contains("host keys are not known"), "{error:?}");
    let waited = clock.now().duration_since(begun).as_secs();
    assert!(waited < 60, "{waited} s");
}

#[tokio::test]
async fn trust_on_first_use_pins_what_it_saw_and_only_where_the_spec_says_so() {
    let site = Site::new();
    let mut spec = site.spec.clone();
    spec.ssh.host_keys = HostKeys::TrustOnFirstUse;
    let (error, told) = site.prepare(None, &spec, site.machine(), Arc::new(SystemClock)).await;
    assert_eq!(error.step, "facts", "{error:?}");
    let learnt = told.all().into_iter().find_map(|event| match event {
        NodeEvent::HostKeys(keys) => Some(keys),
        _ => None,
    });
    assert!(site.sshd.host_key("ed25519").starts_with(&learnt.unwrap()[0]));
    let mut pinned = site.machine();
    pinned.host_keys = vec![public(&site.keys.path().join("id"))];
    let (error, _) = site.prepare(None, &spec, pinned, Hurried::new()).await;
    assert!(error.cause.contains("pinned"), "{error:?}");
}

#[tokio::test]
async fn a_private_machine_is_reached_through_the_bastion() {
    let site = Site::new();
    let mut spec = site.spec.clone();
    spec.groups.push(bastions());
    let bastion = machine("bastion-1", "bastion", "i-0b", "127.0.0.1");
    let nodes = SshNodes::new(
        Arc::new(Console(Some(console_of(&site.sshd.host_key("ed25519"))))),
        Arc::new(SystemClock),
        Arc::new(RandomIds),
    );
    let all = fleet(&spec, &site.pki, &[site.machine(), bastion], &[]);
    let error = nodes.run(NodeTask::Prepare, "cp-1", all.clone(), Told::default().events()).await.unwrap_err();
    assert_eq!(error.step, "facts", "{error:?}");
    nodes.run(NodeTask::Prepare, "bastion-1", all, Told::default().events()).await.unwrap();
}

#[tokio::test]
async fn whichever_bastion_is_down_the_other_one_is_used() {
    let site = Site::new();
    let mut spec = site.spec.clone();
    spec.groups.push(bastions());
    for [first, second] in [["127.0.0.2", "127.0.0.1"], ["127.0.0.1", "127.0.0.2"]] {
        let machines =
            [site.machine(), machine("bastion-1", "bastion", "i-0b", first), machine("bastion-2", "bastion", "i-0c", second)];
        let machines = machines.map(|machine| Machine { host_keys: vec![site.sshd.host_key("ed25519")], ..machine });
        let nodes = SshNodes::new(Arc::new(Console(None)), Arc::new(SystemClock), Arc::new(RandomIds));
        let all = fleet(&spec, &site.pki, &machines, &[]);
        assert_eq!(nodes.login_to("cp-1", all.clone()).await.unwrap().through.unwrap().address.to_string(), "127.0.0.1");
        let error = nodes.run(NodeTask::Prepare, "cp-1", all, Told::default().events()).await.unwrap_err();
        assert_eq!(error.step, "facts", "{error:?}");
    }
}

#[tokio::test]
async fn a_bastion_is_reached_at_its_public_address_or_else_the_private_one_and_the_command_to_paste_has_the_one_that_answered() {
    let site = Site::new();
    let mut spec = site.spec.clone();
    spec.groups.push(bastions());
    // sshd listens at the first one only.
    let (open, closed) = ("127.0.0.1", "127.0.0.2");
    for (public, private) in [(open, closed), (closed, open), (open, "")] {
        let bastion = Machine { public_address: Some(public.into()), ..machine("bastion-1", "bastion", "i-0b", private) };
        let console = Console(Some(console_of(&site.sshd.host_key("ed25519"))));
        let nodes = SshNodes::new(Arc::new(console), Hurried::new(), Arc::new(RandomIds)).with_limits(limits());
        let all = fleet(&spec, &site.pki, &[site.machine(), bastion], &[]);
        let ssh = |at: &str| format!("ssh -p {0} -J {1}@{at}:{0} {1}@{open}", site.sshd.port, crate::bootstrap::sshd::user());
        assert_eq!(nodes.way_to(&all, &site.machine()), ssh(public), "before anything answered");
        nodes.run(NodeTask::Prepare, "bastion-1", all.clone(), Told::default().events()).await.unwrap();
        let error = nodes.run(NodeTask::Prepare, "cp-1", all.clone(), Told::default().events()).await.unwrap_err();
        assert_eq!(error.step, "facts", "{public:?}, {private:?}: {error:?}");
        assert_eq!(nodes.way_to(&all, &site.machine()), ssh(open), "{public:?}, {private:?}");
    }
}

/// Says what it is told to run, and runs only the frame around it.
fn listing(to: &Path) -> String {
    let frame = "sed 's/; (.*); status=/; true; status=/' | sh";
    format!("ForceCommand cat >/dev/null; printf '%s\\n' \"$SSH_ORIGINAL_COMMAND\" | tee -a {} | {frame}", to.display())
}

#[tokio::test]
async fn no_script_that_may_change_a_machine_is_sent_without_permission_and_it_is_asked_for_once_the_machine_is_reached() {
    let dir = tempfile::tempdir().unwrap();
    let sent = dir.path().join("sent");
    let site = Site::with(&listing(&sent));
    let known = vec![site.sshd.host_key("ed25519")];
    let machines = ["cp-1", "cp-2"].map(|slot| Machine {
        host_keys: known.clone(),
        peers: kubewright::cluster::Peers { planes: vec!["127.0.0.1".into()], etcd: vec!["127.0.0.1".into()], loopback: None },
        ..machine(slot, "control-plane", slot, "127.0.0.1")
    });
    let all = fleet(&site.spec, &site.pki, &machines, &["cp-1"]);
    let stage = Stage { restore: "r".into(), name: "s".into(), sha256: "0".repeat(64), size: 1, raise: 1, members: vec![] };
    let works = [
        EtcdWork::Save { name: "s".into() },
        EtcdWork::Read { name: "s".into(), part: 1, size: 1 },
        EtcdWork::Drop { name: "s".into() },
        EtcdWork::Write { name: "s".into(), part: 1, bytes: Arc::default() },
        EtcdWork::Stage(Box::new(stage)),
        EtcdWork::Stop,
        EtcdWork::Swap { restore: "r".into() },
        EtcdWork::Start,
        EtcdWork::Tidy { live: vec![] },
        EtcdWork::Register,
        EtcdWork::Node { node: "i-0a".into(), control_plane: true },
        EtcdWork::Labels { of: "cp-1".into() },
    ];
    for allowed in [true, false] {
        let log = site.sshd.log().lines().count();
        std::fs::write(&sent, "").unwrap();
        let sshd = Arc::new(site.sshd.log_path());
        let asked = Arc::new(AtomicUsize::new(0));
        let permission: Permission = {
            let asked = Arc::clone(&asked);
            Arc::new(move || {
                asked.fetch_add(1, Ordering::Relaxed);
                let reached =
                    std::fs::read_to_string(&*sshd).unwrap().lines().skip(log).any(|line| line.contains("Accepted publickey"));
                let refusal = Refusal { cause: format!("the lock was lost; reached: {reached}"), retryable: false };
                Box::pin(async move { if allowed { Ok(()) } else { Err(refusal) } })
            })
        };
        let nodes = SshNodes::new(Arc::new(Console(None)), Hurried::new(), Arc::new(RandomIds));
        let nodes = nodes.with_limits(limits()).with_permission(Some(permission));
        let mut refused = vec![];
        for &task in NodeTask::ALL {
            let error = nodes.run(task, "cp-2", Arc::clone(&all), Told::default().events()).await;
            refused.extend(
                error
                    .is_err_and(|error| error.cause.contains("not sent: the lock was lost; reached: true"))
                    .then_some(task.as_str()),
            );
        }
        for work in &works {
            let error = nodes.etcd(work, "cp-2", Arc::clone(&all), Told::default().events()).await;
            refused.extend(
                error
                    .is_err_and(|error| error.cause.contains("not sent: the lock was lost; reached: true"))
                    .then_some(work.as_str()),
            );
        }
        let commands = std::fs::read_to_string(&sent).unwrap();
        let changing = commands.lines().filter(|command| !command.contains("-ne 0 ] && sudo -n true")).count();
        match allowed {
            true => {
                assert!(changing > NodeTask::ALL.len() && asked.load(Ordering::Relaxed) >= changing, "{changing}: {commands}")
            }
            // The spec has no scripts, and the cluster no trial and no broken object. This machine is unfit for two tasks, its pod network for one, it has no etcd to join or point at, and snapshots and restores are made of works.
            false => {
                assert_eq!(changing, 0, "{commands}");
                let rest: Vec<&str> =
                    NodeTask::ALL.iter().map(|task| task.as_str()).filter(|task| !refused.contains(task)).collect();
                assert_eq!(
                    rest,
                    [
                        "prepare",
                        "before-leave",
                        "restore-etcd",
                        "join-etcd",
                        "restore-objects",
                        "network",
                        "point",
                        "snapshot",
                        "fetch",
                        "fetch-trial",
                        "start-trial"
                    ],
                    "{refused:?}"
                );
                assert_eq!(refused.len(), NodeTask::ALL.len() - rest.len() + works.len(), "{refused:?}");
            }
        }
    }
}
