//! Auto Scaling groups without a hosted zone, behind a proxy, and with an instance profile of the user's own.

use kubewright::change::TemplateRequest;
use kubewright::task::NodeTask;

use super::scaling::{apply, serving};
use crate::support::beside::{plant_profile, scaled, zoneless};
use crate::support::world::{NAME, SMALL, World};

fn template(world: &World) -> TemplateRequest {
    world.cloud.edit(|account| account.scaling.templates.values().map(|(_, of)| of.clone()).next().unwrap())
}

/// The inline policy of the cluster's role for workers.
fn policy_of_workers(world: &World) -> Option<String> {
    let role = world.cloud.edit(|account| account.roles.values().find(|role| role.name.starts_with("node.")).cloned());
    Some(role?.policy?.to_string())
}

fn count_configurations(world: &World) -> usize {
    world.nodes.inner.tasks().iter().filter(|(task, _)| *task == NodeTask::Configure).count()
}

#[tokio::test(start_paused = true)]
async fn a_cluster_without_a_zone_gains_a_group_takes_every_command_and_gains_a_zone() {
    let world = World::of(&zoneless(SMALL)).await;
    apply(&world, &zoneless(&scaled(1, 5))).await;
    assert!(template(&world).user_data.contains(&format!("control-plane.{NAME}")));
    assert!(policy_of_workers(&world).unwrap().contains("ec2:DescribeInstances"));
    for command in ["rolling-update --all", "scale control-plane --count 3", "scale control-plane --count 1", "stop", "start"] {
        let _ = world.run(&Vec::from_iter(command.split(' ').chain(["--yes"]))).await.expect(0);
    }
    let _ = world.settled().await;
    let old = serving(&world);
    apply(&world, &scaled(1, 5)).await;
    assert_eq!(serving(&world), old);
    assert!(!policy_of_workers(&world).unwrap().contains("ec2:DescribeInstances"));
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    assert_ne!(serving(&world), old);
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn user_data_has_the_proxy_unless_aws_is_reached_directly() {
    let world = World::of(&scaled(1, 5)).await;
    let with = |keys: &str| format!("proxy = {{ url = 'http://gate:3128', {keys} }}\n{}", scaled(1, 5));
    apply(&world, &with("no_proxy = ['sts.us-east-1.amazonaws.com']")).await;
    assert!(template(&world).user_data.contains(r"https_proxy=http://gate:3128\nno_proxy=sts.us-east-1.amazonaws.com\n"));
    assert_eq!(count_configurations(&world), 1);
    apply(&world, &with("no_proxy = ['.amazonaws.com']")).await;
    assert!(!template(&world).user_data.contains("gate:3128"));
    // PATH has a colon, as USER:PASSWORD has.
    let spec = world.spec(&with("credentials_env = 'PATH'"));
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0).says(&[
        "first call sts.us-east-1.amazonaws.com",
        "so the API server calls",
        "- api_server.HTTPS_PROXY",
    ]);
    assert!(!template(&world).user_data.contains("gate:3128"));
}

#[tokio::test(start_paused = true)]
async fn the_api_servers_learn_the_role_of_an_own_profile_and_old_machines_keep_theirs() {
    let world = World::of(&scaled(1, 5)).await;
    plant_profile(&world, "own", Some("first"));
    let spec = world.spec(&(scaled(1, 5) + "instance_profile = 'own'\n"));
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0).says(&["has to allow sts:GetWebIdentityToken"]);
    assert_eq!((template(&world).instance_profile.as_str(), count_configurations(&world)), ("own", 1));
    assert!(policy_of_workers(&world).is_some());
    for command in ["rolling-update", "update"] {
        let _ = world.run(&[command, "--yes"]).await.expect(0).silent_about("has to allow");
    }
    assert_eq!(policy_of_workers(&world), None);

    plant_profile(&world, "own", None);
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["has no role"]);
    plant_profile(&world, "own", Some("second"));
    let _ = world.run(&["update", "--yes"]).await.expect(0);
    assert_eq!((world.state().federation.unwrap().own_roles["own"].as_str(), count_configurations(&world)), ("second", 2));
    let _ = world.settled().await;
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0);
    assert_eq!(world.cloud.edit(|account| account.profiles.len()), 1);
}
