"""Which Nodes a control-plane node labels, deletes and reports, and whose certificates it approves."""

import base64
import json
from pathlib import Path
from typing import Any
from unittest import mock

import admit
from kube import Refused
from world import ADDRESS, NEW_KEY, NODE, World

CLUSTER = {"region": "us-east-1", "uid": "own", "groups": {"nodes": {"team": "blue"}}, "has_network": True}
SUBJECT, NAMES = f"/O=system:nodes/CN=system:node:{NODE}", f"subjectAltName=DNS:{NODE},IP:{ADDRESS}"


class Cluster(World):
    def setUp(self) -> None:
        super().setUp()
        self.nodes: dict[str, Any] = {}
        self.requests: list[Any] = []
        self.pods: dict[str, list[Any]] = {}
        self.api: Any = self
        self.admission = admit.Admission()

    def ask(self, path: str, method: str = "GET", body: Any = None, accept: str = "") -> Any:
        if "/pods?" in path:
            return {"items": self.pods.get(path.rsplit("=", 1)[1], [])}
        if "/pods/" in path:
            return self.writes.append((method, path, body))
        name = path.rpartition("/")[2]
        if method != "GET":
            self.writes.append((method, path, body))
        if path.startswith(admit.REQUESTS):
            return {"items": self.requests}
        if method == "DELETE":
            return self.nodes.pop(name)
        if method == "PATCH":
            return self.nodes[name]["metadata"]["labels"].update(body["metadata"]["labels"])
        if accept != admit.TABLE:
            return {"items": list(self.nodes.values())}
        selector = path.rpartition("=")[2]
        rows = [
            {"cells": [name, "Ready" if node["status"]["conditions"][0]["status"] == "True" else "NotReady"]}
            for name, node in self.nodes.items()
            if (selector.lstrip("!") in node["metadata"]["labels"]) != selector.startswith("!")
        ]
        return {"rows": rows or None}

    def add_node(self, name: str, ready: str = "True", zone: str = "") -> None:
        """With a zone, it has been admitted."""
        labels = {admit.ADDRESS: ADDRESS, admit.SCALED: "nodes", admit.ZONE: zone} if zone else {}
        status = {"conditions": [{"type": "Ready", "status": ready}]}
        self.nodes[name] = {"metadata": {"name": name, "labels": labels}, "status": status}

    def add_instance(self, name: str, state: str = "running", uid: str = "own", group: str = "nodes", held: bool = True) -> None:
        tags = {"kubewright.io/scaled-in": uid, "kubewright.io/instance-group": group}
        if held:
            tags["aws:autoscaling:groupName"] = group
        items = "".join(f"<item><key>{key}</key><value>{value}</value></item>" for key, value in tags.items())
        self.instances[name] = (
            f"<item><instanceId>{name}</instanceId><instanceState><name>{state}</name></instanceState>"
            f"<privateIpAddress>{ADDRESS}</privateIpAddress><placement><availabilityZone>a</availabilityZone></placement>"
            "<networkInterfaceSet><item><ipv6AddressesSet><item><ipv6Address>2001:db8::5</ipv6Address></item>"
            "</ipv6AddressesSet></item></networkInterfaceSet>"
            f"<instanceType>t3.large</instanceType><instanceLifecycle>spot</instanceLifecycle><tagSet>{items}</tagSet></item>"
        )

    def make_request(self, subject: str = SUBJECT, extensions: str = NAMES, key: str = NEW_KEY) -> bytes:
        """With PrintableStrings, as Go writes them."""
        config = f"[req]\ndistinguished_name=req\nstring_mask=nombstr\nreq_extensions=more\n[more]\n{extensions}\n"
        (self.directory / "config").write_text(config)
        return self.openssl(f"req -new {key} -keyout key -config config -subj {subject}")

    def submit(self, pem: bytes, user: str = f"system:node:{NODE}") -> None:
        spec = {"username": user, "request": base64.b64encode(pem).decode()}
        self.requests = [{"metadata": {"name": "csr", "resourceVersion": "7"}, "spec": spec, "status": {}}]


class Certificates(Cluster):
    def test_a_kubelets_own_request_is_approved_in_the_version_that_was_read(self) -> None:
        for key in (NEW_KEY, "-newkey rsa:2048 -nodes"):
            self.submit(self.make_request(key=key))
            self.assertEqual(admit.approve(self.api, {NODE: ADDRESS}), [NODE])
            _, path, body = self.writes.pop()
            self.assertEqual((path, body["metadata"]), (admit.REQUESTS + "/csr/approval", {"resourceVersion": "7"}))
            self.assertEqual(body["status"]["conditions"][0]["type"], "Approved")

    def test_a_dual_stack_node_gets_only_the_ipv6_address_of_its_instance(self) -> None:
        self.add_instance(NODE)
        for address, is_approved in (("2001:db8::6", False), ("2001:db8::5", True)):
            self.add_node(NODE)
            self.submit(self.make_request(SUBJECT, f"{NAMES},IP:{address}"))
            self.admission.admit(self.api, {**CLUSTER, "is_dual_stack": True})
            self.assertEqual(self.nodes[NODE]["metadata"]["labels"][admit.IPV6], "20010db8000000000000000000000005")
            self.assertEqual(self.writes[-1][1].endswith("/approval"), is_approved)

    def test_a_request_for_anything_else_is_left_alone(self) -> None:
        own = self.make_request()
        subjects = [SUBJECT + "b", "/O=system:masters" + SUBJECT, SUBJECT.replace("nodes", "other")]
        more = ["1", ",DNS:kubernetes", ",IP:10.96.0.1", ",URI:a:b", "\nbasicConstraints=CA:true"]
        others = [self.make_request(subject) for subject in subjects] + [self.make_request(SUBJECT, NAMES + one) for one in more]
        lines = own.splitlines(keepends=True)
        damaged = [b"", b"text", own + others[0], others[0] + own, b"".join(lines[:2] + lines[-1:])]
        for pem in others + damaged:
            self.submit(pem)
            self.assertEqual((admit.approve(self.api, {NODE: ADDRESS}), self.writes), ([], []), pem)

    def test_a_request_of_another_user_is_left_alone(self) -> None:
        for user in (NODE, "system:node:i-0b", "system:node:i-0c", "admin"):
            self.submit(self.make_request(), user)
            self.assertEqual((admit.approve(self.api, {NODE: ADDRESS, "i-0b": ADDRESS}), self.writes), ([], []), user)

    def test_a_denied_request_stays_denied(self) -> None:
        self.submit(self.make_request())
        self.requests[0]["status"] = {"conditions": [{"type": "Denied"}]}
        admit.approve(self.api, {NODE: ADDRESS})
        self.assertEqual(self.writes, [])

    def test_a_node_still_waits_after_a_conflict(self) -> None:
        self.submit(self.make_request())
        api = mock.Mock(ask=mock.Mock(side_effect=[{"items": self.requests}, Refused(409, "")]))
        self.assertEqual(admit.approve(api, {NODE: ADDRESS}), [])


class NewNodes(Cluster):
    def test_a_node_gets_its_labels_from_ec2_and_later_its_certificate(self) -> None:
        self.add_node(NODE)
        self.add_instance(NODE)
        self.admission.admit(self.api, CLUSTER)
        labels = self.nodes[NODE]["metadata"]["labels"]
        self.assertEqual([labels[key] for key in (admit.ADDRESS, admit.SCALED, "team")], [ADDRESS, "nodes", "blue"])
        self.assertEqual(labels[admit.CAPACITY_TYPE], "spot")
        self.submit(self.make_request())
        for _ in range(2):
            self.admission.admit(self.api, CLUSTER)
        self.assertEqual([path for _, path, _ in self.writes[1:]], [admit.REQUESTS + "/csr/approval"])

    def test_only_instances_of_the_clusters_groups_are_touched(self) -> None:
        for name in ("i-1", "i-2", "i-3", "i-4", "i-5", "host"):
            self.add_node(name)
        self.add_instance("i-1", uid="other")
        self.add_instance("i-2", "terminated", uid="other")
        self.add_instance("i-3", group="other")
        self.add_instance("i-4", "terminated")
        self.admission.admit(self.api, CLUSTER)
        self.assertEqual(self.writes, [("DELETE", "/api/v1/nodes/i-4", None)])

    def test_ec2_is_asked_for_at_most_200_instances_at_once(self) -> None:
        for number in range(401):
            self.add_instance(f"i-{number}")
        self.assertEqual(admit.instances("", list(self.instances)).keys(), self.instances.keys())
        self.assertEqual([len(fields) - 1 for _, _, fields in self.calls], [200, 200, 1])


class LostNodes(Cluster):
    def heal_at(self, *times: float, has_network: bool = True) -> list[str]:
        for self.now in times:
            self.admission.heal(self.api, {**CLUSTER, "has_network": has_network})
        return self.sent("SetInstanceHealth", "InstanceId")

    def test_a_node_is_deleted_only_when_its_instance_is_gone(self) -> None:
        for number, state in enumerate(["terminated", "running", "stopped", "shutting-down"]):
            self.add_node(f"i-{number}", "Unknown", "a")
            self.add_instance(f"i-{number}", state)
        self.add_node("i-a", "Unknown", "a")
        self.add_node("i-b", "True", "a")
        self.add_node("i-c", "Unknown")
        self.heal_at(0, 60)
        self.assertEqual(list(self.nodes), ["i-1", "i-2", "i-3", "i-a", "i-b", "i-c"])
        self.heal_at(61)
        self.assertEqual(list(self.nodes), ["i-1", "i-2", "i-3", "i-b", "i-c"])

    def test_a_ready_node_that_a_restore_brings_back_goes_at_once_with_its_pods(self) -> None:
        for name, state in (("i-1", "running"), ("i-2", "terminated")):
            self.add_node(name, "True", "a")
            self.add_instance(name, state)
            self.pods[name] = [{"metadata": {"namespace": "shop", "name": "on-" + name, "uid": "1"}}]
            self.heal_at(0, 15)
        self.assertEqual([path for _, path, _ in self.writes], ["/api/v1/nodes/i-2", "/api/v1/namespaces/shop/pods/on-i-2"])
        self.assertEqual(len(self.calls), 2)

    def test_nothing_is_deleted_while_ec2_fails(self) -> None:
        self.add_node(NODE, "Unknown", "a")
        self.replace("aws.call", mock.Mock(side_effect=OSError))
        for now in (0, 1000):
            self.assertRaises(OSError, self.heal_at, now)
        self.assertEqual(self.writes, [])

    def test_a_node_is_reported_once_after_five_minutes_in_a_row(self) -> None:
        self.add_instance(NODE)
        for now, ready in [(0, "Unknown"), (200, "True"), (250, "Unknown"), (550, "Unknown")]:
            self.add_node(NODE, ready, "a")
            self.assertEqual(self.heal_at(now), [])
        self.assertEqual(self.heal_at(551, 570), [NODE])

    def test_a_failed_zone_a_detached_instance_and_a_missing_pod_network_replace_nothing(self) -> None:
        for number, zone in enumerate("aaabcd"):
            self.add_node(f"i-{number}", "False" if zone == "b" else "Unknown", zone)
            self.add_instance(f"i-{number}", held=zone != "c")
        for name in ("i-a", "i-b", "i-c", "i-d"):
            self.add_node(name, "True", "e")
        self.assertEqual(self.heal_at(0, 301, has_network=False), ["i-5"])

    def test_the_verdicts_are_those_of_repair(self):
        for case, lines in json.loads(Path("verdicts.json").read_text()).items():
            self.nodes, workers = {}, {f"i-{number}": line for number, line in enumerate(lines)}
            self.add_node("plane", "True", "a")
            self.nodes["plane"]["metadata"]["labels"][admit.CONTROL_PLANE] = ""
            for name, line in workers.items():
                self.add_node(name, "Unknown" if "down" in line else "True", line[0])
                self.nodes[name]["spec"] = {"unschedulable": "cordoned" in line}
                self.nodes[name]["metadata"]["annotations"] = {"kubewright.io/skip-repair": ""} if "annotated" in line else {}
            replaced = [name for name, line in workers.items() if line.endswith("replaced")]
            self.assertEqual(admit.replaceable(list(self.nodes.values()), list(workers), True), replaced, case)
