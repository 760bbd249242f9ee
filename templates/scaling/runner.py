"""Fetches the runner's program and SSH key from the state bucket, and becomes `kubewright repair --yes`."""

from __future__ import annotations

import hashlib
import json
import os
import re
import sys
import urllib.error
from pathlib import Path

import aws

SETTINGS = json.loads(Path(__file__).with_name("runner.json").read_text())
STORE = f"s3://{SETTINGS['bucket']}/{SETTINGS['prefix']}".rstrip("/")


def find_region() -> str:
    """The bucket may be in another region than the cluster. S3 names that region to anybody."""
    region = str(SETTINGS["region"])
    try:
        aws.send(f"{aws.locate(region, 's3')}/{SETTINGS['bucket']}", "HEAD", {})
    except urllib.error.HTTPError as error:
        return error.headers.get("x-amz-bucket-region", region)
    return region


def read_object(region: str, name: str) -> bytes:
    url = f"{aws.locate(region, 's3')}/{SETTINGS['bucket']}/{SETTINGS['prefix']}{SETTINGS['cluster']}/{name}"
    try:
        return aws.send(url, "GET", aws.sign(region, "s3", "GET", url, b""))
    except urllib.error.HTTPError as error:
        # The rest of an error may repeat the request, with its session token.
        said = " ".join(re.findall(r"<(?:Code|Message)>([^<]*)", error.read().decode(errors="replace")))
        raise OSError(f"{STORE}/{SETTINGS['cluster']}/{name} cannot be read: {error.code} {said}") from None


def fetch_program(region: str) -> Path:
    """A file gets the name of its digest only after it has been verified."""
    wanted, cache = json.loads(read_object(region, "runner/program.json")), Path(os.environ["CACHE_DIRECTORY"])
    if not re.fullmatch("[0-9a-f]{64}", wanted["sha256"]):
        raise OSError("runner/program.json has no SHA-256")
    program = cache / str(wanted["sha256"])
    if program.exists():
        return program
    for older in cache.iterdir():
        older.unlink()
    download, digest = cache / "download", hashlib.sha256()
    with download.open("wb") as file:
        for number in range(1, wanted["parts"] + 1):
            part = read_object(region, f"runner/{program.name}.{number:04}")
            digest.update(part)
            file.write(part)
        file.flush()
        os.fsync(file.fileno())
    if digest.hexdigest() != program.name:
        raise OSError(f"the program in {STORE} has the SHA-256 {digest.hexdigest()}, not {program.name}")
    download.chmod(0o700)
    return download.rename(program)


def main() -> None:
    try:
        region = find_region()
        program = fetch_program(region)
        Path(os.environ["KUBEWRIGHT_RUNNER_KEY"]).write_bytes(read_object(region, "secrets/runner.key"))
        arguments = ["kubewright", "repair", "--name", SETTINGS["cluster"], "--state", STORE, "--yes"]
        os.execve(program, arguments, {**os.environ, "AWS_REGION": SETTINGS["region"]})
    except (OSError, ValueError, KeyError) as error:
        sys.exit(f"nothing is repaired: {error}")


if __name__ == "__main__":
    main()
