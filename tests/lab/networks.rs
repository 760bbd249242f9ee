//! What is private at AWS is private in the lab: addresses and names. Without that the lab would hide that a cluster depends on them.

use std::time::Duration;

use crate::support::lab::{Lab, until};
use crate::support::machine::{Machine, machine, machines};

const LIMIT: Duration = Duration::from_secs(90);

/// Two VPCs, each with a machine that lets everybody in and has a public address; prints their ids.
const MAKE: &str = r#"
import boto3, os
ec2 = boto3.client("ec2")
key = open(os.path.expanduser("~/.ssh/id_ed25519.pub"), "rb").read()
ec2.import_key_pair(KeyName="networks", PublicKeyMaterial=key)
images = ec2.describe_images(Owners=["136693071363"], Filters=[{"Name": "name", "Values": ["debian-12-amd64-*"]}])
for name, number in (("one", 61), ("other", 62)):
    vpc = ec2.create_vpc(CidrBlock=f"10.{number}.0.0/16")["Vpc"]["VpcId"]
    for attribute in ("EnableDnsSupport", "EnableDnsHostnames"):
        ec2.modify_vpc_attribute(VpcId=vpc, **{attribute: {"Value": True}})
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.{number}.0.0/24")["Subnet"]["SubnetId"]
    group = ec2.create_security_group(GroupName="open", Description="open", VpcId=vpc)["GroupId"]
    everybody = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
    ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[everybody])
    interface = {"DeviceIndex": 0, "SubnetId": subnet, "Groups": [group], "AssociatePublicIpAddress": True}
    tags = [{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": name}]}]
    ec2.run_instances(ImageId=images["Images"][0]["ImageId"], InstanceType="t3.micro", MinCount=1, MaxCount=1,
        KeyName="networks", NetworkInterfaces=[interface], TagSpecifications=tags)
    print(vpc)
"#;

/// A private zone of a VPC, with one name; prints its id.
const ZONE: &str = r#"
import boto3, sys
names = boto3.client("route53")
zone = names.create_hosted_zone(Name="inside.example.com", CallerReference="networks", HostedZoneConfig={"PrivateZone": True},
    VPC={"VPCRegion": "us-east-1", "VPCId": sys.argv[1]})["HostedZone"]["Id"]
record = {"Name": "host.inside.example.com", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "10.61.0.99"}]}
changes = [{"Action": "CREATE", "ResourceRecordSet": record}]
names.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})
print(zone)
"#;

/// Lets a zone serve one more VPC.
const ASSOCIATE: &str = r#"
import boto3, sys
boto3.client("route53").associate_vpc_with_hosted_zone(HostedZoneId=sys.argv[1], VPC={"VPCRegion": "us-east-1", "VPCId": sys.argv[2]})
"#;

/// A program of the emulator's own Python, which has boto3; gives the lines that it prints.
fn python(lab: &Lab, script: &str, words: &[&str]) -> Vec<String> {
    let python = lab.folder.join("cache/venv/bin/python").display().to_string();
    let done = lab.exec(&[&[&*python, "-c", script], words].concat());
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8_lossy(&done.stdout).lines().map(str::to_owned).collect()
}

pub fn apart(lab: &Lab) {
    let vpcs = python(lab, MAKE, &[]);
    until("two machines", LIMIT, || machines(lab).len() == 2);
    let (one, other) = (machine(lab, "one"), machine(lab, "other"));
    addresses(lab, &one, &other);
    names(lab, [&one, &other], [&vpcs[0], &vpcs[1]]);
}

fn addresses(lab: &Lab, one: &Machine, other: &Machine) {
    for machine in [one, other] {
        until("sshd", LIMIT, || lab.reaches(&machine.public, 22));
        assert!(!lab.reaches(&machine.private, 22), "{}: a private address answers from outside", machine.slot);
        assert!(lab.reaches_from("vpn", &machine.private, 22), "{}: a private address is silent on the VPN", machine.slot);
    }
    assert!(!one.reaches(other, 22), "a private address answers machines of another VPC");
    let public = Machine { private: other.public.clone(), ..other.clone() };
    assert!(one.reaches(&public, 22), "a public address is silent for a machine of another VPC");
}

fn names(lab: &Lab, [one, other]: [&Machine; 2], vpcs: [&str; 2]) {
    let ask = ["getent", "ahostsv4", "host.inside.example.com"];
    let knows = |machine: &Machine| machine.sh(&format!("{} || true", ask.join(" "))).contains("10.61.0.99");
    let zone = python(lab, ZONE, &[vpcs[0]]).remove(0);
    until("the name in its VPC", LIMIT, || knows(one));
    assert!(!knows(other), "a private zone is answered in a VPC that it is not associated with");
    assert!(!lab.exec(&ask).status.success(), "a private zone is answered to whoever is outside");
    assert!(lab.from("vpn", &ask).status.success(), "a private zone is not answered on the VPN");
    python(lab, ASSOCIATE, &[&zone, vpcs[1]]);
    until("the name in the VPC that was associated", LIMIT, || knows(other));
}
