//! A company's rules: a path for roles, ids in place of CIDRs, and no public bucket.

use crate::support::beside::their_network;
use crate::support::world::{SMALL, World};

#[tokio::test(start_paused = true)]
async fn the_example_settles_under_all_rules_and_leaves_nothing_behind() {
    let world = World::new();
    their_network(&world.cloud);
    world.cloud.set_options(|options| (options.blocks_public_access, options.required_tag) = (true, Some("CostCentre")));
    let before = world.cloud.snapshot();
    world.create(include_str!("../../clusters/restricted.toml")).await;
    let _ = world.enter("update --detailed-exitcode").await.expect(0);
    let policies = world.enter("export iam-policy -o json").await.expect(0).silent_about("role/kubewright/");
    let _ = policies.says(&["role/platform/", "oidc-provider/example-issuers.cdn.example.com/restricted"]);
    for key in ["iam.role_path", "iam.issuer_url"] {
        let _ = world.enter(&format!("update --unset {key}")).await.expect(5).says(&[key, "cannot be changed"]);
    }
    let _ = world.enter("delete cluster restricted.k8s.example.com --yes").await.expect(0);
    assert_eq!(world.cloud.snapshot(), before);
}

#[tokio::test(start_paused = true)]
async fn an_id_under_access_raises_the_format_until_its_rule_is_revoked() {
    let world = World::new();
    their_network(&world.cloud);
    let group = world.cloud.edit(|account| account.security_groups.keys().next().unwrap().clone());
    world.create(&crate::support::beside::own_subnets(SMALL)).await;
    for id in ["pl-0123456789abcdef0", &group] {
        assert_eq!(world.state().compute_format(), 1);
        let added = world.enter(&format!("update --set api.access={id} --yes")).await.expect(0);
        let _ = added.says(&["format from 1 to 3", &format!("+ tcp 6443 from {id}")]);
        let _ = world.enter("update --detailed-exitcode").await.expect(0);
        let _ = world.enter("update --set api.access=10.0.0.0/8 --yes").await.expect(0).says(&[&format!("- tcp 6443 from {id}")]);
    }
}
