//! What Auto Scaling groups launch: failed launches, KMS keys, images, and the fixes of a newer kubewright.

use std::time::Duration;

use kubewright::cli::outside::Outside as _;
use kubewright::cloud::fake::{Fault, console_text};
use kubewright::desired::scaling::bootstrap_digest;
use kubewright::observed::{Activity, KmsKey};
use kubewright::store::{Location, Recorder};
use kubewright::task::NodeTask;

use crate::support::beside::scaled;
use crate::support::world::{NAME, OTHER_KEY, SMALL, World, changes, edit};

fn template_names(world: &World) -> Vec<String> {
    world.cloud.edit(|account| account.scaling.templates.values().map(|(one, _)| one.name.clone()).collect())
}

#[tokio::test(start_paused = true)]
async fn a_wait_outlasts_two_failed_launches_but_not_a_quota_or_a_key() {
    for (why, failures, tried) in [
        ("Authentication Failure.", 2, 2),
        ("There is no Spot capacity available that matches your request.", 9, 3),
        ("You have requested more vCPU capacity than your current vCPU limit of 8 allows.", 9, 1),
        ("Client.InvalidKMSKey.InvalidState: The KMS key provided is in an incorrect state.", 9, 1),
    ] {
        let world = World::of(&scaled(1, 5)).await;
        // The first failure may be of an earlier run, so it does not count.
        world.cloud.edit(|account| account.scaling.failures = vec![why; 1 + failures]);
        let ran = world.run(&["scale", "nodes", "--count", "2", "--yes"]).await;
        let _ = if tried == failures { ran.expect(0) } else { ran.says(&["Failed", why]) };
        assert_eq!(world.cloud.edit(|account| account.scaling.failures.len()), failures - tried, "{why}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_join_ends_a_wait_only_if_its_launch_template_is_the_current_one() {
    for is_current in [true, false] {
        let (world, group) = (World::of(&scaled(1, 5)).await, format!("nodes.{NAME}"));
        let abandoning = async {
            tokio::time::sleep(Duration::from_secs(10)).await;
            if !is_current {
                let earlier = Some(format!("{NAME}/nodes/1.34.2-0000000000-000000"));
                world.cloud.edit(|account| account.scaling.groups.get_mut(&group).unwrap().members[1].template = earlier);
            }
            tokio::time::sleep(Duration::from_secs(20)).await;
            world.cloud.edit(|account| {
                let member = &account.scaling.groups[&group].members[1];
                assert!(member.is_pending());
                let description = format!("Launching a new EC2 instance: {}", member.id);
                let failure = Some("Instance failed to complete user's Lifecycle Action".into());
                let activity = Activity { id: "abandoned".into(), description, failure, is_finished: true };
                account.scaling.activities.insert(group.clone(), activity);
            });
        };
        let ran = tokio::join!(world.run(&["scale", "nodes", "--count", "2", "--yes"]), abandoning).0;
        let _ = if is_current { ran.says(&["Failed", "Lifecycle Action"]) } else { ran.expect(0) };
    }
}

#[tokio::test(start_paused = true)]
async fn the_default_key_of_the_account_is_checked_where_a_group_names_none() {
    let world = World::new();
    let arn = "arn:aws:kms:us-east-1:123456789012:key/1";
    let key = KmsKey {
        arn: arn.into(),
        is_enabled: true,
        policy: Some(serde_json::json!({})),
        grants: Some(vec![]),
        is_aws_managed: false,
    };
    world.cloud.edit(|account| {
        account.scaling.keys.insert(arn.into(), key);
        account.scaling.default_key = Some(arn.into());
    });
    let plan = async |more: &str| world.run(&["create", "cluster", "-f", &world.spec(&(scaled(1, 5) + more))]).await;
    let _ = plan("").await.expect(5).says(&["default KMS key for EBS", arn, "aws kms create-grant"]);
    let _ = plan("volume.kms_key = 'alias/aws/ebs'").await.expect(0).silent_about(arn);
    let own = world.cloud.edit(|account| account.catalogue.images[0].id.clone());
    let text = scaled(1, 5).replace("\"debian-12\"", &format!("'{own}'\nssh_user = 'admin'"));
    let _ = world.run(&["create", "cluster", "-f", &world.spec(&text)]).await.expect(0).says(&["aws kms create-grant"]);
    world.cloud.fail_with(|call| call.action.contains("GetEbsDefault").then(|| Fault::refused("UnauthorizedOperation", "no")));
    let _ = plan("").await.expect(0).says(&["is not known", "ec2:GetEbsDefaultKmsKeyId"]);
}

#[tokio::test(start_paused = true)]
async fn an_image_that_is_gone_is_named_with_a_way_out() {
    let several = edit(&scaled(1, 5), "machine_type = \"t3.large\"", "machine_types = ['t3.large', 'm5.large']");
    for (text, commands) in
        [(several.as_str(), &["update", "status", "validate", "stop"][..]), (SMALL, &["update", "status", "validate"])]
    {
        let world = World::of(text).await;
        let id = world.state().images.into_values().next().unwrap().id;
        world.cloud.edit(|account| {
            account.catalogue.images.iter_mut().find(|one| one.id == id).unwrap().id = "ami-0123456789abcdef0".into()
        });
        for command in commands {
            let _ = world.run(&[command]).await.expect(0).says(&[&id, "cannot launch", "--new-images"]);
        }
        let _ = world.run(&["update", NAME, "--new-images", "--yes"]).await.expect(0);
        let _ = world.run(&["status"]).await.silent_about("cannot launch");
    }
}

#[tokio::test(start_paused = true)]
async fn bake_follows_an_image_that_is_slow_or_fails() {
    for (minutes, failure, code, told) in [
        (50, None, 0, "image = \"ami-"),
        (150, None, 1, "is still pending"),
        (5, Some("a snapshot failed"), 1, "a snapshot failed"),
    ] {
        let world = World::of(&scaled(1, 5)).await;
        world
            .cloud
            .set_options(|options| (options.imaging, options.image_failure) = (Duration::from_secs(60 * minutes), failure));
        world.cloud.set_console(|instance| Some(console_text(instance) + "kubewright: this machine is ready to become an image"));
        world.cloud.reset_log();
        let _ = world.run(&["bake", "nodes", "--yes"]).await.expect(code).says(&[told]);
        let again = world.run(&["bake", "nodes", "--yes"]).await;
        let _ = if failure.is_some() { again.expect(1).says(&["aws ec2 deregister-image"]) } else { again.expect(0) };
        assert_eq!(changes(&world.cloud.log()).iter().filter(|call| *call == "ec2:CreateImage").count(), 1);
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn newer_steps_are_stored_by_the_next_update_and_replace_no_machine() {
    for earlier_steps in ["", "-0123456789ab"] {
        let world = World::of(&scaled(1, 5)).await;
        let env = world.env(&"file:///unused".parse::<Location>().unwrap(), "test").await.unwrap();
        let (store, held) = env.held(NAME).await.unwrap();
        let earlier = bootstrap_digest(&held.state.model).map(|spec| spec + earlier_steps);
        Recorder::new(store, held).update(move |state| state.bootstrap_data = earlier.map(Into::into)).await.unwrap();
        let before = world.nodes.inner.tasks().len();
        let _ = world.run(&["update", "--yes"]).await.expect(0).silent_about("rolling-update");
        assert!(matches!(world.nodes.inner.tasks()[before..], [(NodeTask::BootstrapData, _)]));
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_template_of_an_earlier_version_is_renewed_under_its_name_and_the_group_is_never_without_one() {
    // The update makes six changes, between two stamps that it can do without.
    for refused in 2..=8 {
        let world = World::of(&scaled(1, 5)).await;
        let group = || world.cloud.edit(|account| account.scaling.groups.values().next().unwrap().clone());
        let launched = || {
            let id = group().template.unwrap();
            world.cloud.edit(|account| account.scaling.templates[&id].1.user_data.clone())
        };
        let before = (template_names(&world), group().members, launched());
        world.cloud.edit(|account| {
            let (template, request) = account.scaling.templates.values_mut().next().unwrap();
            template.tags.remove("kubewright.io/content");
            request.user_data = "earlier programs".into();
        });
        let mut seen = 0;
        world.cloud.fail_with(move |call| {
            seen += usize::from(!call.is_read());
            (!call.is_read() && seen == refused).then(|| Fault::refused("InvalidParameter", "no"))
        });
        let ran = world.run(&["update", "--yes"]).await.silent_about("rolling-update").silent_about("by hand");
        assert_eq!(ran.code == 0, refused == 8, "{ran}");
        assert!(!launched().is_empty());
        world.cloud.clear_faults();
        let _ = world.run(&["update", "--yes"]).await.expect(0).silent_about("by hand");
        assert!((template_names(&world), group().members, launched()) == before, "{refused}");
        let _ = world.settled().await.silent_about("rolling-update");
    }
}

/// Another name would mark every machine of such a group for replacement.
#[tokio::test(start_paused = true)]
async fn the_name_of_a_template_is_that_of_released_versions_whatever_the_group_has() {
    let general = "tags.team = 'a'\nregistries = [{ name = 'docker.io', mirrors = ['https://mirror.example.com'] }]\n\
        files = [{ path = '/etc/motd', content = 'hello' }]\n";
    let own = "spot = true\nruntime = 'cri-o'\nkubelet.maxPods = 50\nlabels.a = 'b'\ntaints = ['a=b:NoSchedule']\n\
        volume = { iops = 4000, kms_key = 'alias/aws/ebs' }\n";
    let keyed = edit(&scaled(0, 5), "[ssh]", &format!("[ssh]\nauthorized_keys = ['{OTHER_KEY}']"));
    let mut names = template_names(&World::of(&scaled(0, 5)).await);
    names.extend(template_names(&World::of(&format!("{general}{keyed}{own}")).await));
    assert_eq!(names, ["b9c3a142ff-8d1518", "37357e2599-c5ef79"].map(|digests| format!("{NAME}/nodes/1.34.2-{digests}")));
}
