"""The instance metadata service, in the hub. It knows a machine by its address, and a token travels as many hops as the instance allows."""

import json
import secrets
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

import roles
import scaling_machines
from listings import ACCOUNT, regions
from moto.ec2.models import ec2_backends

ADDRESS = "169.254.169.254"
# Tokens, each with its instance.
_tokens = {}


def _answers(backend, found):
    """By path below /latest; those that cost something as functions."""
    zone, mac = found.placement.zone, found.nics[0].mac_address
    identity = {
        "accountId": ACCOUNT,
        "availabilityZone": zone,
        "imageId": found.image_id,
        "instanceId": found.id,
        "instanceType": found.instance_type,
        "privateIp": found.private_ip,
        "region": backend.region_name,
    }
    notice = scaling_machines.spot_notice(backend, found.id)
    data = {
        "autoscaling/target-lifecycle-state": scaling_machines.target_state(backend, found),
        "spot/instance-action": notice and json.dumps(notice),
        "instance-life-cycle": found.lifecycle or "on-demand",
        "instance-id": found.id,
        "instance-type": found.instance_type,
        "local-ipv4": found.private_ip,
        "public-ipv4": found.public_ip,
        "mac": mac,
        "network/interfaces/macs": f"{mac}/",
        f"network/interfaces/macs/{mac}/vpc-id": found.vpc_id,
        "placement/availability-zone": zone,
        "placement/region": backend.region_name,
        "services/domain": "amazonaws.com",
    }
    association = backend.iam_instance_profile_associations.get(found.id)
    for role in association.iam_instance_profile.roles if association else []:
        data["iam/security-credentials"] = role.name
        data[f"iam/security-credentials/{role.name}"] = lambda: roles.credentials(ACCOUNT, found, role)
    return {"dynamic/instance-identity/document": lambda: identity, **{f"meta-data/{path}": text for path, text in data.items()}}


class Service(BaseHTTPRequestHandler):
    def caller(self):
        for _, _, backend in regions(ec2_backends, ACCOUNT):
            for found in backend.all_instances():
                if found.state == "running" and found.private_ip == self.client_address[0]:
                    return backend, found
        return None, None

    def answer(self, status, text="", headers=()):
        self.send_response(status)
        for name, value in [("Content-Length", len(text.encode())), *headers]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_PUT(self):
        (_, found), life = self.caller(), "X-aws-ec2-metadata-token-ttl-seconds"
        if not found or self.path != "/latest/api/token" or life not in self.headers:
            return self.answer(400)
        token = secrets.token_urlsafe()
        _tokens[token] = found.id
        self.connection.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, int(found.metadata_options.http_put_response_hop_limit))
        self.answer(200, token, [(life, self.headers[life])])

    def do_GET(self):
        backend, found = self.caller()
        has_token = found and _tokens.get(self.headers["X-aws-ec2-metadata-token"]) == found.id
        if not found or found.metadata_options.http_tokens == "required" and not has_token:
            return self.answer(401)
        text = _answers(backend, found).get(self.path.removeprefix("/latest/").rstrip("/"))
        if callable(text):
            text = json.dumps(text(), indent=2, separators=(",", " : "))
        self.answer(200 if text else 404, text or "")


def install():
    subprocess.run(["ip", "addr", "replace", f"{ADDRESS}/32", "dev", "lo"], check=True)
    ThreadingTCPServer.daemon_threads = ThreadingTCPServer.allow_reuse_address = True
    threading.Thread(target=ThreadingTCPServer((ADDRESS, 80), Service).serve_forever, daemon=True).start()
