//! The key of whoever runs a command: what is wrong with it is told before anything is made.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kubewright::bootstrap::{Barred, EtcdWork, Events, NodeError, NodeReader, Nodes, SshNodes};
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::{Clock, RandomIds};
use kubewright::cloud::Cloud;
use kubewright::cloud::fake::{Fault, When};
use kubewright::cluster::Ssh;
use kubewright::inspect::Query;
use kubewright::recipe::Fleet;
use kubewright::run::{CloudConsoles, Env, OperationError};
use kubewright::store::Location;
use kubewright::task::NodeTask;

use crate::support::world::*;

/// The same world, where keys are files as on every machine.
struct Keyed<'a>(&'a World);

/// Its machines remember; whether one gets in is found out as always.
struct Machines {
    fake: Arc<dyn Nodes>,
    own: SshNodes,
}

#[async_trait]
impl Nodes for Machines {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.fake.write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        self.fake.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.fake.etcd(work, slot, fleet, events).await
    }
}

#[async_trait]
impl NodeReader for Machines {
    async fn barred(&self, ssh: &Ssh) -> Option<Barred> {
        self.own.barred(ssh).await
    }

    async fn ask(&self, query: Query, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.fake.ask(query, slot, fleet).await
    }
}

#[async_trait]
impl Outside for Keyed<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let env = self.0.env(state, command).await?;
        let (make, clock) = (Arc::clone(&env.make_nodes), self.clock());
        let make_nodes = move |cloud: Arc<dyn Cloud>, permission| -> Arc<dyn Nodes> {
            let consoles = Arc::new(CloudConsoles(Arc::clone(&cloud)));
            let own = SshNodes::new(consoles, Arc::clone(&clock), Arc::new(RandomIds));
            Arc::new(Machines { fake: make(cloud, permission), own })
        };
        Ok(Env { make_nodes: Arc::new(make_nodes), ..env })
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.0.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.0.variable(name)
    }

    async fn interrupted(&self) {
        self.0.interrupted().await;
    }
}

async fn typed(world: &World, args: &[&str]) -> Ran {
    let (streams, captured) = Streams::captured();
    let code = kubewright::cli::run(args, streams, &Keyed(world)).await;
    let ran = Ran::of(args.join(" "), code, &captured);
    ran.is_decent(false);
    ran
}

/// Makes a key pair; gives its public line.
fn keygen(path: &Path) -> String {
    let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
    std::fs::write(path, pair.serialize_pem()).unwrap();
    let field = |bytes: &[u8]| [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat();
    let blob = [field(b"ssh-ed25519"), field(pair.public_key_raw())].concat();
    format!("ssh-ed25519 {} demo@example", STANDARD.encode(blob))
}

/// A spec whose machines let `public` in, used by somebody who has `private`.
fn spec(public: &str, private: Option<&Path>) -> String {
    let private = private.map(|path| format!("private_key = {path:?}\n")).unwrap_or_default();
    edit(&edit(SMALL, KEY, public), "[ssh]\n", &format!("[ssh]\n{private}"))
}

#[tokio::test(start_paused = true)]
async fn a_key_that_opens_no_machine_is_told_by_a_dry_run_and_refused_before_anything_is_made() {
    let world = World::new();
    let path = |name: &str| world.home.path().join(name);
    let public = keygen(&path("own"));
    keygen(&path("stranger"));
    std::fs::write(path("words"), "no key\n").unwrap();
    let locked = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END RSA PRIVATE KEY-----\n";
    std::fs::write(path("locked"), locked).unwrap();
    std::fs::create_dir(path("folder")).unwrap();
    for (private, says) in [
        (Some("nothing"), "there is no such file"),
        (Some("stranger"), "does not match ssh.public_key (SHA256:"),
        (Some("words"), "not a private key"),
        (Some("locked"), "KUBEWRIGHT_SSH_PASSPHRASE"),
        (Some("folder"), "it is a directory"),
        // There is none, or it has other keys.
        (None, "agent"),
    ] {
        let file = world.spec(&spec(&public, private.map(path).as_deref()));
        let before = world.everything().await;
        let ran = typed(&world, &["create", "-f", &file]).await.expect(0);
        let _ = ran.says(&["warning: SSH login to the machines fails from here", says, "--yes is refused", "To apply:"]);
        let ran = typed(&world, &["create", "-f", &file, "--yes"]).await.expect(5);
        let _ = ran.says(&["SSH login to the machines fails from here", says, "fix that on this machine"]);
        assert_eq!(world.everything().await, before, "{private:?}");
    }
    assert_eq!(changes(&world.cloud.log()), Vec::<String>::new());

    let file = world.spec(&spec(&public, Some(&path("own"))));
    let _ = typed(&world, &["create", "-f", &file]).await.expect(0).silent_about("SSH login to the machines fails");
    let _ = typed(&world, &["create", "-f", &file, "--yes"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn without_a_key_everything_is_done_that_needs_none() {
    let world = World::new();
    let path = |name: &str| world.home.path().join(name);
    let public = keygen(&path("own"));
    let text = spec(&public, Some(&path("own")));
    let _ = typed(&world, &["create", "-f", &world.spec(&text), "--yes"]).await.expect(0);
    std::fs::remove_file(path("own")).unwrap();

    // A firewall rule is no work on a machine.
    let access = "access = [\"203.0.113.0/24\"]\n\n[[instance_group]]";
    let rule = edit(&text, access, &access.replace("203.0.113.0", "198.51.100.0"));
    let _ = typed(&world, &["update", "-f", &world.spec(&rule), "--yes"])
        .await
        .expect(0)
        .silent_about("SSH login to the machines fails");
    let label = format!("{rule}labels = {{ tier = \"a\" }}\n");
    let _ =
        typed(&world, &["update", "-f", &world.spec(&label)]).await.expect(0).says(&["warning: SSH login to the machines fails"]);
    let before = world.everything().await;
    let _ = typed(&world, &["update", "-f", &world.spec(&label), "--yes"]).await.expect(5).says(&["there is no such file"]);
    assert_eq!(world.everything().await, before);

    // Machines that live may know the key that is here: only new ones surely do not.
    keygen(&path("own"));
    let ran = typed(&world, &["update", "-f", &world.spec(&label), "--yes"]).await.expect(0);
    let _ = ran.says(&["warning: private key", "machines that do not have it refuse the login"]);
    let more = edit(&label, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"");
    let _ =
        typed(&world, &["update", "-f", &world.spec(&more), "--yes"]).await.expect(5).says(&["does not match ssh.public_key"]);
}

/// A run that died while it asked for a machine: to ask again may make it.
#[tokio::test(start_paused = true)]
async fn what_an_earlier_run_left_makes_no_machine_that_nobody_gets_into() {
    let world = World::new();
    let own = world.home.path().join("own");
    let text = spec(&keygen(&own), Some(&own));
    world.cloud.fail(When::Every("RunInstances".into()), Fault::HangBefore);
    let file = world.spec(&text);
    let args = ["create", "-f", &file, "--yes"];
    let dies = tokio::time::timeout(std::time::Duration::from_secs(600), typed(&world, &args)).await;
    assert!(dies.is_err() && !world.state().intents.is_empty());
    world.cloud.clear_faults();
    std::fs::remove_file(&own).unwrap();
    let before = world.cloud.snapshot();
    let _ = typed(&world, &["update", "--yes"]).await.expect(5).says(&["there is no such file"]);
    assert_eq!(world.cloud.snapshot(), before);
}

/// A roll and an upgrade begin with a look at the cluster, which needs the key.
#[tokio::test(start_paused = true)]
async fn without_a_key_a_roll_claims_nothing_of_the_cluster() {
    let world = World::of(LARGE).await;
    let larger = edit(LARGE, "t3.large", "t3.xlarge");
    let _ = world.run(&["update", "-f", &world.spec(&larger), "--yes"]).await.expect(0);
    let cause = "private key /home/you/key: there is no such file";
    world.nodes.inner.bar(Some(cause));
    let before = world.cloud.snapshot();
    for args in [&["rolling-update"][..], &["rolling-update", "--yes"], &["upgrade", "--to", "1.35.4"]] {
        let ran = world.run(args).await.expect(1).says(&[cause, "so the cluster's health is unknown", "on this machine"]);
        let _ = ran.silent_about("--force").silent_about("validate");
    }
    assert_eq!(world.cloud.snapshot(), before);
    world.nodes.inner.bar(None);
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
}
