//! The spec that we recommend.

use crate::support::world::{World, name_of};

#[tokio::test(start_paused = true)]
async fn it_settles_without_a_warning_and_leaves_nothing_behind() {
    let (world, text) = (World::new(), std::fs::read_to_string("clusters/production.toml").unwrap());
    let (before, spec) = (world.cloud.snapshot(), world.spec(&text));
    let _ = world.run(&["export", "iam-policy", "-f", &spec, "-o", "json"]).await.expect(0).says(&["sts:GetWebIdentityToken"]);
    let addons = ["+ login.bindings", "+ features.load_balancer_controller", "+ features.external_dns"];
    let _ = world.run(&["create", "cluster", "-f", &spec, "--yes"]).await.expect(0).says(&addons);
    let _ = world.run(&["update", "--detailed-exitcode"]).await.expect(0).silent_about("warning");
    let _ = world.run(&["export", "kubeconfig", "--login", "iam"]).await.expect(0);

    let delete = ["delete", "cluster", name_of(&text), "--yes"];
    assert_ne!(world.run(&delete).await.says(&["prevent_destroy"]).code, 0);
    let _ = world.run(&["update", "--unset", "prevent_destroy", "--yes"]).await.expect(0);
    let _ = world.run(&delete).await.expect(0).says(&["0 remain"]);
    assert_eq!(world.cloud.snapshot(), before);
}
