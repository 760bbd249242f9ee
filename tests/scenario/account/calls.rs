//! How many calls a run takes: an account has a budget of them, which everybody in it shares.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use kubewright::bootstrap::console::Watch;
use kubewright::bootstrap::{EtcdWork, Events, NodeError, NodeReader, Nodes};
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::cloud::Cloud;
use kubewright::cloud::fake::console_text;
use kubewright::recipe::Fleet;
use kubewright::run::{CloudConsoles, Env, OperationError};
use kubewright::store::Location;
use kubewright::task::NodeTask;

use crate::support::world::*;

/// The same world, whose machines are waited for as always: until their consoles show host keys.
struct Booting<'a>(&'a World);

struct Machines {
    fake: Arc<dyn Nodes>,
    watch: Watch,
}

#[async_trait]
impl Nodes for Machines {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self.fake.reader()
    }

    async fn write(&self, write: kubewright::inspect::Write, slot: &str, fleet: Arc<Fleet>) -> Result<String, NodeError> {
        self.fake.write(write, slot, fleet).await
    }

    async fn run(&self, task: NodeTask, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<(), NodeError> {
        if let (NodeTask::Prepare, Some(machine)) = (task, fleet.machines.get(slot)) {
            let machine_type = &fleet.group_of(machine).unwrap().launch().unwrap().machine_type;
            let keys = self.watch.host_keys(&machine.instance, machine_type, &|_| {}).await;
            let keys = keys.map_err(|cause| NodeError::lost(slot, &machine.private_address, "ssh".into(), cause, 0))?;
            assert!(!keys.is_empty());
        }
        self.fake.run(task, slot, fleet, events).await
    }

    async fn etcd(&self, work: &EtcdWork, slot: &str, fleet: Arc<Fleet>, events: Events) -> Result<Vec<u8>, NodeError> {
        self.fake.etcd(work, slot, fleet, events).await
    }
}

#[async_trait]
impl Outside for Booting<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        let env = self.0.env(state, command).await?;
        let (make, clock) = (Arc::clone(&env.make_nodes), self.clock());
        let make_nodes = move |cloud: Arc<dyn Cloud>, permission| -> Arc<dyn Nodes> {
            let consoles = Arc::new(CloudConsoles(Arc::clone(&cloud)));
            Arc::new(Machines { fake: make(cloud, permission), watch: Watch::new(consoles, Arc::clone(&clock)) })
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

/// Creates a cluster whose consoles stay empty for `boots` seconds; gives the exit code and stderr.
async fn create(world: &World, spec: &str, boots: u64) -> (u8, String) {
    let clock = world.clock();
    let ready = clock.now() + Duration::from_secs(boots);
    world.cloud.set_console(move |instance| (clock.now() >= ready).then(|| console_text(instance)));
    let (streams, captured) = Streams::captured();
    let file = world.spec(spec);
    let code = kubewright::cli::run(&["create", "-f", &file, "--yes"], streams, &Booting(world)).await;
    (code, captured.err.text())
}

#[tokio::test(start_paused = true)]
async fn only_machines_on_xen_may_take_20_minutes_to_show_their_host_keys() {
    let on_xen = SMALL.replace("t3.medium", "t2.medium").replace("t3.large", "t2.medium");
    let (code, said) = create(&World::new(), &on_xen, 1200).await;
    assert_eq!(code, 0, "{said}");
    let (code, said) = create(&World::new(), SMALL, 1200).await;
    let said = Vec::from_iter(said.split_whitespace()).join(" ");
    assert!(code != 0 && said.contains("still empty after 10 minutes"), "{code}: {said}");
}

#[tokio::test(start_paused = true)]
async fn however_slowly_machines_boot_a_create_takes_less_than_100_calls() {
    for boots in [5, 60, 300, 590] {
        let world = World::new();
        let (code, said) = create(&world, LARGE, boots).await;
        assert_eq!(code, 0, "{said}");
        let calls: Vec<String> = world.cloud.log().into_iter().map(|call| call.action).collect();
        let looks = calls.iter().filter(|action| *action == "ec2:GetConsoleOutput").count();
        assert!(looks > 0 && calls.len() < 100, "{} calls for machines that boot in {boots} s: {calls:#?}", calls.len());
    }
}
