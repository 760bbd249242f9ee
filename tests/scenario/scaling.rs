//! Worker groups that are Auto Scaling groups.

use std::time::Duration;

use kubewright::change::{Asg, Change, Ref};
use kubewright::cloud::CloudReader as _;
use kubewright::cloud::fake::console_text;
use kubewright::observed::KmsKey;

use crate::support::beside::scaled;
use crate::support::world::{NAME, SMALL, World, changes, edit, name_of};

const COUNTED: &str = "[[instance_group]]\nname = 'fixed'\nrole = 'node'\ncount = 1\nmachine_type = 't3.large'\n";
const GROUP: &str = "nodes.demo.k8s.example.com";

/// The machines of the group `nodes` that have joined.
pub fn serving(world: &World) -> Vec<String> {
    let members = world.cloud.edit(|account| account.scaling.groups.get(GROUP).map(|group| group.members.clone()));
    members.into_iter().flatten().filter(|member| member.serves()).map(|member| member.id).collect()
}

/// As an autoscaler does it.
async fn resize(world: &World, name: &str, count: u32) {
    world.cloud.plant(&Change::Asg { name: name.into(), edit: Asg::SetDesired(count) }).unwrap();
    for _ in 0..2 {
        let _ = world.run(&["status"]).await;
        tokio::time::sleep(Duration::from_secs(100)).await;
    }
    let _ = world.run(&["status"]).await;
}

pub async fn apply(world: &World, text: &str) {
    let _ = world.run(&["update", "-f", &world.spec(text), "--yes"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn the_example_is_created_and_deleted() {
    let world = World::new();
    let (before, text) = (world.cloud.snapshot(), include_str!("../../clusters/auto-scaling.toml"));
    world.create(text).await;
    let _ = world.run(&["update", "--detailed-exitcode"]).await.expect(0);
    assert!(world.nodes.inner.tasks().iter().any(|(task, _)| task.applies_addons()));
    let data = world.cloud.edit(|account| Vec::from_iter(account.scaling.templates.values().map(|(_, of)| of.user_data.len())));
    assert!(data.len() == 2 && data.iter().all(|bytes| *bytes < 13_000), "EC2 takes 16,384 bytes, with the CA: {data:?}");
    let _ = world.run(&["delete", "cluster", name_of(text), "--yes"]).await.expect(0).says(&["0 remain"]);
    assert_eq!(world.cloud.snapshot(), before);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_outlives_what_an_autoscaler_does() {
    let world = World::of(&scaled(1, 5)).await;
    let plan = world.home.path().join("plan.json").display().to_string();
    let edit = ["--set", "api.access=198.51.100.0/24"];
    let _ = world.run(&[&["update", "-f", &world.spec(&scaled(1, 5)), "--plan-out", &plan], &edit[..]].concat()).await.expect(0);
    let before = serving(&world).len();
    resize(&world, GROUP, u32::try_from(before).unwrap() + 1).await;
    assert!(serving(&world).len() > before);
    let _ = world.run(&[&["update", "--plan", &plan, "--yes"], &edit[..]].concat()).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn every_command_knows_the_machines_and_none_sets_the_capacity_back() {
    let world = World::of(&scaled(1, 5)).await;
    resize(&world, GROUP, 3).await;
    let mut machines = serving(&world);
    let _ = world.settled().await;
    let _ = world.run(&["get", "instances"]).await.expect(0).says(&[&machines[2]]);
    apply(&world, &edit(&scaled(1, 6), "t3.large", "m5.large")).await;
    assert_eq!(serving(&world), machines);
    for command in ["rolling-update", "rolling-update --all", "upgrade --to 1.34.9", "stop", "start"] {
        let _ = world.run(&Vec::from_iter(command.split(' ').chain(["--yes"]))).await.expect(0);
        let _ = world.run(&["status"]).await;
        let old = std::mem::replace(&mut machines, serving(&world));
        assert!(machines.iter().all(|new| !old.contains(new)), "{command}");
        assert_eq!(machines.len(), if command == "stop" { 0 } else { 3 }, "{command}");
    }
    let _ = world.run(&["delete", "instance", &machines[0], "--yes"]).await.expect(0);
    assert!(serving(&world).len() == 3 && !serving(&world).contains(&machines[0]));
    let _ = world.run(&["scale", "nodes", "--count", "4", "--yes"]).await.expect(0);
    assert_eq!(serving(&world).len(), 4);
    let _ = world.run(&["validate"]).await.expect(0);
    let _ = world.settled().await;
    assert_eq!(world.state().nodes.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_group_changes_its_kind_and_has_its_new_machines_before_an_old_one_is_terminated() {
    let counted = edit(&scaled(1, 5), "scale = { min = 1, max = 5 }", "count = 2");
    let world = World::of(&counted).await;
    let began = world.cloud.snapshot().matches(" running ").count();
    for (text, launch) in [(scaled(1, 5), "autoscaling:CreateAutoScalingGroup"), (counted, "ec2:RunInstances")] {
        world.cloud.reset_log();
        let before = tokio::time::Instant::now();
        apply(&world, &text).await;
        let calls = changes(&world.cloud.log());
        let first_end = calls.iter().position(|call| call == "ec2:TerminateInstances").unwrap();
        assert!(calls.iter().rposition(|call| call == launch).unwrap() < first_end, "{calls:?} {:?}", before.elapsed());
        assert_eq!(world.cloud.snapshot().matches(" running ").count(), began);
        let _ = world.settled().await;
    }
    assert!(!world.cloud.snapshot().contains("launch-template"));
}

#[tokio::test(start_paused = true)]
async fn a_group_that_cannot_work_is_refused_with_the_way_out() {
    let with = |line: &str| format!("{}{line}\n", scaled(1, 5));
    for (text, told) in [
        (edit(&scaled(1, 5), "1.34.2", "1.29.4"), "Kubernetes 1.30 or newer"),
        (scaled(1, 300), "network.pods"),
        (with("metadata_hop_limit = 2"), "remove `metadata_hop_limit`"),
        (with(&format!("{COUNTED}metadata_hop_limit = 2")), "shares its role with nodes"),
        (with("instance_profile = 'own'"), "aws iam get-instance-profile"),
        (format!("api_server.extra_args.oidc-client-id = 'a'\n{}", scaled(1, 5)), "oidc"),
        (scaled(1, 5), "aws iam enable-outbound-web-identity-federation"),
    ] {
        let world = World::new();
        world.cloud.edit(|account| account.scaling.has_no_issuer = told.starts_with("aws iam"));
        let ran = world.run(&["create", "cluster", "-f", &world.spec(&text), "--yes"]).await.says(&[told]);
        assert!(ran.code != 0 && changes(&world.cloud.log()).is_empty(), "{told}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_kms_key_that_auto_scaling_cannot_use_is_refused_and_one_that_is_not_known_is_a_warning() {
    let arn = format!("arn:aws:kms:us-east-1:{}:key/1", World::new().cloud.account().await.unwrap().id);
    let key = KmsKey { arn, is_enabled: true, policy: Some(serde_json::json!({})), grants: Some(vec![]), is_aws_managed: false };
    for (key, is_refused, told) in [
        (None, true, "aws kms list-aliases"),
        (Some(key.clone()), true, "aws kms create-grant"),
        (Some(KmsKey { is_enabled: false, ..key.clone() }), true, "aws kms describe-key"),
        (Some(KmsKey { grants: None, ..key.clone() }), false, "it is not known"),
        (Some(KmsKey { is_aws_managed: true, ..key }), false, "Auto Scaling"),
    ] {
        let world = World::new();
        world.cloud.edit(|account| account.scaling.keys.extend(key.clone().map(|key| ("alias/disks".into(), key))));
        let spec = world.spec(&format!("{}volume.kms_key = 'alias/disks'\n", scaled(1, 5)));
        let ran = world.run(&["create", "cluster", "-f", &spec, "--yes"]).await.says(&[told]);
        assert_eq!((ran.code != 0, changes(&world.cloud.log()).is_empty()), (is_refused, is_refused), "{told}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_launch_is_shown_in_the_words_of_aws() {
    let world = World::of(&scaled(1, 5)).await;
    world.cloud.set_options(|options| options.instance_quota = 2);
    resize(&world, GROUP, 3).await;
    for command in ["status", "validate"] {
        let _ = world.run(&[command]).await.says(&["You have reached the limit of instances"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_without_such_groups_asks_nothing_about_them() {
    let world = World::of(SMALL).await;
    let _ = world.settled().await;
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
    let is_new =
        |action: &str| ["autoscaling:", "LaunchTemplate", "Federation", "OpenID"].iter().any(|part| action.contains(part));
    assert!(!world.cloud.log().iter().any(|call| is_new(&call.action)));
}

#[tokio::test(start_paused = true)]
async fn calls_and_state_do_not_grow_with_the_machines() {
    // Ten of the calls read the two IAM roles, two the groups and their templates, and one the state's stamp.
    // With the two machines of `SMALL` these are 5,000.
    let size = |n: u32, count: u32| if n < 2 { count.min(99) } else { count };
    let group = |n| {
        format!(
            "[[instance_group]]\nname = 'g{n}'\nrole = 'node'\nscale = {{ min = 1, max = {} }}\nmachine_type = 't3.large'\n",
            size(n, 100)
        )
    };
    let zones = "zones = [\"us-east-1a\", \"us-east-1b\"] }\nnetwork = { pods = '100.96.0.0/11' }";
    let world = World::new();
    world.cloud.set_options(|options| options.instance_quota = 6000);
    world.create(&(edit(SMALL, "zones = [\"us-east-1a\"] }", zones) + &String::from_iter((0..50).map(group)))).await;
    let mut seen = vec![];
    for count in [1, 100] {
        for n in 1..50 {
            world.cloud.plant(&Change::Asg { name: format!("g{n}.{NAME}"), edit: Asg::SetDesired(size(n, count)) }).unwrap();
        }
        resize(&world, &format!("g0.{NAME}"), size(0, count)).await;
        assert_eq!(world.cloud.snapshot().matches(" running ").count(), if count == 1 { 52 } else { 5000 });
        world.cloud.reset_log();
        let begun = std::time::Instant::now();
        let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["No changes"]);
        seen.push((world.cloud.log().len(), serde_json::to_string(&world.state()).unwrap().len()));
        println!("{} machines: (calls, bytes of state) {:?}, {:?}", 50 * count, seen.last().unwrap(), begun.elapsed());
    }
    let calls = Vec::from_iter(world.cloud.log().into_iter().map(|call| call.action));
    // Only in the small cluster does one call check the tags of the machines. Lengths of times in the state differ.
    assert!(seen[0].0 <= 27 && seen[1].0 <= 26 && seen[1].1 < seen[0].1 + 50, "{seen:?} {calls:?}");
}

#[tokio::test(start_paused = true)]
async fn bake_makes_one_image_and_leaves_no_instance_however_it_ends() {
    let world = World::of(&scaled(1, 5)).await;
    let running = || world.cloud.snapshot().matches("instance i-").count();
    let before = running();
    let _ = world.run(&["bake", "control-plane"]).await.expect(64).says(&["Auto Scaling group", "nodes"]);
    let _ = world.run(&["bake", "nodes"]).await.expect(0).says(&["Nothing was changed"]);
    for (line, code, told) in [
        ("", 1, "waited too long for its steps"),
        ("kubewright: this machine cannot join: step packages failed", 1, "step packages failed"),
        ("kubewright: this machine is ready to become an image", 0, "image = \"ami-"),
        ("", 0, "ssh_user = \"admin\""),
    ] {
        assert!(line.is_empty() || include_str!("../../templates/scaling/join.py").contains(&line[..36]));
        world.cloud.set_console(move |instance| Some(console_text(instance) + line));
        let _ = world.run(&["bake", "nodes", "--yes"]).await.expect(code).says(&[told]);
        assert_eq!(running(), before, "{line}");
        let _ = world.settled().await;
    }
    assert_eq!(world.cloud.edit(|account| account.catalogue.images.iter().filter(|image| image.owner == "self").count()), 1);
}

#[tokio::test(start_paused = true)]
async fn what_karpenter_has_launched_goes_with_the_cluster_and_a_copy_of_it_does_not() {
    let world = World::new();
    let before = world.cloud.snapshot();
    world.create(&scaled(2, 5)).await;
    let class: serde_json::Value =
        serde_json::from_str(&world.run(&["export", "karpenter", "nodes"]).await.expect(0).out).unwrap();
    assert!(class["spec"]["userData"].as_str().unwrap().contains("\\\"group\\\":null"), "{class}");
    let outside = serving(&world).remove(0);
    let tags = serde_json::from_value(class["spec"]["tags"].clone()).unwrap();
    let mut data = world.cloud.edit(|account| account.scaling.templates.values().next().unwrap().1.clone());
    data.ca = Ref::Known(String::new());
    let edits = [Asg::Detach { instance: outside.clone(), shrinks: false }, Asg::CreateTemplate { data: Box::new(data), tags }];
    for (name, edit) in [GROUP, "karpenter.k8s.aws/1"].into_iter().zip(edits) {
        world.cloud.plant(&Change::Asg { name: name.into(), edit }).unwrap();
    }
    let tag = |key: &str| {
        world.cloud.edit(|account| account.instances.get_mut(&outside).unwrap().seen.tags.insert(key.into(), "a".into()));
    };
    tag("karpenter.sh/nodepool");
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.says(&[&outside]);
    assert!(world.cloud.edit(|account| account.instances[&outside].seen.runs()));
    tag("aws:ec2:fleet-id");
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
    assert_eq!(world.cloud.snapshot(), before);
}

#[tokio::test(start_paused = true)]
async fn the_initial_size_counts_only_for_a_new_group() {
    let with = |initial: u32| edit(&scaled(1, 5), "max = 5", &format!("max = 5, initial = {initial}"));
    let world = World::new();
    let _ = world.run(&["create", "cluster", "-f", &world.spec(&with(6))]).await.expect(5).says(&["scale.initial"]);
    world.create(&with(3)).await;
    assert_eq!(serving(&world).len(), 3);
    resize(&world, GROUP, 2).await;
    apply(&world, &with(6)).await;
    assert_eq!(serving(&world).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_tags_of_a_group_reach_its_auto_scaling_group_and_leave_it() {
    let world = World::of(&crate::support::beside::scaled(0, 3)).await;
    for (edit, value) in [("set", Some("1")), ("set", Some("2")), ("unset", None)] {
        let assigned = value.map(|value| format!("=v{value}")).unwrap_or_default();
        let update = format!("update --{edit} instance_group.nodes.tags.hint{assigned} --yes");
        let _ = world.enter(&update).await.expect(0).silent_about("by hand");
        let tag = world.cloud.edit(|account| account.scaling.groups.values().next().unwrap().tags.get("hint").cloned());
        assert_eq!(tag, value.map(|value| format!("v{value}")));
    }
}

#[tokio::test(start_paused = true)]
async fn the_dry_run_of_a_roll_names_a_budget_that_would_never_let_a_member_go() {
    for (healthy, settings, code) in [("2", "", 5), ("1", "", 0), ("2", "on_drain_timeout = 'force'", 0)] {
        let world = World::of(&format!("{}rolling_update = {{ {settings} }}\n", scaled(3, 3))).await;
        let member = serving(&world).remove(2);
        super::rolling::show_budget_on(&world, &member, healthy);
        let shown = world.enter("rolling-update --all --instance-group nodes").await.expect(code);
        if code == 5 {
            let _ = shown.says(&[&format!("{member} of nodes would never be drained"), "shop/web"]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_that_is_continued_fetches_nothing_on_a_detached_machine() {
    let world = World::of(&scaled(1, 1)).await;
    let member = serving(&world).remove(0);
    for (healthy, has_finished) in [("2", false), ("1", true)] {
        super::rolling::show_budget_on(&world, &member, healthy);
        let ran = world.enter("upgrade --to 1.34.9 --yes").await;
        assert_eq!((ran.code == 0, serving(&world).contains(&member)), (has_finished, false), "{ran}");
    }
    let fetched = world.nodes.inner.asked().into_iter().filter(|asked| asked.task == kubewright::task::NodeTask::Fetch);
    let fetched = Vec::from_iter(fetched.map(|asked| asked.instance));
    assert!(!fetched.is_empty() && !fetched.contains(&member), "{fetched:?}");
}
