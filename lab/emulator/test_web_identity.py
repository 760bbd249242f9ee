"""The tokens that STS signs, and those that it accepts. Needs no moto: python3 -m unittest"""

import unittest

from actions import Refused
from outbound_tokens import NAMESPACE, payload
from pod_roles import audience_of, is_readable, read_token, trusts

ISSUER = "b.s3.us-east-1.amazonaws.com"
PROVIDER = f"arn:aws:iam::123456789012:oidc-provider/{ISSUER}"


class WebIdentity(unittest.TestCase):
    def test_a_token_names_its_caller_and_has_a_bounded_life(self):
        asked = {"Audience": ["a"], "SigningAlgorithm": "ES384"}
        fields = payload(asked, "1", "role", {"source_region": "r"}, 100)
        self.assertEqual(("a", "role", 400), (fields["aud"], fields["sub"], fields["exp"]))
        self.assertEqual("r", fields[NAMESPACE]["source_region"])
        for wrong in [{"Audience": []}, {"SigningAlgorithm": "ES256"}, {"DurationSeconds": 59}, {"DurationSeconds": 3601}]:
            self.assertRaises(Refused, payload, asked | wrong, "1", "role", {}, 100)

    def test_a_role_trusts_one_provider_subject_and_audience(self):
        conditions = {"StringEquals": {f"{ISSUER}:sub": "me", f"{ISSUER}:aud": ["sts"]}}
        allow = {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": PROVIDER}}
        policy = {"Statement": [allow | {"Condition": conditions}]}
        self.assertTrue(trusts(policy, PROVIDER, "me", "sts"))
        for caller in [(PROVIDER + "x", "me", "sts"), (PROVIDER, "you", "sts"), (PROVIDER, "me", "api")]:
            self.assertFalse(trusts(policy, *caller))
        for other in [{"Action": "sts:AssumeRole"}, {"Effect": "Deny"}, {"Condition": {"StringLike": {"other:sub": "*"}}}]:
            self.assertFalse(trusts({"Statement": allow | other}, PROVIDER, "me", "sts"))

    def test_a_token_is_a_current_jwt_for_a_known_audience(self):
        self.assertEqual("sts", audience_of({"exp": 10, "aud": ["api", "sts"]}, ["sts"], 9))
        self.assertRaisesRegex(Refused, "expired", audience_of, {"exp": 10, "aud": ["sts"]}, ["sts"], 10)
        self.assertRaisesRegex(Refused, "audience", audience_of, {"exp": 10, "aud": ["api"]}, ["sts"], 9)
        for text in ("", "a.b.c", "e30.e30.e30", "e30.W10.e30"):
            self.assertRaises(Refused, read_token, text)

    def test_only_a_policy_for_everybody_makes_an_object_public(self):
        allow = {"Effect": "Allow", "Action": "s3:GetObject", "Principal": "*", "Resource": "arn:aws:s3:::b/keys*"}
        for same in [{}, {"Principal": {"AWS": "*"}}]:
            self.assertTrue(is_readable({"Statement": [allow | same]}, "arn:aws:s3:::b/keys.json"))
        for other in [{"Principal": {"AWS": "arn"}}, {"Resource": "arn:aws:s3:::b"}, {"Action": "s3:List*"}, {"Effect": "Deny"}]:
            self.assertFalse(is_readable({"Statement": [allow | other]}, "arn:aws:s3:::b/keys.json"))
