"""The cluster under test: how kubewright is run for it, and how its state is awaited."""

import base64
import functools
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from figures import RESULTS, record_figures
from kube_api import Api, Object

HERE = Path(__file__).resolve().parent
LAB = Path(os.environ["KUBEWRIGHT_LAB_DIR"])
NAME, ZONE = "large.k8s.example.com", "us-east-1a"
OLD_VERSION, NEW_VERSION = "1.33.4", "1.34.3"
GROUP = "kubewright.io/instance-group"
# The label and the taint of the Nodes that kwok plays.
SIMULATED = "lab.local/simulated"
REFUSED = 5


def locate_directory(nodes: int) -> Path:
    return RESULTS / str(nodes)


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise AssertionError(f"{what}: expected {expected!r}, got {actual!r}")


def wait_until_none(what: str, seconds: int, list_left: Callable[[], list[str]], pause: float = 3) -> None:
    """An API server that is busy or restarts only costs time."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            left = list_left()
        except OSError as error:
            left = [str(error)]
        if not left:
            return
        state = f"{what}: {len(left)}, such as {', '.join(left[:3])}"
        print(time.strftime("%T"), state)
        if time.monotonic() > deadline:
            raise AssertionError(f"after {seconds} s there are still {state}")
        time.sleep(pause)


def is_ready(node: Object) -> bool:
    return any(one["type"] == "Ready" and one["status"] == "True" for one in node["status"].get("conditions", []))


@dataclass(frozen=True)
class Output:
    result: str
    progress: str

    def expect_words(self, *phrases: str) -> None:
        """Lines may be wrapped anywhere."""
        text = " ".join((self.result + self.progress).split())
        expect("what the output lacks", [phrase for phrase in phrases if phrase not in text], [])


class Cluster:
    def __init__(self, nodes: int) -> None:
        self.nodes, self.directory = nodes, locate_directory(nodes)
        self.sizes = {"fifth": nodes // 5, "rest": nodes - nodes // 5}
        self.program = os.environ.get("KUBEWRIGHT_PROGRAM") or "kubewright"
        os.chdir(self.directory)
        os.environ.update(
            KUBEWRIGHT_STATE=f"file://{self.directory}/state",
            KUBEWRIGHT_CLUSTER=NAME,
            KUBECONFIG=f"{self.directory}/kubeconfig",
        )

    @functools.cached_property
    def api(self) -> Api:
        return Api()

    def list_nodes(self, group: str) -> list[str]:
        return self.api.list_names("/api/v1/nodes", labelSelector=f"{GROUP}={group}")

    def find_node(self, group: str) -> str:
        return self.list_nodes(group)[0]

    def run(self, *words: str, status: int = 0) -> Output:
        """Runs kubewright. While it runs, its progress is in progress.log, and afterwards its usage is in usage.json."""
        print(f"$ kubewright {' '.join(words)}")
        command = [sys.executable, "-S", str(HERE / "usage.py"), "usage.json", self.program, *words]
        with Path("progress.log").open("w") as progress:
            done = subprocess.run(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=progress, text=True, check=False
            )
        output = Output(done.stdout, Path("progress.log").read_text())
        print(output.progress, output.result, sep="")
        expect(f"the exit code of `{' '.join(words)}`", done.returncode, status)
        return output

    def measure(self, figure: str, *words: str, status: int = 0) -> Output:
        """The same, and it records what the command has cost here and on the control-plane node."""
        program = base64.b64encode((HERE / "meter.py").read_bytes()).decode()
        command = [self.program, "ssh", self.find_node("control-plane"), "--", f'sudo python3 -c "$(echo {program} | base64 -d)"']
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as meter:
            expect("the first line of the meter", meter.stdout and meter.stdout.readline(), "ready\n")
            output = self.run(*words, status=status)
            on_node = json.loads(meter.communicate(timeout=60)[0] or "{}")
        record_figures(self.nodes, figure, json.loads(Path("usage.json").read_text()) | on_node)
        return output

    def list_late_nodes(self) -> list[str]:
        recently = datetime.now(UTC) - timedelta(seconds=35)
        leases = self.api.list_objects("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases")
        renewed = {lease["metadata"]["name"] for lease in leases if datetime.fromisoformat(lease["spec"]["renewTime"]) > recently}
        return [node for node in self.api.list_names("/api/v1/nodes") if node not in renewed]

    def expect_healthy(self) -> None:
        # `validate` tries to log in to each Node whose Lease is late, and waits for those without a machine.
        wait_until_none("Nodes whose Lease is late", 300, self.list_late_nodes)
        self.run("validate", "--wait", "10m")
