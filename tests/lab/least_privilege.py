"""Requests beside kubewright's own, for the cluster `dev` in the lab. The argument says whose keys are in the environment."""

import json
import sys
from collections.abc import Callable
from typing import Any

import boto3
from botocore.exceptions import ClientError

ec2, elb, iam = (boto3.client(name) for name in ("ec2", "elb", "iam"))
ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"
ANYTHING = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]})


def refused(call: Callable[..., Any], codes: str = "AccessDenied UnauthorizedOperation", **params: Any) -> None:
    try:
        call(**params)
    except ClientError as error:
        assert error.response["Error"]["Code"] in codes.split(), error
    else:
        sys.exit(f"{call.__name__} was allowed: {params}")


def tags(pairs: dict[str, str]) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in pairs.items()]


def control_plane() -> Any:
    filters = [{"Name": "tag:kubewright.io/role", "Values": ["control-plane"]}]
    filters.append({"Name": "instance-state-name", "Values": ["running"]})
    return ec2.describe_instances(Filters=filters)["Reservations"][0]["Instances"][0]


def operator() -> None:
    role = control_plane()["IamInstanceProfile"]["Arn"].rpartition("/")[2]
    boundary = iam.get_role(RoleName=role)["Role"]["PermissionsBoundary"]["PermissionsBoundaryArn"]
    new = {"Path": "/kubewright/", "AssumeRolePolicyDocument": "{}"}
    refused(iam.create_role, RoleName=role.replace("control-plane", "node"), **new)
    refused(iam.create_role, RoleName=role.replace("dev", "prod"), PermissionsBoundary=boundary, **new)
    refused(iam.create_role, "ValidationError", RoleName="n" * 65, **new)
    refused(iam.create_role, "ValidationError", RoleName="a/b", **new)
    refused(iam.put_role_permissions_boundary, RoleName=role, PermissionsBoundary=ADMINISTRATOR)
    refused(iam.delete_role_permissions_boundary, RoleName=role)
    refused(iam.create_policy_version, PolicyArn=boundary, PolicyDocument=ANYTHING)
    of_prod = tags({"kubewright.io/cluster": "prod", "kubewright.io/cluster-uid": "1"})
    refused(ec2.create_internet_gateway, TagSpecifications=[{"ResourceType": "internet-gateway", "Tags": of_prod}])
    refused(ec2.create_tags, Resources=[control_plane()["InstanceId"]], Tags=of_prod)


def widest_role() -> None:
    """Creates what a PVC and a Service leave behind."""
    machine = control_plane()
    uid = next(tag["Value"] for tag in machine["Tags"] if tag["Key"] == "kubewright.io/cluster-uid")
    owned = tags({"kubernetes.io/cluster/dev": "owned"})
    of_volume = [{"ResourceType": "volume", "Tags": owned + tags({"kubewright.io/claimed-in": uid})}]
    ec2.create_volume(AvailabilityZone="us-east-1a", Size=1, TagSpecifications=of_volume)
    of_group = [{"ResourceType": "security-group", "Tags": owned}]
    group = ec2.create_security_group(GroupName="k8s-elb-a", Description="a", VpcId=machine["VpcId"], TagSpecifications=of_group)
    listeners = [{"Protocol": "TCP", "LoadBalancerPort": 80, "InstancePort": 30080}]
    place = {"Subnets": [machine["SubnetId"]], "SecurityGroups": [group["GroupId"]]}
    elb.create_load_balancer(LoadBalancerName="web", Listeners=listeners, Tags=owned, **place)
    elb.register_instances_with_load_balancer(LoadBalancerName="web", Instances=[{"InstanceId": machine["InstanceId"]}])
    default_vpc = ec2.describe_vpcs(Filters=[{"Name": "is-default", "Values": ["true"]}])["Vpcs"][0]
    refused(ec2.create_tags, Resources=[default_vpc["VpcId"]], Tags=owned)
    refused(ec2.run_instances, ImageId=machine["ImageId"], MinCount=1, MaxCount=1)
    refused(iam.attach_user_policy, UserName="first", PolicyArn=ADMINISTRATOR)
    refused(boto3.client("s3").get_object, Bucket="kubewright-lab", Key="dev/secrets/pki.json")


{"operator": operator, "widest-role": widest_role}[sys.argv[1]]()
