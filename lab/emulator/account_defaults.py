"""An account's defaults for new instances: tags in the instance metadata, and the KMS key of EBS. moto cannot set the first, or
show the second."""

import re
from collections.abc import Iterable
from typing import Any

from actions import Fields, Refused, moto, serve


def check_tag_keys(keys: Iterable[str], request: Fields, defaults: Fields) -> None:
    """The metadata options of the request win over the account's. EC2 user guide, "View tags using instance metadata"."""
    if (defaults | request).get("InstanceMetadataTags") != "enabled":
        return
    for key in keys:
        if key in (".", "..", "_index") or not re.fullmatch(r"[0-9a-zA-Z_+=,.@:-]+", key):
            raise Refused("InvalidParameterValue", f"'{key}' is not a valid tag key.")


def _metadata_defaults(ec2: Any) -> Fields:
    defaults: Fields = vars(ec2).setdefault("lab_metadata_defaults", {})
    return defaults


def modify_instance_metadata_defaults(call: Any) -> Fields:
    _metadata_defaults(call.ec2_backend).update(call.params)
    return {"Return": True}


def get_ebs_default_kms_key_id(call: Any) -> Fields:
    ec2, alias = call.ec2_backend, "alias/aws/ebs"
    kms = moto("kms").kms_backends[ec2.account_id][ec2.region_name]
    if kms.alias_exists(alias) and kms.describe_key(alias).arn == ec2.default_kms_key_id:
        return {"KmsKeyId": alias}
    return {"KmsKeyId": ec2.default_kms_key_id or alias}


def install() -> None:
    for action in (modify_instance_metadata_defaults, get_ebs_default_kms_key_id):
        serve(moto("ec2.responses.settings").Settings, action.__name__, action)
    backend = moto("ec2.models").EC2Backend
    run = backend.run_instances

    def run_instances(ec2: Any, *args: Any, **kwargs: Any) -> Any:
        keys = kwargs.get("tags", {}).get("instance", {})
        try:
            check_tag_keys(keys, kwargs.get("metadata_options") or {}, _metadata_defaults(ec2))
        except Refused as refused:
            raise moto("ec2.exceptions").EC2ClientError(refused.code, refused.message) from None
        return run(ec2, *args, **kwargs)

    backend.run_instances = run_instances
