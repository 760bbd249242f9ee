"""The steps that build the cluster, and the one that deletes it."""

import contextlib
import fcntl
import json
import subprocess
import sys
from pathlib import Path
from string import Template

from workloads import create_workloads, list_workloads

from cluster import HERE, LAB, NAME, OLD_VERSION, SIMULATED, ZONE, Cluster, expect, is_ready

# A /24 for each of 2,048 Nodes.
PODS = "10.240.0.0/13"


def list_account() -> str:
    return subprocess.check_output(["lab", "account", "--without", "s3"], text=True)


def create_cluster(cluster: Cluster) -> None:
    """The two real machines. The Auto Scaling groups are still empty."""
    Path("account.txt").write_text(list_account())
    repository = json.loads(subprocess.check_output(["lab", "status", "--output", "json"]))["packages"]
    values = {"name": NAME, "version": OLD_VERSION, "zone": ZONE, "pods": PODS, "simulated": SIMULATED}
    spec = Template((HERE / "cluster.toml").read_text()).substitute(values | repository | cluster.sizes)
    Path("cluster.toml").write_text(spec + (HERE.parents[1] / "lab/settings.toml").read_text())
    cluster.run("create", "cluster", "-f", "cluster.toml", "--yes")
    cluster.run("export", "kubeconfig", "--kubeconfig", "kubeconfig")
    flannel = (LAB / "bundle/manifests/flannel.yml").read_text().replace("10.244.0.0/16", PODS)
    print(subprocess.check_output(["kubectl", "apply", "--filename", "-"], input=flannel, stderr=subprocess.STDOUT, text=True))
    cluster.expect_healthy()


def keep_kubelets_running() -> None:
    """They outlive this run, so that a cluster that is kept keeps its Nodes. They hold the lock of their log."""
    with Path("kubelets.log").open("a") as log:
        try:
            fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        command = [sys.executable, str(HERE / "kubelets.py")]
        kubelets = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    with contextlib.suppress(subprocess.TimeoutExpired):
        kubelets.wait(10)
        raise AssertionError("the stand-ins of the kubelets have exited; see kubelets.log and kwok.log")


def add_workers(cluster: Cluster) -> None:
    edits = [f"--set=instance_group.{group}.scale.min={size}" for group, size in cluster.sizes.items()]
    cluster.measure("update --yes, which adds the workers", "update", *edits, "--yes")
    nodes = cluster.api.list_objects("/api/v1/nodes", labelSelector=SIMULATED)
    expect("the Ready Nodes without a machine", sum(map(is_ready, nodes)), cluster.nodes)


def add_workloads(cluster: Cluster) -> None:
    api = cluster.api
    create_workloads(api, list_workloads(cluster.nodes))
    running = api.list_names("/api/v1/pods", labelSelector="app.kubernetes.io/part-of=shop", fieldSelector="status.phase=Running")
    expect("the running pods", len(running), 30 * cluster.nodes)
    expect("the PVs", len(api.list_names("/api/v1/persistentvolumes")), 4 * cluster.nodes)
    protected = api.list_names("/apis/policy/v1/poddisruptionbudgets", fieldSelector="metadata.namespace!=kube-system")
    expect("the PodDisruptionBudgets", len(protected), 2 * cluster.nodes // 5)


def delete_cluster(cluster: Cluster) -> None:
    cluster.run("delete", "cluster", NAME, "--purge", "--yes")
    Path("kubeconfig").unlink(missing_ok=True)
    expect("the account", list_account(), Path("account.txt").read_text())
