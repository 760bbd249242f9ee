//! `repair.runner`. The test types the command that the runner's timer would start.

use std::sync::atomic::Ordering;
use std::time::Duration;

use kubewright::change::{Change, Ref};
use kubewright::cli::outside::Outside;
use kubewright::cloud::fake::Fault;
use kubewright::store::memory::Fault as StoreFault;
use kubewright::store::{Condition, Objects};
use serde_json::{Value, json};

use super::Team;
use crate::scenario::released::released;
use crate::support::beside::scaled;
use crate::support::sweep::sample;
use crate::support::world::*;

const ADD: &str = "update --set repair.runner=true";
const PLANE: &str = "control-plane-us-east-1a-1";

fn with_runner(spec: &str) -> String {
    format!("{spec}\n[repair]\nrunner = true\n")
}

async fn pass_minutes(minutes: u64) {
    tokio::time::sleep(Duration::from_secs(minutes * 60)).await;
}

impl Team {
    async fn fire_timer(&self) -> Ran {
        self.is_runner.store(true, Ordering::Relaxed);
        let ran = self.run("one", &format!("repair --name {NAME} --yes")).await;
        self.is_runner.store(false, Ordering::Relaxed);
        ran
    }

    async fn assert_settled(&self, bucket: &str) {
        let _ = self.run(bucket, "update --detailed-exitcode").await.expect(0).says(&["No changes"]);
    }

    /// The instances that run: those of the runner, and the others.
    fn list_instances(&self) -> (Vec<String>, Vec<String>) {
        let all = self.world.cloud.edit(|account| Vec::from_iter(account.instances.values().map(|one| one.seen.clone())));
        let (runners, others): (Vec<_>, Vec<_>) =
            all.into_iter().filter(|one| one.runs()).partition(|one| one.tags["kubewright.io/role"] == "runner");
        (runners.into_iter().map(|one| one.id).collect(), others.into_iter().map(|one| one.id).collect())
    }

    fn read_json(&self, name: &str) -> Value {
        self.read_json_in("one", name)
    }

    fn read_json_in(&self, bucket: &str, name: &str) -> Value {
        serde_json::from_slice(&self.bucket(bucket).dump()[&format!("{NAME}/{name}")]).unwrap()
    }

    fn lose_in(&self, bucket: &str, slot: &str) {
        let id = self.read_json_in(bucket, "state.json")["state"]["nodes"][slot]["instance"].as_str().unwrap().to_owned();
        self.world.nodes.inner.silence(&id);
        self.world.cloud.plant(&Change::TerminateInstance { instance: Ref::Known(id) }).unwrap();
    }

    async fn record_older_program(&self) {
        let mut program = self.read_json("runner/program.json");
        (program["release"], program["format"]) = (json!("0.0.1"), json!(3));
        self.bucket("one")
            .put(&format!("{NAME}/runner/program.json"), program.to_string().into(), Condition::Always)
            .await
            .unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn adding_and_removing_it_replaces_no_machine_and_leaves_nothing() {
    for spec in [LARGE.into(), PRIVATE.into(), scaled(1, 3)] {
        let team = Team::of(&spec).await;
        let (shape, (_, machines)) = (team.world.shape(), team.list_instances());
        let _ = team.run("one", ADD).await.expect(0).says(&["unattended repairs", "t3.micro"]);
        team.apply("one", ADD).await;
        team.assert_settled("one").await;
        assert_eq!((team.list_instances().0.len(), team.list_instances().1), (1, machines.clone()));

        team.apply("one", "update --unset repair.runner").await;
        team.assert_settled("one").await;
        assert_eq!(team.list_instances(), (vec![], machines));
        assert!(team.bucket("one").dump().keys().all(|key| !key.contains("runner")));
        assert_eq!(Vec::from_iter(team.world.shape().keys()), Vec::from_iter(shape.keys()));
        let _ = team.fire_timer().await.expect(5).says(&["repairs nothing"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_update_that_fails_at_any_call_is_finished_by_the_next() {
    let calls = {
        let team = Team::of(SMALL).await;
        team.world.cloud.reset_log();
        team.apply("one", ADD).await;
        team.world.cloud.log().len()
    };
    for number in sample(0..calls) {
        let team = Team::of(SMALL).await;
        let mut left = 0..number;
        team.world.cloud.fail_with(move |_| left.next().is_none().then(|| Fault::refused("AuthFailure", "no")));
        let _ = team.run("one", &format!("{ADD} --yes")).await;
        team.world.cloud.clear_faults();
        team.apply("one", ADD).await;
        team.assert_settled("one").await;
        assert_eq!(team.list_instances().0.len(), 1, "{number}");
    }
}

#[tokio::test(start_paused = true)]
async fn it_has_no_secret_in_its_user_data_and_no_port_for_the_world() {
    let team = Team::of(&with_runner(&SMALL.replace("203.0.113.0/24", "0.0.0.0/0"))).await;
    let (user_data, rules) = team.world.cloud.edit(|account| {
        let group = account.security_groups.values().find(|group| group.name.contains("runner")).unwrap();
        (
            account.scaling.templates.values().next().unwrap().1.user_data.clone(),
            format!("{:?}", Vec::from_iter(group.rules.iter().filter(|rule| !rule.egress))),
        )
    });
    assert!(user_data.contains("kubewright-runner.timer") && !user_data.contains("PRIVATE KEY"), "{user_data}");
    assert!(rules.contains("sg-") && !rules.contains("0.0.0.0/0"), "{rules}");
}

#[tokio::test(start_paused = true)]
async fn it_replaces_a_control_plane_node_within_its_policy_and_status_shows_that() {
    for spec in [LARGE.into(), with_etcd_volume(SMALL)] {
        let team = Team::of(&with_runner(&spec)).await;
        team.lose_in("one", PLANE);
        team.world.cloud.reset_log();
        let _ = team.fire_timer().await.expect(0).says(&[PLANE]);
        let policy = team
            .world
            .cloud
            .edit(|account| format!("{:?}", account.roles.values().find(|role| role.name.contains("runner")).unwrap()));
        for call in changes(&team.world.cloud.log()) {
            assert!(policy.contains(&call), "{call}");
        }
        let stack: Value = serde_json::from_str(&team.type_line("export iam-policy -o json --state s3://one").await.out).unwrap();
        let boundary = stack["Resources"]["boundaryrunner"].to_string();
        for command in ["status", "validate"] {
            let _ = team.run("one", command).await.expect(0);
        }
        for call in team.world.cloud.log() {
            let covers = |word: &str| {
                word == call.action
                    || word.strip_suffix('*').is_some_and(|start| start.len() > 4 && call.action.starts_with(start))
            };
            assert!(boundary.split('"').any(covers), "{}", call.action);
        }
        assert!(!policy.contains("ec2:DeleteVpc") && !policy.contains("iam:PutRolePolicy"));
        let _ = team.run("one", "status").await.says(&["works, with kubewright", "last repair", PLANE]);
        team.assert_settled("one").await;
    }
}

#[tokio::test(start_paused = true)]
async fn it_replaces_a_control_plane_node_that_was_lost_during_a_roll() {
    for (roll, lost) in [("--all", PLANE), ("--all", "control-plane-us-east-1c-1"), ("--all --instance-group nodes", PLANE)] {
        let team = Team::of(&with_runner(LARGE)).await;
        team.world.cloud.reset_log();
        team.bucket("one").always(Some(StoreFault::Delay(Duration::from_secs(1))));
        let lose = async {
            while !changes(&team.world.cloud.log()).contains(&"ec2:RunInstances".into()) {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            assert!(team.bucket("one").dump().contains_key(&format!("{NAME}/lock.json")), "the roll has ended");
            team.lose_in("one", lost);
        };
        let line = format!("rolling-update {roll} --yes");
        let _ = tokio::join!(team.run("one", &line), lose);
        for _ in 0..3 {
            pass_minutes(1).await;
            let _ = team.fire_timer().await;
        }
        let _ = team.fire_timer().await.expect(0).says(&["Nothing to repair"]);
        let _ = team.run("one", "validate").await.expect(0);
        team.apply("one", "rolling-update").await;
        team.assert_settled("one").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_or_failing_runner_is_told_by_status_validate_and_a_metric() {
    let team = Team::of(&with_runner(LARGE)).await;
    let assert_told = async |words: &str, metric: u8| {
        let _ = team.run("one", "status").await.says(&[words]);
        assert_eq!(flat(&team.run("one", "validate").await.to_string()).contains(words), metric == 0, "{words}");
        let sample = format!("kubewright_runner_up{{cluster=\"{NAME}\"}} {metric}");
        let _ = team.type_line("status -o prometheus --state s3://one").await.says(&[&sample]);
    };
    let _ = team.run("one", "status").await.says(&["is starting"]);
    pass_minutes(16).await;
    assert_told("has been silent", 0).await;
    let _ = team.fire_timer().await.expect(0);
    assert_told("works, with", 1).await;

    let writes = team.bucket("one").writes();
    pass_minutes(1).await;
    let _ = team.fire_timer().await.expect(0);
    assert_eq!(team.bucket("one").writes(), writes, "an unchanged report is written at once");

    team.lose_in("one", PLANE);
    team.world.cloud.fail_with(|call| (call.action == "ec2:RunInstances").then(|| Fault::refused("UnauthorizedOperation", "no")));
    assert_ne!(team.fire_timer().await.code, 0);
    assert_told("is failing", 0).await;
    team.world.cloud.clear_faults();
    let _ = team.fire_timer().await.expect(0);

    team.bucket("one").delete(&format!("{NAME}/runner/program.json"), Condition::Always).await.unwrap();
    assert_told("lacks its program", 0).await;
    team.world.cloud.edit(|account| account.scaling.groups.values_mut().for_each(|group| group.is_deleting = true));
    assert_told("has no Auto Scaling group", 0).await;
    team.apply("one", "update").await;
    assert_eq!(team.list_instances().0.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn stop_and_delete_end_it_first_and_it_stays_away() {
    let team = Team::of(&with_runner(SMALL)).await;
    team.world.cloud.reset_log();
    team.apply("one", "stop").await;
    // The first change is the stamp.
    assert_eq!(changes(&team.world.cloud.log())[1..3], ["autoscaling:SuspendProcesses", "ec2:TerminateInstances"]);
    pass_minutes(30).await;
    let _ = team.run("one", "status").await.says(&["is stopped with the cluster"]);
    assert_eq!(team.list_instances(), (vec![], vec![]));
    team.apply("one", "start").await;
    team.assert_settled("one").await;
    assert_eq!(team.list_instances().0.len(), 1);

    team.world.cloud.reset_log();
    team.apply("one", &format!("delete cluster {NAME} --purge")).await;
    let calls = changes(&team.world.cloud.log());
    let find = |action: &str| calls.iter().position(|call| call == action).unwrap();
    assert!(find("autoscaling:DeleteAutoScalingGroup") < find("ec2:TerminateInstances"));
    assert_eq!(team.world.shape(), World::new().shape());
    assert_ne!(team.fire_timer().await.code, 0);
    assert_eq!(Vec::from_iter(team.bucket("one").dump().into_keys()), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn after_a_move_it_does_nothing_until_an_update_replaces_it() {
    let team = Team::of(&with_runner(LARGE)).await;
    let _ = team.fire_timer().await.expect(0);
    team.apply("one", "state move --to s3://two").await;
    let _ = team.run("two", "status").await.says(&["follows the state's former place"]);
    pass_minutes(1).await;
    let before = (team.world.cloud.snapshot(), team.bucket("one").dump(), team.bucket("two").dump());
    assert_ne!(team.fire_timer().await.code, 0);
    assert!((team.world.cloud.snapshot(), team.bucket("one").dump(), team.bucket("two").dump()) == before);
    team.lose_in("two", PLANE);
    team.apply("two", "repair").await;
    team.apply("two", "rolling-update --all --instance-group nodes").await;
    let (runner, machines) = team.list_instances();
    team.apply("two", "update").await;
    team.assert_settled("two").await;
    let _ = team.run("two", "status").await.says(&["is starting"]);
    assert!(team.list_instances().0 != runner && team.list_instances().1 == machines);
}

#[tokio::test(start_paused = true)]
async fn an_activated_copy_ends_the_runner_of_its_original() {
    let team = Team::of(&with_runner(SMALL)).await;
    let _ = team.run("one", "etcd snapshot").await.expect(0);
    team.apply("one", "state copy --to s3://two").await;
    team.lose_in("one", PLANE);
    team.buckets.lock().unwrap().remove("one");
    team.apply("two", "state activate").await;
    pass_minutes(10).await;
    let _ = team.run("two", "status").await;
    assert_eq!(team.list_instances().0, [""; 0]);
    team.apply("two", "update --abandon").await;
    team.assert_settled("two").await;
    assert_eq!(team.list_instances().0.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_newer_release_replaces_the_program_before_it_writes_the_state() {
    let team = Team::of(&with_runner(SMALL)).await;
    team.record_older_program().await;
    let instances = team.list_instances();
    let _ = team.run("one", "update").await.says(&["program: 0.0.1 -> kubewright"]);
    let (state, bucket) = (team.read_json("state.json"), team.bucket("one"));
    for write in 1.. {
        bucket.fault(bucket.writes() + write, StoreFault::Denied);
        let ran = team.run("one", "update --set tags.owner=ops --yes --lock-wait 10m").await;
        assert!(team.read_json("state.json") == state || team.read_json("runner/program.json")["format"] != 3, "{ran}");
        if team.read_json("state.json") != state {
            break;
        }
    }
    team.apply("one", "update").await;
    assert_eq!(team.read_json("runner/program.json")["release"], env!("CARGO_PKG_VERSION"));
    assert_eq!(team.list_instances().1, instances.1);

    team.record_older_program().await;
    std::fs::write(team.locate_program().unwrap(), "for another system").unwrap();
    let _ = team.run("one", "update --set tags.a=b --yes").await.expect(5).says(&["KUBEWRIGHT_RUNNER_PROGRAM"]);
}

#[tokio::test(start_paused = true)]
async fn the_plan_names_what_the_runner_would_lack() {
    let world = World::on_disk();
    world.create(SMALL).await;
    let _ = world.run_alone(&["update", "--set", "repair.runner=true"]).await.expect(5).says(&["needs the state in a bucket"]);

    let program = make_program();
    let login = "[[registries]]\nname = 'docker.io'\ncredentials_env = 'PATH'";
    for (more, file, words) in [
        ("[packages]\nsource = 'bundle'\nbundle = '../.lab/bundle'", program.clone(), "only you have the bundle"),
        (login, program.clone(), "only you have the variable PATH"),
        ("", program.replacen('>', "x", 1), "linux-amd64.tar.gz"),
        ("", program.replace("release", "other"), "another release"),
        ("", format!("{program}\0GLIBC_2.99\0"), "needs glibc 2.99"),
    ] {
        let team = Team::new(World::new());
        std::fs::write(team.locate_program().unwrap(), file).unwrap();
        let create = format!("create cluster -f {} --yes", team.world.spec(&with_runner(&format!("{SMALL}{more}"))));
        let _ = team.run("one", &create).await.expect(5).says(&[words]);
        assert_eq!(team.world.shape(), World::new().shape());
    }
}

/// The launcher in a released runner's launch template reads these objects, and types this command.
#[tokio::test(start_paused = true)]
async fn a_released_runner_finds_the_program_of_this_release_and_repairs() {
    let (team, bucket) = (Team::new(released("0.4.0/runner").await), "kubewright-lab");
    let list_parts = |program: &Value| {
        let (sha256, parts) = (program["sha256"].as_str().unwrap(), program["parts"].as_u64().unwrap());
        Vec::from_iter((1..=parts).map(|number| format!("{NAME}/runner/{sha256}.{number:04}")))
    };
    team.fill(bucket, team.world.dump().await).await;
    // The fixture has neither the program's parts nor the key.
    let parts = list_parts(&team.read_json_in(bucket, "runner/program.json"));
    let key = format!("{NAME}/secrets/runner.key");
    team.fill(bucket, parts.iter().chain([&key]).map(|name| (name.clone(), vec![0])).collect()).await;
    let _ = team.run(bucket, "status").await.expect(0).says(&["has been silent since"]);
    // A runner without a report is silent too.
    let status: Value = serde_json::from_str(&team.run(bucket, "status -o json").await.expect(0).out).unwrap();
    assert_eq!(status["runner"]["report"], team.read_json_in(bucket, "runner/report.json"), "{status}");

    // What is missing is stored again, whichever release this is.
    for name in [&parts[0], &key] {
        team.bucket(bucket).delete(name, Condition::Always).await.unwrap();
    }
    let (_, machines) = team.list_instances();
    team.apply(bucket, "update").await;
    team.assert_settled(bucket).await;
    assert_eq!(team.list_instances().1, machines);

    let (stored, program) = (team.bucket(bucket).dump(), team.read_json_in(bucket, "runner/program.json"));
    let bytes = Vec::from_iter(list_parts(&program).iter().flat_map(|name| stored[name].clone()));
    assert_eq!(program["sha256"], kubewright::digest::sha256(&bytes));
    assert!(stored.contains_key(&key));

    team.lose_in(bucket, PLANE);
    team.is_runner.store(true, Ordering::Relaxed);
    let _ = team.run(bucket, &format!("repair --name {NAME} --yes")).await.expect(0).says(&["Restored from etcd's volume"]);
}
