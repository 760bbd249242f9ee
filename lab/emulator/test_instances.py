"""An account's defaults for instances, and terminated instances. Needs no moto: python3 -m unittest"""

import unittest
from types import SimpleNamespace

from account_defaults import check_tag_keys
from actions import Refused
from terminated import _show


class Instances(unittest.TestCase):
    def test_a_slash_in_a_tag_key_is_refused_while_tags_are_in_the_metadata(self) -> None:
        enabled = {"InstanceMetadataTags": "enabled"}
        self.assertRaises(Refused, check_tag_keys, ["a/b"], {}, enabled)
        check_tag_keys(["a/b"], {"InstanceMetadataTags": "disabled"}, enabled)
        check_tag_keys(["aws:a.b"], {}, enabled)

    def test_a_terminated_instance_has_no_network_and_is_not_found_by_it(self) -> None:
        both = [SimpleNamespace(id="i-1", state=state, vpc_id="vpc-1") for state in ("running", "terminated")]
        reservation = SimpleNamespace(instances=both)
        self.assertEqual(["vpc-1", None], [one.vpc_id for one in _show(reservation, False).instances])
        self.assertEqual(["running"], [one.state for one in _show(reservation, True).instances])
