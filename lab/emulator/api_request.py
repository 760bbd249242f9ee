"""A signed request, parsed by botocore's model of its API before moto serves it."""

import io
import re
from dataclasses import dataclass
from typing import Any

from actions import Fields, moto

SCOPE = re.compile(r"Credential=(\w+)/\d+/([\w-]+)/([\w-]+)/")


@dataclass
class ApiRequest:
    access_key: str
    region: str
    # The prefix of its IAM actions.
    service: str
    operation: str
    params: Fields
    # botocore's shape of the parameters.
    shape: Any


def access_key(environ: Fields) -> str | None:
    scope = SCOPE.search(environ.get("HTTP_AUTHORIZATION", ""))
    return scope[1] if scope else None


def parse(environ: Fields) -> ApiRequest:
    key, region, service = SCOPE.findall(environ["HTTP_AUTHORIZATION"])[0]
    body = b""
    # The content of an object matters neither to IAM nor to the model. The settings of a bucket do.
    if service != "s3" or environ.get("QUERY_STRING", "").rstrip("=") in {"publicAccessBlock", "versioning", "encryption"}:
        body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        environ["wsgi.input"] = io.BytesIO(body)
    request = moto("core.request").Request(environ | {"wsgi.input": io.BytesIO(body), "CONTENT_LENGTH": str(len(body))})
    model = service
    if service == "elasticloadbalancing":
        model = "elb" if request.values["Version"] == "2012-06-01" else "elbv2"
    service_model = moto("core.utils").get_service_model(model)
    if name := request.values.get("Action") or request.headers.get("X-Amz-Target", "").rpartition(".")[2]:
        operation, in_path = service_model.operation_model(name), {}
    else:
        operation, in_path = moto("core.routing").get_service_router(model).match(request)
    protocol = moto("core.request").determine_request_protocol(service_model, request)
    parts = {"method": request.method, "values": request.values, "headers": request.headers, "body": body}
    parser = moto("core.parse").PROTOCOL_PARSERS[protocol](operation)
    params = parser.parse(parts | {"url_path": request.path, "url_params": in_path})
    return ApiRequest(key, region, service, operation.name, params or {}, operation.input_shape)
