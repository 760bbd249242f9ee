"""The API client against a TLS server on loopback."""

import http.server
import ssl
import threading
from ssl import create_default_context
from typing import Any

from kube import Api, Refused
from world import NEW_KEY, World


class Answer(http.server.BaseHTTPRequestHandler):
    """The path is the status and the body."""

    def do_GET(self) -> None:
        _, status, body = self.path.split("/")
        self.wfile.write(f"HTTP/1.0 {status} Status\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


def create_strict_context(cafile: str) -> ssl.SSLContext:
    """The default from Python 3.13 on."""
    context = create_default_context(cafile=cafile)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    return context


class Client(World):
    def ask(self, path: str, signer: str = "own", address: str = "127.0.0.1") -> Any:
        ca = self.make_ca("own")
        self.make_ca("other")
        (self.directory / "names").write_text(f"subjectAltName=IP:{address}")
        self.openssl(f"req -new {NEW_KEY} -subj /CN=api -keyout api.key -out api.csr")
        self.openssl(f"x509 -req -sha256 -in api.csr -CA {signer}.crt -CAkey {signer}.key -set_serial 1 -extfile names -out api.crt")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.directory / "api.crt", self.directory / "api.key")
        self.replace("ssl.create_default_context", create_strict_context)
        with http.server.HTTPServer(("127.0.0.1", 0), Answer) as server:
            server.socket = context.wrap_socket(server.socket, server_side=True)
            threading.Thread(target=server.handle_request, daemon=True).start()
            return Api(f"127.0.0.1:{server.server_port}", str(ca)).ask(path)

    def test_a_ca_without_a_key_usage_is_trusted(self) -> None:
        self.assertEqual(self.ask("/200/[1]"), [1])

    def test_another_ca_and_another_name_are_refused(self) -> None:
        self.assertRaisesRegex(OSError, "CERTIFICATE_VERIFY_FAILED", self.ask, "/200/[1]", signer="other")
        self.assertRaisesRegex(OSError, "mismatch", self.ask, "/200/[1]", address="127.0.0.2")

    def test_a_refusal_differs_from_a_damaged_answer(self) -> None:
        self.assertRaisesRegex(Refused, "answers 429", self.ask, "/429/later")
        self.assertRaisesRegex(OSError, "does not answer", self.ask, "/200/[1")
