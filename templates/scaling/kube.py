"""Requests to the Kubernetes API."""

import http.client
import json
import socket
import ssl
from typing import Any


class Refused(OSError):
    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"the API server answers {status}: {text}")
        self.status = status


class Api:
    """One connection, with a client certificate and its key in one file, or with a token. `address` takes the place of DNS."""

    def __init__(self, server: str, ca: str, certificate: str = "", token: str = "", address: str = "") -> None:
        context = ssl.create_default_context(cafile=ca)
        # The CA may be an intermediate, or have no key usage. Python 3.9 lacks the name VERIFY_X509_PARTIAL_CHAIN.
        context.verify_flags |= 0x80000
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if certificate:
            context.load_cert_chain(certificate)
        self.headers = {"Authorization": "Bearer " + token} if token else {}
        self.connection = http.client.HTTPSConnection(server, context=context, timeout=30)
        if address:
            plain = socket.create_connection((address, self.connection.port), 5)
            self.connection.sock = context.wrap_socket(plain, server_hostname=self.connection.host)

    def ask(self, path: str, method: str = "GET", body: Any = None, accept: str = "application/json") -> Any:
        """Every failure is an OSError."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            self.connection.request(method, path, body and json.dumps(body), {**self.headers, "Content-Type": kind, "Accept": accept})
            answer = self.connection.getresponse()
            text = answer.read()
            if answer.status < 300:
                return json.loads(text)
        except (OSError, ValueError, http.client.HTTPException) as error:
            self.connection.close()
            raise OSError(f"the API server does not answer: {error}") from None
        raise Refused(answer.status, repr(text[:400]))
