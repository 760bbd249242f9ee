"""Makes the lists of a small cluster as long as those of a real one, with objects that run nothing.

usage: ballast.py add | check

It works on the cluster of kubectl's current context. `add` may be repeated, and `check` fails if anything is missing.
"""

import sys

from kube_api import Api, run_each
from ordinary import build_object, build_pod_template, create_namespace, create_storage_class, create_volume

NAMESPACE = "ballast"
PODS = VOLUMES = 1500


def create_pod(api: Api, number: int) -> None:
    """A batch queue holds it back. It has no owner, because a controller creates only 20 pods a second."""
    template = build_pod_template("queued")
    pod = build_object("v1", "Pod", f"queued-{number}", NAMESPACE, spec=template["spec"])
    pod["metadata"] |= template["metadata"]
    pod["spec"]["schedulingGates"] = [{"name": "example.com/queue"}]
    api.create(pod)


def add_ballast(api: Api) -> None:
    create_namespace(api, NAMESPACE)
    create_storage_class(api)
    run_each(lambda number: create_pod(api, number), range(PODS))
    run_each(lambda number: create_volume(api, NAMESPACE, f"data-{number}", "us-east-1a"), range(VOLUMES))


def check_ballast(api: Api) -> None:
    pods = len(api.list_names(f"/api/v1/namespaces/{NAMESPACE}/pods", fieldSelector="spec.nodeName="))
    pvcs = len(api.list_names(f"/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims"))
    pvs = len(api.list_names("/api/v1/persistentvolumes"))
    found = f"{pods} pods without a Node, {pvcs} PVCs and {pvs} PVs"
    if pods < PODS or min(pvcs, pvs) < VOLUMES:
        raise SystemExit(f"error: the ballast has {PODS} pods and {VOLUMES} volumes, but the cluster has {found}")
    print(f"The cluster has {found}.")


if __name__ == "__main__":
    if sys.argv[1:] not in (["add"], ["check"]):
        raise SystemExit(__doc__)
    cluster = Api()
    if sys.argv[1] == "add":
        add_ballast(cluster)
    check_ballast(cluster)
