"""What RunInstances refuses for want of room: a quota of vCPUs, the free plan, a volume for its snapshot, addresses in a subnet.
moto has room for everything. Quota and plan are `lab limits`, of one account in one region, until the account is emptied."""

import re
import threading

# On-Demand instances of these families share the quota L-1216C47A
STANDARD = re.compile(r"(a|c|d|h|i|im|is|m|r|t|z)\d")
_one_at_a_time = threading.RLock()


class Refused(Exception):
    """EC2's code and message."""

    def __init__(self, code, message):
        super().__init__(message)
        self.code, self.message = code, message


def check_plan(free_plan, eligible):
    if free_plan and not eligible:
        raise Refused(
            "InvalidParameterCombination",
            "The specified instance type is not eligible for Free Tier. For a list of Free Tier instance types, run "
            "'describe-instance-types' with the filter 'free-tier-eligible=true'.",
        )


def check_vcpus(quota, running, asked):
    """`running` and `asked`: machine types with their vCPUs, one for each machine."""
    standard = [vcpus for machine_type, vcpus in (*running, *asked) if STANDARD.match(machine_type)]
    if quota is not None and any(STANDARD.match(machine_type) for machine_type, _ in asked) and sum(standard) > quota:
        raise Refused(
            "VcpuLimitExceeded",
            f"You have requested more vCPU capacity than your current vCPU limit of {quota} allows for the instance bucket that the "
            "specified instance type belongs to. Please visit http://aws.amazon.com/contact-us/ec2-request to request an adjustment "
            "to this limit.",
        )


def check_volume(gib, snapshot, of_snapshot):
    if gib and int(gib) < of_snapshot:
        raise Refused(
            "InvalidBlockDeviceMapping",
            f"Volume of size {gib}GB is smaller than snapshot '{snapshot}', expect size>= {of_snapshot}GB",
        )


def check_addresses(subnet, free, count):
    if free < count:
        raise Refused(
            "InsufficientFreeAddressesInSubnet",
            f"There are not enough free addresses in subnet '{subnet}' to satisfy the requested number of instances.",
        )


def set_limits(account="123456789012", region="us-east-1", vcpus=None, free_plan=False, **_only_reported):
    """`vcpus`: none for as many as one likes."""
    from moto.ec2.models import ec2_backends

    # goes with all that the backend holds
    ec2_backends[account][region].lab_limits = {"vcpus": vcpus, "free_plan": free_plan}
    return {"account": account, "vcpus": vcpus, "free_plan": free_plan}


def install():
    from moto.ec2.exceptions import EC2ClientError
    from moto.ec2.models import EC2Backend
    from moto.ec2.models.instance_types import INSTANCE_TYPES

    def vcpus(machine_type):
        return machine_type, INSTANCE_TYPES.get(machine_type, {}).get("VCpuInfo", {}).get("DefaultVCpus", 0)

    def check_quota(backend, asked):
        running = [vcpus(found.instance_type) for found in backend.all_instances() if found.state in ("pending", "running")]
        check_vcpus(getattr(backend, "lab_limits", {}).get("vcpus"), running, [vcpus(machine_type) for machine_type in asked])

    def check(backend, image_id, count, kwargs):
        machine_type, image = kwargs.get("instance_type"), backend.amis.get(image_id)
        eligible = INSTANCE_TYPES.get(machine_type, {}).get("FreeTierEligible", False)
        check_plan(getattr(backend, "lab_limits", {}).get("free_plan"), eligible)
        for device in kwargs.get("block_device_mappings") or []:
            if image and device["DeviceName"] == image.root_device_name:
                check_volume(device["Ebs"].get("VolumeSize"), image.ebs_snapshot.id, image.ebs_snapshot.volume.size)
        new = [nic["SubnetId"] for nic in kwargs.get("nics") or [] if "SubnetId" in nic and not nic.get("NetworkInterfaceId")]
        for subnet in {*new, kwargs.get("subnet_id")} - {None}:
            check_addresses(subnet, backend.get_subnet(subnet).available_ip_address_count, count * max(new.count(subnet), 1))
        check_quota(backend, [machine_type] * count)

    def refusing(rule, *facts):
        try:
            rule(*facts)
        except Refused as refused:
            raise EC2ClientError(refused.code, refused.message) from None

    run, start = EC2Backend.run_instances, EC2Backend.start_instances

    def run_instances(self, image_id, count, user_data, security_group_names, **kwargs):
        with _one_at_a_time:
            refusing(check, self, image_id, count, kwargs)
            return run(self, image_id, count, user_data, security_group_names, **kwargs)

    def start_instances(self, instance_ids):
        with _one_at_a_time:
            stopped = [found.instance_type for found in self.get_multi_instances_by_id(instance_ids) if found.state == "stopped"]
            refusing(check_quota, self, stopped)
            return start(self, instance_ids)

    EC2Backend.run_instances = run_instances
    EC2Backend.start_instances = start_instances
