"""What a launch template refuses. Needs no moto: python3 -m unittest"""

import base64
import unittest

from actions import Refused
from launch_templates import check_user_data


class Templates(unittest.TestCase):
    def test_user_data_is_measured_before_base64(self):
        check_user_data(base64.b64encode(bytes(16384)).decode())
        for encoded in (base64.b64encode(bytes(16385)).decode(), "#cloud-config"):
            self.assertRaises(Refused, check_user_data, encoded)
