"""What CreateImage refuses. Needs no moto: python3 -m unittest"""

import unittest

from actions import Refused
from own_images import check_name, tags_by_type


class Images(unittest.TestCase):
    def test_a_name_is_well_formed_and_used_once(self) -> None:
        taken = {"nodes/1.34": "ami-1"}
        check_name("nodes/1.35", taken)
        for name, code in (("nodes/1.34", "Duplicate"), ("ab", "Malformed"), ("nodes:1", "Malformed")):
            with self.assertRaises(Refused) as refused:
                check_name(name, taken)
            self.assertEqual(refused.exception.code, f"InvalidAMIName.{code}")

    def test_only_the_image_and_its_snapshot_take_tags(self) -> None:
        tags = [{"Key": "a", "Value": "b"}]
        self.assertEqual(tags_by_type([{"ResourceType": "snapshot", "Tags": tags}]), {"image": {}, "snapshot": {"a": "b"}})
        self.assertRaises(Refused, tags_by_type, [{"ResourceType": "volume", "Tags": tags}])
