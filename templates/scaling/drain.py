"""Drains this machine's Node before its Auto Scaling group or a spot interruption terminates it."""

import contextlib
import json
import os
import time
from datetime import datetime, timezone
from typing import Any

import aws
from kube import Api, Refused
from machine import CERTIFICATE, DIRECTORY, as_kubelet, hook, run, send_heartbeat


def has_to_go(pod: Any, now: datetime) -> bool:
    """A dead kubelet never finishes a deletion, so a pod counts as gone soon after its grace period."""
    about = pod["metadata"]
    stays = any(owner["kind"] in ("DaemonSet", "Node") for owner in about.get("ownerReferences", []))
    end = datetime.fromisoformat(about.get("deletionTimestamp", "9999-01-01T00:00:00Z").replace("Z", "+00:00"))
    return not stays and pod["status"].get("phase") not in ("Succeeded", "Failed") and (now - end).total_seconds() < 30


def evict(api: Api, node: str, force: bool) -> bool:
    """Cordons the Node and evicts its pods. Tells whether they are gone."""
    labels = {"node.kubernetes.io/exclude-from-external-load-balancers": "true"}
    api.ask("/api/v1/nodes/" + node, "PATCH", {"metadata": {"labels": labels}, "spec": {"unschedulable": True}})
    pods = api.ask("/api/v1/pods?fieldSelector=spec.nodeName%3D" + node)["items"]
    left = [pod["metadata"] for pod in pods if has_to_go(pod, datetime.now(timezone.utc))]
    for pod in (pod for pod in left if "deletionTimestamp" not in pod):
        path = f"/api/v1/namespaces/{pod['namespace']}/pods/{pod['name']}"
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod["name"]}}
        # A PodDisruptionBudget answers 429.
        with contextlib.suppress(Refused):
            api.ask(path, "DELETE") if force else api.ask(path + "/eviction", "POST", eviction)
    return not left


def drain(data: Any, node: str) -> None:
    """Sends heartbeats only while the API answers, so that a machine that is cut off is terminated."""
    begun = answered = time.monotonic()
    emptied = None
    while time.monotonic() < answered + 240:
        try:
            api = as_kubelet()
            if evict(api, node, data["force"] and time.monotonic() > begun + data["drain_timeout"]):
                emptied = emptied or time.monotonic()
                if not api.ask("/api/v1/nodes/" + node)["status"].get("volumesAttached") or time.monotonic() > emptied + 60:
                    return
            answered = time.monotonic()
            send_heartbeat("drain")
        except OSError as error:
            print(f"kubewright: {error}")
        time.sleep(2)


def is_ending() -> bool:
    with contextlib.suppress(OSError):
        return aws.metadata("autoscaling/target-lifecycle-state") == "Terminated" or aws.metadata("spot/instance-action") != ""
    return False


def main() -> None:
    while not is_ending():
        time.sleep(5)
    if os.path.exists(CERTIFICATE):
        data = json.loads((DIRECTORY / "bootstrap.json").read_text())
        drain(data, aws.metadata("instance-id"))
        try:
            for step in data["leave"]:
                run(data, step, "drain")
        except OSError as error:
            print(f"kubewright: {error}")
    hook("drain", "CONTINUE")


if __name__ == "__main__":
    main()
