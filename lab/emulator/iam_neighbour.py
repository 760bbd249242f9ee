"""Puts every changing request to the exported policies of another cluster, which must deny it.

`simulator/neighbour.json` has those of `k8s.example.com`, with every feature. The lab's clusters have names below that one.
"""

import json
import re
from pathlib import Path

from actions import Fields
from iam_simulator import ACCOUNT, Policies, Question, Simulator

READS = re.compile(r"(?!s3:GetObject)\w+:(Describe|Get|List)")
EC2 = f"arn:aws:ec2:us-east-1:{ACCOUNT}"
OF_DEV = {"aws:ResourceTag/kubewright.io/cluster": "dev", "aws:ResourceTag/kubewright.io/cluster-uid": "1"}
CLAIMED = {"aws:ResourceTag/kubewright.io/claimed-in": "1", "aws:ResourceTag/kubernetes.io/cluster/dev": "owned"}
OWN_ACCOUNT = {"ec2:Owner": ACCOUNT, "ec2:LaunchTemplate": f"{EC2}:launch-template/lt-1"}
BOUNDARY = {"iam:PermissionsBoundary": f"arn:aws:iam::{ACCOUNT}:policy/kubewright-k8s.example.com-boundary"}
RECORDS = "route53:ChangeResourceRecordSetsNormalizedRecordNames"
ZONE = "arn:aws:route53:::hostedzone/Z1"
# Requests that not every run makes. Those that the neighbour may make must be the ones that docs/aws.md lists.
SAMPLES: list[tuple[str, str, Fields]] = [
    ("ec2:DeleteVolume", f"{EC2}:volume/vol-1", CLAIMED),
    ("ec2:DeleteSnapshot", "arn:aws:ec2:us-east-1::snapshot/snap-1", CLAIMED),
    ("ec2:RunInstances", "arn:aws:ec2:us-east-1::image/ami-1", OWN_ACCOUNT),
    ("ec2:RunInstances", "arn:aws:ec2:us-east-1::snapshot/snap-1", OWN_ACCOUNT),
    ("ec2:RunInstances", f"{EC2}:subnet/subnet-1", OF_DEV),
    ("ec2:RevokeSecurityGroupIngress", f"{EC2}:security-group/default", {}),
    ("ec2:RevokeSecurityGroupEgress", f"{EC2}:security-group/default", {}),
    ("elasticloadbalancing:DeleteListener", f"arn:aws:elasticloadbalancing:us-east-1:{ACCOUNT}:listener/net/api-dev-1/1/1", {}),
    ("iam:PutRolePolicy", f"arn:aws:iam::{ACCOUNT}:role/kubewright/a.b.dev.k8s.example.com-01234567", OF_DEV | BOUNDARY),
    ("route53:ChangeResourceRecordSets", ZONE, {RECORDS: ["api.dev.k8s.example.com"]}),
    ("route53:AssociateVPCWithHostedZone", ZONE, {}),
    ("route53:DisassociateVPCFromHostedZone", ZONE, {}),
    ("s3:GetObject", "arn:aws:s3:::kubewright-lab/dev/state.json", {}),
]
# The EBS driver's role has no boundary here, and AWS's policy for it is taken to allow everything.
DRIVER_SAMPLES: list[tuple[str, str]] = [
    ("ec2:CreateSnapshot", f"{EC2}:volume/vol-1"),
    ("ec2:AttachVolume", f"{EC2}:volume/vol-1"),
    ("ec2:AttachVolume", f"{EC2}:instance/i-1"),
    ("ec2:CreateTags", f"{EC2}:volume/vol-1"),
    ("ec2:CreateVolume", "arn:aws:ec2:us-east-1::snapshot/snap-1"),
    ("ec2:DeleteSnapshot", "arn:aws:ec2:us-east-1::snapshot/snap-1"),
]


class Neighbour:
    def __init__(self, simulator: Simulator, project: Path) -> None:
        self.simulator = simulator
        statements = json.loads((project / "lab/simulator/neighbour.json").read_text())
        policies = {kind: {"Version": "2012-10-17", "Statement": of_kind} for kind, of_kind in statements.items()}
        everything = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
        self.driver = Policies([everything, policies.pop("ebs-csi-controller")])
        self.widest_role = Policies([policies.pop("boundary")])
        self.operator = Policies(list(policies.values()))
        section = (project / "docs/aws.md").read_text().split("### What reaches another cluster")[1].split("\n#")[0]
        self.listed = set(re.findall(r"`(\w+:[A-Z]\w+)`", "".join(re.findall(r"^\| [^|]*", section, re.MULTILINE))))
        self.judged = 0

    def judge(self, entry: Fields) -> list[str]:
        """A request is denied if one of its questions is."""
        questions = [question for question in map(Question._make, entry.get("questions", [])) if not READS.match(question.action)]
        # A listed action is judged by its sample, unless its resource has the tag that excludes it.
        questions = [one for one in questions if one.action not in self.listed or "kubewright.io/cluster" in json.dumps(one)]
        policies = self.widest_role if ":role/" in entry.get("name", "") else self.operator
        verdicts = []
        for question in questions:
            verdicts.append(self.simulator.denials(policies, question))
            if verdicts[-1]:
                break
        self.judged += bool(verdicts)
        if any(verdicts) or not verdicts or verdicts[0] is None:
            return []
        return [f"another cluster's policies allow {questions[0].action} on {' '.join(questions[0].resources)}"]

    def try_samples(self) -> list[str]:
        allowed = {action for action, arn, keys in SAMPLES if not self._denies(self.operator, action, arn, keys)}
        faults = [f"docs/aws.md is wrong about whether {action} reaches another cluster" for action in allowed ^ self.listed]
        own = {"aws:ResourceTag/kubernetes.io/cluster/k8s.example.com": "owned"}
        for action, arn in DRIVER_SAMPLES:
            if not self._denies(self.driver, action, arn, CLAIMED) or self._denies(self.driver, action, arn, own):
                faults.append(f"the EBS driver may call {action} on {arn} of another cluster, or not on its own")
        return faults

    def _denies(self, policies: Policies, action: str, arn: str, keys: Fields) -> bool:
        denials = self.simulator.denials(policies, Question(action, {arn: keys}))
        return bool(denials and denials[0].endswith("Denied)"))
