"""Requests a URL until its output is closed, and prints the time and the status of each request. Each has a new connection.

usage: probe.py URL [CA_FILE TOKEN_FILE]
"""

import http.client
import ssl
import sys
import time
import urllib.request
from pathlib import Path

request = urllib.request.Request(sys.argv[1])
context = None
if sys.argv[2:]:
    context = ssl.create_default_context(cafile=sys.argv[2])
    request.add_header("Authorization", f"Bearer {Path(sys.argv[3]).read_text().strip()}")
client = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

while True:
    try:
        with client.open(request, timeout=10) as answer:
            answer.read()
            result = str(answer.status)
    except (OSError, http.client.HTTPException) as error:
        result = repr(error)
    print(time.strftime("%T"), result, flush=True)
    time.sleep(0.2)
