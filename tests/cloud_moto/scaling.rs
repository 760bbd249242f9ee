//! IAM roles, instance profiles, launch templates and Auto Scaling groups. Each change is made twice, as after a lost answer.

use std::time::Duration;

use kubewright::change::{Asg, Change, GroupRequest, Iam, Tags, TemplateRequest};
use kubewright::cloud::aws::{AwsCloud, Connection};
use kubewright::cloud::fake::FakeCloud;
use kubewright::cluster::Scaling;
use kubewright::desired::roles::POLICY;
use kubewright::observed::Image;
use serde_json::json;

use crate::cloud_moto::script::{Script, known};
use crate::cloud_moto::{endpoint, image, sdk};
use crate::support::world::KEY;

const MANAGED: &str = "arn:aws:iam::aws:policy/PowerUserAccess";

fn team() -> Tags {
    [("team".into(), "blue".into())].into()
}

fn describe(edit: &impl std::fmt::Debug) -> String {
    format!("{edit:?}").chars().take_while(char::is_ascii_alphabetic).collect()
}

async fn edit_iam(script: &mut Script<'_>, name: &str, edits: Vec<Iam>) {
    for edit in edits {
        for step in [describe(&edit), describe(&edit) + " again"] {
            script.change(&step, Change::Iam { name: name.into(), edit: edit.clone() }).await;
        }
        let step = format!("after {}", describe(&edit));
        let role = script.cloud.role(name).await.map(Vec::from_iter);
        script.show(&step, role, |one| {
            format!("{:?}", (&one.trust, &one.boundary, &one.inline, &one.policy, &one.managed, &one.tags))
        });
        let profile = script.cloud.profile(name).await.map(Vec::from_iter);
        script.show(&step, profile, |one| format!("{:?} {:?}", one.role, one.tags));
    }
}

async fn edit_group(script: &mut Script<'_>, name: &str, edits: Vec<Asg>) {
    for edit in edits {
        for step in [describe(&edit), describe(&edit) + " again"] {
            let change = Change::Asg { name: name.into(), edit: edit.clone() };
            let mut answer = script.cloud.change(&change).await;
            // EC2 learns of a new instance profile late.
            for _ in 0..60 {
                if !answer.as_ref().is_err_and(|error| error.message.contains("Invalid IAM Instance Profile")) {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(500)).await;
                answer = script.cloud.change(&change).await;
            }
            script.note(&step, answer.map(|changed| format!("id: {}", changed.id.is_some())));
        }
        let groups = script.cloud.scaling_groups(&script.scope()).await;
        script.show(&format!("after {}", describe(&edit)), groups, |one| {
            let mut suspended = one.suspended.clone();
            suspended.sort();
            format!("{:?}", (one.template.is_some(), &one.subnets, &one.scaling, suspended, one.desired, &one.members, &one.tags))
        });
    }
}

async fn life_of_role(script: &mut Script<'_>, image: &Image) {
    let (name, tags) = (format!("nodes.n{}", script.uid), script.owned());
    let document = |statement| json!({"Version": "2012-10-17", "Statement": [statement]});
    let trust =
        |service: &str| document(json!({"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}));
    let creation = vec![
        Iam::TagRole(team()),
        Iam::CreateRole { path: None, trust: trust("eks.amazonaws.com"), boundary: Some(MANAGED.into()), tags: tags.clone() },
        Iam::SetTrust(trust("ec2.amazonaws.com")),
        Iam::SetBoundary("arn:aws:iam::aws:policy/ReadOnlyAccess".into()),
        Iam::PutPolicy(document(json!({"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}))),
        Iam::Attach(MANAGED.into()),
        Iam::TagRole(team()),
        Iam::UntagRole(vec!["team".into()]),
        Iam::AddRole,
        Iam::CreateProfile { tags, path: None },
        Iam::AddRole,
        Iam::TagProfile(team()),
        Iam::UntagProfile(vec!["team".into()]),
    ];
    edit_iam(script, &name, creation).await;
    life_of_group(script, &name, image).await;
    // Each part in turn keeps the role from being deleted.
    for part in [Iam::DeleteProfile, Iam::RemoveRole(name.clone()), Iam::Detach(MANAGED.into()), Iam::DeletePolicy(POLICY.into())]
    {
        edit_iam(script, &name, vec![part, Iam::DeleteRole]).await;
    }
    edit_iam(script, &name, vec![Iam::DeleteProfile]).await;
}

/// Launches stay suspended, because the two accounts launch at different times.
async fn life_of_group(script: &mut Script<'_>, name: &str, image: &Image) {
    let tags = script.owned();
    let vpc = known(
        &script.make("a VPC", Change::CreateVpc { ipv6: false, cidr: "10.81.0.0/16".parse().unwrap(), tags: tags.clone() }).await,
    );
    let cidr = "10.81.0.0/24".parse().unwrap();
    let subnet = Change::CreateSubnet { ipv6: None, vpc: vpc.clone(), cidr, zone: "us-east-1a".into(), tags: tags.clone() };
    let subnets = vec![known(&script.make("a subnet", subnet).await)];
    let firewall = Change::CreateSecurityGroup { vpc, name: "nodes".into(), description: "nodes".into(), tags: tags.clone() };
    script.make("a key", Change::ImportKeyPair { name: name.into(), public_key: KEY.into(), tags: tags.clone() }).await;
    let data = Box::new(TemplateRequest {
        image: image.id.clone(),
        machine_type: "t3.large".into(),
        security_groups: vec![known(&script.make("a security group", firewall).await)],
        public_address: true,
        ipv6_address: false,
        key_name: name.into(),
        user_data: "#cloud-config\n".into(),
        ca: known("none"),
        root_device: image.root_device.clone(),
        volume_gib: 40,
        volume_kind: "gp3".into(),
        volume_tuning: Default::default(),
        instance_profile: name.into(),
        metadata_hop_limit: 1,
        tags: team(),
    });
    let create = Asg::CreateTemplate { data, tags: tags.clone() };
    let template = known(&script.make("a template", Change::Asg { name: name.into(), edit: create.clone() }).await);
    let templates = script.cloud.launch_templates(&script.scope()).await;
    script.show("templates", templates, |one| format!("{} {:?}", one.name, one.tags));
    let request =
        |scaling| GroupRequest { template: template.clone(), subnets: subnets.clone(), scaling, is_without_hooks: false };
    let on_demand = Scaling { max: 3, machine_types: vec!["t3.large".into()], ..Scaling::default() };
    let spot = Scaling {
        min: 4,
        max: 6,
        initial: None,
        machine_types: vec!["m5.large".into(), "t3.large".into()],
        spot: true,
        on_demand_base: 1,
    };
    let edits = vec![
        create,
        Asg::SetDesired(1),
        Asg::Delete,
        Asg::Create {
            data: GroupRequest { template: known("lt-0123456789abcdef0"), ..request(on_demand.clone()) },
            desired: 0,
            tags: tags.clone(),
        },
        Asg::Create { data: request(on_demand.clone()), desired: 0, tags },
        Asg::Suspend("Launch".into()),
        Asg::Suspend("AZRebalance".into()),
        Asg::SetDesired(2),
        Asg::SetDesired(4),
        Asg::Update(request(spot)),
        Asg::Update(request(on_demand)),
        Asg::Detach { instance: "i-0123456789abcdef0".into(), shrinks: true },
        Asg::Tag(team()),
        Asg::Untag(vec!["team".into()]),
        Asg::Limit { min: 0, max: 0 },
        Asg::Resume("Launch".into()),
    ];
    edit_group(script, name, edits).await;
    script.change("Delete", Change::Asg { name: name.into(), edit: Asg::Delete }).await;
    for _ in 0..100 {
        if script.cloud.scaling_groups(&script.scope()).await.unwrap().is_empty() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    edit_group(script, name, vec![Asg::DeleteTemplate(template)]).await;
}

#[tokio::test]
async fn roles_and_auto_scaling_groups_are_seen_alike() {
    let Some(endpoint) = endpoint() else { return };
    let uid = uuid::Uuid::new_v4().simple().to_string();
    let aws = AwsCloud::new(&Connection { sdk: sdk(endpoint).await, region: "us-east-1".to_owned() });
    let mut emulated = Script::new(&aws, &uid);
    life_of_role(&mut emulated, &image(&aws).await).await;
    let fake = FakeCloud::default();
    let mut in_memory = Script::new(&fake, &uid);
    life_of_role(&mut in_memory, &fake.edit(|world| world.catalogue.images[0].clone())).await;

    let differences: Vec<_> = emulated.outcomes.iter().zip(&in_memory.outcomes).filter(|(one, other)| one != other).collect();
    // moto has no answer for a role that is not in the profile.
    let steps: Vec<_> = differences.iter().map(|((step, _), _)| step).collect();
    assert_eq!(steps, ["RemoveRole again"], "the emulator, then the account in memory: {differences:#?}");
    assert!(emulated.outcomes.iter().any(|(step, seen)| step == "after Update" && seen.contains("spot: true")));
}
