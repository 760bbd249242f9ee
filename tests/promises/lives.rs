//! What is done to clusters: each life begins somewhere and is one command.

use jiff::Timestamp;
use kubewright::change::{Change, Ref};
use kubewright::inspect::Query;
use kubewright::pki::Pki;

use crate::promises::gate::{At, Gate, Script, Site};
use crate::promises::rig::{Ended, Rig, Start};
use crate::support::beside::*;
use crate::support::racks::rack;
use crate::support::world::{EXAMPLES, LARGE, Loss, NAME, PRIVATE, SMALL, changed, edit};
use std::sync::Arc;

/// One command on a cluster in a known condition.
#[derive(Clone, Copy)]
pub struct Life {
    pub name: &'static str,
    /// The spec that is there already; `None`: nothing is.
    before: Option<fn() -> String>,
    /// The spec that the command names.
    after: fn() -> Option<String>,
    /// What somebody does by hand before the command.
    hand: Hand,
    pub verb: &'static str,
}

#[derive(Clone, Copy)]
enum Hand {
    Keeps,
    /// Ends a worker in the console.
    Ends(&'static str),
    /// Stops a worker there.
    Stops(&'static str),
    /// Its network is gone.
    Silences(&'static str),
    /// Registers a spec that machines are behind, without replacing any.
    Outdates(fn() -> String),
    /// Changes what no spec can change.
    Drifts(&'static str),
    /// Runs an update that dies as soon as it has the lock.
    Dies,
    /// Lets everybody assume the roles.
    Trusts,
    /// Has the controllers make load balancers and volumes.
    Deploys,
    /// Changes all that can be changed of the API's load balancer.
    Unbalances,
    /// Leaves a machine off until the certificate of its kubelet has ended.
    Forgets(&'static str),
    /// Installs a kernel on a host.
    Reboots(&'static str),
    /// Lets the instance of `bake` finish its steps.
    Bakes,
    /// Runs a command.
    Runs(&'static [&'static str]),
}

fn three() -> Option<String> {
    let text = edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 3\nmachine_type = \"t3.large\"");
    Some(edit(
        &text,
        "image = \"debian-12\"\n\n[[instance_group]]\nname = \"nodes\"",
        "image = \"debian-12\"\n\n[[instance_group]]\nlabels = { disk = \"ssd\" }\nname = \"nodes\"",
    ))
}

fn two_of_three() -> Option<String> {
    Some(edit(
        LARGE,
        "count = 3\nmachine_type = \"t3.large\"",
        "count = 2\nlabels = { disk = \"ssd\" }\nmachine_type = \"t3.large\"",
    ))
}

/// Other settings for all machines, and one more of them.
fn settings() -> Option<String> {
    let text = edit(LARGE, "\n[ssh]", "\n[api_server]\nextra_args = { v = \"3\" }\n\n[kubelet]\nmaxPods = 60\n\n[ssh]");
    Some(edit(&text, "count = 3\nmachine_type = \"t3.large\"", "count = 4\nmachine_type = \"t3.large\""))
}

/// Other machines for the control planes and the workers of [`LARGE`].
fn newer() -> String {
    let text = edit(LARGE, "t3.medium", "t3.xlarge");
    edit(&text, "t3.large", "m5.large")
}

/// One more person may log in.
fn colleague() -> Option<String> {
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIKIfLewQGRPZpm2BSuB+9G/a84kiR/aVw/W6BeXwE//";
    Some(edit(SMALL, "[ssh]\n", &format!("[ssh]\nauthorized_keys = [\"{key}\"]\n")))
}

/// One for machines that stay, and one for those that leave.
fn scripts(text: &str) -> String {
    format!("scripts = [{{ name = 'a', run = '{text}' }}, {{ name = 'b', run = '', when = 'before-leave' }}]")
}

fn customized(text: &str) -> String {
    format!("api = {{ endpoint = '10.1.0.100', virtual_ip = true }}\nproxy.url = 'http://{text}:3128'\n{}", scripts(text))
}

fn admitting(user: &str) -> String {
    with(&format!("login.iam = [{{ arn = 'arn:aws:iam::123456789012:user/{user}', groups = ['a'] }}]"))
}

fn private_dual_stack() -> String {
    let private = with("network.topology = 'private'").replace("\naccess = [\"203.0.113.0/24\"]", "\naccess = ['10.9.0.0/16']");
    dual_stack(&balanced(&private))
}

fn hosts() -> String {
    rack("", &[5], &[1, 2], &[4])
}

fn other_roles() -> String {
    with(&format!("features.cloud_controller = true\niam.permissions_boundary = \"{SSM}\"\ntags.owner = \"ops\""))
}

pub const LIVES: [Life; 70] = [
    Life {
        name: "lost-etcd-volume",
        before: Some(|| crate::support::world::with_etcd_volume(SMALL)),
        after: || None,
        hand: Hand::Ends("control-plane-us-east-1a-1"),
        verb: "update",
    },
    Life { name: "patch", before: Some(|| PRIVATE.into()), after: || None, hand: Hand::Keeps, verb: "rolling-update --patch" },
    Life { name: "bake", before: Some(|| scaled(1, 3)), after: || None, hand: Hand::Bakes, verb: "bake nodes --name" },
    Life {
        name: "scale-scaled",
        before: Some(|| scaled(1, 3)),
        after: || None,
        hand: Hand::Keeps,
        verb: "scale nodes --count 2",
    },
    Life {
        name: "start-scaled",
        before: Some(|| scaled(1, 3)),
        after: || None,
        hand: Hand::Runs(&["stop", NAME, "--yes"]),
        verb: "start",
    },
    Life {
        name: "tag-scaled",
        before: Some(|| with_pod_roles(&format!("tags.team = 'blue'\n{}", scaled(1, 3)), &["a"])),
        after: || Some(with_pod_roles(&format!("tags.owner = 'ops'\n{}", scaled(1, 3)), &["b"])),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life {
        name: "create-scaled",
        before: None,
        after: || Some(with_pod_roles(&scaled(1, 3), &["a"]) + "volume.kms_key = 'alias/aws/ebs'\n"),
        hand: Hand::Keeps,
        verb: "create",
    },
    Life { name: "to-scaled", before: Some(|| SMALL.into()), after: || Some(scaled(1, 3)), hand: Hand::Keeps, verb: "update" },
    Life { name: "to-counted", before: Some(|| scaled(1, 3)), after: || Some(SMALL.into()), hand: Hand::Keeps, verb: "update" },
    Life {
        name: "roll-scaled",
        before: Some(|| scaled(2, 3)),
        after: || None,
        hand: Hand::Outdates(|| edit(&scaled(2, 3), "t3.large", "m5.large")),
        verb: "rolling-update",
    },
    Life {
        name: "delete-scaled",
        before: Some(|| with_pod_roles(&scaled(1, 3), &["a"])),
        after: || None,
        hand: Hand::Keeps,
        verb: "delete",
    },
    Life {
        name: "add-pod-roles",
        before: Some(|| LARGE.into()),
        after: || Some(with_pod_roles(LARGE, &["a"])),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life { name: "create-subnets-tenant", before: None, after: || Some(own_subnets(PRIVATE)), hand: Hand::Keeps, verb: "create" },
    Life {
        name: "change-login",
        before: Some(|| admitting("alice")),
        after: || Some(admitting("bob")),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life { name: "stop", before: Some(|| SMALL.into()), after: || None, hand: Hand::Keeps, verb: "stop" },
    Life {
        name: "start",
        before: Some(|| SMALL.into()),
        after: || None,
        hand: Hand::Runs(&["stop", NAME, "--yes"]),
        verb: "start",
    },
    Life { name: "scale", before: Some(|| SMALL.into()), after: || None, hand: Hand::Keeps, verb: "scale nodes --count 2" },
    Life {
        name: "rollback",
        before: Some(|| SMALL.into()),
        after: || None,
        hand: Hand::Outdates(|| edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"")),
        verb: "rollback",
    },
    Life { name: "roll-all", before: Some(|| SMALL.into()), after: || None, hand: Hand::Keeps, verb: "rolling-update --all" },
    Life { name: "roll-all-hosts", before: Some(hosts), after: || None, hand: Hand::Keeps, verb: "rolling-update --all" },
    Life {
        name: "delete-instance",
        before: Some(|| SMALL.into()),
        after: || None,
        hand: Hand::Keeps,
        verb: "delete instance nodes-us-east-1a-1 --name",
    },
    Life { name: "create-dual-stack", before: None, after: || Some(private_dual_stack()), hand: Hand::Keeps, verb: "create" },
    Life {
        name: "close-ipv6",
        before: Some(|| dual_stack(&balanced(SMALL))),
        after: || Some(edit(&dual_stack(&balanced(SMALL)), "2001:db8:1::/48", "192.0.2.0/24")),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life { name: "delete-dual-stack", before: Some(private_dual_stack), after: || None, hand: Hand::Keeps, verb: "delete" },
    Life { name: "create-zoneless", before: None, after: || Some(zoneless(SMALL)), hand: Hand::Keeps, verb: "create" },
    Life { name: "add-zone", before: Some(|| zoneless(SMALL)), after: || Some(SMALL.into()), hand: Hand::Keeps, verb: "update" },
    Life {
        name: "roll-zoneless",
        before: Some(|| zoneless(&balanced(SMALL))),
        after: || None,
        hand: Hand::Outdates(|| edit(&zoneless(&balanced(SMALL)), "t3.medium", "t3.xlarge")),
        verb: "rolling-update",
    },
    Life {
        name: "lost-zoneless",
        before: Some(|| zoneless(LARGE)),
        after: || None,
        hand: Hand::Ends("control-plane-us-east-1b-1"),
        verb: "update",
    },
    Life { name: "create-hosts", before: None, after: || Some(hosts()), hand: Hand::Keeps, verb: "create" },
    Life {
        name: "swap-hosts",
        before: Some(hosts),
        after: || Some(rack("registries = [{ name = 'ghcr.io' }]", &[6], &[1, 3], &[4])),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life {
        name: "customize-hosts",
        before: Some(|| rack(&customized("one"), &[], &[1, 2, 3], &[4])),
        after: || Some(rack(&customized("two"), &[], &[1, 2, 5], &[4])),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life { name: "roll-hosts", before: Some(hosts), after: || None, hand: Hand::Reboots("h1"), verb: "rolling-update" },
    Life {
        name: "change-runtime",
        before: Some(hosts),
        after: || None,
        hand: Hand::Outdates(|| hosts().replace("hosts = [", "runtime = 'cri-o'\nhosts = [")),
        verb: "rolling-update",
    },
    Life { name: "delete-hosts", before: Some(hosts), after: || None, hand: Hand::Keeps, verb: "delete" },
    Life { name: "create-1+1", before: None, after: || Some(SMALL.into()), hand: Hand::Keeps, verb: "create" },
    Life { name: "create-3+3", before: None, after: || Some(LARGE.into()), hand: Hand::Keeps, verb: "create" },
    Life { name: "create-private", before: None, after: || Some(PRIVATE.into()), hand: Hand::Keeps, verb: "create" },
    Life { name: "scale-up", before: Some(|| SMALL.into()), after: three, hand: Hand::Keeps, verb: "update" },
    Life { name: "scale-down", before: Some(|| LARGE.into()), after: two_of_three, hand: Hand::Keeps, verb: "update" },
    Life {
        name: "change",
        before: Some(|| PRIVATE.into()),
        after: || Some(changed()),
        hand: Hand::Drifts("nodes-us-east-1a-1"),
        verb: "update",
    },
    Life {
        name: "customize",
        before: Some(|| format!("{}\n{}", scripts("one"), three().unwrap())),
        after: || Some(format!("{}\n{SMALL}", scripts("two"))),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life { name: "ssh-key", before: Some(|| SMALL.into()), after: colleague, hand: Hand::Keeps, verb: "update" },
    Life { name: "settings", before: Some(|| LARGE.into()), after: settings, hand: Hand::Keeps, verb: "update" },
    Life {
        name: "renew",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Forgets("nodes-us-east-1a-1"),
        verb: "certs renew",
    },
    Life {
        name: "rotate",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Keeps,
        verb: "certs rotate encryption-key",
    },
    Life { name: "add-ca", before: Some(|| LARGE.into()), after: || None, hand: Hand::Keeps, verb: "certs rotate ca" },
    Life {
        name: "retire-ca",
        before: Some(|| format!("iam.issuer = 's3://issuers/demo'\n{SMALL}")),
        after: || None,
        hand: Hand::Runs(&["certs", "rotate", "ca", "--yes"]),
        verb: "certs rotate ca --finish",
    },
    Life {
        name: "network",
        before: Some(|| EXAMPLES[1].1.into()),
        after: || None,
        hand: Hand::Keeps,
        verb: "update --new-network",
    },
    Life {
        name: "replace",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Ends("nodes-us-east-1b-1"),
        verb: "update",
    },
    Life {
        name: "stopped",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Stops("nodes-us-east-1c-1"),
        verb: "update",
    },
    Life {
        name: "silent",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Silences("nodes-us-east-1b-1"),
        verb: "update",
    },
    Life {
        name: "lost-plane",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Ends("control-plane-us-east-1b-1"),
        verb: "update",
    },
    Life {
        name: "dead-plane",
        before: Some(|| LARGE.into()),
        after: || None,
        hand: Hand::Silences("control-plane-us-east-1b-1"),
        verb: "update",
    },
    Life { name: "takeover", before: Some(|| SMALL.into()), after: three, hand: Hand::Dies, verb: "update" },
    Life { name: "roll", before: Some(|| LARGE.into()), after: || None, hand: Hand::Outdates(newer), verb: "rolling-update" },
    Life { name: "create-features", before: None, after: || Some(everything()), hand: Hand::Keeps, verb: "create" },
    Life { name: "create-tenant", before: None, after: || Some(tenant()), hand: Hand::Keeps, verb: "create" },
    Life { name: "add-features", before: Some(|| SMALL.into()), after: || Some(everything()), hand: Hand::Keeps, verb: "update" },
    Life { name: "change-roles", before: Some(everything), after: || Some(other_roles()), hand: Hand::Trusts, verb: "update" },
    Life { name: "all-addons", before: Some(everything), after: || None, hand: Hand::Keeps, verb: "update --all-addons" },
    Life { name: "delete-features", before: Some(everything), after: || None, hand: Hand::Deploys, verb: "delete --volumes" },
    Life { name: "delete-tenant", before: Some(tenant), after: || None, hand: Hand::Deploys, verb: "delete" },
    Life { name: "create-balanced", before: None, after: || Some(balanced(SMALL)), hand: Hand::Keeps, verb: "create" },
    Life {
        name: "add-balancer",
        before: Some(|| SMALL.into()),
        after: || Some(balanced(SMALL)),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life {
        name: "drop-balancer",
        before: Some(|| balanced(SMALL)),
        after: || Some(SMALL.into()),
        hand: Hand::Keeps,
        verb: "update",
    },
    Life {
        name: "roll-balanced",
        before: Some(|| balanced(SMALL)),
        after: || None,
        hand: Hand::Outdates(|| edit(&balanced(SMALL), "t3.medium", "t3.xlarge")),
        verb: "rolling-update",
    },
    Life {
        name: "change-balancer",
        before: Some(|| balanced(&with("tags.team = 'blue'"))),
        after: || Some(balanced(&with("tags.owner = 'ops'"))),
        hand: Hand::Unbalances,
        verb: "update",
    },
    Life { name: "delete-balanced", before: Some(|| balanced(SMALL)), after: || None, hand: Hand::Keeps, verb: "delete" },
    Life { name: "delete-1+1", before: Some(|| SMALL.into()), after: || None, hand: Hand::Keeps, verb: "delete" },
    Life { name: "delete-private", before: Some(|| PRIVATE.into()), after: || None, hand: Hand::Keeps, verb: "delete" },
];

/// Tried by others with fewer machines; this one for the number of its calls.
pub const DELETE_LARGE: Life =
    Life { name: "delete-3+3", before: Some(|| LARGE.into()), after: || None, hand: Hand::Keeps, verb: "delete" };

impl Life {
    pub fn named(name: &str) -> Self {
        LIVES.into_iter().find(|life| life.name == name).expect("a life")
    }

    /// Where it begins; `seed` is that of the account.
    pub async fn start(&self, seed: u64) -> Start {
        let rig = Rig::at(&Start::empty(seed)).await;
        if self.name.ends_with("tenant") {
            their_network(&rig.world.cloud);
            rig.world.cloud.edit(|account| account.vpcs.values_mut().for_each(|vpc| vpc.dns_hostnames = true));
            age(&rig).await;
        }
        if let Some(spec) = self.before {
            let file = rig.world.spec(&spec());
            let (ended, _) = rig.run(&["create", "-f", &file, "--yes"], Script::default()).await;
            assert!(matches!(&ended, Ended::Code(ran) if ran.code == 0), "{}: {ended:?}", self.name);
            // Old enough to be listed everywhere.
            tokio::time::sleep(std::time::Duration::from_secs(120)).await;
        }
        match self.hand {
            Hand::Keeps => {}
            Hand::Bakes => rig.world.cloud.set_console(|instance| {
                Some(kubewright::cloud::fake::console_text(instance) + "kubewright: this machine is ready to become an image")
            }),
            Hand::Runs(words) => {
                let (ended, _) = rig.run(words, Script::default()).await;
                assert!(matches!(&ended, Ended::Code(ran) if ran.code == 0), "{}: {ended:?}", self.name);
            }
            Hand::Reboots(host) => rig.world.nodes.inner.tell(host, "fact reboot yes"),
            Hand::Forgets(slot) => {
                let ended = Pki::generate(Timestamp::UNIX_EPOCH).unwrap().signers.ca_cert;
                rig.world.nodes.inner.answer(Query::Certificates, slot, Ok(&format!("== kubelet-client-current.pem\n{ended}")));
            }
            Hand::Trusts => {
                rig.world.cloud.edit(|account| account.roles.values_mut().for_each(|role| role.trust = "everybody".into()))
            }
            Hand::Unbalances => rig.world.cloud.edit(|account| {
                account.target_groups.values_mut().for_each(|group| group.seen.check = Default::default());
                for one in account.load_balancers.values_mut() {
                    (one.subnets, one.security_groups) = Default::default();
                    one.listener.iter_mut().for_each(|listener| listener.group = None);
                }
            }),
            Hand::Deploys => {
                balancers(&rig.world, "web", None);
                claim(&rig.world, "data", &rig.world.state().uid);
                age(&rig).await;
            }
            Hand::Outdates(spec) => {
                let file = rig.world.spec(&spec());
                let (ended, _) = rig.run(&["update", "-f", &file, "--yes"], Script::default()).await;
                assert!(matches!(&ended, Ended::Code(ran) if ran.code == 0), "{}: {ended:?}", self.name);
            }
            Hand::Ends(slot) => drop(rig.world.lose(slot, Loss::Terminated)),
            Hand::Stops(slot) => drop(rig.world.lose(slot, Loss::Stopped)),
            Hand::Silences(slot) => drop(rig.world.lose(slot, Loss::Unreachable)),
            Hand::Drifts(slot) => {
                let instance = Ref::Known(rig.world.instance(slot));
                rig.world.cloud.plant(&Change::ModifySourceDestCheck { instance, value: false }).unwrap();
            }
            Hand::Dies => {
                let update = ["update", NAME, "--yes"];
                let (_, gate) = Rig::at(&rig.here().await).await.run(&update, Script::default()).await;
                let locks = gate.log().iter().position(|site| *site == Site::Store("put", "lock")).expect("it takes the lock");
                let (ended, _) = rig.run(&update, Script { kill: Some((locks + 1, At::Answered)), ..Script::default() }).await;
                assert!(matches!(ended, Ended::Killed), "{}: {ended:?}", self.name);
            }
        }
        rig.here().await
    }

    pub fn args(&self, rig: &Rig) -> Vec<String> {
        let mut words: Vec<String> = self.verb.split(' ').map(str::to_owned).collect();
        match (self.verb, (self.after)()) {
            _ if self.deletes() => words.extend(["cluster".to_owned(), NAME.to_owned()]),
            (_, Some(spec)) => words.extend(["-f".to_owned(), rig.world.spec(&spec)]),
            (_, None) => words.push(NAME.to_owned()),
        }
        words.push("--yes".to_owned());
        words
    }

    /// The spec that machines are behind, where the command rolls.
    pub fn registered(&self) -> Option<String> {
        match self.hand {
            Hand::Outdates(spec) => Some(spec()),
            _ => None,
        }
    }

    pub fn rolls(&self) -> bool {
        self.verb.starts_with("rolling-update") || self.verb.starts_with("delete instance")
    }

    /// Whether a run of it has come to its end, and the same command would do the same once more.
    pub fn is_over(&self, rig: &Rig) -> bool {
        let repeats = ["rolling-update --all", "delete instance", "rollback"].iter().any(|verb| self.verb.starts_with(verb));
        let last = rig.world.state_if_any().filter(|_| repeats).and_then(|state| state.last_run);
        last.is_some_and(|run| run.finished && run.command.starts_with(self.verb))
    }

    pub fn deletes(&self) -> bool {
        self.verb.starts_with("delete") && !self.rolls()
    }

    /// The command, through a gate.
    pub async fn run(&self, rig: &Rig, script: Script) -> (Ended, Arc<Gate>) {
        let args = self.args(rig);
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        rig.run(&args, script).await
    }
}

/// What others made is old enough to be listed. A fork of the account begins at the time of its last edit.
async fn age(rig: &Rig) {
    tokio::time::sleep(std::time::Duration::from_secs(120)).await;
    rig.world.cloud.edit(|_| ());
}
