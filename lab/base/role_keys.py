"""A `credential_process` with the made-up keys that the emulator gives to this machine's role."""

import json
from importlib import import_module

PATH = "iam/security-credentials/"
metadata = import_module("aws").metadata
keys = json.loads(metadata(PATH + metadata(PATH)))
print(json.dumps({**keys, "Version": 1, "SessionToken": keys["Token"]}))
