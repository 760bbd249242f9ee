"""Roles of instances. In moto a new profile works at once, an instance shows another id than its profile's, and a role may do everything."""

import io
import json
import re
from fnmatch import fnmatchcase
from urllib.parse import parse_qs

import api_request
import scaling
import signatures
from moto.core.utils import utcnow
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import iam_instance_profile
from moto.ec2.responses import instances
from moto.iam.access_control import IAMRequestBase
from moto.iam.models import iam_backends
from moto.sts.models import sts_backends

# Seconds for which EC2 does not know a new profile.
LATE = 5
# By access key: its secret, and the role.
_given = {}


def session_of(account, name, role, seconds):
    """A session whose calls are checked against the role's policies."""
    session = sts_backends[account]["aws"].assume_role("us-east-1", name, role.arn, None, seconds, None)
    _given[session.access_key_id] = (session.secret_access_key, role)
    return session


def role_of(access_key):
    """The role of a machine's or a pod's session."""
    return _given.get(access_key, (None, None))[1]


def credentials(account, instance, role):
    session = session_of(account, instance.id, role, 21600)
    session.lab_instance = instance
    return {
        "Code": "Success",
        "Type": "AWS-HMAC",
        "AccessKeyId": session.access_key_id,
        "SecretAccessKey": session.secret_access_key,
        "Token": session.session_token,
        "Expiration": session.expiration.strftime("%Y-%m-%dT%H:%M:%SZ"),
    }


def _allows(role, action, resource):
    """By action, and in S3 and Auto Scaling by resource. Conditions are not looked at: a Deny that has one does not count."""
    managed = [next(v.document for v in policy.versions if v.is_default) for policy in role.managed_policies.values()]
    documents = [json.loads(one) if isinstance(one, str) else one for one in [*role.policies.values(), *managed]]

    def among(value, patterns):
        return any(fnmatchcase(value, pattern) for pattern in ([patterns] if isinstance(patterns, str) else patterns))

    effects = {
        statement["Effect"]
        for document in documents
        for statement in (document["Statement"] if isinstance(document["Statement"], list) else [document["Statement"]])
        if among(action, statement["Action"]) and (resource is None or among(resource, statement["Resource"]))
        if statement["Effect"] == "Allow" or "Condition" not in statement and (resource or among("*", statement["Resource"]))
    }
    return effects == {"Allow"}


def refusal(environ):
    """The error for a call that a machine's role does not allow, or that is signed wrongly."""
    scope = re.search(r"Credential=(\w+)/\d+/([\w-]+)/(\w+)/", environ.get("HTTP_AUTHORIZATION", ""))
    if not scope or scope[1] not in _given:
        return None
    (secret, role), region, service = _given[scope[1]], scope[2], scope[3]
    body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    environ["wsgi.input"] = io.BytesIO(body)
    if service == "s3":
        path = environ["PATH_INFO"].strip("/")
        action = environ["REQUEST_METHOD"].title().replace("Head", "Get") + "Object" if "/" in path else "ListBucket"
        resource = f"arn:aws:s3:::{path}"
    elif service == "route53":
        action, resource = api_request.parse(environ).operation, None
    elif "HTTP_X_AMZ_TARGET" in environ:
        action, resource = environ["HTTP_X_AMZ_TARGET"].rsplit(".", 1)[-1], None
    else:
        form = parse_qs(body.decode() or environ["QUERY_STRING"])
        action = form["Action"][0]
        resource = scaling.resource(role.account_id, region, form) if service == "autoscaling" else None
    if service == "sts" and action != "GetWebIdentityToken":
        return None
    wanted, given = signatures.expected(environ, body, secret)
    if wanted == given and _allows(role, f"{service}:{action}", resource):
        return None
    code = "AccessDenied" if wanted == given else "SignatureDoesNotMatch"
    error = f"<Code>{code}</Code><Message>{role.arn} is not authorized to perform: {service}:{action}</Message>"
    return f"<ErrorResponse><Errors><Error>{error}</Error></Errors></ErrorResponse>"


def _known(account_id, partition, iam_instance_profile_arn, iam_instance_profile_name):
    name = iam_instance_profile_name or iam_instance_profile_arn.rsplit("/", 1)[-1]
    profile = iam_backends[account_id][partition].instance_profiles.get(name)
    if not profile or not profile.roles or (utcnow() - profile.create_date).total_seconds() < LATE:
        raise EC2ClientError(
            "InvalidParameterValue", f"Value ({name}) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name"
        )
    return profile


def install():
    instances.filter_iam_instance_profiles = iam_instance_profile.filter_iam_instance_profiles = _known
    association = iam_instance_profile.IamInstanceProfileAssociation
    made = association.__init__

    def init(self, *args):
        made(self, *args)
        self.instance.iam_instance_profile["Id"] = self.iam_instance_profile.id

    association.__init__ = init
    permitted = IAMRequestBase.check_action_permitted

    def check_action_permitted(self, resource):
        # `refusal` has judged these calls. moto knows no group's ARN, and denies whatever has a condition.
        is_judged = self._service == "autoscaling" or self._action == "sts:GetWebIdentityToken"
        if not (is_judged and self._access_key._access_key_id in _given):
            permitted(self, resource)

    IAMRequestBase.check_action_permitted = check_action_permitted
