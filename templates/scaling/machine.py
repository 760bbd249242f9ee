"""What a machine of an Auto Scaling group needs both to join and to leave."""

import contextlib
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any

import aws
from kube import Api

DIRECTORY = Path("/var/lib/kubewright")
HERE = Path(__file__).parent
CA = str(HERE / "ca.crt")
CERTIFICATE = "/var/lib/kubelet/pki/kubelet-client-current.pem"
next_heartbeat = 0.0


def settings() -> Any:
    return json.loads((HERE / "settings.json").read_text())


def as_kubelet() -> Api:
    return Api(settings()["server"], CA, CERTIFICATE)


def list_control_planes() -> list[str]:
    """The addresses of the instances in their security group. Only TLS proves that one is an API server."""
    of = settings()
    fields = {"Filter.1.Name": "instance.group-name", "Filter.1.Value.1": of["control_plane"]}
    items = aws.call(of["region"], "ec2", "DescribeInstances", fields).iterfind(".//{*}instancesSet/{*}item")
    return [item.findtext("{*}privateIpAddress", "") for item in items if item.findtext("{*}instanceState/{*}name") == "running"]


def hook(name: str, result: str = "") -> None:
    """Completes a lifecycle hook, or extends it. A machine that is in no group has none."""
    of = settings()
    if not of["group"]:
        return
    fields = {"AutoScalingGroupName": of["group"], "LifecycleHookName": of[name], "InstanceId": aws.metadata("instance-id")}
    if result:
        aws.call(of["region"], "autoscaling", "CompleteLifecycleAction", {**fields, "LifecycleActionResult": result})
    else:
        aws.call(of["region"], "autoscaling", "RecordLifecycleActionHeartbeat", fields)


def send_heartbeat(name: str) -> None:
    """At most once a minute."""
    global next_heartbeat
    if time.monotonic() >= next_heartbeat:
        next_heartbeat = time.monotonic() + 60
        try:
            hook(name)
        except OSError as error:
            print(f"kubewright: {error}")


def run(data: Any, step: Any, held: str) -> None:
    """Runs a step that the journal lacks, and keeps the hook `held` waiting meanwhile."""
    journal, base = DIRECTORY / "journal", DIRECTORY / "run" / step["name"].replace("/", "-")[:200]
    if journal.exists() and f"\n{step['name']} {step['hash']} " in "\n" + journal.read_text():
        return
    base.parent.mkdir(parents=True, exist_ok=True)
    script, log = Path(f"{base}.sh"), Path(f"{base}.out")
    script.write_text(data["prelude"] + step["script"])
    with log.open("w") as output:
        command = ["timeout", "--kill-after=10", str(step["seconds"]), "/bin/sh", str(script)]
        variables = {**os.environ, "BASE": str(base), "SUDO_USER": data["user"], "HOME": "/root"}
        process = subprocess.Popen(command, stdout=output, stderr=output, env=variables)
    while process.returncode is None:
        send_heartbeat(held)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(60)
    script.unlink()
    if process.returncode:
        # What the spec's own scripts print may hold secrets, and this goes to the console.
        lines = log.read_text(errors="replace").splitlines()[-8:]
        shown = [line for line in lines if ":" not in step["name"] or line.startswith("cause: ")]
        raise OSError("\n".join([f"step {step['name']} failed with {process.returncode}; see {log}", *shown]))
