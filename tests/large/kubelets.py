"""Stands in for the machines of instances that have none: it registers their Nodes, and answers their lifecycle hooks.

kwok plays the kubelets of those Nodes. Both run until the lab is down, or until the cluster is deleted or another one is created.
"""

import hashlib
import json
import os
import subprocess
import time
import uuid
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import boto3
from botocore.exceptions import ClientError
from kube_api import Api, Object, run_each
from ordinary import build_object

from cluster import HERE, SIMULATED, is_ready

CONTROL = "http://127.0.0.1:4567"
# kubewright's service on the control-plane node sets this label.
ADMITTED = "node-restriction.kubernetes.io/kubewright-address"
IMAGES = 30


def ask_lab(path: str) -> Any:
    with urlopen(CONTROL + path, timeout=300) as answer:
        return json.load(answer)


def build_node(instance: Object, version: str) -> Object:
    """What the kubelet of an m5.2xlarge registers, once it has pulled its images."""
    name, identity = instance["id"], uuid.uuid5(uuid.NAMESPACE_URL, instance["id"])
    images = [f"registry.example.com/shop/service-{number}" for number in range(IMAGES)]
    resources = {"cpu": "8", "memory": "32386400Ki", "ephemeral-storage": "104845292Ki", "pods": "110"}
    spec = {
        "providerID": f"aws:///{instance['zone']}/{name}",
        "taints": [{"key": SIMULATED, "value": "true", "effect": "NoSchedule"}],
    }
    status = {
        "addresses": [{"type": "InternalIP", "address": instance["address"]}, {"type": "Hostname", "address": name}],
        "allocatable": resources,
        "capacity": resources,
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "images": [
            {"names": [f"{image}@sha256:{hashlib.sha256(image.encode()).hexdigest()}", f"{image}:1.42.7"], "sizeBytes": 87654321}
            for image in images
        ],
        "nodeInfo": {
            "architecture": "amd64",
            "bootID": str(identity),
            "containerRuntimeVersion": "containerd://1.7.24",
            "kernelVersion": "6.12.48+deb13-cloud-amd64",
            "kubeletVersion": version,
            "machineID": identity.hex,
            "operatingSystem": "linux",
            "osImage": "Debian GNU/Linux 13 (trixie)",
            "systemUUID": str(identity),
        },
    }
    node = build_object("v1", "Node", name, spec=spec, status=status)
    labels = {"kubernetes.io/arch": "amd64", "kubernetes.io/hostname": name, "kubernetes.io/os": "linux", SIMULATED: "true"}
    node["metadata"]["labels"] = labels
    return node


class Machines:
    def __init__(self) -> None:
        self.api, self.scaling = Api(), boto3.client("autoscaling")
        self.registered = set(self.api.list_names("/api/v1/nodes", labelSelector=SIMULATED))

    def complete_hook(self, instance: Object, hook: str) -> None:
        place = {"AutoScalingGroupName": instance["group"], "InstanceId": instance["id"]}
        self.scaling.complete_lifecycle_action(**place, LifecycleHookName=hook, LifecycleActionResult="CONTINUE")

    def join(self, instance: Object, version: str) -> None:
        """One step of the join. A new machine gets the version of the API server."""
        node = self.api.find(f"/api/v1/nodes/{instance['id']}")
        if node is None:
            self.registered.add(instance["id"])
            self.api.create(build_node(instance, version))
        elif ADMITTED in node["metadata"]["labels"] and is_ready(node):
            self.complete_hook(instance, "kubewright-join")

    def follow(self, instances: list[Object]) -> None:
        for name in self.registered - {instance["id"] for instance in instances}:
            # Without the label, kwok leaves the Node alone, and its Lease expires.
            if self.api.find(f"/api/v1/nodes/{name}"):
                self.api.ask(f"/api/v1/nodes/{name}", "PATCH", {"metadata": {"labels": {SIMULATED: None}}})
            self.registered.remove(name)
        if joining := [instance for instance in instances if instance["state"] == "Pending:Wait"]:
            version = self.api.ask("/version")["gitVersion"]
            run_each(lambda instance: self.join(instance, version), joining)
        for instance in instances:
            if instance["state"] == "Terminating:Wait":
                self.complete_hook(instance, "kubewright-drain")


def list_machines() -> set[str]:
    return {node["id"] for node in ask_lab("/status")["nodes"]}


def main() -> None:
    machines, real = Machines(), list_machines()
    command = ["./kwok", f"--config={HERE}/stages.yaml", f"--manage-nodes-with-label-selector={SIMULATED}", "--v=WARN"]
    command.append(f"--kubeconfig={os.environ['KUBECONFIG']}")
    with Path("kwok.log").open("a") as log:
        kwok = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        # If the lab is down, the question raises an error.
        while real & list_machines() and kwok.poll() is None:
            try:
                machines.follow(ask_lab("/without-machines"))
            except (OSError, ClientError) as error:
                print(time.strftime("%T"), error)
            time.sleep(2)
    finally:
        kwok.kill()
        kwok.wait()


if __name__ == "__main__":
    main()
