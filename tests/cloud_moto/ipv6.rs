//! A dual-stack VPC with all that is in it.

use kubewright::change::{Change, Elb, Ipv6, RunInstance};
use kubewright::cloud::aws::{AwsCloud, Connection};
use kubewright::cloud::fake::FakeCloud;
use kubewright::cluster::Scheme;
use kubewright::desired::network::{ALL_IPV6, ipv6_block};
use kubewright::desired::{Peer, Protocol, Rule};
use kubewright::observed::Image;

use crate::cloud_moto::life::{KEY, request};
use crate::cloud_moto::script::{Script, known};
use crate::cloud_moto::{endpoint, image, sdk_with};
use crate::support::control;

async fn life(script: &mut Script<'_>, image: &Image) {
    let (tags, scope) = (script.owned(), script.scope());
    let create = Change::CreateVpc { cidr: "10.86.0.0/16".parse().unwrap(), ipv6: true, tags: tags.clone() };
    let vpc = known(&script.make("a VPC", create).await);
    let range = script.cloud.vpcs(&scope).await.unwrap()[0].ipv6.unwrap();
    let block = ipv6_block(range, 1).unwrap().to_string();
    let create = Change::Ipv6 { edit: Ipv6::CreateGateway { vpc: vpc.clone(), token: script.uid.clone(), tags: tags.clone() } };
    let gateway = known(&script.make("a gateway", create.clone()).await);
    script.change("the same token", create).await;
    script.list("gateways", script.cloud.egress_only_gateways(&scope).await);
    script.change("refused: delete its VPC", Change::DeleteVpc { vpc: vpc.clone() }).await;

    let subnet = |n: u8, block: Option<&str>| Change::CreateSubnet {
        vpc: vpc.clone(),
        cidr: format!("10.86.{n}.0/24").parse().unwrap(),
        ipv6: block.map(known),
        zone: "us-east-1a".into(),
        tags: tags.clone(),
    };
    let (dual, plain) =
        (script.make("a subnet", subnet(0, Some(&block))).await, script.make("one of IPv4", subnet(1, None)).await);
    script.change("refused: the same block", subnet(2, Some(&block))).await;
    script.change("refused: a block outside", subnet(3, Some("fd00::/64"))).await;

    let create = Change::CreateRouteTable { vpc: vpc.clone(), token: script.uid.clone(), tags: tags.clone() };
    let table = known(&script.make("a table", create).await);
    let internet = known(&script.make("an internet gateway", Change::CreateInternetGateway { tags: tags.clone() }).await);
    script.change("attach it", Change::AttachInternetGateway { gateway: internet.clone(), vpc: vpc.clone() }).await;
    let create = Change::CreateSecurityGroup { vpc, name: "a".into(), description: "a".into(), tags: tags.clone() };
    let group = script.make("a group", create).await;
    let rule = |egress, protocol, ports| Rule { egress, protocol, ports, peer: Peer::Cidr(ALL_IPV6), description: String::new() };
    let inbound = vec![rule(false, Protocol::Tcp, Some((22, 22))), rule(false, Protocol::Icmpv6, None)];
    let route = Change::CreateRoute { table: table.clone(), destination: ALL_IPV6, target: internet, nat: false };
    let delete = Change::Ipv6 { edit: Ipv6::DeleteGateway(gateway.clone()) };
    for change in [
        route.clone(),
        Change::ReplaceRoute { table, destination: ALL_IPV6, target: gateway, nat: false },
        Change::AuthorizeRules { group: known(&group), egress: false, rules: inbound.clone(), groups: [].into() },
        Change::RevokeRules { group: known(&group), egress: false, rules: inbound, groups: [].into() },
        Change::RevokeRules {
            group: known(&group),
            egress: true,
            rules: vec![rule(true, Protocol::All, None)],
            groups: [].into(),
        },
        delete.clone(),
    ] {
        script.change(change.action(), change.clone()).await;
        script.inside(change.action(), &scope).await;
    }
    script.change("refused: the route again", route).await;
    script.change("refused: the delete again", delete).await;

    script.make("a key", Change::ImportKeyPair { name: "a".into(), public_key: KEY.into(), tags: tags.clone() }).await;
    let mut balancer = None;
    for (step, subnet) in [("refused: without a block", &plain), ("with a block", &dual)] {
        let request = Box::new(RunInstance { ipv6_address: true, ..request((subnet, &group, "a"), image, tags.clone()) });
        script.change(step, Change::RunInstance { token: subnet.clone(), request }).await;
        script.change(step, Change::Ipv6 { edit: Ipv6::AssignAddresses(known(subnet)) }).await;
        let edit = Elb::CreateBalancer {
            name: "a".into(),
            scheme: Scheme::Internal,
            dual_stack: true,
            subnets: vec![known(subnet)],
            security_group: known(&group),
            tags: tags.clone(),
        };
        balancer = script.change(step, Change::Elb { edit }).await.id;
    }
    // As Karpenter does, this one asks for no address.
    let request = Box::new(request((&dual, &group, "a"), image, tags));
    script.cloud.change(&Change::RunInstance { token: group, request }).await.unwrap();
    script.show("subnets", script.cloud.subnets(&scope).await, |one| format!("{} {:?} {}", one.id, one.ipv6, one.assigns_ipv6));
    for dual_stack in [false, true] {
        assert_ne!(script.cloud.load_balancer("a").await.unwrap().unwrap().dual_stack, dual_stack);
        let edit = Elb::SetDualStack { balancer: known(balancer.as_ref().unwrap()), dual_stack };
        script.change("another type", Change::Elb { edit }).await;
    }
    for (_, said) in &mut script.outcomes {
        let plain = said.replace(&range.to_string(), "<range>").replace(&block, "<block>");
        *said = Vec::from_iter(std::collections::BTreeSet::from_iter(plain.lines())).join("\n");
    }
}

/// In an account of its own, whose instances have no machines.
#[tokio::test]
async fn a_dual_stack_network_is_seen_alike() {
    let Some(endpoint) = endpoint() else { return };
    let keys = control::ask("POST", &format!("/account/66{:010}", std::process::id()), &serde_json::Value::Null);
    let sdk = sdk_with(endpoint, keys["access_key_id"].as_str().unwrap(), keys["secret_access_key"].as_str().unwrap()).await;
    let ec2 = aws_sdk_ec2::Client::new(&sdk);
    let (aws, fake) = (AwsCloud::new(&Connection { sdk, region: "us-east-1".to_owned() }), FakeCloud::default());
    let uid = uuid::Uuid::new_v4().simple().to_string();
    let (mut real, mut imagined) = (Script::new(&aws, &uid), Script::new(&fake, &uid));
    life(&mut real, &image(&aws).await).await;
    life(&mut imagined, &fake.edit(|world| world.catalogue.images[0].clone())).await;
    for (real, imagined) in real.outcomes.iter().zip(&imagined.outcomes) {
        assert_eq!(real, imagined);
        assert!(!real.0.starts_with("refused") || !real.1.starts_with("id:"), "{real:?}");
    }
    let listed = ec2.describe_instances().send().await.unwrap();
    let instances = listed.reservations().iter().flat_map(|one| one.instances());
    assert_eq!(Vec::from_iter(instances.map(|one| one.network_interfaces()[0].ipv6_addresses().len())), [1, 1]);
}
