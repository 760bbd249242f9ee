"""Runs on every control-plane node, for the Nodes of Auto Scaling groups.

It labels new ones with what EC2 says of their instances, and approves their serving certificates. It deletes those whose
instances are terminated, and reports those that stay NotReady to their group. All of it may be done twice.
"""

import base64
import binascii
import collections
import contextlib
import ipaddress
import json
import re
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aws
from kube import Api, Refused

# No kubelet may set labels of this prefix.
ADDRESS = "node-restriction.kubernetes.io/kubewright-address"
IPV6 = "node-restriction.kubernetes.io/kubewright-ipv6"
SCALED = "node-restriction.kubernetes.io/kubewright-scaled"
ZONE = "topology.kubernetes.io/zone"
CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
CAPACITY_TYPE = "kubewright.io/capacity-type"
REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
# Seconds until a Node that is not Ready counts as lost. Kubernetes evicts its pods then, too.
PATIENCE = 300
# Object identifiers, in DER.
ORGANIZATION = bytes.fromhex("060355040a")
COMMON_NAME = bytes.fromhex("0603550403")
SUBJECT_ALT_NAME = bytes.fromhex("0603551d11")
EXTENSION_REQUEST = bytes.fromhex("06092a864886f70d01090e")


@dataclass
class Instance:
    state: str
    address: str
    ipv6: str
    zone: str
    machine_type: str
    capacity_type: str
    tags: dict[str, str]


def instances(region: str, ids: list[str]) -> dict[str, Instance]:
    found = {}
    for first in range(0, len(ids), 200):
        values = {f"Filter.1.Value.{number}": name for number, name in enumerate(ids[first : first + 200], 1)}
        answer = aws.call(region, "ec2", "DescribeInstances", {"Filter.1.Name": "instance-id", **values})
        for item in answer.iterfind(".//{*}instancesSet/{*}item"):
            found[item.findtext("{*}instanceId", "")] = Instance(
                item.findtext("{*}instanceState/{*}name", ""),
                item.findtext("{*}privateIpAddress", ""),
                item.findtext(".//{*}ipv6Address", ""),
                item.findtext("{*}placement/{*}availabilityZone", ""),
                item.findtext("{*}instanceType", ""),
                "spot" if item.findtext("{*}instanceLifecycle") == "spot" else "on-demand",
                {tag.findtext("{*}key", ""): tag.findtext("{*}value", "") for tag in item.iterfind("{*}tagSet/{*}item")},
            )
    return found


def der(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    size = len(content).to_bytes(1 if len(content) < 256 else 2, "big")
    return bytes([tag]) + (bytes([0x80 + len(size)]) if len(content) > 127 else b"") + size + content


def split(data: bytes) -> tuple[bytes, bytes]:
    """The content of the first element, and what follows it."""
    start = 2 + (data[1] & 0x7F if data[1] > 127 else 0)
    end = start + (int.from_bytes(data[2:start], "big") if data[1] > 127 else data[1])
    return data[start:end], data[end:]


def is_own(request: str, node: str, addresses: str) -> bool:
    """Whether a request is byte for byte what the kubelet of that Node asks for, with whatever key (RFC 2986)."""
    form = "-----BEGIN CERTIFICATE REQUEST-----\n([A-Za-z0-9+/=\n]+)-----END CERTIFICATE REQUEST-----\n"
    try:
        pem = re.fullmatch(form.encode(), base64.b64decode(request))
        info = split(split(base64.b64decode(pem[1].replace(b"\n", b""), validate=True) if pem else b"")[0])[0]
        key = split(split(split(info)[1])[1])[0]
    except (IndexError, binascii.Error):
        return False
    names = [(ORGANIZATION, "system:nodes"), (COMMON_NAME, "system:node:" + node)]
    subject = der(0x30, *(der(0x31, der(0x30, kind, der(0x13, name.encode()))) for kind, name in names))
    # The kubelet sorts its addresses as text.
    ordered = sorted(map(ipaddress.ip_address, addresses.split(",")), key=str)
    others = der(0x30, der(0x82, node.encode()), *(der(0x87, address.packed) for address in ordered))
    extensions = der(0x30, der(0x30, SUBJECT_ALT_NAME, der(0x04, others)))
    attributes = der(0xA0, der(0x30, EXTENSION_REQUEST, der(0x31, extensions)))
    return len(info) < 4096 and info == der(0x02, b"\0") + subject + der(0x30, key) + attributes


def approve(api: Api, addresses: dict[str, str]) -> list[str]:
    """Approves the serving certificates of these Nodes, from one listing. Returns the Nodes that have theirs."""
    done = []
    for request in api.ask(REQUESTS + "?fieldSelector=spec.signerName%3Dkubernetes.io/kubelet-serving")["items"]:
        spec, about = request["spec"], request["metadata"]
        node = spec["username"].removeprefix("system:node:")
        if node == spec["username"] or node not in addresses or not is_own(spec["request"], node, addresses[node]):
            continue
        approved = {"type": "Approved", "status": "True", "reason": "KubewrightApproved"}
        # With the version, a request that was replaced meanwhile is not approved.
        patch = {"metadata": {"resourceVersion": about["resourceVersion"]}, "status": {"conditions": [approved]}}
        with contextlib.suppress(Refused):
            if not request["status"].get("conditions"):
                api.ask(f"{REQUESTS}/{about['name']}/approval", "PATCH", patch)
            done.append(node)
    return done


def is_down(node: Any, has_network: bool) -> bool:
    ready = next((one["status"] for one in node["status"].get("conditions", []) if one["type"] == "Ready"), "")
    # Without a pod network every Node says False.
    return ready != "True" and (has_network or ready != "False")


def is_marked(node: Any) -> bool:
    is_annotated = "kubewright.io/skip-repair" in node["metadata"].get("annotations", {})
    return is_annotated or bool(node.get("spec", {}).get("unschedulable"))


def is_mass_failure(down: int, size: int) -> bool:
    return down >= 3 and down * 100 >= size * 55


def replaceable(nodes: list[Any], lost: list[str], has_network: bool) -> list[str]:
    """Leaves out marked Nodes, and those that are down for a common cause. src/health.rs has the same rules."""
    workers = {node["metadata"]["name"]: node for node in nodes if CONTROL_PLANE not in node["metadata"].get("labels", {})}
    zones = {name: node["metadata"].get("labels", {}).get(ZONE) for name, node in workers.items()}
    down = {name for name, node in workers.items() if is_down(node, has_network)}
    if is_mass_failure(len(down), len(workers)) or len(down) == len(workers) > 1:
        return []
    sizes, down_in = collections.Counter(zones.values()), collections.Counter(zones[name] for name in down)
    unmarked = [name for name in lost if name in down and not is_marked(workers[name])]
    return [name for name in unmarked if not is_mass_failure(down_in[zones[name]], sizes[zones[name]])]


def listed(api: Api, selector: str) -> dict[str, str]:
    """The names of Nodes, with their status as kubectl shows it."""
    rows = api.ask(f"/api/v1/nodes?resourceVersion=0&includeObject=None&labelSelector={selector}", accept=TABLE)["rows"]
    return {row["cells"][0]: row["cells"][1] for row in rows or [] if re.fullmatch("i-[0-9a-f]+", row["cells"][0])}


class Admission:
    def __init__(self) -> None:
        # By Node: its --node-ip while it waits for its certificate, and since when it waits or is not Ready.
        self.waiting: dict[str, tuple[str, float]] = {}
        self.down: dict[str, float] = {}
        self.known: set[str] = set()

    def admit(self, api: Api, of: Any) -> None:
        for name, instance in instances(of["region"], list(listed(api, "!" + ADDRESS))).items():
            if instance.tags.get("kubewright.io/scaled-in") != of["uid"]:
                continue
            group = instance.tags.get("kubewright.io/instance-group", "")
            if instance.state == "terminated":
                forget(api, name)
            elif instance.address and group in of["groups"]:
                own = {ADDRESS: instance.address, SCALED: group, ZONE: instance.zone, CAPACITY_TYPE: instance.capacity_type}
                addresses = instance.address
                if of.get("is_dual_stack"):
                    if not instance.ipv6:
                        continue
                    own[IPV6] = ipaddress.IPv6Address(instance.ipv6).packed.hex()
                    addresses += "," + instance.ipv6
                labels = {"node.kubernetes.io/instance-type": instance.machine_type, **of["groups"][group], **own}
                with contextlib.suppress(Refused):
                    api.ask("/api/v1/nodes/" + name, "PATCH", {"metadata": {"labels": labels}})
                    self.waiting[name] = (addresses, time.monotonic())
                    print(f"labelled {name} of group {group}")
        # The timer of certificates approves what comes later.
        done = approve(api, {name: address for name, (address, _) in self.waiting.items()}) if self.waiting else []
        self.waiting = {name: at for name, at in self.waiting.items() if name not in done and time.monotonic() < at[1] + PATIENCE}

    def heal(self, api: Api, of: Any) -> None:
        now = time.monotonic()
        statuses = listed(api, SCALED)
        self.down = {name: self.down.get(name, now) for name, status in statuses.items() if not status.startswith("Ready")}
        # After a restore or a start, the Node of a terminated instance is still Ready for a minute.
        appeared = [name for name in statuses if name not in self.known and name not in self.down]
        found, lost = instances(of["region"], [*self.down, *appeared]), []
        self.known = set(statuses)
        for name in appeared:
            if name in found and found[name].state == "terminated":
                forget(api, name)
        for name, since in self.down.items():
            # EC2 lists a terminated instance for an hour, and a new one late.
            is_gone = found[name].state == "terminated" if name in found else now > since + 60
            if is_gone:
                forget(api, name)
            elif name in found and now > since + PATIENCE and "aws:autoscaling:groupName" in found[name].tags:
                lost.append(name)
        for name in replaceable(api.ask("/api/v1/nodes?resourceVersion=0")["items"], lost, of["has_network"]) if lost else []:
            print(f"{name} has not been Ready for {PATIENCE} s: its group is to replace it")
            self.down[name] = now
            aws.call(of["region"], "autoscaling", "SetInstanceHealth", {"InstanceId": name, "HealthStatus": "Unhealthy"})


def forget(api: Api, node: str) -> None:
    with contextlib.suppress(Refused):
        api.ask("/api/v1/nodes/" + node, "DELETE")
        print(f"deleted {node}, whose instance is terminated")
        # Kubernetes deletes its pods only a minute later, and Services send requests to them until then.
        for pod in api.ask("/api/v1/pods?fieldSelector=spec.nodeName=" + node)["items"]:
            namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
            options = {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}}
            with contextlib.suppress(Refused):
                api.ask(f"/api/v1/namespaces/{namespace}/pods/{name}", "DELETE", options)


def connect() -> Api:
    """Reads the kubeconfig each time, since its certificate is renewed."""
    fields = dict(re.findall(r"^ +([a-z-]+): (\S+)$", Path("/etc/kubernetes/admin.conf").read_text(), re.MULTILINE))
    with tempfile.NamedTemporaryFile(dir="/run") as file:
        file.write(b"".join(base64.b64decode(fields.get(f"client-{part}-data", "")) for part in ("certificate", "key")))
        file.flush()
        return Api(fields.get("server", "").removeprefix("https://"), "/etc/kubernetes/pki/ca.crt", file.name)


def main() -> None:
    admission, healed, said = Admission(), 0.0, ""
    while True:
        pause = 3
        try:
            api = connect()
            of = json.loads(api.ask("/api/v1/namespaces/kube-system/configmaps/kubewright-auto-scaling")["data"]["settings"])
            admission.admit(api, of)
            if time.monotonic() > healed + 15:
                healed = time.monotonic()
                admission.heal(api, of)
        except OSError as error:
            if str(error) != said:
                said = str(error)
                print(said)
            pause = 10
        time.sleep(pause)


if __name__ == "__main__":
    main()
