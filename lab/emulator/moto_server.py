"""Starts moto for the lab: strict switches are in the environment, the patches that the lab needs are here.

usage: moto_server.py PORT CONTROL-ADDRESS

Each patch lives in a file of its own and says what moto does otherwise. `/lab/...` answers questions that
only the lab asks; AWS has no such paths.
"""

import functools
import gc
import http.client
import io
import json
import sys
import traceback

import images  # first: it writes the list that moto reads at import

import addresses
import balancers
import dependencies
import fleets
import iam_audit
import instances
import ipv6
import launch_templates
import limits
import listings
import lookups
import metadata
import network_balancers
import outbound_tokens
import own_images
import pod_roles
import roles
import route53_patch
import route53_vpcs
import scaling
import scaling_machines
import security_groups
import signatures
import stacks
import volumes
from moto import settings
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, MotoRequestHandler, create_backend_app
from werkzeug.serving import run_simple

OWN = {
    ("GET", "/lab/world"): lambda body: own_images.into(network_balancers.into(balancers.into(listings.world(**body)))),
    ("GET", "/lab/without-machines"): lambda body: listings.list_without_machines(**body),
    ("GET", "/lab/account"): lambda body: listings.account(**body),
    ("POST", "/lab/seed"): lambda body: listings.seed(**body),
    ("POST", "/lab/further"): lambda body: listings.further(**body),
    ("POST", "/lab/iam-user"): lambda body: iam_audit.create_user(**body),
    ("POST", "/lab/stopped"): lambda body: instances.stopped_by_itself(**body),
    ("POST", "/lab/cable"): lambda body: instances.cable(**body),
    ("POST", "/lab/limits"): lambda body: limits.set_limits(**body),
    ("POST", "/lab/power"): lambda body: scaling_machines.power(**body),
    ("POST", "/lab/interrupt"): lambda body: scaling_machines.interrupt(**body),
    ("POST", "/lab/captured"): lambda body: own_images.captured(**body),
    ("GET", "/lab/issuer"): lambda body: outbound_tokens.document(**body),
}


class Lab:
    """moto's application with the lab's own paths in front."""

    def __init__(self):
        self.moto = DomainDispatcherApplication(create_backend_app)
        self.moto.debug = True

    def __call__(self, environ, start_response):
        handler = OWN.get((environ["REQUEST_METHOD"], environ["PATH_INFO"]))
        if handler is None:
            self.keep_for_signature(environ)
            if refusal := roles.refusal(environ):
                start_response("403 Forbidden", [("Content-Type", "text/xml")])
                return [refusal.encode()]
            try:
                return self.moto(environ, start_response)
            except Exception as error:  # what moto lacks: the proxy gives it a name of its own
                traceback.print_exc()
                text = f"{type(error).__name__}: {error}".replace("\n", " ")[:400]
                start_response("501 Not Implemented", [("X-Lab-Gap", text.encode("latin-1", "replace").decode("latin-1"))])
                return [b""]
        length = int(environ.get("CONTENT_LENGTH") or 0)
        body = json.loads(environ["wsgi.input"].read(length) or b"{}")
        try:
            status, answer = "200 OK", handler(body)
        except Exception as error:  # the lab shows it; a traceback page would hide it
            status, answer = "500 Internal Server Error", {"error": f"{type(error).__name__}: {error}"}
        start_response(status, [("Content-Type", "application/json")])
        return [json.dumps(answer).encode()]

    def keep_for_signature(self, environ):
        """A body can be read once; the signature needs it as well."""
        if settings.INITIAL_NO_AUTH_ACTION_COUNT < 1e9:
            body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
            environ["wsgi.input"] = io.BytesIO(body)
            signatures.remember(environ, body)


def tell_supervisor() -> None:
    """Auto Scaling launches and terminates without a call through the proxy."""
    connection = http.client.HTTPConnection(sys.argv[2], timeout=60)
    connection.request("POST", "/look")
    connection.getresponse().read()
    connection.close()


if __name__ == "__main__":
    # The API models are many long-lived objects, which the garbage collector would scan too often.
    gc.set_threshold(50_000)
    for patch in (images, addresses, instances, limits, dependencies, security_groups, route53_patch, route53_vpcs, signatures):
        patch.install()
    for patch in (roles, metadata, volumes, balancers, network_balancers, launch_templates, fleets, outbound_tokens, pod_roles):
        patch.install()
    lookups.install()
    stacks.install()
    ipv6.install()
    own_images.install(listings.ACCOUNT)
    scaling.install(tell_supervisor)
    application = functools.partial(iam_audit.serve, Lab())
    run_simple("127.0.0.1", int(sys.argv[1]), application, threaded=True, request_handler=MotoRequestHandler)
