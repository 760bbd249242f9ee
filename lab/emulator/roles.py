"""Roles of instances. In moto a new profile works at once, an instance shows another id than its profile's, and a role may do everything."""

import io
import json
import re
from fnmatch import fnmatchcase
from urllib.parse import parse_qs

import signatures
from moto.core.utils import utcnow
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import iam_instance_profile
from moto.ec2.responses import instances
from moto.iam.models import iam_backends
from moto.sts.models import sts_backends

# Seconds for which EC2 does not know a new profile.
LATE = 5
# By access key: its secret, and the role.
_given = {}


def credentials(account, instance, role):
    session = sts_backends[account]["aws"].assume_role("us-east-1", instance, role.arn, None, 21600, None)
    _given[session.access_key_id] = (session.secret_access_key, role)
    return {
        "Code": "Success",
        "Type": "AWS-HMAC",
        "AccessKeyId": session.access_key_id,
        "SecretAccessKey": session.secret_access_key,
        "Token": session.session_token,
        "Expiration": session.expiration.strftime("%Y-%m-%dT%H:%M:%SZ"),
    }


def _allows(role, action, resource):
    """By action, and in S3 by resource. Conditions are not looked at."""
    managed = [next(v.document for v in policy.versions if v.is_default) for policy in role.managed_policies.values()]
    documents = [json.loads(one) if isinstance(one, str) else one for one in [*role.policies.values(), *managed]]

    def among(value, patterns):
        return any(fnmatchcase(value, pattern) for pattern in ([patterns] if isinstance(patterns, str) else patterns))

    return any(
        among(action, statement["Action"]) and (resource is None or among(resource, statement["Resource"]))
        for document in documents
        for statement in document["Statement"]
    )


def refusal(environ):
    """The error for a call that a machine's role does not allow, or that is signed wrongly."""
    scope = re.search(r"Credential=(\w+)/\d+/[\w-]+/(\w+)/", environ.get("HTTP_AUTHORIZATION", ""))
    if not scope or scope[1] not in _given or scope[2] == "sts":
        return None
    (secret, role), service = _given[scope[1]], scope[2]
    body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    environ["wsgi.input"] = io.BytesIO(body)
    if service == "s3":
        path = environ["PATH_INFO"].strip("/")
        action = environ["REQUEST_METHOD"].title() + "Object" if "/" in path else "ListBucket"
        resource = f"arn:aws:s3:::{path}"
    elif "HTTP_X_AMZ_TARGET" in environ:
        action, resource = environ["HTTP_X_AMZ_TARGET"].rsplit(".", 1)[-1], None
    else:
        action, resource = parse_qs(body.decode())["Action"][0], None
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
