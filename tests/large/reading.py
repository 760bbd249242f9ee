"""The steps that leave the cluster as it is: the commands that read it, and those that must refuse."""

import contextlib
import json
from collections.abc import Callable, Iterator
from compression import zstd
from pathlib import Path

from figures import KUBECTL, record_figures
from kube_api import Api, Object, locate
from ordinary import build_object, build_pvc_spec
from workloads import build_budget

from cluster import NAME, NEW_VERSION, OLD_VERSION, REFUSED, Cluster, Output, expect, wait_until_none

type Check = Callable[[Output], None]


def says(*phrases: str) -> Check:
    return lambda output: output.expect_words(*phrases)


def list_checks(cluster: Cluster) -> dict[str, Check]:
    """Each command, with what its output must show."""
    nodes = cluster.api.list_names("/api/v1/nodes")
    expect("the Nodes", len(nodes), cluster.nodes + 2)
    fifth, rest = cluster.sizes.values()

    def check_validation(output: Output) -> None:
        validation = json.loads(output.result)
        expect("the problems", validation["problems"], [])
        warnings = validation.get("warnings", [])
        expect("what was not checked", [text for text in warnings if "could not be checked" in text], [])
        output.expect_words(*nodes)

    def check_dump(_: Output) -> None:
        archive = zstd.decompress(Path("dump.tar.zst").read_bytes())
        Path("dump.tar.zst").unlink()
        expect("the Nodes that the dump does not name", [node for node in nodes if node.encode() not in archive], [])
        expect("the console outputs of machines that do not answer", archive.count(b"/console.txt\0"), cluster.nodes)

    return {
        "validate": says(f"works: {len(nodes)} nodes Ready"),
        "validate -o json": check_validation,
        "status": says(f"fifth: {fifth} of {fifth} joined", f"rest: {rest} of {rest} joined", "no changes pending"),
        "get instances": says(*nodes),
        "get instance-groups": says(f"{fifth} of {fifth}", f"{rest} of {rest}"),
        "get resources": says("vpc-"),
        "update --detailed-exitcode": says("No changes"),
        "update --yes": says("nothing changed", f"{len(nodes)} of {len(nodes)} nodes"),
        "reconcile -f current.toml --detailed-exitcode": says("No changes"),
        "rolling-update --detailed-exitcode": says(f"0 of {len(nodes)} machines need"),
        "rolling-update --all": says(f"{len(nodes)} of {len(nodes)} machines need"),
        "rolling-update --patch": says("Nothing to install"),
        f"upgrade --to {NEW_VERSION}": says(f"{OLD_VERSION} -> {NEW_VERSION}"),
        "repair --detailed-exitcode": says("Nothing to repair"),
        "repair --yes": says("Nothing to repair"),
        "certs status": says("control-plane", "real"),
        "certs renew": says("control-plane"),
        "certs rotate ca": says("team-0 rollout restart deployment/shop"),
        "etcd status": says("1 of 1 voting member healthy"),
        "etcd defrag": says("leader"),
        "dump --out dump.tar.zst": check_dump,
        "stop": says("2 machines to stop", "Auto Scaling group rest"),
        f"delete cluster {NAME}": says("Auto Scaling group rest"),
    }


def read_cluster(cluster: Cluster) -> None:
    """A command that fails does not keep the others from running."""
    Path("current.toml").write_text(cluster.run("get", "spec").result)
    failures = []
    for command, check in list_checks(cluster).items():
        try:
            check(cluster.measure(command, *command.split()))
        except AssertionError as failure:
            failures.append(f"{command}: {str(failure)[:300]}")
    if failures:
        raise AssertionError("\n".join(["these commands have failed:", *failures]))


def time_kubectl(cluster: Cluster) -> None:
    """What `validate` is compared with. The time is taken on the control-plane node, so it lacks the login."""
    script = f"sudo bash -c 'TIMEFORMAT=%R; time KUBECONFIG=/etc/kubernetes/admin.conf {KUBECTL} >/dev/null' 2>&1"
    seconds = float(cluster.measure(KUBECTL, "ssh", cluster.find_node("control-plane"), "--", script).result.split()[-1])
    on_node = json.loads(Path("figures.json").read_text())[KUBECTL]
    record_figures(cluster.nodes, KUBECTL, {"seconds": seconds} | {key: on_node[key] for key in ("node_mib", "node_cpu")})


@contextlib.contextmanager
def add_briefly(api: Api, wanted: Object) -> Iterator[str]:
    """Gives the object's path."""
    path = f"{locate(wanted)}/{wanted['metadata']['name']}"
    api.create(wanted)
    try:
        yield path
    finally:
        api.ask(path, "DELETE")
        wait_until_none("objects that are being deleted", 120, lambda: [path] if api.find(path) else [], 1)


def wait_for_status(api: Api, path: str, field: str, value: object) -> None:
    what = f"objects whose {field} is not {value}"
    wait_until_none(what, 180, lambda: [] if api.ask(path)["status"].get(field) == value else [path], 1)


def refuse_blocked_drain(cluster: Cluster) -> None:
    """The pod runs on the real worker, in the namespace of the largest Deployment."""
    api, container = cluster.api, {"name": "main", "image": "lab.local/toolbox:1", "args": ["sleep"]}
    spec = {"containers": [container], "nodeName": cluster.find_node("real"), "terminationGracePeriodSeconds": 1}
    pod = build_object("v1", "Pod", "pinned", "team-0", spec=spec)
    pod["metadata"]["labels"] = {"app": "pinned"}
    with add_briefly(api, pod), add_briefly(api, build_budget("team-0", "pinned", minAvailable=1)) as budget:
        wait_for_status(api, budget, "currentHealthy", 1)
        cluster.run("rolling-update", "--all", "--instance-group", "real", status=REFUSED).expect_words("team-0/pinned")


def build_local_volume(node: str) -> Object:
    """Its name comes after those of all other PVs."""
    on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "20Gi"},
        "local": {"path": "/mnt/records"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
    }
    return build_object("v1", "PersistentVolume", "records", spec=spec)


def keep_local_volume(cluster: Cluster) -> None:
    api = cluster.api
    before = api.list_names("/api/v1/nodes")
    spec = build_pvc_spec() | {"storageClassName": "", "volumeName": "records"}
    pvc = build_object("v1", "PersistentVolumeClaim", "records", "team-0", spec=spec)
    for group, command in [
        ("real", "update --set instance_group.real.count=0"),
        ("real", "delete instance {node}"),
        ("fifth", "rolling-update --all --instance-group fifth"),
    ]:
        node = cluster.list_nodes(group)[-1]
        with add_briefly(api, build_local_volume(node)) as volume, add_briefly(api, pvc):
            wait_for_status(api, volume, "phase", "Bound")
            cluster.run(*command.format(node=node).split(), "--yes", status=REFUSED).expect_words("team-0/records")
    expect("the Nodes", api.list_names("/api/v1/nodes"), before)
    cluster.run("update", "--detailed-exitcode")
