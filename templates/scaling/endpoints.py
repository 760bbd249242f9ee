"""Keeps the addresses of the API servers in /etc/hosts, on a machine that joins a cluster without a hosted zone by itself.

It comes with the bootstrap data, so the modules that it imports may be those of an earlier version.
"""

import contextlib
import glob
import hashlib
import ipaddress
import json
import os
import random
import re
import sys
import time
from pathlib import Path

from join import token
from kube import Api, Refused
from machine import CA, CERTIFICATE, HERE, list_control_planes, settings

HOSTS = Path("/etc/hosts")
SLICE = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes?resourceVersion=0"
BEGIN, END = b"# kubewright endpoint: begin\n", b"# kubewright endpoint: end\n"
BLOCK = re.compile(BEGIN + b"([^#]*)" + END)
# Seconds. A control-plane node serves for at least 30 after its successor has begun to.
PERIOD = 10
# A pod can write to its copy.
LARGEST_COPY = 1 << 20


def read_addresses() -> list[str]:
    block = BLOCK.search(HOSTS.read_bytes())
    return block[1].decode().split()[::2] if block else []


def ask_api_servers(addresses: list[str]) -> set[str]:
    """The endpoints of the Service `kubernetes`, from the first address that answers. Empty if none does."""
    certificate, bearer = (CERTIFICATE, "") if os.path.exists(CERTIFICATE) else ("", token())
    without_list = set()
    for address in addresses:
        try:
            api = Api(settings()["server"], CA, certificate, bearer, address)
            endpoints = api.ask(SLICE).get("endpoints") or []
            # After a restore, the list has the servers of the snapshot for a moment.
            return {address, *(str(ipaddress.IPv4Address(one)) for endpoint in endpoints for one in endpoint["addresses"])}
        except (OSError, ValueError) as error:
            print(f"{address}: {error}")
            if isinstance(error, Refused) and error.status in (403, 404):
                without_list.add(address)
    return without_list


def render_block(addresses: set[str]) -> bytes:
    """Programs try the addresses in this order, which differs from machine to machine."""
    name = settings()["server"].split(":")[0]
    ordered = sorted(addresses, key=lambda address: hashlib.sha256(f"{os.uname().nodename} {address}".encode()).digest())
    return BEGIN + "".join(f"{address} {name}\n" for address in ordered).encode() + END


def replace_block(path: str, block: bytes, limit: int) -> None:
    """Writes in place, because containers have the file mounted."""
    with open(path, "r+b") as file:
        old = file.read(limit)
        new = BLOCK.sub(block, old, count=1)
        if new != old and len(old) != limit:
            file.seek(0)
            file.write(new)
            file.truncate()


def write_addresses(addresses: set[str]) -> None:
    """Pods in the host network, such as kube-proxy, have a copy of the file. They read it again without a restart."""
    block = render_block(addresses)
    if addresses != set(read_addresses()):
        print("the API servers are", *sorted(addresses))
    if not BLOCK.search(HOSTS.read_bytes()):
        with HOSTS.open("ab") as file:
            file.write(b"\n" + block)
    replace_block(str(HOSTS), block, -1)
    for pattern in json.loads((HERE / "copies.json").read_text()):
        for path in glob.glob(pattern):
            # The pod may just have been deleted.
            with contextlib.suppress(OSError):
                replace_block(path, block, LARGEST_COPY)


class Follower:
    def __init__(self) -> None:
        self.next_listing = 0.0

    def refresh(self) -> None:
        """Asks EC2 only if no known address answers. All machines notice that at once, so each waits a random time."""
        found = ask_api_servers(read_addresses())
        if found:
            self.next_listing = time.monotonic() + random.uniform(0, 60)
        elif time.monotonic() >= self.next_listing:
            self.next_listing = time.monotonic() + random.uniform(30, 90)
            found = ask_api_servers(list_control_planes())
        if not found:
            raise OSError("no API server answers; /etc/hosts stays as it is")
        write_addresses(found)


def main() -> None:
    follower = Follower()
    if sys.argv[1:] == ["once"]:
        follower.refresh()
        return
    while True:
        try:
            follower.refresh()
        except OSError as error:
            print(error)
        time.sleep(PERIOD)


if __name__ == "__main__":
    main()
