//! Login for people. `tests/steps_lab/login.sh` tries the same files on a real API server.

use kubewright::task::NodeTask;
use serde_json::{Value, json};

use crate::scenario::desk::Desk;
use crate::support::beside::scaled;
use crate::support::racks::rack;
use crate::support::world::{LARGE, NAME, SMALL, World, changes, edit};

const ALICE: &str = "login.iam = [{ arn = 'arn:aws:iam::123456789012:user/alice', groups = ['developers'] }]\n";
const PROVIDER: &str = "login.oidc = [{ issuer = 'https://id.example.com', client_id = 'kubernetes' }]\n";
const FLAGS: &str = "api_server.extra_args = { oidc-issuer-url = 'https://id.example.com', oidc-client-id = 'kubernetes' }\n";

/// Returns the tasks that the update has run.
async fn update(world: &World, text: &str, says: &[&str]) -> Vec<NodeTask> {
    let before = world.nodes.inner.tasks().len();
    let _ = world.run(&["update", "-f", &world.spec(text), "--yes"]).await.expect(0).says(says);
    let _ = world.settled().await;
    world.nodes.inner.tasks().into_iter().skip(before).map(|(task, _)| task).collect()
}

#[tokio::test(start_paused = true)]
async fn only_adding_or_removing_the_whole_table_restarts_api_servers() {
    let world = World::of(LARGE).await;
    let added =
        update(&world, &format!("{ALICE}{LARGE}"), &["restarts kube-apiserver", "+ arn:aws:iam::123456789012:user/alice"]).await;
    assert_eq!((added.len(), added[0], added[5]), (6, NodeTask::Configure, NodeTask::Login));
    assert_eq!(
        update(&world, &format!("login = {{}}\n{LARGE}"), &["- arn:aws:iam::123456789012:user/alice"]).await,
        [NodeTask::Login; 3]
    );
    assert_eq!(update(&world, &format!("{PROVIDER}{LARGE}"), &[]).await, [NodeTask::Login; 3]);
    assert_eq!(update(&world, LARGE, &[]).await, [[NodeTask::Login; 3], [NodeTask::Configure; 3]].concat());
}

#[tokio::test(start_paused = true)]
async fn logins_come_and_go_beside_an_auto_scaling_group_without_a_restart() {
    let world = World::of(&scaled(1, 2)).await;
    assert_eq!(update(&world, &format!("{ALICE}{PROVIDER}{}", scaled(1, 2)), &[]).await, [NodeTask::Login]);
    assert_eq!(update(&world, &scaled(1, 2), &[]).await, [NodeTask::Login]);
}

#[tokio::test(start_paused = true)]
async fn a_user_is_denied_on_hosts() {
    let text = rack(PROVIDER, &[], &[1], &[]);
    let world = World::of(&text).await;
    let denied = edit(&text, "client_id", "denied_users = ['bob'], client_id");
    assert_eq!(update(&world, &denied, &["user bob: denied"]).await, [NodeTask::Login]);
}

#[tokio::test(start_paused = true)]
async fn a_login_that_a_failed_update_may_have_written_is_taken_back() {
    for (failing, more) in [(NodeTask::Login, ""), (NodeTask::Configure, "api_server.extra_args.v = '4'\n")] {
        let text = format!("{PROVIDER}{SMALL}");
        let world = World::of(&text).await;
        world.nodes.inner.fail_at(failing, "control-plane-us-east-1a-1", "login", "it failed");
        let _ = world.run(&["update", "-f", &world.spec(&format!("{more}{ALICE}{text}")), "--yes"]).await.expect(7);
        assert_eq!(update(&world, &text, &[]).await.last(), Some(&NodeTask::Login));
    }
}

#[tokio::test(start_paused = true)]
async fn logins_that_cannot_work_are_refused_before_any_change() {
    let with_ca = edit(FLAGS, " }", ", oidc-ca-file = '/etc/ssl/own.pem' }");
    for (text, says) in [
        (format!("{ALICE}{SMALL}"), "aws iam enable-outbound-web-identity-federation"),
        (edit(ALICE, "123456789012", "111122223333") + SMALL, "not in the cluster's account"),
        (format!("{PROVIDER}{FLAGS}{SMALL}"), "https://id.example.com twice"),
        (with_ca + &scaled(1, 2), "put that file into api_server.files"),
        (PROVIDER.to_owned() + &edit(SMALL, "1.34.2", "1.29.4"), "1.30 or newer"),
    ] {
        let world = World::new();
        world.cloud.edit(|account| account.scaling.has_no_issuer = says.starts_with("aws iam"));
        let ran = world.run(&["create", "cluster", "-f", &world.spec(&text), "--yes"]).await.says(&[says]);
        assert!(ran.code != 0 && changes(&world.cloud.log()).is_empty(), "{says}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_oidc_flags_move_into_the_file_only_where_there_is_one() {
    for (text, has_file) in [(SMALL.to_owned(), false), (scaled(1, 2), true)] {
        let cluster = World::of(&format!("{FLAGS}{text}")).await.state().model;
        let machine = crate::support::fleet::machine("a", "control-plane", "i-1", "10.20.0.4");
        let files = kubewright::recipe::render(&cluster, &[machine], None).unwrap();
        let init = String::from_utf8_lossy(&files["a/etc/kubernetes/kubewright/init.yaml"]);
        assert_eq!((init.contains("authentication-config"), init.contains("oidc-")), (has_file, !has_file));
        let file = files.iter().find(|(path, _)| path.contains("/authentication-"));
        assert_eq!(file.is_some_and(|(_, text)| String::from_utf8_lossy(text).contains("\"https://id.example.com#\"")), has_file);
    }
}

#[tokio::test(start_paused = true)]
async fn a_kubeconfig_for_people_has_no_secret_and_needs_no_state() {
    let desk = Desk::new();
    desk.world.create(&format!("{ALICE}{PROVIDER}{SMALL}")).await;
    for method in ["iam", "oidc", "iam", "oidc"] {
        let _ = desk.run(&format!("export kubeconfig --login {method}")).await.expect(0).silent_about("is kept as");
    }
    let _ =
        desk.run("export kubeconfig --login oidc --issuer https://other").await.says(&["one of these: https://id.example.com"]);
    let text = desk.file(".kube/config").unwrap();
    assert!(!text.contains("client-key") && !text.contains("--state"), "{text}");
    let config: Value = serde_saphyr::from_str(&text).unwrap();
    assert_eq!(config["users"][1]["user"]["exec"]["args"][1], "--oidc-issuer-url=https://id.example.com");

    let args: Vec<String> = serde_json::from_value(config["users"][0]["user"]["exec"]["args"].clone()).unwrap();
    let colleague = Desk::new();
    let answer: Value = serde_json::from_str(&colleague.run(&args.join(" ")).await.expect(0).out).unwrap();
    assert_eq!(answer["status"]["token"], json!(format!("us-east-1 kubewright:login:{NAME}")));
}

#[tokio::test(start_paused = true)]
async fn a_colleague_edits_the_cluster_without_the_file_of_the_ca() {
    let world = World::of(SMALL).await;
    let spec = world.spec(&format!("{}{SMALL}", PROVIDER.replace("client_id", "ca = 'id.crt', client_id")));
    let ca = std::path::Path::new(&spec).with_file_name("id.crt");
    std::fs::write(&ca, include_str!("../spec/ca.crt")).unwrap();
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0);
    let login = world.state().model.login;
    std::fs::remove_file(ca).unwrap();
    let _ = world.run(&["update", "--set", "kubelet.maxPods=60", "--yes"]).await.expect(0);
    assert_eq!(world.state().model.login, login);
}
