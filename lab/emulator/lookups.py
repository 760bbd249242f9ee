"""moto reads all tags of the account to find those of one resource, so a list of 500 instances would take minutes."""

from typing import Any

from actions import moto


def list_tags(resource: Any) -> list[dict[str, str]]:
    if not resource.id:
        return []
    utils = moto("ec2.utils")
    tags = dict(resource.ec2_backend.tags.get(resource.id, {}))
    kind = utils.EC2_PREFIX_TO_RESOURCE.get(utils.get_prefix(resource.id), "") if tags else ""
    return [{"resource_id": resource.id, "key": key, "value": value, "resource_type": kind} for key, value in tags.items()]


def install() -> None:
    moto("ec2.models.core").TaggedEC2Resource.get_tags = list_tags
