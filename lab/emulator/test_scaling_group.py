"""The life cycle of an Auto Scaling group, in made-up time. Needs no moto: python3 -m unittest"""

import unittest
from collections import Counter

from actions import Refused
from scaling_group import LAUNCHING, TERMINATING, Group, Member


class Machines:
    def __init__(self):
        self.conditions, self.refused_types, self.version = {}, set(), "1"

    def launch(self, group, subnet, machine_type, is_spot):
        if machine_type in self.refused_types:
            raise Refused("VcpuLimitExceeded", "No room.")
        instance = f"i-{len(self.conditions)}"
        self.conditions[instance] = "ok"
        return Member(instance, group.zones[subnet], machine_type, {"Version": self.version}, is_spot)

    def condition(self, instance, now):
        return self.conditions[instance]

    def terminate(self, instance):
        self.conditions[instance] = "terminated"

    def detach(self, instance):
        self.conditions[instance] = "detached"


class Groups(unittest.TestCase):
    def start(self, desired, hooks=(), **settings):
        self.machines, self.now = Machines(), 0
        self.group = Group("g", "arn", self.machines, zones={"subnet-a": "a", "subnet-b": "b"})
        self.group.configure({"MinSize": 0, "MaxSize": 30, "DesiredCapacity": desired} | settings)
        for transition in hooks:
            self.group.put_hook({"LifecycleHookName": transition, "LifecycleTransition": transition, "HeartbeatTimeout": 30})
        self.wait(3)

    def wait(self, seconds):
        for _ in range(seconds):
            self.now += 1
            self.group.step(self.now)

    def states(self):
        return {member.id: member.state for member in self.group.members.values()}

    def count(self, field):
        return Counter(getattr(member, field) for member in self.group.members.values())

    def refused(self, code, action, *arguments):
        with self.assertRaises(Refused) as refusal:
            action(*arguments)
        self.assertEqual(code, refusal.exception.code)

    def test_the_desired_capacity_follows_new_bounds(self):
        self.start(5)
        for changes, desired in [({"MaxSize": 3}, 3), ({"MinSize": 4, "MaxSize": 9}, 4), ({"MinSize": 0}, 4)]:
            self.group.configure(changes)
            self.assertEqual(desired, self.group.desired)
        for changes in [{"MinSize": 10}, {"MinSize": -1}, {"DesiredCapacity": 10}]:
            self.refused("ValidationError", self.group.configure, changes)

    def test_zones_stay_balanced_and_old_versions_leave_first(self):
        self.start(2)
        self.machines.version = "2"
        for desired in (4, 2):
            self.group.configure({"DesiredCapacity": desired})
            self.wait(3)
            self.assertEqual({"a": desired / 2, "b": desired / 2}, self.count("zone"))
        self.assertEqual({"i-2", "i-3"}, set(self.states()))

    def test_the_distribution_decides_which_are_spot(self):
        shares = {"OnDemandBaseCapacity": 1, "OnDemandPercentageAboveBaseCapacity": 25}
        self.start(0, MixedInstancesPolicy={"InstancesDistribution": shares})
        for desired, on_demand in [(1, 1), (6, 3), (9, 3), (5, 2), (1, 1)]:
            self.group.configure({"DesiredCapacity": desired})
            self.wait(3)
            self.assertEqual(Counter({False: on_demand, True: desired - on_demand}), self.count("is_spot"))

    def test_a_failed_launch_backs_off_and_another_type_is_tried(self):
        self.start(0, MixedInstancesPolicy={"LaunchTemplate": {"Overrides": [{"InstanceType": "x"}, {"InstanceType": "y"}]}})
        self.machines.refused_types = {"x", "y"}
        self.group.configure({"DesiredCapacity": 1})
        self.wait(60)
        self.assertEqual(["No room. Launching EC2 instance failed."], [one["StatusMessage"] for one in self.group.activities])
        self.machines.refused_types = {"x"}
        self.wait(10)
        self.assertEqual(({"y": 1}, "Successful"), (self.count("machine_type"), self.group.activities[0]["StatusCode"]))

    def test_an_unhealthy_instance_is_replaced_unless_that_is_suspended(self):
        for condition in ("impaired", "stopped", "terminated"):
            for process in ("HealthCheck", "ReplaceUnhealthy", "Terminate"):
                self.start(1)
                self.machines.conditions["i-0"], self.group.suspended = condition, {process}
                self.wait(3)
                self.assertEqual({"i-0": "InService"}, self.states())
                self.group.suspended = set()
                self.wait(3)
                self.assertEqual(({"i-1": "InService"}, "terminated"), (self.states(), self.machines.conditions["i-0"]))

    def test_reported_health_respects_the_grace_period(self):
        self.start(1, HealthCheckGracePeriod=60)
        for respects, remaining in [(True, "i-0"), (False, "i-1")]:
            self.group.set_health(self.group.members["i-0"], False, respects, self.now)
            self.wait(3)
            self.assertEqual({remaining: "InService"}, self.states())

    def test_a_launch_hook_is_completed_extended_or_abandoned(self):
        self.start(3, [LAUNCHING])
        self.wait(20)
        self.group.complete("i-0", LAUNCHING, "CONTINUE", self.now)
        self.group.heartbeat("i-1", LAUNCHING, self.now)
        self.wait(20)
        self.assertEqual({"i-0": "InService", "i-1": "Pending:Wait", "i-3": "Pending:Wait"}, self.states())
        self.refused("ValidationError", self.group.complete, "i-0", LAUNCHING, "CONTINUE", self.now)

    def test_an_abandoned_terminate_hook_can_retain_the_instance(self):
        for trigger, left in [("terminate", {}), ("retain", {"i-0": "Terminating:Retained"})]:
            self.start(1, [TERMINATING], InstanceLifecyclePolicy={"RetentionTriggers": {"TerminateHookAbandon": trigger}})
            self.group.terminate(self.group.members["i-0"], True, self.now)
            self.wait(20)
            self.assertEqual({"i-0": "Terminating:Wait"}, self.states())
            self.wait(20)
            self.assertEqual(left, self.states())
        self.group.terminate(self.group.members["i-0"], False, self.now)
        self.wait(1)
        self.assertEqual({}, self.states())

    def test_capacity_rebalancing_launches_before_it_terminates(self):
        self.start(1, CapacityRebalance=True)
        self.group.put_hook({"LifecycleHookName": "join", "LifecycleTransition": LAUNCHING})
        self.machines.conditions["i-0"] = "interrupted"
        self.wait(3)
        self.assertEqual({"i-0": "InService", "i-1": "Pending:Wait"}, self.states())
        self.group.complete("i-1", "join", "CONTINUE", self.now)
        self.wait(3)
        self.assertEqual({"i-1": "InService"}, self.states())

    def test_a_detached_instance_keeps_running_and_is_replaced(self):
        self.start(21, MinSize=21)
        self.wait(1)
        for instances, decrements in [(list(self.states()), False), (["i-0", "i-99"], False), (["i-0"], True)]:
            self.refused("ValidationError", self.group.detach, instances, decrements, self.now)
        self.group.detach(["i-0"], False, self.now)
        self.wait(1)
        self.refused("ValidationError", self.group.detach, ["i-21"], False, self.now)
        self.assertEqual((21, "detached"), (len(self.states()), self.machines.conditions["i-0"]))

    def test_only_force_deletes_instances_and_it_skips_hooks(self):
        self.start(2, [LAUNCHING, TERMINATING], MinSize=2)
        self.refused("ResourceInUse", self.group.delete, False, self.now)
        self.group.delete(True, self.now)
        self.wait(1)
        self.assertEqual(({}, ["terminated"] * 2), (self.states(), list(self.machines.conditions.values())))
