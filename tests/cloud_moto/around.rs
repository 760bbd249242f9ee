//! What is tied to a VPC and is not the cluster's: private hosted zones, and what others put into it.

use aws_sdk_ec2::types::VpcEndpointType;
use aws_sdk_route53::types::{HostedZoneConfig, Vpc, VpcRegion};
use kubewright::change::Change;
use kubewright::cloud::aws::{AwsCloud, Connection};
use kubewright::cloud::fake::FakeCloud;
use kubewright::observed::{Guest, GuestKind, HostedZone};

use crate::cloud_moto::script::{Script, known};
use crate::cloud_moto::{endpoint, sdk};

/// The private zone serves one VPC, which is somebody else's.
async fn zones(script: &mut Script<'_>, public: &str, (private, name): (&str, &str), vpc: &str) {
    let elsewhere = script.cloud.hosted_zones(private).await.unwrap().remove(0).vpcs.unwrap().remove(0);
    let tie = |zone: &str| Change::AssociateZone { zone: zone.to_owned(), vpc: known(vpc) };
    let untie = |vpc: &str| Change::DisassociateZone { zone: private.to_owned(), vpc: known(vpc) };
    let seen = |zone: &HostedZone| format!("{} {} {:?}", zone.name, zone.private, zone.vpcs);
    script.change("associate a public zone", tie(public)).await;
    script.change("associate a private zone", tie(private)).await;
    for (step, zone) in [("a zone by its name", name), ("a zone by its id", private), ("no zone of that id", "Z0123456789")] {
        let found = script.cloud.hosted_zones(zone).await;
        script.show(step, found, seen);
    }
    script.change("disassociate it", untie(vpc)).await;
    script.change("disassociate the last", untie(&elsewhere)).await;
    let found = script.cloud.hosted_zones(name).await;
    script.show("the private zone in the end", found, seen);
}

async fn guests(script: &mut Script<'_>, vpc: &str) {
    for kind in GuestKind::ALL {
        let found = script.cloud.guests(kind, vpc).await;
        script.show(&format!("{kind:?} of others"), found, |guest| format!("{:?} {}", guest.kind, guest.name));
    }
}

/// One of each kind, as others would make them; their ids, in the order of [`GuestKind::ALL`].
async fn furnish(ec2: &aws_sdk_ec2::Client, vpc: &str, other: &str) -> [String; 5] {
    let endpoint = ec2.create_vpc_endpoint().vpc_id(vpc).vpc_endpoint_type(VpcEndpointType::Gateway);
    let endpoint = endpoint.service_name("com.amazonaws.us-east-1.s3").send().await.unwrap();
    let peering = ec2.create_vpc_peering_connection().vpc_id(vpc).peer_vpc_id(other).send().await.unwrap();
    let vpn = ec2.create_vpn_gateway().r#type("ipsec.1".into()).send().await.unwrap();
    let vpn = vpn.vpn_gateway().unwrap().vpn_gateway_id().unwrap().to_owned();
    ec2.attach_vpn_gateway().vpn_gateway_id(&vpn).vpc_id(vpc).send().await.unwrap();
    let egress = ec2.create_egress_only_internet_gateway().vpc_id(vpc).send().await.unwrap();
    let acl = ec2.create_network_acl().vpc_id(vpc).send().await.unwrap();
    [
        endpoint.vpc_endpoint().unwrap().vpc_endpoint_id().unwrap().to_owned(),
        peering.vpc_peering_connection().unwrap().vpc_peering_connection_id().unwrap().to_owned(),
        vpn,
        egress.egress_only_internet_gateway().unwrap().egress_only_internet_gateway_id().unwrap().to_owned(),
        acl.network_acl().unwrap().network_acl_id().unwrap().to_owned(),
    ]
}

async fn clear(ec2: &aws_sdk_ec2::Client, vpc: &str, [endpoint, peering, vpn, egress, acl]: &[String; 5]) {
    ec2.delete_vpc_endpoints().vpc_endpoint_ids(endpoint).send().await.unwrap();
    ec2.delete_vpc_peering_connection().vpc_peering_connection_id(peering).send().await.unwrap();
    ec2.detach_vpn_gateway().vpn_gateway_id(vpn).vpc_id(vpc).send().await.unwrap();
    ec2.delete_vpn_gateway().vpn_gateway_id(vpn).send().await.unwrap();
    ec2.delete_egress_only_internet_gateway().egress_only_internet_gateway_id(egress).send().await.unwrap();
    ec2.delete_network_acl().network_acl_id(acl).send().await.unwrap();
}

#[tokio::test]
async fn zones_and_guests_of_a_vpc_are_seen_alike() {
    let Some(endpoint) = endpoint() else { return };
    let sdk = sdk(endpoint).await;
    let uid = uuid::Uuid::new_v4().simple().to_string();
    let name = format!("{uid}.example");
    let (ec2, route53) = (aws_sdk_ec2::Client::new(&sdk), aws_sdk_route53::Client::new(&sdk));
    let made = route53.create_hosted_zone().name(&name).caller_reference(&uid).send().await.unwrap();
    let public = made.hosted_zone().unwrap().id().trim_start_matches("/hostedzone/").to_owned();
    let inside = format!("inside.{name}");
    let theirs = ec2.create_vpc().cidr_block("10.76.0.0/16").send().await.unwrap().vpc.unwrap().vpc_id.unwrap();
    let elsewhere = Vpc::builder().vpc_region(VpcRegion::UsEast1).vpc_id(&theirs).build();
    let config = HostedZoneConfig::builder().private_zone(true).build();
    let made = route53.create_hosted_zone().name(&inside).caller_reference(format!("{uid}-inside"));
    let made = made.vpc(elsewhere).hosted_zone_config(config).send().await.unwrap();
    let private = made.hosted_zone().unwrap().id().trim_start_matches("/hostedzone/").to_owned();

    let aws = AwsCloud::new(&Connection { sdk, region: "us-east-1".to_owned() });
    let mut real = Script::new(&aws, &uid);
    let [vpc, other] = vpcs(&mut real).await;
    zones(&mut real, &public, (&private, &inside), &vpc).await;
    guests(&mut real, &vpc).await;
    let furniture = furnish(&ec2, &vpc, &other).await;
    guests(&mut real, &vpc).await;
    clear(&ec2, &vpc, &furniture).await;
    guests(&mut real, &vpc).await;
    for vpc in [&vpc, &other] {
        real.change("delete a VPC", Change::DeleteVpc { vpc: known(vpc) }).await;
    }
    for zone in [&public, &private] {
        route53.delete_hosted_zone().id(zone).send().await.unwrap();
    }
    ec2.delete_vpc().vpc_id(theirs).send().await.unwrap();

    let fake = FakeCloud::default();
    let (public, private) = (fake.plant_zone(&name, false), fake.plant_zone(&inside, true));
    let mut imagined = Script::new(&fake, &uid);
    let [vpc, other] = vpcs(&mut imagined).await;
    zones(&mut imagined, &public, (&private, &inside), &vpc).await;
    guests(&mut imagined, &vpc).await;
    let names = ["com.amazonaws.us-east-1.s3", &other, "", "", ""];
    let planted = GuestKind::ALL
        .into_iter()
        .zip(names)
        .map(|(kind, name)| (vpc.clone(), Guest { kind, id: format!("{kind:?}"), name: name.to_owned() }));
    fake.edit(|world| world.guests.extend(planted));
    guests(&mut imagined, &vpc).await;
    fake.edit(|world| world.guests.clear());
    guests(&mut imagined, &vpc).await;
    for vpc in [&vpc, &other] {
        imagined.change("delete a VPC", Change::DeleteVpc { vpc: known(vpc) }).await;
    }
    assert_eq!(real.outcomes, imagined.outcomes);
}

async fn vpcs(script: &mut Script<'_>) -> [String; 2] {
    let tags = script.owned();
    let vpc = |cidr: &str| Change::CreateVpc { ipv6: false, cidr: cidr.parse().unwrap(), tags: tags.clone() };
    [script.make("a VPC", vpc("10.77.0.0/16")).await, script.make("another", vpc("10.78.0.0/16")).await]
}
