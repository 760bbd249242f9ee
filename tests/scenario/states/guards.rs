//! Every guard against every way to a destructive call. A cell without a guard has a reason in [`explain_gap`].

use std::collections::BTreeSet;

use kubewright::cloud::fake::FakeCloud;
use kubewright::desired::{Leftover, tags};
use kubewright::observed::Claimed;
use kubewright::store::{ClusterStore, Lock, Owner};

use super::Team;
use crate::support::sweep::thin;
use crate::support::world::{NAME, SMALL, World, edit};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Guard {
    PreventDestroy,
    Stamp,
    Lock,
    LocalVolume,
    Quorum,
    Ownership,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    WithState,
    WithoutState,
    /// The copy is from before the guard came.
    WithCopy,
    /// So is the state that `recover` rebuilds from the first spec.
    AfterRecovery,
    SavedPlan,
    /// The same command was killed at its first task on a machine.
    AfterKill,
}

const WAYS: [Way; 6] = [Way::WithState, Way::WithoutState, Way::WithCopy, Way::AfterRecovery, Way::SavedPlan, Way::AfterKill];
const PLANES: [&str; 3] = ["control-plane-us-east-1a-1", "control-plane-us-east-1a-2", "control-plane-us-east-1a-3"];
const WORKER: &str = "nodes-us-east-1a-1";
const DELETE: &str = "delete cluster demo.k8s.example.com";
const COMMANDS: [&str; 10] = [
    DELETE,
    "delete instance nodes-us-east-1a-1",
    "delete instance control-plane-us-east-1a-1",
    "delete ig nodes",
    "scale nodes --count 0",
    "update -f FILE",
    "rolling-update --all",
    "rolling-update --all --force",
    "upgrade --to 1.34.3",
    "repair",
];

fn explain_gap(guard: Guard, command: &str, way: Way) -> Option<&'static str> {
    match (guard, way) {
        (_, Way::SavedPlan) if !command.starts_with("update") => Some("only an update saves its plan"),
        (_, Way::AfterKill) if command == DELETE => Some("a delete terminates the machines first"),
        (Guard::PreventDestroy, _) if command != DELETE => Some("it protects the cluster, not its machines"),
        (Guard::LocalVolume | Guard::Quorum, _) if command == DELETE => Some("a delete means all data"),
        (Guard::Lock, Way::WithCopy | Way::AfterRecovery) => Some("a lock is in one store; its holder stamps before a change"),
        (Guard::Stamp, Way::AfterRecovery) => Some("recover takes over from the stamped state, and warns of it"),
        (Guard::Ownership, Way::WithoutState) if command == DELETE => Some("only tags are left, and the dry run shows them"),
        (Guard::Ownership, Way::AfterRecovery) if command == DELETE => Some("a recovered state does not know the copy's attempt"),
        _ => None,
    }
}

fn spec() -> String {
    let spec = edit(SMALL, "count = 1\nmachine_type = \"t3.medium\"", "count = 3\nmachine_type = \"t3.medium\"");
    format!("{spec}rolling_update = {{ upgrade = \"replace\" }}\n")
}

fn list_running(cloud: &FakeCloud) -> BTreeSet<String> {
    cloud.edit(|account| account.instances.values().filter(|one| one.seen.is_live()).map(|one| one.seen.id.clone()).collect())
}

impl Team {
    async fn fork(&self) -> Self {
        let World { cloud, nodes, ids, .. } = &self.world;
        let team = Self::new(World { cloud: cloud.fork(), nodes: nodes.fork(), ids: ids.clone(), ..World::new() });
        team.fill("one", self.bucket("one").dump()).await;
        team
    }

    /// `FILE` is a spec without workers. `repair` gets two machines that EC2 is going to retire.
    fn complete(&self, command: &str) -> String {
        if command == "repair" {
            let events = [PLANES[0], WORKER].map(|slot| (self.find_instance(slot), "instance-retirement".to_owned()));
            self.world.cloud.edit(|account| account.retirements.extend(events));
        }
        let file = self.world.home.path().join("fewer.toml");
        std::fs::write(&file, edit(&spec(), "count = 1", "count = 0")).unwrap();
        command.replace("FILE", file.to_str().unwrap())
    }

    fn find_instance(&self, slot: &str) -> String {
        let is_it = |tags: &kubewright::change::Tags| tags["kubewright.io/resource"] == format!("instance/{slot}");
        self.world.cloud.edit(|account| account.instances.values().find(|one| is_it(&one.seen.tags)).unwrap().seen.id.clone())
    }

    /// Returns the instances that the guard protects from now on, and the lock if that is it.
    async fn raise(&self, guard: Guard) -> (BTreeSet<String>, Option<Lock>) {
        let (world, mut lock) = (&self.world, None);
        let protected = match guard {
            Guard::PreventDestroy => {
                self.apply("one", "update --set prevent_destroy=true").await;
                None
            }
            Guard::Stamp => {
                self.copy("one", "current").await;
                let _ = self.run("current", "rollback --to 1 --yes").await;
                let _ = self.run("current", "rolling-update --yes").await;
                let _ = self.run("current", "upgrade --to 1.34.3 --yes").await;
                self.apply("current", "update --set tags.a=b").await;
                None
            }
            Guard::Lock => {
                let store =
                    ClusterStore::new(self.bucket("one"), NAME, world.clock.clone(), world.ids.clone(), "bob@other").unwrap();
                let started = kubewright::clock::Clock::now(world.clock.as_ref());
                let owner = Owner { by: "bob@other".into(), host: "other".into(), pid: 1, command: "update".into(), started };
                let _ = self.run("one", "lock break --yes").await;
                lock = Some(store.acquire(&owner).await.unwrap());
                None
            }
            Guard::LocalVolume => {
                let worker = self.find_instance(WORKER);
                let volumes = include_str!("../../recorded/volumes.txt").replace("i-worker", &worker);
                crate::support::recorded::show_volumes(&world.nodes.inner, &volumes);
                Some(vec![worker])
            }
            Guard::Quorum => {
                world.nodes.inner.silence(&self.find_instance(PLANES[2]));
                Some(PLANES[..2].iter().map(|plane| self.find_instance(plane)).collect())
            }
            Guard::Ownership => {
                let (worker, id) = (self.find_instance(WORKER), "i-ffffffffffffffff0".to_owned());
                world.cloud.edit(|account| {
                    let mut copy = account.instances[&worker].clone();
                    copy.seen.id.clone_from(&id);
                    account.instances.insert(id.clone(), copy);
                });
                Some(vec![id])
            }
        };
        let running = list_running(&world.cloud);
        (protected.map_or(running.clone(), |ids| ids.into_iter().filter(|id| running.contains(id)).collect()), lock)
    }

    /// The protected instances that the command has terminated.
    async fn list_losses(&self, guard: Guard, command: &str, way: Way) -> Vec<String> {
        let command = &self.complete(command);
        let plan = self.world.home.path().join("plan.json").display().to_string();
        self.copy("one", "copy").await;
        if way == Way::SavedPlan {
            let _ = self.run("one", &format!("{command} --plan-out {plan}")).await.expect(0);
        }
        if way == Way::AfterKill {
            *self.world.nodes.hang.lock().unwrap() = Some((0, false));
            tokio::select! {
                () = self.apply("one", command) => panic!("{command} was not killed"),
                () = self.world.nodes.hung.notified() => {}
            }
        }
        let third = self.find_instance(PLANES[2]);
        let (protected, _lock) = self.raise(guard).await;
        if way == Way::AfterRecovery {
            self.apply("empty", &format!("recover -f {}", self.world.spec(&spec()))).await;
        }
        let (bucket, flags) = match way {
            Way::WithState | Way::AfterKill => ("one", String::new()),
            Way::WithoutState | Way::AfterRecovery => ("empty", String::new()),
            Way::WithCopy => ("copy", String::new()),
            Way::SavedPlan => ("one", format!(" --plan {plan}")),
        };
        let _ = self.type_line(&format!("{command}{flags} --yes --state s3://{bucket}")).await;
        let running = list_running(&self.world.cloud);
        // A roll replaces the member that is down first. With its successor etcd can spare another.
        if guard == Guard::Quorum && !running.contains(&third) {
            return vec![];
        }
        protected.difference(&running).cloned().collect()
    }
}

async fn holds_on_every_way(guard: Guard) {
    let base = Team::of(&spec()).await;
    let mut breaches = vec![];
    for command in thin(COMMANDS) {
        for way in WAYS.into_iter().filter(|way| explain_gap(guard, command, *way).is_none()) {
            let lost = Box::pin(base.fork().await.list_losses(guard, command, way)).await;
            breaches.extend((!lost.is_empty()).then(|| format!("`{command}` {way:?} terminates {lost:?}")));
        }
    }
    assert!(breaches.is_empty(), "{guard:?}: {breaches:#?}");
}

#[tokio::test(start_paused = true)]
async fn each_command_terminates_something_where_no_guard_stops_it() {
    let base = Team::of(&spec()).await;
    for command in COMMANDS {
        let team = base.fork().await;
        team.apply("one", &team.complete(command)).await;
        assert!(!list_running(&base.world.cloud).is_subset(&list_running(&team.world.cloud)), "{command}");
    }
}

macro_rules! guards {
    ($($name:ident: $guard:ident,)*) => {$(
        #[tokio::test(start_paused = true)]
        async fn $name() {
            holds_on_every_way(Guard::$guard).await;
        }
    )*};
}

guards! {
    prevent_destroy_holds_on_every_way: PreventDestroy,
    the_stamp_holds_on_every_way: Stamp,
    the_lock_holds_on_every_way: Lock,
    a_local_volume_is_kept_on_every_way: LocalVolume,
    the_quorum_is_kept_on_every_way: Quorum,
    a_foreign_instance_is_kept_on_every_way: Ownership,
}

#[tokio::test(start_paused = true)]
async fn a_delete_by_tags_needs_a_state_that_is_lost_or_said_to_be() {
    let base = Team::of(SMALL).await;
    let team = base.fork().await;
    let _ =
        team.run("empty", &format!("{DELETE} --state-lost --yes")).await.expect(6).says(&[&format!("{DELETE} --state s3://one")]);
    team.apply("one", "state move --to s3://two").await;
    let _ = team.run("empty", DELETE).await.expect(6).says(&["--state s3://two"]);
    team.fill("two", [(format!("{NAME}/state.json"), b"damaged".to_vec())].into()).await;
    let _ = team.run("empty", &format!("{DELETE} --yes")).await.expect(6).says(&["cannot be read", "--state-lost"]);
    team.apply("empty", &format!("{DELETE} --state-lost")).await;

    let team = base.fork().await;
    team.buckets.lock().unwrap().clear();
    team.apply("empty", DELETE).await;

    let team = base.fork().await;
    team.apply("one", "update --set prevent_destroy=true").await;
    team.buckets.lock().unwrap().clear();
    let _ = team.run("empty", &format!("{DELETE} --state-lost --yes")).await.expect(6).says(&["prevent_destroy", "recover"]);
}

#[tokio::test(start_paused = true)]
async fn dropping_a_history_leaves_a_later_cluster_of_that_name() {
    for is_its_state_lost in [false, true] {
        let team = Team::of(SMALL).await;
        team.apply("one", DELETE).await;
        team.apply("two", &format!("create cluster -f {}", team.world.spec(SMALL))).await;
        team.buckets.lock().unwrap().retain(|name, _| name == "one" || !is_its_state_lost);
        let before = team.world.cloud.snapshot();
        team.apply("one", &format!("{DELETE} --purge")).await;
        assert_eq!((team.world.cloud.snapshot(), team.bucket("one").dump().len()), (before, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_is_handed_over_or_shared_outlives_its_cluster() {
    let team = Team::of(SMALL).await;
    let uid = team.world.cloud.edit(|account| account.instances.values().next().unwrap().seen.tags[tags::CLUSTER_UID].clone());
    for (id, owner, value) in [("vol-own", NAME, "owned"), ("vol-shared", NAME, "shared"), ("vol-moved", "next", "owned")] {
        let tags = [(tags::CLAIMED_IN.into(), uid.clone()), (tags::of_kubernetes(owner), value.into())].into();
        team.world
            .cloud
            .edit(|account| account.claimed.push(Claimed { kind: Leftover::Volume, id: id.into(), size_gib: 1, tags }));
    }
    team.apply("one", &format!("{DELETE} --volumes")).await;
    let left = team.world.cloud.edit(|account| Vec::from_iter(account.claimed.iter().map(|one| one.id.clone())));
    assert_eq!(left, ["vol-shared", "vol-moved"]);
}
