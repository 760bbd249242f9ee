"""A clock, an AWS account and an API server in memory. No test reaches the metadata service or AWS."""

import subprocess
import tempfile
import unittest
from itertools import pairwise
from pathlib import Path
from typing import Any
from unittest import mock
from xml.etree import ElementTree

NODE, ADDRESS = "i-0a", "10.20.0.4"
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -nodes"


class Process:
    """A step whose script is its duration in seconds, its exit code and its output."""

    def __init__(self, world: World, command: list[str], output: Any) -> None:
        seconds, code, text = Path(command[-1]).read_text().split(" ", 2)
        output.write(text)
        world.started.append(Path(command[-1]).stem)
        self.world, self.end, self.code = world, world.now + int(seconds), int(code)
        self.returncode: int | None = None

    def wait(self, seconds: float) -> None:
        self.world.now = min(self.end, self.world.now + seconds)
        if self.world.now < self.end:
            raise subprocess.TimeoutExpired("step", seconds)
        self.returncode = self.code


def step(name: str, seconds: int = 1, code: int = 0, output: str = "") -> dict[str, Any]:
    return {"name": name, "hash": "h", "seconds": 3600, "script": f"{seconds} {code} {output}"}


class World(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory, self.now = Path(directory.name), 0.0
        self.calls: list[tuple[float, str, dict[str, str]]] = []
        self.writes: list[tuple[str, str, Any]] = []
        self.started: list[str] = []
        self.instances: dict[str, str] = {}
        self.metadata = {"instance-id": NODE, "local-ipv4": ADDRESS, "placement/availability-zone": "us-east-1a"}
        self.settings = {"region": "us-east-1", "group": "nodes", "join": "launch", "drain": "terminate", "bakes": False}
        self.replace("aws.send", lambda *request: self.fail(f"a request would leave this machine: {request}"))
        self.replace("aws.metadata", lambda path: self.metadata.get(path, ""))
        self.replace("aws.call", self.call)
        self.replace("time.monotonic", lambda: self.now)
        self.replace("time.sleep", self.sleep)
        self.replace("machine.next_heartbeat", 0.0)
        for module in ("machine", "join", "drain"):
            self.replace(f"{module}.DIRECTORY", self.directory)
            self.replace(f"{module}.settings", lambda: self.settings)
            self.replace(f"{module}.as_kubelet", lambda: self)

    def replace(self, name: str, value: Any) -> None:
        patch = mock.patch(name, value, create=True)
        patch.start()
        self.addCleanup(patch.stop)

    def replace_processes(self) -> None:
        self.replace("subprocess.Popen", lambda command, stdout, **_: Process(self, command, stdout))

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        self.assertLess(self.now, 86400, "the program never ends")

    def call(self, _region: str, _service: str, action: str, fields: dict[str, str]) -> ElementTree.Element:
        self.calls.append((self.now, action, fields))
        items = "".join(self.instances.get(value, "") for value in fields.values())
        return ElementTree.fromstring(f'<answer xmlns="urn:test"><instancesSet>{items}</instancesSet></answer>')

    def sent(self, action: str, field: str) -> list[str]:
        return [fields[field] for _, name, fields in self.calls if name == action]

    def results(self) -> list[str]:
        return self.sent("CompleteLifecycleAction", "LifecycleActionResult")

    def longest_silence(self) -> float:
        times = [0.0, *(at for at, action, _ in self.calls if "Lifecycle" in action), self.now]
        return max(later - earlier for earlier, later in pairwise(times))

    def openssl(self, words: str) -> bytes:
        return subprocess.run(["openssl", *words.split()], cwd=self.directory, capture_output=True, check=True).stdout

    def make_ca(self, name: str) -> Path:
        """It has no key usage, like that of a plain `openssl req -x509`."""
        (self.directory / "config").write_text("[req]\ndistinguished_name=req\n[ca]\nbasicConstraints=critical,CA:true\n")
        self.openssl(f"req -x509 {NEW_KEY} -config config -extensions ca -subj /CN={name} -keyout {name}.key -out {name}.crt")
        return self.directory / f"{name}.crt"
