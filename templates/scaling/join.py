"""Joins this machine to its cluster. With the argument `token`, it prints a credential for kubeadm and the kubelet."""

import base64
import functools
import json
import pwd
import random
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import aws
from kube import Api, Refused
from machine import CA, DIRECTORY, HERE, as_kubelet, hook, list_control_planes, run, send_heartbeat, settings

HOLES = {"instance": "instance-id", "address": "local-ipv4", "zone": "placement/availability-zone"}


def token() -> str:
    fields = {"Audience.member.1": settings()["audience"], "SigningAlgorithm": "RS256", "DurationSeconds": "300"}
    return aws.call(settings()["region"], "sts", "GetWebIdentityToken", fields).findtext(".//{*}WebIdentityToken", "")


def verified(secret: Any, name: str, ca: str, directory: Path) -> str:
    """The bootstrap data, if one of the cluster's CAs has signed it for this group."""
    files = {part: directory / f"bootstrap.{part}" for part in ("data", "signature", "key")}
    for part in ("data", "signature"):
        files[part].write_bytes(base64.b64decode(secret.get("data", {}).get(part, "")))

    def signs(certificate: str, digest: str) -> bool:
        subprocess.run(["openssl", "x509", "-noout", "-pubkey", "-out", files["key"]], input=certificate, text=True, check=False)
        check = ["openssl", "dgst", digest, "-verify", str(files["key"]), "-signature", str(files["signature"]), str(files["data"])]
        return subprocess.run(check, capture_output=True, check=False).returncode == 0

    certificates = re.findall(r"-----BEGIN.*?-----END CERTIFICATE-----", Path(ca).read_text(), re.DOTALL)
    is_signed = any(signs(one, digest) for one in certificates for digest in ("-sha256", "-sha384", "-sha512"))
    if not is_signed or json.loads(files["data"].read_text())["name"] != name:
        raise OSError(f"the Secret {name} is not the one that kubewright signed")
    return files["data"].read_text()


def fetch() -> None:
    of, bearer = settings(), token()
    addresses = list_control_planes() if of.get("control_plane") else [""]
    if not addresses:
        raise OSError("no control-plane node is running")
    try:
        api = Api(of["server"], CA, token=bearer, address=random.choice(addresses))
        secret = api.ask("/api/v1/namespaces/kube-system/secrets/" + of["secret"])
    except Refused as error:
        claims = base64.urlsafe_b64decode(bearer.split(".")[1] + "==").decode() if error.status == 401 else "accepted"
        raise OSError(f"{error}; the token's claims: {claims}") from None
    text = verified(secret, of["secret"], CA, DIRECTORY)
    for hole, path in HOLES.items():
        value = aws.metadata(path)
        if not re.fullmatch("[a-z0-9.-]+", value):
            raise OSError(f"the metadata service has no {path}")
        text = text.replace(f"<kubewright:{hole}>", value)
    (DIRECTORY / "bootstrap.json").write_text(text)


def check_node(step: Any) -> None:
    node = as_kubelet().ask("/api/v1/nodes/" + aws.metadata("instance-id"))
    if step["label"] not in node["metadata"]["labels"]:
        raise OSError("no control-plane node has labelled this Node; see `journalctl -u kubewright-admit` there")
    if step["serving"] and not Path("/var/lib/kubelet/pki/kubelet-server-current.pem").exists():
        raise OSError("the kubelet's serving certificate is not approved")
    if step["ready"] and not any(one["type"] == "Ready" and one["status"] == "True" for one in node["status"]["conditions"]):
        raise OSError("the Node is not Ready")


def until(seconds: float, attempt: Callable[[], None]) -> None:
    end, said = time.monotonic() + seconds, time.monotonic()
    while True:
        try:
            return attempt()
        except OSError as error:
            if time.monotonic() > end:
                raise
            if time.monotonic() > said + 60:
                print(f"kubewright: {error}")
                said = time.monotonic()
        send_heartbeat("join")
        time.sleep(2)


def seal(data: Any) -> None:
    """Removes what belongs to this machine alone. The journal keeps the steps that do not name it."""
    shared = {step["name"] for step in data["join"] if not step.get("own")}
    lines = [line for line in (DIRECTORY / "journal").read_text().splitlines(keepends=True) if line.split(" ")[0] in shared]
    (DIRECTORY / "journal").write_text("".join(lines))
    subprocess.run(["systemctl", "disable", "kubewright-join", "kubewright-drain"], check=False)
    for path in [*DIRECTORY.glob("bootstrap.*"), *(Path(user.pw_dir, ".ssh/authorized_keys") for user in pwd.getpwall())]:
        if path.is_file():
            path.unlink()
    for directory in (DIRECTORY / "run", HERE):
        shutil.rmtree(directory)
    # A machine from the image has to use the proxy of its own user data.
    for path in [Path("/etc/machine-id"), *DIRECTORY.glob("proxy")]:
        path.write_text("")
    print("kubewright: this machine is ready to become an image")


def join() -> None:
    until(600, fetch)
    data = json.loads((DIRECTORY / "bootstrap.json").read_text())
    bakes = settings()["bakes"]
    steps = [step for step in data["join"] if step["name"] in data["bake"]] + data["bake_only"] if bakes else data["join"]
    for step in steps:
        print(f"kubewright: step {step['name']}")
        if "script" in step:
            until(30, functools.partial(run, data, step, "join"))
        else:
            until(step["seconds"], functools.partial(check_node, step))
    if bakes:
        seal(data)
        return
    until(120, lambda: hook("join", "CONTINUE"))
    (DIRECTORY / "joined").touch()
    print("kubewright: this machine has joined")


def main() -> None:
    if sys.argv[1:] == ["token"]:
        print(json.dumps({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": token()}}))
        return
    DIRECTORY.mkdir(exist_ok=True)
    try:
        join()
    except OSError as error:
        print(f"kubewright: this machine cannot join: {error}")
        hook("join", "ABANDON")


if __name__ == "__main__":
    main()
