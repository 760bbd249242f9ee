"""What moto's CloudFormation lacks for the buckets of `export iam-policy --prepare-account`."""

import json
from typing import Any

from actions import Fields, moto

BLOCKS = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")


def _put_policy(cls: Any, /, name: str, resource: Fields, account: str, region: str, **_: Any) -> Any:
    properties = resource["Properties"]
    backend = moto("s3.models").s3_backends[account]["aws"]
    backend.put_bucket_policy(properties["Bucket"], json.dumps(properties["PolicyDocument"]).encode())
    return cls()


def _get_permission(bucket: Any, action: str, resource: str) -> Any:
    """moto ignores conditions, so a conditional denial would deny everybody. Such a statement is left out."""
    control = moto("iam.access_control")
    statements = json.loads(bucket.policy or "{}").get("Statement", [])
    statements = statements if isinstance(statements, list) else [statements]
    kept = [one for one in statements if one["Effect"] == "Allow" or "Condition" not in one]
    if not kept:
        return control.PermissionResult.NEUTRAL
    return control.IAMPolicy(json.dumps({"Statement": kept})).is_action_permitted(action, resource)


def install() -> None:
    s3 = moto("s3.models")
    create = s3.FakeBucket.create_from_cloudformation_json

    def create_bucket(name: str, resource: Fields, *rest: Any, **named: Any) -> Any:
        bucket, properties = create(name, resource, *rest, **named), resource.get("Properties", {})
        block = properties.get("PublicAccessBlockConfiguration", {})
        bucket.public_access_block = s3.PublicAccessBlock(*(json.dumps(block.get(key, True)) for key in BLOCKS))
        bucket.versioning_status = properties.get("VersioningConfiguration", {}).get("Status")
        return bucket

    s3.FakeBucket.create_from_cloudformation_json = staticmethod(create_bucket)
    s3.FakeBucket.get_permission = _get_permission
    members = {
        "cloudformation_type": staticmethod(lambda: "AWS::S3::BucketPolicy"),
        "cloudformation_name_type": staticmethod(lambda: None),
        "create_from_cloudformation_json": classmethod(_put_policy),
        "physical_resource_id": "policy",
    }
    # moto finds the types of resources among the subclasses.
    s3.BucketPolicy = type("BucketPolicy", (moto("core.common_models").CloudFormationModel,), members)
