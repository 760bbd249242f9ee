"""The workloads of a cluster: for each Node 30 pods, 4 volumes and 0.4 PodDisruptionBudgets."""

import math
from dataclasses import dataclass

from kube_api import Api, Object, run_each
from ordinary import build_object, build_pod_template, build_pvc_spec, create_namespace, create_storage_class, create_volume

from cluster import SIMULATED, ZONE, wait_until_none

# A team has a namespace with these workloads. So a Node has pods of the same kinds in a cluster of any size.
NODES_OF_A_TEAM = 5
DEPLOYMENTS = {"api": 60, "worker": 30, "web": 10, "search": 5, "mail": 3, "admin": 2}
STATEFUL_SETS = {"queue": 12, "database": 5, "cache": 3}
# The first team also has the Deployment `shop`, with so many replicas for each Node of the cluster.
SHOP_PODS = 4
PATHS = {"Deployment": "/apis/apps/v1/deployments", "StatefulSet": "/apis/apps/v1/statefulsets"}


@dataclass(frozen=True)
class Workload:
    kind: str
    namespace: str
    name: str
    replicas: int
    # That of its PodDisruptionBudget, if it has one.
    max_unavailable: int | None

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def fewest_ready(self) -> int:
        return 1 if self.max_unavailable is None else self.replicas - self.max_unavailable


def list_workloads(nodes: int) -> list[Workload]:
    workloads = []
    for team in range(nodes // NODES_OF_A_TEAM):
        deployments = DEPLOYMENTS | ({} if team else {"shop": SHOP_PODS * nodes})
        largest = "api" if team else "shop"
        limits = {largest: math.ceil(deployments[largest] / 4), "database": 1}
        for kind, sizes in [("Deployment", deployments), ("StatefulSet", STATEFUL_SETS)]:
            workloads += [Workload(kind, f"team-{team}", name, size, limits.get(name)) for name, size in sizes.items()]
    return workloads


def build_budget(namespace: str, app: str, **limit: int) -> Object:
    spec = {"selector": {"matchLabels": {"app": app}}, **limit}
    return build_object("policy/v1", "PodDisruptionBudget", app, namespace, spec=spec)


def build_workload(workload: Workload) -> Object:
    template = build_pod_template(workload.name)
    template["spec"] |= {"nodeSelector": {SIMULATED: "true"}, "tolerations": [{"key": SIMULATED, "operator": "Exists"}]}
    spec = {"replicas": workload.replicas, "selector": {"matchLabels": {"app": workload.name}}, "template": template}
    if workload.kind == "StatefulSet":
        template["spec"]["containers"][0]["volumeMounts"].append({"name": "data", "mountPath": "/data"})
        pvcs = [{"metadata": {"name": "data"}, "spec": build_pvc_spec()}]
        spec |= {"serviceName": workload.name, "podManagementPolicy": "Parallel", "volumeClaimTemplates": pvcs}
    return build_object("apps/v1", workload.kind, workload.name, workload.namespace, spec=spec)


def create_workloads(api: Api, workloads: list[Workload]) -> None:
    create_storage_class(api)
    run_each(lambda name: create_namespace(api, name), {workload.namespace for workload in workloads})
    stateful = [workload for workload in workloads if workload.kind == "StatefulSet"]
    pvcs = [(one.namespace, f"data-{one.name}-{number}") for one in stateful for number in range(one.replicas)]
    run_each(lambda pvc: create_volume(api, *pvc, ZONE), pvcs)
    run_each(api.create, map(build_workload, workloads))
    wait_for_workloads(api, workloads)
    # They come last, because each change of a pod makes the controller count all pods of its PodDisruptionBudget.
    budgets = [build_budget(one.namespace, one.name, maxUnavailable=limit) for one in workloads if (limit := one.max_unavailable)]
    run_each(api.create, budgets)


def read_ready(item: Object) -> tuple[str, int]:
    return f"{item['metadata']['namespace']}/{item['metadata']['name']}", item["status"].get("readyReplicas", 0)


def wait_for_workloads(api: Api, workloads: list[Workload]) -> None:
    def list_incomplete() -> list[str]:
        ready = dict(read_ready(item) for path in PATHS.values() for item in api.list_objects(path))
        print(sum(ready.get(one.key, 0) for one in workloads), "pods are Ready")
        return [one.key for one in workloads if ready.get(one.key) != one.replicas]

    wait_until_none("workloads that lack pods", 300 + 3 * len(workloads), list_incomplete, 3 + len(workloads) / 60)
