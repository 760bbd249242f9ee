"""The life cycle of one Auto Scaling group, after the Amazon EC2 Auto Scaling User Guide. Times are seconds since 1970."""

import math
import uuid
from collections import Counter
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Literal, Protocol

from actions import Fields, Refused, invalid

LAUNCHING, TERMINATING = "autoscaling:EC2_INSTANCE_LAUNCHING", "autoscaling:EC2_INSTANCE_TERMINATING"
# A step holds the lock that every call needs.
LAUNCHES_PER_STEP = 10
# Seconds from a failed launch to the next, as seen on AWS (RaJiska/terraform-aws-fck-nat#85).
RETRY_AFTER = 66

Condition = Literal["ok", "interrupted", "impaired", "stopped", "terminated"]


def moment(seconds: float) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)


@dataclass
class Member:
    id: str
    zone: str
    machine_type: str
    template: Fields
    is_spot: bool
    state: str = "Pending"
    # When it entered its state.
    since: float = 0
    is_healthy: bool = True
    # Capacity Rebalancing is launching its replacement.
    is_at_risk: bool = False
    # The hooks that it waits for, each with its deadline.
    waits: dict[str, float] = field(default_factory=dict)
    activity: Fields = field(default_factory=dict)

    @property
    def is_leaving(self) -> bool:
        return self.state.startswith("Terminating")


class Machines(Protocol):
    """What a group needs of EC2."""

    def launch(self, group: Group, subnet: str, machine_type: str | None, is_spot: bool) -> Member:
        """Raises `Refused`. Without a type, that of the launch template is used."""

    def condition(self, instance: str, now: float) -> Condition: ...

    def terminate(self, instance: str) -> None: ...

    def detach(self, instance: str) -> None: ...


def check_sizes(least: int, desired: int, most: int) -> None:
    if least < 0:
        raise invalid(f"Value '{least}' at 'minSize' failed to satisfy constraint: Member must be greater than or equal to 0")
    if least > most:
        raise invalid(f"Max bound, {most}, must be greater than or equal to min bound, {least}")
    if not least <= desired <= most:
        raise invalid(f"Desired capacity:{desired} must be between the specified min size:{least} and max size:{most}")


@dataclass
class Group:
    name: str
    arn: str
    machines: Machines
    # What DescribeAutoScalingGroups shows as it was given.
    settings: Fields = field(default_factory=dict)
    # The zone of each subnet.
    zones: dict[str, str] = field(default_factory=dict)
    tags: dict[str, Fields] = field(default_factory=dict)
    hooks: dict[str, Fields] = field(default_factory=dict)
    suspended: set[str] = field(default_factory=set)
    members: dict[str, Member] = field(default_factory=dict)
    # The newest is the first.
    activities: list[Fields] = field(default_factory=list)
    is_deleting: bool = False
    retry_at: float = 0

    @property
    def desired(self) -> int:
        return int(self.settings["DesiredCapacity"])

    def configure(self, changes: Fields) -> None:
        """A desired capacity that is not given follows the new bounds."""
        settings = self.settings | changes
        least, most = settings["MinSize"], settings["MaxSize"]
        if "DesiredCapacity" not in changes:
            settings["DesiredCapacity"] = min(max(settings.get("DesiredCapacity", 0), least), most)
        check_sizes(least, settings["DesiredCapacity"], most)
        self.settings, self.retry_at = settings, 0

    def put_hook(self, asked: Fields) -> None:
        name = asked["LifecycleHookName"]
        hook: Fields = {"HeartbeatTimeout": 3600, "DefaultResult": "ABANDON"} | self.hooks.get(name, {}) | asked
        if hook.get("LifecycleTransition") not in (LAUNCHING, TERMINATING):
            raise invalid(f"'LifecycleTransition' must be one of: {LAUNCHING}, {TERMINATING}")
        if not 30 <= hook["HeartbeatTimeout"] <= 7200:
            raise invalid("'HeartbeatTimeout' must be between 30 and 7200 seconds")
        if hook["DefaultResult"] not in ("CONTINUE", "ABANDON"):
            raise invalid("'DefaultResult' must be one of: CONTINUE, ABANDON")
        longest = min(172800, 100 * hook["HeartbeatTimeout"])
        self.hooks[name] = hook | {"AutoScalingGroupName": self.name, "GlobalTimeout": longest}

    def step(self, now: float) -> None:
        for member in list(self.members.values()):
            self._advance(member, now)
        if not self.is_deleting:
            self._check_health(now)
            self._scale_in(now)
            self._scale_out(now)

    def complete(self, instance: str, hook: str, result: str, now: float) -> None:
        if result not in ("CONTINUE", "ABANDON"):
            raise invalid("'LifecycleActionResult' must be one of: CONTINUE, ABANDON")
        member = self._waiting(instance, hook)
        del member.waits[hook]
        if result == "CONTINUE":
            if not member.waits:
                member.state = member.state.replace(":Wait", ":Proceed")
        elif not member.is_leaving:
            message = f"Instance failed to complete user's Lifecycle Action: Lifecycle Action {hook} was abandoned"
            self._finish(member.activity, "Cancelled", now, message)
            self._retire(member, "an instance was taken out of service in response to a launch failure", now)
        else:
            member.waits, member.state = {}, "Terminating:Proceed"
            triggers = self.settings.get("InstanceLifecyclePolicy", {}).get("RetentionTriggers", {})
            if triggers.get("TerminateHookAbandon") == "retain":
                member.state = "Terminating:Retained"
                self._finish(member.activity, "Cancelled", now, "The lifecycle action was abandoned. The instance is retained.")

    def heartbeat(self, instance: str, hook: str, now: float) -> None:
        member, limits = self._waiting(instance, hook), self.hooks[hook]
        member.waits[hook] = min(now + limits["HeartbeatTimeout"], member.since + limits["GlobalTimeout"])

    def set_health(self, member: Member, is_healthy: bool, respects_grace: bool, now: float) -> None:
        in_grace = member.state.startswith("Pending") or now < member.since + self.settings.get("HealthCheckGracePeriod", 0)
        if is_healthy or not (respects_grace and in_grace):
            member.is_healthy = is_healthy

    def terminate(self, member: Member, decrements: bool, now: float) -> Fields:
        cause = f"instance {member.id} was taken out of service in response to a user request"
        if member.state == "Terminating:Retained":
            member.state = "Terminating:Proceed"
            member.activity = self._begin(f"Terminating EC2 instance: {member.id}", cause, now)
        elif not member.is_leaving:
            self._decrement(int(decrements), "Terminating")
            self._retire(member, cause, now)
        return member.activity

    def detach(self, instances: list[str], decrements: bool, now: float) -> list[Fields]:
        if len(instances) > 20:
            raise invalid("The number of instance ids that may be passed in is limited to 20")
        instances = list(dict.fromkeys(instances))
        for instance in instances:
            if instance not in self.members:
                raise invalid(f"The instance {instance} is not part of Auto Scaling group {self.name}.")
            if self.members[instance].state != "InService":
                raise invalid(f"The instance {instance} is not in InService or Standby.")
        self._decrement(len(instances) * decrements, "Detaching")
        activities = []
        for instance in instances:
            del self.members[instance]
            self.machines.detach(instance)
            cause = f"instance {instance} was detached in response to a user request"
            activities.append(self._begin(f"Detaching EC2 instance: {instance}", cause, now))
            self._finish(activities[-1], "Successful", now)
        return activities

    def delete(self, forces: bool, now: float) -> None:
        if self.members and not forces:
            message = "You cannot delete an AutoScalingGroup while there are instances or pending Spot instance request(s) still"
            raise Refused("ResourceInUse", f"{message} in the group.")
        self.is_deleting = True
        self.settings |= {"MinSize": 0, "MaxSize": 0, "DesiredCapacity": 0}
        for member in self.members.values():
            self.terminate(member, False, now)
            member.waits, member.state = {}, "Terminating"

    def _decrement(self, count: int, verb: str) -> None:
        if self.desired - count < self.settings["MinSize"]:
            raise invalid(
                f"Currently, desiredSize equals minSize ({self.settings['MinSize']}). {verb} instance without replacement will "
                "violate group's min size constraint. Either set shouldDecrementDesiredCapacity flag to false or lower group's "
                "min size."
            )
        self.settings["DesiredCapacity"] -= count

    def _waiting(self, instance: str, hook: str) -> Member:
        if instance not in self.members or hook not in self.members[instance].waits:
            raise invalid(f"No active Lifecycle Action found with instance ID {instance}")
        return self.members[instance]

    def _begin(self, description: str, cause: str, now: float) -> Fields:
        activity = {
            "ActivityId": str(uuid.uuid4()),
            "AutoScalingGroupName": self.name,
            "AutoScalingGroupARN": self.arn,
            "Description": description,
            "Cause": f"At {moment(now):%Y-%m-%dT%H:%M:%SZ} {cause}.",
            "StartTime": moment(now),
            "StatusCode": "InProgress",
            "Progress": 30,
        }
        self.activities.insert(0, activity)
        return activity

    def _finish(self, activity: Fields, status: str, now: float, message: str | None = None) -> None:
        if "EndTime" not in activity:
            activity.update(StatusCode=status, StatusMessage=message, EndTime=moment(now), Progress=100)

    def _enter(self, member: Member, state: str, transition: str, now: float) -> None:
        hooks = {name: hook for name, hook in self.hooks.items() if hook["LifecycleTransition"] == transition}
        member.waits = {name: now + hook["HeartbeatTimeout"] for name, hook in hooks.items()}
        member.state, member.since = f"{state}:Wait" if hooks else state, now
        if hooks:
            member.activity["StatusCode"] = "MidLifecycleAction"

    def _retire(self, member: Member, cause: str, now: float) -> None:
        """The terminate hooks run even for an instance that can no longer complete them."""
        self._finish(member.activity, "Cancelled", now, "The instance was taken out of service before it was in service.")
        member.activity = self._begin(f"Terminating EC2 instance: {member.id}", cause, now)
        self._enter(member, "Terminating", TERMINATING, now)

    def _advance(self, member: Member, now: float) -> None:
        for hook in list(member.waits):
            if member.waits.get(hook, math.inf) <= now:
                self.complete(member.id, hook, self.hooks[hook]["DefaultResult"], now)
        is_lost = member.state == "Terminating:Retained" and self.machines.condition(member.id, now) == "terminated"
        if member.state in ("Pending", "Pending:Proceed"):
            member.state, member.since = "InService", now
            self._finish(member.activity, "Successful", now)
        elif member.state in ("Terminating", "Terminating:Proceed") or is_lost:
            self.machines.terminate(member.id)
            del self.members[member.id]
            self._finish(member.activity, "Successful", now)

    def _check_health(self, now: float) -> None:
        for member in [member for member in self.members.values() if not member.is_leaving]:
            condition = self.machines.condition(member.id, now)
            reason = "a user health-check"
            if condition == "interrupted":
                member.is_at_risk = bool(self.settings.get("CapacityRebalance"))
            elif condition != "ok" and "HealthCheck" not in self.suspended:
                member.is_healthy = False
                reason = "an EC2 health check indicating it has been terminated or stopped"
                if condition == "impaired":
                    reason = "an EC2 instance status checks failure"
            if not member.is_healthy and not self.suspended & {"ReplaceUnhealthy", "Terminate"}:
                self._retire(member, f"an instance was taken out of service in response to {reason}", now)

    def _counted(self) -> list[Member]:
        return [member for member in self.members.values() if not member.is_leaving and not member.is_at_risk]

    def _on_demand(self, capacity: int) -> int:
        """How many of so many instances are On-Demand. A fraction is rounded in their favour."""
        shares = (self.settings.get("MixedInstancesPolicy") or {}).get("InstancesDistribution", {})
        base = min(capacity, shares.get("OnDemandBaseCapacity", 0))
        return int(base + math.ceil((capacity - base) * shares.get("OnDemandPercentageAboveBaseCapacity", 100) / 100))

    def _scale_in(self, now: float) -> None:
        if "Terminate" in self.suspended:
            return
        while len(counted := self._counted()) > self.desired:
            takes_spot = sum(not member.is_spot for member in counted) <= self._on_demand(len(counted) - 1)
            crowd = Counter(member.zone for member in counted)
            chosen = min(counted, key=lambda one: (one.is_spot != takes_spot, -crowd[one.zone], int(one.template["Version"])))
            self._retire(chosen, f"an instance was taken out of service in response to {self._difference(-1)}", now)
        if sum(member.state == "InService" for member in counted) >= self.desired:
            for member in [member for member in self.members.values() if member.is_at_risk and not member.is_leaving]:
                self._retire(member, "an instance was taken out of service in response to an EC2 Spot interruption notice", now)

    def _difference(self, change: int) -> str:
        verb, size = "increasing" if change > 0 else "shrinking", len(self._counted())
        return f"a difference between desired and actual capacity, {verb} the capacity from {size} to {self.desired}"

    def _scale_out(self, now: float) -> None:
        for _ in range(LAUNCHES_PER_STEP):
            if "Launch" in self.suspended or now < self.retry_at or len(self._counted()) >= self.desired:
                return
            cause = f"an instance was started in response to {self._difference(1)}"
            try:
                member = self._launch()
            except Refused as refused:
                message = f"{refused.message.rstrip('.')}. Launching EC2 instance failed."
                activity = self._begin(f"Launching a new EC2 instance.  Status Reason: {message}", cause, now)
                self._finish(activity, "Failed", now, message)
                self.retry_at = now + RETRY_AFTER
                return
            self.members[member.id] = member
            member.activity = self._begin(f"Launching a new EC2 instance: {member.id}", cause, now)
            self._enter(member, "Pending", LAUNCHING, now)

    def _launch(self) -> Member:
        """Tries the emptiest zone first. On-Demand takes the types in their order, and Spot the least used one first."""
        counted = self._counted()
        is_spot = sum(not member.is_spot for member in counted) >= self._on_demand(len(counted) + 1)
        crowd, used = Counter(member.zone for member in counted), Counter(member.machine_type for member in counted)
        overrides = (self.settings.get("MixedInstancesPolicy") or {}).get("LaunchTemplate", {}).get("Overrides", [])
        types = sorted((override.get("InstanceType") for override in overrides), key=lambda name: used[name] * is_spot)
        refusals = []
        for subnet in sorted(self.zones, key=lambda subnet: crowd[self.zones[subnet]]):
            for machine_type in types or [None]:
                try:
                    return self.machines.launch(self, subnet, machine_type, is_spot)
                except Refused as refused:
                    refusals.append(refused)
        raise refusals[0]
