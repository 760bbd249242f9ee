"""Instant fleets. moto's CreateFleet launches in spite of DryRun, and drops most of the template: the profile, the interfaces,
the metadata options and the volumes."""

import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import launch_templates
from actions import Fields, Refused, moto, serve
from scaling_machines import Ec2, merged, tags_of


@dataclass
class Pool:
    """One override of one template's version."""

    version: Any
    override: Fields

    def shown(self, lifecycle: str) -> Fields:
        template = {"LaunchTemplateId": self.version.template.id, "Version": str(self.version.number)}
        both = {"LaunchTemplateSpecification": template, "Overrides": self.override}
        return {"LaunchTemplateAndOverrides": both, "Lifecycle": lifecycle}


def pools_of(ec2: Any, configs: list[Fields]) -> list[Pool]:
    pools = []
    for config in configs:
        named = config.get("LaunchTemplateSpecification", {})
        if "Version" not in named:
            raise Refused("MissingParameter", "The request must contain the parameter Version")
        version = launch_templates.version_of(launch_templates.find(ec2, named), named["Version"])
        pools += [Pool(version, override) for override in config.get("Overrides") or [{}]]
    return pools


def fill(pools: list[Pool], count: int, lifecycle: str, launch: Callable[[Pool], Any]) -> Fields:
    """Takes from each pool until it refuses. A refusal is a part of the answer, and not an error of the call."""
    instances, errors = [], []
    for pool in pools:
        found: list[Any] = []
        try:
            while len(found) < count:
                found.append(launch(pool))
        except Refused as refused:
            errors.append(pool.shown(lifecycle) | {"ErrorCode": refused.code, "ErrorMessage": refused.message})
        if found:
            ids = [instance.id for instance in found]
            instances.append(pool.shown(lifecycle) | {"InstanceIds": ids, "InstanceType": found[0].instance_type})
        count -= len(found)
    return {"Instances": instances, "Errors": errors}


def create_fleet(call: Any) -> Fields:
    asked, capacity = call.params, call.params["TargetCapacitySpecification"]
    lifecycle = capacity.get("DefaultTargetCapacityType")
    is_mixed = capacity.get("OnDemandTargetCapacity" if lifecycle == "spot" else "SpotTargetCapacity")
    if asked.get("Type") != "instant" or lifecycle not in ("on-demand", "spot") or is_mixed:
        raise NotImplementedError("the lab has only instant fleets that are all On-Demand or all Spot")
    pools = pools_of(call.ec2_backend, asked["LaunchTemplateConfigs"])
    if not all("SubnetId" in pool.override for pool in pools):
        raise NotImplementedError("the lab has only fleets whose overrides name their subnets")
    call.error_on_dryrun()
    fleet = f"fleet-{uuid.uuid4()}"
    tags = merged(tags_of(asked), {"instance": {"aws:ec2:fleet-id": fleet}})

    def launch(pool: Pool) -> Any:
        overrides: dict[str, Any] = {key: pool.override[key] for key in ("InstanceType", "ImageId") if key in pool.override}
        found = Ec2(call.ec2_backend).run(pool.version, overrides, pool.override["SubnetId"], lifecycle == "spot", tags)
        if lifecycle == "spot":
            # Karpenter knows a Spot Instance by this field.
            found.spot_instance_request_id = f"sir-{found.id[-8:]}"
        return found

    return {"FleetId": fleet} | fill(pools, capacity["TotalTargetCapacity"], lifecycle, launch)


def install() -> None:
    serve(moto("ec2.responses.fleets").Fleets, "create_fleet", create_fleet)
