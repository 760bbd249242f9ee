"""Runs on a control-plane node: 500 requests as kubelets make them, two that are wrong, and one round of approvals."""

import base64
import ipaddress
import subprocess
import tempfile
import time

import admit
from admit import der


def openssl(*words, given=b""):
    return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True).stdout


def request(key, public, node, address):
    names = [("060355040a", "system:nodes"), ("0603550403", "system:node:" + node)]
    subject = der(0x30, *(der(0x31, der(0x30, bytes.fromhex(kind), der(0x13, name.encode()))) for kind, name in names))
    others = der(0x30, der(0x82, node.encode()), der(0x87, ipaddress.ip_address(address).packed))
    extensions = der(0x31, der(0x30, der(0x30, bytes.fromhex("0603551d11"), der(0x04, others))))
    info = der(0x30, der(0x02, b"\0"), subject, public, der(0xA0, der(0x30, bytes.fromhex("06092a864886f70d01090e"), extensions)))
    signature = der(0x03, b"\0" + openssl("dgst", "-sha256", "-sign", key, given=info))
    text = base64.encodebytes(der(0x30, info, bytes.fromhex("300a06082a8648ce3d040302"), signature))
    return base64.b64encode(b"-----BEGIN CERTIFICATE REQUEST-----\n" + text + b"-----END CERTIFICATE REQUEST-----\n").decode()


api, addresses = admit.connect(), {f"i-{number:017x}": f"10.99.{number // 250}.{number % 250}" for number in range(502)}
with tempfile.NamedTemporaryFile() as key:
    openssl("ecparam", "-genkey", "-name", "prime256v1", "-out", key.name)
    public = openssl("ec", "-in", key.name, "-pubout", "-outform", "DER")
    for number, (node, address) in enumerate(addresses.items()):
        # The first asks for an address that is not its own, the second for the name of the third.
        text = request(key.name, public, list(addresses)[2] if number == 1 else node, address if number else "10.96.0.1")
        spec = {"request": text, "signerName": "kubernetes.io/kubelet-serving", "usages": ["digital signature", "server auth"]}
        api.headers = {"Impersonate-User": "system:node:" + node, "Impersonate-Group": "system:masters"}
        api.ask(admit.REQUESTS, "POST", {"metadata": {"name": node, "labels": {"batch": "yes"}}, "spec": spec})
api.headers = {}
begun = time.monotonic()
done = admit.approve(api, addresses)
print(f"{len(done)} of {len(addresses)} requests approved in {time.monotonic() - begun:.1f} s")
