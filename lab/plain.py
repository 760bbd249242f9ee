"""The lab's emulator as a plain process: no root, no machines, no proxy. `./demo` uses it where the lab cannot run.

usage: plain.py serve FILE     listens on a free port of 127.0.0.1, and writes its URL to FILE
       plain.py account URL    prints what the account holds, a line for each resource, without S3
"""

import importlib
import json
import logging
import os
import sys
import urllib.request
from pathlib import Path

EMULATOR = Path(__file__).parent / "emulator"
# The other patches add network addresses or loop devices for machines.
PATCHES = ["images", "addresses", "instances", "limits", "dependencies", "security_groups", "route53_patch", "route53_vpcs"]
PATCHES += ["launch_templates", "fleets", "scaling", "outbound_tokens", "roles", "pod_roles", "own_images", "ipv6"]


def serve(url_file: Path) -> None:
    for line in (EMULATOR / "environment").read_text().splitlines():
        name, value = line.split("=", 1)
        os.environ[name] = value
    os.environ["MOTO_AMIS_PATH"] = str(url_file.with_name("images.json"))
    sys.path.insert(0, str(EMULATOR))
    # moto reads the environment when it is imported.
    launcher = importlib.import_module("moto_server")
    for name in PATCHES:
        importlib.import_module(name).install()
    launcher.listings.seed("k8s.example.com", "kubewright-lab", "us-east-1")
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    make_server = importlib.import_module("werkzeug.serving").make_server
    server = make_server("127.0.0.1", 0, launcher.Lab(), threaded=True, request_handler=launcher.MotoRequestHandler)
    url_file.write_text(f"http://127.0.0.1:{server.port}")
    server.serve_forever()


def account(url: str) -> None:
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with without_proxy.open(f"{url}/lab/account") as answer:
        for row in json.load(answer):
            if row["kind"] not in ("bucket", "object"):
                print(row["kind"], row["id"], row["detail"])


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["serve", file]:
            serve(Path(file))
        case ["account", url]:
            account(url)
        case _:
            sys.exit(__doc__)
