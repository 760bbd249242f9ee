"""What IAM is asked for a request: actions, resources and condition keys, as they are before the request is served.

This is the lab's reading of the Service Authorization Reference. Each resource that a request names is offered, and the
simulator's data say which of them count for the action. A resource that does not exist is left out: its API reports that.
"""

import re
from collections.abc import Callable, Iterator
from typing import Any

import launch_templates
from actions import Fields, Refused, moto
from api_request import ApiRequest
from iam_simulator import Question

EC2_ID = re.compile(r"([a-z]+)-[0-9a-f]{8,17}")
# By the prefix of an id: the type in an ARN, and the method by which moto finds it or raises an error.
EC2_TYPES: dict[str, tuple[str, Callable[[Any, str], object] | None]] = {
    "ami": ("image", None),
    "eigw": ("egress-only-internet-gateway", lambda ec2, one: ec2.egress_only_internet_gateways.get(one)),
    "eipalloc": ("elastic-ip", lambda ec2, one: ec2.address_by_allocation([one])),
    "eni": ("network-interface", lambda ec2, one: ec2.get_network_interface(one)),
    "i": ("instance", lambda ec2, one: ec2.get_instance(one)),
    "igw": ("internet-gateway", lambda ec2, one: ec2.internet_gateways.get(one)),
    "lt": ("launch-template", lambda ec2, one: ec2.launch_templates.get(one)),
    "nat": ("natgateway", lambda ec2, one: ec2.nat_gateways.get(one)),
    "rtb": ("route-table", lambda ec2, one: ec2.route_tables.get(one)),
    "sg": ("security-group", lambda ec2, one: ec2.get_security_group_from_id(one)),
    "snap": ("snapshot", lambda ec2, one: ec2.snapshots.get(one)),
    "subnet": ("subnet", lambda ec2, one: ec2.get_subnet(one)),
    "vol": ("volume", lambda ec2, one: ec2.volumes.get(one)),
    "vpc": ("vpc", lambda ec2, one: ec2.vpcs.get(one)),
}
# What these create is authorized with or without tags.
EC2_CREATES = {
    "AllocateAddress": ["elastic-ip"],
    "CreateEgressOnlyInternetGateway": ["egress-only-internet-gateway"],
    "CreateImage": ["image", "snapshot"],
    "CreateInternetGateway": ["internet-gateway"],
    "CreateLaunchTemplate": ["launch-template"],
    "CreateNatGateway": ["natgateway"],
    "CreateRouteTable": ["route-table"],
    "CreateSecurityGroup": ["security-group"],
    "CreateSnapshot": ["snapshot"],
    "CreateSubnet": ["subnet"],
    "CreateVolume": ["volume"],
    "CreateVpc": ["vpc"],
    "ImportKeyPair": ["key-pair"],
    "RunInstances": ["instance", "network-interface", "volume"],
}
# ELB calls these in EC2 with the credentials of whoever creates a load balancer.
ELB_CALLS = ["DescribeAccountAttributes", "DescribeInternetGateways", "ValidateSecurityGroupQuotasForInterface"]
# Ids in these members are data, not resources of the request.
DATA = {"Tags", "TagSpecifications", "IpPermissions", "LaunchTemplateData"}
S3_ACTIONS = {"HeadObject": "GetObject", "ListObjectVersions": "ListBucketVersions"}
S3_ACTIONS["GetPublicAccessBlock"] = "GetBucketPublicAccessBlock"
S3_ACTIONS |= dict.fromkeys(["HeadBucket", "ListObjects", "ListObjectsV2"], "ListBucket")

# By ARN, the condition keys.
Resources = dict[str, Fields]


def _request_tags(tags: list[Fields]) -> Fields:
    keys = {"aws:TagKeys": [tag["Key"] for tag in tags]} if tags else {}
    return keys | {f"aws:RequestTag/{tag['Key']}": tag.get("Value", "") for tag in tags}


def _resource_tags(service: str, tags: Fields) -> Fields:
    return {f"{prefix}:ResourceTag/{key}": value or "" for key, value in tags.items() for prefix in ("aws", service)}


def _with_keys(resources: Resources, keys: Fields) -> Resources:
    return {arn: own | keys for arn, own in resources.items()}


def _strings(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        value = [member for name, member in value.items() if name not in DATA]
    if isinstance(value, list):
        for member in value:
            yield from _strings(member)
    elif isinstance(value, str):
        yield value


class Questions:
    def __init__(self, request: ApiRequest, account: str) -> None:
        self.request, self.account = request, account
        self.operation, self.params = request.operation, request.params
        self.action = f"{request.service}:{request.operation}"
        self.tags = _request_tags(self.params.get("Tags", []))

    def all(self) -> list[Question]:
        ask = getattr(self, f"_ask_{self.request.service}", None)
        if ask is None or self.operation.startswith("Describe"):
            return [Question(self.action, {"*": {}})]
        return [question for question in ask() if question.resources]

    def _backend(self, name: str) -> Any:
        return getattr(moto(f"{name}.models"), f"{name}_backends")[self.account]["aws" if name == "iam" else self.request.region]

    def _arn(self, service: str, resource: str) -> str:
        account = "" if resource.startswith(("image/", "snapshot/")) else self.account
        return f"arn:aws:{service}:{'' if service == 'iam' else self.request.region}:{account}:{resource}"

    def _ask_ec2(self) -> Iterator[Question]:
        is_about_nothing = not any(map(EC2_ID.fullmatch, _strings(self.params))) and self.operation.startswith("Get")
        if is_about_nothing:
            yield Question(self.action, {"*": {}})
        elif self.operation == "RunInstances" and "LaunchTemplate" in self.params:
            yield from self._launch(self.params["LaunchTemplate"], self.params)
        else:
            yield from self._call_ec2(self.operation, self.params, self.tags)

    def _call_ec2(self, operation: str, params: Fields, keys: Fields) -> Iterator[Question]:
        tags: Fields = {kind: [] for kind in EC2_CREATES.get(operation, [])}
        tags |= {one["ResourceType"]: one.get("Tags", []) for one in params.get("TagSpecifications", [])}
        created = {self._arn("ec2", f"{kind}/new"): _request_tags(own) for kind, own in tags.items()}
        named = {} if operation in ("ImportKeyPair", "CreateLaunchTemplate") else self._find_in_ec2(params)
        yield Question(f"ec2:{operation}", _with_keys(created | named, keys))
        tagged = {arn: own for arn, own in created.items() if own}
        yield Question("ec2:CreateTags", _with_keys(tagged, {"ec2:CreateAction": operation}))
        profile = params.get("IamInstanceProfile", {})
        name = profile.get("Name") or profile.get("Arn", "").rpartition("/")[2]
        if found := self._backend("iam").instance_profiles.get(name):
            yield self._pass(found.roles)

    def _find_in_ec2(self, params: Fields) -> Resources:
        ec2, ids = self._backend("ec2"), list(_strings(params))
        ids.append(ec2.launch_template_name_to_ids.get(params.get("LaunchTemplateName"), ""))
        for table in list(ec2.route_tables.values()):
            if subnet := table._associations.get(params.get("AssociationId")):
                ids += [table.id, subnet]
        found = {f"key-pair/{name}": pair.id for name, pair in list(ec2.key_pairs.items()) if {name, pair.id} & set(ids)}
        for match in filter(None, map(EC2_ID.fullmatch, ids)):
            kind, find = EC2_TYPES.get(match[1], (None, None))
            try:
                if kind and (find is None or find(ec2, match[0])):
                    found[f"{kind}/{match[0]}"] = match[0]
            except moto("ec2.exceptions").EC2ClientError:
                continue
        owned = {one: ec2.amis.get(one) or ec2.snapshots.get(one) for one in found.values()}
        owners = {one: {"ec2:Owner": image.owner_id} if image else {} for one, image in owned.items()}
        keys = {one: _resource_tags("ec2", dict(ec2.tags.get(one, {}))) | owners[one] for one in owners}
        return {self._arn("ec2", name): keys[one] for name, one in found.items()}

    def _launch(self, named: Fields, overrides: Fields) -> Iterator[Question]:
        try:
            template = launch_templates.find(self._backend("ec2"), named)
            content = launch_templates.version_of(template, named.get("Version", "$Default")).data
        except Refused:
            return
        keys = {"ec2:LaunchTemplate": self._arn("ec2", f"launch-template/{template.id}")}
        yield from self._call_ec2("RunInstances", content | overrides | {"LaunchTemplateId": template.id}, keys)

    def _pass(self, roles: list[Any]) -> Question:
        return Question("iam:PassRole", {role.arn: {"iam:PassedToService": "ec2.amazonaws.com"} for role in roles})

    def _link_role(self) -> Question:
        """The first group or load balancer of an account creates the service's role in the caller's name."""
        service = f"{self.request.service}.amazonaws.com"
        arn = self._arn("iam", f"role/aws-service-role/{service}/new")
        return Question("iam:CreateServiceLinkedRole", {arn: {"iam:AWSServiceName": service}})

    def _ask_autoscaling(self) -> Iterator[Question]:
        names = {self.params.get("AutoScalingGroupName"), *(tag.get("ResourceId") for tag in self.params.get("Tags", []))}
        groups = {
            group.arn: _resource_tags("autoscaling", {key: tag["Value"] for key, tag in list(group.tags.items())}) | self.tags
            for group in list(getattr(self._backend("ec2"), "lab_groups", {}).values())
            if group.name in names or self.params.get("InstanceId") in group.members
        }
        if self.operation == "CreateAutoScalingGroup":
            path = f"autoScalingGroup:new:autoScalingGroupName/{self.params['AutoScalingGroupName']}"
            groups = {self._arn("autoscaling", path): self.tags}
            yield Question("autoscaling:CreateOrUpdateTags", groups if self.tags else {})
            yield self._link_role()
        yield Question(self.action, groups)
        mixed = self.params.get("MixedInstancesPolicy", {}).get("LaunchTemplate", {}).get("LaunchTemplateSpecification")
        if template := mixed or self.params.get("LaunchTemplate"):
            yield from self._launch(template, {"Subnets": self.params.get("VPCZoneIdentifier", "").split(",")})

    def _ask_elasticloadbalancing(self) -> Iterator[Question]:
        service, params = self.request.service, self.params
        if self.operation not in ("CreateLoadBalancer", "CreateTargetGroup"):
            yield Question(self.action, _with_keys(self._find_load_balancers(), self.tags))
            return
        if self.operation == "CreateTargetGroup":
            path = f"targetgroup/{params['Name']}/new"
        elif "Name" in params:
            path = f"loadbalancer/{params.get('Type', 'application')[:3]}/{params['Name']}/new"
        else:
            path = f"loadbalancer/{params['LoadBalancerName']}"
        created = {self._arn(service, path): self.tags}
        yield Question(self.action, created)
        yield self._link_role()
        if self.operation == "CreateLoadBalancer":
            yield from (Question(f"ec2:{call}", {"*": {}}) for call in ELB_CALLS)
        if self.tags:
            yield Question(f"{service}:AddTags", _with_keys(created, {f"{service}:CreateAction": self.operation}))

    def _find_load_balancers(self) -> Resources:
        service, named, v2 = self.request.service, set(_strings(self.params)), self._backend("elbv2")
        listeners = [arn for one in list(v2.load_balancers.values()) for arn in list(one.listeners)]
        existing = {*v2.load_balancers, *v2.target_groups, *listeners}
        tags = {arn: v2.tagging_service.get_tag_dict_for_resource(arn) for arn in sorted(named & existing)}
        for name, classic in list(self._backend("elb").load_balancers.items()):
            if name in named:
                tags[self._arn(service, f"loadbalancer/{name}")] = classic.tags
        return {arn: _resource_tags(service, own) for arn, own in tags.items()}

    def _ask_iam(self) -> Iterator[Question]:
        iam, params = self._backend("iam"), self.params
        roles = [role for role in list(iam.roles.values()) if role.name == params.get("RoleName")]
        boundary = params.get("PermissionsBoundary") or next((role.permissions_boundary_arn for role in roles), None)
        keys = self.tags | ({"iam:PermissionsBoundary": boundary} if boundary else {})
        if not self.operation.startswith("Create") and "InstanceProfileName" not in params:
            keys |= _resource_tags("iam", {tag["Key"]: tag["Value"] for role in roles for tag in role.tags})
        if name := params.get("InstanceProfileName"):
            arns = self._locate("instance-profile", name, iam.instance_profiles.get(name))
        elif name := params.get("RoleName"):
            arns = self._locate("role", name, next(iter(roles), None))
        elif name := params.get("UserName"):
            arns = self._locate("user", name, iam.users.get(name))
        elif url := params.get("Url"):
            arns = [self._arn("iam", f"oidc-provider/{url.removeprefix('https://')}")]
        else:
            arns = [params.get("OpenIDConnectProviderArn") or params.get("PolicyArn") or "*"]
        yield Question(self.action, dict.fromkeys(arns, keys))
        if self.operation.startswith("Create") and self.tags:
            yield Question(self.action.replace("Create", "Tag"), dict.fromkeys(arns, keys))
        if self.operation == "AddRoleToInstanceProfile":
            yield self._pass(roles)

    def _locate(self, kind: str, name: str, found: Any) -> list[str]:
        """IAM knows no path of what does not exist."""
        if found and not self.operation.startswith("Create"):
            return [found.arn]
        if self.operation.startswith(("Create", "Get", "List")):
            return [self._arn("iam", f"{kind}{self.params.get('Path', '/')}{name}")]
        return []

    def _ask_route53(self) -> Iterator[Question]:
        named = (self.params.get("HostedZoneId") or self.params.get("Id") or "").rpartition("/")[2]
        kind = "change" if self.operation == "GetChange" else "hostedzone"
        changes = self.params.get("ChangeBatch", {}).get("Changes", [])
        records = [change["ResourceRecordSet"]["Name"].lower().rstrip(".") for change in changes]
        keys = {"route53:ChangeResourceRecordSetsNormalizedRecordNames": records} if records else {}
        if changes:
            keys["route53:ChangeResourceRecordSetsActions"] = [change["Action"] for change in changes]
        yield Question(self.action, {f"arn:aws:route53:::{kind}/{named}" if named else "*": keys})

    def _ask_s3(self) -> Iterator[Question]:
        action = S3_ACTIONS.get(self.operation, self.operation) + ("Version" if "VersionId" in self.params else "")
        path = "/".join(self.params[part] for part in ("Bucket", "Key") if part in self.params)
        keys = {"s3:prefix": self.params["Prefix"]} if "Prefix" in self.params else {}
        yield Question(f"s3:{action}", {f"arn:aws:s3:::{path}": keys})

    def _ask_sts(self) -> Iterator[Question]:
        if self.operation == "GetWebIdentityToken":
            seconds = str(self.params.get("DurationSeconds", 300))
            keys = {"sts:IdentityTokenAudience": self.params["Audience"], "sts:DurationSeconds": seconds}
            yield Question(self.action, {"*": keys})
        # Everybody may ask who they are, and a role's trust policy decides who assumes it.
        elif not self.operation.startswith(("GetCallerIdentity", "AssumeRole")):
            yield Question(self.action, {"*": {}})
