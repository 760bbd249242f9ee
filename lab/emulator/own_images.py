"""Images made from instances. moto's are available at once, may share a name, have another root device than their source,
take no tags for the snapshot, and can be launched after they are deregistered.

The supervisor copies the disk: it finds the work in `into`, and answers with `captured`."""

import re
import threading
from dataclasses import dataclass
from typing import Any

from actions import Fields, Refused, moto, serve

# The account whose instances have machines. Images of other accounts are available at once.
_with_machines: set[str] = set()
_creating = threading.Lock()


@dataclass
class Made:
    """Outlives the image, as its snapshot and its instances do."""

    image: Any
    instance: str
    reboot: bool
    # The name of the catalogue's image that the disk began as. It decides the system and the login user.
    base: str


def _made(ec2: Any) -> dict[str, Made]:
    made: dict[str, Made] = vars(ec2).setdefault("lab_images", {})
    return made


def base_name(ec2: Any, image_id: str) -> str:
    if made := _made(ec2).get(image_id):
        return made.base
    return str(ec2.amis[image_id].name) if image_id in ec2.amis else image_id


def disk(ec2: Any, image_id: str) -> str | None:
    """The captured disk that instances of an image begin with."""
    return image_id if image_id in _made(ec2) else None


def check_name(name: str, taken: dict[str, str]) -> None:
    """`taken` has the ids of the account's images, by name."""
    if not re.fullmatch(r"[A-Za-z0-9()\[\] ./'@_-]{3,128}", name):
        allowed = "letters, numbers, spaces and ( ) [ ] . / - ' @ _"
        raise Refused("InvalidAMIName.Malformed", f"AMI names must be between 3 and 128 characters long, and may contain {allowed}")
    if name in taken:
        raise Refused("InvalidAMIName.Duplicate", f"AMI name {name} is already in use by AMI {taken[name]}")


def tags_by_type(specifications: list[Fields]) -> dict[str, dict[str, str]]:
    tags: dict[str, dict[str, str]] = {"image": {}, "snapshot": {}}
    for one in specifications:
        if (kind := one.get("ResourceType")) not in tags:
            raise Refused("InvalidParameterValue", f"'{kind}' is not a valid taggable resource type for this operation.")
        tags[one["ResourceType"]] |= {tag["Key"]: tag.get("Value", "") for tag in one.get("Tags", [])}
    return tags


def create_image(call: Any) -> Fields:
    call.error_on_dryrun()
    ec2, asked = call.ec2_backend, call.params
    source, tags = ec2.get_instance(asked.get("InstanceId")), tags_by_type(asked.get("TagSpecifications", []))
    if source.state not in ("running", "stopping", "stopped"):
        raise Refused("InvalidParameterValue", "Instance is not in state 'running' or 'stopping' or 'stopped'")
    with _creating:
        own = {image.name: image.id for image in list(ec2.amis.values()) if image.owner_id == ec2.account_id}
        check_name(asked.get("Name", ""), own)
        image = ec2.create_image(source.id, asked["Name"], asked.get("Description", ""), [])
    if ec2.account_id in _with_machines:
        image.state = image.ebs_snapshot.status = "pending"
    image.root_device_name, image.root_device_type = source.root_device_name, "ebs"
    image.image_location, image.hypervisor = f"{ec2.account_id}/{image.name}", "xen"
    if parent := ec2.amis.get(source.image_id):
        image.boot_mode = parent.boot_mode
    image.add_tags(tags["image"])
    image.ebs_snapshot.add_tags(tags["snapshot"])
    _made(ec2)[image.id] = Made(image, source.id, not asked.get("NoReboot"), base_name(ec2, source.image_id))
    return {"ImageId": image.id}


def deregister_image(call: Any) -> Fields:
    call.error_on_dryrun()
    ec2, image_id = call.ec2_backend, call.params.get("ImageId")
    image = ec2.amis.get(image_id)
    if image and image.owner_id != ec2.account_id:
        raise Refused("AuthFailure", f"Not authorized for image:{image_id}")
    ec2.deregister_image(image_id)
    if not call.params.get("DeleteAssociatedSnapshots"):
        return {"Return": True}
    ec2.delete_snapshot(image.ebs_snapshot.id)
    return {"Return": True, "DeleteSnapshotResults": [{"SnapshotId": image.ebs_snapshot.id, "ReturnCode": "success"}]}


def _regions() -> list[Any]:
    return [ec2 for account in _with_machines for ec2 in list(moto("ec2.models").ec2_backends[account].values())]


def into(world: Fields) -> Fields:
    """Adds the disks that are still needed: by a snapshot, or by an instance that may not have booted yet."""
    used = {instance["disk"] for instance in world["instances"]}
    images = [
        {"id": image_id, "instance": made.instance, "reboot": made.reboot, "pending": made.image.state == "pending"}
        for ec2 in _regions()
        for image_id, made in list(_made(ec2).items())
        if made.image.ebs_snapshot.id in ec2.snapshots or image_id in used
    ]
    return world | {"images": images}


def captured(image: str, ok: bool) -> Fields:
    for ec2 in _regions():
        if (made := _made(ec2).get(image)) and made.image.state == "pending":
            made.image.state, made.image.ebs_snapshot.status = ("available", "completed") if ok else ("failed", "error")
            made.image.state_reason = None if ok else {"Code": "Server.InternalError", "Message": "The disk could not be copied."}
    return {}


def install(with_machines: str | None = None) -> None:
    if with_machines:
        _with_machines.add(with_machines)
    for action in (create_image, deregister_image):
        serve(moto("ec2.responses.amis").AmisResponse, action.__name__, action)
    backend = moto("ec2.models").EC2Backend
    run = backend.run_instances

    def run_instances(ec2: Any, image_id: str | None, *args: Any, **kwargs: Any) -> Any:
        template = kwargs.get("launch_template")
        wanted = image_id or template and ec2._get_template_from_args(template).data.get("ImageId")
        if made := _made(ec2).get(wanted or ""):
            state = made.image.state if wanted in ec2.amis else "deregistered"
            if state != "available":
                raise moto("ec2.exceptions").EC2ClientError("InvalidAMIID.Unavailable", f"AMI '{wanted}' is {state}, and cannot be run")
        return run(ec2, image_id, *args, **kwargs)

    backend.run_instances = run_instances
