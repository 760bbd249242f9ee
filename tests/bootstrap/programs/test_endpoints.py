"""How a machine finds the API servers without a hosted zone, and AWS behind a proxy."""

import contextlib
import json
from typing import Any
from unittest import mock

import aws
import endpoints
from kube import Refused
from world import World

OLD, NEW, OTHER = "10.0.0.100", "10.0.0.2", "10.0.0.3"


class Following(World):
    def setUp(self) -> None:
        super().setUp()
        self.hosts, self.copy = self.directory / "hosts", self.directory / "pod-hosts"
        self.hosts.write_text("127.0.0.1 localhost")
        (self.directory / "copies.json").write_text(json.dumps([f"{self.directory}/pod-*"]))
        self.settings.update(server="api.internal.dev:6443", control_plane="control-plane.dev")
        fakes = {"HOSTS": self.hosts, "HERE": self.directory, "settings": lambda: self.settings, "token": str, "Api": self.connect}
        for name, value in fakes.items():
            self.replace(f"endpoints.{name}", value)
        self.follower = endpoints.Follower()
        self.serve(OLD)
        self.follower.refresh()
        self.calls.clear()

    def serve(self, *addresses: str) -> None:
        """EC2 also lists an instance that is no API server of this cluster."""
        self.servers = addresses
        self.answer: Any = {"endpoints": [{"addresses": [address]} for address in addresses]}
        item = "<item><privateIpAddress>{}</privateIpAddress><instanceState><name>running</name></instanceState></item>"
        self.instances["control-plane.dev"] = "".join(map(item.format, [OTHER, *addresses]))

    def connect(self, *arguments: str) -> Any:
        if arguments[-1] not in self.servers:
            raise OSError("timed out")
        return mock.Mock(ask=mock.Mock(side_effect=[self.answer]))

    def follow(self, seconds: int) -> set[str]:
        for _ in range(seconds // endpoints.PERIOD):
            self.sleep(endpoints.PERIOD)
            with contextlib.suppress(OSError):
                self.follower.refresh()
        return set(endpoints.read_addresses())

    def test_a_roll_reaches_the_mounted_copies_without_a_call_of_ec2(self) -> None:
        before = self.hosts.read_bytes() + b"10.9.9.9 alias\xff\n"
        self.copy.write_bytes(before)
        (self.directory / "pod-own").write_text("10.244.0.2 web\n")
        with self.copy.open("rb") as mounted:
            for servers in [(OLD, NEW), (NEW,)]:
                self.serve(*servers)
                self.assertEqual(self.follow(10), set(servers))
            self.assertEqual(mounted.read(), before.replace(OLD.encode(), NEW.encode()))
        self.assertEqual(((self.directory / "pod-own").read_text(), self.calls), ("10.244.0.2 web\n", []))

    def test_an_outage_keeps_the_addresses_and_ec2_names_the_new_ones(self) -> None:
        self.serve()
        self.assertEqual(self.follow(600), {OLD})
        self.assertLessEqual(len(self.calls), 20)
        self.serve(NEW)
        self.assertEqual(self.follow(90), {NEW})

    def test_a_server_without_a_usable_list_stays(self) -> None:
        for self.answer in [{"endpoints": None}, Refused(404, ""), {"endpoints": [{"addresses": ["10.0.0.9 registry"]}]}]:
            self.assertEqual(self.follow(100), {OLD})


class Proxy(World):
    def test_the_file_of_the_step_takes_the_place_of_that_of_the_user_data(self) -> None:
        of_step, of_user_data = files = [self.directory / name for name in ("step", "user-data")]
        self.replace("aws.PROXY_FILES", files)
        urls = [aws.METADATA, "https://sts.x.amazonaws.com/", "https://ec2.x.amazonaws.com/"]
        self.assertEqual([aws.find_proxy(url) for url in urls], ["", "", ""])
        of_step.touch()
        of_user_data.write_text("https_proxy=http://a:1\nno_proxy=\n")
        self.assertEqual([aws.find_proxy(url) for url in urls], ["", "http://a:1", "http://a:1"])
        of_step.write_text("https_proxy=http://u:p@a:1\nno_proxy=sts.x.amazonaws.com,2.x.amazonaws.com\n")
        self.assertEqual([aws.find_proxy(url) for url in urls], ["", "", "http://u:p@a:1"])
