"""How a machine checks its bootstrap data, runs its steps, and answers its launch hook."""

import base64
import json
from typing import Any
from unittest import mock

import join
import machine
from world import ADDRESS, NODE, World, step

READY = {"name": "ready", "seconds": 600, "label": "admitted", "serving": False, "ready": True}


class BootstrapData(World):
    def fetch(self, signer: str, name: str = "nodes", added: bytes = b"") -> Any:
        bundle = self.directory / "bundle"
        bundle.write_text(self.make_ca("old").read_text() + self.make_ca("new").read_text())
        self.make_ca("other")
        text = json.dumps({"name": name, "script": "<kubewright:instance> <kubewright:address>"}).encode()
        (self.directory / "text").write_bytes(text)
        parts = {"data": text + added, "signature": self.openssl(f"dgst -sha256 -sign {signer}.key text")}
        secret = {"data": {part: base64.b64encode(value) for part, value in parts.items()}}
        self.settings.update(server="", secret="nodes", audience="")
        self.replace("join.CA", str(bundle))
        self.replace("join.Api", lambda *_, token, address: mock.Mock(ask=lambda _: secret))
        join.fetch()
        return json.loads((self.directory / "bootstrap.json").read_text())

    def test_either_ca_of_a_rotation_may_sign(self) -> None:
        for signer in ("old", "new"):
            self.assertEqual(self.fetch(signer)["script"], f"{NODE} {ADDRESS}")

    def test_another_signer_another_group_and_an_edit_are_refused(self) -> None:
        for case in [("other", "nodes", b""), ("new", "gpu", b""), ("new", "nodes", b" ")]:
            self.assertRaisesRegex(OSError, "not the one that kubewright signed", self.fetch, *case)
            self.assertFalse((self.directory / "bootstrap.json").exists())

    def test_only_plain_metadata_goes_into_scripts(self) -> None:
        for self.metadata["local-ipv4"] in ("", "a'b"):
            self.assertRaisesRegex(OSError, "has no local-ipv4", self.fetch, "new")


class Steps(World):
    ready_at = 0

    def ask(self, _path: str) -> Any:
        conditions = [{"type": "Ready", "status": str(self.now >= self.ready_at)}]
        return {"metadata": {"labels": {"admitted": ""}}, "status": {"conditions": conditions}}

    def join(self, *steps: Any) -> bool:
        (self.directory / "bootstrap.json").write_text(json.dumps({"prelude": "", "user": "admin", "join": steps}))
        self.replace("join.fetch", lambda: None)
        self.replace_processes()
        join.main()
        return (self.directory / "joined").exists()

    def test_many_short_steps_keep_the_hook_waiting(self) -> None:
        self.assertTrue(self.join(*(step(str(number), 50) for number in range(13))))
        self.assertLessEqual(self.longest_silence(), 120)
        self.assertEqual(self.results(), ["CONTINUE"])

    def test_a_long_step_and_a_long_wait_keep_it_waiting_with_few_calls(self) -> None:
        self.ready_at = 1400
        self.assertTrue(self.join(step("packages", 900), READY))
        self.assertLessEqual(self.longest_silence(), 120)
        self.assertLessEqual(len(self.calls), self.now / 60 + 2)

    def test_the_first_heartbeat_makes_up_for_a_slow_boot(self) -> None:
        self.now = 580
        self.join(step("packages", 50))
        self.assertLess(self.longest_silence(), 600)

    def test_a_failed_heartbeat_does_not_fail_the_step(self) -> None:
        self.replace("aws.metadata", mock.Mock(side_effect=[OSError(), *[NODE] * 9]))
        self.assertTrue(self.join(step("packages", 200)))
        self.assertEqual(self.started, ["packages"])

    def test_a_failed_step_is_tried_again_and_then_abandons_the_launch(self) -> None:
        self.assertFalse(self.join(step("packages", 20, code=1), step("join")))
        self.assertEqual((self.started, self.results()), (["packages", "packages"], ["ABANDON"]))

    def test_a_node_that_is_not_admitted_or_not_ready_abandons_the_launch(self) -> None:
        self.assertFalse(self.join({**READY, "label": "other"}))
        self.ready_at = 5000
        self.assertFalse(self.join(READY))
        self.assertEqual(self.results(), ["ABANDON", "ABANDON"])

    def test_only_steps_with_the_same_name_and_hash_count_as_done(self) -> None:
        (self.directory / "journal").write_text("a h date\nb older date\nabc h date\n")
        self.join(step("a"), step("b"), step("c"))
        self.assertEqual(self.started, ["b", "c"])

    def test_a_machine_without_a_group_calls_no_hook(self) -> None:
        self.settings["group"] = None
        self.assertEqual((self.join(step("packages", 200)), self.calls), (True, []))

    def test_the_output_of_the_specs_scripts_stays_off_the_console(self) -> None:
        self.replace_processes()
        for name, shown in [("packages", ["secret", "cause: why"]), ("script:own", ["cause: why"])]:
            with self.assertRaises(OSError) as raised:
                machine.run({"prelude": "", "user": ""}, step(name, code=1, output="secret\ncause: why"), "join")
            self.assertEqual(str(raised.exception).splitlines()[1:], shown)
