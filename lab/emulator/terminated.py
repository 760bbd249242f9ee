"""A terminated instance has left its network. moto goes on showing its address, its subnet and its VPC, and finds it by them."""

import copy
from typing import Any

from actions import moto

NETWORK_FILTERS = {"vpc-id", "subnet-id", "private-ip-address", "private-dns-name"}


class WithoutNetwork:
    """An instance as DescribeInstances shows it. The lab itself still needs the address, to take the machine away."""

    private_ip_address = subnet_id = vpc_id = None
    private_dns_name = ""
    network_interfaces = security_groups = ()

    def __init__(self, instance: Any) -> None:
        self._shown = instance
        # moto finds it under its short name only in its own class.
        self.instance_id = instance.id

    def __getattr__(self, name: str) -> Any:
        return getattr(self._shown, name)


def _show(reservation: Any, is_by_network: bool) -> Any:
    shown = copy.copy(reservation)
    shown.instances = [one for one in reservation.instances if one.state != "terminated"]
    if not is_by_network:
        shown.instances += [WithoutNetwork(one) for one in reservation.instances if one.state == "terminated"]
    return shown


def install() -> None:
    service = moto("ec2.responses.instances").InstanceResponse
    describe = service.describe_instances

    def describe_instances(call: Any) -> Any:
        answer = describe(call)
        is_by_network = bool(NETWORK_FILTERS & call._filters_from_querystring().keys())
        reservations = [_show(one, is_by_network) for one in answer.result["Reservations"]]
        answer.result["Reservations"] = [one for one in reservations if one.instances]
        return answer

    service.describe_instances = describe_instances
    instance = moto("ec2.models.instances").Instance
    reboot = instance.reboot
    # EC2 ignores the reboot of a terminated instance, which moto would bring back.
    instance.reboot = lambda one: None if one.state == "terminated" else reboot(one)
