"""Asks iam-simulate. Its licence is the AGPL, so it is installed into the lab's cache and runs as a separate process."""

import json
import re
import subprocess
import threading
from typing import NamedTuple

from actions import Fields

ACCOUNT = "123456789012"
RANDOM_ID = re.compile(r"[0-9a-f][0-9a-f-]{7,}")
# The simulator's data do not list this type of resource for the action.
NOT_ITS_RESOURCE = "no.resource.types"


class Question(NamedTuple):
    action: str
    # By ARN, the condition keys. The action must be allowed on each.
    resources: dict[str, Fields]


class Policies(NamedTuple):
    attached: list[Fields]
    boundary: Fields | None = None


class Simulator:
    def __init__(self, script: str) -> None:
        # Node makes a pipe that it inherits non-blocking, which fails the long writes of its other users. So cat passes errors on.
        errors = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=2).stdin
        self.process = subprocess.Popen(["node", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True)
        self.lock = threading.Lock()
        self.verdicts: dict[tuple[int, str], str] = {}

    def denials(self, policies: Policies, question: Question) -> list[str] | None:
        """A line for each resource that is not allowed. None: the simulator has no answer."""
        verdicts = {arn: self._judge(policies, question.action, arn, keys) for arn, keys in question.resources.items()}
        if set(verdicts.values()) == {NOT_ITS_RESOURCE}:
            # EC2's main resource may be gone, and the data lack some of ELB's. Elsewhere the question itself is wrong.
            is_expected = question.action.startswith(("ec2:", "elasticloadbalancing:"))
            return None if is_expected else [f"{question.action} on resource: {' '.join(verdicts)} ({NOT_ITS_RESOURCE})"]
        denied = {arn: verdict for arn, verdict in verdicts.items() if verdict not in ("Allowed", NOT_ITS_RESOURCE)}
        return [f"{question.action} on resource: {arn} ({verdict})" for arn, verdict in denied.items()]

    def _judge(self, policies: Policies, action: str, arn: str, keys: Fields) -> str:
        """Questions that differ only in keys and ids that no policy mentions are simulated once."""
        text = json.dumps(policies).lower()
        mentioned = {key: value for key, value in keys.items() if key.lower() in text}
        essence = RANDOM_ID.sub(lambda one: one[0] if one[0] in text else "0" * len(one[0]), json.dumps([action, arn, mentioned]))
        known = (hash(text), essence)
        with self.lock:
            if known not in self.verdicts:
                verdict = self._simulate(policies, action, arn, keys)
                self.verdicts[known] = self._simulate(policies, action, "*", keys) if verdict == "must.use.wildcard" else verdict
            return self.verdicts[known]

    def _simulate(self, policies: Policies, action: str, arn: str, keys: Fields) -> str:
        keys = keys | {"aws:PrincipalAccount": ACCOUNT}
        request = {"action": action, "resource": {"resource": arn, "accountId": ACCOUNT}, "contextVariables": keys}
        simulation: Fields = {
            "request": request | {"principal": f"arn:aws:iam::{ACCOUNT}:user/caller"},
            "identityPolicies": [{"name": str(n), "policy": policy} for n, policy in enumerate(policies.attached)],
            "serviceControlPolicies": [],
            "resourceControlPolicies": [],
        }
        if policies.boundary:
            simulation["permissionBoundaryPolicies"] = [{"name": "boundary", "policy": policies.boundary}]
        if action.startswith("kms:"):
            # A key's default policy leaves the decision to IAM.
            root = {"Effect": "Allow", "Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:root"}, "Action": "kms:*", "Resource": "*"}
            simulation["resourcePolicy"] = {"Version": "2012-10-17", "Statement": [root]}
        assert self.process.stdin and self.process.stdout
        print(json.dumps(simulation), file=self.process.stdin, flush=True)
        verdict: str = self.process.stdout.readline().strip()
        if not verdict:
            raise RuntimeError("iam-simulate exited without an answer")
        return verdict
