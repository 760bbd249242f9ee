"""How an instant fleet is filled. Needs no moto: python3 -m unittest"""

import unittest
from types import SimpleNamespace

from actions import Refused
from fleets import Pool, fill, pools_of
from scaling_machines import merged, tags_of

VERSION = SimpleNamespace(template=SimpleNamespace(id="lt-1"), number=1)


def filled(count: int, **room: int) -> tuple[list[list[str]], list[str]]:
    """`room` has the free addresses of each subnet. Returns the instances of each pool, and the subnets that refused."""

    def launch(pool: Pool) -> SimpleNamespace:
        subnet = pool.override["SubnetId"]
        if not room[subnet]:
            raise Refused("InsufficientFreeAddressesInSubnet", subnet)
        room[subnet] -= 1
        return SimpleNamespace(id=f"{subnet}{room[subnet]}", instance_type="t3.small")

    answer = fill([Pool(VERSION, {"SubnetId": subnet}) for subnet in room], count, "on-demand", launch)
    refused = [error["LaunchTemplateAndOverrides"]["Overrides"]["SubnetId"] for error in answer["Errors"]]
    return [one["InstanceIds"] for one in answer["Instances"]], refused


class Fleets(unittest.TestCase):
    def test_the_first_pool_with_room_gives_all(self) -> None:
        self.assertEqual(filled(2, a=2, b=2), ([["a1", "a0"]], []))

    def test_the_next_pool_gives_the_rest(self) -> None:
        self.assertEqual(filled(2, a=1, b=2), ([["a0"], ["b1"]], ["a"]))

    def test_a_fleet_without_room_answers_with_errors(self) -> None:
        self.assertEqual(filled(1, a=0, b=0), ([], ["a", "b"]))

    def test_a_missing_template_fails_the_call(self) -> None:
        ec2 = SimpleNamespace(launch_templates={}, launch_template_name_to_ids={})
        with self.assertRaises(Refused) as caught:
            pools_of(ec2, [{"LaunchTemplateSpecification": {"LaunchTemplateName": "gone", "Version": "$Latest"}}])
        self.assertEqual(caught.exception.code, "InvalidLaunchTemplateName.NotFoundException")

    def test_the_tags_of_the_fleet_win_over_those_of_the_template(self) -> None:
        own = [{"Key": "a", "Value": "template"}, {"Key": "b"}]
        template = tags_of({"TagSpecifications": [{"ResourceType": "instance", "Tags": own}]})
        fleet = {"instance": {"a": "fleet"}, "volume": {"c": "fleet"}}
        self.assertEqual(merged(template, fleet), {"instance": {"a": "fleet", "b": ""}, "volume": {"c": "fleet"}})
