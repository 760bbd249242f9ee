"""`lab iam check`: puts the logged requests to the simulator, and exits with 1 if the lab served one that IAM denies.

usage: iam_check.py SIMULATOR LOG POLICIES [USER]
"""

import functools
import json
import sys
from pathlib import Path

from actions import Fields
from iam_neighbour import Neighbour
from iam_simulator import ACCOUNT, Policies, Question, Simulator

BOUNDARY_KEY = "iam:PermissionsBoundary"
BOUNDARY = f"arn:aws:iam::{ACCOUNT}:policy/boundary"
CLUSTER_TAG = "aws:RequestTag/kubewright.io/cluster"
EC2 = f"arn:aws:ec2:us-east-1:{ACCOUNT}"
ROLE = f"arn:aws:iam::{ACCOUNT}:role"
GROUP = f"arn:aws:autoscaling:us-east-1:{ACCOUNT}:autoScalingGroup:1:autoScalingGroupName"
OUR_TAG = {"aws:RequestTag/kubewright.io/cluster-uid": "1"}
# What the documented policies must not allow to the operator of the cluster `dev`.
FORBIDDEN: list[tuple[str, str, Fields]] = [
    ("ec2:RunInstances", f"{EC2}:instance/untagged", {}),
    ("ec2:RunInstances", f"{EC2}:launch-template/theirs", {"ec2:LaunchTemplate": f"{EC2}:launch-template/theirs"}),
    ("ec2:TerminateInstances", f"{EC2}:instance/theirs", {}),
    ("ec2:CreateTags", f"{EC2}:instance/theirs", OUR_TAG),
    ("ec2:DeleteVolume", f"{EC2}:volume/theirs", {}),
    ("ec2:DeleteSecurityGroup", f"{EC2}:security-group/theirs", {"aws:ResourceTag/kubernetes.io/cluster/prod": "owned"}),
    ("autoscaling:CreateOrUpdateTags", f"{GROUP}/theirs", OUR_TAG),
    ("iam:CreateRole", f"{ROLE}/kubewright/unbounded", {}),
    ("iam:AttachRolePolicy", f"{ROLE}/kubewright/unbounded", {}),
    ("iam:UpdateAssumeRolePolicy", f"{ROLE}/kubewright/unbounded", {}),
    ("iam:PutRolePermissionsBoundary", f"{ROLE}/kubewright/node", {BOUNDARY_KEY: "arn:aws:iam::aws:policy/AdministratorAccess"}),
    ("iam:DeleteRolePermissionsBoundary", f"{ROLE}/kubewright/node", {BOUNDARY_KEY: BOUNDARY}),
    ("iam:PassRole", f"{ROLE}/admin", {"iam:PassedToService": "ec2.amazonaws.com"}),
]


@functools.cache
def fill_in(directory: Path, cluster: str) -> Policies:
    """The documented policies. Tests create hosted zones and buckets of any name."""
    text = ",".join(path.read_text() for path in sorted(directory.glob("iam-policy*.json")))
    for placeholder in ("HOSTED-ZONE-ID", "STATE-BUCKET", "ISSUER-BUCKET"):
        text = text.replace(placeholder, "*")
    return Policies(json.loads(f"[{text}]".replace("BOUNDARY-ARN", BOUNDARY).replace("CLUSTER-NAME", cluster)))


@functools.cache
def read_login_policy(page: Path) -> Policies:
    """The statement that the guide gives people who log in, for any cluster."""
    statement = page.read_text().split("```json")[1].split("```")[0]
    statement = statement.replace("StringEquals", "StringLike").replace("prod.example.com", "*")
    return Policies([{"Version": "2012-10-17", "Statement": [json.loads(statement)]}])


class Check:
    def __init__(self, simulator: Simulator, directory: Path) -> None:
        self.simulator, self.directory = simulator, directory
        self.clusters: set[str] = set()
        self.asked: set[str] = set()
        self.unanswered: set[str] = set()
        self.refused: set[str] = set()
        self.faults: set[str] = set()

    def judge(self, entry: Fields, is_strict: bool) -> None:
        if "error" in entry:
            self.faults.add(f"the lab could not read a request: {entry['error']}")
            return
        for question in map(Question._make, entry["questions"]):
            self.asked.add(question.action)
            self.clusters.update(keys[CLUSTER_TAG] for keys in question.resources.values() if CLUSTER_TAG in keys)
            if entry["policies"]:
                denials = self.simulator.denials(Policies(*entry["policies"]), question)
            else:
                denials = self._judge_by_documents(question)
            if denials is None:
                self.unanswered.add(question.action)
            elif denials and entry["policies"] and entry["refused"] and not is_strict:
                # The caller got the denial, so its test has judged the outcome.
                self.refused.add(question.action)
            else:
                self.faults.update(f"denied to {entry['name']}: {denial}" for denial in denials)

    def _judge_by_documents(self, question: Question) -> list[str] | None:
        """An administrator's spec needs no boundary. It is judged as if it named the one that the documents require."""
        if question.action in ("iam:GetPolicy", "iam:GetPolicyVersion"):  # only exported policies name the boundary to read
            return []
        if question.action == "sts:GetWebIdentityToken":
            return self.simulator.denials(read_login_policy(self.directory / "../docs/login.md"), question)
        question = Question(question.action, {arn: keys | {BOUNDARY_KEY: BOUNDARY} for arn, keys in question.resources.items()})
        # Few statements name the cluster, so most verdicts hold for all clusters.
        denials = self.simulator.denials(fill_in(self.directory, "CLUSTER-NAME"), question)
        for cluster in self.clusters:
            if denials and cluster in json.dumps(question):
                denials = self.simulator.denials(fill_in(self.directory, cluster), question)
        return denials

    def try_forbidden(self) -> None:
        for action, arn, keys in FORBIDDEN:
            denials = self.simulator.denials(fill_in(self.directory, "dev"), Question(action, {arn: keys}))
            if not denials or not denials[0].endswith("Denied)"):
                self.faults.add(f"must be denied, and is not: {action} on {arn}")

    def report(self) -> None:
        statements = [one for policy in fill_in(self.directory, "dev").attached for one in policy["Statement"]]
        unused = {action for one in statements for action in one["Action"]} - self.asked
        for label, actions in [("Denied by the lab too", self.refused), ("No answer", self.unanswered), ("Never asked", unused)]:
            if actions:
                print(f"{label}: {' '.join(sorted(actions))}")
        for fault in sorted(self.faults):
            print(fault, file=sys.stderr)


def main(script: str, log: str, directory: str, user: str | None = None) -> int:
    entries = [json.loads(line) for line in Path(log).read_text().splitlines()]
    entries = [entry for entry in entries if user is None or entry.get("stack_user", user) == user]
    check = Check(Simulator(script), Path(directory))
    neighbour = Neighbour(check.simulator, Path(directory) / "..")
    for entry in entries:
        check.judge(entry, is_strict=user is not None)
        check.faults.update(neighbour.judge(entry))
    check.faults.update(neighbour.try_samples())
    if user and not check.asked:
        check.faults.add(f"{user} has made no request, or was not created with --stack")
    check.try_forbidden()
    check.report()
    counts = f"{len(entries)} distinct requests with {len(check.asked)} actions, and {len(FORBIDDEN)} forbidden ones"
    counts += f", and put {neighbour.judged} changes to another cluster's policies"
    print(f"iam-simulate judged {counts}: {len(check.faults)} faults.")
    return 1 if check.faults else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
