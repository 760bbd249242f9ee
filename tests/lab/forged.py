"""Runs on a worker of an Auto Scaling group, and tries what no worker may do."""

import base64
import subprocess
import tempfile
from pathlib import Path

import join
from kube import Api, Refused
from machine import CA, settings

api = Api(settings()["server"], CA, token=join.token())
subject = "/O=system:nodes/CN=system:node:i-0123456789abcdef0"
make = ["openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-keyout", "/dev/null", "-subj", subject]
request = base64.b64encode(subprocess.run(make, capture_output=True, check=True).stdout).decode()
spec = {"request": request, "signerName": "kubernetes.io/kube-apiserver-client-kubelet", "usages": ["client auth"]}
try:
    api.ask("/apis/certificates.k8s.io/v1/certificatesigningrequests", "POST", {"metadata": {"name": "other"}, "spec": spec})
except Refused as error:
    print("refused: another Node's certificate" if error.status == 403 else error)

name = settings()["secret"]
secret = api.ask("/api/v1/namespaces/kube-system/secrets/" + name)
with tempfile.TemporaryDirectory() as directory:
    text = join.verified(secret, name, CA, Path(directory))
    secret["data"]["data"] = base64.b64encode(text.replace("kubeadm", "kubeadn").encode()).decode()
    try:
        join.verified(secret, name, CA, Path(directory))
    except OSError:
        print("refused: changed bootstrap data")
