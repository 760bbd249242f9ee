"""Pods and volumes of the size that they have in real clusters."""

import hashlib
import uuid

from kube_api import Api, Object, locate

STORAGE_CLASS = "ordinary-gp3"
DRIVER = "ebs.csi.aws.com"
VARIABLES = 20


def build_object(version: str, kind: str, name: str, namespace: str = "", **fields: object) -> Object:
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def create_namespace(api: Api, name: str) -> None:
    api.create(build_object("v1", "Namespace", name))
    # Pods are refused until it exists, and the controller manager may be busy.
    api.create(build_object("v1", "ServiceAccount", "default", name))


def build_pod_template(app: str) -> Object:
    """It meets the Pod Security level `restricted`. Its image does not exist, so no real kubelet must get it."""
    settings = [{"name": f"SETTING_{n}", "value": f"https://service-{n}.shop.svc.cluster.local"} for n in range(VARIABLES)]
    container = {
        "name": "main",
        "image": f"registry.example.com/shop/{app}:1.42.7",
        "args": ["serve", "--listen=:8080", "--metrics=:9090", "--log-format=json"],
        "env": [*settings, {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "ports": [{"name": "http", "containerPort": 8080}, {"name": "metrics", "containerPort": 9090}],
        "resources": {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "512Mi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
        "livenessProbe": {"httpGet": {"path": "/alive", "port": "http"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
    }
    return {
        "metadata": {
            "labels": {"app": app, "app.kubernetes.io/part-of": "shop", "app.kubernetes.io/version": "1.42.7"},
            "annotations": {"prometheus.io/port": "9090", "checksum/config": hashlib.sha256(app.encode()).hexdigest()},
        },
        "spec": {
            "containers": [container],
            "securityContext": {"runAsNonRoot": True, "runAsUser": 65534, "seccompProfile": {"type": "RuntimeDefault"}},
            "volumes": [{"name": "tmp", "emptyDir": {}}],
        },
    }


def create_storage_class(api: Api) -> None:
    fields = {"provisioner": DRIVER, "volumeBindingMode": "WaitForFirstConsumer", "parameters": {"type": "gp3"}}
    api.create(build_object("storage.k8s.io/v1", "StorageClass", STORAGE_CLASS) | fields)


def build_pvc_spec() -> Object:
    return {"accessModes": ["ReadWriteOnce"], "storageClassName": STORAGE_CLASS, "resources": {"requests": {"storage": "20Gi"}}}


def create_volume(api: Api, namespace: str, name: str, zone: str) -> None:
    """A bound PVC of this name, with a PV as the EBS driver provisions it. EC2 has no such volume."""
    identity = uuid.uuid5(uuid.NAMESPACE_URL, f"{namespace}/{name}")
    pvc = build_object("v1", "PersistentVolumeClaim", name, namespace, spec=build_pvc_spec() | {"volumeName": f"pvc-{identity}"})
    pvc["metadata"]["annotations"] = {"volume.kubernetes.io/storage-provisioner": DRIVER}
    uid = api.create(pvc)["metadata"]["uid"]
    size = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "20Gi"}}
    in_zone = {"key": "topology.kubernetes.io/zone", "operator": "In", "values": [zone]}
    spec = size | {
        "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": namespace, "name": name, "uid": uid},
        "csi": {
            "driver": DRIVER,
            "fsType": "ext4",
            "volumeHandle": f"vol-0{identity.hex[:16]}",
            "volumeAttributes": {"storage.kubernetes.io/csiProvisionerIdentity": f"1767225600000-4242-{DRIVER}"},
        },
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [in_zone]}]}},
        "persistentVolumeReclaimPolicy": "Delete",
        "storageClassName": STORAGE_CLASS,
    }
    pv = build_object("v1", "PersistentVolume", f"pvc-{identity}", spec=spec)
    pv["metadata"]["annotations"] = {"pv.kubernetes.io/provisioned-by": DRIVER}
    api.create(pv)
    # At its default rate of requests, the controller manager would take minutes to bind them all.
    api.ask(f"{locate(pv)}/pvc-{identity}/status", "PATCH", {"status": {"phase": "Bound"}})
    bound = {"metadata": {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}, "status": {"phase": "Bound", **size}}
    api.ask(f"{locate(pvc)}/{name}/status", "PATCH", bound)
