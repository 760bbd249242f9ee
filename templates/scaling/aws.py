"""The metadata service, and calls of AWS's query APIs with the instance's role."""

from __future__ import annotations

import hashlib
import hmac
import json
import os
import ssl
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from xml.etree import ElementTree

METADATA = "http://169.254.169.254/latest/"
VERSIONS = {"autoscaling": "2011-01-01", "ec2": "2016-11-15", "sts": "2011-06-15"}
# The step `proxy` writes the first file. The user data has the second, for the time before that step.
PROXY_FILES = [Path("/var/lib/kubewright/proxy"), Path(__file__).with_name("proxy")]
PROXY_CA = Path(__file__).with_name("proxy.crt")


def find_proxy(url: str) -> str:
    """Empty for a direct request."""
    text = next((path.read_text() for path in PROXY_FILES if path.exists() and path.stat().st_size), "")
    variables = dict(line.split("=", 1) for line in text.split())
    host = f".{urllib.parse.urlsplit(url).hostname}"
    is_direct = any(host.endswith("." + name.lstrip(".")) for name in variables.get("no_proxy", "").split(","))
    return "" if is_direct or url.startswith(METADATA) else variables.get("https_proxy", "")


def build_opener(proxy: str) -> urllib.request.OpenerDirector:
    if not proxy:
        return urllib.request.build_opener(urllib.request.ProxyHandler({}))
    context = ssl.create_default_context()
    # As in kube.py: the proxy's CA may be an intermediate, or have no key usage.
    context.verify_flags |= 0x80000
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if PROXY_CA.exists():
        context.load_verify_locations(PROXY_CA)
    handler = urllib.request.ProxyHandler({"http": proxy, "https": proxy})
    return urllib.request.build_opener(handler, urllib.request.HTTPSHandler(context=context))


def send(url: str, method: str, headers: dict[str, str], body: bytes | None = None) -> bytes:
    opener = build_opener(find_proxy(url))
    with opener.open(urllib.request.Request(url, body, headers, method=method), timeout=20) as answer:
        return bytes(answer.read())


def metadata(path: str) -> str:
    """Empty if there is no such entry."""
    token = send(METADATA + "api/token", "PUT", {"X-aws-ec2-metadata-token-ttl-seconds": "60"}).decode()
    try:
        return send(METADATA + "meta-data/" + path, "GET", {"X-aws-ec2-metadata-token": token}).decode().strip()
    except urllib.error.HTTPError as error:
        if error.code == 404:
            return ""
        raise


def locate(region: str, service: str) -> str:
    domain = "amazonaws.com.cn" if region.startswith("cn-") else "amazonaws.com"
    return os.environ.get("AWS_ENDPOINT_URL") or f"https://{service}.{region}.{domain}"


def sign(region: str, service: str, method: str, url: str, body: bytes) -> dict[str, str]:
    """The headers of signature version 4, for a URL without a query."""
    keys = json.loads(metadata("iam/security-credentials/" + metadata("iam/security-credentials/")) or "{}")
    if "Token" not in keys:
        raise OSError("this machine has no IAM role")
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    digest, parts = hashlib.sha256(body).hexdigest(), urllib.parse.urlsplit(url)
    of_s3 = {"x-amz-content-sha256": digest} if service == "s3" else {}
    headers = {"host": parts.netloc, **of_s3, "x-amz-date": now, "x-amz-security-token": keys["Token"]}
    names, lines = ";".join(headers), "".join(f"{name}:{value}\n" for name, value in headers.items())
    request = f"{method}\n{parts.path}\n\n{lines}\n{names}\n{digest}"
    scope = f"{now[:8]}/{region}/{service}/aws4_request"
    key = ("AWS4" + keys["SecretAccessKey"]).encode()
    for text in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
        key = hmac.digest(key, text.encode(), "sha256")
    credential = f"Credential={keys['AccessKeyId']}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
    return {**headers, "authorization": "AWS4-HMAC-SHA256 " + credential}


def call(region: str, service: str, action: str, fields: dict[str, str]) -> ElementTree.Element:
    """Every failure is an OSError."""
    url = locate(region, service) + "/"
    body = urllib.parse.urlencode({"Action": action, "Version": VERSIONS[service], **fields}).encode()
    headers = sign(region, service, "POST", url, body)
    try:
        return ElementTree.fromstring(send(url, "POST", headers, body))
    except urllib.error.HTTPError as error:
        raise OSError(f"{service}:{action} failed with {error.code}: {error.read()[:600]!r}") from None
    except OSError as error:
        raise OSError(f"{service}:{action} failed {'through the' if find_proxy(url) else 'without a'} proxy: {error}") from None
    except ElementTree.ParseError:
        raise OSError(f"the answer to {service}:{action} is not XML") from None
