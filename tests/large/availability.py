"""Watches how many Ready pods each workload has while machines are replaced."""

import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from kube_api import Api, Object, Refused
from workloads import PATHS, Workload, list_workloads, read_ready, wait_for_workloads

from cluster import expect

WATCH_SECONDS = 5


def watch_ready(api: Api, path: str, is_over: Event) -> dict[str, int]:
    """The fewest Ready pods that each workload has had. A watch continues where the last one stopped, if the API server can."""
    fewest: dict[str, int] = {}
    version = ""

    def note_ready(item: Object) -> None:
        key, ready = read_ready(item)
        fewest[key] = min(ready, fewest.get(key, ready))

    while not is_over.is_set():
        try:
            if not version:
                listing = api.ask(path)
                version = listing["metadata"]["resourceVersion"]
                for item in listing["items"]:
                    note_ready(item)
            for event in api.watch(path, version, WATCH_SECONDS):
                if event["type"] == "ERROR":
                    raise Refused(f"a watch of {path}", event["object"]["code"], event["object"]["message"].encode())
                version = event["object"]["metadata"]["resourceVersion"]
                if event["type"] != "BOOKMARK":
                    note_ready(event["object"])
        except OSError as error:
            print(f"The watch was interrupted, and may have missed changes: {error}")
            version = "" if isinstance(error, Refused) else version
            time.sleep(1)
    return fewest


def describe_loss(workload: Workload, fewest: int) -> str:
    return f"{workload.key} had {fewest} of {workload.replicas} pods, and needs {workload.fewest_ready}"


@contextlib.contextmanager
def expect_available(api: Api, nodes: int) -> Iterator[None]:
    """Each workload keeps a Ready pod, or as many as its PodDisruptionBudget requires, and has all of them afterwards."""
    workloads, is_over = list_workloads(nodes), Event()
    wait_for_workloads(api, workloads)
    with ThreadPoolExecutor() as pool:
        watches = [pool.submit(watch_ready, api, path, is_over) for path in PATHS.values()]
        try:
            yield
            wait_for_workloads(api, workloads)
        finally:
            is_over.set()
    fewest = {key: ready for watch in watches for key, ready in watch.result().items()}
    losses = [describe_loss(one, fewest[one.key]) for one in workloads if fewest[one.key] < one.fewest_ready]
    expect("the workloads that lost their availability", losses, [])
    moved = sum(fewest[one.key] < one.replicas for one in workloads)
    print(f"{moved} of {len(workloads)} workloads lacked a pod for a moment, and none lacked too many.")
    if not moved:
        raise AssertionError("the watch has seen no pod leave, so it proves nothing")
