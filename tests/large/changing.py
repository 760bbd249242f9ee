"""The steps that replace machines, restore etcd and upgrade. Each leaves the cluster healthy."""

import subprocess
from collections import Counter
from pathlib import Path

from availability import expect_available
from figures import DRAIN
from ordinary import build_object
from workloads import list_workloads, wait_for_workloads

from cluster import LAB, NEW_VERSION, Cluster, expect


def expect_replaced(cluster: Cluster, group: str, before: list[str], replaced: list[str]) -> None:
    after = cluster.list_nodes(group)
    expect(f"the Nodes that have left {group}", sorted(set(before) - set(after)), sorted(replaced))
    expect(f"the size of {group}", len(after), len(before))
    cluster.expect_healthy()


def drain_worker(cluster: Cluster) -> None:
    """It takes the worker whose number of pods is nearest to the average, so that sizes can be compared."""
    before = cluster.list_nodes("rest")
    pods = {node: len(cluster.api.list_names("/api/v1/pods", fieldSelector=f"spec.nodeName={node}")) for node in before[:10]}
    node = min(pods, key=lambda node: abs(pods[node] - 32))
    print(f"{node} has {pods[node]} pods.")
    with expect_available(cluster.api, cluster.nodes):
        cluster.measure(DRAIN, "delete", "instance", node, "--yes")
    expect_replaced(cluster, "rest", before, [node])


def repair_worker(cluster: Cluster) -> None:
    """It takes the real worker, because an Auto Scaling group replaces its own."""
    before = cluster.list_nodes("real")
    print(subprocess.check_output(["aws", "ec2", "terminate-instances", "--instance-ids", *before], text=True))
    cluster.measure("repair --yes, of a terminated worker", "repair", "--yes")
    expect_replaced(cluster, "real", before, before)


def roll_workers(cluster: Cluster) -> None:
    before = cluster.list_nodes("fifth")
    with expect_available(cluster.api, cluster.nodes):
        cluster.measure("rolling-update --yes, of a fifth", "rolling-update", "--all", "--instance-group", "fifth", "--yes")
    expect_replaced(cluster, "fifth", before, before)


def restore_snapshot(cluster: Cluster) -> None:
    """No worker joins in between, because kubewright would log in to it to register its Node again."""
    api, secrets = cluster.api, "/api/v1/namespaces/default/secrets"
    nodes = api.list_names("/api/v1/nodes")
    api.create(build_object("v1", "Secret", "kept", "default"))
    cluster.measure("etcd snapshot", "etcd", "snapshot")
    api.ask(f"{secrets}/kept", "DELETE")
    api.create(build_object("v1", "Secret", "later", "default"))
    cluster.measure("etcd restore", "etcd", "restore", "latest")
    cluster.measure("etcd restore --yes", "etcd", "restore", "latest", "--yes")
    expect("the Secrets", api.list_names(secrets), ["kept"])
    expect("the Nodes", api.list_names("/api/v1/nodes"), nodes)
    cluster.expect_healthy()
    wait_for_workloads(api, list_workloads(cluster.nodes))


def import_images(cluster: Cluster, group: str, archives: list[Path]) -> None:
    """The lab has no registry to pull them from."""
    for archive in archives:
        command = [cluster.program, "ssh", cluster.find_node(group), "--", "sudo ctr --namespace k8s.io images import -"]
        with archive.open("rb") as file:
            print(subprocess.check_output(command, stdin=file, text=True))


def try_upgrade(cluster: Cluster) -> None:
    images = LAB / "cache/kubernetes" / NEW_VERSION / "images"
    everywhere = [images / f"{name}.tar" for name in ("coredns", "kube-proxy", "pause")]
    components = [images / f"{name}.tar" for name in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")]
    import_images(cluster, "real", everywhere)
    import_images(cluster, "control-plane", [*everywhere, *components, Path("patched-etcd.tar")])
    cluster.measure("upgrade --trial --yes", "upgrade", "--to", NEW_VERSION, "--trial", "--yes")
    expect("the API server", cluster.api.ask("/version")["gitVersion"], f"v{NEW_VERSION}")
    cluster.expect_healthy()


def finish_upgrade(cluster: Cluster) -> None:
    """It replaces every worker without a machine, so all pods move."""
    with expect_available(cluster.api, cluster.nodes):
        cluster.measure("upgrade --finish --yes", "upgrade", "--finish", "--yes")
    versions = Counter(node["status"]["nodeInfo"]["kubeletVersion"] for node in cluster.api.list_objects("/api/v1/nodes"))
    expect("the kubelets", dict(versions), {f"v{NEW_VERSION}": cluster.nodes + 2})
    cluster.expect_healthy()
    cluster.run("update", "--detailed-exitcode")
