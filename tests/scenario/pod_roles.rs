//! IAM roles of pods, and their issuer.

use kubewright::cloud::fake::Fault;
use kubewright::observed::OidcProvider;
use kubewright::task::NodeTask;

use crate::support::beside::with_pod_roles;
use crate::support::world::{LARGE, NAME, SMALL, World, edit};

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
    let theirs = OidcProvider { id: PROVIDER.into(), ..OidcProvider::default() };
    world.cloud.edit(|account| account.providers.insert(PROVIDER.into(), theirs));
    let spec = world.spec(&with_pod_roles(SMALL, &["one"]));
    let _ = world
        .run(&["create", "cluster", "-f", &spec, "--yes"])
        .await
        .expect(5)
        .says(&["is not this cluster's", "a prefix of its own"]);
    assert!(world.cloud.edit(|account| account.public_objects.is_empty()));
}

fn refuse(world: &World, action: &'static str, code: &'static str, times: usize) {
    let mut calls = 0;
    world.cloud.fail_with(move |call| {
        calls += usize::from(call.action == action);
        (call.action == action && calls <= times).then(|| Fault::refused(code, "no"))
    });
}

#[tokio::test(start_paused = true)]
async fn the_provider_follows_its_documents_and_waits_until_iam_reaches_them() {
    let world = World::new();
    refuse(&world, "iam:CreateOpenIDConnectProvider", "OpenIdIdpCommunicationError", 5);
    world.create(&with_pod_roles(SMALL, &["one"])).await;
    let text = world.cloud.edit(|account| account.public_objects["issuers/demo/.well-known/openid-configuration"].clone());
    assert!(text.contains(r#""claims_supported":["aud","iat","iss","sub"]"#), "{text}");
}

#[tokio::test(start_paused = true)]
async fn documents_without_a_provider_are_reported_and_go_with_the_cluster_or_the_issuer() {
    for (is_private, deletes) in [(false, false), (false, true), (true, false), (true, true)] {
        let world = World::of(SMALL).await;
        world.cloud.set_options(|options| options.blocks_public_access = is_private);
        refuse(&world, "iam:CreateOpenIDConnectProvider", "OpenIdIdpCommunicationError", usize::MAX);
        let ran = world.run(&["update", "-f", &world.spec(&with_pod_roles(SMALL, &["one"])), "--yes"]).await;
        let _ = ran.says(&["Failed", "1 partly applied"]).silent_about("nothing changed");
        assert!(world.cloud.edit(|account| !account.public_objects.is_empty()));
        if deletes {
            let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
        } else {
            let _ = world.run(&["update", "-f", &world.spec(SMALL), "--yes"]).await.expect(0);
            let _ = world.settled().await;
        }
        assert!(world.cloud.edit(|account| account.public_objects.is_empty()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_bucket_that_took_no_document_holds_no_delete_up() {
    let world = World::of(SMALL).await;
    world
        .cloud
        .fail_with(|call| (call.action.starts_with("s3:") && !call.is_read()).then(|| Fault::refused("AccessDenied", "no")));
    let ran = world.run(&["update", "-f", &world.spec(&with_pod_roles(SMALL, &[])), "--yes"]).await;
    let _ = ran.says(&["s3:PutObject", "nothing changed in the account"]);
    let _ = world.run(&["delete", "cluster", NAME, "--yes"]).await.expect(0).says(&["0 remain"]);
}

#[tokio::test(start_paused = true)]
async fn a_copied_spec_is_refused_for_its_issuer() {
    let text = with_pod_roles(SMALL, &[]);
    let world = World::of(&text).await;
    let copy = world.spec(&text.replace(NAME, "staging.k8s.example.com"));
    let _ = world.run(&["create", "-f", &copy]).await.expect(5).says(&["a prefix of its own"]).silent_about("another cluster");
}

#[tokio::test(start_paused = true)]
async fn an_existing_role_takes_the_place_of_the_clusters_own() {
    let world = World::of(&with_pod_roles(SMALL, &["one"])).await;
    let list_roles = || world.cloud.edit(|account| Vec::from_iter(account.roles.keys().cloned()));
    let name = async |role: &str| {
        let entry = format!(
            "\n[[pod_roles]]\nnamespace = 'shop'\nservice_account = 'one'\nrole_arn = 'arn:aws:iam::123456789012:role/{role}'"
        );
        world
            .run(&["update", "-f", &world.spec(&(edit(&with_pod_roles(SMALL, &[]), "pod_roles = []", "") + &entry)), "--yes"])
            .await
    };
    let _ = name(&format!("kubewright/{}", list_roles()[0])).await.expect(5).says(&["a role that this cluster manages"]);
    let _ = name("team/own").await.expect(0).says(&["have to trust", PROVIDER]);
    assert!(list_roles().is_empty());
    let _ = world.settled().await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_bucket_is_refused_before_anything_is_created() {
    let world = World::new();
    world.cloud.edit(|account| account.options.missing_bucket = Some("issuers".into()));
    let (before, spec) = (world.cloud.snapshot(), world.spec(&with_pod_roles(SMALL, &["one"])));
    let _ = world.run(&["create", "cluster", "-f", &spec, "--yes"]).await.expect(5).says(&["issuers, which does not exist"]);
    assert_eq!(world.cloud.snapshot(), before);
}
