"""The EC2 side of Auto Scaling: launches from a template, health, and Spot interruptions."""

import contextlib
import copy
import time
from collections.abc import Iterator
from importlib import import_module
from typing import Any

import launch_templates
from actions import Fields, Refused, moto
from scaling_group import Condition, Group, Member, moment

GROUP_TAG = "aws:autoscaling:groupName"
# By resource type.
Tags = dict[str, dict[str, str]]
# Seconds without power or network after which an instance is unhealthy. AWS takes minutes.
IMPAIRED_AFTER = 5
# No group launches into a subnet with this tag.
NO_CAPACITY = "lab-no-capacity"
# Since when each instance has had no power.
_powerless: dict[str, float] = {}


def power(instance: str, on: bool) -> Fields:
    if on:
        _powerless.pop(instance, None)
    else:
        _powerless.setdefault(instance, time.time())
    return {}


def interrupt(instance: str, account: str, region: str, seconds: int) -> Fields:
    """Gives a Spot Instance its notice. A second notice does not move the time."""
    ec2 = moto("ec2.models").ec2_backends[account][region]
    found = ec2.get_instance(instance)
    if found.lifecycle != "spot":
        raise ValueError(f"{instance} is not a Spot Instance")
    vars(ec2).setdefault("lab_notices", {}).setdefault(instance, time.time() + seconds)
    return spot_notice(ec2, instance) or {}


def spot_notice(ec2: Any, instance: str) -> Fields | None:
    due = getattr(ec2, "lab_notices", {}).get(instance)
    return {"action": "terminate", "time": f"{moment(due):%Y-%m-%dT%H:%M:%SZ}"} if due else None


def target_state(ec2: Any, found: Any) -> str | None:
    """What the metadata service says at autoscaling/target-lifecycle-state."""
    for group in list(getattr(ec2, "lab_groups", {}).values()):
        if member := group.members.get(found.id):
            return "Terminated" if member.is_leaving else "InService"
    return "Detached" if getattr(found, "lab_detached", False) else None


def template_of(settings: Fields) -> Fields:
    mixed = settings.get("MixedInstancesPolicy")
    return dict(mixed["LaunchTemplate"]["LaunchTemplateSpecification"] if mixed else settings["LaunchTemplate"])


def tags_of(request: Fields) -> Tags:
    specifications = request.get("TagSpecifications", [])
    return merged(*({one["ResourceType"]: {tag["Key"]: tag.get("Value", "") for tag in one["Tags"]}} for one in specifications))


def merged(*layers: Tags) -> Tags:
    """Of two tags with one key, the later one wins."""
    tags: Tags = {}
    for layer in layers:
        for kind, of_kind in layer.items():
            tags.setdefault(kind, {}).update(of_kind)
    return tags


@contextlib.contextmanager
def _refusals() -> Iterator[None]:
    try:
        yield
    except moto("core.exceptions").ServiceException as error:
        raise Refused(error.code, error.message) from None


class Ec2:
    """One region of one account."""

    def __init__(self, backend: Any) -> None:
        self.backend = backend
        # moto searches all reservations for an id.
        self.launched: dict[str, Any] = {}

    def check(self, content: Fields, subnets: list[str]) -> None:
        """What a dry run of RunInstances finds in a template's data."""
        ec2 = self.backend
        if "ImageId" not in content:
            raise Refused("MissingParameter", "The request must contain the parameter ImageId")
        with _refusals():
            ec2.describe_images(ami_ids=[content["ImageId"]])
            if "KeyName" in content:
                ec2.describe_key_pairs(key_names=[content["KeyName"]])
            if profile := content.get("IamInstanceProfile"):
                known = moto("ec2.responses.instances").filter_iam_instance_profiles
                known(ec2.account_id, ec2.partition, profile.get("Arn"), profile.get("Name"))
            vpcs = {ec2.get_subnet(subnet).vpc_id for subnet in subnets}
        of_interfaces = [group for interface in content.get("NetworkInterfaces", []) for group in interface.get("Groups", [])]
        for group in of_interfaces + content.get("SecurityGroupIds", []):
            if not all(group in ec2.groups.get(vpc, {}) for vpc in vpcs):
                raise Refused("InvalidGroup.NotFound", f"The security group '{group}' does not exist in VPC '{min(vpcs)}'")

    def run(self, version: Any, overrides: Fields, subnet: str, is_spot: bool, own_tags: Tags) -> Any:
        """Starts an instance from a template's version. `overrides` and `own_tags` win over the template's data and tags."""
        ec2, content = self.backend, copy.deepcopy(version.data) | overrides
        self.check(content, [subnet])
        if NO_CAPACITY in ec2.tags.get(subnet, {}):
            raise Refused("InsufficientInstanceCapacity", "We currently do not have sufficient capacity in the Availability Zone")
        origin = {"aws:ec2launchtemplate:id": version.template.id, "aws:ec2launchtemplate:version": str(version.number)}
        tags = merged(tags_of(content), own_tags, {"instance": origin})
        interfaces = [interface | {"SubnetId": subnet} for interface in content.get("NetworkInterfaces", [])]
        request = {
            "instance_type": content.get("InstanceType", "m1.small"),
            "is_instance_type_default": False,
            "region_name": ec2.region_name,
            "subnet_id": None if interfaces else subnet,
            "nics": interfaces,
            "associate_public_ip": None,
            "key_name": content.get("KeyName"),
            "security_group_ids": content.get("SecurityGroupIds", []),
            "metadata_options": content.get("MetadataOptions", {}),
            "instance_market_options": "spot" if is_spot else content.get("InstanceMarketOptions", {}).get("MarketType"),
            "tags": tags,
        }
        if content.get("BlockDeviceMappings"):
            request["block_device_mappings"] = content["BlockDeviceMappings"]
            for device in content["BlockDeviceMappings"]:
                # This is EC2's default; moto's is to keep the volume.
                device.get("Ebs", {}).setdefault("DeleteOnTermination", True)
        with _refusals():
            [found] = ec2.run_instances(content["ImageId"], 1, content.get("UserData"), [], **request).instances
            if profile := content.get("IamInstanceProfile"):
                names = {"iam_instance_profile_name": profile.get("Name"), "iam_instance_profile_arn": profile.get("Arn")}
                ec2.associate_iam_instance_profile(instance_id=found.id, **names)
        for interface in found.nics.values():
            interface.add_tags(tags.get("network-interface", {}))
        return found

    def launch(self, group: Group, subnet: str, machine_type: str | None, is_spot: bool) -> Member:
        named = template_of(group.settings)
        template = launch_templates.find(self.backend, {"LaunchTemplateId": named["LaunchTemplateId"]})
        version = launch_templates.version_of(template, named["Version"])
        tags = {key: tag["Value"] for key, tag in group.tags.items() if tag["PropagateAtLaunch"]} | {GROUP_TAG: group.name}
        found = self.run(version, {"InstanceType": machine_type} if machine_type else {}, subnet, is_spot, {"instance": tags})
        self.launched[found.id] = found
        used = named | {"Version": str(version.number)}
        return Member(found.id, found.placement.zone, found.instance_type, used, found.lifecycle == "spot")

    def condition(self, instance: str, now: float) -> Condition:
        state = self.launched[instance].state
        if state != "running":
            return "terminated" if state == "terminated" else "stopped"
        cut = import_module("instances").cut_since(instance)
        if now - min(_powerless.get(instance, now), cut.timestamp() if cut else now) >= IMPAIRED_AFTER:
            return "impaired"
        return "interrupted" if spot_notice(self.backend, instance) else "ok"

    def terminate(self, instance: str) -> None:
        self.launched.pop(instance, None)
        _powerless.pop(instance, None)
        if self.backend.get_instance(instance).state != "terminated":
            self.backend.terminate_instances([instance])
            moto("elbv2").elbv2_backends[self.backend.account_id][self.backend.region_name].notify_terminate_instances([instance])

    def detach(self, instance: str) -> None:
        self.launched.pop(instance).lab_detached = True
        self.backend.delete_tags([instance], {GROUP_TAG: None})

    def reclaim(self, now: float) -> bool:
        """Terminates the Spot Instances whose notice has expired. Returns whether there were any."""
        notices = getattr(self.backend, "lab_notices", {})
        expired = [instance for instance, due in list(notices.items()) if due <= now]
        for instance in expired:
            self.terminate(instance)
            del notices[instance]
        return bool(expired)
