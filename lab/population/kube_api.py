"""A client of the Kubernetes API for thousands of requests, where kubectl would send one after the other."""

import base64
import gzip
import json
import ssl
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from typing import Any
from urllib.parse import urlencode, urlsplit

type Object = dict[str, Any]

AT_ONCE = 8
METADATA = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
NOT_FOUND, CONFLICT = 404, 409


class Refused(OSError):
    """The API server has answered with an error."""

    def __init__(self, request: str, status: int, body: bytes) -> None:
        super().__init__(f"{request}: {status} {body[:600].decode(errors='replace')}")
        self.status = status


def run_each[T](work: Callable[[T], object], items: Iterable[T]) -> None:
    """Works on several items at once, and raises the first error."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for _ in pool.map(work, items, buffersize=4 * AT_ONCE):
            pass


def locate(wanted: Object) -> str:
    """The path of the collection that an object belongs to."""
    version, kind, namespace = wanted["apiVersion"], wanted["kind"].lower(), wanted["metadata"].get("namespace")
    prefix = f"/apis/{version}" if "/" in version else f"/api/{version}"
    return prefix + (f"/namespaces/{namespace}" if namespace else "") + f"/{kind}{'es' if kind.endswith('s') else 's'}"


class Api:
    """The cluster of kubectl's current context, which must have a client certificate. Each thread has its own connection."""

    def __init__(self) -> None:
        config = json.loads(subprocess.check_output(["kubectl", "config", "view", "--flatten", "--minify", "--output=json"]))
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        self.server = urlsplit(cluster["server"]).netloc
        self.tls = ssl.create_default_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
        # Not all of kubeadm's certificates have the key identifiers that the strict mode requires.
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        with tempfile.NamedTemporaryFile() as pair:
            pair.write(b"\n".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
            pair.flush()
            self.tls.load_cert_chain(pair.name)
        self.local = threading.local()

    def _send(self, method: str, path: str, body: Object | None, accept: str) -> tuple[HTTPResponse, bytes]:
        if not hasattr(self.local, "connection"):
            self.local.connection = HTTPSConnection(self.server, context=self.tls, timeout=120)
        connection: HTTPSConnection = self.local.connection
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Accept": accept, "Accept-Encoding": "gzip", "Content-Type": kind, "User-Agent": "lab"}
        try:
            connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
            response = connection.getresponse()
            return response, response.read()
        except (OSError, HTTPException) as error:
            connection.close()
            raise ConnectionError(f"{method} {path}: {error!r}") from error

    def ask(self, path: str, method: str = "GET", body: Object | None = None, accept: str = "application/json") -> Object:
        """Raises `Refused`, or another `OSError` if there is no answer."""
        try:
            response, text = self._send(method, path, body, accept)
        except ConnectionError:
            # The API server may have restarted since the connection was last used.
            response, text = self._send(method, path, body, accept)
        if response.getheader("Content-Encoding") == "gzip":
            text = gzip.decompress(text)
        if response.status >= 400:
            raise Refused(f"{method} {path}", response.status, text)
        answer: Object = json.loads(text)
        return answer

    def find(self, path: str) -> Object | None:
        try:
            return self.ask(path)
        except Refused as refused:
            if refused.status != NOT_FOUND:
                raise
            return None

    def create(self, wanted: Object) -> Object:
        """Returns the stored object. One that exists is left as it is."""
        try:
            return self.ask(locate(wanted), "POST", wanted)
        except Refused as refused:
            if refused.status != CONFLICT:
                raise
            return self.ask(f"{locate(wanted)}/{wanted['metadata']['name']}")

    def list_objects(self, path: str, accept: str = "application/json", **selectors: str) -> Iterator[Object]:
        query = {"limit": "500", **selectors}
        while True:
            page = self.ask(f"{path}?{urlencode(query)}", accept=accept)
            yield from page["items"] or []
            if not (token := page["metadata"].get("continue")):
                return
            query["continue"] = token

    def list_names(self, path: str, **selectors: str) -> list[str]:
        return [item["metadata"]["name"] for item in self.list_objects(path, METADATA, **selectors)]

    def watch(self, path: str, version: str, seconds: int) -> Iterator[Object]:
        """The events since this resourceVersion, for so many seconds."""
        connection = HTTPSConnection(self.server, context=self.tls, timeout=seconds + 60)
        try:
            connection.request("GET", f"{path}?watch=1&allowWatchBookmarks=1&resourceVersion={version}&timeoutSeconds={seconds}")
            response = connection.getresponse()
            if response.status >= 400:
                raise Refused(f"a watch of {path}", response.status, response.read())
            yield from map(json.loads, response)
        except HTTPException as error:
            raise ConnectionError(f"a watch of {path}: {error!r}") from error
        finally:
            connection.close()
