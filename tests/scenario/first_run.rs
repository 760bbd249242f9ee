//! A stranger's first create: what its dry run foresees, and what a failure leaves for a report.

use std::io::Read;

use kubewright::cloud::fake::Fault;

use super::desk::Desk;
use crate::support::beside::{everything, their_network, with, with_pod_roles};
use crate::support::world::{PRIVATE, SMALL, World, flat};

#[tokio::test(start_paused = true)]
async fn a_failed_create_names_its_bill_is_reported_and_is_deleted_although_protected() {
    let world = World::new();
    world.cloud.fail_with(|call| (call.action == "ec2:RunInstances").then(|| Fault::refused("InvalidBlockDeviceMapping", "no")));
    let create = format!("create cluster -f {} --set prevent_destroy=true --yes", world.spec(PRIVATE));
    let _ = world.enter(&create).await.expect(1).says(&["Billed until the cluster is deleted: 2 Elastic IPs, 2 NAT gateways."]);
    let _ = world.enter("status").await.says(&["last error", "InvalidBlockDeviceMapping"]);
    let (file, mut packed) = (world.home.path().join("a.tar.zst"), String::new());
    let _ = world.enter(&format!("dump --out {}", file.display())).await;
    zstd::Decoder::new(std::fs::File::open(file).unwrap()).unwrap().read_to_string(&mut packed).unwrap();
    for text in ["InvalidBlockDeviceMapping", env!("CARGO_PKG_VERSION"), "finished create vpc", "\"create vpc\""] {
        assert!(packed.contains(text), "{text}");
    }
    let _ = world.enter("delete cluster demo.k8s.example.com --purge --yes").await.expect(0);
    assert!(world.dump().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_dry_run_warns_if_ssh_access_lacks_this_machine() {
    let desk = Desk::new();
    for (access, warns) in [("192.0.2.0/28", true), ("128.0.0.0/1", false)] {
        let ran = desk.run(&format!("create cluster -f {} --set ssh.access={access}", desk.world.spec(SMALL))).await.expect(0);
        assert_eq!(flat(&ran.out).contains("ssh.access lacks"), warns, "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_proxy_is_a_way_out_of_a_subnet_without_a_default_route() {
    let world = World::new();
    their_network(&world.cloud);
    world.cloud.edit(|account| {
        account.route_tables.values_mut().for_each(|table| table.routes.retain(|route| route.destination != "0.0.0.0/0"))
    });
    let file = world.spec(&with("network = { vpc = 'tag:Name=shared', subnets = ['tag:tier=private'], topology = 'private' }"));
    let create = format!("create cluster -f {file} --set ssh.address=private");
    let _ = world.enter(&create).await.expect(5).says(&["cannot fetch packages"]);
    let _ = world.enter(&format!("{create} --set proxy.url=http://10.50.0.9:3128")).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn other_tools_get_the_names_of_roles_and_a_policy_for_a_second_store() {
    let world = World::of(&with_pod_roles(&everything(), &["one"])).await;
    let listed = world.enter("get resources -o json").await.expect(0).out;
    let roles = world.cloud.edit(|account| Vec::from_iter(account.roles.keys().cloned()));
    assert!(roles.len() == 3 && roles.iter().all(|name| listed.contains(name)), "{roles:?}\n{listed}");
    let _ = World::of(SMALL)
        .await
        .enter("export iam-policy --state s3://one --also-state s3://two")
        .await
        .expect(0)
        .says(&["s3:::one/demo", "s3:::two/demo"]);
}
