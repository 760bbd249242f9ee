//! IAM roles of pods, and their issuer.

use kubewright::change::{Change, Iam};
use kubewright::task::NodeTask;

use crate::beside::with_pod_roles;
use crate::world::{LARGE, NAME, SMALL, World, edit};

const PROVIDER: &str = "arn:aws:iam::123456789012:oidc-provider/issuers.s3.us-east-1.amazonaws.com/demo";

#[tokio::test(start_paused = true)]
async fn a_role_trusts_one_service_account_and_goes_with_its_entry() {
    let world = World::new();
    let before = world.cloud.snapshot();
    world.create(&with_pod_roles(SMALL, &["one", "two"])).await;
    let _ = world.settled().await;
    let trusts = || world.cloud.edit(|account| Vec::from_iter(account.roles.values().map(|role| role.trust.to_string())));
    assert!(
        trusts()[0].contains(":sub\":\"system:serviceaccount:shop:one\"") && trusts()[0].contains(PROVIDER),
        "{:?}",
        trusts()
    );
    let spec = world.spec(&with_pod_roles(SMALL, &["two"]));
    let _ = world.run(&["update", "-f", &spec, "--yes"]).await.expect(0).says(&["pod role shop/one", "iam.pod_roles"]);
    assert!(matches!(&trusts()[..], [left] if left.contains("shop:two")));

    for key in ["issuers/demo/openid/v1/jwks", "issuers/demo/.well-known/openid-configuration"] {
        let text = world.cloud.edit(|account| account.public_objects.remove(key)).unwrap();
        let _ = world.run(&["update", "--yes"]).await.expect(0).says(&["its documents are missing"]);
        assert_eq!(world.cloud.edit(|account| account.public_objects[key].clone()), text);
    }
    for other in [SMALL.to_owned(), edit(&with_pod_roles(SMALL, &[]), "issuers/demo", "issuers/other")] {
        let _ = world.run(&["update", "-f", &world.spec(&other), "--yes"]).await.expect(5).says(&["\"s3://issuers/demo/\""]);
    }
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
    assert_eq!(world.cloud.snapshot(), before);
}

#[tokio::test(start_paused = true)]
async fn every_api_server_accepts_a_new_issuer_before_one_signs_with_it() {
    let world = World::of(LARGE).await;
    let _ = world.run(&["update", "-f", &world.spec(&with_pod_roles(LARGE, &["one"])), "--yes"]).await.expect(0);
    let tasks: Vec<NodeTask> =
        world.nodes.inner.tasks().into_iter().map(|(task, _)| task).filter(|task| task.configures()).collect();
    assert_eq!(tasks, [[NodeTask::AcceptIssuer; 3], [NodeTask::Configure; 3]].concat());
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn the_issuer_of_another_cluster_is_not_written_over() {
    let world = World::new();
    let edit = Iam::CreateProvider { url: String::new(), tags: Default::default() };
    world.cloud.plant(&Change::Iam { name: PROVIDER.into(), edit }).unwrap();
    let spec = world.spec(&with_pod_roles(SMALL, &["one"]));
    let _ = world
        .run(&["create", "cluster", "-f", &spec, "--yes"])
        .await
        .expect(5)
        .says(&["is not this cluster's", "a prefix of its own"]);
    assert!(world.cloud.edit(|account| account.public_objects.is_empty()));
}
