"""Machines that somebody has: starts one for each name, with the operator's key and without a firewall."""

import os
import sys

import boto3

network = os.environ.get("NETWORK", "192.168.1")
ec2 = boto3.client("ec2")
vpc = ec2.create_vpc(CidrBlock=f"{network}.0/24")["Vpc"]["VpcId"]
subnet = ec2.create_subnet(VpcId=vpc, CidrBlock=f"{network}.0/24", AvailabilityZone="us-east-1a")["Subnet"]["SubnetId"]
# With a machine of this name, all get public addresses.
if "public" in sys.argv[1:]:
    ec2.modify_subnet_attribute(SubnetId=subnet, MapPublicIpOnLaunch={"Value": True})
group = ec2.create_security_group(VpcId=vpc, GroupName="open", Description="open")["GroupId"]
ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[{"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}])
ec2.import_key_pair(KeyName=network, PublicKeyMaterial=open(os.path.expanduser("~/.ssh/id_ed25519.pub"), "rb").read())
image = ec2.describe_images(Owners=["136693071363"], Filters=[{"Name": "name", "Values": [os.environ.get("RELEASE", "debian-12") + "-amd64-*"]}])["Images"][0]["ImageId"]
for number, name in enumerate(sys.argv[1:], 11):
    ec2.run_instances(
        ImageId=os.environ.get(f"IMAGE_{name}", image), InstanceType=os.environ.get(f"TYPE_{name}", "t3.medium"), MinCount=1, MaxCount=1, KeyName=network, SubnetId=subnet, SecurityGroupIds=[group],
        PrivateIpAddress=f"{network}.{number}", TagSpecifications=[{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": name}]}],
    )
