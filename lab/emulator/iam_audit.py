"""Stands before moto: checks requests against the API models, and logs IAM's questions about them for `lab iam check`.

The simulator judges a user of `lab iam user --stack` at once, and so the roles under that stack's boundary.
"""

import functools
import json
import os
import threading
import traceback
from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any, NamedTuple
from xml.sax.saxutils import escape

import api_request
from actions import Fields, Refused, invalid, moto
from api_constraints import violations
from iam_questions import Questions
from iam_simulator import ACCOUNT, Policies, Question, Simulator

Respond = Callable[..., Any]
Application = Callable[[Fields, Respond], Iterable[bytes]]

_logged: set[int] = set()
_lock = threading.Lock()


class Caller(NamedTuple):
    name: str
    account: str
    # None: kubewright with the keys of an administrator, which is judged by the documented policies.
    policies: Policies | None = None
    # The user whose stack governs this caller.
    stack_user: str | None = None


def _iam(account: str) -> Any:
    return moto("iam.models").iam_backends[account]["aws"]


def _update_stack(user: str, template: Fields) -> None:
    """moto cannot update the managed policies of a stack."""
    iam = _iam(ACCOUNT)
    kept = {resource["Properties"]["ManagedPolicyName"] for resource in template["Resources"].values()}
    for arn, policy in list(iam.users[user].managed_policies.items()):
        if policy.name not in kept:
            iam.detach_user_policy(arn, user)
            iam.delete_policy(arn)
    for resource in template["Resources"].values():
        name, document = resource["Properties"]["ManagedPolicyName"], json.dumps(resource["Properties"]["PolicyDocument"])
        arn = f"arn:aws:iam::{ACCOUNT}:policy/{name}"
        if arn in iam.managed_policies:
            iam.create_policy_version(arn, document, "true")
        else:
            iam.create_policy("", "/", document, name, []).lab_stack_user = user
            for attached in resource["Properties"].get("Users", []):
                iam.attach_user_policy(arn, attached)


def create_user(name: str, policy: str) -> Fields:
    """`policy` is a policy document, or a CloudFormation template that attaches policies to the user."""
    iam = _iam(ACCOUNT)
    if name not in iam.users:
        iam.create_user("us-east-1", name)
    user = iam.users[name]
    user.lab_has_own_policies = True
    if hasattr(user, "lab_stack_user"):
        _update_stack(name, json.loads(policy))
    elif "Resources" in json.loads(policy):
        resources = json.loads(policy)["Resources"]
        if "operators" in resources:
            # An administrator has deployed this stack. From now on the user has only what its role `operators` has.
            user.policies.clear()
            for arn in iam.get_role(resources["operators"]["Properties"]["RoleName"]).managed_policies:
                iam.attach_user_policy(arn, name)
        else:
            moto("cloudformation.models").cloudformation_backends[ACCOUNT]["us-east-1"].create_stack(name, policy, {})
        names = {resource["Properties"].get("ManagedPolicyName") for resource in resources.values()}
        for governed in [user, *(one for one in iam.managed_policies.values() if one.name in names)]:
            governed.lab_stack_user = name
        # The first answer takes seconds, which would count against a request's timeout.
        _simulator().denials(Policies([]), Question("ec2:DescribeVpcs", {"*": {}}))
    else:
        iam.put_user_policy(name, "lab", policy)
    key = iam.create_access_key(name)
    return {"user": name, "access_key_id": key.access_key_id, "secret_access_key": key.secret_access_key}


@functools.cache
def _simulator() -> Simulator:
    return Simulator(os.environ["LAB_IAM_SIMULATOR"])


def _document(policy: Any) -> Fields:
    if hasattr(policy, "versions"):
        policy = next(version.document for version in policy.versions if version.is_default)
    return dict(json.loads(policy) if isinstance(policy, str) else policy)


def _attached(identity: Any) -> list[Fields]:
    return [_document(policy) for policy in [*identity.policies.values(), *identity.managed_policies.values()]]


def _identify(key: str, user_agent: str) -> Caller | None:
    """None: a test makes this request itself."""
    if role := import_module("roles").role_of(key):
        boundary = _iam(role.account_id).managed_policies.get(role.permissions_boundary_arn)
        policies = Policies(_attached(role), _document(boundary) if boundary else None)
        return Caller(role.arn, role.account_id, policies, getattr(boundary, "lab_stack_user", None))
    account = moto("iam.models").get_account_id_from(key)
    for user in list(_iam(account).users.values()):
        if hasattr(user, "lab_has_own_policies") and any(own.access_key_id == key for own in user.access_keys):
            return Caller(user.arn, account, Policies(_attached(user)), getattr(user, "lab_stack_user", None))
    return Caller("kubewright", account) if "app/kubewright" in user_agent else None


def _log(entry: Fields) -> None:
    line = json.dumps(entry)
    with _lock:
        if hash(line) not in _logged:
            _logged.add(hash(line))
            with open(os.environ["LAB_IAM_LOG"], "a") as log:
                print(line, file=log)


def _enforce(caller: Caller, questions: list[Question], service: str) -> None:
    if not (caller.stack_user and caller.policies):
        return
    for question in questions:
        if denials := _simulator().denials(caller.policies, question):
            code = "UnauthorizedOperation" if service == "ec2" else "AccessDenied"
            raise Refused(code, f"User: {caller.name} is not authorized to perform: {denials[0]}", 403)


def _refuse(refused: Refused, service: str, respond: Respond) -> list[bytes]:
    body = f"<Error><Code>{refused.code}</Code><Message>{escape(refused.message)}</Message></Error>"
    if service == "ec2":
        body = f"<Response><Errors>{body}</Errors></Response>"
    elif service != "s3":
        body = f"<ErrorResponse>{body}</ErrorResponse>"
    respond(f"{refused.status} Refused", [("Content-Type", "text/xml")])
    return [body.encode()]


def serve(application: Application, environ: Fields, start_response: Respond) -> Iterable[bytes]:
    key = api_request.access_key(environ)
    user_agent = environ.get("HTTP_USER_AGENT", "") + environ.get("HTTP_X_AMZ_USER_AGENT", "")
    caller = _identify(key, user_agent) if key else None
    # Tests also call kubewright's client directly, without the program's name.
    if not (caller or key and "aws-sdk-rust" in user_agent):
        return application(environ, start_response)
    try:
        request = api_request.parse(environ)
        # AWS's own controllers are known to work, and real AWS is more lenient than its models in places.
        broken = [] if "aws-sdk-go" in user_agent else list(violations(request.shape, request.params, request.operation))
        questions = Questions(request, caller.account).all() if caller and not broken else []
    except Exception:  # noqa: BLE001  # a gap of the lab fails `lab iam check`, not the test that happens to run
        _log({"error": traceback.format_exc()})
        return application(environ, start_response)
    if broken:
        return _refuse(invalid("; ".join(broken)), request.service, start_response)
    if not caller:
        return application(environ, start_response)

    def respond(status: str, *rest: Any) -> Any:
        _log(caller._asdict() | {"questions": questions, "refused": status.startswith(("401", "403"))})
        return start_response(status, *rest)

    try:
        _enforce(caller, questions, request.service)
    except Refused as refused:
        return _refuse(refused, request.service, respond)
    return application(environ, respond)
