"""How a machine drains its Node before it lets its group terminate it."""

import json
from datetime import UTC, datetime
from typing import Any
from unittest import mock

import drain
from kube import Refused
from world import World, step


def pod(name: str, owner: str = "ReplicaSet", phase: str = "Running") -> Any:
    return {"metadata": {"name": name, "namespace": "shop", "ownerReferences": [{"kind": owner}]}, "status": {"phase": phase}}


class Drain(World):
    blocked_until = attached_until = 0

    def ask(self, path: str, method: str = "GET", body: Any = None) -> Any:
        if method == "GET":
            return {"items": self.pods, "status": {"volumesAttached": ["volume"] if self.now < self.attached_until else []}}
        if method == "POST" and self.now < self.blocked_until:
            raise Refused(429, "")
        self.writes.append((method, path, body))
        self.pods: list[Any] = [one for one in self.pods if one["metadata"]["name"] not in path.split("/")]

    def leave(self, *pods: Any, **more: Any) -> list[str]:
        """Returns the requests that removed pods."""
        self.pods = list(pods)
        data = self.directory / "bootstrap.json"
        data.write_text(json.dumps({"prelude": "", "user": "admin", "force": False, "drain_timeout": 300, "leave": [], **more}))
        self.metadata["autoscaling/target-lifecycle-state"] = "Terminated"
        self.replace("drain.CERTIFICATE", str(data))
        self.replace_processes()
        drain.main()
        self.assertEqual(self.results(), ["CONTINUE"])
        return [f"{method} {path.partition('/shop/pods/')[2]}" for method, path, _ in self.writes if method != "PATCH"]

    def test_the_node_is_cordoned_first_and_only_running_workloads_are_evicted(self) -> None:
        others = [pod("cni", "DaemonSet"), pod("static", "Node"), pod("done", phase="Succeeded"), pod("dead", phase="Failed")]
        self.assertEqual(self.leave(pod("web"), *others), ["POST web/eviction"])
        self.assertEqual(self.writes[0][2]["spec"], {"unschedulable": True})

    def test_a_disruption_budget_is_waited_for_with_heartbeats(self) -> None:
        self.blocked_until = 2000
        self.assertEqual(self.leave(pod("web")), ["POST web/eviction"])
        self.assertLessEqual(self.longest_silence(), 120)

    def test_force_deletes_pods_only_after_the_timeout(self) -> None:
        self.blocked_until = 2000
        self.assertEqual(self.leave(pod("web"), force=True), ["DELETE web"])
        self.assertAlmostEqual(self.now, 305, delta=5)

    def test_volumes_get_a_minute_to_detach(self) -> None:
        self.attached_until = 2000
        self.leave(pod("web"))
        self.assertAlmostEqual(self.now, 65, delta=5)

    def test_a_machine_that_is_cut_off_gives_up_without_heartbeats(self) -> None:
        self.replace("drain.as_kubelet", mock.Mock(side_effect=OSError))
        self.leave(pod("web"))
        self.assertEqual((self.now, len(self.calls)), (240, 1))

    def test_many_short_scripts_keep_the_hook_waiting(self) -> None:
        self.leave(leave=[step(f"script:{number}", 50) for number in range(13)])
        self.assertLessEqual(self.longest_silence(), 120)
        self.assertEqual(set(self.sent("RecordLifecycleActionHeartbeat", "LifecycleHookName")), {"terminate"})

    def test_a_failed_script_does_not_keep_the_machine(self) -> None:
        self.leave(leave=[step("a", code=1), step("b")])
        self.assertEqual(self.started, ["a"])

    def test_a_terminating_pod_counts_until_30_seconds_after_its_grace_period(self) -> None:
        ending = pod("web")
        ending["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
        for second, counts in [(29, True), (30, False)]:
            self.assertEqual(drain.has_to_go(ending, datetime(2026, 1, 1, 0, 0, second, tzinfo=UTC)), counts)

    def test_a_spot_notice_starts_the_drain_and_a_silent_metadata_service_does_not(self) -> None:
        self.metadata["autoscaling/target-lifecycle-state"] = "InService"
        self.assertFalse(drain.is_ending())
        self.metadata["spot/instance-action"] = '{"action": "terminate"}'
        self.assertTrue(drain.is_ending())
        self.replace("aws.metadata", mock.Mock(side_effect=OSError))
        self.assertFalse(drain.is_ending())
