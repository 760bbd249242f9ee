"""The API of EC2 Auto Scaling, and the loop that keeps each group's capacity. It replaces moto's, whose instances lack most of
their template and which has no hooks, health checks or activities."""

import threading
import time
import traceback
import uuid
from collections.abc import Callable
from importlib import import_module
from typing import Any

import launch_templates
from actions import Action, Fields, Refused, invalid, moto, page, serve
from scaling_group import Group, Member, moment
from scaling_machines import Ec2, template_of

STEP_SECONDS = 0.5
PROCESSES = {"Launch", "Terminate", "AddToLoadBalancer", "AlarmNotification", "AZRebalance", "HealthCheck", "InstanceRefresh"}
PROCESSES |= {"ReplaceUnhealthy", "ScheduledActions"}
DEFAULTS = {"DefaultCooldown": 300, "HealthCheckType": "EC2", "HealthCheckGracePeriod": 0, "TerminationPolicies": ["Default"]}
DISTRIBUTION = {
    "OnDemandAllocationStrategy": "prioritized",
    "OnDemandBaseCapacity": 0,
    "OnDemandPercentageAboveBaseCapacity": 100,
    "SpotAllocationStrategy": "lowest-price",
}
_lock = threading.Lock()


class Api:
    """One call. Each public method is an action."""

    def __init__(self, ec2: Any, asked: Fields) -> None:
        self.ec2, self.asked, self.now = ec2, asked, time.time()
        # A reset of moto drops them together with the instances.
        self.groups: dict[str, Group] = vars(ec2).setdefault("lab_groups", {})

    def create_auto_scaling_group(self) -> None:
        name, ec2 = self._required("AutoScalingGroupName"), self.ec2
        if name in self.groups:
            state = "is pending delete" if self.groups[name].is_deleting else "already exists"
            raise Refused("AlreadyExists", f"AutoScalingGroup by this name already exists - A group with the name {name} {state}")
        for key in ("MinSize", "MaxSize", "VPCZoneIdentifier"):
            self._required(key)
        path = f"autoScalingGroup:{uuid.uuid4()}:autoScalingGroupName/{name}"
        arn = f"arn:aws:autoscaling:{ec2.region_name}:{ec2.account_id}:{path}"
        group = Group(name, arn, Ec2(ec2), DEFAULTS | {"CreatedTime": moment(self.now)})
        self._configure(group)
        for hook in self.asked.get("LifecycleHookSpecificationList", []):
            group.put_hook(hook)
        _tag(group, self.asked.get("Tags", []))
        self.groups[name] = group

    def update_auto_scaling_group(self) -> None:
        self._configure(self._live_group())

    def delete_auto_scaling_group(self) -> None:
        group = self._group()
        group.delete(self.asked.get("ForceDelete", False), self.now)
        if not group.members:
            del self.groups[group.name]

    def describe_auto_scaling_groups(self) -> Fields:
        names, filters = self.asked.get("AutoScalingGroupNames"), self.asked.get("Filters", [])
        named = [group for name, group in sorted(self.groups.items()) if not names or name in names]
        found = [group for group in named if all(_matches(group, one["Name"], one.get("Values", [])) for one in filters)]
        rows = [_shown(group, self.asked.get("IncludeInstances", True)) for group in found]
        return self._page("AutoScalingGroups", rows, 50, 100)

    def describe_auto_scaling_instances(self) -> Fields:
        ids = self.asked.get("InstanceIds", [])
        if len(ids) > 50:
            raise invalid("The number of instance ids that may be passed in is limited to 50")
        rows = [
            # Only this action writes the health in capitals.
            _instance(member) | {"AutoScalingGroupName": name, "HealthStatus": "HEALTHY" if member.is_healthy else "UNHEALTHY"}
            for name, group in self.groups.items()
            for member in group.members.values()
            if not ids or member.id in ids
        ]
        return self._page("AutoScalingInstances", rows, 50, 50)

    def describe_scaling_activities(self) -> Fields:
        groups = [self._group()] if "AutoScalingGroupName" in self.asked else list(self.groups.values())
        ids = self.asked.get("ActivityIds")
        rows = [dict(one) for group in groups for one in group.activities if not ids or one["ActivityId"] in ids]
        return self._page("Activities", sorted(rows, key=lambda row: row["StartTime"], reverse=True), 100, 100)

    def set_desired_capacity(self) -> None:
        group, desired = self._live_group(), self._required("DesiredCapacity")
        if desired > group.settings["MaxSize"]:
            bound = f"above max value {group.settings['MaxSize']}"
        elif desired < group.settings["MinSize"]:
            bound = f"below min value {group.settings['MinSize']}"
        else:
            return group.configure({"DesiredCapacity": desired})
        raise invalid(f"New SetDesiredCapacity value {desired} is {bound} for the AutoScalingGroup.")

    def suspend_processes(self) -> None:
        self._group().suspended |= self._processes()

    def resume_processes(self) -> None:
        self._group().suspended -= self._processes()

    def create_or_update_tags(self) -> None:
        for tag in self._required("Tags"):
            if "PropagateAtLaunch" not in tag:
                raise invalid(f"Incomplete tags information for these tags, {tag['Key']}")
            _tag(self._group(tag.get("ResourceId")), [tag])

    def delete_tags(self) -> None:
        for tag in self._required("Tags"):
            self._group(tag.get("ResourceId")).tags.pop(tag["Key"], None)

    def describe_tags(self) -> Fields:
        keys = {"auto-scaling-group": "ResourceId", "key": "Key", "value": "Value", "propagate-at-launch": "PropagateAtLaunch"}
        rows = [tag for group in self.groups.values() for tag in group.tags.values()]
        for one in self.asked.get("Filters", []):
            if one["Name"] not in keys:
                raise invalid(f"Filter type {one['Name']} is not correct.")
            values = [value == "true" if one["Name"] == "propagate-at-launch" else value for value in one.get("Values", [])]
            rows = [tag for tag in rows if tag[keys[one["Name"]]] in values]
        return self._page("Tags", rows, 50, 100)

    def put_lifecycle_hook(self) -> None:
        self._live_group().put_hook(self.asked)

    def describe_lifecycle_hooks(self) -> Fields:
        names = self.asked.get("LifecycleHookNames")
        return {"LifecycleHooks": [hook for name, hook in self._group().hooks.items() if not names or name in names]}

    def complete_lifecycle_action(self) -> None:
        instance, hook = self._required("InstanceId"), self._required("LifecycleHookName")
        self._group().complete(instance, hook, self._required("LifecycleActionResult"), self.now)

    def record_lifecycle_action_heartbeat(self) -> None:
        self._group().heartbeat(self._required("InstanceId"), self._required("LifecycleHookName"), self.now)

    def set_instance_health(self) -> None:
        (group, member), health = self._member(), self._required("HealthStatus")
        if health not in ("Healthy", "Unhealthy"):
            raise invalid("Valid instance health states are: [Healthy, Unhealthy].")
        group.set_health(member, health == "Healthy", self.asked.get("ShouldRespectGracePeriod", True), self.now)

    def detach_instances(self) -> Fields:
        decrements = self._required("ShouldDecrementDesiredCapacity")
        return {"Activities": self._group().detach(self.asked.get("InstanceIds", []), decrements, self.now)}

    def terminate_instance_in_auto_scaling_group(self) -> Fields:
        group, member = self._member()
        return {"Activity": dict(group.terminate(member, self._required("ShouldDecrementDesiredCapacity"), self.now))}

    def _required(self, key: str) -> Any:
        if self.asked.get(key) is None:
            raise invalid(f"Value null at '{key}' failed to satisfy constraint: Member must not be null")
        return self.asked[key]

    def _group(self, name: str | None = None) -> Group:
        name = name or self._required("AutoScalingGroupName")
        if name not in self.groups:
            raise invalid(f"AutoScalingGroup name not found - AutoScalingGroup '{name}' not found")
        return self.groups[name]

    def _live_group(self) -> Group:
        group = self._group()
        if group.is_deleting:
            raise invalid(f"AutoScalingGroup {group.name} is pending delete.")
        return group

    def _member(self) -> tuple[Group, Member]:
        instance = self._required("InstanceId")
        for group in self.groups.values():
            if instance in group.members:
                return group, group.members[instance]
        raise invalid(f"Instance Id not found - No managed instance found for instance ID: {instance}")

    def _processes(self) -> set[str]:
        named = set(self.asked.get("ScalingProcesses") or PROCESSES)
        if named - PROCESSES:
            raise invalid(f"Invalid scaling process: {', '.join(sorted(named - PROCESSES))}")
        return named

    def _page(self, name: str, rows: list[Fields], default: int, most: int) -> Fields:
        size = self.asked.get("MaxRecords", default)
        if not 1 <= size <= most:
            raise invalid(f"MaxRecords must be between 1 and {most}.")
        return page(name, rows, self.asked.get("NextToken"), size)

    def _configure(self, group: Group) -> None:
        """Changes nothing unless all is valid."""
        changes = {key: value for key, value in self.asked.items() if key not in ("Tags", "LifecycleHookSpecificationList")}
        zones = self._zones(changes["VPCZoneIdentifier"]) if "VPCZoneIdentifier" in changes else group.zones
        is_plain, is_mixed = "LaunchTemplate" in changes, "MixedInstancesPolicy" in changes
        if is_plain and is_mixed or not (is_plain or is_mixed or group.zones):
            raise invalid(
                "Valid requests must contain either LaunchTemplate, LaunchConfigurationName, InstanceId or MixedInstancesPolicy "
                "parameter."
            )
        if is_plain:
            changes |= {"LaunchTemplate": self._template(changes["LaunchTemplate"], zones), "MixedInstancesPolicy": None}
        elif is_mixed:
            policy = self._mixed(group, changes["MixedInstancesPolicy"], zones)
            changes |= {"MixedInstancesPolicy": policy, "LaunchTemplate": None}
        elif zones != group.zones:
            self._template(_by_id(template_of(group.settings)), zones)
        group.configure(changes)
        group.zones = zones

    def _zones(self, identifier: str) -> dict[str, str]:
        known = {name: subnet for by_zone in list(self.ec2.subnets.values()) for name, subnet in list(by_zone.items())}
        names = [name.strip() for name in identifier.split(",")]
        for name in names:
            if name not in known:
                raise invalid(f"The subnet ID '{name}' does not exist")
        if len({known[name].vpc_id for name in names}) > 1:
            raise invalid("The subnets must belong to the same VPC.")
        return {name: known[name].availability_zone for name in names}

    def _template(self, named: Fields, zones: dict[str, str]) -> Fields:
        number = named.get("Version", "$Default")
        try:
            template = launch_templates.find(self.ec2, named)
            Ec2(self.ec2).check(launch_templates.version_of(template, number).data, list(zones))
        except Refused as refused:
            raise invalid(f"You must use a valid fully-formed launch template. {refused.message}") from None
        return {"LaunchTemplateId": template.id, "LaunchTemplateName": template.name, "Version": number}

    def _mixed(self, group: Group, asked: Fields, zones: dict[str, str]) -> Fields:
        """An update keeps what it does not name."""
        before = group.settings.get("MixedInstancesPolicy") or {}
        launch = asked.get("LaunchTemplate", {})
        named = launch.get("LaunchTemplateSpecification") or (_by_id(template_of(group.settings)) if before else {})
        launch = before.get("LaunchTemplate", {}) | launch | {"LaunchTemplateSpecification": self._template(named, zones)}
        types = [override.get("InstanceType") for override in launch.get("Overrides", [])]
        if len(types) > 40 or len(set(types)) < len(types):
            raise invalid("The overrides must have at most 40 instance types, and no duplicates.")
        for name in set(types) - {None} - moto("ec2.models.instance_types").INSTANCE_TYPES.keys():
            raise invalid(f"The specified instance type {name} is not valid")
        shares = DISTRIBUTION | before.get("InstancesDistribution", {}) | asked.get("InstancesDistribution", {})
        if not 0 <= shares["OnDemandPercentageAboveBaseCapacity"] <= 100:
            raise invalid("OnDemandPercentageAboveBaseCapacity must be between 0 and 100.")
        return {"LaunchTemplate": launch, "InstancesDistribution": shares}


def _by_id(template: Fields) -> Fields:
    return {key: template[key] for key in ("LaunchTemplateId", "Version")}


def _tag(group: Group, tags: list[Fields]) -> None:
    for tag in tags:
        if len(tag["Key"]) > 128 or len(tag.get("Value", "")) > 256 or tag["Key"].startswith("aws:"):
            raise invalid(f"The tag '{tag['Key']}' is too long, or its key has the reserved prefix aws:")
        if len(group.tags.keys() | {tag["Key"]}) > 50:
            raise Refused("LimitExceeded", "An Auto Scaling group can have at most 50 tags.")
        owner = {"ResourceId": group.name, "ResourceType": "auto-scaling-group"}
        group.tags[tag["Key"]] = {"Value": "", "PropagateAtLaunch": True} | tag | owner


def _matches(group: Group, name: str, values: list[str]) -> bool:
    if name.startswith("tag:"):
        return group.tags.get(name.removeprefix("tag:"), {}).get("Value") in values
    if name not in ("tag-key", "tag-value"):
        raise invalid(f"Filter type {name} is not correct.")
    return any(tag["Key" if name == "tag-key" else "Value"] in values for tag in group.tags.values())


def _instance(member: Member) -> Fields:
    return {
        "InstanceId": member.id,
        "InstanceType": member.machine_type,
        "AvailabilityZone": member.zone,
        "LifecycleState": member.state,
        "HealthStatus": "Healthy" if member.is_healthy else "Unhealthy",
        "LaunchTemplate": member.template,
        "ProtectedFromScaleIn": False,
    }


def _shown(group: Group, with_instances: bool) -> Fields:
    return group.settings | {
        "AutoScalingGroupARN": group.arn,
        "AvailabilityZones": sorted(set(group.zones.values())),
        "Instances": [_instance(member) for member in group.members.values()] if with_instances else None,
        "SuspendedProcesses": [{"ProcessName": name, "SuspensionReason": "User suspended"} for name in sorted(group.suspended)],
        "Status": "Delete in progress" if group.is_deleting else None,
        "Tags": [tag for _, tag in sorted(group.tags.items())],
    }


def resource(account: str, region: str, form: dict[str, list[str]]) -> str:
    """The resource that IAM compares with a policy: the ARN of the group that a call changes, or else `*`."""
    ec2 = moto("ec2.models").ec2_backends[account][region]
    [name], [instance] = form.get("AutoScalingGroupName", [""]), form.get("InstanceId", [""])
    groups: list[Group] = [] if form["Action"][0].startswith("Describe") else list(getattr(ec2, "lab_groups", {}).values())
    return next((group.arn for group in groups if (group.name == name if name else instance in group.members)), "*")


def _step(ec2: Any) -> bool:
    """Returns whether an instance was launched or terminated."""
    now, groups = time.time(), getattr(ec2, "lab_groups", {})
    has_changed = Ec2(ec2).reclaim(now)
    for group in list(groups.values()):
        before = set(group.members)
        group.step(now)
        has_changed |= before != set(group.members)
        if group.is_deleting and not group.members:
            del groups[group.name]
    return has_changed


def _keep_capacity(on_change: Callable[[], object]) -> None:
    while True:
        time.sleep(STEP_SECONDS)
        for _, _, ec2 in import_module("listings").regions(moto("ec2.models").ec2_backends):
            try:
                with _lock:
                    has_changed = _step(ec2)
                if has_changed:
                    on_change()
            except Exception:  # noqa: BLE001  # A reset can empty the account in the middle of a step.
                traceback.print_exc()


def _action(name: str) -> Action:
    def action(call: Any) -> Any:
        with _lock:
            return getattr(Api(moto("ec2.models").ec2_backends[call.current_account][call.region], call.params), name)()

    return action


def install(on_change: Callable[[], object] = lambda: None) -> None:
    """`on_change` is called after the loop has launched or terminated instances."""
    service = moto("autoscaling.responses").AutoScalingResponse
    # moto's other actions would work on groups that do not exist. Without them the answer is 501.
    for name in [name for name, value in vars(service).items() if callable(value) and not name.startswith("_")]:
        delattr(service, name)
    service.RESPONSE_KEY_PATH_TO_TRANSFORMER = {}
    for name in vars(Api):
        if not name.startswith("_"):
            serve(service, name, _action(name))
    threading.Thread(target=_keep_capacity, args=(on_change,), daemon=True).start()
