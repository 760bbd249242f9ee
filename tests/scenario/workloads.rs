//! Features, add-ons, the roles that they need, and what they leave behind.

use std::time::Duration;

use kubewright::change::{Change, Iam};
use kubewright::cloud::calls::{CALLS, Grant};
use kubewright::cloud::fake::Fault;
use kubewright::cluster::Role;
use kubewright::desired::roles;
use kubewright::task::NodeTask;
use serde_json::json;

use crate::support::beside::*;
use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";
const DELETE: [&str; 4] = ["delete", "cluster", NAME, "--yes"];

async fn update(world: &World, spec: &str) -> Ran {
    world.run(&["update", "-f", &world.spec(spec), "--yes"]).await
}

fn applied(world: &World) -> usize {
    world.nodes.inner.tasks().iter().filter(|(task, _)| task.applies_addons()).count()
}

#[tokio::test(start_paused = true)]
async fn features_that_are_not_used_cost_no_call_and_those_that_are_cost_the_same_for_any_number_of_nodes() {
    let world = World::of(SMALL).await;
    let _ = world.run(&["status"]).await.expect(0);
    let _ = world.run(&DELETE).await.expect(0);
    for call in CALLS.iter().filter(|call| matches!(call.grant, Grant::Apart(_))) {
        assert!(world.cloud.log().iter().all(|made| made.action != call.name()), "{}", call.name());
    }
    let mut counts = vec![];
    for count in [3, 30] {
        let example = include_str!("../../clusters/workloads.toml");
        let world = World::of(&edit(example, "\"node\"\ncount = 3", &format!("\"node\"\ncount = {count}"))).await;
        world.cloud.reset_log();
        let _ = world.settled().await;
        counts.push(reads(&world.cloud.log()));
        assert_eq!(world.shape()["iam-role"], 1, "workers need none");
    }
    assert_eq!(counts[0], counts[1]);
}

#[tokio::test(start_paused = true)]
async fn a_live_cluster_gets_features_without_new_machines_and_loses_the_permissions_with_them() {
    let world = World::of(SMALL).await;
    let _ = update(&world, &everything())
        .await
        .expect(0)
        .says(&["+ IAM role control-plane", "+ features.volumes"])
        .silent_about("behind");
    assert!(world.cloud.edit(|account| account.instances.values().all(|one| one.seen.profile.is_some())));
    let _ = world.settled().await;
    let may = |world: &World| {
        world.cloud.edit(|account| account.roles.values().map(|role| role.inline.len() + role.managed.len()).sum::<usize>())
    };
    world.nodes.inner.fail_at(NodeTask::Addons, PLANE, "add-ons", "features.volumes is still in use");
    assert_ne!(update(&world, SMALL).await.code, 0);
    assert_eq!(may(&world), 3, "controllers that stay keep their permissions");
    let _ = update(&world, SMALL).await.expect(0).says(&["- features.volumes"]);
    assert_eq!((may(&world), world.shape()["iam-role"]), (0, 2));
    let _ = update(&world, &SMALL.replace("t3.large", "m5.large")).await.expect(0);
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["- IAM role node"]);
    assert_eq!(world.shape()["iam-role"], 1);
}

#[tokio::test(start_paused = true)]
async fn the_profile_of_a_group_wins() {
    let world = World::of(&everything().replace("count = 1", "count = 1\ninstance_profile = \"mine\"")).await;
    assert!(world.cloud.log().iter().all(|call| !call.action.starts_with("iam:")));
    assert!(world.cloud.edit(|account| account.instances.values().all(|one| one.seen.profile.as_deref() == Some("mine"))));
}

#[tokio::test(start_paused = true)]
async fn roles_that_were_changed_by_hand_are_set_back_but_for_policies_of_others() {
    let world = World::of(&everything()).await;
    let (before, name) = (world.cloud.snapshot(), roles::name(NAME, "us-east-1", Role::ControlPlane));
    let by_hand = |edit| world.cloud.plant(&Change::Iam { name: name.clone(), edit }).unwrap();
    let driver = world.cloud.edit(|account| account.roles[&name].managed[0].clone());
    for edit in [
        Iam::SetTrust(json!({"Principal": "*"})),
        Iam::PutPolicy(json!({"Statement": [{"Action": "*"}]})),
        Iam::DeletePolicy(roles::POLICY.into()),
        Iam::Detach(driver),
        Iam::RemoveRole(name.clone()),
        Iam::UntagRole(vec!["kubewright.io/cluster-uid".into()]),
        Iam::TagProfile(tagged("team", "red")),
    ] {
        by_hand(edit);
        let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["changed by hand"]);
        assert_eq!(world.cloud.snapshot(), before);
    }
    by_hand(Iam::Attach(SSM.into()));
    let _ = world.settled().await.says(&["left alone", "aws iam detach-role-policy"]);
    by_hand(Iam::RemoveRole(name.clone()));
    by_hand(Iam::DeleteProfile);
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["deleted by hand", "has another instance profile"]);
    let _ = world.run(&DELETE).await.expect(0);
    assert_eq!(world.shape(), World::new().shape());
}

#[tokio::test(start_paused = true)]
async fn add_ons_follow_their_files_and_one_that_failed_is_removed_when_the_spec_is_set_back() {
    let world = World::of(SMALL).await;
    let file = world.home.path().join("clusters/own.yaml");
    let spec = with("addons = [{ name = \"own\", file = \"own.yaml\" }]");
    let object = |kind: &str, data: &str| format!("{{apiVersion: v1, kind: {kind}, metadata: {{name: a}}, data: {{a: {data}}}}}");
    for (text, says) in [
        ("", "no Kubernetes object"),
        ("a: [", "not YAML"),
        ("a: b", "lacks `apiVersion`"),
        (&object("Secret", "b"), "a Secret with data"),
    ] {
        write(&file, text.as_bytes());
        assert_ne!(update(&world, &spec).await.says(&[says]).code, 0);
    }
    for (data, says) in [("b", "+ own"), ("c", "~ own"), ("c", "No changes")] {
        write(&file, object("ConfigMap", data).as_bytes());
        let _ = update(&world, &spec).await.expect(0).says(&[says]);
    }
    let _ = world.run(&["update", "--all-addons", "--yes"]).await.expect(0).says(&["~ own"]);
    let _ = update(&world, SMALL).await.expect(0).says(&["- own"]);
    assert_eq!(applied(&world), 4);
    world.nodes.inner.fail_at(NodeTask::Addons, PLANE, "add-ons", "refused");
    assert_ne!(update(&world, &spec).await.code, 0);
    let _ = update(&world, SMALL).await.expect(0).says(&["- own"]);
}

#[tokio::test(start_paused = true)]
async fn upgrades_and_restores_bring_add_ons_along_and_a_saved_plan_makes_them() {
    let world = World::new();
    let (spec, plan) = (world.spec(&everything()), world.home.path().join("plan.json").display().to_string());
    let _ = world.run(&["create", "-f", &spec, "--plan-out", &plan]).await.expect(0);
    let _ = world.run(&["create", "--plan", &plan, "--yes"]).await.expect(0);
    let _ = world.run(&["upgrade", "--to", "1.35.4", "--yes"]).await.expect(0);
    let _ = world.run(&["etcd", "restore", "latest", "--yes"]).await.expect(0);
    assert_eq!(applied(&world), 3);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_schedule_needs_a_bucket_and_status_tells_when_it_is_not_kept() {
    let world = World::on_disk();
    let _ = world.run(&["create", "-f", &world.spec(&everything())]).await.expect(5).says(&["needs the state in a bucket"]);
    let world = World::of(&everything()).await;
    for wait in [3600, 3 * 3600] {
        let _ = world.run(&["status"]).await.expect(0).silent_about("overdue");
        tokio::time::sleep(Duration::from_secs(wait)).await;
        let _ = world.run(&["status"]).await.expect(0).says(&["overdue"]);
        let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn volumes_are_listed_and_kept_and_go_on_their_flag_but_never_those_of_an_earlier_cluster() {
    let world = World::of(&everything()).await;
    claim(&world, "first", &world.state().uid);
    balancers(&world, "web", None);
    let _ = world.settled().await.silent_about("by hand");
    let _ = world
        .run(&DELETE[..3])
        .await
        .expect(0)
        .says(&["of shop/web", "20 GiB of PVC shop/first", "--volumes"])
        .silent_about("in the way");
    let _ = world.run(&DELETE).await.expect(0).says(&["0 remain", "aws ec2 delete-volume --volume-id vol-first"]);
    let kept = world.cloud.snapshot();
    assert_eq!(Vec::from_iter(world.shape().into_keys()), ["hosted-zone", "record", "volume", "volume-snapshot"]);
    world.create(&everything()).await;
    claim(&world, "second", &world.state().uid);
    let _ =
        world.run(&[&DELETE[..], &["--volumes"]].concat()).await.expect(0).says(&["its data is lost"]).silent_about("vol-first");
    assert_eq!(world.cloud.snapshot(), kept);
}

#[tokio::test(start_paused = true)]
async fn a_balancer_that_is_made_while_the_delete_begins_goes_too() {
    let world = World::of(&everything()).await;
    let resume = std::sync::Arc::new(tokio::sync::Notify::new());
    let held = resume.clone();
    let cloud =
        world.cloud.through(move |action, _| action.ends_with("ChangeResourceRecordSets").then(|| Fault::Pause(held.clone())));
    let world = World { cloud, ..world };
    let late = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        balancers(&world, "late", None);
        resume.notify_one();
    };
    let (ran, ()) = tokio::join!(world.run(&DELETE), late);
    assert!(!ran.expect(0).out.contains("of shop/late"), "the plan has not seen it");
    assert_eq!(world.shape(), World::new().shape());
}
