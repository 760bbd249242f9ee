"""usage: untrusted.py PEM COMMAND...   runs the command against an HTTPS endpoint with that certificate, which has empty buckets."""

import os
import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer


class EmptyBucket(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = b"<ListBucketResult></ListBucketResult>"
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(sys.argv[1])
server = HTTPServer(("127.0.0.1", 0), EmptyBucket)
server.socket = tls.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.exit(subprocess.call(sys.argv[2:], env=os.environ | {"AWS_ENDPOINT_URL": f"https://127.0.0.1:{server.server_port}"}))
