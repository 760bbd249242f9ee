"""Outbound identity federation, which moto lacks: the account's switch, sts:GetWebIdentityToken, and the issuer's documents.
The fields of a token are those of the IAM User Guide."""

import functools
import time
import uuid
from importlib import import_module
from typing import Any

from actions import Fields, Refused, invalid, moto, serve
from scaling_group import moment

# The supervisor serves the names below it: see src/issuer.rs.
DOMAIN = "tokens.lab.internal"
KEYS = {"RS256": ("RSA", 2048), "ES384": ("EC", "P-384")}
NAMESPACE = "https://sts.amazonaws.com/"


def issuer(account: str) -> str:
    return f"https://{account}.{DOMAIN}"


def payload(asked: Fields, account: str, subject: str, source: Fields, now: int) -> Fields:
    """`source` is what AWS knows of the caller."""
    audiences, seconds = asked.get("Audience", []), asked.get("DurationSeconds", 300)
    if not 1 <= len(audiences) <= 10:
        raise invalid("Value at 'audience' failed to satisfy constraint: Member must have between 1 and 10 items")
    if not 60 <= seconds <= 3600:
        raise invalid(f"Value '{seconds}' at 'durationSeconds' failed to satisfy constraint: Member must be between 60 and 3600")
    if asked.get("SigningAlgorithm") not in KEYS:
        raise invalid("Value at 'signingAlgorithm' failed to satisfy constraint: Member must be one of RS256, ES384")
    return {
        "iss": issuer(account),
        "sub": subject,
        "aud": audiences if len(audiences) > 1 else audiences[0],
        "iat": now,
        "exp": now + seconds,
        "jti": str(uuid.uuid4()),
        NAMESPACE: {"aws_account": account, "principal_id": subject} | source,
    }


@functools.cache
def _keys() -> dict[str, Any]:
    generate = import_module("joserfc.jwk").JWKRegistry.generate_key
    return {name: generate(*kind, {"alg": name, "use": "sig"}, auto_kid=True) for name, kind in KEYS.items()}


def _iam(account: str) -> Any:
    return moto("iam.models").iam_backends[account]["aws"]


def _is_enabled(account: str) -> bool:
    return bool(getattr(_iam(account), "lab_federation", False))


def document(host: str, path: str) -> Fields | None:
    """What the issuer serves."""
    url = issuer(host.partition(".")[0])
    discovery = {
        "issuer": url,
        "jwks_uri": f"{url}/.well-known/jwks.json",
        "claims_supported": ["iss", "sub", "aud", "iat", "exp", "jti", NAMESPACE],
        "id_token_signing_alg_values_supported": list(KEYS),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
    }
    keys: Fields = {"keys": [key.as_dict(private=False) for key in _keys().values()]}
    return {"/.well-known/openid-configuration": discovery, "/.well-known/jwks.json": keys}.get(path)


def get_web_identity_token(call: Any) -> Fields:
    account, source = call.current_account, {"source_region": call.region}
    if not _is_enabled(account):
        raise Refused("OutboundWebIdentityFederationDisabledException", "Outbound web identity federation is disabled.", 403)
    session = call.backend.get_assumed_role_from_access_key(call.access_key)
    subject = session.role_arn if session else call.backend.get_caller_identity(call.access_key, call.region)[1]
    # moto gives its default user an ARN of STS.
    subject = subject.replace(f":sts::{account}:user/", f":iam::{account}:user/")
    if instance := getattr(session, "lab_instance", None):
        source |= {
            "ec2_source_instance_arn": f"arn:aws:ec2:{instance.region_name}:{account}:instance/{instance.id}",
            "ec2_instance_source_vpc": instance.vpc_id,
            "ec2_instance_source_private_ipv4": instance.private_ip,
            "ec2_role_delivery": "2.0",
        }
    fields = payload(call.params, account, subject, source, int(time.time()))
    algorithm = call.params["SigningAlgorithm"]
    key = _keys()[algorithm]
    token = import_module("joserfc.jwt").encode({"alg": algorithm, "kid": key.kid}, fields, key, algorithms=[algorithm])
    return {"WebIdentityToken": token, "Expiration": moment(fields["exp"])}


def get_outbound_web_identity_federation_info(call: Any) -> Fields:
    if not _is_enabled(call.current_account):
        raise Refused("FeatureDisabled", "Outbound identity federation is disabled for this account.", 404)
    return {"IssuerIdentifier": issuer(call.current_account), "JwtVendingEnabled": True}


def enable_outbound_web_identity_federation(call: Any) -> Fields:
    if _is_enabled(call.current_account):
        raise Refused("FeatureEnabled", "Outbound identity federation is already enabled for this account.", 409)
    _iam(call.current_account).lab_federation = True
    return {"IssuerIdentifier": issuer(call.current_account)}


def disable_outbound_web_identity_federation(call: Any) -> None:
    get_outbound_web_identity_federation_info(call)
    _iam(call.current_account).lab_federation = False


def install() -> None:
    # Two first calls at once would each generate keys.
    _keys()
    serve(moto("sts.responses").TokenResponse, "get_web_identity_token", get_web_identity_token)
    switches = (enable_outbound_web_identity_federation, disable_outbound_web_identity_federation)
    for action in (get_outbound_web_identity_federation_info, *switches):
        serve(moto("iam.responses").IamResponse, action.__name__, action)
