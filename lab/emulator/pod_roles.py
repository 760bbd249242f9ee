"""AssumeRoleWithWebIdentity for an issuer in an S3 bucket, and the Block Public Access that guards such a bucket.
moto takes any text as a token, any URL as an issuer, and any policy for any bucket."""

import base64
import json
import re
import time
from fnmatch import fnmatchcase
from importlib import import_module
from typing import Any

from actions import Fields, Refused, invalid, moto, serve

OBJECT_URL = re.compile(r"https://(?P<bucket>[a-z0-9-]+)\.s3\.(?P<region>[a-z0-9-]+)\.amazonaws\.com/(?P<key>.+)")
# A stand-in for a CloudFront distribution in front of a private bucket.
CDN_URL = re.compile(r"https://(?P<bucket>[a-z0-9-]+)\.cdn\.example\.com/(?P<key>.+)")
ALGORITHMS = ["ES256", "RS256"]


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _among(value: str, patterns: Any) -> bool:
    return any(fnmatchcase(value, pattern) for pattern in _listed(patterns))


def _permits(statements: list[Fields]) -> bool:
    return {statement["Effect"] for statement in statements} == {"Allow"}


def _principals(statement: Fields, kind: str) -> list[Any]:
    principal = statement.get("Principal", {})
    return _listed(principal.get(kind, []) if isinstance(principal, dict) else principal)


def public_statements(policy: Fields) -> list[Fields]:
    """Those that apply to everybody, without a condition."""
    return [one for one in _listed(policy.get("Statement", [])) if "*" in _principals(one, "AWS") and not one.get("Condition")]


def is_readable(policy: Fields, arn: str) -> bool:
    reads = [one for one in public_statements(policy) if _among("s3:GetObject", one.get("Action", []))]
    return _permits([one for one in reads if _among(arn, one.get("Resource", []))])


def _holds(operator: str, value: str | None, wanted: Any) -> bool:
    if operator not in ("StringEquals", "StringLike"):
        raise NotImplementedError(f"the condition operator {operator} in a trust policy")
    return value is not None and (value in _listed(wanted) if operator == "StringEquals" else _among(value, wanted))


def trusts(policy: Fields, provider: str, subject: str, audience: str) -> bool:
    """`provider` is the ARN of an OIDC provider."""
    name = provider.partition(":oidc-provider/")[2].lower()
    values = {f"{name}:sub": subject, f"{name}:aud": audience}

    def applies(statement: Fields) -> bool:
        conditions = [(operator, *pair) for operator, pairs in statement.get("Condition", {}).items() for pair in pairs.items()]
        return (
            provider in _principals(statement, "Federated")
            and _among("sts:AssumeRoleWithWebIdentity", statement.get("Action", []))
            and all(_holds(operator, values.get(key.lower()), wanted) for operator, key, wanted in conditions)
        )

    return _permits([statement for statement in _listed(policy["Statement"]) if applies(statement)])


def _bad_token(message: str) -> Refused:
    return Refused("InvalidIdentityToken", message)


def read_token(token: str) -> Fields:
    """The payload, not yet verified."""
    try:
        _, payload, _ = token.split(".")
        fields = json.loads(base64.urlsafe_b64decode(payload + "=="))
        return {"iss": str(fields["iss"]), "sub": str(fields["sub"]), "aud": _listed(fields["aud"]), "exp": float(fields["exp"])}
    except (ValueError, KeyError, TypeError):
        raise _bad_token("The ID Token provided is not a valid JWT.") from None


def audience_of(fields: Fields, client_ids: list[str], now: float) -> str:
    """The audience that the provider knows, of a token that has not expired."""
    if fields["exp"] <= now:
        message = f"Token expired: current date/time {now:.0f} must be before the expiration date/time {fields['exp']:.0f}"
        raise Refused("ExpiredTokenException", message)
    for audience in fields["aud"]:
        if audience in client_ids:
            return str(audience)
    raise _bad_token("Incorrect token audience")


def _fetch(url: str) -> Any:
    """A JSON object, as an anonymous client gets it from S3."""
    place, served = OBJECT_URL.fullmatch(url), CDN_URL.fullmatch(url)
    for by_partition in list(moto("s3.models").s3_backends.values()):
        if served and served["bucket"] in by_partition["aws"].buckets:
            return json.loads(by_partition["aws"].buckets[served["bucket"]].keys[served["key"]].value)
        bucket = by_partition["aws"].buckets.get(place["bucket"]) if place else None
        if not place or not bucket or bucket.region_name != place["region"] or not bucket.policy:
            continue
        is_restricted = bucket.public_access_block and bucket.public_access_block.restrict_public_buckets
        found = by_partition["aws"].get_object(bucket.name, place["key"])
        if found and not is_restricted and is_readable(json.loads(bucket.policy), f"arn:aws:s3:::{bucket.name}/{place['key']}"):
            return json.loads(found.value)
    raise ValueError(f"{url} is not a public object")


def _verify(token: str, issuer: str) -> None:
    errors = (ValueError, KeyError, TypeError, import_module("joserfc.errors").JoseError)
    try:
        discovery = _fetch(f"{issuer.rstrip('/')}/.well-known/openid-configuration")
        if discovery["issuer"] != issuer:
            raise ValueError(f"the discovery document names the issuer {discovery['issuer']}")
        keys = import_module("joserfc.jwk").KeySet.import_key_set(_fetch(discovery["jwks_uri"]))
        import_module("joserfc.jws").deserialize_compact(token, keys, algorithms=ALGORITHMS)
    except errors as error:
        # AWS does not give the reason in brackets.
        message = f"Couldn't retrieve verification key from your identity provider, or the signature is invalid ({error})"
        raise _bad_token(message) from None


def assume_role_with_web_identity(call: Any) -> Fields:
    arn, name, token = (call.params.get(key, "") for key in ("RoleArn", "RoleSessionName", "WebIdentityToken"))
    seconds, account = call.params.get("DurationSeconds", 3600), re.fullmatch(r"arn:aws:iam::(\d{12}):role/.+", arn)
    if not account or not re.fullmatch(r"[\w+=,.@-]{2,64}", name) or seconds < 900:
        raise invalid("The request has an invalid RoleArn, RoleSessionName or DurationSeconds.")
    iam, fields = moto("iam.models").iam_backends[account[1]]["aws"], read_token(token)
    provider = iam.open_id_providers.get(f"arn:aws:iam::{account[1]}:oidc-provider/{fields['iss'].removeprefix('https://')}")
    if not provider:
        raise _bad_token(f"No OpenIDConnect provider found in your account for {fields['iss']}")
    _verify(token, fields["iss"])
    audience = audience_of(fields, provider.client_id_list, time.time())
    role = next((role for role in list(iam.roles.values()) if role.arn == arn), None)
    if not role or not trusts(json.loads(role.assume_role_policy_document), provider.arn, fields["sub"], audience):
        raise Refused("AccessDenied", "Not authorized to perform sts:AssumeRoleWithWebIdentity", 403)
    if seconds > int(role.max_session_duration or 3600):
        raise invalid("The requested DurationSeconds exceeds the MaxSessionDuration set for this role.")
    session = import_module("roles").session_of(account[1], name, role, seconds)
    return {
        "Credentials": session,
        "AssumedRoleUser": {"AssumedRoleId": session.user_id, "Arn": session.arn},
        "SubjectFromWebIdentityToken": fields["sub"],
        "Provider": provider.arn,
        "Audience": audience,
    }


def create_open_id_connect_provider(call: Any) -> Fields:
    """Without a thumbprint, IAM contacts the issuer during the call."""
    url = call.params.get("Url", "")
    thumbprints, clients, tags = (call.params.get(key, []) for key in ("ThumbprintList", "ClientIDList", "Tags"))
    if not thumbprints:
        try:
            _fetch(_fetch(f"{url.rstrip('/')}/.well-known/openid-configuration")["jwks_uri"])
        except (ValueError, KeyError, TypeError):
            raise Refused("OpenIdIdpCommunicationError", f"Could not connect to {url}") from None
    return {"OpenIDConnectProviderArn": call.backend.create_open_id_connect_provider(url, thumbprints, clients, tags).arn}


def _block_public_access() -> None:
    s3 = moto("s3.models")
    create, put_policy = s3.FakeBucket.__init__, s3.S3Backend.put_bucket_policy

    def init(bucket: Any, *arguments: Any, **named: Any) -> None:
        create(bucket, *arguments, **named)
        bucket.public_access_block = s3.PublicAccessBlock("true", "true", "true", "true")

    def put_bucket_policy(backend: Any, bucket_name: str, policy: bytes) -> None:
        block = backend.get_bucket(bucket_name).public_access_block
        if block and block.block_public_policy and any(one["Effect"] == "Allow" for one in public_statements(json.loads(policy))):
            raise moto("s3.exceptions").BucketAccessDeniedError(bucket=bucket_name)
        put_policy(backend, bucket_name, policy)

    s3.FakeBucket.__init__, s3.S3Backend.put_bucket_policy = init, put_bucket_policy


def install() -> None:
    serve(moto("iam.responses").IamResponse, "create_open_id_connect_provider", create_open_id_connect_provider)
    sts = moto("sts.responses").TokenResponse
    serve(sts, "assume_role_with_web_identity", assume_role_with_web_identity)
    authenticate = sts._authenticate_and_authorize_normal_action

    def unless_by_token(call: Any, *arguments: Any) -> None:
        if call._get_action() != "AssumeRoleWithWebIdentity":
            authenticate(call, *arguments)

    sts._authenticate_and_authorize_normal_action = unless_by_token
    # moto takes every unsigned request for a discovery document to Cognito.
    dispatcher = moto("moto_server.werkzeug_app").DomainDispatcherApplication
    dispatcher.get_service_from_unsigned_path = staticmethod(lambda path: (None, None))
    _block_public_access()
