//! The load balancer of the API, its target group and its alias.

use kubewright::change::{Change, Elb, RecordChange, RecordVerb};
use kubewright::cloud::aws::{AwsCloud, Connection};
use kubewright::cloud::fake::FakeCloud;
use kubewright::cluster::Scheme;
use kubewright::desired::balancer::{HealthCheck, attributes, health_check, name};

use crate::cloud_moto::script::{Script, known};
use crate::cloud_moto::{endpoint, sdk};

async fn edit(script: &mut Script<'_>, step: &str, edit: Elb) -> String {
    script.change(step, Change::Elb { edit }).await.id.unwrap_or_default()
}

/// Both objects, without what each account makes up.
async fn look(script: &mut Script<'_>, step: &str, name: &str) {
    let group = script.cloud.target_group(name).await;
    let id = group.iter().flatten().map(|one| one.id.clone()).collect::<String>();
    script.show(step, group.map(Vec::from_iter), |one| {
        let own: Vec<_> = attributes().keys().map(|key| one.attributes.get(key).cloned()).collect();
        format!("{:?} {own:?} {:?} {:?}", one.check, one.targets, one.tags)
    });
    let balancer = script.cloud.load_balancer(name).await;
    script.show(step, balancer.map(Vec::from_iter), |one| {
        let forms =
            (one.id.contains(":loadbalancer/net/"), one.dns_name.starts_with(&format!("{name}-")), one.dns_zone.starts_with('Z'));
        format!("{forms:?} {} {} {:?} {} {:?}", one.internal, one.subnets.len(), one.security_groups, one.leads_to(&id), one.tags)
    });
}

async fn life(script: &mut Script<'_>, zone: &str) {
    let (cluster, tags) = (format!("n{}.example", script.uid), script.owned());
    let name = name(&cluster);
    let vpc = known(
        &script.make("a VPC", Change::CreateVpc { ipv6: false, cidr: "10.79.0.0/16".parse().unwrap(), tags: tags.clone() }).await,
    );
    let (mut subnets, mut firewalls) = (vec![], vec![]);
    for (n, letter) in "abc".chars().enumerate() {
        let (cidr, zone, own) = (format!("10.79.{n}.0/24").parse().unwrap(), format!("us-east-1{letter}"), letter.to_string());
        subnets.push(known(
            &script.make("a subnet", Change::CreateSubnet { ipv6: None, vpc: vpc.clone(), cidr, zone, tags: tags.clone() }).await,
        ));
        let firewall = Change::CreateSecurityGroup { vpc: vpc.clone(), name: own.clone(), description: own, tags: tags.clone() };
        firewalls.push(known(&script.make("a security group", firewall).await));
    }
    look(script, "nothing yet", &name).await;
    let create = |check| Elb::CreateGroup { name: name.clone(), vpc: vpc.clone(), check, tags: tags.clone() };
    let slower = HealthCheck { interval: 10, thresholds: (3, 4), ..health_check(&kubewright::cluster::Cluster::unknown("")) };
    let group = known(&edit(script, "a target group", create(health_check(&kubewright::cluster::Cluster::unknown("")))).await);
    edit(script, "another of that name", create(slower.clone())).await;
    edit(script, "attributes", Elb::SetAttributes { group: group.clone(), attributes: attributes() }).await;
    let create = |scheme| Elb::CreateBalancer {
        dual_stack: false,
        name: name.clone(),
        scheme,
        subnets: subnets[..2].to_vec(),
        security_group: firewalls[0].clone(),
        tags: tags.clone(),
    };
    let balancer = known(&edit(script, "a balancer", create(Scheme::Internal)).await);
    edit(script, "another of that name", create(Scheme::Public)).await;
    edit(script, "a listener", Elb::CreateListener { balancer: balancer.clone(), group: group.clone() }).await;
    look(script, "as they were made", &name).await;

    let seen = script.cloud.load_balancer(&name).await.unwrap().unwrap();
    let plain = RecordChange::addresses(&format!("api.{cluster}"), vec![known("192.0.2.1")]);
    let alias =
        RecordChange { ttl: 0, values: vec![known(&seen.dns_name)], alias_zone: Some(known(&seen.dns_zone)), ..plain.clone() };
    for record in [plain.clone(), alias.clone(), plain, alias.clone(), RecordChange { verb: RecordVerb::Delete, ..alias }] {
        script.change("a record", Change::ChangeRecords { zone: zone.into(), changes: vec![record] }).await;
        let records = script.cloud.records(zone, &format!("api.{cluster}")).await;
        script.show("it is", records, |one| {
            format!("{} {} {}", one.ttl, one.leads_to_balancer_of(&cluster), one.is_foreign_to(&cluster))
        });
    }

    let listener = Elb::DeleteListener(seen.listener.unwrap().id);
    let mut edits = vec![
        Elb::DeleteGroup(group.clone()),
        Elb::Deregister { group: group.clone(), instance: "i-0123456789abcdef0".into() },
        Elb::SetCheck { group: group.clone(), check: slower },
        Elb::SetSubnets { balancer: balancer.clone(), subnets },
        Elb::SetSecurityGroup { balancer: balancer.clone(), security_group: firewalls[1].clone() },
        listener.clone(),
        listener,
    ];
    for resource in [&balancer, &group] {
        edits.push(Elb::Tag { resource: resource.clone(), tags: [("team".into(), "blue".into())].into() });
        edits.push(Elb::Untag { resource: resource.clone(), keys: tags.keys().cloned().collect() });
    }
    for (n, one) in edits.into_iter().chain([Elb::DeleteBalancer(balancer), Elb::DeleteGroup(group)]).enumerate() {
        edit(script, &format!("edit {n}"), one).await;
        look(script, &format!("after edit {n}"), &name).await;
    }
}

#[tokio::test]
async fn a_load_balancer_and_its_alias_are_seen_alike() {
    let Some(endpoint) = endpoint() else { return };
    let sdk = sdk(endpoint).await;
    let uid = uuid::Uuid::new_v4().simple().to_string();
    let zone = format!("n{uid}.example");
    let made = aws_sdk_route53::Client::new(&sdk).create_hosted_zone().name(&zone).caller_reference(&uid).send().await.unwrap();
    let aws = AwsCloud::new(&Connection { sdk, region: "us-east-1".to_owned() });
    let mut real = Script::new(&aws, &uid);
    life(&mut real, made.hosted_zone().unwrap().id().trim_start_matches("/hostedzone/")).await;
    let fake = FakeCloud::default();
    let mut imagined = Script::new(&fake, &uid);
    life(&mut imagined, &fake.plant_zone(&zone, false)).await;
    for (real, imagined) in real.outcomes.iter().zip(&imagined.outcomes) {
        assert_eq!(real, imagined);
    }
}
