//! Each kind of call refused, in every stage of a cluster's life: the action is named, nothing is doubled, the next run goes on.

use std::collections::BTreeSet;

use kubewright::bootstrap::Consoles;
use kubewright::change::{Change, Ref};
use kubewright::cloud::calls::{self, CALLS, Grant, OPTIONAL, Service};
use kubewright::cloud::fake::{Fault, When};
use kubewright::cloud::{CloudReader, ErrorClass};
use kubewright::run::CloudConsoles;

mod blockers;
mod stopping;

use crate::support::sweep::sample;
use crate::support::world::*;

const STAGES: [&str; 3] = ["create", "update", "delete"];

/// A new account, whose hosted zone is public or private.
fn with_zone(private: bool) -> World {
    let world = World::new();
    world.cloud.edit(|account| account.hosted_zones.clear());
    world.cloud.plant_zone(ZONE, private);
    world
}

struct Life {
    world: World,
    /// Calls of the stage are refused for one action.
    refuse: Option<(&'static str, Fault)>,
    hit: BTreeSet<String>,
}

impl Life {
    /// Somebody's hand in the account, so that an update has to mend what no spec can change.
    fn drift(&self, stage: &str) {
        let world = &self.world;
        if stage == "update" {
            let instance = Ref::Known(world.instance("nodes-us-east-1a-1"));
            world.cloud.plant(&Change::ModifySourceDestCheck { instance, value: false }).unwrap();
        }
    }

    fn args(&self, stage: &str) -> Vec<String> {
        let text = |words: &[&str]| words.iter().map(ToString::to_string).collect::<Vec<_>>();
        match stage {
            "create" => text(&["create", "cluster", "-f", &self.world.spec(PRIVATE), "--yes"]),
            "update" => text(&["update", "-f", &self.world.spec(&changed()), "--yes"]),
            _ => text(&["delete", "cluster", NAME, "--yes"]),
        }
    }

    /// Runs a stage, refused first and then not; gives the account's shape.
    async fn stage(&mut self, stage: &str) -> Vec<String> {
        self.drift(stage);
        let args = self.args(stage);
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        self.world.cloud.reset_log();
        if let Some((action, fault)) = self.refuse.clone() {
            self.world.cloud.fail(When::Every(action.into()), fault);
            let ran = self.world.run(&args).await;
            let hit = self.world.cloud.log().iter().any(|call| call.action.split(':').nth(1) == Some(action));
            if !hit {
                assert_eq!(ran.code, 0, "{stage}: {ran}");
            } else if action == "CreateTags" && ran.code == 0 {
                // Only the stamp needed it. A delete has removed what would carry that.
                assert!(stage == "delete" || flat(&ran.err).contains("was not stamped"), "{ran}");
            } else if (action, stage) == ("DescribeImages", "update") {
                // Nothing new is made: whether there are newer images is all that it would tell.
                assert!(
                    flat(&ran.expect(0).to_string()).contains("whether there are newer images is not known: ec2:DescribeImages")
                );
            } else if let Some((call, missing)) = OPTIONAL.iter().find(|(call, _)| call.action == action) {
                // Told where it matters: whether the zone is delegated, before the first machine.
                let said = flat(&ran.expect(0).to_string());
                if said.contains(&call.name()) && said.contains(missing) {
                    self.hit.insert(call.name());
                }
            } else {
                let call = CALLS.iter().find(|call| call.action == action).unwrap();
                let ran = ran.expect(1).says(&[&call.name()]);
                let ran = ran.says(&["allow", "in the IAM policy of these credentials"]);
                self.hit.insert(call.name());
                let wrote = !changes(&self.world.cloud.log()).is_empty();
                if stage == "create" && !wrote {
                    assert!(self.world.dump().await.is_empty(), "nothing was made, but the store was written\n{ran}");
                }
                self.world.cloud.clear_faults();
                let _ = self.world.run(&args).await.expect(0);
            }
            self.world.cloud.clear_faults();
        } else {
            let _ = self.world.run(&args).await.expect(0);
        }
        if stage != "delete" {
            let _ = self.world.settled().await;
        }
        self.world.account()
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_call_of_any_kind_is_named_and_costs_nothing_but_another_run() {
    let mut calm = vec![];
    for private in [false, true] {
        let mut life = Life { world: with_zone(private), refuse: None, hit: BTreeSet::new() };
        let empty = life.world.cloud.snapshot();
        let mut shapes = vec![];
        for stage in STAGES {
            shapes.push(life.stage(stage).await);
        }
        calm.push((empty, shapes));
    }
    let mut hit = BTreeSet::new();
    // `tests/promises` refuses the calls of features and of a VPC that exists.
    let of_their_vpc = ["DescribeVpcAttribute", "DescribeDhcpOptions", "ListHostedZonesByVPC"];
    let is_plain = |call: &calls::Call| !matches!(call.grant, Grant::Apart(_)) && !of_their_vpc.contains(&call.action);
    let in_account: Vec<_> = sample(CALLS.iter().filter(|call| call.service != Service::S3 && is_plain(call))).collect();
    for call in &in_account {
        let code = if call.service == Service::Ec2 { "UnauthorizedOperation" } else { "AccessDenied" };
        let fault = Fault::refused(code, "You are not authorized to perform this operation.");
        // Only a private zone is associated with a VPC.
        let private = [&calls::ASSOCIATE_ZONE, &calls::DISASSOCIATE_ZONE].contains(call);
        let (empty, shapes) = &calm[usize::from(private)];
        let mut life = Life { world: with_zone(private), refuse: Some((call.action, fault)), hit: BTreeSet::new() };
        for (stage, shape) in STAGES.iter().zip(shapes) {
            assert_eq!(life.stage(stage).await, *shape, "{} in {stage}", call.action);
        }
        assert_eq!(life.world.cloud.snapshot(), *empty, "{}", call.action);
        hit.extend(life.hit);
    }
    // Only nodes ask for a console. `power.rs` refuses the calls of `stop` and `start`, and `repair.rs` the reboot.
    let mut all: BTreeSet<String> = in_account.iter().map(|call| call.name()).collect();
    all.retain(|call| {
        !["ec2:GetConsoleOutput", "ec2:RebootInstances", "ec2:StartInstances", "ec2:StopInstances"].contains(&call.as_str())
    });
    assert_eq!(all, hit, "a call that this test does not reach");
}

#[tokio::test(start_paused = true)]
async fn a_refused_console_names_its_action() {
    let world = World::of(SMALL).await;
    world.cloud.fail(When::Every("GetConsoleOutput".into()), Fault::refused("UnauthorizedOperation", "no"));
    let consoles = CloudConsoles(std::sync::Arc::new(world.cloud.clone()));
    let said = consoles.console(&world.instance("nodes-us-east-1a-1")).await.unwrap_err();
    assert!(said.contains("ec2:GetConsoleOutput"), "{said}");
}

/// Passing trouble of every kind of call, for a while: changes wait it out, reads end the command with what to do, and either
/// way the next run ends in the same account.
#[tokio::test(start_paused = true)]
async fn throttles_and_lost_answers_of_any_kind_of_call_pass() {
    let reference = World::of(PRIVATE).await;
    let shape = reference.account();
    let actions: BTreeSet<(String, bool)> =
        reference.cloud.log().into_iter().map(|call| (call.action.clone(), call.is_read())).collect();
    for (action, is_read) in sample(actions) {
        let action = action.split(':').nth(1).unwrap().to_owned();
        for fault in [
            Fault::throttled(),
            Fault::refused("Unavailable", "The server is overloaded"),
            Fault::answer_lost(),
            Fault::request_lost(),
        ] {
            let world = World::new();
            let file = world.spec(PRIVATE);
            for n in 1..=3 {
                world.cloud.fail(When::Action(action.clone(), n), fault.clone());
            }
            let mut runs = 0;
            loop {
                let ran = world.run(&["create", "-f", &file, "--yes"]).await;
                runs += 1;
                if ran.code == 0 {
                    break;
                }
                assert!(is_read && ran.code == 1 && runs < 9, "{action} {fault:?}\n{ran}");
                let _ = ran.says(&["run the same command again"]);
            }
            assert_eq!(world.account(), shape, "{action} {fault:?}");
            let _ = world.settled().await;
        }
    }
}

/// The account's calls are bounded (`cloud::Cloud`); what comes back then is an error, and it ends a dry run at once.
#[tokio::test(start_paused = true)]
async fn a_read_that_times_out_is_named_and_nothing_was_changed() {
    let world = World::of(SMALL).await;
    let before = world.everything().await;
    world.cloud.reset_log();
    let _ = world.settled().await;
    let actions: BTreeSet<String> = world.cloud.log().into_iter().map(|call| call.action).collect();
    // An update does not need to know of newer images.
    for action in actions.into_iter().filter(|action| action != "ec2:DescribeImages") {
        let error = kubewright::cloud::CloudError {
            class: ErrorClass::Retryable,
            action: action.clone(),
            code: "timeout".into(),
            message: "no answer within 30 s".into(),
            request_id: None,
        };
        let name = action.split(':').nth(1).unwrap().to_owned();
        world.cloud.fail(When::Every(name), Fault::Before(error));
        let commands = [&["update"][..], &["delete", "cluster", NAME]];
        // Whether a machine answers is nothing to a delete.
        let count = if action == "ec2:DescribeInstanceStatus" { 1 } else { 2 };
        for args in &commands[..count] {
            let ran = world.run(args).await.expect(1).says(&[&format!("{action}: timeout"), "no answer within 30 s"]);
            let _ = ran.says(&["run the same command again"]);
        }
        world.cloud.clear_faults();
    }
    assert_eq!(world.everything().await, before);
    let _ = world.cloud.account().await.unwrap();
}

/// The process dies at any change of the account, before it is carried out or after: the same command is typed again, takes the
/// lock over, and the account is as if nothing had happened.
#[tokio::test(start_paused = true)]
async fn a_run_killed_at_any_change_of_any_stage_is_finished_by_the_next() {
    let mut calm = Life { world: with_zone(true), refuse: None, hit: BTreeSet::new() };
    let empty = calm.world.cloud.snapshot();
    for stage in STAGES {
        // Where each of these lives starts.
        let before = calm.world.cloud.fork();
        let (stored, ids) = (calm.world.dump().await, calm.world.ids.clone());
        let nodes = calm.world.nodes.fork();
        let shape = calm.stage(stage).await;
        let count = changes(&calm.world.cloud.log()).len() as u64;
        assert!(count > 15, "{stage}: {count}");
        for n in sample(1..=count) {
            for fault in [Fault::HangBefore, Fault::HangAfter] {
                let life = Life {
                    world: World { cloud: before.fork(), ids: ids.clone(), nodes: nodes.fork(), ..World::new() },
                    refuse: None,
                    hit: BTreeSet::new(),
                };
                life.world.restore(&stored).await;
                life.drift(stage);
                let args = life.args(stage);
                let args: Vec<&str> = args.iter().map(String::as_str).collect();
                life.world.cloud.fail(When::Change(n), fault.clone());
                tokio::select! {
                    ran = life.world.run(&args) => panic!("{stage} {n} {fault:?}: it ended by itself\n{ran}"),
                    () = life.world.cloud.hung() => {}
                }
                tokio::time::sleep(kubewright::store::lock::STALE).await;
                // The last change is the stamp: by then the cluster exists.
                let again = if stage == "create" && n == count { &["update", "--yes"][..] } else { &args };
                let ran = life.world.run(again).await;
                assert_eq!(ran.code, 0, "{stage} {n} {fault:?}\n{ran}");
                assert!(ran.err.contains("took over the lock of ops@build-7 (pid 42)"), "{stage} {n} {fault:?}\n{ran}");
                assert_eq!(life.world.account(), shape, "{stage} {n} {fault:?}");
                if stage == "delete" {
                    assert_eq!(life.world.cloud.snapshot(), empty, "{n} {fault:?}");
                } else {
                    assert!(life.world.state().intents.is_empty());
                    let _ = life.world.settled().await;
                }
            }
        }
    }
}

/// New objects are not listed at once (EC2 developer guide, "Eventual consistency").
#[tokio::test(start_paused = true)]
async fn a_region_that_lists_late_makes_nothing_twice() {
    let mut calm = Life { world: World::new(), refuse: None, hit: BTreeSet::new() };
    let mut late = Life { world: World::new(), refuse: None, hit: BTreeSet::new() };
    late.world.cloud.set_options(|options| {
        options.listing_lag = 3;
        options.reads_until_running = 4;
        options.reads_until_terminated = 4;
        options.reads_until_nat_available = 4;
        options.reads_until_nat_deleted = 4;
        options.reads_until_in_sync = 3;
    });
    for stage in STAGES {
        assert_eq!(late.stage(stage).await, calm.stage(stage).await, "{stage}");
    }
}

/// A count is lowered, the run dies once the Node is gone, and the count is raised again before anything else is done: the machine is no
/// part of the cluster any more, so another takes its place.
#[tokio::test(start_paused = true)]
async fn a_machine_whose_drain_had_begun_is_replaced_when_it_is_wanted_again() {
    let two = edit(SMALL, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"");
    let world = World::of(&two).await;
    let before = world.instance("nodes-us-east-1a-2");
    world.cloud.fail(When::Action("TerminateInstances".into(), 1), Fault::HangBefore);
    let fewer = world.spec(SMALL);
    let lower = ["update", "-f", &fewer, "--yes"];
    tokio::select! {
        ran = world.run(&lower) => panic!("it ended by itself\n{ran}"),
        () = world.cloud.hung() => {}
    }
    world.cloud.clear_faults();
    let _ = world.run(&["get", "instances", "-o", "wide"]).await.expect(0).says(&["leaving"]);
    let more = world.spec(&two);
    let _ = world.run(&["lock", "break", NAME, "--yes"]).await.expect(0);
    let _ = world.run(&["update", "-f", &more, "--yes"]).await.expect(0);
    let joined = world.state().nodes.into_values().filter(|node| node.phase == kubewright::recorded::NodePhase::Joined);
    let joined: Vec<String> = joined.map(|node| node.instance).collect();
    assert!(joined.len() == 3 && !joined.contains(&before), "{before} {joined:?}");
    let _ = world.settled().await;
}
